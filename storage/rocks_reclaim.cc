#include "storage/rocks_reclaim.h"

#include <pthread.h>

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "raft/codec.h"
#include "rocksdb/version.h"
#include "storage/rocks_files.h"
#include "storage/rocks_status.h"

namespace fastpath::storage {
namespace {

// The property is (varint(size) begin varint(size) end)*. Files of older programs lack it.
constexpr char kDeletedRangesProperty[] = "fastpath.deleted_ranges";

// A round merges the unmerged generations, whatever its ranges are. So it needs one of these.
constexpr uint64_t kWorthBytes = 4u << 20;
constexpr uint64_t kWorthSteps = 20'000;
// The groups of a node apply a deletion at about the same time, and share one round.
constexpr std::chrono::seconds kGatherTime{2};
constexpr std::chrono::seconds kLeastRoundPause{10};
constexpr std::chrono::seconds kStarvedPause{10};
constexpr int kRestPerWork = 5;  // Rounds compact for at most a sixth of the time.
constexpr std::chrono::milliseconds kViewPause{200};
// Further notes are dropped. Ordinary compactions remove their rows in the end.
constexpr size_t kNotedRangesLimit = 100'000;

class Collector : public rocksdb::TablePropertiesCollector {
 public:
  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber, uint64_t) override {
    if (type != rocksdb::kEntryRangeDeletion) return rocksdb::Status::OK();
    for (const rocksdb::Slice& bound : {key, value}) {
      raft::PutVarint(ranges_, bound.size());
      ranges_.append(bound.data(), bound.size());
    }
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    if (!ranges_.empty()) (*properties)[kDeletedRangesProperty] = ranges_;
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return "fastpath.range_tombstones"; }
  bool NeedCompact() const override { return !ranges_.empty(); }

 private:
  std::string ranges_;
};

class Factory : public rocksdb::TablePropertiesCollectorFactory {
 public:
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new Collector;
  }
  const char* Name() const override { return "fastpath.range_tombstones"; }
};

bool TakeBound(std::string_view& in, std::string& bound) {
  uint64_t size = 0;
  if (!raft::TakeVarint(in, size) || size > in.size()) return false;
  bound = in.substr(0, size);
  in.remove_prefix(size);
  return true;
}

// Lists the ranges of the tombstones that may still hide rows: those above the last level.
std::vector<KeyRange> DeletedInFiles(rocksdb::DB* db) {
  const auto deleted = DeletedRangesByFile(db);
  std::vector<rocksdb::LiveFileMetaData> files;
  db->GetLiveFilesMetaData(&files);
  std::vector<KeyRange> ranges;
  for (const rocksdb::LiveFileMetaData& file : files) {
    const auto found = deleted.find(file.db_path + file.name);
    if (file.level == db->NumberLevels() - 1 || found == deleted.end()) continue;
    ranges.insert(ranges.end(), found->second.begin(), found->second.end());
  }
  return ranges;
}

// Lists the table files in the directory that are not part of the database. A compaction is still
// writing them, or a reader still has them open.
absl::StatusOr<std::set<std::string>> UnlistedFiles(rocksdb::DB* db) {
  std::vector<std::string> names;
  const rocksdb::Status listed = db->GetEnv()->GetChildren(db->GetName(), &names);
  if (!listed.ok()) return FromRocks(listed);
  std::set<std::string> unlisted;
  for (const std::string& name : names) {
    if (name.ends_with(".sst")) unlisted.insert("/" + name);
  }
  std::vector<rocksdb::LiveFileMetaData> files;
  db->GetLiveFilesMetaData(&files);
  for (const rocksdb::LiveFileMetaData& file : files) unlisted.erase(file.name);
  return unlisted;
}

}  // namespace

std::map<std::string, std::vector<KeyRange>> DeletedRangesByFile(rocksdb::DB* db) {
  rocksdb::TablePropertiesCollection tables;
  db->GetPropertiesOfAllTables(&tables).PermitUncheckedError();
  std::map<std::string, std::vector<KeyRange>> ranges;
  for (const auto& [path, table] : tables) {
    const auto found = table->user_collected_properties.find(kDeletedRangesProperty);
    if (found == table->user_collected_properties.end()) continue;
    std::string_view listed = found->second;
    for (KeyRange range; TakeBound(listed, range.begin) && TakeBound(listed, range.end);) {
      ranges[path].push_back(range);
    }
  }
  return ranges;
}

void JoinRanges(rocksdb::DB* db, uint64_t gap_bytes, std::vector<KeyRange>& ranges) {
  std::ranges::sort(ranges, {}, &KeyRange::begin);
  std::vector<KeyRange> joined;
  for (KeyRange& range : ranges) {
    const bool near =
        !joined.empty() &&
        (range.begin <= joined.back().end ||
         (gap_bytes > 0 && BytesInFiles(db, {joined.back().end, range.begin}) <= gap_bytes));
    if (near) {
      joined.back().end = std::max(joined.back().end, range.end);
    } else {
      joined.push_back(std::move(range));
    }
  }
  ranges = std::move(joined);
}

rocksdb::SequenceNumber OldestView(rocksdb::DB* db) {
  const rocksdb::SequenceNumber latest = db->GetLatestSequenceNumber();
  uint64_t oldest = 0;  // Stays 0 without a view. No view has that number.
  db->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest);
  return oldest == 0 ? latest : oldest;
}

rocksdb::CompactRangeOptions ManualCompaction(rocksdb::BottommostLevelCompaction last_level) {
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.bottommost_level_compaction = last_level;
  // Otherwise it first waits until level 0 is small. On a full disk that never happens, and
  // DisableManualCompaction does not end this wait.
  options.allow_write_stall = true;
  return options;
}

absl::Status ScrubFiles(rocksdb::DB* db, std::atomic<bool>& closing) {
  const auto pause = [&closing] {
    std::this_thread::sleep_for(kViewPause);
    return !closing;
  };
  for (const auto sequence = db->GetLatestSequenceNumber(); OldestView(db) < sequence;) {
    if (!pause()) return absl::CancelledError();
  }
  // kForceOptimized would skip the output of a compaction that began while such a view existed.
  auto options = ManualCompaction(rocksdb::BottommostLevelCompaction::kForce);
  options.canceled = &closing;
  const rocksdb::Status compacted = db->CompactRange(options, nullptr, nullptr);
  if (!compacted.ok()) return FromRocks(compacted);
  absl::StatusOr<std::set<std::string>> old = UnlistedFiles(db);
  while (old.ok() && !old->empty()) {
    if (!pause()) return absl::CancelledError();
    const rocksdb::Status removed = RocksFiles::Of(db).RemoveUnusedFiles(db);
    if (!removed.ok()) return FromRocks(removed);
    const absl::StatusOr<std::set<std::string>> now = UnlistedFiles(db);
    if (!now.ok()) return now.status();
    std::erase_if(*old, [&now](const std::string& name) { return !now->contains(name); });
  }
  return old.status();
}

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> MarkRangeTombstones() {
  return std::make_shared<Factory>();
}

uint64_t BytesInFiles(rocksdb::DB* db, const KeyRange& range) {
  rocksdb::SizeApproximationOptions options;
  options.include_files = true;
  const rocksdb::Range keys(range.begin, range.end);
  uint64_t bytes = 0;
  db->GetApproximateSizes(options, db->DefaultColumnFamily(), &keys, 1, &bytes);
  return bytes;
}

void StarvedCompactions::OnBackgroundError(rocksdb::BackgroundErrorReason reason,
                                           rocksdb::Status* error) {
  if (!error->IsNoSpace()) return;
  ++count_;
  // The next change begins a new manifest. RocksFiles then lets RocksDB remove files again.
  const bool manifest = reason == rocksdb::BackgroundErrorReason::kManifestWrite &&
                        ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 809;
  if (reason == rocksdb::BackgroundErrorReason::kCompaction || manifest) {
    *error = rocksdb::Status::OK();
  }
}

// The option takes effect even if its file finds no space.
void CompactionPause::Begin() {
  const std::lock_guard lock(mutex_);
  if (pauses_++ == 0)
    db_->SetOptions({{"disable_auto_compactions", "true"}}).PermitUncheckedError();
}

void CompactionPause::End() {
  const std::lock_guard lock(mutex_);
  if (--pauses_ == 0)
    db_->SetOptions({{"disable_auto_compactions", "false"}}).PermitUncheckedError();
}

Reclaimer::Reclaimer(rocksdb::DB* db, const StarvedCompactions* starved, CompactionPause* pause,
                     std::function<void()> write_out)
    : db_(db), starved_(starved), pause_(pause), write_out_(std::move(write_out)), thread_([this] {
        Run();
      }) {
  pthread_setname_np(thread_.native_handle(), "engine-reclaim");
}

Reclaimer::~Reclaimer() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  changed_.notify_one();
  db_->DisableManualCompaction();
  thread_.join();
}

// The thread looks for notes by itself: waking it could delay the caller (worker_pool.h).
void Reclaimer::Deleted(KeyRange range) {
  if (range.begin >= range.end) return;  // RocksDB aborts if asked for its size.
  if (!sweep_gives_way_ && BytesInFiles(db_, range) >= kWorthBytes) sweep_gives_way_ = true;
  const std::lock_guard lock(mutex_);
  if (deleted_.size() < kNotedRangesLimit) deleted_.push_back(std::move(range));
}

void Reclaimer::SteppedOver(KeyRange range, uint64_t rows) {
  const std::lock_guard lock(mutex_);
  stepped_over_ += rows;
  if (slow_.size() < kNotedRangesLimit) slow_.push_back(std::move(range));
}

void Reclaimer::WrittenOut() {
  const std::lock_guard lock(mutex_);
  written_out_ = true;
}

// RocksDB repeats a compaction that does not fit without end. Its output would take all free space
// nearly all the time, and no deletion could be written out.
void Reclaimer::PauseIfStarved() {
  const uint64_t count = starved_->count();
  if (count == std::exchange(starved_seen_, count)) return;
  if (!paused_until_) pause_->Begin();
  paused_until_ = std::chrono::steady_clock::now() + kStarvedPause;
}

void Reclaimer::ResumeIfDue() {
  if (!paused_until_ || std::chrono::steady_clock::now() < *paused_until_) return;
  paused_until_.reset();
  pause_->End();
}

bool Reclaimer::Sleep(std::chrono::steady_clock::duration time) {
  PauseIfStarved();
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, time, [this] { return closing_; });
}

void Reclaimer::Run() {
  for (KeyRange& range : DeletedInFiles(db_)) Deleted(std::move(range));
  while (Gather()) {
    if (Round()) {
      due_.clear();
      due_bytes_ = 0;
      PauseIfStarved();
      ResumeIfDue();
    }
    if (!Sleep(kLeastRoundPause)) return;
  }
}

bool Reclaimer::Gather() {
  while (Sleep(kGatherTime)) {
    sweep_gives_way_ = false;
    std::unique_lock lock(mutex_);
    std::vector<KeyRange> deleted = std::exchange(deleted_, {});
    const bool slow = stepped_over_ >= kWorthSteps;
    if (slow) {
      stepped_over_ = 0;
      due_.insert(due_.end(), slow_.begin(), slow_.end());
      slow_.clear();
    }
    lock.unlock();
    JoinRanges(db_, 0, deleted);
    for (KeyRange& range : deleted) {
      const uint64_t bytes = BytesInFiles(db_, range);
      due_bytes_ += bytes;
      if (bytes > 0 && due_.size() < kNotedRangesLimit) due_.push_back(std::move(range));
    }
    if (slow || due_bytes_ >= kWorthBytes || SweepIsDue()) return true;
    ResumeIfDue();
  }
  return false;
}

bool Reclaimer::Round() {
  const auto written_out = [this] {
    const std::lock_guard lock(mutex_);
    return std::exchange(written_out_, false);
  };
  // Deletions from now on may miss the write-out, and so need another sweep.
  const bool sweeps = SweepIsDue() && sweep_wanted_.exchange(false);
  write_out_();
  while (!written_out()) {
    if (!Sleep(kViewPause)) return false;
  }
  for (const auto sequence = db_->GetLatestSequenceNumber(); OldestView(db_) < sequence;) {
    if (!Sleep(kViewPause)) return false;
  }
  // Ranges within one file would each rewrite it.
  JoinRanges(db_, db_->GetOptions().target_file_size_base, due_);
  const auto options = ManualCompaction(rocksdb::BottommostLevelCompaction::kForceOptimized);
  const auto began = std::chrono::steady_clock::now();
  const bool done = std::ranges::all_of(due_, [&](const KeyRange& range) {
    const rocksdb::Slice begin(range.begin), end(range.end);
    const rocksdb::Status status = db_->CompactRange(options, &begin, &end);
    return status.ok() || status.IsCorruption();  // Another round would meet the same damage.
  });
  const auto rested = began + (1 + kRestPerWork) * (std::chrono::steady_clock::now() - began);
  if (sweeps) SweepNow();
  // There is no rest while space is short.
  while (!sweep_wanted_ && std::chrono::steady_clock::now() < rested) {
    if (!Sleep(kViewPause)) return false;
  }
  return done;
}

bool Reclaimer::SweepIsDue() const {
  return sweep_wanted_ && std::chrono::steady_clock::now() >= next_sweep_;
}

// A sweep that ends early keeps what it has done, and is repeated.
void Reclaimer::SweepNow() {
  auto options = ManualCompaction(rocksdb::BottommostLevelCompaction::kSkip);
  options.canceled = &sweep_gives_way_;
  const auto began = std::chrono::steady_clock::now();
  if (db_->CompactRange(options, nullptr, nullptr).ok()) {
    next_sweep_ = began + (1 + kRestPerWork) * (std::chrono::steady_clock::now() - began);
  } else {
    sweep_wanted_ = true;
  }
}

}  // namespace fastpath::storage
