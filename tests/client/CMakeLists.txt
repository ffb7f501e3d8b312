# The client's tests: suites client_*.
add_library(client_test_sim STATIC sim.cc)
target_link_libraries(client_test_sim PUBLIC fastpath_client)
fastpath_test_level(client_test_sim 0)
add_library(client_test_server STATIC fake_server.cc)
target_link_libraries(client_test_server PUBLIC fastpath_client)
fastpath_test_level(client_test_server 1)

fastpath_test_program(client_core_tests 0 ONE_THREAD client_test_sim)
fastpath_test(client_core core_test.cc)
fastpath_test(client_scan scan_test.cc)
fastpath_test(client_tables tables_test.cc each_group_test.cc)
fastpath_test(client_batch batch_test.cc)
fastpath_test(client_transact transact_test.cc)

fastpath_test_program(client_tests 0 client_test_server)
fastpath_test(client_builders builders_test.cc)
fastpath_test(client_text text_test.cc)
fastpath_test(client_faces client_test.cc loop_test.cc)
# The label keeps it from the sanitizers, which support no new threads in the child of a program with threads.
fastpath_test(client_fork fork_test.cc LABELS slow)
fastpath_test(client_regions regions_test.cc)
fastpath_test(client_primitive_faces primitives/faces_test.cc)

find_package(ZLIB REQUIRED)
fastpath_test_program(cli_tests 1 fastpath_cli client_test_server ZLIB::ZLIB STARTS fastpath)
fastpath_test(client_json json_test.cc)
fastpath_test(client_encryption encryption_test.cc)
fastpath_test(client_import import_test.cc)
fastpath_test(client_s3 s3_test.cc)
fastpath_test(client_cli cli_test.cc risks_test.cc times_test.cc)
target_compile_definitions(cli_tests PRIVATE FASTPATH_EMULATOR="${FASTPATH_EMULATOR}")
add_dependencies(cli_tests fastpath)
add_test(NAME client_commands COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/commands_test.py)
add_test(NAME client_at_rest COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/encryption_test.py)
add_test(NAME client_first_use COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/first_use_test.py)
set_tests_properties(client_commands client_at_rest client_first_use PROPERTIES TIMEOUT 300 LABELS "slow;rocksdb"
  ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
fastpath_needs(client_first_use PROGRAMS fastpath-pair)

# Replaces the client's own loop, so it is linked before the library.
add_library(client_on_simulation OBJECT primitives/simulated.cc)
target_link_libraries(client_on_simulation PUBLIC fastpath_sim)
fastpath_test_level(client_on_simulation 1)
fastpath_test_program(client_sim_tests 0 client_on_simulation)
foreach(primitive counter idempotency lease rate_limiter)
  fastpath_test(client_${primitive} primitives/${primitive}_test.cc TIMEOUT 600)
endforeach()
fastpath_test(client_project project_test.cc TIMEOUT 600)
fastpath_test(client_splits splits_test.cc TIMEOUT 600)
fastpath_test(client_streams streams_test.cc TIMEOUT 600)
add_subdirectory(hybrid)
add_subdirectory(triggers)
add_subdirectory(mirror)

add_test(NAME client_links COMMAND ${CMAKE_COMMAND} -DBINARY=$<TARGET_FILE:fastpath>
                                   -P ${CMAKE_CURRENT_SOURCE_DIR}/links_test.cmake)
add_test(NAME client_links_library COMMAND ${CMAKE_COMMAND} -DBINARY=$<TARGET_FILE:client_tests>
                                           -P ${CMAKE_CURRENT_SOURCE_DIR}/links_test.cmake)
