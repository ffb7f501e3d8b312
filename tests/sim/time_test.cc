// Wall clocks jump, monotonic clocks drift, nodes pause and answers are lost (cases 7 and 29 to 34
// of tests/DESIGN.md).
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/peers/peer_clock.h"
#include "tests/sim/fixture.h"
#include "tests/sim/raw_client.h"

namespace fastpath::sim {
namespace {

constexpr Micros kTenMinutes = 600 * kSecond;

api::Request CountUnder(uint64_t sequence, uint64_t done_below, Micros not_after) {
  return InSession(Increment("counted", 1), "0123456789abcdef", sequence, done_below, not_after);
}

class Time : public CheckedTest {
 protected:
  size_t Leader() { return LeaderOf(1).value_or(0); }  // It leads the first data group.
  // The counter's value by a strong read; "0" if there is no item.
  std::string Counted() {
    const std::string count = Read("counted", 10 * kSecond);
    return count.empty() ? "0" : count;
  }
  uint64_t Epoch() {
    const api::Map map = Ask(RequestOf("map {}"), Target::Any(), 5 * kSecond).reply.map();
    const auto found = std::ranges::find(map.groups(), 1u, &api::GroupDescriptor::group);
    return found == map.groups().end() ? 0 : found->epoch();
  }
  // The log time of the one data group, by a write.
  int64_t Stamp() { return static_cast<int64_t>(Must(PutOnce("stamp", 10 * kSecond)).stamp()); }
  // Unlike WaitFor, it looks every millisecond.
  void AwaitClosely(const std::function<bool()>& done) {
    for (int ms = 0; ms < 10'000 && !done(); ++ms) RunFor(kSecond / 1000);
  }
  // The node's clock is as slow as the bound allows, and the others are as fast.
  void DriftAgainst(size_t slow) {
    for (size_t node = 0; node < 3; ++node)
      cluster().SetDrift(node, node == slow ? -50'000 : 50'000);
  }

  // Kills the group's leader, and restarts it after another node had time to take over.
  void FailOver(uint32_t group) {
    Outage(LeaderOf(group).value_or(0), Death::kProcess, 3 * kSecond);
    RunFor(2 * kSecond);
  }

  // The leader restarts with a wrong clock, and campaigns while it knows no other. Then a bare
  // majority votes, in which only one clock is right. True if that node was elected.
  bool ElectAfterARestart(uint64_t seed, uint32_t replicas) {
    Scenario scenario = Roomy(seed, /*groups=*/1);
    scenario.nodes = scenario.replication_factor = replicas;
    StartCluster(scenario);
    RunFor(15 * kSecond);  // Until the leaders stay.
    const size_t first = Leader(), majority = replicas / 2 + 1;
    const auto node = [&](size_t i) { return (first + i) % replicas; };
    for (size_t i = 1; i < replicas; ++i) {
      i < majority ? cluster().Pause(node(i)) : cluster().Kill(node(i), Death::kProcess);
    }
    cluster().Kill(first, Death::kProcess);
    RunFor(5 * kSecond);
    for (size_t i = 0; i + 1 < majority; ++i) cluster().SetClock(node(i), kTenMinutes);
    cluster().Start(first);
    const auto campaigns = [&] {
      const api::StatusResult status = cluster().StatusOf(first);
      return status.replicas_size() == 2 && status.replicas(1).role() != "follower";
    };
    AwaitClosely(campaigns);
    for (size_t i = 1; i < majority; ++i) cluster().Resume(node(i));
    RunFor(kSecond / 20);
    const bool elected = LeaderOf(1) == first;
    EXPECT_NEAR(Stamp(), Wall(), 500'000) << replicas << " replicas";
    for (size_t i = majority; i < replicas; ++i) cluster().Start(node(i));
    return elected;
  }

  // Whether the node has all replicas it can get, and each has applied something.
  bool AppliesAll(size_t node) {
    const api::StatusResult status = cluster().StatusOf(node);
    const auto applies = [](const api::ReplicaStatus& replica) { return replica.applied() != 0; };
    return status.replicas_size() == static_cast<int>(groups()) + 1 &&
           std::ranges::all_of(status.replicas(), applies);
  }
};

// ------------------------------------------------------------------------- clocks

TEST_F(Time, Case29_StampsFollowTheMedianWhileAMinorityJumps) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed, /*groups=*/1);
    scenario.clients = scenario.lanes = 1;
    StartBusy(scenario);
    testing::SimRandom random(seed);
    int64_t last = 0;
    for (int step = 0; step < 40; ++step) {
      const auto jump = static_cast<Micros>(random.Below(2 * kTenMinutes)) - kTenMinutes;
      cluster().SetClock(seed % 3, jump);
      if (step % 10 == 9) FailOver(1);
      RunFor(static_cast<Micros>(random.Below(kSecond)));
      const int64_t stamp = Stamp();
      EXPECT_GT(stamp, last);
      EXPECT_NEAR(stamp, Wall(), 500'000) << "step " << step;
      last = stamp;
    }
  });
}

// A node without a replica of meta must not give clients its own clock as log time.
TEST_F(Time, Case30_ANodeWhoseClockIsFarAheadLeadsNoWriterAstray) {
  Scenario scenario = Calm(1, /*groups=*/1);
  scenario.nodes = 4;
  StartCluster(scenario);
  for (size_t node = 0; node < cluster().size(); ++node) {
    const bool has_meta = cluster().process(node)->shard().Find(kMetaGroup) != nullptr;
    if (!has_meta) cluster().SetClock(node, 3600 * kSecond);
  }
  for (uint64_t i = 0; i < 12; ++i) {  // Each asks for its own first map.
    Teller& teller = NewTeller(i).Begin(Put("key", "value"), Target::Key(), 5 * kSecond);
    ASSERT_TRUE(WaitFor([&] { return !teller.busy(); }, 6 * kSecond));
    EXPECT_TRUE(Works(teller.answer()));
  }
}

// The node takes log time from any of its replicas. Its gateway computes from that how long a write
// is remembered for an SDK's retry. With a slow clock the write would be executed twice.
TEST_F(Time, Case30_ANodeWithoutAReplicaOfMetaTellsLogTime) {
  Scenario scenario = Calm(1, /*groups=*/8);
  scenario.nodes = 5;
  StartCluster(scenario);
  for (size_t node = 0; node < cluster().size(); ++node) {
    SCOPED_TRACE(node);
    if (cluster().StatusOf(node).replicas().empty()) continue;
    cluster().SetClock(node, -65 * kSecond);
    RunFor(2 * kSecond);
    RawClient client(simulation(), absl::StrCat("client", node), node);
    client.Send(RequestOf("map {}"), 0);
    const api::Reply reply = client.Hear();
    EXPECT_NEAR(static_cast<int64_t>(reply.log_time()), Wall(), kSecond);
    cluster().SetClock(node, 0);
  }
}

// A client whose clock is ahead gets the log time with the refusal, so that it can retry.
TEST_F(Time, Case30_ALastMomentTooFarAheadIsToldWithLogTime) {
  StartBusy(Calm(1, /*groups=*/1));
  RawClient client(simulation(), "ahead", Leader());
  client.Send(CountUnder(1, 0, Wall() + kTenMinutes + kSecond), Epoch());
  const api::Reply reply = client.Hear();
  EXPECT_EQ(reply.code(), api::SESSION_EXPIRED) << reply.ShortDebugString();
  EXPECT_NEAR(static_cast<int64_t>(reply.log_time()), Wall(), kSecond);
  EXPECT_EQ(Counted(), "0");
}

// No command tells a quiet group's restarted replica the time. (The item is not purged yet.)
TEST_F(Time, Case29_ARestartedReplicaOfAQuietGroupHidesWhatExpired) {
  Scenario scenario = Calm(1, /*groups=*/1);
  scenario.clients = 0;
  StartBusy(scenario);
  const int64_t expires_s = NowSeconds() + 60;
  ASSERT_TRUE(Works(Ask(PutExpiring("quiet", expires_s), 5 * kSecond)));
  RunFor(30 * kSecond);
  const size_t follower = (Leader() + 1) % 3;
  Outage(follower, Death::kProcess, kSecond);
  RunFor(kSecond);
  RawClient client(simulation(), "raw", follower);
  const uint64_t epoch = Epoch();
  const auto sees = [&] {
    client.Send(Get(kExpiringTable, "quiet", /*eventual=*/true), epoch);
    const api::Reply reply = client.Hear();
    EXPECT_EQ(reply.code(), api::OK) << reply.ShortDebugString();
    return reply.get().found();
  };
  EXPECT_TRUE(sees());
  RunFor(expires_s * kSecond + kSecond - Wall());
  EXPECT_FALSE(sees());
}

// The history knows each item's expiry in true time, and also checks that none expires late.
TEST_F(Time, Case30_AMinoritysClockNeitherExpiresEarlyNorLateNorResurrectsAcrossFailover) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.lanes = 4;
    StartBusy(scenario);
    for (int round = 0; round < 4; ++round) {
      cluster().SetClock(seed % 3, round % 2 == 0 ? kTenMinutes : -kTenMinutes);
      RunFor(kSecond);
      FailOver(1 + static_cast<uint32_t>(round) % scenario.groups);
    }
  });
}

TEST_F(Time, Case30_ANodeWhoseClockIsOffDoesNotLead) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed);
    scenario.clients = scenario.lanes = 1;
    StartBusy(scenario);
    const size_t wrong = Leader();
    cluster().SetClock(wrong, seed % 2 == 0 ? kTenMinutes : -kTenMinutes);
    const auto others = [&] { return LedByOthers(wrong); };
    EXPECT_TRUE(WaitFor(others, 10 * kSecond)) << "it hands over";
    // A node with a right clock dies. Its last reported time still shows which clock is wrong.
    const size_t down = (wrong + 1) % 3;
    cluster().Kill(down, Death::kProcess);
    EXPECT_TRUE(WaitFor(others, 10 * kSecond));
    for (int look = 0; look < 50; ++look) {
      RunFor(kSecond / 5);
      const api::StatusResult status = cluster().StatusOf(wrong);
      for (const api::ReplicaStatus& replica : status.replicas()) {
        EXPECT_NE(replica.role(), "leader") << "group " << replica.group() << ", look " << look;
      }
      if (HasFailure()) return;
    }
    cluster().Start(down);
    RunFor(2 * kSecond);
  });
}

// The delay grows in steps that are too small for an election, as in a queue that fills. All links
// have it, since a single slow node would hand over for that reason.
TEST_F(Time, LateFramesAreNoWrongClock) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartCluster(Roomy(seed, /*groups=*/1));
    RunFor(15 * kSecond);  // Until the leaders stay.
    const size_t leader = LeaderOf(1).value();
    const node::Node& node = *cluster().process(leader);
    const raft::Term term = node.shard().Find(1)->raft().term();
    const auto delay_frames = [&](Micros delay) {
      for (size_t each = 0; each < 3; ++each) fabric().Slow(cluster().host(each), delay / 2);
    };
    for (Micros delay = 0; delay <= 800'000; delay += 50'000) {
      delay_frames(delay);
      PutOnce("awake", kSecond / 5);
    }
    for (int i = 0; i < 20; ++i) PutOnce("awake", kSecond / 5);
    EXPECT_NEAR(node.transport().ClockOffset_us(node.identity().node % 3 + 1).value(), 0, 200'000);
    delay_frames(0);
    RunFor(2 * kSecond);
    EXPECT_EQ(node.shard().Find(1)->raft().term(), term);
  });
}

TEST(LateFrames, TheirAgeCountsFromTheClockInAnAnswer) {
  node::PeerClock clock;  // It is 100 s ahead.
  EXPECT_EQ(clock.age_us(kSecond), 0);
  clock.Observe(101 * kSecond, 9 * kSecond);
  clock.Bound(110 * kSecond, 10 * kSecond, 10 * kSecond);
  EXPECT_EQ(clock.age_us(0), 8 * kSecond);
  EXPECT_EQ(clock.age_us(21 * kSecond), 20 * kSecond) << "the next frame is still arriving";
  clock.Observe(130 * kSecond, 30 * kSecond);
  clock.Bound(130 * kSecond, 27 * kSecond, 30 * kSecond);
  EXPECT_EQ(clock.age_us(0), 0) << "only the other direction is narrow";
}

TEST_F(Time, APeersClockIsJudgedByItsLeastDelayedRecentFrame) {
  node::PeerClock clock;
  EXPECT_FALSE(clock.ahead_us().has_value());
  Micros now = 0;
  const auto hear = [&](int64_t ahead_us, Micros duration) {
    for (const Micros end = now + duration; now < end;) {
      now += kSecond / 10;
      clock.Observe(now + ahead_us, now);
    }
    return clock.ahead_us().value();
  };
  EXPECT_EQ(hear(0, kSecond), 0);
  const Micros paused_at = std::exchange(now, now + kTenMinutes);
  for (Micros sent = paused_at; sent < now; sent += kSecond / 10) {
    clock.Observe(sent, now);
    ASSERT_EQ(clock.ahead_us(), 0) << "the frames that waited during a pause";
  }
  EXPECT_EQ(hear(kTenMinutes, 1), kTenMinutes) << "set forward";
  EXPECT_EQ(hear(-kSecond, 1), -kSecond) << "set back";
  now += 5 * kSecond;
  EXPECT_EQ(hear(-3 * kSecond, kSecond), -kSecond) << "set back in a silence, or late";
  EXPECT_EQ(hear(-3 * kSecond, 2 * node::PeerClock::kPeriod_us), -3 * kSecond);
  now += 5 * kSecond;
  clock.Restart();
  EXPECT_EQ(hear(-6 * kSecond, 1), -6 * kSecond);
}

// The new leader's clock jumps before the first entry of its term commits. The term's first stamp
// must not come from that clock.
TEST_F(Time, Case30_AJumpBetweenElectionAndServiceDoesNotEnterTheLog) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/1));
    const size_t old = Leader();
    cluster().Kill(old, Death::kProcess);
    const auto elected = [&] { return LeaderOf(1).value_or(old) != old; };
    AwaitClosely(elected);
    ASSERT_TRUE(elected());
    cluster().SetClock(*LeaderOf(1), kTenMinutes);
    EXPECT_NEAR(Stamp(), Wall(), 500'000);
    cluster().Start(old);
  });
}

TEST_F(Time, Case30_ARestartedLeaderBelievesOnlyWhatAMajorityOfClocksHasReached) {
  for (const uint32_t replicas : {5, 3}) {
    size_t elected = 0;
    ForEachSeed(FullSeedCount(2),
                [&](uint64_t seed) { elected += ElectAfterARestart(seed, replicas); });
    EXPECT_GT(elected, 0u);
  }
}

// A new replica at first knows only its own clock, and may lead soon after. Its earlier readings of
// that clock must not count then.
TEST_F(Time, Case30_AJumpBeforeAReplicaKnowsItsGroupDoesNotEnterTheLog) {
  size_t led = 0;
  ForEachSeed(FullSeedCount(2), [&](uint64_t seed) {
    StartFirst(Calm(seed, /*groups=*/8));
    cluster().Start(2);
    RunFor(2 * kSecond);
    cluster().SetClock(1, kTenMinutes);
    cluster().Start(1);
    AwaitClosely([&] { return AppliesAll(1); });
    cluster().SetClock(1, 0);
    simulation().BeginClients();
    RunFor(2 * kSecond);
    const api::StatusResult status = cluster().StatusOf(1);
    for (const api::ReplicaStatus& replica : status.replicas()) {
      led += replica.role() == "leader";
      EXPECT_LT(static_cast<int64_t>(replica.stamp()), Wall() + 500'000)
          << "group " << replica.group();
    }
  });
  EXPECT_GT(led, 0u);
}

// A put-if-absent races with the item's expiry. Reads and conditions see the expiry at the same
// moment, also across a failover. The new item is not purged.
TEST_F(Time, Case31_AConditionAtExpiryAgreesWithReadsAndANewPutStays) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/1));
    const int64_t expires_s = NowSeconds() + 5;
    ASSERT_TRUE(Ok(Ask(PutExpiring("passes", expires_s), 5 * kSecond)));
    if (seed % 2 == 0) FailOver(1);
    api::Request replace = PutExpiring("passes", expires_s + 3600);
    *replace.mutable_write()->mutable_put()->mutable_condition() =
        TransactCheck("", std::nullopt).check().condition();
    bool gone = false;
    while (Wall() < (expires_s + 2) * kSecond) {
      const Answer read = Ask(Get(kExpiringTable, "passes", false), 5 * kSecond);
      ASSERT_TRUE(Ok(read));
      gone = !read.reply.get().found();
      const Answer put = Ask(replace, 5 * kSecond);
      EXPECT_TRUE(!gone || Ok(put)) << "gone for a read is gone for a condition";
      if (!Ok(put)) {
        EXPECT_EQ(put.reply.code(), api::CONDITION_FAILED);
        EXPECT_LT(Wall(), expires_s * kSecond + kSecond) << "late";
        continue;
      }
      EXPECT_GE(static_cast<int64_t>(put.reply.stamp()), expires_s * kSecond) << "early";
      gone = true;
      break;
    }
    EXPECT_TRUE(gone);
    // The expired item's index row may still wait for its purge.
    FailOver(1);
    RunFor(5 * kSecond);
    const Answer read = Ask(Get(kExpiringTable, "passes", false), 5 * kSecond);
    EXPECT_TRUE(Ok(read) && read.reply.get().found()) << "the new item went with the old";
  });
}

// ------------------------------------------------------------------------- leases

// Clocks drift as far as the bound allows. Leaders are paused or cut off from their peers, while
// clients still reach them.
TEST_F(Time, Case32_LeasesHoldUnderDriftAndPauses) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    Scenario scenario = Calm(seed, /*groups=*/1);
    scenario.think_max = 20'000;
    scenario.registers = 3;
    scenario.clients = 3;
    scenario.lanes = 1;
    scenario.cold_key_percent = 0;
    Prepare(scenario);
    DriftAgainst(seed % 3);
    sim::StartBusy(simulation());
    for (int round = 0; round < 4; ++round) {
      // Try to make the node with the slow clock the leader.
      for (int attempt = 0; attempt < 3 && LeaderOf(1) != seed % 3; ++attempt) {
        FailOver(1);
      }
      const size_t leader = Leader();
      if (round % 2 == 0) {
        cluster().Isolate(leader);
        RunFor(2 * kSecond);
        fabric().UnblockAll();
      } else {
        cluster().Pause(leader);
        RunFor(2 * kSecond);
        cluster().Resume(leader);
      }
      RunFor(kSecond);
    }
  });
}

// Increments a key through the current leader and reads it from one fixed node, on separate
// connections. A read must include every increment that was acknowledged before it was sent.
class StaleReadWatch {
 public:
  StaleReadWatch(Simulation& simulation, uint64_t epoch, size_t asked)
      : simulation_(simulation), epoch_(epoch), reader_(simulation, "reader", asked) {
    for (size_t node = 0; node < 3; ++node) {
      writers_.push_back(std::make_unique<RawClient>(simulation, "writer", node));
    }
  }

  int64_t acknowledged() const { return acknowledged_; }
  uint64_t answered() const { return answered_; }
  void Ask() {
    asked_.push_back(acknowledged_);  // Requests are numbered from 1.
    reader_.Send(Get(kTable, "watched", /*eventual=*/false), epoch_);
  }
  void AskFor(Micros duration) {
    for (Micros passed = 0; passed < duration; passed += kPause) {
      Ask();
      Step();
    }
  }
  // Increments until a value above `count` is acknowledged. False on timeout.
  bool CountBeyond(int64_t count) {
    for (int i = 0; i < 1'000 && acknowledged_ <= count; ++i) Step();
    return acknowledged_ > count;
  }

 private:
  static constexpr Micros kPause = 10'000;
  static constexpr int64_t kSixteenDigits = 1'000'000'000'000'000;
  static int64_t NumberIn(const std::string& item) { return std::stoll(Content(item)); }

  void Step() {
    Count();
    simulation_.RunFor(kPause);
    HearWriters();
    Judge();
  }
  // Sends an increment to every node; only the leader accepts it.
  void Count() {
    ++sequence_;
    for (size_t node = 0; node < writers_.size(); ++node) {
      const std::string client =
          absl::StrCat(kSixteenDigits + 4 * born_ + static_cast<int64_t>(node));
      writers_[node]->Send(InSession(Increment("watched", 1), client, sequence_, sequence_,
                                     simulation_.Wall() + kMinute),
                           epoch_);
    }
  }
  void HearWriters() {
    for (const auto& writer : writers_) {
      while (!writer->silent()) {
        const api::Reply reply = writer->Hear();
        if (reply.code() != api::OK) continue;
        acknowledged_ = std::max(acknowledged_, NumberIn(reply.write().item()));
      }
    }
  }
  void Judge() {
    while (!reader_.silent()) {
      const api::Reply reply = reader_.Hear();
      if (reply.code() != api::OK) continue;
      ++answered_;
      const int64_t read = reply.get().found() ? NumberIn(reply.get().item()) : 0;
      EXPECT_GE(read, asked_[reply.id() - 1]) << "a stale read";
    }
  }

  Simulation& simulation_;
  const uint64_t epoch_;
  const int64_t born_ = simulation_.loop().Now();  // Each watch counts under sessions of its own.
  RawClient reader_;
  std::vector<std::unique_ptr<RawClient>> writers_;
  std::vector<int64_t> asked_;
  uint64_t sequence_ = 0;
  int64_t acknowledged_ = 0;
  uint64_t answered_ = 0;
};

// The leader has a slow clock, does not know that it was deposed, and keeps getting reads.
TEST_F(Time, Case32_ADeposedLeaderWithASlowClockServesNoStaleRead) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/1));
    for (int round = 0; round < 4; ++round) {
      RunFor(3 * kSecond);
      const size_t leader = Leader();
      DriftAgainst(leader);
      StaleReadWatch watch(simulation(), Epoch(), leader);
      watch.AskFor(kSecond / 2);
      EXPECT_GT(watch.answered(), 0u);
      const int64_t before = watch.acknowledged();
      cluster().Isolate(leader);
      watch.AskFor(3 * kSecond);
      EXPECT_GT(watch.acknowledged(), before) << "others lead";
      fabric().UnblockAll();
    }
    for (size_t node = 0; node < 3; ++node) cluster().SetDrift(node, 0);
  });
}

// The leader is paused while another is elected, and resumes before it learns of that.
TEST_F(Time, Case07_APausedAndDeposedLeaderThatIsCutOffServesNoStaleRead) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/1));
    for (int round = 0; round < 4; ++round) {
      RunFor(3 * kSecond);
      const size_t leader = Leader();
      StaleReadWatch watch(simulation(), Epoch(), leader);
      watch.AskFor(kSecond / 2 + seed * 10'000);
      const int64_t before = watch.acknowledged();
      cluster().Pause(leader);
      cluster().Isolate(leader);
      EXPECT_TRUE(watch.CountBeyond(before));
      for (int i = 0; i < 5; ++i) watch.Ask();
      RunFor(5'000);
      cluster().Resume(leader);
      watch.AskFor(2 * kSecond);
      fabric().UnblockAll();
    }
  });
}

// A refusal that depends on the state is final for the client. So the leader must confirm its
// leadership first, as for a read (node/DESIGN.md "Answers").
TEST_F(Time, Case07_ADeposedLeaderDoesNotSayThatATableIsMissing) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/1));
    const uint64_t epoch = Epoch();
    const size_t leader = Leader();
    RawClient client(simulation(), "told", leader);
    cluster().Pause(leader);
    cluster().Isolate(leader);
    ASSERT_TRUE(Works(simulation().Create(TableNamed("new"))));
    const Micros not_after = Wall() + 60 * kSecond;
    const api::Request count = In("new", CountUnder(1, 1, not_after));
    api::Request write = In("new", TransactWrite({TransactPut("a", "value")}));
    *write.mutable_transact_write()->mutable_session() = count.write().session();
    const api::Request get = In("new", TransactGet({"a"}));
    const std::vector<api::Request> all = {count, write, get, Get("new", "a", false),
                                           Get("new", "a", true)};
    for (const api::Request& request : all) client.Send(request, epoch);
    RunFor(5'000);
    cluster().Resume(leader);
    for (size_t i = 0; i < all.size(); ++i) {
      const api::Reply reply = client.Hear();
      EXPECT_EQ(reply.code(), api::NOT_LEADER) << i << ": " << reply.ShortDebugString();
    }
    fabric().UnblockAll();
  });
}

// ------------------------------------------------------------------------ retries

TEST_F(Time, Case33_ALostReplyRetriedOnANewLeaderCountsOnce) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/1));
    const uint64_t epoch = Epoch();
    const Micros not_after = Wall() + 60 * kSecond;
    const size_t leader = Leader();
    RawClient client(simulation(), "raw", leader);
    fabric().Block(cluster().host(leader), client.host());
    client.Send(CountUnder(1, 1, not_after), epoch);
    RunFor(kSecond);
    EXPECT_TRUE(client.silent());
    EXPECT_EQ(Counted(), "1") << "it was executed";
    cluster().Kill(leader, seed % 2 == 0 ? Death::kPower : Death::kProcess);
    RunFor(4 * kSecond);
    const size_t next = Leader();
    ASSERT_NE(next, leader);
    client.Connect(next);
    client.Send(CountUnder(1, 1, not_after), epoch);
    const api::Reply reply = client.Hear();
    EXPECT_EQ(reply.code(), api::OK) << reply.message();
    EXPECT_EQ(Content(reply.write().item()), "1");
    EXPECT_EQ(Counted(), "1");
    cluster().Start(leader);
    fabric().UnblockAll();
  });
}

// The original request arrives after its retry was answered. It gets the same answer, or a refusal
// if done_below or not_after has passed it (partition/sessions/DESIGN.md "Sessions").
TEST_F(Time, Case34_ALateOriginalAfterItsRetryDoesNothing) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/1));
    const uint64_t epoch = Epoch();
    const Micros not_after = Wall() + 4 * kSecond;
    const size_t leader = Leader();
    RawClient slow(simulation(), "slow", leader), fast(simulation(), "fast", leader);
    fabric().Block(slow.host(), cluster().host(leader));
    slow.Send(CountUnder(1, 1, not_after), epoch);
    fast.Send(CountUnder(1, 1, not_after), epoch);
    EXPECT_EQ(fast.Hear().code(), api::OK);
    uint64_t done_below = 1;
    if (seed % 3 == 0) {  // The next write says that the first has its answer.
      done_below = 2;
      fast.Send(CountUnder(2, 2, not_after + 60 * kSecond), epoch);
      EXPECT_EQ(fast.Hear().code(), api::OK);
    }
    if (seed % 3 == 1) RunFor(6 * kSecond);  // Past not_after.
    fabric().UnblockAll();
    const api::Reply late = slow.Hear();
    if (seed % 3 == 2) {
      EXPECT_EQ(late.code(), api::OK) << late.message();
      EXPECT_EQ(Content(late.write().item()), "1");
    } else {
      EXPECT_EQ(late.code(), api::SESSION_EXPIRED) << late.message();
    }
    EXPECT_EQ(Counted(), std::to_string(done_below));
    FailOver(1);
    EXPECT_EQ(Counted(), std::to_string(done_below));
  });
}

// A timeout is unknown if the request may have arrived, and refused if it was never sent.
TEST_F(Time, Case34_TimeoutsAreUnknown) {
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/1));
    ASSERT_EQ(Counted(), "0");
    Teller& teller = NewTeller(seed);
    const HostId host = teller.host().host();
    const auto count = [&](Micros deadline) {
      teller.Begin(Increment("counted", 1), Target::Key(), deadline);
      EXPECT_TRUE(WaitFor([&] { return !teller.busy(); }, 10 * kSecond));
      return teller.answer().outcome;
    };
    const auto block = [&](bool there, bool back) {
      for (size_t node = 0; node < 3; ++node) {
        if (there) fabric().Block(host, cluster().host(node));
        if (back) fabric().Block(cluster().host(node), host);
      }
    };
    block(true, true);
    EXPECT_EQ(count(kSecond), client::Outcome::kRefused) << "it never had a connection";
    fabric().UnblockAll();
    RunFor(10 * kSecond);
    EXPECT_EQ(count(5 * kSecond), client::Outcome::kOk);
    block(false, true);
    EXPECT_EQ(count(kSecond), client::Outcome::kUnknown);
    RunFor(2 * kSecond);
    EXPECT_EQ(Counted(), "2") << "it had arrived";
    fabric().UnblockAll();
  });
}

// A leader that was paused past its lease must not answer queued reads from its own state.
TEST_F(Time, Case07_APausedLeaderResumesAndAnswersNoStaleRead) {
  uint64_t answered = 0;
  ForEachSeed(kSeeds, [&](uint64_t seed) {
    StartBusy(Calm(seed, /*groups=*/1));
    ASSERT_TRUE(Ok(Ask(Put("paused", "old"), 5 * kSecond)));
    const uint64_t epoch = Epoch();
    const size_t leader = Leader();
    RawClient client(simulation(), "raw", leader);
    cluster().Pause(leader);
    RunFor(3 * kSecond);
    ASSERT_TRUE(Ok(Ask(Put("paused", "new"), 5 * kSecond)));
    client.Send(Get(kTable, "paused", /*eventual=*/false), epoch);
    RunFor(kSecond / 10);
    cluster().Resume(leader);
    const api::Reply reply = client.Hear();
    if (reply.code() == api::OK) {
      EXPECT_EQ(Content(reply.get().item()), "new");
    } else {
      EXPECT_TRUE(reply.code() == api::NOT_LEADER || reply.code() == api::NOT_READY)
          << api::Code_Name(reply.code()) << " " << reply.message();
    }
    ++answered;
  });
  EXPECT_EQ(answered, kSeeds);
}

}  // namespace
}  // namespace fastpath::sim
