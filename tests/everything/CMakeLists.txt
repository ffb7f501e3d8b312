# All features at once, with real processes and under faults.
set(tests ${PROJECT_SOURCE_DIR}/tests)
set(command ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/everything_test.py)
add_test(NAME everything COMMAND ${command} Everything)
add_test(NAME everything_without_s3 COMMAND ${command} WithoutS3)
fastpath_heavy_suite(everything everything_without_s3)
fastpath_needs(everything everything_without_s3 ${FASTPATH_WITH_PAIR})
fastpath_needs(everything PACKAGES seaweedfs)
set_tests_properties(everything everything_without_s3 PROPERTIES TIMEOUT 1800 LABELS "slow;rocksdb"
  ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;AWS_EC2_METADATA_DISABLED=true;PYTHONPATH=${tests}/support:${tests}/client/hybrid:${tests}/gateway/python")
