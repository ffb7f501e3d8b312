// Removes deleted rows from RocksDB's files. A tombstone only hides the rows below it: they keep
// their space, and scans step over them. RocksDB compacts only when a level is too large, so a
// store with few writes would keep them for ever.
//
// Two things remove them. Files that a compaction writes are marked if they have range tombstones,
// and marked files move down until nothing is left below. RocksDB never marks an ingested file,
// and all our tombstones begin in one. So the Reclaimer compacts their ranges.
//
// Threads: any. The Reclaimer has a thread of its own. The database outlives it.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "rocksdb/db.h"
#include "rocksdb/listener.h"
#include "rocksdb/table_properties.h"
#include "storage/engine.h"

namespace fastpath::storage {

// Also lists a file's range tombstones in its properties, for the Reclaimer of the next start.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> MarkRangeTombstones();

// Estimates the range's size in RocksDB's files. May read the disk.
uint64_t BytesInFiles(rocksdb::DB* db, const KeyRange& range);

// The ranges of each file's tombstones, by path. They may reach beyond the file's bounds.
std::map<std::string, std::vector<KeyRange>> DeletedRangesByFile(rocksdb::DB* db);

// Sorts the ranges, and joins those that overlap or have at most `gap_bytes` between them.
void JoinRanges(rocksdb::DB* db, uint64_t gap_bytes, std::vector<KeyRange>& ranges);

// The sequence number of the oldest pinned view, or the latest one. Compactions keep its rows.
rocksdb::SequenceNumber OldestView(rocksdb::DB* db);

rocksdb::CompactRangeOptions ManualCompaction(rocksdb::BottommostLevelCompaction last_level);

// Rewrites all files, and returns when the old ones have left the directory. It first waits for the
// views that are older than the last write-out. Blocks; Cancelled once `closing` is set.
absl::Status ScrubFiles(rocksdb::DB* db, std::atomic<bool>& closing);

// Counts the compactions that found no space, and makes RocksDB forget their error. It would
// otherwise demand twice the size of a compaction's input, also where that input is mostly deleted.
// Before 8.9, RocksDB also aborts after it has recovered from a manifest without space.
class StarvedCompactions : public rocksdb::EventListener {
 public:
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;
  uint64_t count() const { return count_; }

 private:
  std::atomic<uint64_t> count_ = 0;
};

// RocksDB's own compactions rest while any Begin lacks its End.
class CompactionPause {
 public:
  explicit CompactionPause(rocksdb::DB* db) : db_(db) {}
  void Begin();
  void End();

 private:
  rocksdb::DB* const db_;
  std::mutex mutex_;
  int pauses_ = 0;
};

class Reclaimer {
 public:
  // `write_out` asks the engine to write out its generations, and then to call WrittenOut.
  // `starved` listens to the database. It and `pause` outlive the Reclaimer.
  Reclaimer(rocksdb::DB* db, const StarvedCompactions* starved, CompactionPause* pause,
            std::function<void()> write_out);
  ~Reclaimer();  // Interrupts a compaction.

  // The range was deleted. Call it when the generations before the deletion are written out.
  void Deleted(KeyRange range);
  // A scan stepped over so many deleted rows in the range.
  void SteppedOver(KeyRange range, uint64_t rows);
  // Space is short: asks for a sweep, which moves all tombstones down to the last level.
  void Sweep() { sweep_wanted_ = true; }
  void WrittenOut();

 private:
  void Run();
  // Waits for notes and collects their ranges, until a round is worth its cost. False: closing.
  bool Gather();
  // False: a compaction has failed, or the engine is closing.
  bool Round();
  void PauseIfStarved();
  void ResumeIfDue();
  bool SweepIsDue() const;
  void SweepNow();
  // False: closing.
  bool Sleep(std::chrono::steady_clock::duration time);

  rocksdb::DB* const db_;
  const StarvedCompactions* const starved_;
  CompactionPause* const pause_;
  const std::function<void()> write_out_;
  std::mutex mutex_;  // Guards the next five.
  std::vector<KeyRange> deleted_;
  std::vector<KeyRange> slow_;
  uint64_t stepped_over_ = 0;
  bool written_out_ = false;
  bool closing_ = false;
  std::condition_variable changed_;
  std::atomic<bool> sweep_wanted_ = false;
  std::atomic<bool> sweep_gives_way_ = false;         // To a large deleted range, which frees more.
  std::chrono::steady_clock::time_point next_sweep_;  // The thread's own.
  // The thread's own: the ranges of the next round, and the deleted bytes in them.
  std::vector<KeyRange> due_;
  uint64_t due_bytes_ = 0;
  uint64_t starved_seen_ = 0;
  std::optional<std::chrono::steady_clock::time_point> paused_until_;  // RocksDB's own compactions.
  std::thread thread_;
};

}  // namespace fastpath::storage
