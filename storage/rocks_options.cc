#include "storage/rocks_options.h"

#include <algorithm>

#include "rocksdb/cache.h"
#include "rocksdb/convenience.h"
#include "rocksdb/env.h"
#include "rocksdb/filter_policy.h"
#include "rocksdb/sst_file_manager.h"
#include "rocksdb/table.h"
#include "rocksdb/version.h"
#include "storage/partition_filter.h"
#include "storage/rocks_reclaim.h"

namespace fastpath::storage {
namespace {

constexpr uint64_t kLeastBlockCacheBytes = 128u << 20;  // Unless that is over half of the cache.
constexpr uint64_t kFileBytesPerBlockCacheByte = 32;  // Filters and indexes are about a hundredth.
constexpr uint64_t kBlockCacheBytesPerQuery = 4096;
constexpr uint64_t kLeastLevelBytes = 256u << 20;  // Unless compactions must be smaller.
constexpr uint64_t kSyncBytes = 256u << 10;
constexpr uint64_t kFilesPerCompaction = 25;
constexpr size_t kLeastWriteBufferBytes = 64u << 10;

}  // namespace

size_t BlockCacheBytes(size_t cache_bytes, uint64_t file_bytes, uint64_t queries) {
  const uint64_t least = std::min<uint64_t>(cache_bytes / 2, kLeastBlockCacheBytes);
  const uint64_t useful =
      file_bytes / kFileBytesPerBlockCacheByte + queries * kBlockCacheBytesPerQuery;
  return std::max(least, std::min<uint64_t>(useful, cache_bytes / 3));
}

rocksdb::Options RocksDbOptions(const RocksOptions& options, rocksdb::Env* env) {
  rocksdb::Options out;
  out.env = env;
  out.create_if_missing = true;
  // RocksDB keeps a quarter of the jobs, and at least one, for flushes.
  out.max_background_jobs = static_cast<int>(options.compactions) + 1;
  out.max_subcompactions = options.subcompactions;
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 805
  out.compaction_verify_record_count = false;  // A repair skips blocks (rocks_damage.h).
#endif
  // There is nothing to flush: the memtable stays empty.
  out.avoid_flush_during_shutdown = true;
  out.max_open_files = -1;  // See descriptor_limit.h.
  out.bytes_per_sync = 1u << 20;
  out.table_properties_collector_factories.push_back(MarkRangeTombstones());
  out.info_log_level = rocksdb::WARN_LEVEL;
  // Without it, RocksDB never recovers from a full disk.
  out.sst_file_manager.reset(rocksdb::NewSstFileManager(out.env));
  // The memtable is not used, but that recovery waits until this much is free.
  out.write_buffer_size = kLeastWriteBufferBytes;
  const auto supported = rocksdb::GetSupportedCompressions();
  const bool lz4 =
      std::find(supported.begin(), supported.end(), rocksdb::kLZ4Compression) != supported.end();
  out.compression = lz4 ? rocksdb::kLZ4Compression : rocksdb::kNoCompression;
  out.level0_file_num_compaction_trigger = kMergedGenerations;
  // As many levels as the data needs; otherwise a small store has its rows in six of them. Older
  // stores change with their next compactions.
  out.level_compaction_dynamic_level_bytes = true;
  out.max_bytes_for_level_base =
      std::max<uint64_t>(std::min(kLeastLevelBytes, options.compaction_bytes / 2),
                         kMergedGenerations * options.memtable_bytes);
  out.max_compaction_bytes = options.compaction_bytes;
  out.target_file_size_base = options.compaction_bytes / kFilesPerCompaction;
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(BlockCacheBytes(options.block_cache_bytes, 0, 0));
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  // In pieces of 4 KiB: the whole filter of a million keys is larger than a shard of the cache, and
  // every Get would read all of it.
  table.partition_filters = true;
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  // The few KB of each file that say where the pieces are stay in memory.
  table.metadata_cache_options.top_level_index_pinning = rocksdb::PinningTier::kAll;
  // Only files of generations have them whole: GenerationFileOptions.
  table.metadata_cache_options.unpartitioned_pinning = rocksdb::PinningTier::kAll;
  table.checksum = rocksdb::kXXH3;
  table.format_version = 5;
  out.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return out;
}

// Every Get asks each of these files. With filter and index whole, and in memory as long as the
// file is open, this costs a third of the time that pieces take.
rocksdb::Options GenerationFileOptions(rocksdb::Options options) {
  // The file lives until the next compaction of its level, which compresses.
  options.compression = rocksdb::kNoCompression;
  options.table_properties_collector_factories.push_back(AddPartitionFilters());
  const auto* table = options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  if (table == nullptr) return options;
  rocksdb::BlockBasedTableOptions whole = *table;
  whole.partition_filters = false;
  whole.index_type = rocksdb::BlockBasedTableOptions::kBinarySearch;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(whole));
  return options;
}

rocksdb::EnvOptions SyncedInPieces(const rocksdb::Options& options) {
  rocksdb::EnvOptions env(options);
  env.bytes_per_sync = kSyncBytes;
  env.strict_bytes_per_sync = true;
  return env;
}

}  // namespace fastpath::storage
