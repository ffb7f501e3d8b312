# Global tables over several simulated clusters.
fastpath_test_program(region_tests 1 fastpath_sim)
target_sources(region_tests PRIVATE items.cc ledger.cc random_run.cc stream_check.cc trial.cc verdict.cc
                                    promises.cc world.cc writers.cc)
fastpath_test(sim_regions features_test.cc link_cases_test.cc merge_cases_test.cc verdict_test.cc TIMEOUT 600)
fastpath_test(sim_region_hazards hazards_test.cc TIMEOUT 600)
fastpath_test(sim_regions_random random_regions_test.cc TIMEOUT 1200)
fastpath_test(sim_region_members members_test.cc ways_out_test.cc TIMEOUT 600)
fastpath_test(sim_region_health comparison_test.cc health_test.cc TIMEOUT 600)
fastpath_test(sim_region_serving serving_test.cc TIMEOUT 600)
fastpath_test(sim_region_links older_disks_test.cc slow_links_test.cc TIMEOUT 600)
