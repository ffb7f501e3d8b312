# These have their own program, because GoogleTest must see the same operator<< in all its sources.
fastpath_test_program(client_value_tests 0 client_test_server)
fastpath_test(client_values convert_test.cc interrupted_test.cc own_names_test.cc)
set_source_files_properties(own_names_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

fastpath_readme_example(client/README.md "## Structs" book_example.h)
fastpath_readme_example(client/README.md "### Saving and loading" saving_example.h)
fastpath_readme_example(client/README.md "## Items without a struct" item_example.h)
fastpath_readme_example(client/README.md "## Conditions and failures" selling_example.h)
fastpath_readme_example(client/README.md "## Queries and scans" listing_example.h)
target_include_directories(client_value_tests PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/readme)
target_sources(client_value_tests PRIVATE on_node_test.cc)
foreach(name on_node tour)
  add_test(NAME client_values_${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.sh
                                              ${CMAKE_SOURCE_DIR} $<TARGET_FILE_DIR:fastpathd>)
  set_tests_properties(client_values_${name} PROPERTIES TIMEOUT 300 LABELS "slow;rocksdb")
endforeach()
fastpath_needs(client_values_on_node PROGRAMS client_value_tests)
fastpath_needs(client_values_tour PROGRAMS tour)
