// Secondary indexes under all faults. Clients write in every way while items expire, the TTL
// attribute changes, and indexes come and go. Each query is judged by IndexHistory. At the end
// every index equals the table, and the replicas agree.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/batch.h"
#include "client/internal/query.h"
#include "partition/model/codec.h"
#include "tests/sim/bank.h"
#include "tests/sim/index_history.h"

namespace fastpath::sim {
namespace {

using client::internal::Answer;
using client::internal::Target;

using IndexTally = std::map<std::string, uint64_t>;  // How often each kind of event happened.

constexpr size_t kIndexSeeds = 5;
constexpr int64_t kIndexedLifeSeconds = 4;  // The longest life of an item that expires.

std::vector<api::Index> LastingIndexes() {
  return {IndexOn("global_all", "g", "n"),
          IndexOn("global_keys", "g", "", api::Index::KEYS_ONLY),
          IndexOn("global_some", "g", "s", api::Index::INCLUDE),
          IndexOn("local_all", "p", "n"),
          IndexOn("local_keys", "p", "m", api::Index::KEYS_ONLY),
          IndexOn("local_some", "p", "e", api::Index::INCLUDE)};
}

// These are added and removed during the run.
std::vector<api::Index> PassingIndexes() {
  return {IndexOn("added_global", "g", "m", api::Index::INCLUDE),
          IndexOn("added_keys", "g", "n", api::Index::KEYS_ONLY), IndexOn("added_local", "p", "m")};
}

// Clients with one operation at a time. Client 0 changes the table; the others write and query.
class IndexUsers {
 public:
  IndexUsers(Simulation& simulation, IndexTally& tally)
      : simulation_(simulation),
        tally_(tally),
        random_(HashBytes("index users", simulation.scenario().seed)) {
    for (size_t user = 0; user < kUsers; ++user) {
      hosts_.push_back(std::make_unique<ClientHost>(
          &simulation.loop(), &simulation.fabric(), absl::StrCat("user", user), random_.Next(),
          simulation.cluster().client_endpoints(), simulation.scenario().deadline));
      Think(user);
    }
  }

  void Finish() { finishing_ = true; }
  bool idle() const { return finished_ == kUsers; }

 private:
  static constexpr size_t kUsers = 7;
  static constexpr uint64_t kPartitions = 12;

  Micros Now() { return simulation_.loop().Now(); }
  int64_t Below(int64_t limit) {
    return static_cast<int64_t>(random_.Below(static_cast<uint64_t>(limit)));
  }

  void Think(size_t user) {
    const Micros pause = 1 + Below(user == 0 ? 2 * kSecond : kSecond / 20);
    hosts_[user]->executor().At(hosts_[user]->Now() + pause, [this, user] { Act(user); });
  }

  void Act(size_t user) {
    if (finishing_ || ::testing::Test::HasFailure()) {
      ++finished_;
      return;
    }
    if (user == 0) return ChangeTable();
    const int64_t kind = Below(10);
    if (kind < 2) return WriteOne(user);
    if (kind < 3) return WriteBatch(user);
    if (kind < 5) return Transact(user);
    Query(user);
  }

  // Each has another partition key. An item without "v" stands for a deletion.
  ItemList SomeItems(uint64_t count) {
    ItemList items;
    const uint64_t first = random_.Below(kPartitions);
    for (uint64_t i = 0; i < count; ++i) {
      model::Item& item = items.emplace_back();
      item.Set("p", model::Value::String(absl::StrCat("p", (first + i) % kPartitions)));
      item.Set("s",
               model::Value::Num(Below(1 + Below(8))));  // Some are rarely written, and expire.
      if (random_.OneIn(6)) continue;
      item.Set("v", model::Value::String(absl::StrCat("v", ++values_)));
      if (!random_.OneIn(8)) item.Set("g", model::Value::String(absl::StrCat("g", Below(2))));
      for (const char* name : {"n", "m"}) {
        if (!random_.OneIn(8)) item.Set(name, model::Value::Num(Below(7) - 3));
      }
      if (!random_.OneIn(4)) continue;
      const int64_t now = (testing::SimClock::kEpoch + Now()) / kSecond;
      for (const char* name : {"e", "f"}) {
        item.Set(name, model::Value::Num(now + kIndexedLifeSeconds - Below(8)));
      }
    }
    return items;
  }

  // Makes `write` leave exactly this item. Returns the kind of write.
  template <class Write>
  static const char* Express(const model::Item& item, bool as_update, Write& write) {
    write.set_table(kIndexedTable);
    api::Key key;
    key.set_partition(model::EncodeValue(*item.Find("p")));
    key.set_sort(model::EncodeValue(*item.Find("s")));
    if (item.Find("v") == nullptr) {
      *write.mutable_delete_()->mutable_key() = key;
      return "delete";
    }
    if (!as_update) {
      write.mutable_put()->set_item(model::EncodeItem(item));
      return "put";
    }
    *write.mutable_update()->mutable_key() = key;
    api::UpdateTree& update = *write.mutable_update()->mutable_update();
    for (const char* name : {"v", "g", "n", "m", "e", "f"}) {
      if (const model::Value* value = item.Find(name)) {
        api::SetAction& set = *update.add_set();
        set.mutable_path()->add_steps()->set_name(name);
        set.mutable_value()->mutable_operand()->set_value(model::EncodeValue(*value));
      } else {
        update.add_remove()->add_steps()->set_name(name);
      }
    }
    return "update";
  }

  void WriteOne(size_t user) {
    const ItemList items = SomeItems(1);
    api::Request request;
    const char* kind = Express(items[0], random_.OneIn(2), *request.mutable_write());
    request.mutable_write()->set_return_capacity(random_.OneIn(3));
    Send(user, std::move(request), items, kind);
  }

  void Transact(size_t user) {
    const ItemList items = SomeItems(2 + random_.Below(3));
    api::Request request;
    api::TransactWriteRequest& transact = *request.mutable_transact_write();
    std::set<uint32_t> groups;
    for (const model::Item& item : items) {
      Express(item, random_.OneIn(2), *transact.add_items());
      groups.insert(GroupOfKey(simulation_.scenario().groups, item.Find("p")->text()));
    }
    transact.set_return_capacity(random_.OneIn(2));
    Send(user, std::move(request), items,
         groups.size() == 1 ? "transaction in one group" : "transaction across groups");
  }

  void Send(size_t user, api::Request request, const ItemList& items, const char* kind) {
    const size_t id = history_.Begin(user, items, Now());
    hosts_[user]->core().Call(std::move(request), Target::Key(), 0, [=, this](Answer answer) {
      Written(id, answer, kind);
      Think(user);
    });
  }

  void WriteBatch(size_t user) {
    std::vector<api::Request> writes;
    std::vector<size_t> ids;
    for (const model::Item& item : SomeItems(4)) {
      Express(item, /*as_update=*/false, *writes.emplace_back().mutable_write());
      ids.push_back(history_.Begin(user, {item}, Now()));
    }
    client::internal::RunBatch(
        hosts_[user]->core(), std::move(writes), 0, [=, this](client::internal::BatchEnd end) {
          for (size_t i = 0; i < ids.size(); ++i) {
            Written(ids[i], Ok(end.refusal) ? end.answers[i] : end.refusal, "write in a batch");
          }
          Think(user);
        });
  }

  void Written(size_t id, const Answer& answer, const char* kind) {
    EXPECT_NE(answer.reply.code(), api::INVALID) << answer.reply.message();
    history_.End(id, answer.outcome, Now());
    tally_[kind] += Ok(answer);
    tally_["write of unknown outcome"] += answer.outcome == client::Outcome::kUnknown;
    const auto& costs = answer.reply.transact_write().capacity();
    tally_["transaction with index capacity"] += !costs.empty() && !costs[0].indexes().empty();
  }

  void Query(size_t user) {
    const bool lasting = !random_.OneIn(3);
    const std::vector<api::Index>& indexes = lasting ? lasting_ : passing_;
    IndexHistory::Read read{
        .client = user, .index = indexes[random_.Below(indexes.size())], .begun = Now()};
    read.partition = read.index.local() ? absl::StrCat("p", random_.Below(kPartitions))
                                        : absl::StrCat("g", Below(2));
    read.query = QueryOfIndex(read.index, read.partition);
    read.query.set_eventual(random_.OneIn(3));
    read.query.set_reverse(random_.OneIn(2));
    read.query.mutable_index()->set_whole_items(random_.OneIn(4));
    if (random_.OneIn(3)) read.query.set_limit(static_cast<uint32_t>(1 + Below(30)));
    client::internal::QueryPage(hosts_[user]->core(), read.query, 0, [=, this](Answer answer) {
      const api::Code code = answer.reply.code();
      EXPECT_FALSE(code == api::INTERNAL || (lasting && code == api::INVALID))
          << answer.reply.message();
      if (simulation_.nemesis().counts()[static_cast<size_t>(Fault::kClockJump)] != 0) {
        history_.DistrustClocks();
      }
      if (Ok(answer)) history_.Judge(read, answer.reply.page(), Now());
      tally_[(read.query.eventual() ? "eventual page of " : "strong page of ") +
             read.index.name()] += answer.reply.page().count() > 0;
      Think(user);
    });
  }

  void ChangeTable() {
    const api::Index& index = passing_[random_.Below(passing_.size())];
    const int64_t draw = Below(4);
    const char* kind = draw == 0 ? "TTL change" : draw == 1 ? "index removal" : "index addition";
    api::Request request = draw == 0   ? IndexedTtl(known_.ttl_attribute() == "f" ? "e" : "f")
                           : draw == 1 ? IndexRemoval(index)
                                       : IndexAddition(index);
    hosts_[0]->core().Call(std::move(request), Target::Group(0), 0, [this, kind](Answer answer) {
      tally_[kind] += Ok(answer) && answer.reply.table().revision() > known_.revision();
      if (Ok(answer)) known_ = answer.reply.table();
      Think(0);
    });
  }

  Simulation& simulation_;
  IndexTally& tally_;
  testing::SimRandom random_;
  const std::vector<api::Index> lasting_ = LastingIndexes();
  const std::vector<api::Index> passing_ = PassingIndexes();
  IndexHistory history_;
  api::Table known_;  // After the last change.
  uint64_t values_ = 0;
  bool finishing_ = false;
  size_t finished_ = 0;
  std::vector<std::unique_ptr<ClientHost>> hosts_;
};

// No client writes these, so only a fill brings them into a new index.
ItemList RestingItems() {
  ItemList items = NumberedItems(80);
  for (model::Item& item : items) {
    item.Set("p", model::Value::String(absl::StrCat("resting", NumberIn(item, "s") % 3)));
    item.Set("m", model::Value::Num(NumberIn(item, "s") % 4));
  }
  return items;
}

void ExpectNoRowsOfRemovedIndexes(SimCluster& cluster, const api::Table& table) {
  std::set<uint32_t> spaces = {table.space()};
  for (const api::Index& index : table.indexes()) spaces.insert(index.space());
  for (size_t node = 0; node < cluster.size(); ++node) {
    EXPECT_EQ(cluster.ItemsBeyond(node, spaces), 0u) << "node " << node;
  }
}

void RunIndexesUnderFaults(uint64_t seed, IndexTally& tally) {
  Scenario scenario = Draw(seed);
  scenario.groups += 2;
  scenario.faults_for = 12 * kSecond;
  for (uint32_t& weight : scenario.weights) weight += 3;
  Simulation simulation(scenario);
  StartCluster(simulation);
  IndexedTable table(simulation);
  table.Create(LastingIndexes(), "e");
  table.Load(RestingItems());

  IndexUsers users(simulation, tally);
  simulation.RunFaults();
  // A few random runs may miss a kind of fault, so the seeds share the kinds among them.
  for (size_t kind = seed % kIndexSeeds; kind < kFaults; kind += kIndexSeeds) {
    const auto inflict = [&] { return simulation.nemesis().Inflict(Fault(kind), 2 * kSecond); };
    simulation.WaitFor(inflict, kPatience);
    simulation.RunFor(2 * kSecond);
  }
  simulation.Converge();
  simulation.RunFor(2 * kSecond);
  users.Finish();
  ASSERT_TRUE(simulation.WaitFor([&] { return users.idle(); }, kPatience));
  simulation.RunFor(kPatience);  // Abandoned writes end, and the last items expire.

  table.ExpectExact();
  if (scenario.late_read_one_in == 0) {
    ExpectNoRowsOfRemovedIndexes(simulation.cluster(), table.AwaitActive());
  }
  const Report report = ExpectConsistent(simulation);
  tally["snapshot"] += report.nodes.snapshots_installed;
  tally["purged item"] += report.nodes.purged_items;
  tally["filled item"] += report.nodes.index_filled_items;
  for (size_t i = 0; i < kFaults; ++i) tally[FaultName(static_cast<Fault>(i))] += report.faults[i];
}

TEST(IndexFaults, QueriesAreNeverLateAndIndexesEqualTheirTable) {
  IndexTally tally;
  for (const uint64_t seed : SuiteSeeds(kIndexSeeds)) {
    SCOPED_TRACE(absl::StrCat("FASTPATH_SEED=", seed));
    RunIndexesUnderFaults(seed, tally);
    if (HasFailure()) return;
  }
  if (SeedCount(kIndexSeeds) < kIndexSeeds) return;  // One seed has only some kinds of faults.
  // Writes, table changes, the nodes' counts, two kinds of page for each index, and faults.
  EXPECT_EQ(tally.size(), 8 + 3 + 3 + 2 * 9 + kFaults) << ::testing::PrintToString(tally);
  for (const auto& [event, count] : tally) {
    EXPECT_GT(count, 0u) << "no run had a " << event;
    RecordProperty(event, std::to_string(count));
  }
}

}  // namespace
}  // namespace fastpath::sim
