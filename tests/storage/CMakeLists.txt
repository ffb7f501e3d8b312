# Suites of the storage room.
find_package(RocksDB REQUIRED)

fastpath_test_program(storage_tests 1 test_storage RocksDB::rocksdb-shared)
fastpath_test(storage_keys keys_test.cc crc32c_test.cc)
fastpath_test(storage_raft_log raft_log_test.cc)
fastpath_test(storage_engine engine_test.cc LABELS rocksdb)
fastpath_test(storage_log_crash log_crash_test.cc log_end_test.cc)
fastpath_test(storage_log log_format_test.cc log_limits_test.cc)
fastpath_test(storage_log_inspect log_inspect_test.cc)
fastpath_test(storage_read_only read_only_test.cc LABELS rocksdb)
fastpath_test(storage_disk posix_disk_test.cc sim_disk_test.cc)
fastpath_test(storage_worker_pool worker_pool_test.cc)
fastpath_test(storage_snapshot snapshot_test.cc LABELS rocksdb)
fastpath_test(storage_rocks_engine rocks_engine_test.cc
              LABELS rocksdb)
fastpath_test(storage_failed_calls failed_calls_test.cc LABELS rocksdb)
fastpath_test(storage_damage damage_test.cc LABELS rocksdb)
fastpath_test(storage_reclaim reclaim_test.cc LABELS rocksdb)
fastpath_test(storage_write_table write_table_test.cc item_cache_test.cc)
fastpath_test(storage_engine_model engine_model_test.cc LABELS rocksdb)
fastpath_test(storage_write_out write_out_test.cc install_space_test.cc compaction_pace_test.cc
              LABELS rocksdb)
