# TLS: one session over a pair of sockets, and real nodes with certificates from cluster/make-certs.
fastpath_test_program(tls_tests 0 fastpath_client)
target_compile_definitions(tls_tests PRIVATE SOURCE_ROOT="${CMAKE_SOURCE_DIR}")
fastpath_test(tls_session session_test.cc)

foreach(suite ports peers changeover sdks bundles)
  add_test(NAME tls_${suite} COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(tls_${suite} PROPERTIES TIMEOUT 300 COST 500 LABELS "slow;rocksdb"
                       ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
endforeach()
fastpath_needs(tls_bundles PACKAGES haproxy javascript)
fastpath_needs(tls_sdks ${FASTPATH_WITH_PAIR} PACKAGES javascript)
