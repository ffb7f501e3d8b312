# The floor of bench/compare: replication without Raft.
find_package(RocksDB REQUIRED)
add_executable(fastpath-floor main.cc follower.cc leader.cc log.cc socket.cc state.cc)
target_link_libraries(fastpath-floor PRIVATE absl::flat_hash_map RocksDB::rocksdb-shared Threads::Threads)
