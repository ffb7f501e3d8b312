# The pair with PostgreSQL has three libraries. Applications link fastpath_repository, and the program
# fastpath-pair links fastpath_pair. Both use fastpath_hybrid. tests/style/rules.py has the same folders.
find_package(PkgConfig REQUIRED)
pkg_check_modules(libpq REQUIRED IMPORTED_TARGET libpq)
find_package(prometheus-cpp REQUIRED)
find_path(FASTPATH_BOOST_INCLUDE_DIR boost/beast.hpp REQUIRED)
find_path(FASTPATH_TOML_INCLUDE_DIR toml++/toml.h REQUIRED)

# Programs that use the installed archives need only prometheus-cpp's shared library, since no installed
# header includes it. Debian's package of its headers would bring them a web server.
get_target_property(configuration prometheus-cpp::core IMPORTED_CONFIGURATIONS)
list(GET configuration 0 configuration)
get_target_property(prometheus_soname prometheus-cpp::core IMPORTED_SONAME_${configuration})

# fastpath_hybrid_library(NAME patterns...): a library of the sources in hybrid/ that match.
function(fastpath_hybrid_library name)
  list(TRANSFORM ARGN PREPEND hybrid/ OUTPUT_VARIABLE patterns)
  file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${patterns})
  list(REMOVE_ITEM sources hybrid/commands/main.cc)
  add_library(${name} STATIC ${sources})
  target_link_libraries(${name} PUBLIC fastpath_client absl::str_format
                        PRIVATE absl::time PkgConfig::libpq $<BUILD_INTERFACE:prometheus-cpp::core>)
  fastpath_above_model(${name})
endfunction()

fastpath_hybrid_library(fastpath_hybrid workers/*.cc postgres/*.cc mapping/*.cc join/*.cc state/*.cc rows/*.cc
                        wait/*.cc wait.cc)
target_link_libraries(fastpath_hybrid INTERFACE $<INSTALL_INTERFACE:-l:${prometheus_soname}>)
fastpath_use_asio(fastpath_hybrid PRIVATE)
fastpath_rename(fastpath_hybrid PRIVATE boost toml)
# Boost computes the paths of some includes with macros, so its folder needs the new name too.
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/renamed)
file(CREATE_LINK ${FASTPATH_BOOST_INCLUDE_DIR}/boost ${CMAKE_CURRENT_BINARY_DIR}/renamed/fastpath_boost SYMBOLIC)
target_include_directories(fastpath_hybrid SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/renamed
                           ${FASTPATH_BOOST_INCLUDE_DIR} ${FASTPATH_TOML_INCLUDE_DIR})

fastpath_hybrid_library(fastpath_repository repository/*.cc repository/internal/*.cc reports/*.cc)
add_library(fastpath::repository ALIAS fastpath_repository)
target_link_libraries(fastpath_repository PUBLIC fastpath_hybrid)
fastpath_shared(repository fastpath-repository fastpath_repository fastpath_hybrid)
target_link_libraries(fastpath_repository_shared PUBLIC fastpath_client_shared)
