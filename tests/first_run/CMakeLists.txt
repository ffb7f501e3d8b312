# Suites of real processes wait for much of their time. So the first tests/run of a checkout builds only the target
# first_programs, and starts the suites below. The step compile_tests builds the rest beside them, and all other
# suites wait for it. This folder must come after all other tests.

add_custom_target(first_programs)
add_dependencies(first_programs fastpathd fastpath fastpath-pair fastpath-example release_shifted_clock
                 hybrid_own_writes hybrid_write_rows hybrid_report_runner repository_tests)

# These suites start no other program of ours, and they neither build nor install.
set(early everything fault_full_disk
    hybrid_pair hybrid_failures hybrid_first_day hybrid_verify hybrid_joins hybrid_modes hybrid_write_behind
    hybrid_write_behind_kills hybrid_reports hybrid_catalogue hybrid_servers hybrid_operating hybrid_silence
    hybrid_set_aside hybrid_seeds hybrid_verify_rounds hybrid_give_way hybrid_neighbours hybrid_regions
    hybrid_deleted_rows hybrid_restores hybrid_migrations hybrid_queries hybrid_catalogue_pg18 hybrid_servers_pg18
    hybrid_migrations_pg18 hybrid_queries_pg18 hybrid_repository hybrid_example hybrid_example_kills
    hybrid_example_alerts hybrid_fresh hybrid_fresh_pg18 hybrid_fresh_proof
    gateway_javascript gateway_python_backups gateway_python_faults gateway_python_memory gateway_python_recovery
    gateway_python_replicas gateway_python_s3 gateway_python_terraform
    cluster_deployment cluster_up_down cluster_walkthrough cluster_with_postgres cluster_regions_launcher
    cluster_regions_older_disks cluster_regions_operating
    client_mirror_clusters client_mirror_moving client_mirror_others
    triggers_failures triggers_faults triggers_lambda
    access_change_over access_confined access_rights access_strangers
    tls_changeover tls_peers tls_ports tls_sdks
    node_console node_console_work
    release_data release_pair release_sites)

# suites_below(FOLDER RESULT)
function(suites_below folder result)
  get_property(suites DIRECTORY ${folder} PROPERTY TESTS)
  get_property(folders DIRECTORY ${folder} PROPERTY SUBDIRECTORIES)
  foreach(each ${folders})
    suites_below(${each} more)
    list(APPEND suites ${more})
  endforeach()
  set(${result} ${suites} PARENT_SCOPE)
endfunction()

suites_below(${PROJECT_SOURCE_DIR}/tests late)
list(REMOVE_ITEM late ${early})

# ctest reads this file at its start. The suites do not inherit the variable, since some of them run ctest.
file(CONFIGURE OUTPUT compile_tests.cmake @ONLY CONTENT [[
if(DEFINED ENV{FASTPATH_FIRST_RUN})
  unset(ENV{FASTPATH_FIRST_RUN})
  add_test(compile_tests "@CMAKE_CURRENT_SOURCE_DIR@/compile")
  set_tests_properties(compile_tests PROPERTIES FIXTURES_SETUP compiled COST 10000)
  set_tests_properties(@late@ PROPERTIES FIXTURES_REQUIRED compiled)
endif()
]])
set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/compile_tests.cmake)
