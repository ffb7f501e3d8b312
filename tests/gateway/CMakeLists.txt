# The gateway as real clients see it: boto3 and the AWS SDK for JavaScript. Each
# suite has a cluster of three nodes for itself, on ports that it finds free.
function(gateway_suite name)
  add_test(NAME ${name} COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 300 LABELS "slow;rocksdb"
                       ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
endfunction()

# long_gateway_suite(NAME SECONDS arguments...): other runs skip it before it loads an SDK.
function(long_gateway_suite name seconds)
  add_test(NAME ${name} COMMAND ${FASTPATH_ONLY_LONG} ${FASTPATH_DEBIAN_PYTHON} -B ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${seconds} LABELS "slow;rocksdb" SKIP_RETURN_CODE 77
                       ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
endfunction()

# A long run repeats these suites through the driver for Python, and the first ones also with each call in a bundle.
set(in_bundles items update pages batches indexes)
set(through_driver ${in_bundles} tables frame partiql streams backups budgets abandoned faults)
set(driver_api ${PROJECT_SOURCE_DIR}/tests/client/drivers/python/api.py)
gateway_suite(driver_python_api ${driver_api} test_get_item test_resource test_batch_write_item test_transact_write_items)

# A long run repeats these suites, and the one in JavaScript, with the two groups of a new cluster instead of 16.
set(in_default_layout ${in_bundles} tables partiql streams faults)
function(default_layout_suite name)
  long_gateway_suite(gateway_default_layout_${name} 900 ${ARGN})
  set_property(TEST gateway_default_layout_${name} APPEND PROPERTY ENVIRONMENT FASTPATH_DEFAULT_LAYOUT=1)
endfunction()

# gateway_python(NAME files...): test_FILE.py of each, in one process.
function(gateway_python name)
  list(TRANSFORM ARGN PREPEND test_)
  gateway_suite(gateway_python_${name} ${CMAKE_CURRENT_SOURCE_DIR}/python/harness.py ${ARGN})
  set_property(GLOBAL APPEND PROPERTY FASTPATH_GATEWAY_TESTS ${ARGN})
  if(name IN_LIST in_default_layout)
    default_layout_suite(${name} ${CMAKE_CURRENT_SOURCE_DIR}/python/harness.py ${ARGN})
  endif()
  if(name IN_LIST through_driver)
    long_gateway_suite(driver_python_api_${name} 900 ${driver_api} ${ARGN})
  endif()
  if(name IN_LIST in_bundles)
    long_gateway_suite(driver_python_bundled_${name} 300 ${driver_api} --bundled ${ARGN})
    long_gateway_suite(driver_python_hooked_${name} 300 ${driver_api} --bundled --hooked ${ARGN})
  endif()
endfunction()

gateway_python(items put_item get_item delete_item resource plain_items)
gateway_python(update update_item condition_expression)
gateway_python(pages query scan legacy_parameters)
gateway_python(batches batch_get_item batch_write_item transact_get_items transact_write_items)
gateway_python(tables create_table describe_table update_table delete_table list_tables ttl tags
               limits_endpoints_backups protected_attributes missing_features table_races)
gateway_python(indexes index_tables index_reads index_writes index_keys pynamodb_forms tuning table_arns vectors)
gateway_python(frame errors messages invalid_requests authentication aws_env members still_accepted
               other_services)
gateway_python(partiql partiql_select partiql_writes)
gateway_python(streams streams stream_commands paused_writes splits stream_times)
gateway_python(backups backup_commands backup_api backup_bank)
gateway_python(s3 s3 resuming)
gateway_python(recovery recovery)
gateway_python(memory background_memory)
gateway_python(budgets budgets repeated_tokens)
gateway_python(bundles bundles)
fastpath_needs(gateway_python_bundles PACKAGES haproxy)
gateway_python(abandoned abandoned_calls)
gateway_python(cli aws_cli)
fastpath_needs(gateway_python_cli PACKAGES awscli)
gateway_python(terraform terraform)
gateway_python(faults threads retry_once kill_leader)
# It starts regions instead of the harness's cluster.
gateway_suite(gateway_python_replicas ${CMAKE_CURRENT_SOURCE_DIR}/python/test_replicas.py)
set_property(GLOBAL APPEND PROPERTY FASTPATH_GATEWAY_TESTS test_replicas)
gateway_suite(gateway_javascript ${CMAKE_CURRENT_SOURCE_DIR}/javascript/run.py
              ${CMAKE_CURRENT_BINARY_DIR}/javascript)
default_layout_suite(javascript ${CMAKE_CURRENT_SOURCE_DIR}/javascript/run.py ${CMAKE_CURRENT_BINARY_DIR}/javascript)
gateway_suite(gateway_guide ${CMAKE_CURRENT_SOURCE_DIR}/guide_test.py ${CMAKE_CURRENT_BINARY_DIR}/javascript)
gateway_suite(gateway_upgrading ${CMAKE_CURRENT_SOURCE_DIR}/python/upgrading.py)
set_tests_properties(gateway_upgrading PROPERTIES TIMEOUT 1200 COST 1000)
# Where AWS's provider is installed, it pauses for seconds after each change.
set_tests_properties(gateway_python_terraform PROPERTIES TIMEOUT 2400 COST 2000)
set_tests_properties(gateway_python_recovery gateway_python_abandoned gateway_javascript PROPERTIES TIMEOUT 600)
set_tests_properties(gateway_python_s3 gateway_python_memory PROPERTIES TIMEOUT 900)
fastpath_cluster_suite(gateway_python_backups gateway_python_faults gateway_python_recovery gateway_python_replicas
                       gateway_python_s3 gateway_javascript)
fastpath_heavy_suite(gateway_python_memory)
fastpath_needs(gateway_javascript gateway_default_layout_javascript gateway_guide PACKAGES javascript)
fastpath_needs(gateway_python_s3 gateway_python_memory PACKAGES seaweedfs)
fastpath_needs(gateway_python_terraform PACKAGES tofu javascript haproxy)
fastpath_needs(gateway_python_frame driver_python_api_frame PACKAGES zsh)

file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/python python/test_*.py)
get_property(named GLOBAL PROPERTY FASTPATH_GATEWAY_TESTS)
foreach(file ${files})
  string(REPLACE ".py" "" module ${file})
  if(NOT module IN_LIST named)
    message(FATAL_ERROR "tests/gateway/python/${file} is in no suite")
  endif()
endforeach()
