# Tests of the runner itself.
fastpath_test_program(skips_sample 0)
target_sources(skips_sample PRIVATE skips_sample.cc)
add_test(NAME support_skips COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/skips_test.py
                                    $<TARGET_FILE:skips_sample>)
fastpath_needs(support_skips PACKAGES javascript)
add_test(NAME support_runner COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/runner_test.py)
fastpath_needs(support_runner PACKAGES git)
