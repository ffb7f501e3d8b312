// Puts a frozen generation into RocksDB: one sorted file, ingested in one step,
// durable with it. RocksDB's own memtable stays empty, so nothing is flushed.
//
// Threads: one at a time (the engine's maintenance thread). Blocking: waits
// while the disk is full, which it reports, and while RocksDB is behind with its
// compactions and some are running.
#pragma once

#include <atomic>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "rocksdb/db.h"
#include "rocksdb/options.h"
#include "storage/item_cache.h"
#include "storage/write_table.h"

namespace fastpath::storage {

// The owner's work while WriteOut waits; called on WriteOut's thread.
struct WriteOutWaits {
  const std::atomic<bool>& closing;  // True: wait no more.
  Pacer pacer;
  // Called with true once there is no space, for this or for the compactions it
  // waits for, and with false once there is space again.
  std::function<void(bool)> full;
  // Removes abandoned files. Called before each try, since their own removal may
  // be queued behind this.
  std::function<void()> make_room;
  // True: compactions cannot catch up for now, so waiting for them would only stop the writes.
  std::function<bool()> compactions_fail = [] { return false; };
};

// `directory` is made and removed. `items` gets the generation's changes before RocksDB does, so
// the generation must answer for its keys until this has succeeded. Cancelled: `closing` became
// true.
absl::Status WriteOut(rocksdb::DB* db, rocksdb::Options options, const std::string& directory,
                      const WriteTable& generation, ItemCache& items, const WriteOutWaits& waits);

}  // namespace fastpath::storage
