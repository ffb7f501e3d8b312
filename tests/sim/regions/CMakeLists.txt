# Global tables over several simulated clusters.
fastpath_test_program(region_tests 0 fastpath_sim)
target_sources(region_tests PRIVATE world.cc)
