# Backups and restores of simulated clusters, through real files.
fastpath_test_program(backup_tests 0 fastpath_sim fastpath_backup)
target_compile_definitions(backup_tests PRIVATE FASTPATH_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
fastpath_test(sim_restores past_restores_test.cc)
fastpath_test(sim_backup history_test.cc index_rows_test.cc many_tables_test.cc pins_test.cc
              TIMEOUT 600)
fastpath_test(sim_archive archive_faults_test.cc archive_golden_test.cc archive_parts_test.cc
              archive_test.cc TIMEOUT 600)
fastpath_test(sim_archive_room journal_room_test.cc memory_budget_test.cc TIMEOUT 600)
fastpath_test(sim_archive_laws archive_clock_test.cc archive_damage_test.cc archive_place_test.cc TIMEOUT 600)
