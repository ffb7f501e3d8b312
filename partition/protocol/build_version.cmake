# Writes the source that defines kBuildVersion (build_version.h). Every build runs this script. It
# leaves the file alone unless the text changes.
#   cmake -DROOT=checkout -DVERSION=1.2.0 -DOUTPUT=file.cc -P build_version.cmake
cmake_minimum_required(VERSION 3.25)

# The source does not include this header, because it would then need seconds to compile.
file(READ ${ROOT}/partition/commands/command_version.h header)
if(NOT header MATCHES " kCommandVersion = ([0-9]+)")
  message(FATAL_ERROR "command_version.h must set kCommandVersion to a number")
endif()
set(command_version ${CMAKE_MATCH_1})

# With --git-dir, a copy of the sources inside another repository does not take that one's commit.
function(ask_git answer)
  execute_process(COMMAND git --git-dir=.git --no-optional-locks ${ARGN} WORKING_DIRECTORY ${ROOT}
                  OUTPUT_VARIABLE output OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  set(${answer} "${output}" PARENT_SCOPE)
endfunction()

ask_git(commit rev-parse --verify --short=12 HEAD)
ask_git(changed status --porcelain --untracked-files=no)
ask_git(new_sources ls-files --others --exclude-standard *.cc *.h)
if(commit STREQUAL "")
  set(commit unknown)
elseif(NOT "${changed}${new_sources}" STREQUAL "")
  string(APPEND commit -dirty)
endif()

file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
#include "partition/protocol/build_version.h"
const char fastpath::kBuildVersion[] = "@VERSION@ (commit @commit@, command version @command_version@)";
]])
