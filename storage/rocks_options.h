// How RocksDB is set up below the write-back table. Most of what a write costs, beyond
// the log, is what its compactions do with it later; most of what a read costs is the
// number of places it looks into.
//
// Threads: any.
#pragma once

#include "rocksdb/db.h"
#include "rocksdb/env.h"
#include "rocksdb/options.h"
#include "storage/engine.h"

namespace fastpath::storage {

// Generations merged at once. Each merge also reads and writes the data below them.
inline constexpr int kMergedGenerations = 8;

// Returns the part of `cache_bytes` that holds RocksDB's blocks; the rest holds single items. The
// kernel caches blocks too, so they get only what the files' indexes and the queries so far can
// use.
size_t BlockCacheBytes(size_t cache_bytes, uint64_t file_bytes, uint64_t queries);

rocksdb::Options RocksDbOptions(const RocksOptions& options, rocksdb::Env* env);

// For the file of one generation, which stays in level 0 until the next compaction.
rocksdb::Options GenerationFileOptions(rocksdb::Options options);

// For a file that the engine writes itself. It goes to the disk in small pieces meanwhile. All at
// once at its end, it would delay the log's syncs, and so every write, by tens of milliseconds.
rocksdb::EnvOptions SyncedInPieces(const rocksdb::Options& options);

}  // namespace fastpath::storage
