// RocksDB's file system with faults on command, and an engine on it beside a model of its rows.
//
// Threads: the faults may be changed at any time.
#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "rocksdb/env.h"
#include "rocksdb/file_system.h"
#include "storage/engine.h"
#include "tests/support/temp_directory.h"
#include "tests/support/thread_executor.h"

namespace fastpath::storage {

class BadDisk : public rocksdb::FileSystemWrapper {
 public:
  enum class Call { kRead, kReopen, kAppend, kSync, kRemove };
  struct Access {
    Call call;
    const std::string& file;
    uint64_t offset = 0;  // Only a read sets this and `bytes`.
    size_t bytes = 0;
  };
  // Returns 0, an errno, or kWrongBit. A sync that fails has still written the data.
  using Fault = std::function<int(const Access&)>;
  static constexpr int kWrongBit = -1;

  BadDisk() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  void Set(Fault fault) {
    const std::lock_guard lock(mutex_);
    fault_ = std::move(fault);
    met_ = 0;
  }
  // Fails only the call with this number, of those for files with `name` in their path.
  void FailOnce(Call call, std::string name, int number, int error) {
    Set([=, seen = 0](const Access& access) mutable {
      const bool counts = access.call == call && access.file.find(name) != std::string::npos;
      return counts && seen++ == number ? error : 0;
    });
  }
  // Ends the fault. False: no call has met it.
  bool Mend() {
    const std::lock_guard lock(mutex_);
    fault_ = nullptr;
    return met_ > 0;
  }

  const char* Name() const override { return "BadDisk"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(name, options, file, context);
    if (status.ok()) *file = std::make_unique<Reader>(std::move(*file), this, name);
    return status;
  }
  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override {
    rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, context);
    if (status.ok()) *file = std::make_unique<Writer>(std::move(*file), this, name);
    return status;
  }
  rocksdb::IOStatus ReopenWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                       std::unique_ptr<rocksdb::FSWritableFile>* file,
                                       rocksdb::IODebugContext* context) override {
    if (const int error = Ask({Call::kReopen, name})) return Failure(name, error);
    return target()->ReopenWritableFile(name, options, file, context);
  }
  rocksdb::IOStatus DeleteFile(const std::string& name, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override {
    if (const int error = Ask({Call::kRemove, name})) return Failure(name, error);
    return target()->DeleteFile(name, options, context);
  }

 private:
  class Reader : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    Reader(std::unique_ptr<rocksdb::FSRandomAccessFile> file, BadDisk* disk, std::string name)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), disk_(disk), name_(std::move(name)) {}
    rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch,
                           rocksdb::IODebugContext* context) const override {
      const int error = disk_->Ask({Call::kRead, name_, offset, bytes});
      if (error > 0) return Failure(name_, error);
      rocksdb::IOStatus status = target()->Read(offset, bytes, options, result, scratch, context);
      if (error == kWrongBit && !result->empty()) {
        const uint64_t bit = ++disk_->flips_ * 0x9e3779b97f4a7c15 % (8 * result->size() - 1);
        scratch[bit / 8] = static_cast<char>(scratch[bit / 8] ^ 1 << bit % 8);
      }
      return status;
    }

   private:
    BadDisk* const disk_;
    const std::string name_;
  };

  class Writer : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    Writer(std::unique_ptr<rocksdb::FSWritableFile> file, BadDisk* disk, std::string name)
        : FSWritableFileOwnerWrapper(std::move(file)), disk_(disk), name_(std::move(name)) {}
    using FSWritableFileOwnerWrapper::Append;
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* context) override {
      if (const int error = disk_->Ask({Call::kAppend, name_})) return Failure(name_, error);
      return target()->Append(data, options, context);
    }
    // The tests cut no power, and real syncs would take most of their time.
    rocksdb::IOStatus Sync(const rocksdb::IOOptions&, rocksdb::IODebugContext*) override {
      const int error = disk_->Ask({Call::kSync, name_});
      return error != 0 ? Failure(name_, error) : rocksdb::IOStatus::OK();
    }

   private:
    BadDisk* const disk_;
    const std::string name_;
  };

  // As RocksDB's own file system words it.
  static rocksdb::IOStatus Failure(const std::string& name, int error) {
    const std::string why = std::generic_category().message(error);
    if (error != ENOSPC) return rocksdb::IOStatus::IOError(name, why);
    rocksdb::IOStatus status = rocksdb::IOStatus::NoSpace(name, why);
    status.SetRetryable(true);
    return status;
  }
  int Ask(const Access& access) {
    const std::lock_guard lock(mutex_);
    const int error = fault_ ? fault_(access) : 0;
    met_ += error != 0 ? 1 : 0;
    return error;
  }

  std::mutex mutex_;
  Fault fault_;
  int met_ = 0;
  std::atomic<uint64_t> flips_ = 0;
};

class BadDiskTest : public ::testing::Test {
 protected:
  using Call = BadDisk::Call;
  using Rows = std::vector<KeyValue>;

  absl::Status Open() {
    engine_.reset();
    auto engine = OpenRocksEngine(path(), options_, &executor_);
    if (!engine.ok()) return engine.status();
    engine_ = *std::move(engine);
    return absl::OkStatus();
  }
  std::string path() const { return directory_.path() + "/db"; }
  std::vector<std::string> Tables() const {
    std::vector<std::string> tables;
    for (const auto& file : std::filesystem::directory_iterator(path())) {
      if (file.path().extension() == ".sst") tables.push_back(file.path());
    }
    std::ranges::sort(tables);
    return tables;
  }
  template <typename Value, typename Start>
  Value Await(Start start) {
    std::optional<Value> value;
    start([&](Value v) { value = std::move(v); });
    executor_.RunUntil([&] { return value.has_value(); });
    return *std::move(value);
  }
  static bool Eventually(const std::function<bool()>& holds) {
    for (int i = 0; i < 12'000 && !holds(); ++i) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return holds();
  }

  // A group has the keys that begin with its letter. Its values do not compress.
  static KeyRange RangeOf(char group) { return {{group}, {static_cast<char>(group + 1)}}; }
  Rows NewRows(char group, int count, int step = 1) {
    Rows rows;
    for (int i = 0; i < count; i += step) {
      std::string value(200, '\0');
      for (char& byte : value) byte = static_cast<char>(random_());
      rows.emplace_back(group + std::to_string(1000 + i), std::move(value));
    }
    return rows;
  }
  Rows Expected(const KeyRange& range) const {
    return {model_.lower_bound(range.begin), model_.lower_bound(range.end)};
  }
  void Model(const std::vector<KeyRange>& deleted, const Rows& rows) {
    for (const KeyRange& range : deleted) {
      model_.erase(model_.lower_bound(range.begin), model_.lower_bound(range.end));
    }
    for (const auto& [key, value] : rows) model_[key] = value;
  }
  // Writes one generation out.
  absl::Status Write(const Rows& rows, const std::vector<KeyRange>& deleted = {}) {
    WriteBatch batch;
    for (const KeyRange& range : deleted) batch.DeleteRange(range);
    for (const auto& [key, value] : rows) batch.Put(key, value);
    auto status = Await<absl::Status>([&](auto done) { engine_->Write(batch, done); });
    if (status.ok()) status = Await<absl::Status>([&](auto done) { engine_->Flush(done); });
    if (status.ok()) Model(deleted, rows);
    return status;
  }
  absl::Status Install(const std::vector<KeyRange>& ranges, const Rows& rows) {
    const auto install = engine_->NewInstall(ranges);
    auto status = Await<absl::Status>([&](auto done) { install->Add(rows, done); });
    if (status.ok()) status = Await<absl::Status>([&](auto done) { install->Commit(done); });
    if (status.ok()) Model(ranges, rows);
    return status;
  }
  absl::Status Scrub() {
    return Await<absl::Status>([&](auto done) { engine_->Scrub(done); });
  }
  absl::StatusOr<Rows> Scan(const KeyRange& range, ScanOptions options = {}) {
    options.limit_rows = 100'000;
    options.limit_bytes = 1u << 30;
    auto found =
        Await<absl::StatusOr<ScanResult>>([&](auto done) { engine_->Scan(range, options, done); });
    if (!found.ok()) return found.status();
    if (options.reverse) std::ranges::reverse(found->rows);
    return std::move(found->rows);
  }
  absl::StatusOr<std::optional<std::string>> Get(const std::string& key) {
    return Await<absl::StatusOr<std::optional<std::string>>>(
        [&](auto done) { engine_->Get(key, done); });
  }
  // Scans in both directions, and compares with the model.
  ::testing::AssertionResult IsComplete(const KeyRange& range = {"\1", "z"}) {
    for (const bool reverse : {false, true}) {
      const absl::StatusOr<Rows> rows = Scan(range, {.reverse = reverse});
      if (!rows.ok()) return ::testing::AssertionFailure() << rows.status();
      if (*rows == Expected(range)) continue;
      return ::testing::AssertionFailure()
             << rows->size() << " rows, and the model has " << Expected(range).size();
    }
    return ::testing::AssertionSuccess();
  }

  testing::TempDirectory directory_;
  testing::ThreadExecutor executor_;
  const std::shared_ptr<BadDisk> disk_ = std::make_shared<BadDisk>();
  const std::unique_ptr<rocksdb::Env> env_ = rocksdb::NewCompositeEnv(disk_);
  // Without a cache, every read goes to the disk.
  RocksOptions options_{.memtable_bytes = 1u << 20,
                        .block_cache_bytes = 0,
                        .table_install_bytes = 0,
                        .env = env_.get()};
  std::unique_ptr<Engine> engine_;
  std::map<std::string, std::string> model_;
  std::mt19937 random_{1};
};

}  // namespace fastpath::storage
