# The judge of histories: a library for the other suites, its own tests, and a
# command for files.
find_package(simdjson REQUIRED)
add_library(fastpath_linearizability STATIC checker.cc history.cc search.cc
            transactions.cc)
target_link_libraries(fastpath_linearizability PUBLIC absl::status absl::statusor absl::strings
                      absl::str_format absl::flat_hash_map absl::flat_hash_set
                      PRIVATE simdjson::simdjson)
fastpath_units(fastpath_linearizability)

add_executable(check_history check_history.cc)
target_link_libraries(check_history PRIVATE fastpath_linearizability)

fastpath_test_program(linearizability_tests 1 ONE_THREAD fastpath_linearizability)
fastpath_test(linearizability_checker checker_test.cc)
fastpath_test(linearizability_history history_test.cc)
