# Real processes that are killed, restarted and fed rubbish.
add_library(fastpath_disk_shim MODULE disk_shim.cc)
target_link_libraries(fastpath_disk_shim PRIVATE ${CMAKE_DL_LIBS})
add_library(fastpath_crash_shim MODULE crash_shim.cc)
target_link_libraries(fastpath_crash_shim PRIVATE ${CMAKE_DL_LIBS})

add_library(fastpath_fault STATIC cluster.cc ledger.cc loop_disk.cc memory_group.cc network.cc
            process.cc prober.cc raw_client.cc workload.cc)
target_compile_definitions(fastpath_fault PRIVATE FASTPATH_BUILD_DIR="${CMAKE_BINARY_DIR}")
target_link_libraries(fastpath_fault PUBLIC fastpath_client fastpath_model
                      fastpath_linearizability GTest::gtest GTest::gmock)
fastpath_test_level(fastpath_fault 1)
fastpath_units(fastpath_fault)

fastpath_test_program(fault_tests 1 fastpath_fault STARTS fastpathd fastpath libfastpath_disk_shim.so)
fastpath_test(fault_kill kill_test.cc TIMEOUT 400)
fastpath_test(fault_disk disk_test.cc TIMEOUT 400)
fastpath_test(fault_many_groups many_groups_test.cc TIMEOUT 400)
fastpath_test(fault_growth growth_test.cc TIMEOUT 900)
fastpath_test(fault_overload overload_test.cc TIMEOUT 400)
fastpath_test(fault_debug debug_test.cc TIMEOUT 300)
fastpath_test(fault_reconcile reconcile_test.cc TIMEOUT 300)
target_link_libraries(fault_tests PRIVATE fastpath_storage)
fastpath_test(fault_pages pages_test.cc TIMEOUT 300)
fastpath_test(fault_bad_input bad_input_test.cc TIMEOUT 300)

fastpath_readme_example(cluster/manual/use/TRANSACTIONS.md "## In C++" transaction_example.h)
fastpath_readme_example(cluster/manual/use/INDEXES.md "## In C++" single_table_example.h)
fastpath_readme_example(cluster/manual/use/VECTORS.md "## In C++" vector_example.h)
fastpath_readme_example(cluster/manual/use/STREAMS.md "## Subscriptions" subscription_example.h)

fastpath_test(fault_transact_client transact_client_test.cc TIMEOUT 300)
fastpath_test(fault_transactions transactions_test.cc TIMEOUT 300)
fastpath_test(fault_indexes indexes_test.cc TIMEOUT 300)
fastpath_test(fault_subscription subscription_test.cc TIMEOUT 300)
fastpath_test(fault_regions regions_test.cc TIMEOUT 300)
target_include_directories(fault_tests PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/readme)
add_dependencies(fault_tests fastpathd fastpath fastpath_disk_shim)
foreach(suite fault_kill fault_disk fault_many_groups fault_overload fault_debug fault_bad_input
        fault_growth fault_pages fault_transact_client fault_transactions fault_indexes fault_subscription
        fault_regions fault_reconcile)
  fastpath_cluster_suite(${suite})
  set_tests_properties(${suite} PROPERTIES LABELS "slow;rocksdb")
endforeach()

# A long run repeats these with the two groups and the scaled limits of a user's new cluster.
foreach(suite kill pages transact_client transactions indexes subscription)
  add_test(NAME fault_default_layout_${suite} COMMAND ${FASTPATH_ONLY_LONG} ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/fault_${suite})
  fastpath_cluster_suite(fault_default_layout_${suite})
  fastpath_needs(fault_default_layout_${suite} ${FASTPATH_TEST_NEEDS})
  set_tests_properties(fault_default_layout_${suite} PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb" SKIP_RETURN_CODE 77
                       ENVIRONMENT FASTPATH_DEFAULT_LAYOUT=1)
endforeach()

fastpath_test_program(operations_tests 0 fastpath_fault STARTS fastpathd fastpath)
fastpath_test(fault_operations operations_test.cc TIMEOUT 600 LABELS slow rocksdb)
fastpath_heavy_suite(fault_many_groups fault_growth fault_overload fault_operations)
add_dependencies(operations_tests fastpathd fastpath)

# A program of its own, because it leaves the machine's network for good.
fastpath_test_program(network_fault_tests 0 fastpath_fault STARTS fastpathd fastpath)
target_sources(network_fault_tests PRIVATE network_test.cc)
# These tests mostly wait, so four processes share them.
add_test(NAME fault_network COMMAND sh -c
         "seq 0 3 | xargs -P4 -I% env GTEST_TOTAL_SHARDS=4 GTEST_SHARD_INDEX=% \"$0\""
         $<TARGET_FILE:network_fault_tests>)
fastpath_cluster_suite(fault_network)
fastpath_needs(fault_network ${FASTPATH_TEST_NEEDS})
set_tests_properties(fault_network PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb")
add_dependencies(network_fault_tests fastpathd fastpath)

add_test(NAME fault_full_disk COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/full_disk_test.py)
fastpath_cluster_suite(fault_full_disk)
set_tests_properties(fault_full_disk PROPERTIES TIMEOUT 400 LABELS "slow;rocksdb" SKIP_RETURN_CODE 77
                     ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")

add_test(NAME fault_sick COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/sick_test.py)
fastpath_cluster_suite(fault_sick)
set_tests_properties(fault_sick PROPERTIES TIMEOUT 600 LABELS "slow;rocksdb" ENVIRONMENT
  "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
if(NOT FASTPATH_SANITIZE)
  set_property(TEST fault_sick APPEND PROPERTY ENVIRONMENT "FASTPATH_SHIM=$<TARGET_FILE:fastpath_disk_shim>"
               "FASTPATH_SHIFTED_CLOCK=$<TARGET_FILE:release_shifted_clock>")
endif()

if(NOT FASTPATH_SANITIZE) # Sanitizers allow no preloaded library.
  add_test(NAME fault_storage COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/storage/storage_test.py)
  fastpath_cluster_suite(fault_storage)
  set_tests_properties(fault_storage PROPERTIES TIMEOUT 14400 LABELS "slow;rocksdb" ENVIRONMENT
    "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;FASTPATH_SHIM=$<TARGET_FILE:fastpath_disk_shim>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
endif()

foreach(suite crashes poison blocked_log held_version)
  add_test(NAME fault_${suite} COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  fastpath_cluster_suite(fault_${suite})
  set_tests_properties(fault_${suite} PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb" ENVIRONMENT
    "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;FASTPATH_CRASH_SHIM=$<TARGET_FILE:fastpath_crash_shim>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
endforeach()
set_property(TEST fault_crashes APPEND PROPERTY ENVIRONMENT "FASTPATH_SHIFTED_CLOCK=$<TARGET_FILE:release_shifted_clock>")
fastpath_needs(fault_blocked_log PROGRAMS fastpath-pair)

add_test(NAME fault_names COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/names_test.py)
fastpath_cluster_suite(fault_names)
set_tests_properties(fault_names PROPERTIES TIMEOUT 600 LABELS "slow;rocksdb" SKIP_RETURN_CODE 77 ENVIRONMENT
  "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
fastpath_needs(fault_names PROGRAMS fastpath-pair PACKAGES javascript system)

add_test(NAME fault_stretched COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/stretched_test.py)
fastpath_cluster_suite(fault_stretched)
set_tests_properties(fault_stretched PROPERTIES TIMEOUT 400 LABELS "slow;rocksdb" ENVIRONMENT
  "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;FASTPATH_CHECK_HISTORY=$<TARGET_FILE:check_history>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")

add_test(NAME fault_gateway_history COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/gateway_history_test.py)
fastpath_cluster_suite(fault_gateway_history)
set_tests_properties(fault_gateway_history PROPERTIES TIMEOUT 400 LABELS "slow;rocksdb" ENVIRONMENT
  "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;FASTPATH_CHECK_HISTORY=$<TARGET_FILE:check_history>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")

fastpath_needs(fault_disk fault_network fault_full_disk PACKAGES system)
