# The load of the part `page` of bench/hybrid.
add_executable(fastpath-bench-join callers.cc changes.cc main.cc processor_time.cc shop.cc)
target_link_libraries(fastpath-bench-join PRIVATE fastpath_bench_parts fastpath_repository)
fastpath_units(fastpath-bench-join)
