// Limits the descriptors of RocksDB's table files. RocksDB's own limit closes whole tables, and
// version 7.8 frees memory twice if an iterator cannot open one again. Here every table stays open
// for RocksDB, but a file beyond the limit is opened for each read.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <memory>

#include "rocksdb/file_system.h"

namespace fastpath::storage {

// At most `files` stay open between reads.
std::shared_ptr<rocksdb::FileSystem> WithDescriptorLimit(
    const std::shared_ptr<rocksdb::FileSystem>& below, size_t files);

}  // namespace fastpath::storage
