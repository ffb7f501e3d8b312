// A stand-in for a table file that RocksDB cannot open. RocksDB would refuse the whole database for
// it, and could never compact it. The stand-in opens, but its only block of rows cannot be read,
// and every lookup in the file needs that block. So the file is like one whose rows are all
// damaged.
//
// Threads: any.
#pragma once

#include <memory>
#include <string>

#include "rocksdb/file_system.h"
#include "rocksdb/options.h"

namespace fastpath::storage {

std::unique_ptr<rocksdb::FSRandomAccessFile> NewStandIn();

// Whether damage keeps RocksDB from opening the file.
bool CannotOpenTable(const rocksdb::Options& options, const std::string& file);

}  // namespace fastpath::storage
