// RocksDB's outcomes as ours. Its messages name the file at fault.
#pragma once

#include "absl/status/status.h"
#include "rocksdb/status.h"

namespace fastpath::storage {

// DataLoss: a wrong checksum, or one of kDamageErrors (posix_files.h).
absl::Status FromRocks(const rocksdb::Status& status);

// Whether FromRocks gives DataLoss.
bool IsDamage(const rocksdb::Status& status);

}  // namespace fastpath::storage
