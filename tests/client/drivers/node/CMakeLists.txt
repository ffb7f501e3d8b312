# The driver for Node.js. The suite gateway_javascript also runs the API's tests through it.
foreach(part oldest newest setups lint)
  add_test(NAME driver_node_${part}
           COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py ${part} ${CMAKE_CURRENT_BINARY_DIR})
endforeach()
set_tests_properties(driver_node_oldest driver_node_newest driver_node_setups PROPERTIES TIMEOUT 1200 SKIP_RETURN_CODE 77
                     LABELS "slow;rocksdb" ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
set_tests_properties(driver_node_lint PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 LABELS style)
fastpath_needs(driver_node_oldest PACKAGES javascript)
fastpath_needs(driver_node_newest driver_node_setups PACKAGES nodejs-24)
fastpath_needs(driver_node_lint PACKAGES lint nodejs-24)
