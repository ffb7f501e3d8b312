// How RocksDB is set up below the write-back table. Most of what a write costs, beyond
// the log, is what its compactions do with it later; most of what a read costs is the
// number of places it looks into.
//
// Threads: any.
#pragma once

#include "rocksdb/db.h"
#include "rocksdb/options.h"
#include "storage/engine.h"

namespace fastpath::storage {

// Generations merged at once. Each merge also reads and writes the data below them.
inline constexpr int kMergedGenerations = 8;

// The part of `block_cache_bytes` that holds single items. The rest holds RocksDB's blocks.
size_t ItemCacheBytes(const RocksOptions& options);

rocksdb::Options RocksDbOptions(const RocksOptions& options);

// For the file of one generation, which stays in level 0 until the next compaction.
rocksdb::Options GenerationFileOptions(rocksdb::Options options);

// Counts the files of level 0.
uint64_t UnmergedGenerations(rocksdb::DB* db);

}  // namespace fastpath::storage
