#include "storage/rocks_repair.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/match.h"

namespace fastpath::storage {
namespace {

constexpr std::chrono::seconds kRepairTick{1};
// The pause of compactions doubles up to this while they keep failing.
constexpr std::chrono::seconds kLongestDamagePause{60};
constexpr int kPausePerWastedTime = 5;
constexpr std::chrono::seconds kSurveyPause{60};  // The disk may have recovered by then.

}  // namespace

DamagedCompactions::Failures DamagedCompactions::Take() {
  const std::lock_guard lock(mutex_);
  return std::exchange(failures_, {});
}

void DamagedCompactions::OnSubcompactionBegin(const rocksdb::SubcompactionJobInfo&) {
  RocksFiles::SetCompacting(true);
}

void DamagedCompactions::OnSubcompactionCompleted(const rocksdb::SubcompactionJobInfo&) {
  RocksFiles::SetCompacting(false);
}

void DamagedCompactions::OnCompactionCompleted(rocksdb::DB* db,
                                               const rocksdb::CompactionJobInfo& job) {
  if (!job.status.IsCorruption()) return;
  RocksFiles::Of(db).Count(job.status);
  const std::string error = job.status.ToString();
  const auto named = [&](const std::string& file) { return absl::StrContains(error, file); };
  const bool any_named = std::ranges::any_of(job.input_files, named);
  const std::lock_guard lock(mutex_);
  for (const std::string& file : job.input_files) {
    if (!any_named || named(file)) failures_.suspects.insert(file);
  }
  failures_.wasted += std::chrono::microseconds(job.stats.elapsed_micros);
}

void DamagedCompactions::OnBackgroundError(rocksdb::BackgroundErrorReason reason,
                                           rocksdb::Status* error) {
  if (reason == rocksdb::BackgroundErrorReason::kCompaction && error->IsCorruption()) {
    *error = rocksdb::Status::OK();
  }
}

Repairer::Repairer(rocksdb::DB* db, DamagedCompactions* compactions, RocksDamage* damage,
                   CompactionPause* pause)
    : db_(db), compactions_(compactions), damage_(damage), pause_(pause), thread_([this] {
        Run();
      }) {
  pthread_setname_np(thread_.native_handle(), "engine-repair");
}

Repairer::~Repairer() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void Repairer::SurveySuspects() {
  const std::lock_guard surveying(suspects_mutex_);
  const DamagedCompactions::Failures failures = compactions_->Take();
  if (failures.suspects.empty()) return;
  for (const std::string& file : failures.suspects) damage_->Survey(file);
  const std::lock_guard lock(mutex_);
  wasted_ = wasted_.value_or(Clock::duration()) + failures.wasted;
}

void Repairer::Run() {
  for (const std::string& file : RocksFiles::Of(db_).stand_ins()) damage_->Survey(file);
  std::unique_lock lock(mutex_);
  while (!changed_.wait_for(lock, kRepairTick, [this] { return closing_; })) {
    lock.unlock();
    RocksFiles::Of(db_).RemoveKeptFiles(db_);
    SurveySuspects();
    SurveyAgain();
    damage_->Review();
    RemoveFiles();
    PauseOrResume();
    lock.lock();
  }
}

// RocksDB would repeat the failed compaction every second. After a pause, others get their turn.
void Repairer::PauseOrResume() {
  std::unique_lock lock(mutex_);
  const std::optional<Clock::duration> wasted = std::exchange(wasted_, std::nullopt);
  lock.unlock();
  const Clock::time_point now = Clock::now();
  if (wasted.has_value()) {
    const bool again = now < resume_at_ + *wasted + kLongestDamagePause;
    pause_length_ = std::clamp<Clock::duration>(again ? 2 * pause_length_ : Clock::duration(),
                                                kRepairTick, kLongestDamagePause);
    resume_at_ = now + std::max(pause_length_, kPausePerWastedTime * *wasted);
  }
  const bool pause = now < resume_at_;
  if (pause != pausing_.exchange(pause)) pause ? pause_->Begin() : pause_->End();
}

void Repairer::SurveyAgain() {
  if (!damage_->empty() && Clock::now() < survey_at_) return;
  for (const std::string& file : damage_->files()) damage_->Survey(file);
  survey_at_ = Clock::now() + kSurveyPause;
}

// The compaction may fail on other damage, or on a full disk.
void Repairer::RemoveFiles() {
  const Clock::time_point began = Clock::now();
  if (began < remove_at_) return;
  const std::vector<KeyRange> ranges = damage_->removable();
  if (ranges.empty()) return;
  const auto options = ManualCompaction(rocksdb::BottommostLevelCompaction::kForceOptimized);
  bool failed = false;
  for (const KeyRange& range : ranges) {
    const rocksdb::Slice begin(range.begin), end(range.end);
    failed |= !db_->CompactRange(options, &begin, &end).ok();
  }
  damage_->Review();
  const Clock::time_point now = Clock::now();
  if (failed) remove_at_ = now + std::max(pause_length_, kPausePerWastedTime * (now - began));
  if (!damage_->empty()) return;
  resume_at_ = now;
  pause_length_ = {};
}

}  // namespace fastpath::storage
