# The runner of long runs. The hours themselves are no part of ctest.
add_test(NAME soak_runner COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/run_test.py)
set_tests_properties(soak_runner PROPERTIES LABELS style TIMEOUT 120)
fastpath_needs(soak_runner PACKAGES git)
