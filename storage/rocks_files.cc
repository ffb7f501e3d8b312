// The parts of RocksDB's table format that are read here, up to its version 5:
//
//   block  := contents compression:u8 checksum:u32     the checksum covers all before it
//   footer := checksum_type:u8 handles:u8{40} version:u32 magic:u64
//
// Integers are little-endian. Contents that end with four zeros have no rows.
#include "storage/rocks_files.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "rocksdb/table.h"
#include "rocksdb/version.h"
#include "storage/rocks_stand_in.h"
#include "storage/rocks_status.h"

namespace rocksdb {
// The library exports it, but installs no header for it.
uint32_t ComputeBuiltinChecksum(ChecksumType type, const char* data, size_t size);
}  // namespace rocksdb

namespace fastpath::storage {
namespace {

constexpr size_t kBlockChecksumBytes = 4;
constexpr size_t kTableFooterBytes = 53;
constexpr size_t kTableVersionAt = 41;  // In the footer.
constexpr std::string_view kTableMagic = "\xf7\xcf\xf4\x85\xb7\x41\xe2\x88";
constexpr char kTableVersion = 5;
constexpr char kCannotRead[] = "cannot read ";

thread_local CheckedReads* checked_reads = nullptr;
thread_local bool thread_compacts = false;

uint32_t ChecksumOfBlock(const CheckedReads::Block& block) {
  return rocksdb::ComputeBuiltinChecksum(static_cast<rocksdb::ChecksumType>(block.checksum_type),
                                         block.bytes.data(),
                                         block.bytes.size() - kBlockChecksumBytes);
}

bool BlockIsIntact(const CheckedReads::Block& block) {
  if (block.checksum_type == rocksdb::kNoChecksum) return true;
  if (block.bytes.size() <= kBlockChecksumBytes) return false;
  uint32_t stored = 0;
  std::memcpy(&stored, block.bytes.end() - kBlockChecksumBytes, sizeof(stored));
  return stored == ChecksumOfBlock(block);
}

bool IsManifest(std::string_view path) {
  return path.substr(path.rfind('/') + 1).starts_with("MANIFEST-");
}

// RocksDB searches the directory whenever it may remove files again.
void PurgeUnusedFiles(rocksdb::DB* db) {
  db->DisableFileDeletions().PermitUncheckedError();
#if ROCKSDB_MAJOR < 9
  db->EnableFileDeletions(/*force=*/true).PermitUncheckedError();
#else
  db->EnableFileDeletions().PermitUncheckedError();
#endif
}

}  // namespace

bool SkippedBlocks::Has(const std::string& file, uint64_t offset) const {
  const auto found = offsets_.find(file);
  return found != offsets_.end() &&
         (found->second.contains(offset) || found->second.contains(kAll));
}

void CheckedReads::Block::Clear() const {
  std::ranges::fill(bytes, '\0');
  const uint32_t checksum = ChecksumOfBlock(*this);
  std::memcpy(bytes.end() - kBlockChecksumBytes, &checksum, sizeof(checksum));
}

CheckedReads::CheckedReads() { checked_reads = this; }
CheckedReads::~CheckedReads() { checked_reads = nullptr; }

void CheckedReads::Fail(const std::string& file, uint64_t offset, const rocksdb::Status& status) {
  if (!failure_) failure_ = {file, offset, status};
}

class RocksFiles::Table final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  Table(std::unique_ptr<rocksdb::FSRandomAccessFile> below, RocksFiles* files, std::string name,
        bool stand_in)
      : FSRandomAccessFileOwnerWrapper(std::move(below)),
        files_(files),
        name_(std::move(name)),
        stand_in_(stand_in) {
    if (checked_reads != nullptr) checked_reads->opening_ = this;
  }
  ~Table() override {
    if (checked_reads != nullptr && checked_reads->opening_ == this) checked_reads->TableOpened();
  }

  rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* context) const override {
    CheckedReads* const checks = checked_reads;
    const bool checked = checks != nullptr && checks->opening_ != this;
    // A stand-in's block has the rows of the whole file.
    const uint64_t place = stand_in_ ? SkippedBlocks::kAll : offset;
    const CheckedReads::Block block{name_, place, {scratch, bytes}, checksum_type_};
    const bool has_rows = !stand_in_ || offset == 0;
    *result = rocksdb::Slice(scratch, bytes);
    if (checks != nullptr && has_rows && checks->Supply(block)) return rocksdb::IOStatus::OK();
    if (thread_compacts && has_rows && files_->CompactionsSkip(name_, place)) {
      block.Clear();
      return rocksdb::IOStatus::OK();
    }
    rocksdb::IOStatus status = target()->Read(offset, bytes, options, result, scratch, context);
    if (status.ok() && !checked) return ReadFooter(result->ToStringView());
    if (status.ok() && result->size() == bytes && BlockIsIntact(block)) {
      checks->Passed(block);
      return status;
    }
    if (status.ok() || status.IsPathNotFound() || IsDamage(status)) {
      if (checks != nullptr && checks->Replace(block)) {
        *result = rocksdb::Slice(scratch, bytes);
        return rocksdb::IOStatus::OK();
      }
      status = files_->Damaged(
          name_, status.ok() ? absl::StrCat("wrong checksum at ", offset) : status.ToString());
    }
    if (checks != nullptr) checks->Fail(name_, place, status);
    return status;
  }

  // It is only a hint. After an error RocksDB would read several blocks at once instead.
  rocksdb::IOStatus Prefetch(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* context) override {
    target()->Prefetch(offset, bytes, options, context).PermitUncheckedError();
    return rocksdb::IOStatus::OK();
  }

 private:
  // The footer has no checksum. A wrong bit there must not turn off the blocks' checksums, or
  // change their format. Later versions are not ours, and have other checksums.
  rocksdb::IOStatus ReadFooter(std::string_view read) const {
    if (read.size() < kTableFooterBytes || !read.ends_with(kTableMagic)) {
      return rocksdb::IOStatus::OK();
    }
    const std::string_view footer = read.substr(read.size() - kTableFooterBytes);
    if (footer[0] == rocksdb::kNoChecksum || footer[kTableVersionAt] < kTableVersion) {
      return files_->Damaged(name_, "wrong footer");
    }
    checksum_type_ = footer[kTableVersionAt] == kTableVersion ? footer[0] : char{0};
    return rocksdb::IOStatus::OK();
  }

  RocksFiles* const files_;
  const std::string name_;
  const bool stand_in_;
  mutable char checksum_type_ = rocksdb::kXXH3;  // Set while the table is opened.
};

class RocksFiles::Manifest final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  Manifest(std::unique_ptr<rocksdb::FSWritableFile> below, RocksFiles* files)
      : FSWritableFileOwnerWrapper(std::move(below)), files_(files) {}
  // RocksDB closes a manifest after every failure, and with the database.
  ~Manifest() override {
    if (!files_->opened_) return;
    files_->in_doubt_ = true;
    files_->purge_due_ = true;
  }

  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* context) override {
    rocksdb::IOStatus status = FSWritableFileOwnerWrapper::Sync(options, context);
    if (!status.ok()) return status;
    // After the first sync RocksDB switches to this manifest. A second one proves that it has.
    if (std::exchange(synced_, true)) files_->in_doubt_ = false;
    const std::lock_guard lock(files_->mutex_);
    files_->unsynced_manifest_.clear();
    return status;
  }

 private:
  RocksFiles* const files_;
  bool synced_ = false;
};

rocksdb::IOStatus RocksFiles::Damaged(const std::string& file, const std::string& why) {
  ++failed_reads_;
  return rocksdb::IOStatus::Corruption(kCannotRead + file, why);
}

void RocksFiles::Count(const rocksdb::Status& status) {
  if (status.IsCorruption() && !absl::StrContains(status.ToString(), kCannotRead)) ++failed_reads_;
}

void RocksFiles::SkipInCompactions(SkippedBlocks blocks) {
  const std::lock_guard lock(mutex_);
  skipped_ = std::move(blocks);
}

void RocksFiles::SetCompacting(bool compacting) { thread_compacts = compacting; }

bool RocksFiles::CompactionsSkip(const std::string& file, uint64_t offset) {
  const std::lock_guard lock(mutex_);
  return skipped_.Has(file, offset);
}

rocksdb::IOStatus RocksFiles::NewRandomAccessFile(
    const std::string& name, const rocksdb::FileOptions& options,
    std::unique_ptr<rocksdb::FSRandomAccessFile>* file, rocksdb::IODebugContext* context) {
  if (stand_ins_.contains(name)) {
    *file = std::make_unique<Table>(NewStandIn(), this, name, /*stand_in=*/true);
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus status = target()->NewRandomAccessFile(name, options, file, context);
  if (status.ok())
    *file = std::make_unique<Table>(std::move(*file), this, name, /*stand_in=*/false);
  if (status.IsPathNotFound() || IsDamage(status)) status = Damaged(name, status.ToString());
  return status;
}

rocksdb::IOStatus RocksFiles::NewWritableFile(const std::string& name,
                                              const rocksdb::FileOptions& options,
                                              std::unique_ptr<rocksdb::FSWritableFile>* file,
                                              rocksdb::IODebugContext* context) {
  rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, context);
  if (!status.ok() || !IsManifest(name)) return status;
  *file = std::make_unique<Manifest>(std::move(*file), this);
  const std::lock_guard lock(mutex_);
  unsynced_manifest_ = name;
  return status;
}

rocksdb::IOStatus RocksFiles::DeleteFile(const std::string& name, const rocksdb::IOOptions& options,
                                         rocksdb::IODebugContext* context) {
  if (in_doubt_ && (name.ends_with(".sst") || IsManifest(name))) {
    const std::lock_guard lock(mutex_);
    if (name != unsynced_manifest_) return rocksdb::IOStatus::IOError("the manifest may need it");
  }
  rocksdb::IOStatus status = target()->DeleteFile(name, options, context);
  if (!status.ok() && !status.IsPathNotFound() && name.ends_with(".sst")) {
    ++failed_removals_;
    const std::lock_guard lock(mutex_);
    if (failed_removal_.ok()) failed_removal_ = status;
  }
  return status;
}

void RocksFiles::RemoveKeptFiles(rocksdb::DB* db) {
  if (purge_due_ && !in_doubt_ && purge_due_.exchange(false)) PurgeUnusedFiles(db);
}

rocksdb::Status RocksFiles::RemoveUnusedFiles(rocksdb::DB* db) {
  const auto take_failure = [this] {
    const std::lock_guard lock(mutex_);
    return std::exchange(failed_removal_, rocksdb::Status::OK());
  };
  if (in_doubt_) return rocksdb::Status::IOError("the manifest could not be written");
  take_failure().PermitUncheckedError();
  PurgeUnusedFiles(db);
  return take_failure();
}

std::unique_ptr<rocksdb::Env> RocksEnv(const std::shared_ptr<rocksdb::FileSystem>& below) {
  return rocksdb::NewCompositeEnv(std::make_shared<RocksFiles>(below));
}

rocksdb::Status OpenDespiteDamage(rocksdb::Options options, const std::string& directory,
                                  std::unique_ptr<rocksdb::DB>& db, RocksAccess access) {
  auto& files = static_cast<RocksFiles&>(*options.env->GetFileSystem());
  rocksdb::Status status = OpenRocksDb(options, directory, db, access);
  std::vector<std::string> names;
  if (status.IsCorruption() && options.env->GetChildren(directory, &names).ok()) {
    files.Count(status);
    for (const std::string& name : names) {
      const std::string file = absl::StrCat(directory, "/", name);
      if (!name.ends_with(".sst") || !CannotOpenTable(options, file)) continue;
      files.stand_ins_.insert(file);
      options.verify_sst_unique_id_in_manifest = false;  // A stand-in has another.
    }
    status = OpenRocksDb(options, directory, db, access);
  }
  files.opened_ = status.ok();
  return status;
}

rocksdb::Options UncachedReading(rocksdb::Env* env) {
  rocksdb::Options options;
  options.env = env;
  options.max_sequential_skip_in_iterations = std::numeric_limits<int64_t>::max();
  rocksdb::BlockBasedTableOptions table;
  table.no_block_cache = true;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return options;
}

}  // namespace fastpath::storage
