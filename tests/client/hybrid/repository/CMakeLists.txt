# The repository: its parts alone, and the whole on real servers, which with_servers.py starts.
fastpath_test_program(repository_tests 0 fastpath_repository fastpath_pair)
fastpath_test(hybrid_repository_parts parts_test.cc)
set(sources reads_test.cc writes_test.cc defects_test.cc settings_test.cc modes_test.cc fork_test.cc
            snapshots_test.cc editors_test.cc outages_test.cc)
target_sources(repository_tests PRIVATE ${sources})

list(JOIN sources "," sources)
add_test(NAME hybrid_repository COMMAND ${FASTPATH_DEBIAN_PYTHON} -B
         ${CMAKE_CURRENT_SOURCE_DIR}/with_servers.py $<TARGET_FILE:repository_tests> --sources=${sources})
fastpath_cluster_suite(hybrid_repository)
set_tests_properties(hybrid_repository PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb"
                     ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
fastpath_needs(hybrid_repository ${FASTPATH_WITH_PAIR} PACKAGES prometheus)
