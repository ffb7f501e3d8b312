// A whole one-node cluster behind real sockets, on a simulated disk and engine.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/spdlog.h>

#include <chrono>
#include <thread>

#include "node/io/admin.h"
#include "node/io/network.h"
#include "node/node.h"
#include "partition/model/codec.h"
#include "partition/protocol/frame.h"
#include "partition/regions/clock.h"
#include "tests/node/loopback.h"
#include "tests/support/sim_disk.h"
#include "tests/support/sim_engine.h"
#include "tests/support/sim_executor.h"
#include "tests/support/sim_volume.h"

namespace fastpath::node {
namespace {

using ::testing::HasSubstr;
using testing::RawClient;
using testing::RunUntil;

class ServerTest : public ::testing::Test {
 protected:
  ServerTest() { spdlog::set_level(spdlog::level::off); }

  void Start(Limits limits = {}) {
    ports_disk_ = disk_.Attach(&executor_, &clock_);
    engine_ = storage::OpenSimEngine(&store_, {}, &executor_);
    NodeOptions options;
    options.client_listen = "127.0.0.1:0";
    options.peer_listen = "127.0.0.1:0";
    options.groups = 2;
    options.limits = limits;
    options.log.segment_bytes = 1 << 20;
    ready_ = false;
    node_ = std::make_unique<Node>(
        options,
        Ports{&clock_, &random_, &executor_, &clients_, &peers_, ports_disk_.get(), engine_.get(),
              /*secrets=*/nullptr, &volume_},
        Node::Callbacks{.ready = [this] { ready_ = true; },
                        .failed = [](absl::Status why) { FAIL() << why; }});
    node_->Start();
    ASSERT_TRUE(RunUntil(executor_, [&] { return ready_; }));
    Dial();
  }

  void Dial() {
    client_.reset();
    clients_.Connect(node_->client_address(), [this](auto made) {
      ASSERT_TRUE(made.ok()) << made.status();
      client_ = *std::move(made);
      client_->Start({.on_frame =
                          [this](std::string_view frame) {
                            api::Reply reply;
                            ASSERT_TRUE(reply.ParseFromArray(frame.data(), frame.size()));
                            const uint64_t id = reply.id();
                            replies_[id] = std::move(reply);
                          },
                      .on_close = [this](absl::Status) { ended_ = true; }});
    });
    ASSERT_TRUE(RunUntil(executor_, [&] { return client_ != nullptr; }));
  }

  uint64_t Send(api::Request request) {
    request.set_id(++last_id_);
    client_->Send(absl::Cord(request.SerializeAsString()));
    return last_id_;
  }
  api::Reply Ask(api::Request request) {
    const uint64_t id = Send(std::move(request));
    EXPECT_TRUE(RunUntil(executor_, [&] { return replies_.contains(id); }));
    return replies_[id];
  }

  api::Reply CreateTable(const std::string& name) {
    api::Request request;
    api::Table* table = request.mutable_create_table()->mutable_table();
    table->set_name(name);
    table->mutable_partition_key()->set_name("id");
    table->mutable_partition_key()->set_type(api::S);
    return Ask(request);
  }
  api::Request Put(const std::string& table, uint32_t group, const std::string& id,
                   size_t bytes = 10) {
    model::Item item;
    item.Set("id", model::Value::String(id));
    item.Set("v", model::Value::String(std::string(bytes, 'v')));
    api::Request request;
    request.set_group(group);
    request.mutable_write()->set_table(table);
    api::Session* session = request.mutable_write()->mutable_session();
    session->set_client(std::string(16, 'c'));
    session->set_sequence(++last_sequence_);
    session->set_not_after(static_cast<uint64_t>(clock_.Wall()) + 60'000'000);
    request.mutable_write()->mutable_put()->set_item(model::EncodeItem(item));
    return request;
  }
  static api::Request Get(const std::string& table, uint32_t group, const std::string& id) {
    api::Request request;
    request.set_group(group);
    request.mutable_get()->set_table(table);
    request.mutable_get()->mutable_key()->set_partition(
        model::EncodeValue(model::Value::String(id)));
    return request;
  }
  // Tries both groups, as a client without a map would.
  api::Reply AskEither(const std::function<api::Request(uint32_t)>& request) {
    api::Reply reply = Ask(request(1));
    return reply.code() == api::WRONG_GROUP ? Ask(request(2)) : reply;
  }

  AsioExecutor executor_;
  SystemClock clock_;
  testing::SimRandom random_{7};
  storage::SimDisk disk_{&random_};
  storage::SimStore store_;
  storage::SimVolume volume_{&disk_, &store_};
  TcpNetwork clients_{
      &executor_,
      {.preface = std::string(kClientPreface), .frame_limit_bytes = kClientFrameLimitBytes}};
  TcpNetwork peers_{
      &executor_,
      {.preface = std::string(kPeerPreface), .frame_limit_bytes = kPeerFrameLimitBytes}};
  std::unique_ptr<storage::Disk> ports_disk_;
  std::unique_ptr<storage::Engine> engine_;
  std::unique_ptr<Node> node_;
  std::unique_ptr<Connection> client_;
  std::map<uint64_t, api::Reply> replies_;
  uint64_t last_id_ = 0;
  uint64_t last_sequence_ = 0;
  bool ready_ = false;
  bool ended_ = false;
};

TEST_F(ServerTest, WritesAndReadsAcrossARestart) {
  Start();
  ASSERT_EQ(CreateTable("tab").code(), api::OK);
  const auto put = AskEither([&](uint32_t group) { return Put("tab", group, "a"); });
  ASSERT_EQ(put.code(), api::OK) << put.message();
  EXPECT_GT(put.write().version(), 0u);
  const auto got = AskEither([](uint32_t group) { return Get("tab", group, "a"); });
  ASSERT_EQ(got.code(), api::OK) << got.message();
  EXPECT_TRUE(got.get().found());
  EXPECT_EQ(got.get().version(), put.write().version());
  EXPECT_GE(got.stamp(), put.stamp());
  const std::string cluster = node_->identity().cluster_id;

  node_.reset();  // A crash: the engine forgets what it had not persisted.
  engine_.reset();
  ports_disk_.reset();
  Start();
  EXPECT_EQ(node_->identity().cluster_id, cluster);
  const auto again = AskEither([](uint32_t group) { return Get("tab", group, "a"); });
  ASSERT_EQ(again.code(), api::OK) << again.message();
  EXPECT_EQ(again.get().version(), put.write().version());
}

TEST_F(ServerTest, WrongRequestsGetTheirCodes) {
  Start();
  ASSERT_EQ(CreateTable("tab").code(), api::OK);
  EXPECT_EQ(CreateTable("tab").code(), api::TABLE_EXISTS);
  EXPECT_EQ(Ask(Put("unknown", 1, "a")).code(), api::TABLE_NOT_FOUND);
  EXPECT_EQ(Ask(Put("tab", 77, "a")).code(), api::WRONG_GROUP);
  EXPECT_EQ(Ask(api::Request()).code(), api::UNIMPLEMENTED);
  EXPECT_EQ(AskEither([&](uint32_t group) { return Put("tab", group, "a", 500 << 10); }).code(),
            api::TOO_LARGE);
  api::Request wrong_type = Get("tab", 1, "a");
  wrong_type.mutable_get()->mutable_key()->set_partition(model::EncodeValue(model::Value::Num(1)));
  EXPECT_EQ(Ask(wrong_type).code(), api::INVALID);
  const auto wrong_group = [&](const std::string& key) {
    return Ask(Get("tab", 1, key)).code() == api::WRONG_GROUP ? Ask(Get("tab", 1, key))
                                                              : Ask(Get("tab", 2, key));
  };
  const api::Reply refused = wrong_group("a");
  EXPECT_EQ(refused.code(), api::WRONG_GROUP);
  EXPECT_TRUE(refused.has_redirect());
}

TEST_F(ServerTest, ManyRequestsOfOneConnectionAreAnsweredByTheirIds) {
  Start();
  ASSERT_EQ(CreateTable("tab").code(), api::OK);
  std::vector<uint64_t> ids;
  for (int i = 0; i < 500; ++i) ids.push_back(Send(Put("tab", 1 + i % 2, std::to_string(i / 2))));
  ASSERT_TRUE(
      RunUntil(executor_, [&] { return replies_.contains(ids.back()) && replies_.size() > 500; }));
  int ok = 0;
  for (const uint64_t id : ids) ok += replies_[id].code() == api::OK;
  EXPECT_EQ(ok, 250);  // Each key in one of the two groups.
}

TEST_F(ServerTest, GetsThatArriveTogetherKeepNothingOfEachOther) {
  Start();
  ASSERT_EQ(CreateTable("tab").code(), api::OK);
  constexpr size_t kKeys = 40;
  // Every third key has no item. The others' sizes lie on both sides of a copied reply's limit.
  const auto bytes_of = [](size_t i) { return i % 3 == 0 ? 0 : 200 * i; };
  for (size_t i = 0; i < kKeys; ++i) {
    const auto put = [&](uint32_t group) {
      return Put("tab", group, std::to_string(i), bytes_of(i));
    };
    ASSERT_TRUE(bytes_of(i) == 0 || AskEither(put).code() == api::OK);
  }
  replies_.clear();
  const uint64_t first = last_id_ + 1;
  for (size_t i = 0; i < kKeys; ++i) {
    for (const uint32_t group : {1, 2}) {
      api::Request get = Get("tab", group, std::to_string(i));
      get.mutable_get()->set_return_capacity(i % 2 == 0);
      Send(std::move(get));
    }
    Send(Get("missing", 1, "a"));
  }
  ASSERT_TRUE(RunUntil(executor_, [&] { return replies_.size() == 3 * kKeys; }));
  for (size_t i = 0; i < kKeys; ++i) {
    const uint64_t id = first + 3 * i;
    const bool in_first = replies_[id].code() == api::OK;
    EXPECT_EQ(replies_[in_first ? id + 1 : id].code(), api::WRONG_GROUP);
    EXPECT_EQ(replies_[id + 2].code(), api::TABLE_NOT_FOUND);
    const api::GetResult& got = replies_[in_first ? id : id + 1].get();
    EXPECT_EQ(got.has_capacity(), i % 2 == 0);
    EXPECT_EQ(got.found(), bytes_of(i) != 0);
    const model::Item item = *model::DecodeItem(got.item());
    EXPECT_EQ(item.empty() ? 0 : item.Find("v")->text().size(), bytes_of(i));
  }
}

TEST_F(ServerTest, PastTheLimitIsOverloadedAtOnce) {
  Limits limits;
  limits.requests_per_connection = 4;
  Start(limits);
  ASSERT_EQ(CreateTable("tab").code(), api::OK);
  std::vector<uint64_t> ids;
  for (int i = 0; i < 200; ++i) ids.push_back(Send(Put("tab", 1 + i % 2, std::to_string(i / 2))));
  ASSERT_TRUE(RunUntil(executor_, [&] { return replies_.size() >= 201; }));
  int overloaded = 0;
  for (const uint64_t id : ids) overloaded += replies_[id].code() == api::OVERLOADED;
  EXPECT_GT(overloaded, 0);
  EXPECT_EQ(node_->metrics().overloaded, static_cast<uint64_t>(overloaded));
  EXPECT_EQ(AskEither([](uint32_t group) { return Get("tab", group, "0"); }).code(), api::OK);
}

// Reads that wait for the same moment are answered together, before the client reads any of it.
class CrowdTest : public ServerTest {
 protected:
  static constexpr size_t kReads = 100;
  static constexpr size_t kItemBytes = 300'000;

  // How many of them got the item. All are to get an answer.
  size_t ReadAllAtOnce(const Limits& limits) {
    Start(limits);
    EXPECT_EQ(CreateTable("tab").code(), api::OK);
    uint32_t group = 1;
    api::Reply put = Ask(Put("tab", group, "a", kItemBytes));
    if (put.code() == api::WRONG_GROUP) put = Ask(Put("tab", ++group, "a", kItemBytes));
    EXPECT_EQ(put.code(), api::OK) << put.message();
    std::vector<uint64_t> ids;
    for (size_t i = 0; i < kReads; ++i) {
      api::Request get = Get("tab", group, "a");
      get.mutable_get()->set_eventual(true);
      get.mutable_get()->set_min_stamp(put.stamp() + 1);
      ids.push_back(Send(std::move(get)));
    }
    Send(Put("tab", group, "a", kItemBytes));
    const auto answered = [&](uint64_t id) { return replies_.contains(id); };
    EXPECT_TRUE(RunUntil(executor_, [&] { return std::all_of(ids.begin(), ids.end(), answered); }));
    EXPECT_FALSE(ended_);
    size_t got = 0;
    for (const uint64_t id : ids) {
      const bool found = replies_[id].get().found();
      EXPECT_EQ(replies_[id].code(), found ? api::OK : api::OVERLOADED);
      got += found ? 1 : 0;
    }
    return got;
  }
};

TEST_F(CrowdTest, OfOneConnectionIsAnsweredWhole) {
  Limits limits;
  limits.reply_hard_bytes = 8 << 20;
  EXPECT_GT(ReadAllAtOnce(limits), 20u);
}

TEST_F(CrowdTest, OfAllConnectionsHoldsABoundedMemory) {
  Limits limits;
  limits.reply_bytes = 2 << 20;
  EXPECT_LT(ReadAllAtOnce(limits), 20u);
}

// OVERLOADED would tell the client that the request had no effect.
TEST_F(ServerTest, AChangeOfKeysWhoseAnswerHasNoRoomIsUnknown) {
  Limits limits;
  limits.reply_bytes = 512;
  Start(limits);
  api::Request request;
  api::AccessKey& key = *request.mutable_keys()->mutable_create();
  key.set_id("reader");
  key.set_secret("first");
  for (char c = 'a'; c < 'i'; ++c) key.mutable_rights()->add_read(std::string(200, c));
  EXPECT_EQ(Ask(request).code(), api::UNKNOWN);
  key.set_secret("second");
  EXPECT_THAT(Ask(request).message(), HasSubstr("exists already"));
}

// Like a process that hangs, or another service: the kernel accepts connections for it.
TEST_F(ServerTest, ANodeJoinsThoughItsFirstSeedIsSilent) {
  Start();
  std::vector<std::unique_ptr<Connection>> unheard;
  const auto silent = peers_.Listen(
      "127.0.0.1:0", [&](std::unique_ptr<Connection> made) { unheard.push_back(std::move(made)); });
  ASSERT_TRUE(silent.ok()) << silent.status();
  storage::SimDisk disk(&random_);
  storage::SimStore store;
  storage::SimVolume volume(&disk, &store);
  const auto ports_disk = disk.Attach(&executor_, &clock_);
  const auto engine = storage::OpenSimEngine(&store, {}, &executor_);
  NodeOptions options;
  options.client_listen = "127.0.0.1:0";
  options.peer_listen = "127.0.0.1:0";
  options.seeds = {*silent, node_->peer_address()};
  options.log.segment_bytes = 1 << 20;
  bool joined = false;
  Node second(options,
              Ports{&clock_, &random_, &executor_, &clients_, &peers_, ports_disk.get(),
                    engine.get(), /*secrets=*/nullptr, &volume},
              Node::Callbacks{.ready = [&] { joined = true; },
                              .failed = [](absl::Status why) { FAIL() << why; }});
  second.Start();
  EXPECT_TRUE(RunUntil(executor_, [&] { return joined; }));
  EXPECT_FALSE(unheard.empty());
  EXPECT_EQ(second.identity().cluster_id, node_->identity().cluster_id);
}

TEST_F(ServerTest, ARequestThatDoesNotParseEndsItsConnectionOnly) {
  Start();
  client_->Send(absl::Cord("\xff\xff\xff\xff rubbish"));
  ASSERT_TRUE(RunUntil(executor_, [&] { return ended_; }));
  Dial();
  EXPECT_EQ(CreateTable("tab").code(), api::OK);
  EXPECT_EQ(node_->metrics().malformed_frames, 1u);
}

// The id says which request it is, and the frame where the next one begins.
TEST_F(ServerTest, ARequestThatDoesNotParsePastItsIdIsRefusedAlone) {
  Start();
  ASSERT_EQ(CreateTable("tab").code(), api::OK);
  api::Request deep = Put("tab", 1, "a");
  api::Condition* condition = deep.mutable_write()->mutable_put()->mutable_condition();
  for (int i = 0; i < 200; ++i) condition = condition->mutable_not_();
  for (const api::Request& request : {Get("not UTF-8: \xff", 1, "a"), deep}) {
    ASSERT_EQ(Ask(request).code(), api::INVALID);
  }
  EXPECT_EQ(AskEither([&](uint32_t group) { return Put("tab", group, "a"); }).code(), api::OK);
  EXPECT_FALSE(ended_) << "others' requests are on this connection";
  EXPECT_EQ(node_->metrics().malformed_frames, 2u);
}

TEST_F(ServerTest, MapStatusHealthAndMetrics) {
  Start();
  api::Request map;
  map.mutable_map();
  const api::Reply reply = Ask(map);
  ASSERT_EQ(reply.map().groups_size(), 3);
  for (const auto& group : reply.map().groups()) EXPECT_EQ(group.leader_node(), 1u);
  map.mutable_map()->set_newer_than(reply.map().version());
  EXPECT_FALSE(Ask(map).has_map());
  EXPECT_EQ(AnswerAdmin(*node_, "/health").status, 200);
  EXPECT_EQ(AnswerAdmin(*node_, "/healthz/region").status, 200);
  EXPECT_EQ(AnswerAdmin(*node_, "/nope").status, 404);
  EXPECT_THAT(AnswerAdmin(*node_, "/status").body,
              HasSubstr("\"cluster_id\": \"" + Hex(node_->identity().cluster_id) + "\""));
  EXPECT_THAT(AnswerAdmin(*node_, "/metrics").body,
              HasSubstr("fastpath_requests_total{op=\"map\",code=\"OK\"} 2"));
  EXPECT_THAT(
      AnswerAdmin(*node_, "/metrics").body,
      HasSubstr("fastpath_command_version " + std::to_string(partition::kCommandVersion) + "\n"));
}

// The table "tab" is global, and the test plays its other member.
class ServerOfRegionTest : public ServerTest {
 protected:
  void SetUp() override {
    Start();
    const uint32_t space = CreateTable("tab").table().space();
    api::Request request;
    request.mutable_update_table()->set_name("tab");
    api::Membership& next = *request.mutable_update_table()->mutable_regions()->mutable_next();
    next.set_own(1);
    next.set_last_id(2);
    for (const std::string& cluster : {node_->identity().cluster_id, std::string(16, 'w')}) {
      api::Region& member = *next.add_members();
      member.set_id(next.members_size());
      member.set_name(member.id() == 1 ? "east" : "west");
      member.set_cluster_id(cluster);
      member.set_space(space);
    }
    const api::Reply changed = Ask(request);
    ASSERT_EQ(changed.code(), api::OK) << changed.message();
    ASSERT_TRUE(RunUntil(executor_, [&] { return Table().state() == api::ACTIVE; }));
  }

  const api::Table& Table() const { return node_->directory().Base().tables(0); }

  api::Request Follow(uint32_t journal, uint64_t after, uint32_t wait_ms) const {
    api::Request request;
    api::ReadStatesRequest& read = *request.mutable_read_states();
    read.set_table("tab");
    read.set_group(1);
    *read.mutable_source() = Table().regions().members(0);
    *read.mutable_asker() = Table().regions().members(1);
    read.mutable_buckets()->set_last(65535);
    read.mutable_follow()->set_journal(journal);
    read.mutable_follow()->set_after(after);
    read.mutable_follow()->set_wait_ms(wait_ms);
    return request;
  }

  // A new node serves no states until its peer has answered, or has been silent for a while.
  void AwaitStates() {
    EXPECT_TRUE(RunUntil(executor_, [&] { return Ask(Follow(0, 0, 0)).code() == api::OK; }));
  }

  // Writes one item of group 1, and returns its key.
  api::Key PutInFirstGroup(const std::string& prefix) {
    for (std::string id = prefix;; id += "x") {
      if (Ask(Put("tab", 1, id)).code() != api::WRONG_GROUP) return Get("tab", 1, id).get().key();
    }
  }

  Proposed Merge(command::Command command) {
    command.mutable_merge()->set_space(Table().space());
    command.mutable_merge()->set_region(2);
    command.mutable_merge()->mutable_buckets()->set_last(32767);
    std::optional<Proposed> result;
    node_->shard().Find(1)->ProposeMerge(&command, [&](const Proposed& proposed) {
      result = {.code = proposed.code == api::OK ? proposed.outcome->code() : proposed.code,
                .message = proposed.message,
                .ahead_us = proposed.ahead_us};
    });
    EXPECT_TRUE(RunUntil(executor_, [&] { return result.has_value(); }));
    return result.value();
  }
};

TEST_F(ServerOfRegionTest, OnlyMembersOfThisClusterAreServed) {
  AwaitStates();
  api::Request request = Follow(0, 0, 0);
  const api::Reply served = Ask(request);
  EXPECT_EQ(served.code(), api::OK) << served.message();
  EXPECT_EQ(served.covered().last(), 32767u);
  request.mutable_read_states()->mutable_asker()->set_cluster_id(std::string(16, 'r'));
  EXPECT_EQ(Ask(request).code(), api::CONDITION_FAILED);
  request.mutable_read_states()->mutable_source()->set_cluster_id(std::string(16, 'r'));
  EXPECT_EQ(Ask(request).code(), api::TABLE_NOT_FOUND);
}

TEST_F(ServerOfRegionTest, AFollowSleepsThroughTheAskersOwnChanges) {
  AwaitStates();
  const api::ReadStatesResult end = Ask(Follow(0, 0, 0)).read_states();
  const api::Key merged = PutInFirstGroup("merged");
  const api::ReadStatesResult first = Ask(Follow(end.journal(), end.last(), 0)).read_states();
  ASSERT_EQ(first.states_size(), 1);
  const uint64_t poll = Send(Follow(end.journal(), first.after(), 5'000));

  command::Command command;
  command.mutable_merge()->set_sender_stamp(first.stamp() + 1);
  api::ItemState& tombstone = *command.mutable_merge()->add_states();
  *tombstone.mutable_key() = merged;
  tombstone.set_clock(partition::regions::EncodeClock({.winner = {first.stamp() + 1, 2}}));
  ASSERT_EQ(Merge(command).code, api::OK);
  const api::Key own = PutInFirstGroup("own");

  ASSERT_TRUE(RunUntil(executor_, [&] { return replies_.contains(poll); }));
  const api::ReadStatesResult& page = replies_[poll].read_states();
  ASSERT_EQ(page.states_size(), 1);
  EXPECT_EQ(page.states(0).key().partition(), own.partition());
  EXPECT_EQ(page.after(), first.after() + 2);
}

TEST_F(ServerOfRegionTest, AMergeFromTheFutureStaysOutOfTheLog) {
  const Replica& replica = *node_->shard().Find(1);
  const raft::Index before = replica.raft().last_index();
  command::Command command;
  command.mutable_merge()->set_sender_stamp(replica.LogNow() + 3'600'000'000);
  const Proposed refused = Merge(command);
  EXPECT_EQ(refused.code, api::NOT_READY);
  EXPECT_GT(refused.ahead_us, 3'000'000'000);
  EXPECT_EQ(replica.raft().last_index(), before);
}

TEST_F(ServerTest, MetricsOfDynamoDbsOperations) {
  Start();
  OperationCounters operations;
  operations.Count("PutItem", "", 40);
  operations.Count("PutItem", "", 50);
  operations.Count("PutItem", "ConditionalCheckFailedException", 4'000);
  const std::string metrics = AnswerAdmin(*node_, "/metrics", {.operations = &operations}).body;
  const std::string name = "fastpath_gateway_operations_total{operation=\"PutItem\",exception=";
  EXPECT_THAT(metrics, HasSubstr(name + "\"\"} 2\n"));
  EXPECT_THAT(metrics, HasSubstr(name + "\"ConditionalCheckFailedException\"} 1\n"));
  EXPECT_THAT(metrics,
              HasSubstr("fastpath_gateway_operation_seconds_count{operation=\"PutItem\"} 3\n"));
}

TEST_F(ServerTest, MetricsOfTheEnginesMemory) {
  Start();
  const storage::RocksOptions engine{.memtable_bytes = 5, .block_cache_bytes = 7};
  const std::string metrics = AnswerAdmin(*node_, "/metrics", {.engine = &engine}).body;
  EXPECT_THAT(metrics, HasSubstr("fastpath_engine_memtable_bytes 5\n"));
  EXPECT_THAT(metrics, HasSubstr("fastpath_engine_block_cache_bytes 7\n"));
}

TEST_F(ServerTest, ShutdownRefusesWritesAndTurnsHealthOff) {
  Start();
  ASSERT_EQ(CreateTable("tab").code(), api::OK);
  bool done = false;
  node_->Shutdown([&] { done = true; });
  EXPECT_EQ(AnswerAdmin(*node_, "/health").status, 503);
  EXPECT_EQ(AnswerAdmin(*node_, "/healthz/region").body, "this node is stopping\n");
  EXPECT_EQ(Ask(Put("tab", 1, "a")).code(), api::SHUTTING_DOWN);
  EXPECT_TRUE(RunUntil(executor_, [&] { return done; }));
}

TEST_F(ServerTest, DigestsAreProposedAndRead) {
  Start();
  api::Request request;
  request.mutable_digest()->set_group(1);
  const api::Reply asked = Ask(request);
  ASSERT_EQ(asked.code(), api::OK) << asked.message();
  request.mutable_digest()->set_index(asked.digest().index());
  ASSERT_TRUE(RunUntil(executor_, [&] { return Ask(request).code() == api::OK; }));
}

// Such a table would reach meta's log and stop the group on every node.
TEST_F(ServerTest, ATableWithAFieldOfALaterVersionIsRefusedBeforeTheLog) {
  Start();
  api::Request request;
  api::Table* table = request.mutable_create_table()->mutable_table();
  table->set_name("later");
  table->mutable_partition_key()->set_name("id");
  table->mutable_partition_key()->set_type(api::S);
  table->GetReflection()->MutableUnknownFields(table)->AddVarint(1000, 1);
  EXPECT_EQ(Ask(request).code(), api::UNIMPLEMENTED);
  EXPECT_EQ(CreateTable("books").code(), api::OK);
}

TEST_F(ServerTest, ATableIsChangedDescribedAndMeasured) {
  Start();
  ASSERT_EQ(CreateTable("books").code(), api::OK);
  auto update = [&](const std::function<void(api::UpdateTableRequest*)>& fill) {
    api::Request request;
    request.mutable_update_table()->set_name("books");
    fill(request.mutable_update_table());
    return Ask(request);
  };
  auto describe = [&] {
    api::Request request;
    request.mutable_describe_table()->set_name("books");
    return Ask(request);
  };
  for (int i = 0; i < 200; ++i) {
    const std::string id = std::to_string(i);
    ASSERT_EQ(AskEither([&](uint32_t group) { return Put("books", group, id); }).code(), api::OK);
  }
  const api::Reply changed =
      update([](auto* change) { change->mutable_ttl()->set_attribute("expires"); });
  EXPECT_EQ(changed.code(), api::OK);
  EXPECT_EQ(changed.table().state(), api::UPDATING);
  api::Reply described = describe();
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (described.table().state() == api::UPDATING && std::chrono::steady_clock::now() < end) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    described = describe();
  }
  EXPECT_EQ(described.table().state(), api::ACTIVE);
  EXPECT_EQ(described.table().ttl_attribute(), "expires");
  EXPECT_EQ(update([](auto* change) { change->mutable_tag()->add_tags()->set_key("team"); })
                .table()
                .tags_size(),
            1);
  EXPECT_EQ(describe().table().tags_size(), 1);
  EXPECT_EQ(update([](auto* change) { change->set_deletion_protection(true); }).code(), api::OK);
  api::Request removal;
  removal.mutable_delete_table()->set_name("books");
  EXPECT_EQ(Ask(removal).code(), api::INVALID);
  EXPECT_EQ(update([](auto* change) { change->set_deletion_protection(false); }).code(), api::OK);
  update([](auto* change) {
    change->mutable_throughput()->set_provisioned(true);
    change->mutable_throughput()->set_read_units(5);
    change->mutable_throughput()->set_write_units(6);
  });
  EXPECT_EQ(describe().table().throughput().write_units(), 6u);
  uint64_t items = 0;
  for (uint32_t group : {1u, 2u}) {
    api::Request request;
    request.mutable_table_size()->set_table("books");
    request.mutable_table_size()->set_group(group);
    const api::Reply size = Ask(request);
    EXPECT_TRUE(size.table_size().exact());
    items += size.table_size().items();
  }
  EXPECT_EQ(items, 200u);
  EXPECT_EQ(Ask(removal).code(), api::OK);
  EXPECT_EQ(describe().code(), api::TABLE_NOT_FOUND);
}

}  // namespace
}  // namespace fastpath::node
