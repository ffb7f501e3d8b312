# Data, programs and requests of released versions keep working: README.md.
# No precompiled header: the program must compile with its own includes, as a user's program does.
foreach(source 2026-12-22/program.cc 2026-12-26/program.cc 2026-12-28/program.cc 2026-12-30/program.cc 2027-01-01/program.cc)
  get_filename_component(day ${source} DIRECTORY)
  add_executable(release_program_${day} ${source})
  target_compile_options(release_program_${day} PRIVATE -O0)
  fastpath_needs(release_client PROGRAMS release_program_${day})
endforeach()
target_link_libraries(release_program_2026-12-22 PRIVATE fastpath_client)
target_link_libraries(release_program_2026-12-26 PRIVATE fastpath_repository)
target_link_libraries(release_program_2026-12-28 PRIVATE fastpath_repository)
target_link_libraries(release_program_2026-12-30 PRIVATE fastpath_repository)
target_link_libraries(release_program_2027-01-01 PRIVATE fastpath_repository)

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
release_suite(data_sample $<TARGET_FILE:release_shifted_clock> sample)
release_suite(sites $<TARGET_FILE:release_shifted_clock>)
release_suite(pair)
release_suite(client ${PROJECT_BINARY_DIR}/cluster/package/cmake_install.cmake)
release_suite(protocol)
release_suite(names)
release_suite(splits)
fastpath_needs(release_pair release_client release_names release_splits ${FASTPATH_WITH_PAIR})
fastpath_needs(release_data release_data_sample PROGRAMS fastpath-pair)
fastpath_needs(release_splits PROGRAMS release_split_program)

# mixed_suite(KIND COMMAND...): the command runs beside the real servers of ${commit}.
function(mixed_suite kind)
  set(name mixed_${commit}_${upgraded}_${kind})
  add_test(NAME ${name} COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/mixed.py ${commit} ${upgraded} ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 3600 LABELS "slow;rocksdb" SKIP_RETURN_CODE 77
    ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
endfunction()

set(python ${FASTPATH_DEBIAN_PYTHON} -B)
set(commits d9b23a2 cda7e1d7 b807633f)
set(command_versions 19 25 26)
foreach(commit version IN ZIP_LISTS commits command_versions)
  foreach(upgraded 1 2)
    mixed_suite(api ${python} ${PROJECT_SOURCE_DIR}/tests/gateway/python/beside_release.py ${version})
    mixed_suite(client fault_tests --sources=transact_client_test.cc,pages_test.cc,indexes_test.cc,subscription_test.cc)
    mixed_suite(pair ${python} ${PROJECT_SOURCE_DIR}/tests/client/hybrid/pair_test.py)
    mixed_suite(trigger ${python} ${PROJECT_SOURCE_DIR}/tests/client/triggers/faults_test.py)
    fastpath_needs(mixed_${commit}_${upgraded}_client PROGRAMS fault_tests)
    fastpath_needs(mixed_${commit}_${upgraded}_pair ${FASTPATH_WITH_PAIR})
  endforeach()
endforeach()
