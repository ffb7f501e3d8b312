// A bank is restored to many seconds, and compared with the journal that its writers keep. It works
// under all faults of the simulation, while archivers replace each other and their store fails.
#include <algorithm>
#include <cstdio>
#include <deque>
#include <vector>

#include "absl/strings/str_cat.h"
#include "partition/protocol/group_id.h"
#include "tests/sim/backup/archive_site.h"

namespace fastpath::sim {
namespace {

constexpr char kReceipts[] = "receipts";
constexpr size_t kLedgerAccounts = 16;
constexpr int64_t kLedgerOpening = 100;
constexpr uint64_t kSecondsOfASeed = 50;
// A node whose clock is further from the others than this does not lead.
constexpr Micros kLedgerSkew = kSecond / 2;

std::string LedgerAccount(size_t number) { return absl::StrCat("account", number); }

// Each transfer is a transaction over two tables: it moves money, and writes a receipt. Single
// writes touch the accounts in between, and so carry the money of the transfers before them.
class Ledger {
 public:
  explicit Ledger(Site& site) : host_(site.host) {
    for (size_t i = 0; i < kLedgerAccounts; ++i) {
      EXPECT_EQ(site.Ask(Increment(LedgerAccount(i), kLedgerOpening)).code(), api::OK);
    }
    for (int teller = 0; teller < 4; ++teller) Write(/*transfers=*/teller > 0);
  }
  void Close() { closed_ = true; }
  bool idle() const { return under_way_ == 0; }

  void ExpectStateAt(uint64_t at_s, ItemsByKey accounts, const ItemsByKey& receipts) const {
    const Micros at = static_cast<Micros>(at_s) * kSecond;
    std::vector<Expected> expected(kLedgerAccounts);
    size_t found = 0;
    for (size_t id = 0; id < journal_.size(); ++id) {
      const Entry& entry = journal_[id];
      const bool may =
          entry.outcome != client::Outcome::kRefused && entry.called <= at + kLedgerSkew;
      const bool must = entry.outcome == client::Outcome::kOk && entry.answered < at - kLedgerSkew;
      if (entry.amount == 0) {
        expected[entry.from].least_touches += must ? 1 : 0;
        expected[entry.from].most_touches += may ? 1 : 0;
        continue;
      }
      const bool there = receipts.contains(std::to_string(id));
      EXPECT_TRUE(there ? may : !must)
          << "transfer " << id << " from " << entry.called - at << " to " << entry.answered - at;
      found += there ? 1 : 0;
      expected[entry.from].Note(entry, there, -entry.amount);
      expected[entry.to].Note(entry, there, entry.amount);
    }
    EXPECT_EQ(found, receipts.size());
    EXPECT_EQ(accounts.size(), kLedgerAccounts);
    int64_t sum = 0;
    for (size_t i = 0; i < kLedgerAccounts; ++i) {
      expected[i].Check(accounts[LedgerAccount(i)]);
      sum += CountOf(accounts[LedgerAccount(i)], "n");
    }
    EXPECT_EQ(sum, kLedgerOpening * static_cast<int64_t>(kLedgerAccounts));
  }

 private:
  struct Entry {
    size_t from = 0;
    size_t to = 0;
    int64_t amount = 0;  // 0: it only touches `from`.
    Micros called = 0;
    Micros answered = INT64_MAX;
    client::Outcome outcome = client::Outcome::kUnknown;
  };
  // The journal and the restored receipts allow these values for one account.
  struct Expected {
    void Note(const Entry& entry, bool there, int64_t change) {
      if (there) {
        balance += change;
        last_call = std::max(last_call, entry.called);
      } else if (entry.outcome == client::Outcome::kOk) {
        first_missing = std::min(first_missing, entry.answered);
      }
    }
    void Check(const std::string& item) const {
      EXPECT_EQ(CountOf(item, "n"), balance);
      EXPECT_GE(balance, 0);
      EXPECT_LE(last_call, first_missing) << "a transfer is there without an earlier one";
      EXPECT_GE(CountOf(item, "touches"), least_touches);
      EXPECT_LE(CountOf(item, "touches"), most_touches);
    }
    int64_t balance = kLedgerOpening;
    Micros last_call = 0;
    Micros first_missing = INT64_MAX;
    int64_t least_touches = 0;
    int64_t most_touches = 0;
  };

  api::Request RequestOf(const Entry& entry, size_t id) {
    if (entry.amount == 0) {
      api::Request touch = Increment(LedgerAccount(entry.from), 1);
      api::UpdateTree& update = *touch.mutable_write()->mutable_update()->mutable_update();
      update.mutable_add(0)->mutable_path()->mutable_steps(0)->set_name("touches");
      return touch;
    }
    std::vector items = {TransactPut(std::to_string(id), "paid"),
                         TransactMove(LedgerAccount(entry.from), -entry.amount, 0, entry.amount),
                         TransactMove(LedgerAccount(entry.to), entry.amount, 0, std::nullopt)};
    items[0].set_table(kReceipts);
    return TransactWrite(items, host_.random().OneIn(2) ? absl::StrCat("token", id) : "");
  }

  void Write(bool transfers) {
    if (closed_) return;
    testing::SimRandom& random = host_.random();
    const auto pause = static_cast<Micros>(random.Below(transfers ? 300'000 : 40'000));
    Entry& entry = journal_.emplace_back();
    entry.from = random.Below(kLedgerAccounts);
    entry.to = (entry.from + 1 + random.Below(kLedgerAccounts - 1)) % kLedgerAccounts;
    entry.amount = transfers ? static_cast<int64_t>(1 + random.Below(60)) : 0;
    entry.called = host_.Wall() + pause;
    const auto answered = [this, &entry, transfers](const Answer& answer) {
      entry.answered = host_.Wall();
      entry.outcome = answer.outcome;
      --under_way_;
      Write(transfers);
    };
    ++under_way_;
    host_.core().Call(RequestOf(entry, journal_.size() - 1), Target::Key(), 5 * kSecond, answered,
                      pause);
  }

  ClientHost& host_;
  std::deque<Entry> journal_;
  int under_way_ = 0;
  bool closed_ = false;
};

// The archivers of both tables. A replaced one goes on until it notices its successor.
class ArchiverCrew {
 public:
  explicit ArchiverCrew(Site& site) : site_(site) {
    for (const char* name : {kTable, kReceipts}) {
      EXPECT_TRUE(Ok(SetRecoveryDays(site.simulation, name, 1)));
      tables_.push_back(site.Describe(name, 0).value());
      Replace(tables_.size() - 1);
    }
  }

  void Step(bool with_faults) {
    store_->fate = [this, with_faults](const std::string&, const backup::FilePath&) {
      if (!with_faults || site_.Random() % 40 != 0) return WatchedStore::kWorks;
      return site_.Random() % 2 == 0 ? WatchedStore::kFails : WatchedStore::kLosesAnswer;
    };
    if (with_faults && site_.Random() % 20 == 0) Replace(site_.Random() % tables_.size());
    for (const auto& archiver : running_) last_status = archiver->Step();
    std::erase_if(running_, [](const auto& archiver) { return archiver->ended(); });
  }

  backup::ArchiveListing List() const { return backup::ListArchives(site_.folder).value(); }
  uint64_t Latest() const {
    return backup::LatestCommonTime(List(), {kTable, kReceipts}).value_or(0);
  }

  uint64_t fence = 0;
  absl::Status last_status;

 private:
  void Replace(size_t table) {
    running_.push_back(std::make_unique<backup::Archiver>(
        site_, backup::Location(site_.folder, store_), tables_[table], ++fence,
        backup::ArchiverOptions{.save_every = 2 * kSecond,
                                .file_bytes = 8000,
                                .least_changes_bytes = 1,
                                .least_backup_age_s = 6}));
  }

  Site& site_;
  const std::shared_ptr<WatchedStore> store_ = std::make_shared<WatchedStore>();
  std::vector<api::Table> tables_;
  std::vector<std::unique_ptr<backup::Archiver>> running_;
};

struct LedgerCounts {
  uint64_t seconds = 0;
  uint64_t faults = 0;
  uint64_t splits = 0;
  uint64_t moves = 0;
  uint64_t archivers = 0;
  uint64_t backups = 0;
  uint64_t unresolved = 0;  // Transactions that spanned a pin.
};

void CountBases(const backup::ArchiveListing& listing, LedgerCounts& counts) {
  for (const backup::Archive& archive : listing.archives) {
    EXPECT_EQ(archive.state.gaps(), 0u);
    EXPECT_FALSE(archive.state.notes().witnesses().empty());
    for (const backup::ArchiveBase& base : archive.state.stretches(0).bases()) {
      ++counts.backups;
      const auto manifest = backup::ReadManifest(archive.path / backup::kBasesFolder / base.id());
      for (const auto& group : manifest.value().groups())
        counts.unresolved += group.committed_size();
    }
  }
}

// Every second goes into new tables of another cluster, every third one through temporary files.
void ExpectEachSecond(const Ledger& ledger, const backup::ArchiveListing& listing, uint64_t first_s,
                      uint64_t seed, LedgerCounts& counts) {
  Scenario scenario = Roomy(seed + 1000);
  scenario.groups = 1 + seed % 3;
  Site target(scenario);
  for (uint64_t at_s = first_s; at_s < first_s + kSecondsOfASeed; ++at_s, ++counts.seconds) {
    SCOPED_TRACE(absl::StrCat("second ", at_s - first_s));
    auto archives = backup::ChooseArchives(listing, {}, at_s);
    ASSERT_EQ(archives.status(), absl::OkStatus());
    std::vector<backup::PastTable> tables;
    for (const backup::Archive& archive : *archives) {
      tables.push_back({archive, backup::PlainCopy(archive.table())});
      tables.back().wanted.set_name(absl::StrCat(archive.table().name(), at_s));
    }
    const backup::PastOptions past{.memory_bytes = at_s % 3 == 0 ? 4000u : 1u << 20,
                                   .temporary_folder = target.folder};
    ASSERT_EQ(backup::RestoreAt(target, tables, at_s, {}, past), absl::OkStatus());
    ledger.ExpectStateAt(at_s, target.ItemsOf(absl::StrCat(kTable, at_s)),
                         target.ItemsOf(absl::StrCat(kReceipts, at_s)));
    if (::testing::Test::HasFailure()) return;
  }
}

// Skews the clocks, begins the faults, and drains a node that has a replica of group 1.
uint32_t DisturbCluster(Site& site) {
  SimCluster& cluster = site.simulation.cluster();
  for (size_t node = 0; node < cluster.size(); ++node) {
    cluster.SetClock(node, static_cast<Micros>(site.Random() % 400'000) - 200'000);
    cluster.SetDrift(node, static_cast<int64_t>(site.Random() % 400) - 200);
  }
  const uint32_t drained = HolderOfId(site.LeadersMap(0).value(), 1)->voters(0).node();
  api::Request drain;
  drain.mutable_cluster()->mutable_set_state()->add_nodes(drained);
  drain.mutable_cluster()->mutable_set_state()->set_state(api::NodeSettings::DRAINING);
  EXPECT_EQ(site.Ask(drain, Target::Group(0)).code(), api::OK);
  site.simulation.nemesis().Begin();
  return drained;
}

void RunLedger(uint64_t seed, LedgerCounts& counts) {
  Scenario scenario = Draw(seed);
  scenario.nodes = 4;
  scenario.groups = 2 + seed % 3;
  scenario.fault_every = std::max(scenario.fault_every, scenario.fault_max);
  Site site(scenario);
  ASSERT_EQ(site.Ask(CreateTable(kReceipts, false), Target::Group(0)).code(), api::OK);
  while (site.Describe(kReceipts, 0)->state() != api::ACTIVE) site.simulation.RunFor(kSecond / 10);
  Ledger ledger(site);
  ArchiverCrew crew(site);
  const auto archive_until = [&](uint64_t time_s) {
    while (crew.Latest() < time_s && WallSecondOf(site) < time_s + 300) crew.Step(false);
    ASSERT_GE(crew.Latest(), time_s) << crew.last_status;
  };
  ASSERT_NO_FATAL_FAILURE(archive_until(WallSecondOf(site)));
  const uint64_t first_s = crew.Latest();
  const uint32_t drained = DisturbCluster(site);
  while (WallSecondOf(site) < first_s + kSecondsOfASeed) crew.Step(true);
  ledger.Close();
  site.simulation.Converge();
  ASSERT_TRUE(site.simulation.WaitFor([&] { return ledger.idle(); }, kPatience));
  ASSERT_NO_FATAL_FAILURE(archive_until(first_s + kSecondsOfASeed));

  ExpectEachSecond(ledger, crew.List(), first_s, seed, counts);
  CountBases(crew.List(), counts);
  const api::Map map = site.LeadersMap(0).value();
  EXPECT_EQ(backup::ReadPlace(site, map.cluster_id(), backup::kNoAnchor)->owner, map.cluster_id())
      << "a false alarm of another history";
  const auto on_drained = [&](const api::Member& voter) { return voter.node() == drained; };
  counts.moves += std::ranges::none_of(HolderOfId(map, 1)->voters(), on_drained) ? 1 : 0;
  const Report report = ExpectConsistent(site.simulation);
  for (const uint64_t faults : report.faults) counts.faults += faults;
  counts.splits += report.splits;
  counts.archivers += crew.fence;
}

TEST(ArchiveBank, EverySecondHasTheSumAndFitsTheWritersJournal) {
  LedgerCounts counts;
  ForEachSeed(FullSeedCount(4), [&](uint64_t seed) { RunLedger(seed, counts); });
  std::printf(
      "%lu seconds restored; %lu faults, %lu splits, %lu drained nodes, %lu archivers, %lu "
      "backups, "
      "%lu transactions across a pin\n",
      counts.seconds, counts.faults, counts.splits, counts.moves, counts.archivers, counts.backups,
      counts.unresolved);
  EXPECT_GE(counts.seconds, 200u);
  EXPECT_GT(counts.splits, 0u);
  EXPECT_GT(counts.moves, 0u);
  EXPECT_GT(counts.unresolved, 0u);
}

}  // namespace
}  // namespace fastpath::sim
