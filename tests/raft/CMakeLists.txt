add_library(raft_sim STATIC sim_cluster.cc sim_checker.cc)
target_link_libraries(raft_sim PUBLIC fastpath_raft)
fastpath_units(raft_sim)

fastpath_test_program(raft_tests 1 ONE_THREAD raft_sim Threads::Threads)
# Two threads of its own.
fastpath_test(raft_random random_test.cc TIMEOUT 900)
fastpath_test(raft_scripts script_test.cc)
target_compile_definitions(raft_tests PRIVATE FASTPATH_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
fastpath_test(raft_units quorum_test.cc codec_test.cc log_test.cc)
fastpath_test(raft_group group_test.cc)
fastpath_test(raft_cases cases_test.cc)
