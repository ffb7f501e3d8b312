# The data of all releases, and the programs and requests of the last one, keep working: README.md.

add_executable(release_split_program split_program.cc)
target_compile_options(release_split_program PRIVATE -O0)
target_link_libraries(release_split_program PRIVATE fastpath_client)

add_library(release_shifted_clock MODULE shifted_clock.cc)
target_link_libraries(release_shifted_clock PRIVATE ${CMAKE_DL_LIBS})

function(release_suite name)
  string(REGEX REPLACE "_.*" "" script ${name})
  add_test(NAME release_${name} COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/${script}_test.py
                                        $<TARGET_FILE_DIR:fastpathd> ${ARGN})
  set_tests_properties(release_${name} PROPERTIES TIMEOUT 1500 COST 500 LABELS "slow;rocksdb"
                       ENVIRONMENT "PROTOC=$<TARGET_FILE:protobuf::protoc>")
endfunction()

release_suite(data $<TARGET_FILE:release_shifted_clock> others)
set_tests_properties(release_data PROPERTIES TIMEOUT 3000 COST 3000) # The longest suite of all.
release_suite(data_sample $<TARGET_FILE:release_shifted_clock> sample)
set_tests_properties(release_data_sample PROPERTIES COST 2000) # It is the longest of the short run, so it begins first.
release_suite(sites $<TARGET_FILE:release_shifted_clock>)
release_suite(layout $<TARGET_FILE:release_shifted_clock>)
release_suite(versions $<TARGET_FILE:release_shifted_clock>)
release_suite(pair)
release_suite(running)
release_suite(protocol)
release_suite(names)
release_suite(splits)
release_suite(drivers_python python ${FASTPATH_DEBIAN_PYTHON})
release_suite(drivers_node node ${PROJECT_BINARY_DIR}/tests/client/drivers/node/oldest)
fastpath_needs(release_drivers_node PACKAGES javascript)
fastpath_needs(release_data release_data_sample release_pair release_running release_names ${FASTPATH_WITH_PAIR})
fastpath_needs(release_splits PROGRAMS release_split_program)

# The step of cluster/manual/operate/UPGRADING.md for a call of Publish without a tag.
file(READ 2027-01-08/programs/structs.cc structs)
string(REPLACE [[{{"body", "draft"}}}]] [[{{"body", "draft"}}, .draft_tag = hybrid::kNewestDraft}]] structs "${structs}")
file(GENERATE OUTPUT structs_upgraded.cc CONTENT "${structs}")

# client_suite(NAME programs...): compiles and runs programs of the last release.
# No precompiled header: a program must compile with its own includes, as a user's program does.
function(client_suite name)
  release_suite(${name} ${PROJECT_BINARY_DIR}/cluster/package/cmake_install.cmake ${ARGN})
  foreach(program ${ARGN})
    set(folder 2027-01-08/programs)
    if(program MATCHES "_upgraded$")
      set(folder ${CMAKE_CURRENT_BINARY_DIR})
    endif()
    add_executable(release_program_${program} ${folder}/${program}.cc)
    target_compile_options(release_program_${program} PRIVATE -O0)
    if(program MATCHES "items|asio")
      target_link_libraries(release_program_${program} PRIVATE fastpath_client)
    else()
      target_link_libraries(release_program_${program} PRIVATE fastpath_repository)
    endif()
    fastpath_needs(release_${name} PROGRAMS release_program_${program})
  endforeach()
  fastpath_needs(release_${name} ${FASTPATH_WITH_PAIR})
endfunction()

client_suite(client structs_upgraded)
client_suite(client_others structs items repository regions asio boost_asio)

# mixed_suite(KIND COMMAND...): the command runs beside the last release's real servers.
function(mixed_suite kind)
  set(name mixed_${upgraded}_${kind})
  add_test(NAME ${name} COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/mixed.py ${upgraded} ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 3600 LABELS "slow;rocksdb" SKIP_RETURN_CODE 77
    ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
endfunction()

set(python ${FASTPATH_DEBIAN_PYTHON} -B)
foreach(upgraded 1 2)
  mixed_suite(api ${python} ${PROJECT_SOURCE_DIR}/tests/gateway/python/beside_release.py)
  mixed_suite(client fault_tests --sources=transact_client_test.cc,pages_test.cc,indexes_test.cc,subscription_test.cc)
  mixed_suite(pair ${python} ${PROJECT_SOURCE_DIR}/tests/client/hybrid/pair_test.py)
  mixed_suite(trigger ${python} ${PROJECT_SOURCE_DIR}/tests/client/triggers/faults_test.py)
  mixed_suite(fresh ${python} ${PROJECT_SOURCE_DIR}/tests/client/hybrid/fresh_callers_test.py Gateways)
  fastpath_needs(mixed_${upgraded}_client PROGRAMS fault_tests)
  fastpath_needs(mixed_${upgraded}_pair mixed_${upgraded}_fresh ${FASTPATH_WITH_PAIR})
endforeach()
