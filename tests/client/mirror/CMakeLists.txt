# `fastpath mirror`: against servers in memory, between two clusters, and from servers that are not ours.
fastpath_test_program(mirror_tests 0 fastpath_mirror)
target_sources(mirror_tests PRIVATE fake_dynamo.cc)
fastpath_test(client_mirror mirror_test.cc TIMEOUT 900)

foreach(suite clusters cut_over others)
  add_test(NAME client_mirror_${suite}
           COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(client_mirror_${suite} PROPERTIES TIMEOUT 1500 LABELS "slow;rocksdb"
    ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
  fastpath_cluster_suite(client_mirror_${suite})
endforeach()

# The page's test shares AWS's runtime client with the triggers' test, which is built once.
add_test(NAME client_mirror_moving COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/moving_test.py
                                           ${PROJECT_BINARY_DIR}/tests/client/triggers/handlers)
set(modules ${PROJECT_SOURCE_DIR}/tests/support:${PROJECT_SOURCE_DIR}/tests/client/triggers)
set_tests_properties(client_mirror_moving PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb" RESOURCE_LOCK runtime_client
  ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>;PYTHONPATH=${modules}")
fastpath_cluster_suite(client_mirror_moving)
fastpath_needs(client_mirror_moving PACKAGES javascript tofu)
fastpath_needs(client_mirror_cut_over PACKAGES awscli)
fastpath_needs(client_mirror_others PACKAGES javascript moto)
