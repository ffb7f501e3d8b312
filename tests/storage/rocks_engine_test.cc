// Situations that only the engine on RocksDB can meet: damaged files, cold caches,
// stalls, leftovers of a dead process.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "rocksdb/db.h"
#include "rocksdb/env.h"
#include "rocksdb/file_system.h"
#include "rocksdb/sst_file_writer.h"
#include "storage/engine.h"
#include "storage/keys.h"
#include "storage/rocks_open.h"
#include "storage/rocks_options.h"
#include "tests/support/temp_directory.h"
#include "tests/support/thread_executor.h"

namespace fastpath::storage {
namespace {

namespace fs = std::filesystem;

class RocksEngineTest : public ::testing::Test {
 protected:
  absl::Status Open(RocksOptions options = {}) {
    engine_.reset();
    auto engine = OpenRocksEngine(path(), options, &executor_);
    if (!engine.ok()) return engine.status();
    engine_ = *std::move(engine);
    return absl::OkStatus();
  }
  std::string path() const { return directory_.path() + "/db"; }
  // Ignores the kernel's page cache: reads that miss the engine's memory go to its threads.
  static RocksOptions AsksTheDisk() { return {.env = rocksdb::Env::Default()}; }
  template <typename Value, typename Call>
  Value Await(Call call) {
    std::optional<Value> value;
    call([&](Value v) { value = std::move(v); });
    executor_.RunUntil([&] { return value.has_value(); });
    return *std::move(value);
  }
  absl::Status Put(std::string key, std::string value) {
    WriteBatch batch;
    batch.Put(std::move(key), std::move(value));
    return Await<absl::Status>([&](auto done) { engine_->Write(batch, std::move(done)); });
  }
  absl::StatusOr<std::optional<std::string>> Get(std::string key) {
    return Await<absl::StatusOr<std::optional<std::string>>>(
        [&](auto done) { engine_->Get(std::move(key), std::move(done)); });
  }
  absl::Status Flush() {
    return Await<absl::Status>([&](auto done) { engine_->Flush(std::move(done)); });
  }
  // Incompressible enough that a key's place in the file matters.
  void FillAndFlush() {
    uint32_t x = 1;
    for (int i = 0; i < 1000; ++i) {
      std::string value;
      for (int j = 0; j < 200; ++j)
        value.push_back(static_cast<char>((x = x * 1664525 + 1013904223) >> 24));
      ASSERT_TRUE(Put("key" + std::to_string(i), value).ok());
    }
    ASSERT_TRUE(Flush().ok());
  }
  fs::path FileNamed(const std::string& part) {
    for (const auto& file : fs::directory_iterator(path())) {
      if (file.path().filename().string().find(part) != std::string::npos) return file.path();
    }
    ADD_FAILURE() << "no file " << part;
    return {};
  }
  // From files, the page cache's part included.
  static uint64_t BytesReadByThisProcess() {
    std::ifstream file("/proc/self/io");
    std::string name;
    uint64_t bytes = 0;
    file >> name >> bytes;
    EXPECT_EQ(name, "rchar:");
    return bytes;
  }
  static void Damage(const fs::path& file, uint64_t begin, uint64_t end) {
    std::fstream stream(file, std::ios::in | std::ios::out | std::ios::binary);
    for (uint64_t at = begin; at < end; ++at) {
      stream.seekg(static_cast<std::streamoff>(at));
      const char byte = static_cast<char>(stream.get());
      stream.seekp(static_cast<std::streamoff>(at));
      stream.put(static_cast<char>(byte ^ 0x10));
    }
  }

  testing::TempDirectory directory_;
  testing::ThreadExecutor executor_;
  std::unique_ptr<Engine> engine_;
};

TEST_F(RocksEngineTest, AViewOfTheFirstGenerationCostsNoRowInACompaction) {
  ASSERT_TRUE(Open().ok());
  ASSERT_TRUE(Put("first", "kept").ok());
  ASSERT_TRUE(Flush().ok());
  const fs::path first = FileNamed(".sst");
  View view = engine_->Pin();
  while (fs::exists(first)) {
    for (const char* key : {"a", "z"}) ASSERT_TRUE(Put(key, "later").ok());
    ASSERT_TRUE(Flush().ok());
  }
  view = {};
  ASSERT_TRUE(Open().ok());
  EXPECT_EQ(*Get("first"), "kept");
}

TEST_F(RocksEngineTest, AnInstallWritesNoFileForARangeThatStaysEmpty) {
  ASSERT_TRUE(Open({.table_install_bytes = 0}).ok());
  ASSERT_TRUE(Put("1200a", "old").ok());
  std::vector<KeyRange> ranges;
  for (int i = 1000; i < 2000; ++i) ranges.push_back({std::to_string(i), std::to_string(i) + "z"});
  const auto install = engine_->NewInstall(ranges);
  ASSERT_TRUE(Await<absl::Status>([&](auto done) { install->Add({{"1500a", "new"}}, done); }).ok());
  ASSERT_TRUE(Await<absl::Status>([&](auto done) { install->Commit(done); }).ok());
  EXPECT_EQ(*Get("1200a"), std::nullopt);
  EXPECT_EQ(*Get("1500a"), "new");
  int files = 0;
  for (const auto& file : fs::directory_iterator(path()))
    files += file.path().extension() == ".sst";
  EXPECT_LT(files, 10);
}

TEST_F(RocksEngineTest, WhatLiesInAFileThatIsNotOpenIsRead) {
  constexpr int kFiles = 60;
  ASSERT_TRUE(Open({.max_open_files = 20}).ok());
  for (int i = 0; i < kFiles; ++i) {
    ASSERT_TRUE(Put("key" + std::to_string(i), "value" + std::to_string(i)).ok());
    ASSERT_TRUE(Put("none" + std::to_string(i), "").ok());
    ASSERT_TRUE(Flush().ok());
    for (const int key : {0, i / 2, i}) {
      EXPECT_EQ(*Get("key" + std::to_string(key)), "value" + std::to_string(key)) << i;
      EXPECT_EQ(*Get("none" + std::to_string(key)), "") << i;
      EXPECT_EQ(*Get("absent" + std::to_string(key)), std::nullopt) << i;
    }
  }
}

// The filter of these keys, 625 KB, is larger than a shard of this cache. In one piece, every Get
// that goes to the disk would read all of it.
TEST_F(RocksEngineTest, AGetReadsLittleHoweverManyKeysItsFileHas) {
  constexpr int kKeys = 500'000, kBatch = 5000, kGets = 200;
  const auto key = [](int i) { return "key" + std::to_string(i); };
  const RocksOptions options{.memtable_bytes = 512u << 20, .block_cache_bytes = 2u << 20};
  ASSERT_TRUE(Open(options).ok());
  for (int begin = 0; begin < kKeys; begin += kBatch) {
    WriteBatch batch;
    for (int i = begin; i < begin + kBatch; ++i) batch.Put(key(i), "");
    const auto write = [&](auto done) { engine_->Write(batch, std::move(done)); };
    ASSERT_TRUE(Await<absl::Status>(write).ok());
  }
  ASSERT_TRUE(Flush().ok());
  ASSERT_TRUE(Open(options).ok());
  const uint64_t before = BytesReadByThisProcess();
  for (int i = 0; i < kGets; ++i) EXPECT_EQ(*Get(key(i * (kKeys / kGets))), "");
  EXPECT_LE(BytesReadByThisProcess() - before, kGets * (64u << 10));
}

// With free memory, a store with a small cache is as fast as one with a large cache.
TEST_F(RocksEngineTest, WhatTheKernelHasCachedIsReadAtOnceAndTheRestIsWaitedFor) {
  const RocksOptions options{.memtable_bytes = 1u << 20, .block_cache_bytes = 0};
  ASSERT_TRUE(Open(options).ok());
  FillAndFlush();
  ASSERT_TRUE(Open(options).ok());
  std::vector<std::string> keys;
  for (int i = 0; i < 1000; i += 25) keys.push_back("key" + std::to_string(i));
  int at_once = 0;
  for (const std::string& key : keys) {
    const auto value = Get(key);
    ASSERT_TRUE(value.ok() && value->has_value()) << key;
    engine_->Get(key, [&](const auto& again) { at_once += again.ok() && *again == *value; });
  }
  EXPECT_GT(at_once, static_cast<int>(keys.size() / 2));

  for (const auto& file : fs::directory_iterator(path())) {
    const int fd = open(file.path().c_str(), O_RDONLY);
    EXPECT_EQ(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    close(fd);
  }
  const auto many = Await<absl::StatusOr<std::vector<std::optional<std::string>>>>(
      [&](auto done) { engine_->MultiGet(keys, std::move(done)); });
  ASSERT_TRUE(many.ok()) << many.status();
  for (const auto& value : *many) EXPECT_TRUE(value.has_value());
  EXPECT_TRUE(Get("key7")->has_value());
  EXPECT_EQ(*Get("absent"), std::nullopt);
}

TEST(BlockCache, GrowsWithTheFilesAndTheQueriesUpToAThird) {
  constexpr uint64_t kGigabyte = 1u << 30;
  EXPECT_EQ(BlockCacheBytes(3 * kGigabyte, kGigabyte, 0), kGigabyte / 8);
  EXPECT_EQ(BlockCacheBytes(3 * kGigabyte, 16 * kGigabyte, 0), kGigabyte / 2);
  EXPECT_EQ(BlockCacheBytes(3 * kGigabyte, kGigabyte, 1'000'000), kGigabyte);
  EXPECT_EQ(BlockCacheBytes(1000, kGigabyte, 1'000'000), 500u);
}

class ItemReadsTest : public RocksEngineTest {
 protected:
  static std::string Item(uint64_t partition, std::string_view sort_key = "k") {
    return DataKey(1, partition << 48, sort_key, {});
  }
  // The second generation takes the first one's place in memory.
  void LeaveTheWriteTable() {
    ASSERT_TRUE(Flush().ok());
    ASSERT_TRUE(Put("other", "").ok());
    ASSERT_TRUE(Flush().ok());
    ASSERT_TRUE(Flush().ok());  // After it, the engine's thread holds no lock of the item cache.
  }
  bool IsAnsweredAtOnce(const std::string& key) {
    bool answered = false;
    engine_->Get(key, [&](const auto&) { answered = true; });
    const bool at_once = answered;
    executor_.RunUntil([&] { return answered; });
    return at_once;
  }
  size_t CountRows(KeyRange range, size_t limit_rows) {
    const auto scan = [&](auto done) { engine_->Scan(range, {.limit_rows = limit_rows}, done); };
    return Await<absl::StatusOr<ScanResult>>(scan).value().rows.size();
  }
  size_t CountFiles() {
    return std::ranges::count_if(fs::directory_iterator(path()), [](const auto& file) {
      return file.path().extension() == ".sst";
    });
  }
};

TEST_F(ItemReadsTest, AnItemThatWasWrittenOutIsReadWithoutItsFile) {
  ASSERT_TRUE(Open(AsksTheDisk()).ok());
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(Put(Item(i), std::string(1000, 'v')).ok());
  LeaveTheWriteTable();
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(IsAnsweredAtOnce(Item(i))) << i;
}

TEST_F(ItemReadsTest, ALateAnswerFromTheDiskDoesNotBringBackAnOldValue) {
  ASSERT_TRUE(Open().ok());
  ASSERT_TRUE(Put(Item(1), "old").ok());
  ASSERT_TRUE(Flush().ok());
  ASSERT_TRUE(Open(AsksTheDisk()).ok());
  engine_->Get(Item(1), [](const auto&) {});
  WriteBatch batch;
  batch.Put(Item(1), "new");
  engine_->Write(std::move(batch), [](const absl::Status& status) { EXPECT_TRUE(status.ok()); });
  engine_->Flush([](const absl::Status&) {});
  while (CountFiles() < 2) std::this_thread::yield();  // The Get's answer waits meanwhile.
  LeaveTheWriteTable();
  EXPECT_EQ(*Get(Item(1)), "new");
}

TEST_F(ItemReadsTest, NorDoesAnAnswerThatComesAfterTheNewValueHasLeftTheWriteTable) {
  ASSERT_TRUE(Open().ok());
  ASSERT_TRUE(Put(Item(1), "old").ok());
  ASSERT_TRUE(Flush().ok());
  ASSERT_TRUE(Open(AsksTheDisk()).ok());
  executor_.RunPosted();
  std::optional<std::string> late;
  engine_->Get(Item(1), [&late](const auto& row) { late = *row; });
  std::vector<Task> held = executor_.Hold();
  ASSERT_TRUE(Put(Item(1), "new").ok());
  LeaveTheWriteTable();
  for (Task& task : held) task();
  ASSERT_EQ(late, "old");
  EXPECT_EQ(*Get(Item(1)), "new");
}

// Calls `before` on the engine's thread, when RocksDB is about to take in a file.
struct WatchedIngests : rocksdb::FileSystemWrapper {
  WatchedIngests() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "WatchedIngests"; }
  rocksdb::IOStatus LinkFile(const std::string& from, const std::string& to,
                             const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
    if (before) std::exchange(before, nullptr)();
    return FileSystemWrapper::LinkFile(from, to, options, debug);
  }
  std::function<void()> before;
};

TEST_F(ItemReadsTest, AGetDuringAnInstallLeavesNoOldValueBehind) {
  const auto files = std::make_shared<WatchedIngests>();
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);
  ASSERT_TRUE(Open({.table_install_bytes = 0, .env = env.get()}).ok());
  ASSERT_TRUE(Put(Item(1), "old").ok());
  LeaveTheWriteTable();
  std::optional<std::string> meanwhile;
  std::promise<void> read;
  files->before = [&] {
    executor_.Post([&] {
      engine_->Get(Item(1), [&](const auto& row) {
        meanwhile = *row;
        read.set_value();
      });
    });
    read.get_future().wait();
  };
  auto install = engine_->NewInstall({{Item(0), Item(2)}});
  EXPECT_TRUE(Await<absl::Status>([&](auto done) { install->Add({{Item(1), "new"}}, done); }).ok());
  EXPECT_TRUE(Await<absl::Status>([&](auto done) { install->Commit(done); }).ok());
  EXPECT_EQ(meanwhile, "old");
  EXPECT_EQ(*Get(Item(1)), "new");
  install.reset();
  engine_.reset();  // It uses `env`.
}

TEST_F(ItemReadsTest, AQueryFillsTheBlockCacheAndAWalkDoesNot) {
  ASSERT_TRUE(Open().ok());
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Put(Item(i), std::string(5000, 'v')).ok());
  ASSERT_TRUE(Flush().ok());
  ASSERT_TRUE(Open(AsksTheDisk()).ok());
  EXPECT_EQ(CountRows({Item(0), Item(10)}, 64), 10u);
  EXPECT_FALSE(IsAnsweredAtOnce(Item(3)));
  EXPECT_EQ(CountRows({Item(6, "a"), Item(6, "z")}, 1000), 1u);
  EXPECT_TRUE(IsAnsweredAtOnce(Item(6)));
}

TEST_F(ItemReadsTest, AQuerySkipsGenerationsWithoutItsPartitionButNotTheirDeletions) {
  constexpr int kFiles = 5, kPartitions = 50;
  constexpr size_t kItemBytes = 20'000;
  ASSERT_TRUE(Open({.block_cache_bytes = 0}).ok());
  for (int file = 0; file < kFiles; ++file) {
    for (int i = file; i < kPartitions; i += kFiles) {
      ASSERT_TRUE(Put(Item(i), std::string(kItemBytes, 'v')).ok());
    }
    ASSERT_TRUE(Flush().ok());
  }
  WriteBatch batch;
  batch.DeleteRange({Item(19, "z"), Item(21, "a")});
  batch.Delete(Item(30));
  ASSERT_TRUE(Await<absl::Status>([&](auto done) { engine_->Write(batch, done); }).ok());
  ASSERT_TRUE(Flush().ok());
  const uint64_t before = BytesReadByThisProcess();
  for (int i = 0; i < kPartitions; ++i) {
    EXPECT_EQ(CountRows({Item(i, "a"), Item(i, "z")}, 10), i == 20 || i == 30 ? 0u : 1u) << i;
  }
  EXPECT_LT(BytesReadByThisProcess() - before, 3 * kPartitions * kItemBytes);
}

class CachedQueryTest : public ItemReadsTest {
 protected:
  // Leaves "old" in a file, and no generation in memory that views would read.
  void Start(RocksOptions options = {}) {
    ASSERT_TRUE(Open(options).ok());
    ASSERT_TRUE(Put(Item(1), "old").ok());
    LeaveTheWriteTable();
  }
  // Sets `values` to those of the partition, joined.
  void BeginQuery(std::optional<std::string>& values, ScanOptions options = {}) {
    engine_->Scan({Item(1, "a"), Item(1, "z")}, std::move(options), [&values](const auto& found) {
      values.emplace();
      for (const auto& [key, value] : found.value().rows) *values += value + ";";
    });
  }
  std::string Query(ScanOptions options = {}) {
    std::optional<std::string> values;
    BeginQuery(values, std::move(options));
    at_once_ = values.has_value();
    executor_.RunUntil([&] { return values.has_value(); });
    return *values;
  }

  bool at_once_ = false;  // The last Query needed no other thread.
};

TEST_F(CachedQueryTest, ARepeatedQueryNeedsNoThreadAndSeesLaterWrites) {
  Start();
  EXPECT_EQ(Query(), "old;");
  EXPECT_FALSE(at_once_);
  ASSERT_TRUE(Put(Item(1, "b"), "b").ok());
  EXPECT_EQ(Query(), "b;old;");
  EXPECT_EQ(Query({.reverse = true}), "old;b;");
  WriteBatch batch;
  batch.DeleteRange({Item(1, "c"), Item(2)});
  ASSERT_TRUE(Await<absl::Status>([&](auto done) { engine_->Write(batch, done); }).ok());
  EXPECT_EQ(Query(), "b;");
  ASSERT_TRUE(Put(Item(1), "new").ok());
  EXPECT_EQ(Query(), "b;new;");
  EXPECT_TRUE(at_once_);
  EXPECT_EQ(Query({.limit_rows = 1}), "b;");
  EXPECT_FALSE(at_once_) << "a caller that scans on must not keep the executor";
  LeaveTheWriteTable();
  EXPECT_EQ(Query(), "b;new;");
}

TEST_F(CachedQueryTest, APartOfTheRangeAnswersNoLongerQueryAndLargeRowsAreNotKept) {
  Start();
  for (const char* sort_key : {"l", "m"}) ASSERT_TRUE(Put(Item(1, sort_key), sort_key).ok());
  LeaveTheWriteTable();
  EXPECT_EQ(Query({.limit_rows = 1}), "old;");
  EXPECT_EQ(Query(), "old;l;m;");
  ASSERT_TRUE(Put(Item(1, "m"), std::string(17'000, 'v')).ok());
  LeaveTheWriteTable();
  EXPECT_EQ(Query(), Query());
  EXPECT_FALSE(at_once_);
}

TEST_F(CachedQueryTest, AQueryThatStopsAtItsLimitNeedsNoThreadTheNextTime) {
  Start();
  for (const char* sort_key : {"l", "m", "n"}) ASSERT_TRUE(Put(Item(1, sort_key), sort_key).ok());
  LeaveTheWriteTable();
  EXPECT_EQ(Query({.limit_rows = 2}), "old;l;");
  std::optional<std::string> values;
  BeginQuery(values, {.limit_rows = 2});
  std::optional<std::string> before_any_thread;
  executor_.Post([&] { before_any_thread = values.value_or("nothing yet"); });
  executor_.RunUntil([&] { return values.has_value() && before_any_thread.has_value(); });
  EXPECT_EQ(before_any_thread, "old;l;");
  EXPECT_EQ(Query({.reverse = true, .limit_rows = 1}), "n;");
}

TEST_F(CachedQueryTest, TheRowsThatAQueueHasLostAreSteppedOverOnlyOnce) {
  Start();
  const View before = engine_->Pin();
  WriteBatch batch;
  for (int i = 0; i < 10'000; ++i) batch.Delete(Item(1, "b" + std::to_string(i)));
  batch.Delete(Item(1));
  ASSERT_TRUE(Await<absl::Status>([&](auto done) { engine_->Write(batch, done); }).ok());
  EXPECT_EQ(Query({.limit_rows = 1}), "");
  EXPECT_FALSE(at_once_);
  EXPECT_EQ(Query({.limit_rows = 1}), "");
  EXPECT_TRUE(at_once_);
  EXPECT_EQ(Query({.view = before}), "old;");
  ASSERT_TRUE(Put(Item(1, "b5"), "again").ok());
  EXPECT_EQ(Query(), "again;");
  EXPECT_EQ(Query({.reverse = true}), "again;");
}

TEST_F(CachedQueryTest, AnOldViewAndANewOneDoNotShareRows) {
  Start();
  const View old = engine_->Pin();
  ASSERT_TRUE(Put(Item(1), "new").ok());
  ASSERT_TRUE(Put(Item(1, "l"), "added").ok());
  const size_t files = CountFiles();
  engine_->Flush([](const absl::Status&) {});
  // RocksDB takes the generation in, but the engine does not hear of it yet.
  std::vector<Task> held;
  while (CountFiles() == files || held.size() < 2) {
    std::ranges::move(executor_.Hold(), std::back_inserter(held));
  }
  EXPECT_EQ(Query(), "new;added;");
  EXPECT_EQ(Query({.view = old}), "old;");
  for (Task& task : held) task();
  LeaveTheWriteTable();
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(Query({.view = old}), "old;");
    EXPECT_EQ(Query(), "new;added;");
  }
}

TEST_F(CachedQueryTest, AQueryDuringAnInstallLeavesNoOldRowsBehind) {
  const auto files = std::make_shared<WatchedIngests>();
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);
  Start({.table_install_bytes = 0, .env = env.get()});
  EXPECT_EQ(Query(), "old;");
  std::promise<void> read;
  files->before = [&] {
    executor_.Post([&] {
      EXPECT_EQ(Query(), "old;");
      EXPECT_EQ(Query(), "old;");
      EXPECT_FALSE(at_once_);
      read.set_value();
    });
    read.get_future().wait();
  };
  auto install = engine_->NewInstall({{Item(0), Item(2)}});
  EXPECT_TRUE(Await<absl::Status>([&](auto done) { install->Add({{Item(1), "new"}}, done); }).ok());
  EXPECT_TRUE(Await<absl::Status>([&](auto done) { install->Commit(done); }).ok());
  EXPECT_EQ(Query(), "new;");
  install.reset();
  engine_.reset();  // It uses `env`.
}

// As earlier versions wrote it: levels of fixed sizes, and other checksums.
TEST_F(RocksEngineTest, AStoreOfBeforeOpensWhole) {
  constexpr int kFiles = 12, kKeys = 2000;
  const auto key = [](int i) { return "key" + std::to_string(100'000 + i); };
  const auto value = [](int file, int i) { return std::to_string(file * kKeys + i); };
  rocksdb::Options old;
  old.create_if_missing = true;
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(OpenRocksDb(old, path(), db).ok());
  std::map<std::string, std::string> expected;
  for (int file = 0; file < kFiles; ++file) {
    const std::string name = directory_.path() + "/file";
    rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), old);
    ASSERT_TRUE(writer.Open(name).ok());
    for (int i = file; i < kKeys; i += file + 1) {
      expected[key(i)] = value(file, i);
      ASSERT_TRUE(writer.Put(key(i), value(file, i)).ok());
    }
    ASSERT_TRUE(writer.Finish().ok());
    rocksdb::IngestExternalFileOptions move;
    move.move_files = true;
    ASSERT_TRUE(db->IngestExternalFile({name}, move).ok());
  }
  db.reset();
  const auto expect_all = [&] {
    for (const auto& [name, text] : expected) ASSERT_EQ(*Get(name), text) << name;
  };
  ASSERT_TRUE(Open({.memtable_bytes = 64u << 10}).ok());
  expect_all();
  for (int i = 0; i < 30'000; ++i) {  // Enough for compactions of what was there.
    const std::string name = key(i % (2 * kKeys));
    expected[name] = std::string(100, static_cast<char>('a' + i % 26));
    const absl::Status put = Put(name, expected[name]);
    ASSERT_TRUE(put.ok() || (Flush().ok() && Put(name, expected[name]).ok()));
  }
  expect_all();
  ASSERT_TRUE(Flush().ok());
  ASSERT_TRUE(Open().ok());
  expect_all();
}

// In the write-back table, in the block cache, on the disk, nowhere: a MultiGet that finds the
// first few in memory goes on from there.
TEST_F(RocksEngineTest, AMultiGetFindsEachValueWhereverItIs) {
  constexpr int kKeys = 200;
  const auto key = [](int i) { return "key" + std::to_string(1000 + i); };
  const auto value = [](int i) { return std::string(4096, static_cast<char>('a' + i % 26)); };
  ASSERT_TRUE(Open().ok());
  const auto write = [&](WriteBatch batch) {
    const auto call = [&](auto done) { engine_->Write(std::move(batch), std::move(done)); };
    ASSERT_TRUE(Await<absl::Status>(call).ok());
  };
  WriteBatch stored;
  for (int i = 0; i < kKeys; ++i) stored.Put(key(i), value(i));
  write(std::move(stored));
  ASSERT_TRUE(Flush().ok());
  ASSERT_TRUE(Open().ok());
  WriteBatch newer;
  for (int i = 0; i < kKeys; i += 10) newer.Put(key(i), "newer");
  for (int i = 5; i < kKeys; i += 10) newer.Delete(key(i));
  write(std::move(newer));
  for (int i = 0; i < kKeys / 2; ++i) ASSERT_TRUE(Get(key(i)).ok());  // Cached from now on.

  std::vector<std::string> keys;
  for (int i = 0; i < kKeys; ++i) keys.insert(keys.end(), {key(i), key(i) + "-not"});
  const auto many = Await<absl::StatusOr<std::vector<std::optional<std::string>>>>(
      [&](auto done) { engine_->MultiGet(keys, std::move(done)); });
  ASSERT_TRUE(many.ok()) << many.status();
  ASSERT_EQ(many->size(), keys.size());
  for (int i = 0; i < kKeys; ++i) {
    const std::optional<std::string> expected = i % 10 == 0   ? std::optional<std::string>("newer")
                                                : i % 10 == 5 ? std::nullopt
                                                              : std::optional(value(i));
    EXPECT_EQ((*many)[2 * i], expected) << i;
    EXPECT_EQ((*many)[2 * i + 1], std::nullopt) << i;
  }
}

TEST_F(RocksEngineTest, DamagedTableIsDataLossWithItsNameOnRead) {
  ASSERT_TRUE(Open().ok());
  FillAndFlush();
  engine_.reset();
  const fs::path table = FileNamed(".sst");
  Damage(table, 50'000, 60'000);
  ASSERT_TRUE(Open().ok());
  int lost = 0;
  for (int i = 0; i < 1000; ++i) {
    const auto value = Get("key" + std::to_string(i));
    if (value.ok()) {
      EXPECT_TRUE(value->has_value());
      continue;
    }
    ++lost;
    EXPECT_TRUE(absl::IsDataLoss(value.status())) << value.status();
    EXPECT_NE(std::string(value.status().message()).find(table.filename().string()),
              std::string::npos)
        << value.status();
  }
  EXPECT_GT(lost, 10);
  EXPECT_LT(lost, 500);
  const auto scanned = Await<absl::StatusOr<ScanResult>>([&](auto done) {
    engine_->Scan({"key", "kez"}, {.limit_rows = 5000}, std::move(done));
  });
  EXPECT_TRUE(absl::IsDataLoss(scanned.status())) << scanned.status();
  const auto many = Await<absl::StatusOr<std::vector<std::optional<std::string>>>>([&](auto done) {
    std::vector<std::string> keys;
    for (int i = 0; i < 1000; ++i) keys.push_back("key" + std::to_string(i));
    engine_->MultiGet(std::move(keys), std::move(done));
  });
  EXPECT_TRUE(absl::IsDataLoss(many.status())) << many.status();
}

// Four files in one level, with 100 rows each. Each ends with a deleted range.
class RocksLevelTest : public RocksEngineTest {
 protected:
  void SetUp() override {
    ASSERT_TRUE(Open({.table_install_bytes = 0}).ok());
    for (const std::string range : {"a", "b", "c", "d"}) {
      std::vector<KeyValue> rows;
      for (int i = 100; i < 200; ++i) rows.emplace_back(range + std::to_string(i), "value");
      ASSERT_TRUE(Install({{range, range + "z"}}, rows).ok());
    }
    engine_.reset();
    for (const auto& file : fs::directory_iterator(path())) {
      if (file.path().extension() == ".sst") tables_.push_back(file.path());
    }
    std::sort(tables_.begin(), tables_.end());
    ASSERT_EQ(tables_.size(), 4u);
  }
  absl::Status Install(std::vector<KeyRange> ranges, const std::vector<KeyValue>& rows) {
    const auto install = engine_->NewInstall(std::move(ranges));
    const auto added = Await<absl::Status>([&](auto done) { install->Add(rows, std::move(done)); });
    if (!added.ok()) return added;
    return Await<absl::Status>([&](auto done) { install->Commit(std::move(done)); });
  }
  absl::StatusOr<ScanResult> Scan(const KeyRange& range, const ScanOptions& options = {}) {
    return Await<absl::StatusOr<ScanResult>>(
        [&](auto done) { engine_->Scan(range, options, std::move(done)); });
  }
  // Damages the file's first block, or mends it again.
  void FlipAndOpen(size_t table) {
    engine_.reset();
    if (fs::exists(tables_[table])) Damage(tables_[table], 10, 11);
    ASSERT_TRUE(Open({.table_install_bytes = 0}).ok());
  }

  std::vector<fs::path> tables_;
};

// RocksDB's own iterator says OK there, and leaves out what follows.
TEST_F(RocksLevelTest, AScanThatCannotReadTheNextFileIsDataLoss) {
  FlipAndOpen(2);
  const auto between = [](std::string_view key) { return std::string(key) + "5"; };
  EXPECT_TRUE(absl::IsDataLoss(Scan({"a", "e"}).status())) << "as it goes on";
  EXPECT_TRUE(absl::IsDataLoss(Scan({"a", "e"}, {.skip_to = between}).status())) << "skipping";
  EXPECT_TRUE(absl::IsDataLoss(Scan({"b5", "e"}).status())) << "as it begins";
  EXPECT_EQ(Scan({"a", "c"})->rows.size(), 200u) << "what is sound is read";
  EXPECT_EQ(Scan({"d", "e"})->rows.size(), 100u) << "what is sound is read";
  FlipAndOpen(2);
  FlipAndOpen(0);
  EXPECT_TRUE(absl::IsDataLoss(Scan({"a", "e"}, {.reverse = true}).status())) << "backwards";
}

TEST_F(RocksLevelTest, AnInstallKeepsNoOldRowBehindAFileThatCannotBeRead) {
  FlipAndOpen(2);
  ASSERT_TRUE(Install({{"b5", "e"}, {"x", "y"}}, {{"x1", "new"}}).ok());
  EXPECT_EQ(*Get("d100"), std::nullopt);
  EXPECT_EQ(*Get("x1"), "new");
}

TEST_F(RocksLevelTest, ACompactionThatCannotReadTheNextFileLosesNoRow) {
  FlipAndOpen(2);
  for (const char* key : {"a", "d9"}) ASSERT_TRUE(Put(key, "later").ok());
  const auto status = Await<absl::Status>([&](auto done) { engine_->Scrub(std::move(done)); });
  EXPECT_TRUE(absl::IsDataLoss(status)) << status;
  FlipAndOpen(2);
  EXPECT_EQ(Scan({"a1", "d2"})->rows.size(), 400u);
}

TEST_F(RocksEngineTest, DamagedManifestIsRefusedAtOpen) {
  ASSERT_TRUE(Open().ok());
  FillAndFlush();
  engine_.reset();
  const fs::path manifest = FileNamed("MANIFEST");
  Damage(manifest, 10, fs::file_size(manifest) - 10);
  const absl::Status status = Open();
  EXPECT_TRUE(absl::IsDataLoss(status)) << status;
  EXPECT_NE(std::string(status.message()).find(path()), std::string::npos) << status;
}

TEST_F(RocksEngineTest, MissingTableIsRefusedAtOpen) {
  ASSERT_TRUE(Open().ok());
  FillAndFlush();
  engine_.reset();
  const fs::path table = FileNamed(".sst");
  fs::remove(table);
  const absl::Status status = Open();
  EXPECT_TRUE(absl::IsDataLoss(status)) << status;
  EXPECT_NE(std::string(status.message()).find(table.stem().string()), std::string::npos) << status;
}

TEST_F(RocksEngineTest, LeftoversOfAnInstallAreRemovedAtOpen) {
  ASSERT_TRUE(Open().ok());
  ASSERT_TRUE(Put("b", "old").ok());
  ASSERT_TRUE(Flush().ok());
  engine_.reset();
  fs::create_directories(path() + "/install/0");
  std::ofstream(path() + "/install/0/0.sst") << "half a file";
  ASSERT_TRUE(Open().ok());
  EXPECT_FALSE(fs::exists(path() + "/install"));
  EXPECT_EQ(**Get("b"), "old");
}

TEST_F(RocksEngineTest, FinishedInstallLeavesNoFiles) {
  ASSERT_TRUE(Open({.table_install_bytes = 0}).ok());
  auto install = engine_->NewInstall({{"a", "c"}});
  auto step = [&](auto call) { return Await<absl::Status>(call); };
  ASSERT_TRUE(step([&](auto done) { install->Add({{"b", "x"}}, std::move(done)); }).ok());
  EXPECT_TRUE(fs::exists(path() + "/install/0"));
  ASSERT_TRUE(step([&](auto done) { install->Commit(std::move(done)); }).ok());
  install.reset();
  ASSERT_TRUE(Flush().ok()) << "behind the removal";
  EXPECT_FALSE(fs::exists(path() + "/install/0"));
}

TEST_F(RocksEngineTest, InstallOfManyFiles) {
  ASSERT_TRUE(Open().ok());
  ASSERT_TRUE(Put("key", "old").ok());
  auto install = engine_->NewInstall({{"a", "z"}});
  auto step = [&](auto call) { return Await<absl::Status>(call); };
  uint32_t x = 1;
  constexpr int kChunks = 150;  // Of about 1 MiB: several files.
  for (int chunk = 0; chunk < kChunks; ++chunk) {
    std::vector<KeyValue> rows;
    for (int i = 0; i < 16; ++i) {
      char key[32];
      std::snprintf(key, sizeof(key), "r%06d", chunk * 16 + i);
      std::string value;
      while (value.size() < 65536)
        value.push_back(static_cast<char>((x = x * 1664525 + 1013904223) >> 24));
      rows.emplace_back(key, std::move(value));
    }
    ASSERT_TRUE(step([&](auto done) { install->Add(std::move(rows), std::move(done)); }).ok());
  }
  size_t files = 0;
  for ([[maybe_unused]] const auto& file : fs::directory_iterator(path() + "/install/0")) ++files;
  EXPECT_GE(files, 2u);
  ASSERT_TRUE(step([&](auto done) { install->Commit(std::move(done)); }).ok());
  install.reset();
  ASSERT_TRUE(Open().ok());
  EXPECT_FALSE((*Get("key")).has_value());
  EXPECT_TRUE((*Get("r000000")).has_value());
  EXPECT_TRUE((*Get("r002399")).has_value());
}

// A cluster of a thousand groups installs a thousand tiny snapshots on each new
// node. Each must not cost files and syncs of its own.
TEST_F(RocksEngineTest, SmallInstallsAtOnceShareTheirWriteOuts) {
  constexpr int kInstalls = 200;
  ASSERT_TRUE(Open().ok());
  int committed = 0;
  std::vector<std::unique_ptr<Installer>> installs;
  for (raft::GroupId group = 1; group <= kInstalls; ++group) {
    installs.push_back(engine_->NewInstall(Ranges(group, {.empty = true}, {})));
    Installer* install = installs.back().get();
    std::vector<KeyValue> rows{{AppliedKey(group), EncodeAppliedRow({.index = 7, .term = 1})}};
    std::optional<absl::Status> added;
    install->Add(std::move(rows), [&added](absl::Status status) { added = std::move(status); });
    executor_.RunUntil([&] { return added.has_value(); });
    ASSERT_EQ(added, absl::OkStatus());
  }
  for (const auto& install : installs) {  // In one turn, so that no write-out ends in between.
    install->Commit([&committed](absl::Status status) {
      ASSERT_TRUE(status.ok()) << status;
      ++committed;
    });
  }
  executor_.RunUntil([&] { return committed == kInstalls; });
  size_t files = 0;
  for (const auto& file : fs::directory_iterator(path()))
    files += file.path().extension() == ".sst";
  EXPECT_GE(files, 1u);
  EXPECT_LE(files, 4u);
  installs.clear();
  ASSERT_TRUE(Open().ok()) << "a crash";
  for (raft::GroupId group = 1; group <= kInstalls; ++group) {
    ASSERT_TRUE((*Get(AppliedKey(group))).has_value()) << group;
  }
}

TEST_F(RocksEngineTest, OneProcessAtATime) {
  ASSERT_TRUE(Open().ok());
  EXPECT_FALSE(OpenRocksEngine(path(), {}, &executor_).ok());
}

// Tiny generations fill faster than they can be written out.
TEST_F(RocksEngineTest, StalledWritesAreRefusedAndGoOnWhenToldSo) {
  ASSERT_TRUE(Open({.memtable_bytes = 64u << 10}).ok());
  int stalls = 0;
  int written = 0;
  for (; stalls < 3; ++written) {
    const std::string key = "key" + std::to_string(written);
    absl::Status status = Put(key, std::string(4000, 'v'));
    while (absl::IsUnavailable(status)) {
      ++stalls;
      EXPECT_EQ(*Get(key), std::nullopt) << "nothing of it was taken";
      bool writable = false;
      engine_->WhenWritable([&] { writable = true; });
      executor_.RunUntil([&] { return writable; });
      status = Put(key, std::string(4000, 'v'));
    }
    ASSERT_TRUE(status.ok()) << status;
  }
  for (int i = 0; i < written; ++i) {
    ASSERT_TRUE((*Get("key" + std::to_string(i))).has_value()) << i;
  }
}

// Also for a generation that was frozen because it was full.
TEST_F(RocksEngineTest, ListenerFollowsWriteOuts) {
  ASSERT_TRUE(Open({.memtable_bytes = 64u << 10}).ok());
  raft::Index told = 0;
  engine_->SetPersistedListener([&](raft::GroupId group, raft::Index index) {
    EXPECT_EQ(group, 3u);
    EXPECT_GE(index, told);
    told = index;
  });
  raft::Index index = 0;
  while (told == 0) {
    WriteBatch batch;
    batch.Put("key" + std::to_string(index), std::string(2000, 'v'));
    batch.Put(AppliedKey(3), EncodeAppliedRow({.index = ++index}));
    engine_->Write(batch, [&](absl::Status status) {
      if (!status.ok()) --index;
    });
    executor_.RunPosted();
  }
  EXPECT_LE(told, index);
  const raft::Index before_crash = told;
  ASSERT_TRUE(Open().ok());
  EXPECT_GE(DecodeAppliedRow(**Get(AppliedKey(3)))->index, before_crash);
}

// The node must learn of the failure, also if it waits for WhenWritable.
TEST_F(RocksEngineTest, AFailedWriteOutIsToldToWritersThatWait) {
  ASSERT_TRUE(Open({.memtable_bytes = 16u << 10}).ok());
  std::ofstream(path() + "/install") << "in the way of the directory";
  raft::Index told = 0;
  engine_->SetPersistedListener([&](raft::GroupId, raft::Index index) { told = index; });
  absl::Status status;
  for (int i = 1; status.ok() && i < 1000; ++i) {
    WriteBatch batch;
    batch.Put("key" + std::to_string(i), std::string(2000, 'v'));
    batch.Put(AppliedKey(3), EncodeAppliedRow({.index = static_cast<raft::Index>(i)}));
    status = Await<absl::Status>([&](auto done) { engine_->Write(batch, std::move(done)); });
  }
  ASSERT_TRUE(absl::IsUnavailable(status)) << status << ": refused before any answer was posted";
  bool writable = false;
  engine_->WhenWritable([&] { writable = true; });
  executor_.RunUntil([&] { return writable; });
  status = Put("key", "value");
  EXPECT_TRUE(absl::IsAborted(status)) << status;
  EXPECT_EQ(Flush(), status);
  EXPECT_EQ(told, 0u) << "nothing became durable";
  EXPECT_TRUE((*Get("key1")).has_value()) << "reads go on";
  engine_.reset();
  fs::remove(path() + "/install");
  ASSERT_TRUE(Open().ok());
  EXPECT_EQ(*Get("key1"), std::nullopt);
}

// The applied index in a later generation covers the lost one, too.
TEST_F(RocksEngineTest, NothingIsWrittenOutAfterAGenerationThatFailed) {
  ASSERT_TRUE(Open({.memtable_bytes = 16u << 10}).ok());
  fs::create_directories(path() + "/install/0/generation.sst");  // In the way of the first alone.
  absl::Status status;
  for (int i = 1; status.ok() && i < 1000; ++i) {
    WriteBatch batch;
    batch.Put("key" + std::to_string(i), std::string(2000, 'v'));
    batch.Put(AppliedKey(3), EncodeAppliedRow({.index = static_cast<raft::Index>(i)}));
    status = Await<absl::Status>([&](auto done) { engine_->Write(batch, std::move(done)); });
  }
  ASSERT_TRUE(absl::IsUnavailable(status)) << status << ": two generations wait by now";
  EXPECT_TRUE(absl::IsAborted(Flush()));
  EXPECT_TRUE(absl::IsAborted(Flush())) << "as a node does that is being stopped";
  ASSERT_TRUE(Open().ok());
  EXPECT_EQ(*Get("key1"), std::nullopt);
  EXPECT_EQ(*Get(AppliedKey(3)), std::nullopt) << "applied through what is not there";
}

// Views keep what they see through freezes and write-outs.
TEST_F(RocksEngineTest, PinnedViewsSurviveGenerations) {
  ASSERT_TRUE(Open({.memtable_bytes = 8u << 10}).ok());
  std::vector<View> views;
  constexpr int kRounds = 40, kRows = 10;
  for (int round = 0; round < kRounds; ++round) {
    for (int i = 0; i < kRows; ++i) {
      const std::string key = "key" + std::to_string(i), value = std::to_string(round);
      while (!Put(key, value + std::string(300, '.')).ok()) {
        bool writable = false;
        engine_->WhenWritable([&] { writable = true; });
        executor_.RunUntil([&] { return writable; });
      }
    }
    views.push_back(engine_->Pin());
  }
  for (int round = kRounds - 1; round >= 0; --round) {
    for (const size_t limit : {size_t{100}, size_t{1000}}) {
      const auto seen = Await<absl::StatusOr<ScanResult>>([&](auto done) {
        engine_->Scan({"key", "kez"}, {.limit_rows = limit, .view = views[round]}, std::move(done));
      });
      ASSERT_TRUE(seen.ok()) << seen.status();
      ASSERT_EQ(seen->rows.size(), static_cast<size_t>(kRows));
      for (const auto& [key, value] : seen->rows) {
        ASSERT_EQ(value, std::to_string(round) + std::string(300, '.')) << key;
      }
    }
    views.pop_back();
  }
}

// Everything that a callback owns (a view, for instance) must be destroyed on the executor's
// thread, even if the engine's thread continues late after it has posted the answer.
TEST_F(RocksEngineTest, CallbacksEndOnTheExecutorsThread) {
  class SlowToReturn : public testing::ThreadExecutor {
   public:
    void Post(Task task) override {
      const bool elsewhere = std::this_thread::get_id() != home_;
      auto ran = std::make_shared<std::promise<void>>();
      std::future<void> over = ran->get_future();
      ThreadExecutor::Post([task = std::move(task), ran]() mutable {
        task();
        task = nullptr;
        ran->set_value();
      });
      if (elsewhere) over.wait_for(std::chrono::seconds(1));
    }

   private:
    const std::thread::id home_ = std::this_thread::get_id();
  };
  struct Held {
    explicit Held(std::thread::id* ended_on) : ended_on(ended_on) {}
    ~Held() { *ended_on = std::this_thread::get_id(); }
    std::thread::id* const ended_on;
  };
  ASSERT_TRUE(Open().ok());
  FillAndFlush();
  engine_.reset();
  SlowToReturn executor;
  auto engine = OpenRocksEngine(path(), AsksTheDisk(), &executor);
  ASSERT_TRUE(engine.ok()) << engine.status();
  const auto install = (*engine)->NewInstall({{"a", "b"}});
  const auto expect_ended_here = [&](const char* what, const auto& call) {
    std::thread::id ended_on;
    bool answered = false;
    call([&answered, held = std::make_unique<Held>(&ended_on)](const auto& answer) {
      EXPECT_TRUE(answer.ok());
      answered = true;
    });
    ASSERT_FALSE(answered) << what << " is answered by another thread";
    executor.RunUntil([&] { return answered; });
    EXPECT_EQ(ended_on, std::this_thread::get_id()) << what;
  };
  expect_ended_here("Get", [&](auto done) { (*engine)->Get("key1", std::move(done)); });
  expect_ended_here("MultiGet", [&](auto done) {
    (*engine)->MultiGet({"key500", "key999"}, std::move(done));
  });
  expect_ended_here("Scan", [&](auto done) { (*engine)->Scan({"a", "z"}, {}, std::move(done)); });
  expect_ended_here("Add", [&](auto done) {
    install->Add({{"a1", std::string(100'000, 'v')}}, std::move(done));
  });
  expect_ended_here("Commit", [&](auto done) { install->Commit(std::move(done)); });
}

TEST_F(RocksEngineTest, DestroyedWithReadsUnderWay) {
  ASSERT_TRUE(Open().ok());
  FillAndFlush();
  ASSERT_TRUE(Open(AsksTheDisk()).ok());
  int answered = 0;
  for (int i = 0; i < 500; ++i) {
    engine_->Get("key" + std::to_string(i), [&](auto) { ++answered; });
  }
  const int inline_answers = answered;
  engine_.reset();
  executor_.RunPosted();
  EXPECT_EQ(answered, inline_answers) << "nothing is answered by a dead engine";
}

}  // namespace
}  // namespace fastpath::storage
