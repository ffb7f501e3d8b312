fastpath_test_program(node_tests 0 fastpath_node client_test_sim test_storage rapidcheck)
target_compile_definitions(node_tests PRIVATE SOURCE_ROOT="${CMAKE_SOURCE_DIR}")
fastpath_test(node_config config_test.cc shared_settings_test.cc)
fastpath_test(node_background background_budget_test.cc archive_duty_test.cc)
fastpath_test(node_expiry_schedule expiry_schedule_test.cc expiry_names_test.cc)
fastpath_test(node_network network_test.cc http_test.cc transport_test.cc resources_test.cc machine_test.cc)
fastpath_test(node_shortcut shortcut_test.cc)
fastpath_test(node_server server_test.cc)
fastpath_test(node_region_watch region_watch_test.cc)
fastpath_test(node_link link_test.cc)
fastpath_test(node_item_queue item_queue_test.cc)
fastpath_test(node_time_search time_search_test.cc)
fastpath_test(node_ledger ledger_test.cc)
fastpath_test(node_data_need data_need_test.cc)
fastpath_test(node_gateway_http http_stream_test.cc signature_test.cc)
fastpath_test(node_gateway_server gateway_server_test.cc backup_threads_test.cc turn_executor_test.cc)
fastpath_test(node_gateway gateway/shape_test.cc gateway/translation_test.cc gateway/legacy_test.cc
              gateway/tables_test.cc gateway/indexes_test.cc gateway/messages_test.cc gateway/replicas_test.cc
              gateway/threads_test.cc gateway/slices_test.cc gateway/bundles_test.cc gateway/answers_test.cc)

# It replaces operator new, so it is a program of its own.
fastpath_test_program(gateway_memory_tests 0 fastpath_gateway client_test_sim)
fastpath_test(node_gateway_memory gateway/memory_test.cc)

add_test(NAME node_console_sources COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/console/sources_test.py)
set_tests_properties(node_console_sources PROPERTIES LABELS style TIMEOUT 60)
add_test(NAME node_console
         COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/console/console_test.py Console)
add_test(NAME node_console_work
         COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/console/console_test.py DailyWork)
add_test(NAME node_console_tls_s3
         COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/console/console_test.py TlsAndS3)
set_tests_properties(node_console node_console_work node_console_tls_s3 PROPERTIES TIMEOUT 1800 LABELS "slow;rocksdb"
                     ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
set_tests_properties(node_console node_console_work PROPERTIES COST 100) # Too long for the end of the run.

add_test(NAME node_settings COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/settings_test.py)
add_test(NAME node_open_ports COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/open_ports_test.py)
set_tests_properties(node_settings node_open_ports PROPERTIES TIMEOUT 300 LABELS "slow;rocksdb"
                     ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")

add_test(NAME node_pods COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/pods_test.py)
set_tests_properties(node_pods PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb"
                     ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
fastpath_cluster_suite(node_pods)

add_test(NAME node_recover_region
         COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/recover_region_test.py)
set_tests_properties(node_recover_region PROPERTIES TIMEOUT 300 LABELS "slow;rocksdb"
                     ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")

add_test(NAME node_dev COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/dev_test.py)
add_test(NAME node_grace COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/grace_test.py)
set_tests_properties(node_dev node_grace PROPERTIES TIMEOUT 300 LABELS "slow;rocksdb"
                     ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
if(NOT FASTPATH_SANITIZE)
  set_property(TEST node_dev APPEND PROPERTY ENVIRONMENT "FASTPATH_SHIFTED_CLOCK=$<TARGET_FILE:release_shifted_clock>")
endif()

fastpath_needs(node_console node_console_work node_console_tls_s3 PACKAGES javascript browser)
fastpath_needs(node_console_tls_s3 PACKAGES seaweedfs)
fastpath_needs(node_dev PACKAGES system)
