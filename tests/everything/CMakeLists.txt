# All features at once, with real processes and under faults.
set(tests ${PROJECT_SOURCE_DIR}/tests)
add_test(NAME everything COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/everything_test.py)
fastpath_heavy_suite(everything)
set_tests_properties(everything PROPERTIES TIMEOUT 1800 LABELS "slow;rocksdb"
  ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;AWS_EC2_METADATA_DISABLED=true;PYTHONPATH=${tests}/support:${tests}/client/hybrid:${tests}/gateway/python")
