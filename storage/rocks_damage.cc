#include "storage/rocks_damage.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "rocksdb/sst_file_reader.h"
#include "storage/rocks_reclaim.h"

namespace fastpath::storage {
namespace {

using Hole = RocksDamage::Hole;
using LiveFiles = std::map<std::string, rocksdb::LiveFileMetaData>;  // By path.

constexpr size_t kDamagedBlocksLimit = 1024;  // With more, the whole file counts as damaged.
constexpr size_t kDamagedRangesLimit = 1024;  // Further ones are reported when these are gone.
constexpr int kReviewAttempts = 3;
constexpr rocksdb::SequenceNumber kLatestView = UINT64_MAX;

LiveFiles ListLiveFiles(rocksdb::DB* db) {
  std::vector<rocksdb::LiveFileMetaData> listed;
  db->GetLiveFilesMetaData(&listed);
  LiveFiles files;
  for (const rocksdb::LiveFileMetaData& file : listed) files[file.db_path + file.name] = file;
  return files;
}

uint64_t VersionOfFiles(rocksdb::DB* db) {
  uint64_t version = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &version);
  return version;
}

KeyRange CommonKeys(const KeyRange& a, const KeyRange& b) {
  return {std::max(a.begin, b.begin), std::min(a.end, b.end)};
}

// Whether `a` has the newer rows for the keys that both files span.
bool LiesAbove(const rocksdb::LiveFileMetaData& a, const rocksdb::LiveFileMetaData& b) {
  return a.level < b.level || (a.level == 0 && b.level == 0 && a.smallest_seqno > b.largest_seqno);
}

// Lets an iterator pass damaged blocks, and lists them.
class PassingDamage final : public CheckedReads {
 public:
  std::vector<uint64_t> Take() { return std::exchange(offsets_, {}); }
  bool any() const { return !offsets_.empty(); }

 private:
  bool Replace(const Block& block) override {
    if (++count_ > kDamagedBlocksLimit) return false;
    block.Clear();
    offsets_.push_back(block.offset);
    return true;
  }

  std::vector<uint64_t> offsets_;
  size_t count_ = 0;
};

std::vector<Hole> AllDamaged(const KeyRange& bounds) { return {{bounds, {SkippedBlocks::kAll}}}; }

// A hole includes the readable keys on both sides, since it may hold other versions of them.
// Nullopt: the survey failed for another reason than damage.
std::optional<std::vector<Hole>> FindHoles(rocksdb::Env* env, const std::string& path,
                                           const KeyRange& bounds) {
  PassingDamage damage;
  rocksdb::SstFileReader reader(UncachedReading(env));
  rocksdb::Status status = reader.Open(path);
  std::vector<Hole> holes;
  if (status.ok()) {
    damage.TableOpened();
    damage.Take();  // Blocks that the open has only read ahead.
    const std::unique_ptr<rocksdb::Iterator> rows(reader.NewIterator(rocksdb::ReadOptions()));
    std::string before = bounds.begin;
    for (rows->SeekToFirst(); rows->Valid(); rows->Next()) {
      if (damage.any()) holes.push_back({{before, rows->key().ToString() + '\0'}, damage.Take()});
      before.assign(rows->key().data(), rows->key().size());
    }
    if (damage.any()) holes.push_back({{before, bounds.end}, damage.Take()});
    status = rows->status();
  }
  if (status.IsCorruption()) return AllDamaged(bounds);
  return status.ok() ? std::optional(std::move(holes)) : std::nullopt;
}

}  // namespace

std::vector<KeyRange> RocksDamage::DamagedFile::Needed(const Hole& hole, const KeyRange& range,
                                                       rocksdb::SequenceNumber snapshot) const {
  KeyRange rest = CommonKeys(hole.keys, range);
  std::vector<KeyRange> needed;
  for (const Cover& cover : covers) {
    if (cover.since > snapshot || cover.keys.begin >= rest.end) continue;
    if (cover.keys.begin > rest.begin) needed.push_back({rest.begin, cover.keys.begin});
    rest.begin = std::max(rest.begin, cover.keys.end);
  }
  if (rest.begin < rest.end) needed.push_back(std::move(rest));
  return needed;
}

// Covers stay sorted by their first key. One that adds nothing is left out.
void RocksDamage::DamagedFile::AddCover(Cover cover) {
  const auto helps = [&](const Hole& hole) {
    return !Needed(hole, cover.keys, cover.since).empty();
  };
  if (std::ranges::none_of(holes, helps)) return;
  const auto after = std::ranges::upper_bound(covers, cover.keys.begin, {},
                                              [](const Cover& other) { return other.keys.begin; });
  covers.insert(after, std::move(cover));
}

void RocksDamage::Survey(const std::string& file) {
  const std::lock_guard surveying(survey_mutex_);
  SurveyLocked(file);
}

void RocksDamage::SurveyLocked(const std::string& file) {
  const LiveFiles live = ListLiveFiles(db_);
  const auto found = live.find(file);
  if (found == live.end()) return;
  const KeyRange bounds{found->second.smallestkey, found->second.largestkey + '\0'};
  std::optional<std::vector<Hole>> holes = RocksFiles::Of(db_).stand_ins().contains(file)
                                               ? AllDamaged(bounds)
                                               : FindHoles(db_->GetEnv(), file, bounds);
  if (!holes) return;
  const std::lock_guard reviewing(review_mutex_);
  DamagedFiles files = Copy();
  files[file].holes = *std::move(holes);
  reviewed_version_ = 0;
  Publish(std::move(files));
}

void RocksDamage::Review() {
  const std::lock_guard reviewing(review_mutex_);
  if (!empty()) Publish(Copy());
}

RocksDamage::DamagedFiles RocksDamage::Copy() const {
  const std::lock_guard lock(mutex_);
  return files_;
}

// A tombstone counts only within its file's bounds. False: the files have changed meanwhile.
bool RocksDamage::FindCovers(DamagedFiles& files) {
  const uint64_t version = VersionOfFiles(db_);
  if (version == reviewed_version_) return true;
  const LiveFiles live = ListLiveFiles(db_);
  std::erase_if(files, [&](const auto& file) { return !live.contains(file.first); });
  const auto deleted = DeletedRangesByFile(db_);
  for (const auto& [path, above] : live) {
    const auto tombstones = deleted.find(path);
    if (tombstones == deleted.end()) continue;
    for (auto& [damaged_path, damaged] : files) {
      if (!LiesAbove(above, live.at(damaged_path))) continue;
      for (const KeyRange& keys : tombstones->second) {
        damaged.AddCover(
            {CommonKeys(keys, {above.smallestkey, above.largestkey}), above.largest_seqno});
      }
    }
  }
  reviewed_version_ = version;
  return VersionOfFiles(db_) == version;
}

void RocksDamage::Publish(DamagedFiles files) {
  std::erase_if(files, [](const auto& file) { return file.second.holes.empty(); });
  for (int attempt = 0; attempt < kReviewAttempts && !files.empty(); ++attempt) {
    if (FindCovers(files)) break;
  }
  const rocksdb::SequenceNumber oldest = OldestView(db_);
  SkippedBlocks skipped;
  for (auto& [path, file] : files) {
    file.removable = true;
    for (const Hole& hole : file.holes) {
      if (!file.Needed(hole, hole.keys, oldest).empty()) {
        file.removable = false;
        continue;
      }
      for (const uint64_t offset : hole.offsets) skipped.Add(path, offset);
    }
  }
  RocksFiles::Of(db_).SkipInCompactions(std::move(skipped));
  const std::lock_guard lock(mutex_);
  files_ = std::move(files);
}

bool RocksDamage::Knows(const FailedRead& read) const {
  const std::lock_guard lock(mutex_);
  const auto found = files_.find(read.file);
  return found != files_.end() && std::ranges::any_of(found->second.holes, [&](const Hole& hole) {
           return hole.offsets.front() == SkippedBlocks::kAll ||
                  std::ranges::find(hole.offsets, read.offset) != hole.offsets.end();
         });
}

bool RocksDamage::LetScanSkip(const FailedRead& read, const KeyRange& range,
                              rocksdb::SequenceNumber snapshot, SkippedBlocks& skipped) {
  if (!read.status.IsCorruption() || skipped.Has(read.file, read.offset)) return false;
  if (!Knows(read)) {
    const std::lock_guard surveying(survey_mutex_);
    if (!Knows(read)) SurveyLocked(read.file);
  }
  const DamagedFiles files = Copy();
  const auto found = files.find(read.file);
  if (found == files.end()) return !ListLiveFiles(db_).contains(read.file);
  for (const Hole& hole : found->second.holes) {
    if (!found->second.Needed(hole, range, snapshot).empty()) continue;
    for (const uint64_t offset : hole.offsets) skipped.Add(read.file, offset);
  }
  return skipped.Has(read.file, read.offset);
}

bool RocksDamage::empty() const {
  const std::lock_guard lock(mutex_);
  return files_.empty();
}

std::vector<std::string> RocksDamage::files() const {
  std::vector<std::string> paths;
  const std::lock_guard lock(mutex_);
  for (const auto& [path, file] : files_) paths.push_back(path);
  return paths;
}

std::vector<KeyRange> RocksDamage::ranges() const {
  std::vector<KeyRange> ranges;
  const std::lock_guard lock(mutex_);
  for (const auto& [path, file] : files_) {
    for (const Hole& hole : file.holes) {
      for (KeyRange& part : file.Needed(hole, hole.keys, kLatestView)) {
        ranges.push_back(std::move(part));
      }
    }
  }
  JoinRanges(db_, /*gap_bytes=*/0, ranges);
  ranges.resize(std::min(ranges.size(), kDamagedRangesLimit));
  return ranges;
}

std::vector<KeyRange> RocksDamage::removable() const {
  std::vector<KeyRange> ranges;
  const std::lock_guard lock(mutex_);
  for (const auto& [path, file] : files_) {
    if (file.removable) ranges.push_back(file.holes.front().keys);
  }
  return ranges;
}

}  // namespace fastpath::storage
