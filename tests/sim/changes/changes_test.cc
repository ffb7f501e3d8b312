// Streams, write-behind and read-only tables in whole clusters: under all faults, and scripted.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/tables.h"
#include "google/protobuf/text_format.h"
#include "partition/model/codec.h"
#include "partition/protocol/group_id.h"
#include "tests/sim/bank.h"
#include "tests/sim/requests.h"
#include "tests/sim/scripted.h"

namespace fastpath::sim {
namespace {

using client::internal::Answer;
using client::internal::Target;
using ChangeEvents = std::map<std::string, uint64_t>;

constexpr char kWatched[] = "watched";
constexpr size_t kChangeSeeds = 4;

// `change` is an UpdateTableRequest as text. Waits until every group has it.
Answer ChangeWatched(Simulation& simulation, const std::string& change) {
  api::UpdateTableRequest request;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(change, &request));
  request.set_name(kWatched);
  return simulation.Await(
      [&](auto& core, auto done) { ChangeTable(core, request, kPatience, std::move(done)); },
      kPatience);
}

void StartWatched(Simulation& simulation, const std::vector<std::string>& changes) {
  StartCluster(simulation);
  const api::Table table = CreateTable(kWatched, true).create_table().table();
  EXPECT_TRUE(Ok(simulation.Await(
      [&](auto& core, auto done) {
        client::internal::CreateTable(core, table, kPatience, std::move(done));
      },
      kPatience)));
  for (const std::string& change : changes) {
    const Answer changed = ChangeWatched(simulation, change);
    EXPECT_TRUE(Ok(changed)) << changed.reply.message();
  }
}

api::Request WatchedPut(const std::string& key, const std::string& value, int64_t expires_s = 0) {
  model::Item item;
  item.Set("k", model::Value::String(key));
  item.Set("v", model::Value::String(value));
  item.Set("e", model::Value::Num(expires_s));
  api::Request request;
  request.mutable_write()->set_table(kWatched);
  request.mutable_write()->mutable_put()->set_item(model::EncodeItem(item));
  return request;
}

api::Request WatchedTransaction(const std::vector<std::string>& keys, const std::string& value) {
  std::vector<api::TransactItem> items;
  for (const std::string& key : keys)
    items.emplace_back(TransactPut(key, value)).set_table(kWatched);
  return TransactWrite(std::move(items));
}

api::Request StreamRead(uint32_t group, uint64_t after, uint32_t wait_ms = 0) {
  api::Request request;
  request.mutable_read_stream()->set_table(kWatched);
  request.mutable_read_stream()->set_group(group);
  request.mutable_read_stream()->set_after(after);
  request.mutable_read_stream()->set_wait_ms(wait_ms);
  return request;
}

api::ReadStreamResult KeptRecords(Simulation& simulation, uint32_t group) {
  api::Request request = StreamRead(group, 0);
  request.mutable_read_stream()->set_from(api::ReadStreamRequest::OLDEST);
  const Answer answer = simulation.Ask(request, Target::Group(group), kPatience);
  EXPECT_TRUE(Ok(answer)) << answer.reply.message();
  return answer.reply.read_stream();
}

// Writers with a journal, and for each group a reader of the stream and a consumer of owed rows.
// After a split both go on in its halves. Every write has a value of its own.
class ChangeUsers {
 public:
  ChangeUsers(Simulation& simulation, ChangeEvents& seen)
      : simulation_(simulation), seen_(seen), random_(simulation.scenario().seed) {
    for (int writer = 0; writer < 3; ++writer) Write(NewHost());
    ClientHost* const host = NewHost();
    for (uint32_t group = 1; group <= simulation.scenario().groups; ++group) {
      Read(host, {.id = group});
      Consume(host, group);
    }
  }

  void StopWriting() { writing_ = false; }

  void Judge() {
    for (const auto& [value, write] : journal_) {
      const bool happened = write.outcome == client::Outcome::kOk ||
                            (write.outcome == client::Outcome::kUnknown && write.records > 0);
      EXPECT_EQ(write.records, happened ? write.items : 0) << value;
      ++seen_[absl::StrCat(std::string(OutcomeName(write.outcome)), " write")];
    }
    EXPECT_EQ(consumed_, newest_);
    for (const auto& [group, rows] : owed_) EXPECT_EQ(rows, 0u) << "group " << group;
    for (const auto& [key, item] : mirror_) {
      const Answer got = simulation_.Ask(Get(kWatched, key, false), Target::Key(), kPatience);
      EXPECT_EQ(got.reply.get().item(), item) << key;
    }
  }

 private:
  struct Written {
    int items = 1;
    int records = 0;
    client::Outcome outcome = client::Outcome::kUnknown;
  };
  struct Position {
    uint32_t id = 0;
    uint64_t after = 0;
    uint32_t parent = 0;
    size_t checked = 0;  // A strong page has had the shard's writes among so many acknowledged.
    api::Witness witness;
  };
  struct Acknowledged {
    std::string key;
    uint32_t bucket = 0;
    uint64_t version = 0;
  };
  using Versions = std::map<std::string, std::pair<uint64_t, std::string>>;  // By key, with "v".

  static std::string TextOf(std::string_view value) {
    return model::DecodeValue(value).value().text();
  }

  ClientHost* NewHost() {
    hosts_.push_back(std::make_unique<ClientHost>(
        &simulation_.loop(), &simulation_.fabric(), absl::StrCat("user", hosts_.size()),
        random_.Next(), simulation_.cluster().client_endpoints(), simulation_.scenario().deadline));
    return hosts_.back().get();
  }
  Micros UpTo(Micros time) {
    return static_cast<Micros>(1 + random_.Below(static_cast<uint64_t>(time)));
  }

  void Write(ClientHost* host) {
    if (!writing_) return;
    const std::string value = absl::StrCat("v", journal_.size());
    const uint64_t number = random_.Below(1 + random_.Below(80));  // Rare keys have time to expire.
    const std::string key = absl::StrCat("k", number);
    const int64_t now_s = (testing::SimClock::kEpoch + simulation_.loop().Now()) / kSecond;
    const bool two = random_.OneIn(3);
    journal_[value].items = two ? 2 : 1;
    host->core().Call(
        two ? WatchedTransaction({key, absl::StrCat("k", number + 1)}, value)
            : WatchedPut(key, value, now_s + 1),
        Target::Key(), 0,
        [=, this](const Answer& answer) {
          journal_[value].outcome = answer.outcome;
          if (const uint64_t version = answer.reply.write().version(); version != 0) {
            acknowledged_.push_back({key, BucketOfKey(key), version});
          }
          Write(host);
        },
        UpTo(kSecond / 10));
  }

  void Read(ClientHost* host, Position at) {
    api::Request request = StreamRead(at.id, at.after, 700);
    request.set_follows_splits(true);
    const bool eventual = random_.OneIn(3);
    request.mutable_read_stream()->set_eventual(eventual);
    *request.mutable_read_stream()->mutable_witness() = at.witness;
    request.mutable_read_stream()->set_limit(static_cast<uint32_t>(random_.Below(5)));
    const size_t due = acknowledged_.size();
    host->core().Call(
        request, Target::Group(at.id), 0,
        [=, this](const Answer& answer) mutable {
          const api::ReadStreamResult& page = answer.reply.read_stream();
          EXPECT_TRUE(Ok(answer) || answer.reply.code() == api::DEADLINE) << answer.reply.message();
          if (!Ok(answer)) return Read(host, at);
          EXPECT_EQ(page.parent(), at.parent);
          EXPECT_TRUE(page.has_witness());
          at.witness = page.witness();
          for (const api::StreamRecord& record : page.records()) {
            EXPECT_EQ(record.sequence(), ++at.after);
            Take(record);
          }
          if (at.after < page.last()) return Read(host, at);
          if (page.closed()) return ReadSuccessors(host, at, page);
          if (!eventual) ExpectAcknowledged(answer.reply.covered(), due, at);
          Read(host, at);
        },
        UpTo(kSecond / 20));
  }

  void ReadSuccessors(ClientHost* host, const Position& end, const api::ReadStreamResult& page) {
    EXPECT_EQ(page.successors_size(), 2);
    ++seen_["closed shard"];
    for (const uint32_t half : page.successors())
      Read(host, {half, end.after, end.id, end.checked, end.witness});
  }

  void ExpectAcknowledged(const api::BucketRange& buckets, size_t due, Position& at) {
    for (; at.checked < due; ++at.checked) {
      const Acknowledged& write = acknowledged_[at.checked];
      if (write.bucket < buckets.first() || write.bucket > buckets.last()) continue;
      EXPECT_GE(newest_[write.key].first, write.version) << "a strong page lacks " << write.key;
    }
  }

  void Take(const api::StreamRecord& record) {
    const std::string key = TextOf(record.key().partition());
    EXPECT_EQ(record.old_item(), mirror_[key]) << key;
    mirror_[key] = record.new_item();
    if (record.cause() == api::StreamRecord::EXPIRY) {
      seen_["expiry of an owed item"] += consumed_[key] != newest_[key];
      return;
    }
    newest_[key] = {record.stamp(), TextOf(model::FindEncoded(record.new_item(), "v"))};
    ++journal_.at(newest_[key].second).records;
  }

  void Consume(ClientHost* host, uint32_t group) {
    api::Request request;
    request.set_follows_splits(true);
    request.mutable_read_owed()->set_table(kWatched);
    request.mutable_read_owed()->set_group(group);
    for (const auto& [id, witness] : witnesses_)
      *request.mutable_read_owed()->add_witnesses() = witness;
    host->core().Call(request, Target::Group(group), 0, [=, this](const Answer& answer) {
      EXPECT_NE(answer.reply.code(), api::OTHER_HISTORY);
      if (!Ok(answer)) return ConsumeAfterFailure(host, group);
      witnesses_[group] = answer.reply.read_owed().witness();
      owed_[group] = answer.reply.read_owed().waiting();
      api::Request settle;
      settle.set_follows_splits(true);
      settle.mutable_settle_owed()->set_table(kWatched);
      settle.mutable_settle_owed()->set_group(group);
      for (const api::Owed& row : answer.reply.read_owed().rows()) {
        auto& consumed = consumed_[TextOf(row.key().partition())];
        EXPECT_GE(row.version(), consumed.first);
        consumed = {row.version(), TextOf(model::FindEncoded(row.values(), "v"))};
        api::Receipt& receipt = *settle.mutable_settle_owed()->add_receipts();
        *receipt.mutable_key() = row.key();
        receipt.set_version(row.version());
      }
      const Micros pause = UpTo(3 * kSecond);
      host->executor().At(host->Now() + pause, [=, this] {
        host->core().Call(settle, Target::Group(group), 0,
                          [=, this](const Answer&) { Consume(host, group); });
      });
    });
  }

  void ConsumeAfterFailure(ClientHost* host, uint32_t group) {
    api::Request request;
    request.mutable_map();
    const auto go_on = [this, host, group](const Answer& answer) {
      const std::vector<uint32_t> halves = SuccessorsOf(answer.reply.map(), group);
      if (halves.empty()) return Consume(host, group);
      owed_.erase(group);
      for (const uint32_t half : halves) Consume(host, half);
    };
    host->core().Call(request, Target::Any(), 0, go_on, UpTo(kSecond / 5));
  }

  Simulation& simulation_;
  ChangeEvents& seen_;
  testing::SimRandom random_;
  bool writing_ = true;
  std::map<std::string, Written> journal_;     // By value.
  std::map<std::string, std::string> mirror_;  // The items, by the stream.
  Versions newest_;
  Versions consumed_;
  std::vector<Acknowledged> acknowledged_;      // Puts, in the order of their answers.
  std::map<uint32_t, uint64_t> owed_;           // Rows, by id.
  std::map<uint32_t, api::Witness> witnesses_;  // From the pages of owed rows, by id.
  std::vector<std::unique_ptr<ClientHost>> hosts_;
};

void RunChangesUnderFaults(uint64_t seed, ChangeEvents& seen) {
  Scenario scenario = Draw(seed);
  scenario.faults_for = 10 * kSecond;
  Simulation simulation(scenario);
  StartWatched(simulation,
               {"stream { view: NEW_AND_OLD_IMAGES }", "write_behind { attributes: 'v' }"});
  ChangeUsers users(simulation, seen);
  simulation.RunFaults();
  for (size_t kind = seed % kChangeSeeds; kind < kFaults; kind += kChangeSeeds) {
    simulation.WaitFor([&] { return simulation.nemesis().Inflict(Fault(kind), 3 * kSecond); },
                       kPatience);
    simulation.RunFor(3 * kSecond);
  }
  users.StopWriting();
  simulation.Converge();
  simulation.RunFor(2 * kPatience);  // Abandoned writes end, and the last items are purged.
  users.Judge();
  seen["snapshot"] += ExpectConsistent(simulation).nodes.snapshots_installed;
}

TEST(ChangeFaults, EveryWriteIsRecordedOnceAndWrittenBehind) {
  ChangeEvents seen;
  for (const uint64_t seed : SuiteSeeds(kChangeSeeds)) {
    SCOPED_TRACE(absl::StrCat("FASTPATH_SEED=", seed));
    RunChangesUnderFaults(seed, seen);
    if (HasFailure()) return;
  }
  for (const char* event : {"ok write", "refused write", "unknown write", "expiry of an owed item",
                            "snapshot", "closed shard"}) {
    EXPECT_GT(seen[event], 0u) << event;
  }
}

Scenario OneRoomyGroup() {
  Scenario scenario = Roomy(1);
  scenario.groups = 1;
  return scenario;
}

TEST(Streams, ALongPollEndsWithTheNextWrite) {
  Simulation simulation(OneRoomyGroup());
  StartWatched(simulation, {"stream {}"});
  simulation.RunFor(kPatience);  // Leaders are still moving, and that ends a poll too.
  Teller reader(simulation, "reader", 1);
  reader.Begin(StreamRead(1, 0, 5000), Target::Group(1), kPatience);
  simulation.RunFor(3 * kSecond);
  EXPECT_TRUE(reader.busy());
  EXPECT_TRUE(Ok(simulation.Ask(WatchedPut("a", "1"), Target::Key(), kPatience)));
  ASSERT_TRUE(simulation.WaitFor([&] { return !reader.busy(); }, kSecond / 10));
  EXPECT_EQ(reader.answer().reply.read_stream().records_size(), 1);
  ExpectNoProblems(simulation);
}

TEST(Streams, ADeposedLeaderDoesNotSayThatNothingHappened) {
  Simulation simulation(OneRoomyGroup());
  StartWatched(simulation, {"stream {}"});
  const size_t old = LeaderOf(simulation, 1).value();
  const uint32_t id = simulation.cluster().StatusOf(old).node();
  for (const size_t other : {(old + 1) % 3, (old + 2) % 3}) {
    simulation.fabric().Block(simulation.cluster().host(old), simulation.cluster().host(other));
    simulation.fabric().Block(simulation.cluster().host(other), simulation.cluster().host(old));
  }
  EXPECT_TRUE(Ok(simulation.Ask(WatchedPut("a", "1"), Target::Key(), kPatience)));
  for (const size_t other : {(old + 1) % 3, (old + 2) % 3}) {
    simulation.cluster().Kill(other, Death::kProcess);
  }
  EXPECT_FALSE(Ok(simulation.Ask(StreamRead(1, 0), Target::Node(id), 5 * kSecond)));
  ExpectConsistent(simulation);
}

TEST(Streams, RecordsStayForTheirTimeAlsoUnderANewLeader) {
  Simulation simulation(OneRoomyGroup());
  StartWatched(simulation, {"stream { keep_seconds: 32 }"});
  for (const char* value : {"old", "new"}) {
    for (const char* key : {"a", "b", "c"})
      simulation.Ask(WatchedPut(key, value), Target::Key(), kPatience);
    simulation.RunFor(15 * kSecond);
  }
  EXPECT_EQ(KeptRecords(simulation, 1).trimmed(), 0u);
  simulation.cluster().Kill(LeaderOf(simulation, 1).value(), Death::kProcess);
  simulation.RunFor(10 * kSecond);
  EXPECT_EQ(KeptRecords(simulation, 1).trimmed(), 3u);
  EXPECT_EQ(simulation.Ask(StreamRead(1, 2), Target::Group(1), kPatience).reply.code(),
            api::TRIMMED);
  simulation.RunFor(15 * kSecond);
  EXPECT_EQ(KeptRecords(simulation, 1).trimmed(), 6u);
  ExpectConsistent(simulation);
}

TEST(Streams, PastTheNodesLimitTheLongestShardLosesItsOldestRecords) {
  Scenario scenario = Roomy(1);
  scenario.groups = 2;
  scenario.stream_bytes = 50'000;
  Simulation simulation(scenario);
  StartWatched(simulation, {"stream { view: NEW_IMAGE }"});
  std::map<uint32_t, int> left = {{1, 100}, {2, 10}};
  for (int i = 0; i < 400; ++i) {
    const std::string key = absl::StrCat("k", i);
    if (left[GroupOfKey(2, key)]-- <= 0) continue;
    simulation.Ask(WatchedPut(key, std::string(940, 'x')), Target::Key(), kPatience);
  }
  simulation.RunFor(3 * kSecond);
  const api::ReadStreamResult longest = KeptRecords(simulation, 1);
  EXPECT_EQ(longest.after(), 100u);
  EXPECT_NEAR(longest.records_size(), 37, 3);  // A record has about 1,000 bytes.
  EXPECT_EQ(KeptRecords(simulation, 2).records_size(), 10);
  ExpectConsistent(simulation);
}

// A coordinator dies while it holds locks. Its successor may still commit.
TEST(ReadOnly, NothingChangesAfterTheSwitchHasReturned) {
  ForEachSeed(SeedCount(6), [](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.groups = 4;
    Simulation simulation(scenario);
    StartWatched(simulation, {"stream {}"});
    std::vector<std::unique_ptr<Teller>> writers;
    for (uint64_t i = 0; i < 40; ++i) {
      const std::string name = absl::StrCat("w", i);
      writers.push_back(std::make_unique<Teller>(simulation, name, i));
      writers.back()->Begin(WatchedTransaction({name + "a", name + "b", name + "c"}, "1"),
                            Target::Key(), kPatience);
      simulation.RunFor(500);
    }
    simulation.cluster().Kill((LeaderOf(simulation, 0).value() + 1) % 3, Death::kProcess);
    ASSERT_TRUE(Ok(ChangeWatched(simulation, "read_only: true")));
    const auto records = [&] {
      uint64_t sum = 0;
      for (uint32_t group = 1; group <= 4; ++group) sum += KeptRecords(simulation, group).last();
      return sum;
    };
    const uint64_t at_the_switch = records();
    EXPECT_EQ(simulation.Ask(WatchedPut("a", "1"), Target::Key(), kPatience).reply.code(),
              api::READ_ONLY);
    simulation.RunFor(kPatience);
    EXPECT_EQ(records(), at_the_switch);
    EXPECT_EQ(at_the_switch % 3, 0u);
    ExpectConsistent(simulation);
  });
}

TEST(ReadOnly, HeldTablesAreNeitherCreatedNorDeletedAlsoAfterARestart) {
  Simulation simulation(OneRoomyGroup());
  StartWatched(simulation, {});
  const auto code = [&](const api::Request& request) {
    return simulation.Ask(request, Target::Group(0), kPatience).reply.code();
  };
  api::Request hold;
  hold.mutable_cluster()->set_hold_tables(true);
  ASSERT_EQ(code(hold), api::OK);
  for (size_t node = 0; node < 3; ++node) simulation.cluster().Kill(node, Death::kProcess);
  for (size_t node = 0; node < 3; ++node) simulation.cluster().Start(node);
  api::Request removal;
  removal.mutable_delete_table()->set_name(kWatched);
  EXPECT_EQ(code(removal), api::READ_ONLY);
  EXPECT_EQ(code(CreateTable("later", true)), api::READ_ONLY);
  EXPECT_EQ(code(CreateTable(kWatched, true)), api::TABLE_EXISTS);
  EXPECT_EQ(code(CreateTable("fastpath_leases", true)), api::OK);
  hold.mutable_cluster()->set_hold_tables(false);
  ASSERT_EQ(code(hold), api::OK);
  EXPECT_EQ(code(CreateTable("later", true)), api::OK);
  EXPECT_EQ(code(removal), api::OK);
}

TEST(Streams, TheyWaitForTheLastNodesUpgrade) {
  Simulation simulation(OneRoomyGroup());
  SimCluster& cluster = simulation.cluster();
  for (size_t node = 0; node < 3; ++node) cluster.UseProgram(node, partition::kStreamVersion - 1);
  StartWatched(simulation, {});
  for (size_t node = 0; node < 3; ++node) {
    for (const char* change : {"stream {}", "read_only: true", "write_behind { items: true }"}) {
      EXPECT_EQ(ChangeWatched(simulation, change).reply.code(), api::UNIMPLEMENTED) << change;
    }
    cluster.Kill(node, Death::kProcess);
    cluster.UseProgram(node, partition::kCommandVersion);
    cluster.Start(node);
    simulation.RunFor(10 * kSecond);
  }
  EXPECT_TRUE(Ok(ChangeWatched(simulation, "stream {}")));
  simulation.Ask(WatchedPut("a", "1"), Target::Key(), kPatience);
  EXPECT_EQ(KeptRecords(simulation, 1).records_size(), 1);
  ExpectConsistent(simulation);
}

}  // namespace
}  // namespace fastpath::sim
