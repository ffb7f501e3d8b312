# The driver for Python. tests/gateway/CMakeLists.txt also runs the gateway's suites through it.
function(driver_python name)
  add_test(NAME ${name} COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 1200 LABELS "slow;rocksdb" SKIP_RETURN_CODE 77
                       ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
endfunction()

set(depend_on_sdk test_comparison test_hooks test_transport)
driver_python(driver_python ${depend_on_sdk} test_bundles test_cache test_faults test_parsers)
driver_python(driver_python_hooked --hooked test_hooks.Traces test_transport.Retries test_bundles.Scripted test_cache.Scripted)
driver_python(driver_python_newest --newest ${depend_on_sdk} test_libraries test_setups.Newest)
driver_python(driver_python_hooked_newest --newest --hooked test_comparison test_transport test_faults)
driver_python(driver_python_setups test_setups.Long)
driver_python(driver_python_package test_package)
fastpath_needs(driver_python_newest driver_python_hooked_newest PACKAGES python-newest)
fastpath_needs(driver_python_setups PACKAGES python-setups)
fastpath_needs(driver_python_package PACKAGES git javascript wheel)
