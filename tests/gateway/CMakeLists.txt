# The gateway as real clients see it: boto3 and the AWS SDK for JavaScript. Each
# suite has a cluster of three nodes for itself, on ports that it finds free.
function(gateway_suite name)
  add_test(NAME ${name} COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 300 LABELS "slow;rocksdb"
                       ENVIRONMENT "FASTPATH_BIN=$<TARGET_FILE_DIR:fastpathd>")
endfunction()

# gateway_python(NAME files...): test_FILE.py of each, in one process.
function(gateway_python name)
  list(TRANSFORM ARGN PREPEND test_)
  gateway_suite(gateway_python_${name} ${CMAKE_CURRENT_SOURCE_DIR}/python/harness.py ${ARGN})
  set_property(GLOBAL APPEND PROPERTY FASTPATH_GATEWAY_TESTS ${ARGN})
endfunction()

gateway_python(items put_item get_item delete_item resource)
gateway_python(update update_item condition_expression)
gateway_python(pages query scan legacy_parameters)
gateway_python(batches batch_get_item batch_write_item transact_get_items transact_write_items)
gateway_python(tables create_table describe_table update_table delete_table list_tables ttl tags
               limits_endpoints_backups protected_attributes missing_features table_races)
gateway_python(indexes index_tables index_reads index_writes index_keys pynamodb_forms tuning table_arns)
gateway_python(frame errors messages invalid_requests authentication aws_env members still_accepted
               other_services)
gateway_python(partiql partiql_select partiql_writes)
gateway_python(streams streams stream_commands paused_writes splits)
gateway_python(backups backup_commands backup_api backup_bank)
gateway_python(s3 s3 resuming)
gateway_python(recovery recovery)
gateway_python(memory background_memory)
gateway_python(budgets budgets repeated_tokens)
gateway_python(bundles bundles)
fastpath_needs(gateway_python_bundles PACKAGES haproxy)
gateway_python(abandoned abandoned_calls)
gateway_python(terraform terraform)
gateway_python(faults threads retry_once kill_leader)
# It starts regions instead of the harness's cluster.
gateway_suite(gateway_python_replicas ${CMAKE_CURRENT_SOURCE_DIR}/python/test_replicas.py)
set_property(GLOBAL APPEND PROPERTY FASTPATH_GATEWAY_TESTS test_replicas)
gateway_suite(gateway_javascript ${CMAKE_CURRENT_SOURCE_DIR}/javascript/run.py
              ${CMAKE_CURRENT_BINARY_DIR}/javascript)
gateway_suite(gateway_guide ${CMAKE_CURRENT_SOURCE_DIR}/guide_test.py ${CMAKE_CURRENT_BINARY_DIR}/javascript)
file(GLOB releases CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/tests/release ${PROJECT_SOURCE_DIR}/tests/release/*/peers.txt)
list(TRANSFORM releases REPLACE "/.*" "")
foreach(day ${releases})
  gateway_suite(gateway_upgrading_${day} ${CMAKE_CURRENT_SOURCE_DIR}/python/upgrading.py ${day})
  set_tests_properties(gateway_upgrading_${day} PROPERTIES TIMEOUT 1200 COST 1000 SKIP_RETURN_CODE 77)
endforeach()
# Where AWS's provider is installed, it pauses for seconds after each change.
set_tests_properties(gateway_python_terraform PROPERTIES TIMEOUT 2400 COST 2000)
set_tests_properties(gateway_python_recovery gateway_python_abandoned gateway_javascript PROPERTIES TIMEOUT 600)
set_tests_properties(gateway_python_s3 gateway_python_memory PROPERTIES TIMEOUT 900)
fastpath_cluster_suite(gateway_python_backups gateway_python_faults gateway_python_recovery gateway_python_replicas
                       gateway_python_s3 gateway_javascript)
fastpath_heavy_suite(gateway_python_memory)
fastpath_needs(gateway_javascript gateway_guide PACKAGES javascript)
fastpath_needs(gateway_python_s3 gateway_python_memory PACKAGES seaweedfs)
fastpath_needs(gateway_python_terraform PACKAGES tofu javascript haproxy)
fastpath_needs(gateway_python_frame PACKAGES zsh)

file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/python python/test_*.py)
get_property(named GLOBAL PROPERTY FASTPATH_GATEWAY_TESTS)
foreach(file ${files})
  string(REPLACE ".py" "" module ${file})
  if(NOT module IN_LIST named)
    message(FATAL_ERROR "tests/gateway/python/${file} is in no suite")
  endif()
endforeach()
