# Access keys: their arithmetic and replicated state, and real nodes that enforce them.
fastpath_test_program(access_tests 0 ONE_THREAD fastpath_partition)
fastpath_test(access_parts keys_test.cc needs_test.cc LABELS rocksdb)

foreach(name rights confined change_over strangers)
  add_test(NAME access_${name} COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(access_${name} PROPERTIES TIMEOUT 300 COST 500 LABELS "slow;rocksdb" ENVIRONMENT
    "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;PROTOC=$<TARGET_FILE:protobuf::protoc>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
endforeach()
