# Finds absl and protobuf, for Fastpath's build and for find_package(fastpath). A process can have only one version of
# each, so targets that the project has already found or built are used as they are.

# fastpath_find_protobuf([REQUIRED] [QUIET])
macro(fastpath_find_protobuf)
  if(NOT TARGET absl::strings)
    find_package(absl ${ARGN})
  endif()
  # gRPC loads protobuf's own package, which fails after CMake's module has defined some of its targets.
  if(NOT TARGET protobuf::libprotobuf)
    find_package(Protobuf CONFIG QUIET)
  endif()
  if(NOT TARGET protobuf::libprotobuf)
    find_package(Protobuf MODULE ${ARGN})
  endif()
endmacro()

# fastpath_link_protobuf(TARGET): since protobuf 22, generated code calls absl, which CMake's module does not link.
function(fastpath_link_protobuf target)
  target_link_libraries(${target} PUBLIC protobuf::libprotobuf)
  if(TARGET absl::absl_check)
    target_link_libraries(${target} PUBLIC absl::absl_check absl::absl_log absl::cord absl::hash absl::synchronization)
  endif()
endfunction()
