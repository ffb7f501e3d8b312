# The public headers, and functions for the libraries that other programs link (cluster/manual/use/LINKING.md).
include(${CMAKE_CURRENT_LIST_DIR}/copy-header.cmake)

# Besides the headers for programs, only those that they include are public.
set(patterns repository/* reports/* wait wait/last_commits mapping/pair_config mapping/key_template
             mapping/query* postgres/change postgres/position postgres/postgres postgres/types postgres/values)
list(TRANSFORM patterns PREPEND client/hybrid/)
list(APPEND patterns client/* client/primitives/* client/streams/consumer_groups client/streams/reader
     client/streams/stream_batch client/streams/subscription partition/model/number partition/model/value
     partition/model/json partition/expression/placeholders)
list(TRANSFORM patterns APPEND .h)
file(GLOB FASTPATH_HEADERS CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} ${patterns})

# fastpath_header(NAME includes...): writes <fastpath/NAME> into the build tree. It hides the macro OK of
# <curses.h> from the enumerator of that name.
function(fastpath_header name)
  list(JOIN ARGN "\"\n#include \"" includes)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/fastpath/${name} @ONLY CONTENT [[
#pragma once
#pragma push_macro("OK")
#undef OK
#include "@includes@"
#pragma pop_macro("OK")
]])
endfunction()

# Programs also have the folder fastpath/ itself on their include path. More short names would hide other headers.
set(everyday ${FASTPATH_HEADERS})
list(FILTER everyday INCLUDE REGEX "^client/(client|items|json|pages|print|table|task|values)[.]h$")
fastpath_header(client.h ${everyday})
fastpath_header(repository.h client.h client/hybrid/repository/repository.h)
fastpath_header(partition/api.pb.h ../../partition/api.pb.h)
foreach(header ${FASTPATH_HEADERS})
  if(PROJECT_IS_TOP_LEVEL)
    fastpath_header(${header} ${header})
  else()
    fastpath_copy_header(${PROJECT_SOURCE_DIR}/${header} ${header} ${PROJECT_BINARY_DIR}/fastpath)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${header})
  endif()
endforeach()

define_property(TARGET PROPERTY FASTPATH_OWN INITIALIZE_FROM_VARIABLE FASTPATH_OWN)
set(FASTPATH_OWN ON)

# fastpath_offer_headers(TARGET): a host's targets get the copies before the sources. As system headers they cause no
# warnings, and come after the host's own.
function(fastpath_offer_headers target)
  set(of_host $<NOT:$<BOOL:$<TARGET_PROPERTY:FASTPATH_OWN>>>)
  target_include_directories(${target} SYSTEM INTERFACE $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}>
                             $<BUILD_INTERFACE:$<${of_host}:${PROJECT_BINARY_DIR}/fastpath>>
                             $<BUILD_INTERFACE:$<${of_host}:${PROJECT_SOURCE_DIR}>>)
  target_compile_features(${target} PUBLIC cxx_std_20)
endfunction()

# fastpath_rename(TARGET SCOPE names...): gives these namespaces and C functions of a header-only library a prefix.
# Otherwise the linker would mix their inline functions with those of the program's own version.
function(fastpath_rename target scope)
  list(TRANSFORM ARGN REPLACE ".+" "\\0=fastpath_\\0" OUTPUT_VARIABLE definitions)
  target_compile_definitions(${target} ${scope} ${definitions})
endfunction()

# fastpath_use_asio(TARGET SCOPE): every target that includes Fastpath's asio needs this.
function(fastpath_use_asio target scope)
  # Without the last one, asio 1.22 pairs aligned_alloc with operator delete where no standard header came before it.
  target_compile_definitions(${target} ${scope} ASIO_STANDALONE ASIO_NO_DEPRECATED ASIO_DISABLE_STD_ALIGNED_ALLOC)
  set(others detail_posix_thread_function signal_handler handler_alloc_helpers handler_cont_helpers handler_invoke_helpers
             prefer_fn query_fn require_fn require_concept_fn)
  foreach(name bulk_execute connect execute schedule set_done set_error set_value start submit)
    list(APPEND others execution_${name}_fn)
  endforeach()
  list(TRANSFORM others PREPEND asio_)
  fastpath_rename(${target} ${scope} asio ${others})
  find_path(FASTPATH_ASIO_INCLUDE_DIR asio.hpp)
  if(FASTPATH_ASIO_INCLUDE_DIR) # A host may have put it on the include path instead.
    target_include_directories(${target} SYSTEM ${scope} ${FASTPATH_ASIO_INCLUDE_DIR})
  endif()
endfunction()

add_custom_target(fastpath_libraries) # All that the component `dev` installs.

# fastpath_shared(NAME FILE libraries...): the target fastpath::NAME_shared, with the objects and dependencies of these
# static libraries. FILE differs from their names, so that -lfastpath_client stays static.
function(fastpath_shared name file)
  set(target fastpath_${name}_shared)
  add_library(${target} SHARED)
  add_library(fastpath::${name}_shared ALIAS ${target})
  foreach(library ${ARGN})
    target_sources(${target} PRIVATE "$<FILTER:$<TARGET_OBJECTS:${library}>,EXCLUDE,cmake_pch>")
    get_target_property(all ${library} LINK_LIBRARIES)
    get_target_property(public ${library} INTERFACE_LINK_LIBRARIES)
    list(FILTER all EXCLUDE REGEX "^fastpath_")
    list(FILTER public EXCLUDE REGEX "^(fastpath_|[$]<)")
    target_link_libraries(${target} PRIVATE ${all} INTERFACE ${public})
  endforeach()
  add_dependencies(${target} ${ARGN})
  add_dependencies(fastpath_libraries ${target})
  fastpath_offer_headers(${target})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${file} SOVERSION ${PROJECT_VERSION} LINKER_LANGUAGE CXX)
  target_link_options(${target} PRIVATE LINKER:-z,nodelete) # protobuf's registry points into it for good.
  if(PROJECT_IS_TOP_LEVEL AND NOT FASTPATH_SANITIZE)
    target_link_options(${target} PRIVATE LINKER:--no-undefined)
  else()
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
endfunction()
