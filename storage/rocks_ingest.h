// Moves staged table files into RocksDB in one step, also if some of its reads fail.
//
// Threads: one at a time (the engine's maintenance thread). Blocking.
#pragma once

#include <string>
#include <vector>

#include "rocksdb/db.h"

namespace fastpath::storage {

// No row has this key.
inline constexpr char kUnusedKey[1] = {'\0'};

// `files` do not overlap, and lie in one directory, to which this may add files. After an error
// they are not in the open database, but the next open may find them there.
rocksdb::Status IngestFiles(rocksdb::DB* db, std::vector<std::string> files);

}  // namespace fastpath::storage
