# raft: the protocol and its ports. It uses only the standard library and absl.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
add_library(fastpath_raft STATIC ${sources})
target_link_libraries(fastpath_raft PUBLIC absl::status absl::statusor absl::cord absl::strings
                      absl::any_invocable absl::flat_hash_map)
fastpath_units(fastpath_raft)
