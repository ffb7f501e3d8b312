# The pair with PostgreSQL while it runs: its pure pieces, and the whole with real servers.
fastpath_test_program(hybrid_tests 0 fastpath_hybrid)
foreach(suite pieces progress start compare wait position pgoutput values pair_config mapping
              write_mappings join_query join_plan)
  fastpath_test(hybrid_${suite} ${suite}_test.cc)
endforeach()

add_executable(hybrid_own_writes own_writes.cc)
target_link_libraries(hybrid_own_writes PRIVATE fastpath_hybrid)
fastpath_test_level(hybrid_own_writes 0)

add_executable(hybrid_write_rows write_rows.cc)
target_link_libraries(hybrid_write_rows PRIVATE fastpath_hybrid GTest::gtest_main)
fastpath_test_level(hybrid_write_rows 0)

if(TARGET fastpathd AND TARGET fastpath)
  foreach(suite pair failures first_day verify joins modes write_behind write_behind_kills
                reports silence set_aside seeds verify_rounds give_way)
    add_test(NAME hybrid_${suite} COMMAND ${FASTPATH_DEBIAN_PYTHON} -B
             ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
    fastpath_cluster_suite(hybrid_${suite})
    # They mostly wait: one of them at a time runs beside one of whole clusters.
    set_tests_properties(hybrid_${suite} PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb" RESOURCE_LOCK pairs
                         ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
  endforeach()
endif()

add_executable(hybrid_report_runner report_runner.cc)
target_link_libraries(hybrid_report_runner PRIVATE fastpath_hybrid)
fastpath_test_level(hybrid_report_runner 0)

add_subdirectory(example)
add_subdirectory(repository)
