# node: the server. asio, threads and files only in io/ and main.
find_package(spdlog REQUIRED)
find_package(CLI11 REQUIRED)
find_package(tomlplusplus REQUIRED)
find_package(prometheus-cpp REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(JEMALLOC IMPORTED_TARGET jemalloc)

set(FASTPATH_COLD "node/(admin|checks|config|debug|dev|recover)/" "node/cluster/(data_wait|joiner|migrator|old_layout|overview|time_repair)"
                  "node/regions/(.*_steps|join_opener|member_change|survey)"
                  "node/gateway/(console/|tables/|account|setup_calls)"
                  "node/gateway/backups/(backups|buckets|continuous|deleted_tables|jobs|operations|progress|recoverable|restores)")

# The folders in order: each uses only those before it (tests/style/rules.py).
set(logic_folders config environment peers replica background shard access budgets cluster checks health transactions
                  deliveries regions admin)
list(TRANSFORM logic_folders APPEND /*.cc OUTPUT_VARIABLE logic_sources)
file(GLOB logic CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cc ${logic_sources})
list(REMOVE_ITEM logic main.cc)
file(GLOB io CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/io/*.cc)

# The logic alone. The simulation runs this.
add_library(fastpath_node_core STATIC ${logic})
fastpath_protos(fastpath_node_core peers/peer.proto)
# regions/ calls other clusters through the client's core.
target_link_libraries(fastpath_node_core PUBLIC fastpath_partition fastpath_storage fastpath_raft fastpath_client
                      spdlog::spdlog CLI11::CLI11 tomlplusplus::tomlplusplus absl::time PRIVATE fastpath_usage)

# DynamoDB's JSON API: a client inside the node.
find_package(simdjson REQUIRED)
find_package(OpenSSL REQUIRED COMPONENTS Crypto)
find_package(ZLIB REQUIRED)
pkg_check_modules(libdeflate REQUIRED IMPORTED_TARGET libdeflate)
file(GLOB_RECURSE gateway CONFIGURE_DEPENDS gateway/*.cc)
add_library(fastpath_gateway STATIC ${gateway})
target_link_libraries(fastpath_gateway PUBLIC fastpath_backup fastpath_partiql
                      PRIVATE fastpath_attention fastpath_partition OpenSSL::Crypto ZLIB::ZLIB PkgConfig::libdeflate)
fastpath_above_model(fastpath_gateway)

# The console's page, as string literals.
file(GLOB page_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/gateway/console/page/*)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${page_files})
foreach(path ${page_files})
  cmake_path(GET path FILENAME name)
  file(READ ${path} text)
  string(APPEND page_cases "if (name == \"${name}\") return R\"file(${text})file\";\n")
endforeach()
file(CONFIGURE OUTPUT console_files.cc @ONLY CONTENT [[
#include "node/gateway/console/files.h"
std::string_view fastpath::node::gateway::console::PageFile(std::string_view name) {
@page_cases@return {};
}
]])
target_sources(fastpath_gateway PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/console_files.cc)

# The logic with sockets, threads and files. The server runs this.
add_library(fastpath_node STATIC ${io})
target_link_libraries(fastpath_node PUBLIC fastpath_node_core fastpath_gateway prometheus-cpp::core
                      fastpath_process Threads::Threads)
fastpath_use_asio(fastpath_node PUBLIC)

# The server's two commands for a stopped node's files.
file(GLOB commands CONFIGURE_DEPENDS debug/*.cc recover/*.cc)
add_library(fastpath_offline STATIC ${commands})
target_link_libraries(fastpath_offline PUBLIC fastpath_node absl::str_format PRIVATE fastpath_usage)

# The command `fastpathd dev`.
file(GLOB dev CONFIGURE_DEPENDS dev/*.cc)
add_library(fastpath_dev STATIC ${dev})
target_link_libraries(fastpath_dev PUBLIC fastpath_node)

add_executable(fastpathd main.cc)
target_link_libraries(fastpathd PRIVATE fastpath_offline fastpath_dev fastpath_build_version)
fastpath_above_model(fastpath_node_core fastpath_node fastpath_offline fastpath_dev fastpathd)
fastpath_hot_first(fastpathd node node_core gateway partition storage raft backup client aws formats model)
if(JEMALLOC_FOUND AND NOT FASTPATH_SANITIZE)
  target_link_libraries(fastpathd PRIVATE PkgConfig::JEMALLOC)
endif()
if(FASTPATH_TUNED)
  include(${PROJECT_SOURCE_DIR}/cluster/package/tuning.cmake)
endif()
