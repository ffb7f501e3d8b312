# The example application with all its parts: its page and API, the recipes, kills, and the alerts.
function(example_suite name file)
  add_test(NAME ${name} COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${file})
  fastpath_cluster_suite(${name})
  fastpath_needs(${name} ${FASTPATH_WITH_PAIR} PROGRAMS fastpath-example PACKAGES example)
  set_tests_properties(${name} PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb"
                       ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
endfunction()

example_suite(hybrid_example example_test.py)
example_suite(hybrid_example_go go_test.py)
fastpath_needs(hybrid_example_go PACKAGES go)
example_suite(hybrid_example_kills kills_test.py)
example_suite(hybrid_example_alerts alerts_test.py)
fastpath_needs(hybrid_example PACKAGES javascript browser)
fastpath_needs(hybrid_example_alerts PACKAGES prometheus)
