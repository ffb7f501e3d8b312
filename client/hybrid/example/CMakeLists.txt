# fastpath-example: built only if its HTTP library is installed, as `run` and its tests do.
pkg_check_modules(httplib QUIET IMPORTED_TARGET cpp-httplib)
if(NOT httplib_FOUND)
  return()
endif()
find_package(OpenSSL REQUIRED)
add_executable(fastpath-example call.cc connections.cc guards.cc proposals.cc server.cc main.cc)
target_link_libraries(fastpath-example PRIVATE fastpath_repository CLI11::CLI11 PkgConfig::httplib OpenSSL::Crypto)
fastpath_above_model(fastpath-example)
