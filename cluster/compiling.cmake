# Functions that shorten the build: precompiled headers, units of several sources, and less optimisation for cold code.

# fastpath_precompile(TARGET headers...): precompiles these headers with those of the standard library,
# absl and protobuf, and with the messages of the protocol. Never name a header that people edit.
function(fastpath_precompile target)
  target_precompile_headers(${target} PRIVATE <algorithm> <array> <chrono> <cstdint> <deque>
    <functional> <map> <memory> <optional> <set> <string> <string_view> <tuple> <utility>
    <variant> <vector> <absl/container/btree_map.h> <absl/container/flat_hash_map.h>
    <absl/functional/any_invocable.h> <absl/status/statusor.h> <absl/strings/cord.h>
    <absl/container/btree_set.h> <absl/container/flat_hash_set.h> <absl/strings/str_format.h> <absl/strings/str_join.h>
    <absl/strings/str_split.h> <condition_variable> <filesystem> <fstream> <future> <random> <thread>
    <absl/strings/str_cat.h> <absl/types/span.h> <google/protobuf/message.h> ${ARGN}
    [["partition/command.pb.h"]])
  if(PROJECT_IS_TOP_LEVEL AND CCACHE)
    set_property(TARGET ${target} PROPERTY CXX_COMPILER_LAUNCHER ${PROJECT_SOURCE_DIR}/cluster/without-old-pch ${CCACHE})
  endif()
endfunction()
# Programs get the flags of libraries, or they could not share those headers.
set(CMAKE_CXX_COMPILE_OPTIONS_PIE ${CMAKE_CXX_COMPILE_OPTIONS_PIC})

# fastpath_assign_units(NAME MOST sources...): divides the sources evenly among the units NAME0, NAME1 and so on. An edited
# source is compiled alone, and leaves a gap, so that the other units stay the same.
function(fastpath_assign_units name most)
  list(LENGTH ARGN count)
  set(place 0)
  foreach(source ${ARGN})
    math(EXPR unit "${place} * ((${count} + ${most} - 1) / ${most}) / ${count}")
    math(EXPR place "${place} + 1")
    if(NOT source IN_LIST FASTPATH_EDITED)
      set_source_files_properties(${PROJECT_SOURCE_DIR}/${source} PROPERTIES UNITY_GROUP ${name}${unit})
    endif()
  endforeach()
endfunction()

# fastpath_units(targets...): compiles a target's sources together, in units of at most FASTPATH_UNIT_SOURCES. Most of
# a source's time goes into the same headers and templates, which a unit compiles once. So the sources of a target must
# not share local names; the test style_together checks that.
#
# Cold sources match one of the regular expressions in FASTPATH_COLD. They parse command lines and settings, or do an
# operator's rare work. They form one unit with little optimisation, which halves its time.
set(FASTPATH_UNIT_SOURCES 40) # The compiler needs up to 2.1 GB for such a unit; build_jobs in lib.sh plans for that.
function(fastpath_units)
  list(JOIN FASTPATH_COLD "|" is_cold)
  foreach(target ${ARGN})
    get_target_property(sources ${target} SOURCES)
    list(FILTER sources EXCLUDE REGEX "\\.pb\\.")
    set(hot "")
    set(cold "")
    foreach(source ${sources})
      cmake_path(ABSOLUTE_PATH source NORMALIZE)
      cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
      if(is_cold AND source MATCHES "^(${is_cold})")
        list(APPEND cold ${source})
      else()
        list(APPEND hot ${source})
      endif()
    endforeach()
    fastpath_assign_units(hot ${FASTPATH_UNIT_SOURCES} ${hot})
    fastpath_assign_units(cold 1000 ${cold})
    if(cold AND TARGET fastpath_cold_headers)
      fastpath_compile_cold_unit(${target})
    endif()
    set_target_properties(${target} PROPERTIES UNITY_BUILD ${FASTPATH_UNITS} UNITY_BUILD_MODE GROUP)
  endforeach()
endfunction()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT FASTPATH_OPTIMIZE STREQUAL "0")
  set(FASTPATH_COLD_OPTIONS -Og -Wno-maybe-uninitialized) # At this level the warning is mostly wrong.
endif()

# fastpath_precompile_cold(): precompiles the model's headers again, with the options of cold units. A cold unit cannot use
# the optimised header: `#pragma GCC pop_options`, as in fmt and simdjson, brings back the level of the precompiled header.
function(fastpath_precompile_cold)
  if(FASTPATH_COLD_OPTIONS AND FASTPATH_UNITS)
    file(CONFIGURE OUTPUT cold_headers.cc CONTENT "")
    add_library(fastpath_cold_headers OBJECT ${CMAKE_CURRENT_BINARY_DIR}/cold_headers.cc)
    target_link_libraries(fastpath_cold_headers PRIVATE fastpath_model)
    target_compile_options(fastpath_cold_headers PRIVATE ${FASTPATH_COLD_OPTIONS})
    fastpath_precompile(fastpath_cold_headers)
  endif()
endfunction()

# fastpath_compile_cold_unit(TARGET): CMake gives a target only one precompiled header, so the cold unit names its own.
function(fastpath_compile_cold_unit target)
  get_target_property(folder fastpath_cold_headers BINARY_DIR)
  set(header ${folder}/CMakeFiles/fastpath_cold_headers.dir/cmake_pch.hxx)
  set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${target}.dir/Unity/unity_cold0_cxx.cxx PROPERTIES
    SKIP_PRECOMPILE_HEADERS ON OBJECT_DEPENDS ${header}.gch COMPILE_OPTIONS "${FASTPATH_COLD_OPTIONS};-Winvalid-pch;-include;${header}")
  add_dependencies(${target} fastpath_cold_headers)
endfunction()

# fastpath_hot_first(PROGRAM libraries...): the linker keeps its first copy of an inline function or a template. So the
# optimised objects of these libraries come before all cold ones.
function(fastpath_hot_first program)
  foreach(library ${ARGN})
    target_sources(${program} PRIVATE "$<FILTER:$<TARGET_OBJECTS:fastpath_${library}>,EXCLUDE,unity_cold|cmake_pch>")
  endforeach()
endfunction()

# fastpath_above_model(targets...): for targets that use the model. They are compiled in units, and with
# the headers that fastpath_model has precompiled.
function(fastpath_above_model)
  fastpath_units(${ARGN})
  foreach(target ${ARGN})
    target_precompile_headers(${target} REUSE_FROM fastpath_model)
  endforeach()
endfunction()
