# partition: the pure folders, which the client links too.
file(GLOB pure CONFIGURE_DEPENDS model/*.cc expression/*.cc commands/*.cc requests/*.cc auth/*.cc
     protocol/*.cc)
add_library(fastpath_model STATIC ${pure})
fastpath_protos(fastpath_model api.proto command.proto)
add_library(fastpath::model ALIAS fastpath_model)
fastpath_offer_headers(fastpath_model)
# protobuf's registry points into a shared object with these messages for good, so dlclose must leave it loaded.
target_link_options(fastpath_model INTERFACE "$<$<NOT:$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>>:LINKER:-z,nodelete>")
target_link_libraries(fastpath_model PUBLIC absl::status absl::statusor absl::strings
                      absl::flat_hash_map absl::inlined_vector absl::int128)
find_package(OpenSSL REQUIRED COMPONENTS Crypto)
target_link_libraries(fastpath_model PRIVATE OpenSSL::Crypto)
fastpath_units(fastpath_model)
fastpath_precompile(fastpath_model)

if(FASTPATH_CLIENT_ONLY)
  return()
endif()
fastpath_precompile_cold()

# The texts of --version and of a node's status. A new commit recompiles only this source.
set(build_version ${CMAKE_CURRENT_BINARY_DIR}/build_version.cc)
add_custom_target(fastpath_find_commit BYPRODUCTS ${build_version} COMMENT "Looking up the commit" VERBATIM
                  COMMAND ${CMAKE_COMMAND} -DROOT=${PROJECT_SOURCE_DIR} -DVERSION=${PROJECT_VERSION} -DTUNED=${FASTPATH_TUNED}
                          -DOUTPUT=${build_version} -P ${CMAKE_CURRENT_SOURCE_DIR}/protocol/build_version.cmake)
add_library(fastpath_build_version STATIC ${build_version})
add_dependencies(fastpath_build_version fastpath_find_commit)

# partition: what the bytes mean once they are in a log and an engine.
file(GLOB_RECURSE stateful CONFIGURE_DEPENDS *.cc)
list(REMOVE_ITEM stateful ${pure})
add_library(fastpath_partition STATIC ${stateful})
target_link_libraries(fastpath_partition PUBLIC fastpath_model fastpath_raft fastpath_storage absl::btree)
pkg_check_modules(libhwy REQUIRED IMPORTED_TARGET libhwy)
target_link_libraries(fastpath_partition PRIVATE PkgConfig::libhwy)
# Highway includes this source again for each instruction set.
set_source_files_properties(vectors/products.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
fastpath_above_model(fastpath_partition)
