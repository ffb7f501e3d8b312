#include "storage/compaction_pace.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "rocksdb/table_properties.h"
#include "storage/rocks_options.h"

namespace fastpath::storage {
namespace {

constexpr std::chrono::milliseconds kIdleAfter{100};
constexpr std::chrono::seconds kShortSpaceLasts{5};
// Each time so many more generations wait, the rest is one piece shorter.
constexpr uint64_t kGenerationsPerPiece = 3;
constexpr int kRestsUnlessDue = 4;
constexpr size_t kCompactedBytesPerStep = 256;

// Whether writes will soon need the compaction's result.
bool IsDue(rocksdb::CompactionReason reason, uint64_t unmerged) {
  if (reason == rocksdb::CompactionReason::kLevelL0FilesNum) return unmerged >= kMergedGenerations;
  return reason != rocksdb::CompactionReason::kManualCompaction &&
         reason != rocksdb::CompactionReason::kFilesMarkedForCompaction;
}

// RocksDB shows it every row that a compaction writes. It adds no property to the file.
class PacingCollector : public rocksdb::TablePropertiesCollector {
 public:
  explicit PacingCollector(Pacer pacer) : pacer_(std::move(pacer)) {}

  rocksdb::Status AddUserKey(const rocksdb::Slice&, const rocksdb::Slice& value, rocksdb::EntryType,
                             rocksdb::SequenceNumber, uint64_t) override {
    pacer_.Step(1 + value.size() / kCompactedBytesPerStep);
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override {
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return "fastpath.pace"; }

 private:
  Pacer pacer_;
};

class PacingCollectors : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit PacingCollectors(std::shared_ptr<CompactionPace> pace) : pace_(std::move(pace)) {}

  // The files that the engine writes itself have no level yet.
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context context) override {
    if (context.level_at_creation <= 0) return new PacingCollector(Pacer());
    return new PacingCollector(
        Pacer([pace = pace_] { return pace->RestPieces(CompactionPace::Clock::now()); }));
  }
  const char* Name() const override { return "fastpath.pace"; }

 private:
  const std::shared_ptr<CompactionPace> pace_;
};

}  // namespace

std::shared_ptr<CompactionPace> CompactionPace::AddTo(rocksdb::Options& options) {
  auto pace = std::make_shared<CompactionPace>();
  options.listeners.push_back(pace);
  options.table_properties_collector_factories.push_back(std::make_shared<PacingCollectors>(pace));
  return pace;
}

// A sweep of deleted rows waits for the compaction that runs now.
void CompactionPace::NoteShortSpace(Clock::time_point now) {
  short_until_ = now + kShortSpaceLasts;
}

bool CompactionPace::Busy(Clock::time_point now) {
  if (requested_.exchange(false, std::memory_order_relaxed)) busy_until_ = now + kIdleAfter;
  return now < busy_until_.load();
}

int CompactionPace::RestPieces(Clock::time_point now) {
  if (now < short_until_.load() || !Busy(now)) return 0;
  const uint64_t behind = std::max<uint64_t>(unmerged_, kMergedGenerations) - kMergedGenerations;
  const int rest =
      std::max(0, Pacer::kRestPieces - static_cast<int>(behind / kGenerationsPerPiece));
  return running_ > 0 && !any_due_ ? kRestsUnlessDue * rest : rest;
}

void CompactionPace::OnCompactionBegin(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) {
  const std::lock_guard lock(mutex_);
  unmerged_ = generations_.Count(db);
  if (IsDue(job.compaction_reason, unmerged_)) due_jobs_.insert(job.job_id);
  any_due_ = !due_jobs_.empty();
  ++running_;
}

void CompactionPace::OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo& job) {
  const std::lock_guard lock(mutex_);
  due_jobs_.erase(job.job_id);
  any_due_ = !due_jobs_.empty();
  --running_;
}

void CompactionPace::OnExternalFileIngested(rocksdb::DB* db,
                                            const rocksdb::ExternalFileIngestionInfo&) {
  const std::lock_guard lock(mutex_);
  unmerged_ = generations_.Count(db);
}

}  // namespace fastpath::storage
