fastpath_test_program(trigger_tests 0 fastpath_triggers)
fastpath_test(triggers_filter filter_test.cc)
fastpath_test(triggers_delivery delivery_test.cc schedule_test.cc)
fastpath_test(triggers_dispatcher dispatcher_test.cc monitor_test.cc)
fastpath_test(client_rollout rollout_test.cc TIMEOUT 600)

foreach(suite failures faults lambda regions)
  add_test(NAME triggers_${suite} COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(triggers_${suite} PROPERTIES TIMEOUT 600 LABELS "slow;rocksdb"
    ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
  fastpath_cluster_suite(triggers_${suite})
endforeach()
set_tests_properties(triggers_lambda PROPERTIES RESOURCE_LOCK runtime_client)
if(NOT FASTPATH_SANITIZE) # Sanitizers allow no preloaded library.
  set_property(TEST triggers_failures APPEND PROPERTY ENVIRONMENT
               "FASTPATH_SHIFTED_CLOCK=$<TARGET_FILE:release_shifted_clock>")
endif()
fastpath_needs(triggers_lambda PACKAGES javascript)
