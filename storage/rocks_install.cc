#include "storage/rocks_install.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/rocks_files.h"
#include "storage/rocks_ingest.h"
#include "storage/rocks_options.h"
#include "storage/rocks_status.h"

namespace fastpath::storage {
namespace {

constexpr uint64_t kFileTargetBytes = 64u << 20;
constexpr uint64_t kUnseenLimit_bytes = 8u << 20;  // Many blocks.

}  // namespace

InstallFiles::InstallFiles(std::string directory, std::vector<KeyRange> ranges,
                           rocksdb::Options options)
    : directory_(std::move(directory)), ranges_(std::move(ranges)), options_(std::move(options)) {
  if (!ranges_.empty()) begin_ = ranges_[0].begin;
}

InstallFiles::~InstallFiles() { Discard(); }

absl::Status InstallFiles::Step(absl::FunctionRef<absl::Status()> step) {
  if (!status_.ok()) return status_;
  absl::Status status = step();
  if (!status.ok()) End(status);
  return status;
}

void InstallFiles::End(absl::Status why) {
  if (!status_.ok()) return;
  status_ = std::move(why);
  writer_.reset();
  std::error_code ignored;  // Leftovers are removed by a scrub, or at the next open.
  std::filesystem::remove_all(directory_, ignored);
}

absl::Status InstallFiles::StartFile() {
  std::error_code error;
  std::filesystem::create_directories(directory_, error);
  if (error == std::errc::no_space_on_device) {
    return absl::ResourceExhaustedError(absl::StrCat(directory_, ": ", error.message()));
  }
  if (error) return absl::InternalError(absl::StrCat(directory_, ": ", error.message()));
  files_.push_back(absl::StrCat(directory_, "/", files_.size(), ".sst"));
  writer_ = std::make_unique<rocksdb::SstFileWriter>(SyncedInPieces(options_), options_, nullptr,
                                                     /*invalidate_page_cache=*/false);
  return FromRocks(writer_->Open(files_.back()));
}

absl::Status InstallFiles::EndFile(const std::string& end) {
  if (writer_ == nullptr) {
    absl::Status started = StartFile();
    if (!started.ok()) return started;
  }
  rocksdb::Status status = writer_->DeleteRange(begin_, end);
  if (status.ok()) status = writer_->Finish();
  writer_.reset();
  begin_ = end;
  return FromRocks(status);
}

absl::Status InstallFiles::EndRange() {
  if (writer_ == nullptr) rowless_.push_back(range_);
  absl::Status status = writer_ == nullptr ? absl::OkStatus() : EndFile(ranges_[range_].end);
  if (++range_ < ranges_.size()) begin_ = ranges_[range_].begin;
  return status;
}

// Nothing writes to the ranges any more, and earlier writes are in the database.
absl::Status InstallFiles::ClearRowless(rocksdb::DB* db, const std::vector<KeyRange>& damaged) {
  for (const size_t range : rowless_) {
    const rocksdb::Slice end(ranges_[range].end);
    rocksdb::ReadOptions options;
    options.iterate_upper_bound = &end;
    options.fill_cache = false;
    options.ignore_range_deletions = true;  // Otherwise RocksDB 7.8 can hide a failed read.
    const std::unique_ptr<rocksdb::Iterator> rows(db->NewIterator(options));
    begin_ = ranges_[range].begin;
    rows->Seek(begin_);
    const auto overlaps = [&](const KeyRange& keys) {
      return keys.begin < ranges_[range].end && begin_ < keys.end;
    };
    RocksFiles::Of(db).Count(rows->status());
    if (!rows->Valid() && rows->status().ok() && std::ranges::none_of(damaged, overlaps)) continue;
    if (absl::Status status = EndFile(ranges_[range].end); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// RocksDB 7.8 reports a failed write only when the file is finished, not in Put. A
// file that failed stops growing.
bool InstallFiles::FileIsLarge() {
  const uint64_t bytes = writer_->FileSize();
  if (bytes != std::exchange(seen_bytes_, bytes)) unseen_bytes_ = 0;
  return bytes >= kFileTargetBytes || unseen_bytes_ >= kUnseenLimit_bytes;
}

absl::Status InstallFiles::AddRow(const KeyValue& row) {
  const auto& [key, value] = row;
  absl::Status status;
  while (status.ok() && ranges_[range_].end <= key) status = EndRange();
  if (status.ok() && writer_ != nullptr && FileIsLarge()) status = EndFile(key);
  if (status.ok() && writer_ == nullptr) status = StartFile();
  if (status.ok()) status = FromRocks(writer_->Put(key, value));
  unseen_bytes_ += key.size() + value.size();
  return status;
}

absl::Status InstallFiles::Add(const std::vector<KeyValue>& rows) {
  return Step([&] {
    absl::Status status;
    for (auto row = rows.begin(); status.ok() && row != rows.end(); ++row) status = AddRow(*row);
    return status;
  });
}

absl::Status InstallFiles::Ingest(rocksdb::DB* db, const std::vector<KeyRange>& damaged) {
  absl::Status status = Step([&] {
    absl::Status finished;
    while (finished.ok() && range_ < ranges_.size()) finished = EndRange();
    if (finished.ok()) finished = ClearRowless(db, damaged);
    if (!finished.ok() || files_.empty()) return finished;
    return FromRocks(IngestFiles(db, files_));
  });
  End(absl::FailedPreconditionError("install: ingested already"));
  return status;
}

void AbandonedInstalls::Add(std::shared_ptr<InstallFiles> files) {
  std::lock_guard lock(mutex_);
  installs_.push_back(std::move(files));
}

void AbandonedInstalls::Discard() {
  std::vector<std::shared_ptr<InstallFiles>> installs;
  {
    std::lock_guard lock(mutex_);
    installs.swap(installs_);
  }
  for (const auto& files : installs) files->Discard();
}

std::string InstallDirectory(const std::string& engine_directory) {
  return engine_directory + "/install";
}

absl::Status RemoveInstallLeftovers(const std::string& engine_directory,
                                    const std::vector<std::shared_ptr<InstallFiles>>& installs) {
  const std::string staging = InstallDirectory(engine_directory);
  std::set<std::filesystem::path> in_use;
  for (const auto& install : installs) {
    if (!install->ended()) in_use.insert(install->directory());
  }
  std::error_code error;
  if (in_use.empty()) {
    std::filesystem::remove_all(staging, error);
  } else if (std::filesystem::exists(staging, error)) {
    for (std::filesystem::directory_iterator at(staging, error), end; !error && at != end;) {
      if (!in_use.contains(at->path())) std::filesystem::remove_all(at->path(), error);
      if (!error) at.increment(error);
    }
  }
  if (error)
    return absl::InternalError(absl::StrCat("cannot clear ", staging, ": ", error.message()));
  return absl::OkStatus();
}

}  // namespace fastpath::storage
