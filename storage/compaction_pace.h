// Makes RocksDB's compactions work in short pieces while the engine serves requests (pacer.h).
// Otherwise a compaction keeps its processor for a whole time slice, and a write waits for one such
// slice at each thread that it passes. All replicas compact at about the same time.
//
// Threads: any.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <set>

#include "rocksdb/listener.h"
#include "rocksdb/options.h"
#include "storage/pacer.h"
#include "storage/unmerged_generations.h"

namespace fastpath::storage {

class CompactionPace : public rocksdb::EventListener {
 public:
  using Clock = Pacer::Clock;

  // Returns the pace of a database that is opened with `options`.
  static std::shared_ptr<CompactionPace> AddTo(rocksdb::Options& options);

  void NoteRequest() { requested_.store(true, std::memory_order_relaxed); }
  // Space is short. Call it about once a second while that lasts.
  void NoteShortSpace(Clock::time_point now);
  // Whether there was a request lately.
  bool Busy(Clock::time_point now);
  // For how many pieces a compaction rests after a piece of work. It does not rest if the engine is
  // idle, if space is short, or if the unmerged generations are many. It rests longer if no
  // running compaction is due: it only frees deleted rows, or an install's many files started it.
  int RestPieces(Clock::time_point now);

  void OnCompactionBegin(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) override;
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) override;
  void OnExternalFileIngested(rocksdb::DB* db, const rocksdb::ExternalFileIngestionInfo&) override;

 private:
  std::atomic<bool> requested_ = false;  // Since the last call of Busy.
  std::atomic<Clock::time_point> busy_until_{};
  std::atomic<Clock::time_point> short_until_{};
  std::atomic<int> running_ = 0;
  std::atomic<bool> any_due_ = false;
  std::atomic<uint64_t> unmerged_ = 0;
  std::mutex mutex_;  // Guards the next two.
  std::set<int> due_jobs_;
  UnmergedGenerations generations_;
};

}  // namespace fastpath::storage
