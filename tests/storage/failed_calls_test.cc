// One call of the engine's file system fails, and each call gets its turn.
#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <functional>
#include <set>
#include <string>

#include "rocksdb/version.h"
#include "storage/keys.h"
#include "tests/storage/bad_disk.h"

namespace fastpath::storage {
namespace {

thread_local std::set<std::filesystem::path>* synced_paths = nullptr;

class FailedReadTest : public BadDiskTest {
 protected:
  // Four files in the last level, which takes them only if their ranges do not touch. Two
  // generations above them replace and delete some rows.
  void Fill() {
    ASSERT_TRUE(Open().ok());
    for (const char group : {'a', 'b', 'c', 'd'}) {
      ASSERT_TRUE(Install({{{group}, {group, 'z'}}}, NewRows(group, 60)).ok());
    }
    ASSERT_TRUE(Write(NewRows('b', 60, 2), {{"a1020", "a1030"}, {"c1010", "c1050"}}).ok());
    ASSERT_TRUE(Write(NewRows('c', 60, 3), {{"b1005", "b1045"}}).ok());
  }
  // `attempt` runs once for each of its reads and each error, and returns false for a wrong result.
  void FailEachRead(const std::function<bool()>& attempt, const std::function<void()>& after) {
    for (const int error : {EIO, BadDisk::kWrongBit}) {
      int read = 0;
      for (bool met = true; met && !HasFailure(); ++read) {
        SCOPED_TRACE(::testing::Message() << "error " << error << " for read " << read);
        disk_->FailOnce(Call::kRead, ".sst", read, error);
        EXPECT_TRUE(attempt());
        met = disk_->Mend();
        after();
      }
      EXPECT_GT(read, 1) << "no read has failed";
    }
  }
  static bool NamesDamage(const absl::Status& status) {
    return absl::IsDataLoss(status) && status.message().find(".sst") != std::string::npos;
  }
  void ExpectScansCompleteOrFailed() {
    const KeyRange all{"a", "z"};
    const auto to_next_row = [](std::string_view key) { return std::string(key) + '\0'; };
    for (const ScanOptions& options :
         {ScanOptions{}, ScanOptions{.reverse = true}, ScanOptions{.skip_to = to_next_row}}) {
      FailEachRead(
          [&] {
            const absl::StatusOr<Rows> rows = Scan(all, options);
            return rows.ok() ? *rows == Expected(all) : NamesDamage(rows.status());
          },
          [] {});
    }
    EXPECT_TRUE(IsComplete());
  }
};

TEST_F(FailedReadTest, AScanIsCompleteOrFails) {
  Fill();
  ExpectScansCompleteOrFailed();
  EXPECT_GT(engine_->usage().failed_reads, 0u);
  EXPECT_TRUE(engine_->usage().damaged.empty());
}

TEST_F(FailedReadTest, AScanThatOpensItsFilesIsCompleteOrFails) {
  options_.max_open_files = 2;
  Fill();
  ExpectScansCompleteOrFailed();
  const std::filesystem::directory_iterator descriptors("/proc/self/fd");
  EXPECT_LE(std::ranges::count_if(
                descriptors,
                [](const auto& descriptor) {
                  std::error_code closed;
                  return std::filesystem::read_symlink(descriptor, closed).extension() == ".sst";
                }),
            2);
}

TEST_F(FailedReadTest, AnOpenFailsOrLeavesAllReadsRight) {
  Fill();
  FailEachRead(
      [&] {
        const absl::Status opened = Open();
        return opened.ok() || absl::IsDataLoss(opened);
      },
      [&] { EXPECT_TRUE(engine_ == nullptr || IsComplete()); });
}

// The footer has no checksum.
TEST_F(FailedReadTest, NoWrongBitInAFooterLosesARow) {
  ASSERT_TRUE(Open().ok());
  for (const char group : {'a', 'b', 'c'}) {
    Rows rows = NewRows(group, 60);
    for (KeyValue& row : rows) row.second += std::string(200, 'x');  // The blocks are compressed.
    ASSERT_TRUE(Install({{{group}, {group, 'z'}}}, rows).ok());
  }
  engine_.reset();
  const std::string table = Tables()[2];
  const auto flip = [&](int bit) {
    std::fstream file(table, std::ios::in | std::ios::out | std::ios::binary);
    const int byte = file.seekg(-1 - bit / 8, std::ios::end).get();
    file.seekp(-1 - bit / 8, std::ios::end).put(static_cast<char>(byte ^ 1 << bit % 8));
  };
  for (int bit = 0; bit < 53 * 8; bit += bit / 8 == 11 || bit / 8 == 52 ? 1 : 8) {
    flip(bit);
    if (Open().ok()) {
      const absl::StatusOr<Rows> rows = Scan({"a", "z"});
      EXPECT_TRUE(!rows.ok() || *rows == Expected({"a", "z"})) << bit;
    }
    engine_.reset();
    flip(bit);
  }
}

TEST_F(FailedReadTest, AGetIsRightOrFails) {
  Fill();
  const std::vector<std::string> keys{"a1000", "a1025", "b1002", "b1010",
                                      "b1051", "c1012", "c1013"};
  std::vector<std::optional<std::string>> values;
  for (const std::string& key : keys) {
    values.push_back(model_.contains(key) ? std::optional(model_[key]) : std::nullopt);
  }
  const auto right = [&] {
    for (size_t i = 0; i < keys.size(); ++i) {
      std::optional<std::string> peeked;
      const auto take = [&](std::string_view value) { peeked = value; };
      if (engine_->Peek(keys[i], take) && peeked != values[i]) return false;
      const auto value = Get(keys[i]);
      if (value.ok() ? *value != values[i] : !NamesDamage(value.status())) return false;
    }
    const auto many = Await<absl::StatusOr<std::vector<std::optional<std::string>>>>(
        [&](auto done) { engine_->MultiGet(keys, done); });
    return many.ok() ? *many == values : NamesDamage(many.status());
  };
  FailEachRead(right, [] {});
}

// The item cache keeps a query's rows, and the engine remembers the deleted rows before them.
TEST_F(FailedReadTest, AQueryRemembersNothingOfAFailedRead) {
  options_.block_cache_bytes = 8u << 20;
  ASSERT_TRUE(Open().ok());
  const auto key = [](const std::string& sort) { return DataKey(1, 7, "p", sort); };
  for (const char group : {'a', 'b', 'c'}) {
    Rows rows = NewRows(group, 20);
    for (KeyValue& row : rows) row.first = key(row.first);
    ASSERT_TRUE(Install({{key({group}), key({group, 'z'})}}, rows).ok());
  }
  const KeyRange query{key("a"), key("z")};
  for (const bool head_deleted : {false, true}) {
    ASSERT_TRUE(Open().ok());
    WriteBatch batch;
    for (const auto& row : Expected({key("a"), key(head_deleted ? "b" : "a")})) {
      batch.Delete(row.first);
      model_.erase(row.first);
    }
    engine_->Write(batch, [](const absl::Status&) {});
    ASSERT_TRUE(Write({}).ok());
    ASSERT_TRUE(Open().ok());
    FailEachRead(
        [&] {
          const absl::StatusOr<Rows> rows = Scan(query);
          return !rows.ok() || *rows == Expected(query);
        },
        [&] { EXPECT_TRUE(IsComplete(query) && Open().ok()); });
  }
}

TEST_F(FailedReadTest, AWriteOutAndAnInstallLoseNoRow) {
  const auto begin_again = [&] {
    engine_.reset();
    std::filesystem::remove_all(path());
    model_.clear();
    ASSERT_TRUE(Open().ok());
    ASSERT_TRUE(Install({RangeOf('a')}, NewRows('a', 60)).ok());
  };
  const auto check = [&] {
    EXPECT_TRUE(IsComplete());
    for (const char* key : {"a1000", "a1058"}) EXPECT_EQ(*Get(key), model_[key]);
    begin_again();
  };
  begin_again();
  FailEachRead([&] { return Write(NewRows('a', 60, 2), {{"a1020", "a1030"}}).ok(); }, check);
  FailEachRead([&] { return Install({RangeOf('a'), RangeOf('b')}, NewRows('a', 60)).ok(); }, check);
}

// RocksDB rests for a second after each failure, so this tries only a sample.
TEST_F(FailedReadTest, ACompactionLosesNoRow) {
  for (int read = 0; read < 24; read += 3) {
    engine_.reset();
    std::filesystem::remove_all(path());
    model_.clear();
    Fill();
    disk_->FailOnce(Call::kRead, ".sst", read, read % 2 == 0 ? EIO : BadDisk::kWrongBit);
    const absl::Status scrubbed = Scrub();
    EXPECT_TRUE(scrubbed.ok()) << read << ": " << scrubbed;
    EXPECT_TRUE(disk_->Mend());
    EXPECT_TRUE(Write(NewRows('d', 3)).ok()) << read;
    EXPECT_TRUE(IsComplete()) << read;
  }
}

TEST_F(FailedReadTest, OnlyErrorsOfTheDeviceAreDamage) {
  Fill();
  for (const int error : {EIO, EBADMSG, EUCLEAN, EMFILE, ENOMEM, EINTR}) {
    disk_->Set(
        [=](const BadDisk::Access& access) { return access.call == Call::kRead ? error : 0; });
    for (const absl::Status& status : {Get("d1000").status(), Scan({"a", "z"}).status()}) {
      EXPECT_FALSE(status.ok());
      EXPECT_EQ(NamesDamage(status), error == EIO || error == EBADMSG || error == EUCLEAN)
          << status;
    }
  }
}

using FailedWriteTest = BadDiskTest;

// The record of a failed sync may be in the file all the same.
TEST_F(FailedWriteTest, TheStoreOpensAfterAnyFailureOfItsManifest) {
  for (const Call call : {Call::kAppend, Call::kSync}) {
    for (int number = 0; number < 4; ++number) {
      SCOPED_TRACE(number);
      ASSERT_TRUE(Open().ok());
      const Rows rows = NewRows('a', 5), installed = NewRows('b', 5);
      disk_->FailOnce(call, "MANIFEST", number, EIO);
      EXPECT_FALSE(Write(rows).ok() && Install({RangeOf('b')}, installed).ok());
      EXPECT_TRUE(disk_->Mend());
      const absl::Status opened = Open();
      ASSERT_TRUE(opened.ok()) << opened;
      EXPECT_TRUE(IsComplete(RangeOf('a')) || *Scan(RangeOf('a')) == rows);
      EXPECT_TRUE(IsComplete(RangeOf('b')) || *Scan(RangeOf('b')) == installed);
      ASSERT_TRUE(Write({}, {{"a", "c"}}).ok());
      ASSERT_TRUE(Scrub().ok());
    }
  }
}

TEST_F(FailedWriteTest, AManifestWithoutSpaceOnlyDelaysTheEngine) {
  ASSERT_TRUE(Open().ok());
  for (const Call call : {Call::kAppend, Call::kSync}) {
    for (int number = 0; number < 2; ++number) {
      disk_->FailOnce(call, "MANIFEST", number, ENOSPC);
      EXPECT_TRUE(Write(NewRows('a', 5)).ok());
      EXPECT_TRUE(disk_->Mend());
      disk_->FailOnce(call, "MANIFEST", number, ENOSPC);  // A compaction's.
      EXPECT_TRUE(absl::IsResourceExhausted(Scrub()) || Scrub().ok());
      EXPECT_TRUE(disk_->Mend());
      EXPECT_TRUE(Write(NewRows('a', 5)).ok());
    }
  }
  EXPECT_TRUE(Scrub().ok());
  EXPECT_EQ(Tables().size(), 1u);
  ASSERT_TRUE(Open().ok());
  EXPECT_TRUE(IsComplete());
}

TEST_F(FailedWriteTest, AnIngestionThatFailsLeavesNoFile) {
  ASSERT_TRUE(Open().ok());
  disk_->FailOnce(Call::kReopen, ".sst", 0, ENOSPC);
  EXPECT_TRUE(Write(NewRows('a', 5)).ok());
  EXPECT_TRUE(disk_->Mend() || ROCKSDB_MAJOR > 9) << "only later versions do not reopen it";
  EXPECT_EQ(Tables().size(), 1u);
}

TEST_F(FailedWriteTest, AScrubRemovesStagedFilesThatWereLeftButNotThoseOfAnInstall) {
  ASSERT_TRUE(Open().ok());
  const auto install = engine_->NewInstall({RangeOf('b')});
  ASSERT_TRUE(Await<absl::Status>([&](auto done) { install->Add({{"b1", "x"}}, done); }).ok());
  for (const bool installing : {true, false}) {
    std::filesystem::create_directories(path() + "/install/99");
    std::ofstream(path() + "/install/99/generation.sst") << "an erased value";
    EXPECT_TRUE(Scrub().ok());
    EXPECT_FALSE(std::filesystem::exists(path() + "/install/99"));
    if (!installing) break;
    EXPECT_TRUE(Await<absl::Status>([&](auto done) { install->Commit(done); }).ok());
  }
  EXPECT_EQ(*Get("b1"), "x");
}

TEST_F(FailedWriteTest, AScrubRepeatsAFailedRemovalAndReportsOneThatLasts) {
  ASSERT_TRUE(Open().ok());
  ASSERT_TRUE(Write(NewRows('a', 5)).ok());
  std::string old = Tables().at(0);
  disk_->FailOnce(Call::kRemove, old, 0, EIO);
  EXPECT_TRUE(Scrub().ok());
  EXPECT_TRUE(disk_->Mend());
  EXPECT_FALSE(std::filesystem::exists(old));

  old = Tables().at(0);
  disk_->Set([old](const BadDisk::Access& access) {
    return access.call == Call::kRemove && access.file == old ? EPERM : 0;
  });
  const absl::Status status = Scrub();
  EXPECT_NE(status.message().find(old), std::string::npos) << status;
  disk_->Mend();
  EXPECT_TRUE(Scrub().ok());
  EXPECT_FALSE(std::filesystem::exists(old));
}

// Also if the folder exists: the run that made it may have ended before its sync.
TEST_F(FailedWriteTest, TheNamesOfTheEnginesFolderAndItsNewParentsAreSynced) {
  const std::filesystem::path top = std::filesystem::canonical(directory_.path());
  for (const bool exists : {false, true}) {
    std::set<std::filesystem::path> synced;
    synced_paths = &synced;
    EXPECT_TRUE(OpenRocksEngine(top / "data/engine", options_, &executor_).ok());
    synced_paths = nullptr;
    EXPECT_TRUE(synced.contains(top / "data"));
    EXPECT_TRUE(exists || synced.contains(top));
  }
}

}  // namespace

// Replaces the C library's, in the whole test program.
extern "C" int fsync(int fd) {
  if (synced_paths != nullptr) {
    synced_paths->insert(std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd)));
  }
  return static_cast<int>(syscall(SYS_fsync, fd));
}

}  // namespace fastpath::storage
