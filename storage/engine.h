// The Engine port: an ordered map of bytes with atomic batches, pinned views
// and ingestion. RocksEngine (engine of a node) and SimEngine (an ordered map
// plus its persisted image; a crash returns to the image) keep one contract,
// tested by one suite.
//
// Nothing written is durable by itself: the Raft log is the write-ahead log.
// The persisted listener reports what has become durable, per group: always a
// prefix of the writes in call order.
//
// Threads: calls and completions on the executor the engine was opened with.
// Completions may run inline when the answer is in memory; a call that needs the disk
// runs on the engine's own threads and is posted back.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "raft/ports.h"
#include "storage/disk.h"

namespace rocksdb {
class Env;
}

namespace fastpath::storage {

struct KeyRange {  // [begin, end)
  std::string begin;
  std::string end;
  bool operator==(const KeyRange&) const = default;
};

using KeyValue = std::pair<std::string, std::string>;

// Applied atomically, in order.
class WriteBatch {
 public:
  enum class Op : uint8_t { kPut, kPutNew, kDelete, kDeleteRange };
  struct Item {
    Op op;
    std::string key;
    std::string value;  // kDeleteRange: the end of the range.
  };
  void Put(std::string key, std::string value) {
    items_.push_back({Op::kPut, std::move(key), std::move(value)});
  }
  // The writer promises that the engine has no such key. A Delete soon after it
  // then leaves nothing to be written out.
  void PutNew(std::string key, std::string value) {
    items_.push_back({Op::kPutNew, std::move(key), std::move(value)});
  }
  void Delete(std::string key) { items_.push_back({Op::kDelete, std::move(key), {}}); }
  void DeleteRange(KeyRange range) {
    items_.push_back({Op::kDeleteRange, std::move(range.begin), std::move(range.end)});
  }
  void Reserve(size_t more) {
    const size_t wanted = items_.size() + more;
    if (wanted > items_.capacity()) items_.reserve(std::max(wanted, 2 * items_.capacity()));
  }
  const std::vector<Item>& items() const { return items_; }
  std::vector<Item> Release() { return std::move(items_); }
  bool empty() const { return items_.empty(); }

 private:
  std::vector<Item> items_;
};

// A consistent view of the engine at one moment; holds resources until dropped.
// Must not outlive its engine.
class PinnedView {
 public:
  virtual ~PinnedView() = default;
};
using View = std::shared_ptr<const PinnedView>;

struct ScanOptions {
  bool reverse = false;
  size_t limit_rows = 1000;       // At least 1.
  size_t limit_bytes = 1u << 20;  // Of keys and values; at least one row is returned.
  View view;                      // Null: the state when the scan runs.
  // A loose index scan: called with the key of each row found, returns the key to go on from. Rows
  // in between are skipped. If that key is not after the row's, the scan goes on with the next row.
  // Null: no skipping. Not with `reverse`. Pure; called on any thread.
  std::function<std::string(std::string_view key)> skip_to;
};
struct ScanResult {
  std::vector<KeyValue> rows;
  bool more = false;  // Rows may remain past the last one.
};

// Receives a group's snapshot and puts it in place atomically (storage/DESIGN.md
// "Snapshot installs"). Dropping it without Commit leaves the engine untouched.
class Installer {
 public:
  virtual ~Installer() = default;
  // Rows ascend over the whole install and lie inside the ranges.
  virtual void Add(std::vector<KeyValue> rows, Done done) = 0;
  // Flushes the engine, then replaces everything in the ranges by the rows in
  // one step, durably. Add and Commit fail with ResourceExhausted if the disk is full
  // or too much work waits for the engine's threads; nothing in the engine has changed
  // then. A small install (RocksOptions::table_install_bytes) that has begun is not
  // undone: if the disk fills meanwhile, it waits for space like Flush.
  virtual void Commit(Done done) = 0;
};

struct EngineUsage {
  uint64_t file_bytes = 0;
  uint64_t starved_compactions = 0;  // They found no space, or could not free it. Since the open.
  uint64_t failed_reads = 0;         // Table files: EIO or a wrong checksum, since the open.
  // Keys of blocks that a compaction or a scan could not read, and that no install or DeleteRange
  // has covered since. A range reaches to the readable keys on both sides, so it may include keys
  // of no group. Delete those: the damaged file stays until all of its ranges are covered.
  std::vector<KeyRange> damaged;
};

class Engine {
 public:
  virtual ~Engine() = default;

  using GotMany = absl::AnyInvocable<void(absl::StatusOr<std::vector<std::optional<std::string>>>)>;
  // One answer per key, in order; nullopt where there is none. MultiGet, Get and
  // Scan fail with ResourceExhausted if too many reads wait for the disk. A caller
  // that must not fail may try again after WhenWritable.
  virtual void MultiGet(std::vector<std::string> keys, GotMany done) = 0;
  using Got = absl::AnyInvocable<void(absl::StatusOr<std::optional<std::string>>)>;
  virtual void Get(std::string key, Got done) = 0;
  // Answers as Get does, but during the call. `found` is called if the key has a
  // value, and must not use the engine. False: the answer needs the disk, or is an error; ask Get.
  virtual bool Peek(const std::string& /*key*/,
                    absl::FunctionRef<void(std::string_view)> /*found*/) {
    return false;
  }
  // A hint that these keys are read next. Their misses in the processor's cache then overlap.
  // Empty keys are skipped.
  virtual void Prefetch(absl::Span<const std::string> /*keys*/) {}

  // Unavailable: the engine is stalled and took nothing; offer it again after
  // WhenWritable. After any other error (never DataLoss), stop the node.
  virtual void Write(WriteBatch batch, Done done) = 0;
  virtual void WhenWritable(Task task) = 0;
  // The disk is full: writes wait in memory, and writing them out is retried.
  // Refuse new requests while this is true. Work in progress still finds room,
  // since memory may take twice its usual limit meanwhile.
  virtual bool full() const = 0;
  virtual EngineUsage usage() const { return {}; }
  // Frees the space of the tables' rows that were deleted so far, even if that means rewriting all
  // files. Works in the background. Call it about once a second while space is short.
  virtual void Reclaim() {}
  // Flushes, and rewrites all files. Afterwards none has a row that was deleted or replaced before
  // the call. It waits for the views from before the call. One call at a time.
  virtual void Scrub(Done done) { Flush(std::move(done)); }

  virtual void Scan(KeyRange range, ScanOptions options,
                    absl::AnyInvocable<void(absl::StatusOr<ScanResult>)> done) = 0;
  // Sees exactly the writes completed before the call.
  virtual View Pin() = 0;

  // `ranges` are sorted and disjoint.
  virtual std::unique_ptr<Installer> NewInstall(std::vector<KeyRange> ranges) = 0;

  // Makes everything written so far durable; the persisted listener has been
  // told by the time `done` runs. Waits while the disk is full.
  virtual void Flush(Done done) = 0;
  // `listener` learns, whenever more has become durable, the applied index
  // (keys.h AppliedKey) that each changed group would restart with.
  virtual void SetPersistedListener(std::function<void(raft::GroupId, raft::Index)> listener) = 0;

  virtual uint64_t approximate_bytes(const KeyRange& range) = 0;
  // The same in a fraction of a millisecond. It may miss rows that are still only in memory.
  virtual uint64_t rough_bytes(const KeyRange& range) { return approximate_bytes(range); }

  // As MultiGet, but may answer only the first of the keys: once their values are about
  // `limit_bytes`. At least one.
  virtual void MultiGetSome(std::vector<std::string> keys, size_t /*limit_bytes*/, GotMany done) {
    MultiGet(std::move(keys), std::move(done));
  }
  // As MultiGetSome, but reads a pinned view. Requires at least one key.
  virtual void MultiGetAt(View view, std::vector<std::string> keys, size_t /*limit_bytes*/,
                          GotMany done) {
    Scan({keys[0], keys[0] + '\0'}, {.view = std::move(view)},
         [done = std::move(done)](absl::StatusOr<ScanResult> found) mutable {
           if (!found.ok()) return done(found.status());
           std::vector<std::optional<std::string>> values(1);
           if (!found->rows.empty()) values[0] = std::move(found->rows[0].second);
           done(std::move(values));
         });
  }
};

struct RocksOptions {
  size_t memtable_bytes = 64u << 20;  // Of a generation of the write-back table.
  size_t block_cache_bytes = 64u << 20;
  size_t max_open_files = 0;  // 0: all of them.
  // About the most that one compaction writes. At least 16 generations.
  uint64_t compaction_bytes = uint64_t{1600} << 20;
  uint32_t compactions = 1;     // At once. Each needs its own free space.
  uint32_t subcompactions = 1;  // The threads that share one merge of generations.
  // Snapshot installs of at most so many bytes go through the write-back table.
  size_t table_install_bytes = 64u << 10;
  rocksdb::Env* env = nullptr;  // Outlives the engine; null: the machine's. For tests.
};
// DataLoss: the manifest or a file is corrupt, with its name.
absl::StatusOr<std::unique_ptr<Engine>> OpenRocksEngine(const std::string& directory,
                                                        RocksOptions options, Executor* executor);

}  // namespace fastpath::storage
