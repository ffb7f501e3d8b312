# Global tables over several simulated clusters.
add_library(fastpath_sim_regions STATIC items.cc ledger.cc promises.cc stream_check.cc trial.cc verdict.cc world.cc
                                        writers.cc)
target_link_libraries(fastpath_sim_regions PUBLIC fastpath_sim)
fastpath_test_level(fastpath_sim_regions 1)
fastpath_units(fastpath_sim_regions)

fastpath_test_program(region_tests 0 ONE_THREAD fastpath_sim_regions)
fastpath_test(sim_regions features_test.cc link_cases_test.cc merge_cases_test.cc verdict_test.cc TIMEOUT 600)
fastpath_test(sim_region_hazards hazards_test.cc TIMEOUT 600)
fastpath_test(sim_region_members members_test.cc ways_out_test.cc TIMEOUT 600)
fastpath_test(sim_region_health comparison_test.cc health_test.cc TIMEOUT 600)
fastpath_test(sim_region_serving serving_test.cc TIMEOUT 600)
fastpath_test(sim_region_links older_disks_test.cc slow_links_test.cc TIMEOUT 600)
