# Tests mirror the sources: tests/ROOM/ holds a CMakeLists.txt of its own.

find_package(rapidcheck QUIET)
find_package(PkgConfig REQUIRED)
pkg_check_modules(tests_jemalloc QUIET jemalloc)

# Tests run once, so their compile time counts most. Level 0 has no optimisation. Level 1 is for
# suites that compute much, or that load a cluster. Each level has its precompiled headers.
set(FASTPATH_LEVEL_0 -O0)
set(FASTPATH_LEVEL_1 -O1 ${FASTPATH_COLD_OPTIONS})
file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/headers.cc CONTENT "")
foreach(level 0 1)
  add_library(test_headers_${level} OBJECT ${CMAKE_CURRENT_BINARY_DIR}/headers.cc)
  target_link_libraries(test_headers_${level} PRIVATE GTest::gmock fastpath_model)
  target_compile_options(test_headers_${level} PRIVATE "$<$<CONFIG:Release>:${FASTPATH_LEVEL_${level}}>")
  fastpath_precompile(test_headers_${level} <gmock/gmock.h> <gtest/gtest.h>)
endforeach()
set(FASTPATH_UNIT_SOURCES 16) # A source of tests is twice as much work for the compiler.

# The tests are many large programs, which mold links several times faster.
find_program(FASTPATH_MOLD mold)
if(FASTPATH_MOLD AND NOT FASTPATH_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  add_link_options(-fuse-ld=mold)
endif()

function(fastpath_test_level target level)
  if(CMAKE_CROSSCOMPILING) # An emulator leaves out the tests that compute much.
    set(level 0)
  endif()
  target_compile_options(${target} PRIVATE "$<$<CONFIG:Release>:${FASTPATH_LEVEL_${level}}>")
  target_link_libraries(${target} PRIVATE GTest::gtest) # For its definitions.
  target_precompile_headers(${target} REUSE_FROM test_headers_${level})
endfunction()

add_library(test_main STATIC support/main.cc)
target_link_libraries(test_main PUBLIC GTest::gtest GTest::gmock absl::strings)
fastpath_test_level(test_main 1)

# Time, tasks and threads that a test advances by hand.
add_library(test_executor STATIC support/sim_executor.cc)
# A disk and an engine in memory, with faults.
add_library(test_storage STATIC support/sim_disk.cc support/sim_engine.cc)
target_link_libraries(test_storage PUBLIC fastpath_storage test_executor)
fastpath_units(test_storage)

# fastpath_one_thread(TARGET): ThreadSanitizer can find nothing in this program, so its build leaves it out.
function(fastpath_one_thread target)
  set_target_properties(${target} PROPERTIES SUITE_LABELS one_thread)
  if(FASTPATH_SANITIZE STREQUAL "thread")
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
endfunction()

# fastpath_test_program(NAME LEVEL [ONE_THREAD] libraries... [STARTS files...]): the program for the suites that
# follow it. It starts or preloads these files of bin/.
function(fastpath_test_program name level)
  cmake_parse_arguments(ARG "ONE_THREAD" "" "STARTS" ${ARGN})
  add_executable(${name})
  target_link_libraries(${name} PRIVATE ${ARG_UNPARSED_ARGUMENTS} test_main)
  if(ARG_ONE_THREAD)
    fastpath_one_thread(${name})
  endif()
  fastpath_test_level(${name} ${level})
  cmake_language(EVAL CODE "cmake_language(DEFER CALL fastpath_units ${name})")
  set(needs PROGRAMS ${name} ${ARG_STARTS})
  if(rapidcheck IN_LIST ARG_UNPARSED_ARGUMENTS)
    list(APPEND needs PACKAGES rapidcheck)
    if(NOT rapidcheck_FOUND)
      set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL ON)
    endif()
  endif()
  set(FASTPATH_TEST_PROGRAM ${name} PARENT_SCOPE)
  set(FASTPATH_TEST_NEEDS ${needs} PARENT_SCOPE)
endfunction()

# fastpath_needs(suites... [PROGRAMS files...] [TARGETS targets...] [PACKAGES kinds...]): tells tests/run what to build
# and install for these suites. PROGRAMS are files of bin/; a suite cannot see other ones. A kind is one of
# cluster/packages.txt without its "test-" or "long-", or one of install_from_conda_for in runner/needs.sh.
# A suite gets the programs that its arguments and variables name. If they name bin/ itself, it gets fastpathd, fastpath
# and the kind sdk.
function(fastpath_needs)
  cmake_parse_arguments(ARG "" "" "PROGRAMS;TARGETS;PACKAGES" ${ARGN})
  list(TRANSFORM ARG_PROGRAMS PREPEND program:)
  list(TRANSFORM ARG_TARGETS PREPEND target:)
  list(TRANSFORM ARG_PACKAGES PREPEND packages:)
  # This waits for the folder's end, since set_tests_properties replaces all labels.
  cmake_language(EVAL CODE "cmake_language(DEFER CALL set_property TEST ${ARG_UNPARSED_ARGUMENTS}
                            APPEND PROPERTY LABELS ${ARG_PROGRAMS} ${ARG_TARGETS} ${ARG_PACKAGES})")
endfunction()
set(FASTPATH_WITH_PAIR PROGRAMS fastpath-pair PACKAGES postgres)
set(FASTPATH_ONLY_LONG ${CMAKE_CURRENT_SOURCE_DIR}/support/only_long) # It begins the command of a suite for long runs.
set(CMAKE_LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}) # For the libraries that tests preload.

# In a cross build, shell commands start a built program after these words.
list(TRANSFORM CMAKE_CROSSCOMPILING_EMULATOR REPLACE ".+" "'\\0' " OUTPUT_VARIABLE FASTPATH_EMULATOR)
list(JOIN FASTPATH_EMULATOR "" FASTPATH_EMULATOR)

# fastpath_test(NAME sources... [TIMEOUT seconds] [LABELS labels...]): a suite of ctest, a target,
# and a script bin/NAME that runs the tests of these sources in one process. The label rocksdb skips
# it under ThreadSanitizer, and slow under any sanitizer. Emulators get five times the time.
# A suite that is not slow gets the label quick, for `tests/run --quick`. Its program's name is a label too.
function(fastpath_test name)
  cmake_parse_arguments(ARG "" "TIMEOUT" "LABELS" ${ARGN})
  target_sources(${FASTPATH_TEST_PROGRAM} PRIVATE ${ARG_UNPARSED_ARGUMENTS})
  add_custom_target(${name})
  add_dependencies(${name} ${FASTPATH_TEST_PROGRAM})
  list(TRANSFORM ARG_UNPARSED_ARGUMENTS REPLACE ".*/" "" OUTPUT_VARIABLE sources)
  list(JOIN sources "," sources)
  set(script ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${name})
  # This leaves an unchanged script alone, since a suite may be running.
  file(CONFIGURE OUTPUT ${script} @ONLY CONTENT
       "#!/bin/sh\nexec ${FASTPATH_EMULATOR}\"\${0%/*}/${FASTPATH_TEST_PROGRAM}\" --sources=${sources} \"$@\"\n")
  file(CHMOD ${script} PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
  add_test(NAME ${name} COMMAND ${script})
  fastpath_needs(${name} ${FASTPATH_TEST_NEEDS})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  if(CMAKE_CROSSCOMPILING)
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 5")
  endif()
  if(NOT "slow" IN_LIST ARG_LABELS)
    list(APPEND ARG_LABELS quick)
  endif()
  get_property(program_labels TARGET ${FASTPATH_TEST_PROGRAM} PROPERTY SUITE_LABELS)
  list(APPEND ARG_LABELS ${program_labels} ${FASTPATH_TEST_PROGRAM})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${ARG_TIMEOUT} LABELS "${ARG_LABELS}")
endfunction()

# fastpath_heavy_suite(suites...): these start many nodes, or flood them. They run one after another,
# from the beginning of the run.
function(fastpath_heavy_suite)
  set_tests_properties(${ARGN} PROPERTIES RESOURCE_LOCK heavy COST 3000)
endfunction()

# fastpath_cluster_suite(suites...): these wait long for real processes. They begin early, so that
# the run ends with short suites that keep the processors busy.
function(fastpath_cluster_suite)
  set_tests_properties(${ARGN} PROPERTIES COST 1000)
endfunction()

# Copies a page's first C++ example after `heading` into `header`, exactly as it stands there.
function(fastpath_readme_example page heading header)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${page})
  file(READ ${CMAKE_SOURCE_DIR}/${page} example)
  foreach(mark "${heading}" "```cpp\n")
    string(FIND "${example}" "${mark}" begin)
    if(begin EQUAL -1)
      message(FATAL_ERROR "${page} has no C++ example after '${heading}'")
    endif()
    string(LENGTH "${mark}" length)
    math(EXPR begin "${begin} + ${length}")
    string(SUBSTRING "${example}" ${begin} -1 example)
  endforeach()
  string(FIND "${example}" "```" length)
  string(SUBSTRING "${example}" 0 ${length} example)
  set(path ${CMAKE_CURRENT_BINARY_DIR}/readme/${header})
  file(WRITE ${path}.new "${example}")
  file(COPY_FILE ${path}.new ${path} ONLY_IF_DIFFERENT)
endfunction()

foreach(room linearizability raft storage partition node client gateway bench sim fault cluster package release fuzz
             kubernetes tls soak access everything sanitizers portability runner style)
  add_subdirectory(${room})
endforeach()

add_test(NAME support_node COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/support/node_test.py)
add_test(NAME support_regions COMMAND ${FASTPATH_DEBIAN_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/support/regions_test.py)
