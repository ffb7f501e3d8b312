# The simulation of whole clusters.
add_library(fastpath_sim STATIC
  bank.cc fabric.cc history.cc nemesis.cc requests.cc scenario.cc scripted.cc sim_client.cc sim_cluster.cc
  simulation.cc trace.cc index_history.cc indexed_table.cc stored_indexes.cc ownership.cc
  journal_check.cc fiber.cc ground.cc placement_watch.cc vector_model.cc)
target_link_libraries(fastpath_sim PUBLIC fastpath_node_core fastpath_client fastpath_linearizability
                      test_storage GTest::gtest)
fastpath_above_model(fastpath_sim)
if(FASTPATH_SANITIZE)
  set_source_files_properties(fiber.cc PROPERTIES COMPILE_DEFINITIONS FASTPATH_FIBERS_ARE_THREADS)
else()
  target_link_libraries(fastpath_sim PUBLIC ${tests_jemalloc_LINK_LIBRARIES}) # It saves a sixth of the time.
endif()

fastpath_test_program(sim_changes_tests 0 ONE_THREAD fastpath_sim)
fastpath_test(sim_changes changes/changes_test.cc changes/reigns_test.cc TIMEOUT 600)

fastpath_test_program(sim_tests 0 ONE_THREAD fastpath_sim)
fastpath_test(sim_answers answers_test.cc sessions_test.cc shared_entries_test.cc TIMEOUT 600)
fastpath_test(sim_budgets budgets_test.cc TIMEOUT 600)
fastpath_test(sim_contention contention_test.cc TIMEOUT 600)
fastpath_test(sim_regressions regressions_test.cc duplicates_test.cc earlier_table_test.cc quiet_test.cc
              TIMEOUT 600)
fastpath_test(sim_storage_faults storage_faults_test.cc full_disk_test.cc older_disk_test.cc
              torn_tail_test.cc failing_jobs_test.cc TIMEOUT 600)
set_tests_properties(sim_storage_faults PROPERTIES COST 1000) # It computes for long, while the suites of fault/ wait.
fastpath_test(sim_checks checks_test.cc TIMEOUT 600)
fastpath_test(sim_many_groups many_groups_test.cc TIMEOUT 600)
fastpath_test(sim_pages pages_test.cc TIMEOUT 600)
fastpath_test(sim_poison poison_test.cc TIMEOUT 600)
fastpath_test(sim_projections projections_test.cc TIMEOUT 600)
fastpath_test(sim_time time_test.cc wrong_clocks_test.cc TIMEOUT 600)
fastpath_test(sim_tokens tokens_test.cc TIMEOUT 600)
fastpath_test(sim_transact_faults transact_faults_test.cc TIMEOUT 600)
fastpath_test(sim_transactions transactions_test.cc TIMEOUT 600)
fastpath_test(sim_ttl_change ttl_change_test.cc TIMEOUT 600)
fastpath_test(sim_upgrade upgrade_test.cc old_version_test.cc TIMEOUT 600)
fastpath_test(sim_indexes index_changes_test.cc index_deliveries_test.cc
              index_queries_test.cc index_reads_test.cc TIMEOUT 600)
fastpath_test(sim_vectors vectors_test.cc TIMEOUT 600)
fastpath_test(sim_index_migration index_migration_test.cc TIMEOUT 600)
fastpath_test(sim_fresh fresh_test.cc TIMEOUT 600)
fastpath_test(sim_journal journal_test.cc TIMEOUT 600)
fastpath_test(sim_birth split_birth_test.cc split_work_test.cc split_pause_test.cc TIMEOUT 600)
target_sources(${FASTPATH_TEST_PROGRAM} PRIVATE split_site.cc)

add_subdirectory(balance)
add_subdirectory(backup)
add_subdirectory(regions)
add_subdirectory(sdk)
add_subdirectory(random)
