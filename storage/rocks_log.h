// RocksDB's own messages, written to a file by our code. RocksDB's logger aborts the
// process at the second line that it cannot write (an assertion in Debian's build),
// so a full or failed disk would end the node without a report.
// Lines that cannot be written are dropped.
//
// Threads: any, as RocksDB demands.
#pragma once

#include <memory>
#include <string>

#include "rocksdb/env.h"

namespace fastpath::storage {

// Appends warnings and worse to `directory`/LOG. Past 16 MiB that is renamed to LOG.old and a new
// one begins.
std::shared_ptr<rocksdb::Logger> OpenRocksLog(const std::string& directory);

}  // namespace fastpath::storage
