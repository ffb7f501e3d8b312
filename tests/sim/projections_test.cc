// Rows of another store are projected into items under all faults (case 40 of tests/DESIGN.md,
// partition/DESIGN.md "Projections"). Two independent projectors reorder rows, backfill, die, and
// restart from their last saved position. In the end each item must be as if the history had been
// applied once and in order.
#include <gtest/gtest.h>

#include <algorithm>
#include <iostream>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/floor.h"
#include "client/internal/tables.h"
#include "partition/model/codec.h"
#include "storage/keys.h"
#include "tests/sim/bank.h"
#include "tests/sim/requests.h"

namespace fastpath::sim {
namespace {

using client::internal::Answer;
using client::internal::Target;

constexpr char kSource[] = "orders";
constexpr char kSmall[] = "small", kMaybe[] = "maybe", kLarge[] = "large";
constexpr uint64_t kKeys = 12;
constexpr uint64_t kCommits = 300;
constexpr uint64_t kBurst = 50;  // Commits that come at once.
constexpr Micros kProjectionPatience = 60 * kSecond;

std::string PositionAt(uint64_t commit, uint64_t ordinal) {
  std::string position;
  storage::PutBig64(position, commit);
  storage::PutBig64(position, ordinal);
  return position;
}

api::Project RowOf(const std::string& key, std::string position) {
  api::Project row;
  row.mutable_key()->set_partition(model::EncodeValue(model::Value::String(key)));
  row.set_source(kSource);
  row.set_position(std::move(position));
  for (const char* name : {kSmall, kMaybe, kLarge}) row.add_owned(name);
  return row;
}

void SwitchOn(Simulation& simulation) {
  api::UpdateTableRequest change;
  change.set_name(kTable);
  for (const char* name : {kLarge, kMaybe, kSmall}) {
    change.mutable_projection()->add_protect(name);
  }
  const Answer answer = simulation.Await(
      [&](client::internal::Core& core, client::internal::Core::Done done) {
        client::internal::ChangeTable(core, change, kProjectionPatience, std::move(done));
      },
      kProjectionPatience);
  ASSERT_TRUE(Ok(answer)) << answer.reply.ShortDebugString();
}

api::Request ProjectRequest(const api::Project& row) {
  api::Request request;
  request.mutable_write()->set_table(kTable);
  *request.mutable_write()->mutable_project() = row;
  return request;
}

api::RaiseFloorRequest FloorAt(std::string position) {
  api::RaiseFloorRequest raise;
  raise.set_table(kTable);
  raise.set_source(kSource);
  raise.set_position(std::move(position));
  return raise;
}

// The other store: its commits, and its rows after each.
class Source {
 public:
  // Sent together: a commit as a transaction, or one of its changes.
  struct Unit {
    uint64_t commit = 0;
    std::vector<std::string> keys;  // Of the rows.
    std::vector<api::Project> rows;
  };

  explicit Source(uint64_t seed) : random_(seed), states_(1) {
    for (uint64_t commit = 1; commit <= kCommits; ++commit) Commit(commit);
  }

  static std::string Key(uint64_t number) { return absl::StrCat("row", number); }
  const std::vector<Unit>& units() const { return units_; }
  // The row's attributes after this commit; none: there is no row.
  const model::Item& After(const std::string& key, uint64_t commit) const {
    static const model::Item none;
    const auto found = states_[commit].find(key);
    return found == states_[commit].end() ? none : found->second;
  }
  // The row as a backfill sends it, from a snapshot taken after this commit.
  api::Project Read(const std::string& key, uint64_t commit) const {
    api::Project row = RowOf(key, PositionAt(commit + 1, 0));
    const model::Item& now = After(key, commit);
    row.set_gone(now.empty());
    row.set_values(model::EncodeItem(now));
    return row;
  }

 private:
  void Commit(uint64_t commit) {
    states_.push_back(states_.back());
    const bool whole = random_.OneIn(3);
    const uint64_t changes = 1 + random_.Below(3);
    std::set<std::string> keys;
    for (uint64_t ordinal = 1; ordinal <= changes; ++ordinal) {
      const std::string key = Key(random_.Below(kKeys));
      if (whole && !keys.insert(key).second) continue;
      if (!whole || units_.empty() || units_.back().commit != commit) units_.push_back({commit});
      units_.back().keys.push_back(key);
      units_.back().rows.push_back(Change(key, commit, ordinal));
    }
  }

  // A large value that did not change is left out, as PostgreSQL does.
  api::Project Change(const std::string& key, uint64_t commit, uint64_t ordinal) {
    api::Project told = RowOf(key, PositionAt(commit, ordinal));
    model::Item& row = states_.back()[key];
    if (!row.empty() && random_.OneIn(5)) {
      row = {};
      told.set_gone(true);
      return told;
    }
    const std::string text = absl::StrCat(commit, ".", ordinal);
    model::Item now;
    now.Set(kSmall, model::Value::String(text));
    if (random_.OneIn(2)) now.Set(kMaybe, model::Value::String(text));
    const model::Value* large = row.Find(kLarge);
    if (large != nullptr && !random_.OneIn(4)) {
      told.set_values(model::EncodeItem(now));
      told.add_left_out(kLarge);
      now.Set(kLarge, *large);
    } else {
      if (!random_.OneIn(4)) now.Set(kLarge, model::Value::String(text));
      told.set_values(model::EncodeItem(now));
    }
    row = std::move(now);
    return told;
  }

  testing::SimRandom random_;
  std::vector<std::map<std::string, model::Item>> states_;  // After each commit.
  std::vector<Unit> units_;
};

struct Counts {
  int deaths = 0, stale = 0, too_old = 0, missing = 0, transactions = 0, floors = 0;
};

// Sends all of a source's history, a few units at once and in no order.
class Projector {
 public:
  // `reads_again`: rereads a row if the item lacks some of its attributes. Otherwise an older
  // change, which is still to be sent, must bring them. A row that is too old is always reread.
  Projector(Simulation& simulation, const Source& source, bool reads_again, const std::string& name,
            uint64_t seed, Counts& counts)
      : source_(source),
        reads_again_(reads_again),
        random_(HashBytes(name, seed)),
        counts_(counts) {
    for (size_t i = 0; i < kLanes; ++i) {
      const std::string lane = absl::StrCat(name, i);
      lanes_.push_back({std::make_unique<Teller>(simulation, lane, HashBytes(lane, seed))});
    }
  }

  // Whether a row that was reread has not been acknowledged yet.
  bool reads() const {
    return std::any_of(lanes_.begin(), lanes_.end(),
                       [&](const Lane& lane) { return lane.reads && lane.life == life_; });
  }
  bool done() const { return Unsent() == source_.units().size(); }

  // `committed`: the source's last commit so far.
  void Go(uint64_t committed) {
    committed_ = committed;
    if (random_.OneIn(30)) saved_ = Unsent();
    for (Lane& lane : lanes_) {
      if (lane.teller->busy()) continue;
      Take(lane);
      if (lane.keys.empty()) Choose(lane);
      if (!lane.keys.empty()) SendRows(lane);
    }
  }

  // Requests in flight may still take effect, but their answers are ignored.
  void Die() {
    ++counts_.deaths;
    ++life_;
    sent_.erase(sent_.lower_bound(saved_), sent_.end());
  }

 private:
  static constexpr size_t kLanes = 5;
  static constexpr size_t kWindow = 60;  // A unit may overtake up to so many others.

  struct Lane {
    std::unique_ptr<Teller> teller;
    uint64_t life = 0;
    bool reads = false;             // `rows` were read again.
    size_t unit = 0;                // units().size() for a row of a backfill.
    std::vector<std::string> keys;  // Of `rows`; empty: nothing to do.
    std::vector<api::Project> rows;
  };

  // The first unit that is not acknowledged.
  size_t Unsent() const {
    size_t unit = saved_;
    while (sent_.contains(unit)) ++unit;
    return unit;
  }

  void Choose(Lane& lane) {
    const std::vector<Source::Unit>& units = source_.units();
    lane.life = life_;
    lane.reads = false;
    if (random_.OneIn(6)) {  // A backfill from an old snapshot.
      lane.unit = units.size();
      lane.keys = {Source::Key(random_.Below(kKeys))};
      lane.rows = {source_.Read(lane.keys[0], committed_ - random_.Below(committed_ / 2 + 1))};
      return;
    }
    const size_t unit = Unsent() + random_.Below(kWindow);
    const bool taken = std::any_of(lanes_.begin(), lanes_.end(), [&](const Lane& other) {
      return !other.keys.empty() && other.life == life_ && other.unit == unit;
    });
    if (unit >= units.size() || units[unit].commit > committed_ || taken || sent_.contains(unit)) {
      return;
    }
    lane.unit = unit;
    lane.keys = units[unit].keys;
    lane.rows = units[unit].rows;
  }

  void SendRows(Lane& lane) {
    if (lane.rows.size() == 1) {
      return lane.teller->Begin(ProjectRequest(lane.rows[0]), Target::Key(), 3 * kSecond);
    }
    std::vector<api::TransactItem> items(lane.rows.size());
    for (size_t i = 0; i < items.size(); ++i) {
      items[i].set_table(kTable);
      *items[i].mutable_project() = lane.rows[i];
    }
    lane.teller->Begin(TransactWrite(std::move(items)), Target::Key(), 3 * kSecond);
  }

  // Takes the lane's answer. Rows without a definite result stay in the lane and are sent again.
  void Take(Lane& lane) {
    if (lane.life != life_) lane.keys.clear();
    if (lane.keys.empty()) return;
    const Answer& answer = lane.teller->answer();
    std::set<std::string> again;
    const auto note = [&](const std::string& key, api::Code code, bool missing) {
      counts_.stale += code == api::STALE ? 1 : 0;
      counts_.too_old += code == api::TOO_OLD ? 1 : 0;
      counts_.missing += missing ? 1 : 0;
      if (code == api::TOO_OLD || (missing && reads_again_)) again.insert(key);
    };
    const api::Code code = answer.reply.code();
    if (lane.rows.size() > 1 && answer.outcome == client::Outcome::kOk) {
      ++counts_.transactions;
      const auto& projected = answer.reply.transact_write().projected();
      EXPECT_EQ(static_cast<size_t>(projected.size()), lane.rows.size());
      for (const api::ProjectResult& row : projected) {
        note(lane.keys[row.item()], row.code(), row.missing_size() > 0);
      }
    } else if (lane.rows.size() == 1 && (answer.outcome == client::Outcome::kOk ||
                                         code == api::STALE || code == api::TOO_OLD)) {
      note(lane.keys[0], code, answer.reply.write().missing_size() > 0);
    } else {
      EXPECT_NE(code, api::INVALID) << answer.reply.message();
      return;
    }
    lane.reads = !again.empty();
    lane.keys.assign(again.begin(), again.end());
    lane.rows.clear();
    for (const std::string& key : lane.keys) lane.rows.push_back(source_.Read(key, committed_));
    if (lane.keys.empty() && lane.unit < source_.units().size()) sent_.insert(lane.unit);
  }

  const Source& source_;
  const bool reads_again_;
  testing::SimRandom random_;
  Counts& counts_;
  std::vector<Lane> lanes_;
  uint64_t committed_ = 0;
  uint64_t life_ = 1;
  size_t saved_ = 0;       // Survives Die(). All earlier units are acknowledged.
  std::set<size_t> sent_;  // Acknowledged units.
};

// Runs the projectors while a user increments the same items. With `floors` it also raises the
// floor now and then.
class World {
 public:
  World(Simulation& simulation, uint64_t seed, bool floors)
      : simulation_(simulation),
        random_(seed),
        source_(seed),
        floors_(floors),
        user_(simulation, "user", HashBytes("user", seed)),
        forgetter_(&simulation.loop(), &simulation.fabric(), "forgetter",
                   HashBytes("forgetter", seed), simulation.cluster().client_endpoints(),
                   3 * kSecond) {
    for (const char* name : {"one", "two"}) {
      projectors_.push_back(
          std::make_unique<Projector>(simulation, source_, floors, name, seed, counts_));
    }
  }

  void Work(Micros duration) {
    const Micros begin = simulation_.loop().Now();
    for (Micros now = begin; now < begin + duration; now = simulation_.loop().Now()) {
      const auto passed = static_cast<uint64_t>(now - begin);
      Go(passed * kCommits / static_cast<uint64_t>(duration) / kBurst * kBurst);
      for (const auto& projector : projectors_) {
        if (random_.OneIn(projector->reads() ? 4 : 300)) projector->Die();
      }
    }
  }

  void Close() {
    const Micros end = simulation_.loop().Now() + kProjectionPatience;
    const auto done = [](const auto& projector) { return projector->done(); };
    while (!std::all_of(projectors_.begin(), projectors_.end(), done)) {
      ASSERT_LT(simulation_.loop().Now(), end) << "the projectors do not arrive";
      Go(kCommits);
    }
    ASSERT_TRUE(
        simulation_.WaitFor([&] { return !user_.busy() && !forgetting_; }, kProjectionPatience));
    TakeCount();
  }

  // Old rows that arrive very late must change nothing.
  void SendOldRows() {
    if (floors_) {
      Forget(PositionAt(kCommits, 9));
      ASSERT_TRUE(simulation_.WaitFor([&] { return !forgetting_; }, kProjectionPatience));
      simulation_.RunFor(2 * kSecond);
    }
    for (int i = 0; i < 60; ++i) {
      const api::Project row =
          source_.Read(Source::Key(random_.Below(kKeys)), random_.Below(kCommits));
      const Answer answer =
          simulation_.Ask(ProjectRequest(row), Target::Key(), kProjectionPatience);
      EXPECT_TRUE(Ok(answer) || answer.outcome == client::Outcome::kRefused);
    }
  }

  void Judge() {
    for (uint64_t number = 0; number < kKeys; ++number) {
      const std::string key = Source::Key(number);
      SCOPED_TRACE(key);
      const Answer answer =
          simulation_.Ask(Get(kTable, key, /*eventual=*/false), Target::Key(), kProjectionPatience);
      ASSERT_TRUE(Ok(answer)) << answer.reply.ShortDebugString();
      const std::string& encoded = answer.reply.get().item();
      const auto item = model::DecodeItem(encoded);
      ASSERT_TRUE(item.ok());
      for (const char* name : {kSmall, kMaybe, kLarge}) {
        const model::Value* has = item->Find(name);
        const model::Value* wanted = source_.After(key, kCommits).Find(name);
        EXPECT_EQ(has == nullptr ? "none" : has->text(),
                  wanted == nullptr ? "none" : wanted->text())
            << name;
      }
      EXPECT_GE(CountOf(encoded, "n"), counted_[key]);
      EXPECT_LE(CountOf(encoded, "n"), counted_[key] + maybe_counted_[key]);
    }
  }

  const Counts& counts() const { return counts_; }

 private:
  void Go(uint64_t committed) {
    for (const auto& projector : projectors_) projector->Go(committed);
    if (!user_.busy()) {
      TakeCount();
      counting_ = Source::Key(random_.Below(kKeys));
      user_.Begin(Increment(counting_, 1), Target::Key(), 3 * kSecond);
    }
    if (floors_ && !forgetting_ && random_.OneIn(40))
      Forget(PositionAt(random_.Below(committed + 1), 9));
    simulation_.RunFor(static_cast<Micros>(1 + random_.Below(20'000)));
  }

  void TakeCount() {
    if (counting_.empty()) return;
    counted_[counting_] += user_.answer().outcome == client::Outcome::kOk ? 1 : 0;
    maybe_counted_[counting_] += user_.answer().outcome == client::Outcome::kUnknown ? 1 : 0;
    counting_.clear();
  }

  void Forget(std::string position) {
    forgetting_ = true;
    client::internal::RaiseFloor(forgetter_.core(), FloorAt(std::move(position)), 3 * kSecond,
                                 [this](const Answer& answer) {
                                   forgetting_ = false;
                                   counts_.floors += Ok(answer) ? 1 : 0;
                                 });
  }

  Simulation& simulation_;
  testing::SimRandom random_;
  const Source source_;
  const bool floors_;
  Counts counts_;
  Teller user_;
  std::string counting_;  // The key that `user_` is incrementing.
  std::map<std::string, int64_t> counted_, maybe_counted_;
  bool forgetting_ = false;
  ClientHost forgetter_;
  std::vector<std::unique_ptr<Projector>> projectors_;
};

class ProjectionsTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  // The runs together must have met each kind of trouble.
  static void TearDownTestSuite() {
    EXPECT_GT(total_.deaths, 0);
    EXPECT_GT(total_.stale, 100);
    EXPECT_GT(total_.missing, 0);
    EXPECT_GT(total_.too_old, 0);
    EXPECT_GT(total_.transactions, 100);
    std::cout << total_.deaths << " deaths of projectors; rows: " << total_.stale << " stale, "
              << total_.missing << " with something missing, " << total_.too_old << " too old; "
              << total_.transactions << " transactions, " << total_.floors << " floors"
              << std::endl;
  }

  static void Run(uint64_t seed, bool floors) {
    Scenario scenario = Draw(seed + 900);
    scenario.groups = 4;
    scenario.faults_for = 20 * kSecond;
    Simulation simulation(scenario);
    StartCluster(simulation);
    World world(simulation, seed, floors);
    ASSERT_NO_FATAL_FAILURE(SwitchOn(simulation));
    simulation.BeginClients();
    simulation.nemesis().Begin();
    world.Work(scenario.faults_for);
    simulation.nemesis().HealAll();
    ASSERT_NO_FATAL_FAILURE(world.Close());
    ASSERT_NO_FATAL_FAILURE(world.SendOldRows());
    ASSERT_NO_FATAL_FAILURE(world.Judge());
    EXPECT_TRUE(floors || world.counts().too_old == 0);
    Add(world.counts());
    ExpectAllIsWell(simulation);
  }

 private:
  static void Add(const Counts& counts) {
    total_.deaths += counts.deaths;
    total_.stale += counts.stale;
    total_.too_old += counts.too_old;
    total_.missing += counts.missing;
    total_.transactions += counts.transactions;
    total_.floors += counts.floors;
  }
  static inline Counts total_;
};

TEST_P(ProjectionsTest, Case40_ProjectorsThatDieReplayAndReorderLeaveTheNewestRows) {
  Run(GetParam(), /*floors=*/false);
}

TEST_P(ProjectionsTest, Case40_AlsoWhileOldDeletionsAreForgotten) {
  Run(GetParam(), /*floors=*/true);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ProjectionsTest, ::testing::ValuesIn(SuiteSeeds(4)));

// Fences of deleted rows take space until the floor passes them.
class ForgottenDeletions : public ::testing::Test {
 protected:
  ForgottenDeletions() : simulation_(Plain()) {
    StartBusy(simulation_);
    SwitchOn(simulation_);
  }

  // Sends every tenth row as deleted, or `all` of them.
  void SendRows(uint64_t count, bool all) {
    for (uint64_t number = 0; number < count; ++number) {
      api::Project row = RowOf(Source::Key(number), PositionAt(1, number));
      row.set_gone(all || number % 10 == 0);
      ASSERT_TRUE(Ok(simulation_.Ask(ProjectRequest(row), Target::Key(), kProjectionPatience)));
    }
    simulation_.RunFor(kSecond);  // Followers apply a little later.
  }
  void RaiseFloor(uint64_t commit) {
    const Answer raised = simulation_.Await(
        [&](client::internal::Core& core, client::internal::Core::Done done) {
          client::internal::RaiseFloor(core, FloorAt(PositionAt(commit, 0)), kProjectionPatience,
                                       std::move(done));
        },
        kProjectionPatience);
    ASSERT_TRUE(Ok(raised)) << raised.reply.ShortDebugString();
  }
  size_t Fences(size_t node) {
    api::Request request;
    request.mutable_map();
    const Answer map = simulation_.Ask(std::move(request), Target::Group(0), kProjectionPatience);
    std::set<uint32_t> items;
    for (const api::Table& table : map.reply.map().tables()) items.insert(table.space());
    return simulation_.cluster().ItemsBeyond(node, items);
  }

  Simulation simulation_;

 private:
  static Scenario Plain() {
    Scenario scenario = Calm(7);
    scenario.groups = 1;
    scenario.late_read_one_in = 0;
    return scenario;
  }
};

TEST_F(ForgottenDeletions, LeaveNothing) {
  ASSERT_NO_FATAL_FAILURE(SendRows(200, /*all=*/true));
  EXPECT_EQ(Fences(0), 200u);
  ASSERT_NO_FATAL_FAILURE(RaiseFloor(2));
  for (size_t node = 0; node < simulation_.cluster().size(); ++node) {
    EXPECT_TRUE(simulation_.WaitFor([&] { return Fences(node) == 0; }, kProjectionPatience))
        << node;
  }
  ExpectAllIsWell(simulation_);
}

// The floor keeps rising before a sweep has read all fences.
TEST_F(ForgottenDeletions, LeaveNothingWhileTheFloorRises) {
  ASSERT_NO_FATAL_FAILURE(SendRows(2000, /*all=*/false));
  EXPECT_EQ(Fences(0), 2000u);
  for (uint64_t commit = 2; commit < 200 && Fences(0) > 1800; ++commit) {
    ASSERT_NO_FATAL_FAILURE(RaiseFloor(commit));
    simulation_.RunFor(kSecond / 20);
  }
  EXPECT_EQ(Fences(0), 1800u);
  ExpectAllIsWell(simulation_);
}

}  // namespace
}  // namespace fastpath::sim
