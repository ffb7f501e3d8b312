# Checks that a compiler does not make. style.py has the checks and rules.py their rules;
# self_test.py shows that each can fail.

add_test(NAME style_self_test COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/self_test.py)
set_tests_properties(style_self_test PROPERTIES LABELS style TIMEOUT 300)
foreach(check edges banned orphans headers together format tree links shell python cases)
  add_test(NAME style_${check}
           COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/style.py ${check}
                   --root ${CMAKE_SOURCE_DIR} --build ${CMAKE_BINARY_DIR})
  set_tests_properties(style_${check} PROPERTIES LABELS style TIMEOUT 300)
endforeach()
add_test(NAME style_tidy COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/tidy.py --build ${CMAKE_BINARY_DIR})
set_tests_properties(style_tidy PROPERTIES LABELS style TIMEOUT 3000 SKIP_RETURN_CODE 77 PROCESSORS 2)

# Headers without a source of their own (whose first include proves as much; see
# `headers`) are each compiled alone.
file(GLOB_RECURSE headers RELATIVE ${CMAKE_SOURCE_DIR} CONFIGURE_DEPENDS
     ${CMAKE_SOURCE_DIR}/raft/*.h ${CMAKE_SOURCE_DIR}/storage/*.h ${CMAKE_SOURCE_DIR}/partition/*.h
     ${CMAKE_SOURCE_DIR}/node/*.h ${CMAKE_SOURCE_DIR}/client/*.h ${CMAKE_SOURCE_DIR}/tests/*.h
     ${CMAKE_SOURCE_DIR}/bench/*.h)
set(alone)
foreach(header ${headers})
  string(REGEX REPLACE "\\.h$" "" stem ${header})
  if(NOT EXISTS ${CMAKE_SOURCE_DIR}/${stem}.cc)
    file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/${stem}.cc CONTENT "#include \"@header@\"\n" @ONLY)
    list(APPEND alone ${CMAKE_CURRENT_BINARY_DIR}/${stem}.cc)
  endif()
endforeach()
if(alone AND NOT FASTPATH_SANITIZE)
  add_library(style_headers_alone OBJECT ${alone})
  target_compile_options(style_headers_alone PRIVATE -O0 -g0)
  fastpath_precompile(style_headers_alone <gmock/gmock.h> <spdlog/spdlog.h> [["node/peers/peer.pb.h"]])
  # Their generated headers come first.
  foreach(library raft storage model partition node client)
    if(TARGET fastpath_${library})
      target_link_libraries(style_headers_alone PRIVATE fastpath_${library})
    endif()
  endforeach()
endif()
