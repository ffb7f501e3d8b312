// Writing out a frozen generation: onto a disk that is full for a while, over a
// half-written file, and interrupted by the engine's end.
#include "storage/write_out.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <utility>

#include "rocksdb/db.h"
#include "rocksdb/env.h"
#include "storage/keys.h"
#include "storage/rocks_files.h"
#include "storage/rocks_open.h"
#include "storage/rocks_reclaim.h"
#include "tests/storage/small_disk.h"
#include "tests/support/temp_directory.h"

namespace fastpath::storage {
namespace {

namespace fs = std::filesystem;

class WriteOutTest : public ::testing::Test {
 protected:
  void SetUp() override {
    options_.create_if_missing = true;
    options_.env = env_.get();
    ASSERT_TRUE(OpenRocksDb(options_, directory_.path() + "/db", db_).ok());
    WriteBatch batch;
    batch.DeleteRange({"a", "d"});
    batch.Put("b", "2");
    batch.Delete("x");
    generation_.Apply(std::move(batch), 1, 0);
  }
  absl::Status WriteOutNow() {
    return WriteOut(
        db_.get(), options_, staging(), generation_, items_,
        {closing_, Pacer(), [this](bool full) { told_full_ = full; }, [this] { make_room_(); }});
  }
  std::string staging() const { return directory_.path() + "/db/install/0"; }
  std::string Get(const std::string& key) {
    std::string value;
    return db_->Get({}, key, &value).ok() ? value : "none";
  }
  void AwaitAttempts(int count) {
    while (disk_->generations < count) std::this_thread::yield();
  }

  testing::TempDirectory directory_;
  std::shared_ptr<SmallDisk> disk_ = std::make_shared<SmallDisk>();
  std::unique_ptr<rocksdb::Env> env_ = RocksEnv(disk_);
  rocksdb::Options options_;
  std::unique_ptr<rocksdb::DB> db_;
  WriteTable generation_;
  ItemCache items_{0};
  std::atomic<bool> closing_ = false;
  std::atomic<bool> told_full_ = false;
  std::function<void()> make_room_ = [] {};
};

TEST_F(WriteOutTest, PutsTheGenerationOverWhatIsThere) {
  for (const char* key : {"a", "b", "c", "d", "x"}) {
    ASSERT_TRUE(db_->Put({}, key, "old").ok());
  }
  ASSERT_TRUE(WriteOutNow().ok());
  EXPECT_EQ(Get("a") + Get("b") + Get("c") + Get("d") + Get("x"), "none2noneoldnone");
  EXPECT_FALSE(fs::exists(staging()));
}

// Every day a table is made and yesterday's is dropped. RocksDB compacts files with much data below
// them last, and so the tombstones of whole tables.
TEST(WriteOutReclaim, DroppedTablesGiveTheirSpaceBack) {
  constexpr SpaceId kTables = 6;
  constexpr uint64_t kGenerations = 16, kRows = 500, kRowBytes = 1'000;
  constexpr uint64_t kTableBytes = kGenerations * kRows * kRowBytes;
  testing::TempDirectory directory;
  const std::string path = directory.path() + "/db";
  const std::unique_ptr<rocksdb::Env> env = RocksEnv(rocksdb::FileSystem::Default());
  rocksdb::Options options;
  options.env = env.get();
  options.create_if_missing = true;
  options.compression = rocksdb::kNoCompression;
  options.target_file_size_base = kTableBytes / 32;
  options.max_bytes_for_level_base = kTableBytes / 8;
  options.table_properties_collector_factories.push_back(MarkRangeTombstones());
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(OpenRocksDb(options, path, db).ok());
  const auto on_disk = [&] {
    uint64_t bytes = 0;
    db->GetIntProperty(rocksdb::DB::Properties::kTotalSstFilesSize, &bytes);
    return bytes;
  };
  const std::atomic<bool> closing = false;
  std::mt19937_64 random(1);
  for (SpaceId table = 1; table <= kTables; ++table) {
    for (uint64_t generation = 0; generation < kGenerations; ++generation) {
      WriteBatch batch;
      batch.Put(AppliedKey(1), std::to_string(generation));
      for (uint64_t row = 0; row < kRows; ++row) {
        batch.Put(DataKey(table, random(), {}, {}), std::string(kRowBytes, 'x'));
      }
      if (generation == kGenerations / 2) {
        batch.DeleteRange({DataKey(table - 1, 0, {}, {}), DataKey(table, 0, {}, {})});
      }
      WriteTable rows;
      ItemCache items(0);
      rows.Apply(std::move(batch), 1, 0);
      ASSERT_TRUE(WriteOut(db.get(), options, path + "/new", rows, items,
                           {closing, Pacer(), [](bool) {}, [] {}})
                      .ok());
    }
    // Compactions have a day for it.
    for (int wait = 0; wait < 2400 && on_disk() > 2 * kTableBytes; ++wait) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    ASSERT_LE(on_disk(), 2 * kTableBytes) << "table " << table;
  }
}

TEST_F(WriteOutTest, AFullDiskIsTriedAgainUntilThereIsSpace) {
  disk_->space = 0;
  absl::Status status = absl::UnknownError("not yet");
  std::thread writer([&] { status = WriteOutNow(); });
  AwaitAttempts(2);
  EXPECT_TRUE(told_full_);
  // The owner reads both meanwhile.
  EXPECT_EQ(Get("b"), "none");
  EXPECT_EQ(*generation_.Find("b", WriteTable::kNewest).value, "2");
  disk_->space = SmallDisk::kUnlimited;
  writer.join();
  EXPECT_TRUE(status.ok()) << status;
  EXPECT_FALSE(told_full_);
  EXPECT_EQ(Get("b"), "2");
  EXPECT_FALSE(fs::exists(staging()));
}

TEST_F(WriteOutTest, RoomIsMadeBeforeEachTry) {
  disk_->space = 0;
  int asked = 0;
  make_room_ = [&] {
    if (++asked == 3) disk_->space = SmallDisk::kUnlimited;
  };
  EXPECT_TRUE(WriteOutNow().ok());
  EXPECT_EQ(asked, 3);
  EXPECT_EQ(disk_->generations, 3);
}

TEST_F(WriteOutTest, AClosingEngineDoesNotWaitForSpace) {
  disk_->space = 0;
  absl::Status status;
  std::thread writer([&] { status = WriteOutNow(); });
  AwaitAttempts(1);
  closing_ = true;
  writer.join();
  EXPECT_TRUE(absl::IsCancelled(status)) << status;
  EXPECT_EQ(Get("b"), "none");
}

// As after a start on a full disk: level 0 is crowded, and every compaction fails.
TEST_F(WriteOutTest, AClosingReclaimerDoesNotWaitForSpace) {
  ASSERT_TRUE(db_->SetOptions({{"disable_auto_compactions", "true"}}).ok());
  for (int i = 0; i < options_.num_levels + 8; ++i) ASSERT_TRUE(WriteOutNow().ok());
  db_.reset();
  options_.listeners = {std::make_shared<StarvedCompactions>()};
  options_.level0_slowdown_writes_trigger = options_.level0_file_num_compaction_trigger;
  disk_->compactions_fail = true;
  ASSERT_TRUE(OpenRocksDb(options_, directory_.path() + "/db", db_).ok());
  const StarvedCompactions none_noticed;
  std::atomic<bool> sweeps = false;
  CompactionPause pause(db_.get());
  Reclaimer reclaimer(db_.get(), &none_noticed, &pause, [&] { sweeps = true; });
  reclaimer.WrittenOut();
  reclaimer.Sweep();
  // The pause lets the sweep begin. If it has not, the test only shows less.
  while (!sweeps) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  std::this_thread::sleep_for(std::chrono::milliseconds(200));
}

// As after a failed compaction, which RocksDB reports only when it is given a file.
TEST_F(WriteOutTest, WhereNothingIsCompactedItDoesNotWaitForEver) {
  ASSERT_TRUE(db_->SetOptions({{"disable_auto_compactions", "true"}}).ok());
  const auto files = [this] {
    std::string count;
    db_->GetProperty(rocksdb::DB::Properties::kNumFilesAtLevelPrefix + "0", &count);
    return std::stoi(count);
  };
  for (int i = 0; i < 50 && files() < 24; ++i) ASSERT_TRUE(WriteOutNow().ok());
  ASSERT_EQ(files(), 24);
  std::atomic<int> asked = 0;
  make_room_ = [&] { ++asked; };
  auto written = std::async(std::launch::async, [this] { return WriteOutNow(); });
  EXPECT_EQ(written.wait_for(std::chrono::milliseconds(200)), std::future_status::timeout)
      << "it waits for compactions";
  EXPECT_GT(asked, 1) << "which may lack the room";
  EXPECT_EQ(written.wait_for(std::chrono::seconds(30)), std::future_status::ready);
  closing_ = true;
  EXPECT_TRUE(written.get().ok());
}

TEST_F(WriteOutTest, AHalfWrittenFileIsReplaced) {
  fs::create_directories(staging());
  {
    std::unique_ptr<rocksdb::WritableFile> half;
    ASSERT_TRUE(env_->NewWritableFile(staging() + "/generation.sst", &half, {}).ok());
    ASSERT_TRUE(half->Append("half a file").ok());
    ASSERT_TRUE(half->Close().ok());
  }
  ASSERT_TRUE(WriteOutNow().ok());
  EXPECT_EQ(Get("b"), "2");
}

}  // namespace
}  // namespace fastpath::storage
