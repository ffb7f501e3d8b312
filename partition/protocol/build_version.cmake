# Writes the source that defines the names of build_version.h. Every build runs this script. It
# leaves the file alone unless the text changes.
#   cmake -DROOT=checkout -DVERSION=1.2.0 [-DTUNED=ON] -DOUTPUT=file.cc -P build_version.cmake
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

# If no commit describes the sources, a digest of the programs' files does.
set(name ${VERSION}+${commit})
set(details "commit ${commit}")
if(commit MATCHES "unknown|dirty")
  set(patterns "")
  foreach(folder raft storage partition node client)
    list(APPEND patterns ${ROOT}/${folder}/*)
  endforeach()
  file(GLOB_RECURSE sources RELATIVE ${ROOT} ${patterns})
  list(FILTER sources INCLUDE REGEX "/[^./][^/]*\\.(cc|h|proto|txt|js|html|css)$")
  set(digests "")
  foreach(source ${sources} CMakeLists.txt)
    file(SHA1 ${ROOT}/${source} digest)
    string(APPEND digests "${digest} ${source}\n")
  endforeach()
  string(SHA1 digest "${digests}")
  string(SUBSTRING ${digest} 0 8 digest)
  string(APPEND name .${digest})
  string(APPEND details ", sources ${digest}")
endif()

if(TUNED)
  set(tuned ", tuned")
endif()

file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
#include "partition/protocol/build_version.h"
const char fastpath::kBuildVersion[] = "@VERSION@ (@details@, command version @command_version@@tuned@)";
const char* fastpath::BuildName() { return "@name@"; }
]])
