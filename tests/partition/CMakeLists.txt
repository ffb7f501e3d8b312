# The pure half needs only the model library.
fastpath_test_program(model_tests 1 ONE_THREAD fastpath_model rapidcheck)
target_sources(model_tests PRIVATE ../support/expression_printer.cc decoded_expressions.cc)
file(GLOB sources CONFIGURE_DEPENDS model_*.cc expression_*.cc)
fastpath_test(partition_model ${sources} backoff.cc bucket_walk.cc frame.cc map.cc log_time.cc)

# The stateful half.
fastpath_test_program(partition_tests 1 ONE_THREAD fastpath_partition test_storage)
target_compile_definitions(partition_tests PRIVATE FASTPATH_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
file(GLOB sources CONFIGURE_DEPENDS state_*.cc)
fastpath_test(partition_state ${sources} LABELS rocksdb)
fastpath_test(partition_changes changes/cases_test.cc changes/model_test.cc changes/journal_test.cc
              changes/row_ids_test.cc changes/row_ids_model_test.cc LABELS rocksdb)
fastpath_test(partition_region_rules region_rules.cc)
fastpath_test(partition_region_apply region_apply.cc LABELS rocksdb)
fastpath_test(partition_transact transact_coordinator.cc transact_commit_model.cc LABELS rocksdb)

# It replaces operator new, so it is a program of its own.
fastpath_test_program(apply_memory_tests 1 ONE_THREAD fastpath_partition test_storage)
fastpath_test(partition_apply_memory apply_memory.cc LABELS rocksdb)
