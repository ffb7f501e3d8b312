# For a build inside another project, the host. Fastpath's folders inherit the host's settings. Those that decide the
# binary interface stay, such as sanitizers. This file undoes those that are meant for the host's own code.
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON) # The host links the client's dependencies, too.
foreach(tool AUTOMOC AUTORCC AUTOUIC CXX_CLANG_TIDY CXX_CPPCHECK CXX_CPPLINT CXX_INCLUDE_WHAT_YOU_USE INCLUDE_CURRENT_DIR)
  set(CMAKE_${tool} "")
endforeach()
set(CMAKE_CXX_VISIBILITY_PRESET default) # The shared libraries have the objects of the static ones.
add_compile_options(-w -fexceptions -frtti -fvisibility=default)
add_compile_options($<$<CONFIG:>:-O${FASTPATH_OPTIMIZE}>) # The host has no build type.

# The host's macros for these libraries do not apply to Fastpath's private copies.
get_directory_property(definitions COMPILE_DEFINITIONS)
list(FILTER definitions EXCLUDE REGEX "^(ASIO|BOOST|TOML)_")
set_property(DIRECTORY PROPERTY COMPILE_DEFINITIONS "${definitions}")
string(REGEX REPLACE "(^| )-D(ASIO|BOOST|TOML)_[^ ]*" "" CMAKE_CXX_FLAGS "${CMAKE_CXX_FLAGS}")
