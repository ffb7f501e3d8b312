# The load of bench/hybrid, where libhiredis-dev is installed.
pkg_check_modules(hiredis IMPORTED_TARGET hiredis)
if(hiredis_FOUND)
  add_executable(fastpath-bench-hybrid applications.cc main.cc mix.cc)
  target_link_libraries(fastpath-bench-hybrid PRIVATE fastpath_bench_parts fastpath_repository PkgConfig::hiredis)
  fastpath_units(fastpath-bench-hybrid)
endif()
