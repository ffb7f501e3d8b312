fastpath_test(node_config config_test.cc LIBS fastpath_node_core)
target_compile_definitions(node_config PRIVATE SOURCE_ROOT="${CMAKE_SOURCE_DIR}")
fastpath_test(node_expiry_schedule expiry_schedule_test.cc expiry_names_test.cc
              LIBS fastpath_node_core)
fastpath_test(node_network network_test.cc http_test.cc transport_test.cc resources_test.cc
              LIBS fastpath_node)
fastpath_test(node_server server_test.cc LIBS fastpath_node)
fastpath_test(node_gateway_http http_stream_test.cc signature_test.cc LIBS fastpath_gateway)
fastpath_test(node_gateway_server gateway_server_test.cc LIBS fastpath_node)
fastpath_test(node_gateway gateway/shape_test.cc gateway/translation_test.cc gateway/legacy_test.cc
              gateway/tables_test.cc
              LIBS fastpath_gateway client_test_sim rapidcheck)
fastpath_test(node_gateway_memory gateway/memory_test.cc LIBS fastpath_gateway client_test_sim)
