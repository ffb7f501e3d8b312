# Checks that a compiler does not make. style.py has the checks and rules.py their rules;
# self_test.py shows that each can fail. They need a configured build and its generated headers, but no object.

add_test(NAME style_self_test COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/self_test.py)
add_test(NAME style_cache_test COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/cache_test.py)
set_tests_properties(style_self_test style_cache_test PROPERTIES LABELS style TIMEOUT 300)
foreach(check edges banned guards orphans headers together format tree links shell python types cases)
  add_test(NAME style_${check}
           COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/style.py ${check}
                   --root ${CMAKE_SOURCE_DIR} --build ${CMAKE_BINARY_DIR})
  set_tests_properties(style_${check} PROPERTIES LABELS style TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()
add_test(NAME style_tidy COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/tidy.py --build ${CMAKE_BINARY_DIR})
# tidy.py limits its own time, except in a long run.
set_tests_properties(style_tidy PROPERTIES LABELS style TIMEOUT 10800 SKIP_RETURN_CODE 77 PROCESSORS 2)
set_tests_properties(style_shell PROPERTIES TIMEOUT 1200) # Without a cache it computes for a minute.
set_tests_properties(style_tidy style_shell style_format PROPERTIES COST 500) # Too long for the end of the run.

get_property(suites DIRECTORY PROPERTY TESTS)
fastpath_needs(${suites} PACKAGES lint) # tests/run --lint runs the suites of this kind.
fastpath_needs(style_tidy TARGETS fastpath_generated)
set_property(TEST style_tidy APPEND PROPERTY LABELS tells) # The run ends with this suite's last line.
