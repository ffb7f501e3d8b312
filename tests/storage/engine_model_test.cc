// The engine on RocksDB against a std::map, with generations and caches so
// small that freezing, writing out and reading from the disk happen all the
// time, and with reads under way while writes go on. Every answer must be the
// state of one moment between its call and its completion. After a crash, the state
// must be a prefix of the writes that has at least what was reported as persisted.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "rocksdb/env.h"
#include "storage/engine.h"
#include "storage/keys.h"
#include "tests/support/effort.h"
#include "tests/support/sim_executor.h"
#include "tests/support/temp_directory.h"
#include "tests/support/thread_executor.h"

namespace fastpath::storage {
namespace {

using Map = std::map<std::string, std::string>;
using Values = std::vector<std::optional<std::string>>;

constexpr raft::GroupId kModelGroup = 1;
constexpr size_t kHistory = 400;  // States kept; more than are ever unpersisted here.

// Items of one table. A letter is a partition.
std::string ModelKey(char letter, std::string_view rest = {}) {
  return DataKey(1, static_cast<uint64_t>(letter) << 56, rest, {});
}

ScanResult Expected(const Map& rows, const KeyRange& range, const ScanOptions& options) {
  ScanResult result;
  if (range.begin >= range.end) return result;
  std::vector<KeyValue> inside(rows.lower_bound(range.begin), rows.lower_bound(range.end));
  if (options.reverse) std::reverse(inside.begin(), inside.end());
  size_t bytes = 0;
  std::string wanted_from;
  for (KeyValue& row : inside) {
    if (row.first < wanted_from) continue;
    const bool full = result.rows.size() >= options.limit_rows || bytes >= options.limit_bytes;
    if (full && !result.rows.empty()) {
      result.more = true;
      break;
    }
    bytes += row.first.size() + row.second.size();
    if (options.skip_to) wanted_from = options.skip_to(row.first);
    result.rows.push_back(std::move(row));
  }
  return result;
}

class ModelRun {
 public:
  // With `many_files` there are more rows, and the levels have many files each.
  ModelRun(uint64_t seed, bool many_files) : many_files_(many_files), random_(seed) {
    Open();
    for (int i = 0; many_files_ && i < 20; ++i) Write(/*changes=*/100);
  }

  void Step() {
    const uint64_t what = random_.Below(1000);
    if (what < 685) {
      Write();
    } else if (what < 700) {
      UseQueue();
    } else if (what < 730) {
      RepeatQuery();
    } else if (what < 800) {
      StartScan(SomeRange());
    } else if (what < 860) {
      StartMultiGet();
      for (int i = 0; i < 8; ++i) StartGet();
    } else if (what < 900) {
      pins_.emplace_back(engine_->Pin(), Now());
    } else if (what < 930) {
      if (!pins_.empty()) pins_.erase(pins_.begin() + random_.Below(pins_.size()));
    } else if (what < 960) {
      executor_.RunPosted();
    } else if (what < 964) {
      Scrub();
    } else if (what < 980) {
      Flush();
    } else if (what < 992) {
      Install();
    } else {
      Reopen();
    }
  }
  void Finish() {
    Scrub();
    const auto is_table = [](const auto& file) { return file.path().extension() == ".sst"; };
    const std::filesystem::directory_iterator files(directory_.path() + "/db");
    EXPECT_TRUE(!many_files_ || std::ranges::count_if(files, is_table) >= 8);
    Reopen();
  }

 private:
  // The state after `index` writes is history_[index].
  const Map& Now() const { return history_.rbegin()->second; }
  raft::Index index() const { return history_.rbegin()->first; }

  void Open() {
    RocksOptions options{.memtable_bytes = 6u << 10, .block_cache_bytes = 16u << 10};
    if (many_files_) options.compaction_bytes = 16 * options.memtable_bytes;
    if (random_.OneIn(2)) options.block_cache_bytes = 1u << 20;  // It takes a whole partition.
    if (random_.OneIn(2)) options.table_install_bytes = 0;
    if (random_.OneIn(2)) options.env = rocksdb::Env::Default();  // Ignores the page cache.
    if (random_.OneIn(2)) options.compactions = options.subcompactions = 4;
    auto engine = OpenRocksEngine(directory_.path() + "/db", options, &executor_);
    ASSERT_TRUE(engine.ok()) << engine.status();
    engine_ = *std::move(engine);
    engine_->SetPersistedListener([this](raft::GroupId group, raft::Index index) {
      EXPECT_EQ(group, kModelGroup);
      EXPECT_GE(index, told_);
      EXPECT_LE(index, this->index());
      told_ = index;
    });
  }

  void Reopen() {
    pins_.clear();
    engine_.reset();
    executor_.RunPosted();
    under_way_ = 0;
    Open();
    const auto row = Get(AppliedKey(kModelGroup));
    const raft::Index found = row ? DecodeAppliedRow(*row)->index : 0;
    ASSERT_GE(found, told_) << "told as persisted, and lost";
    told_ = found;  // A node reads it at its start, too.
    ASSERT_TRUE(history_.count(found));
    history_.erase(history_.upper_bound(found), history_.end());
    const ScanResult all = Scan({.limit_rows = 1u << 20});
    const Map rows(all.rows.begin(), all.rows.end());
    Map differing;
    std::ranges::set_symmetric_difference(rows, Now(), std::inserter(differing, differing.end()));
    ASSERT_EQ(differing, Map()) << "not a prefix of the writes: " << rows.size() << " rows for "
                                << Now().size() << " at write " << found;
  }

  template <typename Value, typename Call>
  Value Await(Call call) {
    std::optional<Value> value;
    call([&](Value v) { value = std::move(v); });
    executor_.RunUntil([&] { return value.has_value(); });
    return *std::move(value);
  }
  std::optional<std::string> Get(const std::string& key) {
    auto value = Await<absl::StatusOr<std::optional<std::string>>>(
        [&](auto done) { engine_->Get(key, std::move(done)); });
    EXPECT_TRUE(value.ok()) << value.status();
    return value.ok() ? *std::move(value) : std::nullopt;
  }
  ScanResult Scan(ScanOptions options) {
    auto result = Await<absl::StatusOr<ScanResult>>([&](auto done) {
      engine_->Scan({ModelKey('a'), ModelKey('z')}, options, std::move(done));
    });
    EXPECT_TRUE(result.ok()) << result.status();
    return result.ok() ? *std::move(result) : ScanResult();
  }
  void Settle() {
    executor_.RunUntil([&] { return under_way_ == 0; });
  }

  char Letter() { return static_cast<char>('a' + random_.Below(16)); }
  std::string Key() {
    const char letter = Letter();
    return ModelKey(letter, std::to_string(random_.Below(many_files_ ? 80 : 8)));
  }

  // After a row past some digit, to the next letter or one further on.
  std::function<std::string(std::string_view)> SomeSkip() {
    const char digit = static_cast<char>('0' + random_.Below(8));
    const int letters = 1 + static_cast<int>(random_.Below(4));
    return [=](std::string_view key) {
      if (key.back() < digit) return std::string();
      return ModelKey(static_cast<char>((ParseDataKey(key)->hash >> 56) + letters));
    };
  }

  void Write(uint64_t changes = 6) {
    Map next = Now();
    WriteBatch batch;
    for (uint64_t i = random_.Below(5); i < changes; ++i) Add(batch, next);
    Write(batch, std::move(next));
  }

  // Puts or deletes the rows with these numbers.
  void WriteRows(char letter, uint64_t first, uint64_t count, bool put) {
    Map next = Now();
    WriteBatch batch;
    for (uint64_t number = first; number < first + count; ++number) {
      const std::string key = ModelKey(letter, std::to_string(1000 + number));
      next.erase(key);
      if (put) next[key] = "job";
      put ? batch.Put(key, "job") : batch.Delete(key);
    }
    Write(batch, std::move(next));
  }

  // Queries remember the deleted rows at both ends of a queue. Rows return there, also during
  // scans.
  void UseQueue() {
    const char letter = random_.OneIn(2) ? 'c' : 'm';  // Installs replace the first.
    const KeyRange range{ModelKey(letter, "10"), ModelKey(letter, "2")};
    WriteRows(letter, 0, 200, /*put=*/true);
    for (uint64_t taken = 0; taken < 100; taken += 20) {
      if (random_.OneIn(3)) pins_.emplace_back(engine_->Pin(), Now());
      if (random_.OneIn(6)) Flush();
      WriteRows(letter, taken, 20, /*put=*/false);
      WriteRows(letter, 180 - taken, 20, /*put=*/false);
      for (int i = 0; i < 6; ++i) {
        StartScan(range);
        if (random_.OneIn(6)) WriteRows(letter, random_.Below(200), 1, /*put=*/true);
        Settle();
      }
    }
    if (random_.OneIn(3)) Install();
    for (int i = 0; i < 4; ++i) StartScan(range);
  }

  void Write(WriteBatch& batch, Map next) {
    const raft::Index to = index() + 1;
    batch.Put(AppliedKey(kModelGroup), EncodeAppliedRow({.index = to, .term = 1}));
    while (true) {
      const absl::Status status =
          Await<absl::Status>([&](auto done) { engine_->Write(batch, std::move(done)); });
      if (status.ok()) break;
      ASSERT_TRUE(absl::IsUnavailable(status)) << status;
      bool writable = false;
      engine_->WhenWritable([&] { writable = true; });
      executor_.RunUntil([&] { return writable; });
    }
    history_[to] = std::move(next);
    // Reads under way still compare with older states.
    if (history_.size() > kHistory && under_way_ == 0) history_.erase(history_.begin());
  }

  void Add(WriteBatch& batch, Map& next) {
    std::string key = Key();
    if (random_.OneIn(25)) {
      std::string end = many_files_ ? key + "9" : Key();
      if (key < end) next.erase(next.lower_bound(key), next.lower_bound(end));
      batch.DeleteRange({key, end});
    } else if (random_.OneIn(3)) {
      next.erase(key);
      batch.Delete(key);
    } else {
      std::string value(random_.Below(200), static_cast<char>('A' + random_.Below(26)));
      if (many_files_)
        std::ranges::generate(value, [&] { return static_cast<char>(random_.Next()); });
      const bool fresh = !next.contains(key);
      next[key] = value;
      fresh ? batch.PutNew(key, std::move(value)) : batch.Put(key, std::move(value));
    }
  }

  // Whether some state since `from` would answer `seen`.
  template <typename Matches>
  bool SomeMoment(raft::Index from, Matches matches) {
    for (auto at = history_.find(from); at != history_.end(); ++at) {
      if (matches(at->second)) return true;
    }
    return false;
  }

  KeyRange SomePartition() {
    const char letter = Letter();
    return {ModelKey(letter), ModelKey(letter, "9")};
  }
  KeyRange SomeRange() {
    if (random_.OneIn(3)) return SomePartition();
    if (random_.OneIn(3)) return {ModelKey('a'), ModelKey('z')};
    return {Key(), Key()};
  }

  // The engine caches a partition's rows, until the next generation is written out.
  void RepeatQuery() {
    const KeyRange range = SomePartition();
    for (int i = 0; i < 12; ++i) {
      StartScan(range);
      Settle();
      if (random_.OneIn(3)) Write();
    }
  }

  void StartScan(const KeyRange& range) {
    constexpr size_t kRows[] = {1, 3, 20, 200};
    constexpr size_t kBytes[] = {1, 300, 1u << 20};
    ScanOptions options{.reverse = random_.OneIn(2),
                        .limit_rows = kRows[random_.Below(4)],
                        .limit_bytes = kBytes[random_.Below(3)]};
    if (!options.reverse && random_.OneIn(3)) options.skip_to = SomeSkip();
    std::shared_ptr<const Map> pinned;
    if (!pins_.empty() && random_.OneIn(2)) {
      const auto& [view, rows] = pins_[random_.Below(pins_.size())];
      options.view = view;
      pinned = std::make_shared<const Map>(rows);
    }
    ++under_way_;
    engine_->Scan(range, options,
                  [this, range, options, pinned, from = index()](absl::StatusOr<ScanResult> got) {
                    --under_way_;
                    ASSERT_TRUE(got.ok()) << got.status();
                    const auto matches = [&](const Map& rows) {
                      const ScanResult want = Expected(rows, range, options);
                      return want.rows == got->rows && want.more == got->more;
                    };
                    EXPECT_TRUE(pinned ? matches(*pinned) : SomeMoment(from, matches))
                        << (pinned ? "pinned" : "unpinned") << " scan of " << options.limit_rows
                        << " rows, " << options.limit_bytes << " bytes, from write " << from
                        << " to " << index();
                  });
  }

  void StartGet() {
    const std::string key = Key();
    ++under_way_;
    engine_->Get(key, [this, key, from = index()](absl::StatusOr<std::optional<std::string>> got) {
      --under_way_;
      ASSERT_TRUE(got.ok()) << got.status();
      const auto matches = [&](const Map& rows) {
        return *got == (rows.contains(key) ? std::optional(rows.at(key)) : std::nullopt);
      };
      EXPECT_TRUE(SomeMoment(from, matches)) << "one from write " << from << " to " << index();
    });
  }

  void StartMultiGet() {
    std::vector<std::string> keys;
    for (uint64_t i = random_.Below(8); i <= 8; ++i) keys.push_back(Key());
    ++under_way_;
    engine_->MultiGet(keys, [this, keys, from = index()](absl::StatusOr<Values> got) {
      --under_way_;
      ASSERT_TRUE(got.ok()) << got.status();
      EXPECT_TRUE(SomeMoment(
          from,
          [&](const Map& rows) {
            for (size_t i = 0; i < keys.size(); ++i) {
              const auto row = rows.find(keys[i]);
              if ((*got)[i] != (row == rows.end() ? std::nullopt : std::optional(row->second))) {
                return false;
              }
            }
            return true;
          }))
          << "many from write " << from << " to " << index();
    });
  }

  void Flush() {
    const raft::Index before = index();
    const auto status = Await<absl::Status>([&](auto done) { engine_->Flush(std::move(done)); });
    ASSERT_TRUE(status.ok()) << status;
    EXPECT_EQ(told_, before) << "told by the time it is done";
  }

  void Scrub() {
    Settle();
    pins_.clear();
    const auto status = Await<absl::Status>([&](auto done) { engine_->Scrub(std::move(done)); });
    ASSERT_TRUE(status.ok()) << status;
  }

  // The group does nothing while its rows are replaced, here as in a node.
  void Install() {
    Settle();
    const std::vector<KeyRange> ranges{{ModelKey('c'), ModelKey('f')},
                                       {ModelKey('h'), ModelKey('k')}};
    auto install = engine_->NewInstall(ranges);
    const std::vector<KeyValue> rows{{ModelKey('c', "1"), std::to_string(index())},
                                     {ModelKey('c', "1005"), "job"},
                                     {ModelKey('i', "0"), "installed"}};
    auto step = [&](auto call) { ASSERT_TRUE(Await<absl::Status>(call).ok()); };
    step([&](auto done) { install->Add(rows, std::move(done)); });
    step([&](auto done) { install->Commit(std::move(done)); });
    EXPECT_EQ(told_, index()) << "an install takes everything before it along";
    Map& now = history_.rbegin()->second;
    for (const auto& [begin, end] : ranges) {
      now.erase(now.lower_bound(begin), now.lower_bound(end));
    }
    now.insert(rows.begin(), rows.end());
  }

  const bool many_files_;
  testing::TempDirectory directory_;
  testing::ThreadExecutor executor_;
  testing::SimRandom random_;
  std::unique_ptr<Engine> engine_;
  std::map<raft::Index, Map> history_{{0, {}}};
  raft::Index told_ = 0;
  std::vector<std::pair<View, Map>> pins_;
  int under_way_ = 0;
};

TEST(EngineModel, EveryAnswerIsOneMomentsAndEveryCrashAPrefix) {
  const char* only = std::getenv("FASTPATH_SEED");
  const uint64_t first = only != nullptr ? std::strtoull(only, nullptr, 10) : 1;
  const uint64_t last = only != nullptr ? first : effort::Amount(6, 18);
  for (uint64_t seed = first; seed <= last; ++seed) {
    SCOPED_TRACE("FASTPATH_SEED=" + std::to_string(seed));
    ModelRun run(seed, /*many_files=*/seed % 3 == 0);
    for (int step = 0; step < 500 && !::testing::Test::HasFailure(); ++step) run.Step();
    if (::testing::Test::HasFailure()) return;
    run.Finish();
  }
}

}  // namespace
}  // namespace fastpath::storage
