# storage: the only user of RocksDB and of files.
find_package(RocksDB REQUIRED)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
add_library(fastpath_storage STATIC ${sources})
target_link_libraries(fastpath_storage PUBLIC fastpath_raft PRIVATE RocksDB::rocksdb-shared Threads::Threads)
fastpath_units(fastpath_storage)
