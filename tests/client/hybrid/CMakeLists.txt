# The pair with PostgreSQL while it runs: its pure pieces, and the whole with real servers.
fastpath_test_program(hybrid_tests 0 fastpath_pair client_test_server)
foreach(suite pieces progress start compare wait http position pgoutput values pair_config mapping
              write_mappings join_query join_plan work backlog turns decisions)
  fastpath_test(hybrid_${suite} ${suite}_test.cc)
endforeach()
fastpath_test(hybrid_clone_rule clone_rule_test.cc)
fastpath_test(hybrid_mapping_state mapping_state_test.cc)
fastpath_test(hybrid_verify_budget verify_budget_test.cc)

add_executable(hybrid_own_writes own_writes.cc)
target_link_libraries(hybrid_own_writes PRIVATE fastpath_hybrid)
fastpath_test_level(hybrid_own_writes 0)

add_executable(hybrid_write_rows write_rows.cc)
target_link_libraries(hybrid_write_rows PRIVATE fastpath_pair fastpath_repository GTest::gtest_main)
fastpath_test_level(hybrid_write_rows 0)

# pair_suite(NAME COMMAND...): a suite with a real PostgreSQL.
function(pair_suite name)
  add_test(NAME ${name} COMMAND ${ARGN})
  fastpath_cluster_suite(${name})
  fastpath_needs(${name} ${FASTPATH_WITH_PAIR})
  if(name MATCHES "_pg18$")
    fastpath_needs(${name} PACKAGES postgresql-18)
  endif()
  set_tests_properties(${name} PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb"
                       SKIP_RETURN_CODE 77 ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
endfunction()

set(python ${FASTPATH_DEBIAN_PYTHON} -B)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
foreach(suite pair failures first_day verify joins modes write_behind write_behind_kills reports)
  pair_suite(hybrid_${suite} ${python} ${here}/${suite}_test.py)
endforeach()
foreach(suite catalogue servers operating silence set_aside seeds verify_rounds give_way neighbours regions)
  pair_suite(hybrid_${suite} ${python} ${here}/${suite}_test.py)
endforeach()
foreach(suite deleted_rows kept_drafts takeovers managed fills)
  pair_suite(hybrid_${suite} ${python} ${here}/${suite}_test.py)
endforeach()
set_property(TEST hybrid_fills APPEND PROPERTY ENVIRONMENT "PROTOC=$<TARGET_FILE:protobuf::protoc>")
pair_suite(hybrid_fresh ${python} ${here}/fresh_test.py)
pair_suite(hybrid_fresh_pg18 ${here}/on_postgres_18 ${python} ${here}/fresh_test.py Log)
pair_suite(hybrid_odd_rows ${python} ${here}/odd_rows_test.py)
pair_suite(hybrid_foreign_values ${python} ${here}/foreign_values_test.py)
pair_suite(hybrid_entities ${python} ${here}/entities_test.py)
pair_suite(hybrid_restores ${python} ${here}/restores_test.py)
pair_suite(hybrid_migrations ${python} ${here}/migrations/migrations_test.py)
pair_suite(hybrid_fresh_proof ${python} ${here}/fresh_proof_test.py)
pair_suite(hybrid_migrations_pg18 ${here}/on_postgres_18 ${python}
           ${here}/migrations/migrations_test.py --first 1001)
pair_suite(hybrid_queries ${python} ${here}/queries/queries_test.py)
pair_suite(hybrid_queries_pg18 ${here}/on_postgres_18 ${python}
           ${here}/queries/queries_test.py --first 1001)
pair_suite(hybrid_clones ${python} ${here}/clones_test.py)
pair_suite(hybrid_role_settings ${python} ${here}/role_settings_test.py)
foreach(suite catalogue servers role_settings clones)
  pair_suite(hybrid_${suite}_pg18 ${here}/on_postgres_18 ${python} ${here}/${suite}_test.py --second-server)
endforeach()

pair_suite(hybrid_sql_copy ${python} ${here}/sql/copy_test.py)
pair_suite(hybrid_sql_copy_pg18 ${here}/on_postgres_18 ${python} ${here}/sql/copy_test.py Views Commands.test_check_warns_of_exposure_and_of_a_wrong_encoding)
pair_suite(hybrid_sql_faults ${python} ${here}/sql/faults_test.py)

pair_suite(hybrid_patroni ${python} ${here}/patroni_test.py)
fastpath_needs(hybrid_patroni PACKAGES patroni yaml)

add_executable(hybrid_report_runner report_runner.cc)
target_link_libraries(hybrid_report_runner PRIVATE fastpath_repository)
fastpath_test_level(hybrid_report_runner 0)

fastpath_needs(hybrid_reports hybrid_silence PROGRAMS hybrid_report_runner)
fastpath_needs(hybrid_verify PROGRAMS hybrid_own_writes)
fastpath_needs(hybrid_write_behind PROGRAMS hybrid_write_rows)
fastpath_needs(hybrid_fresh_proof PACKAGES javascript)

add_subdirectory(example)
add_subdirectory(repository)
