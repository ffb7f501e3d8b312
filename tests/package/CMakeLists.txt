# Tests of the installed client and of the packages' files. The tests in a Debian of their own need root
# and the network: `tests/run --package`.
if(FASTPATH_SANITIZE)
  return()
endif()
# Suites that install from the build cannot use a copy. A build waits for them: cluster/lib.sh.
set(holding_build flock --shared --close ${CMAKE_BINARY_DIR})
add_test(NAME package_find_package
         COMMAND ${holding_build} ${CMAKE_CURRENT_SOURCE_DIR}/find_package_test.sh
         ${CMAKE_SOURCE_DIR} $<TARGET_FILE_DIR:fastpathd> ${CMAKE_BINARY_DIR} ${CMAKE_COMMAND})
set_tests_properties(package_find_package PROPERTIES TIMEOUT 900 COST 500 LABELS "slow;rocksdb")
set(host_test ${holding_build} ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/host_test.py
              $<TARGET_FILE_DIR:fastpathd> ${CMAKE_BINARY_DIR} ${CMAKE_COMMAND})
add_test(NAME package_host COMMAND ${host_test} Installed Fetched)
add_test(NAME package_toolchains COMMAND ${host_test} Conda NewerAsio)
set_tests_properties(package_host package_toolchains PROPERTIES TIMEOUT 3600 COST 500 LABELS "slow;rocksdb")
add_test(NAME package_configure
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/configure_test.sh
         ${CMAKE_SOURCE_DIR} $<TARGET_FILE_DIR:fastpathd> ${CMAKE_COMMAND})
set_tests_properties(package_configure PROPERTIES TIMEOUT 900 LABELS "slow;rocksdb")

fastpath_test_program(package_tests 0 fastpath_hybrid)
fastpath_test(package_pair_toml pair_toml_test.cc)
target_compile_definitions(package_tests PRIVATE
                           PAIR_TOML="${CMAKE_SOURCE_DIR}/cluster/package/pair.toml")
add_test(NAME package_manuals COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/manuals_test.sh
         ${CMAKE_SOURCE_DIR} $<TARGET_FILE_DIR:fastpathd>)
set_tests_properties(package_manuals PROPERTIES TIMEOUT 60)
add_test(NAME package_hold COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/hold_test.sh ${CMAKE_SOURCE_DIR})
set_tests_properties(package_hold PROPERTIES TIMEOUT 60)
add_test(NAME package_mounts COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mounts_test.sh ${CMAKE_SOURCE_DIR})
set_tests_properties(package_mounts PROPERTIES TIMEOUT 60 SKIP_RETURN_CODE 77)
add_test(NAME package_clock COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/clock_test.sh ${CMAKE_SOURCE_DIR})
set_tests_properties(package_clock PROPERTIES TIMEOUT 200)
add_test(NAME package_tune COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tune_test.sh ${CMAKE_SOURCE_DIR})
set_tests_properties(package_tune PROPERTIES TIMEOUT 120)
add_test(NAME package_mentions COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/mentions_test.py
         ${CMAKE_SOURCE_DIR} $<TARGET_FILE_DIR:fastpathd> ${CMAKE_BINARY_DIR})
set_tests_properties(package_mentions PROPERTIES TIMEOUT 300)
add_test(NAME package_pages COMMAND ${holding_build} ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/pages_test.py
         ${CMAKE_COMMAND} ${CMAKE_BINARY_DIR})
set_tests_properties(package_pages PROPERTIES TIMEOUT 120)
add_test(NAME package_archive COMMAND ${holding_build} ${CMAKE_CURRENT_SOURCE_DIR}/archive_test.sh
         ${CMAKE_SOURCE_DIR} $<TARGET_FILE_DIR:fastpathd> ${CMAKE_BINARY_DIR})
set_tests_properties(package_archive PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77 LABELS "slow;rocksdb")
add_test(NAME package_workflows COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/linters_test.sh ${CMAKE_SOURCE_DIR} actionlint)
add_test(NAME package_compose COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/linters_test.sh ${CMAKE_SOURCE_DIR} docker-compose)
set_tests_properties(package_workflows package_compose PROPERTIES TIMEOUT 120 SKIP_RETURN_CODE 77)

fastpath_needs(package_find_package ${FASTPATH_WITH_PAIR} TARGETS fastpath_libraries PACKAGES git)
fastpath_needs(package_host package_toolchains TARGETS fastpath_libraries)
fastpath_needs(package_toolchains PACKAGES toolchain)
fastpath_needs(package_pages TARGETS fastpathd fastpath fastpath-pair fastpath_libraries)
fastpath_needs(package_manuals package_mentions package_archive PROGRAMS fastpath-pair)
fastpath_needs(package_mentions PROGRAMS fastpath-bench)
fastpath_needs(package_archive PACKAGES patchelf glibc-2.34)
fastpath_needs(package_workflows package_compose PACKAGES linters)
