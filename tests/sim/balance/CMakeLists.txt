# Clusters that grow, shrink and lose nodes.
fastpath_test_program(balance_tests 0 ONE_THREAD fastpath_sim)
target_sources(balance_tests PRIVATE fleet.cc)
fastpath_test(sim_planner planner_test.cc split_policy_test.cc)
fastpath_test(sim_split_orders split_orders_test.cc TIMEOUT 600)
fastpath_test(sim_growth growth_test.cc TIMEOUT 600)
fastpath_test(sim_hosts hosts_test.cc TIMEOUT 600)
fastpath_test(sim_stretched stretched_test.cc TIMEOUT 600)
fastpath_test(sim_balance moves_test.cc life_test.cc health_test.cc TIMEOUT 600)
