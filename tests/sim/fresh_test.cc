// Fresh reads (client/hybrid/DESIGN.md "Fresh reads") between real clients and relays. The tests
// play the pair's daemon, step by step or through Serve.
#include "partition/requests/fresh.h"

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/internal/batch.h"
#include "client/internal/transact.h"
#include "node/relay.h"
#include "partition/model/key.h"
#include "partition/requests/read_hashes.h"
#include "storage/keys.h"
#include "tests/sim/fixture.h"
#include "tests/sim/fresh_requests.h"
#include "tests/sim/raw_client.h"

namespace fastpath::sim::fresh {
namespace {

constexpr char kOrders[] = "orders";
constexpr Micros kMoment = 30'000;  // Several messages go back and forth in this time.
constexpr api::Fresh kBothModes[] = {api::FRESH_YES, api::FRESH_IF_SET};

struct Reading {
  std::string end = "WAITS";  // Later as EndOf.
  api::Reply reply;
  Micros took = 0;
};

api::Request Getting(api::Fresh mode, const std::string& key = "a",
                     const std::string& table = kOrders) {
  return Asking(mode, Get(table, key, /*eventual=*/false));
}

api::Request Scanning(api::Fresh mode) {
  return Asking(mode, RequestOf("scan { table: 'orders' }"));
}

api::Request QueryingIndex(api::Fresh mode) {
  api::Request query = QueryOne(kOrders, "value");
  query.mutable_query()->mutable_index()->set_name("by_value");
  return Asking(mode, query);
}

api::Request GettingFromBoth(api::Fresh mode, const std::string& other_table) {
  api::Request both = In(kOrders, TransactGet({"a", "b"}));
  both.mutable_transact_get()->mutable_items(1)->set_table(other_table);
  return Asking(mode, both);
}

class FreshReads : public CheckedTest {
 protected:
  void Start(const Scenario& scenario = Roomy(1, /*groups=*/1)) {
    StartCluster(scenario);
    Must(AskMeta(RequestOf("cluster { pause: true }")));  // Only the tests move leaders.
    RunFor(2 * kSecond);
    reader_ = &NewTeller(1).host();
    daemon_ = &NewTeller(2).host();
    Create(kOrders);
  }

  void Create(const std::string& name, const std::string& pair = kPair) {
    api::Table table = TableNamed(name);
    table.set_fresh_pair(pair);
    *table.add_indexes() = IndexOn("by_value", "v", "");
    spaces_[name] = Must(simulation().Create(table)).table().space();
    Must(Ask(In(name, Put("a", "value"))));
  }
  void Change(const std::string& change, const std::string& table = kOrders) {
    Must(simulation().Change(table, change));
  }
  void CreateKey(const std::string& id, const std::string& rights) {
    Must(AskMeta(RequestOf(absl::StrCat("keys { create { id: '", id, "' secret: '",
                                        std::string(40, 's'), "' rights { ", rights, " } } }"))));
    RunFor(2 * kSecond);
  }

  // --- the reader
  const Reading& Begin(api::Request request) {
    Reading& reading = readings_.emplace_back();
    BeginCall(reader_->core(), std::move(request), kPatience,
              [this, &reading, began = Now()](const Answer& answer) {
                reading = {EndOf(answer.reply), answer.reply, Now() - began};
              });
    return reading;
  }
  const Reading& BeginAndWait(api::Request request) {
    const Reading& reading = Begin(std::move(request));
    RunFor(kMoment);
    return reading;
  }
  const Reading& Await(const Reading& reading) {
    EXPECT_TRUE(WaitFor([&] { return reading.end != "WAITS"; }));
    return reading;
  }
  std::string End(api::Request request) { return Await(Begin(std::move(request))).end; }
  std::map<std::string, int> Ends() const {
    std::map<std::string, int> ends;
    for (const Reading& reading : readings_) ++ends[reading.end];
    return ends;
  }
  uint64_t BarriersSent() { return reader_->core().Moment(); }

  // --- the daemon
  api::RelayResult Look(const api::RelayResult& seen = {}) {
    return Must(Ask(Polling(kOrders, seen, /*wait_ms=*/0))).relay();
  }
  api::Code Tell(const api::Request& answer) {
    const api::Code code = Ask(answer).reply.code();
    RunFor(kMoment);
    return code;
  }
  void Pass(const api::RelayResult& seen) {
    EXPECT_EQ(Tell(Passing(kOrders, seen, spaces_[kOrders])), api::OK);
  }
  void PassReads(const api::RelayResult& seen, const std::vector<std::string>& open = {}) {
    EXPECT_EQ(Tell(PassingReads(kOrders, seen, spaces_[kOrders], open, aside_)), api::OK);
  }
  // From now on the daemon passes each barrier after `lag_`. It ends if a poll fails.
  void Serve(const std::string& table = kOrders, const api::RelayResult& seen = {}) {
    CallAsDaemon(Polling(table, seen), [this, table, seen](const Answer& answer) {
      if (!Ok(answer)) return failed_polls_.push_back(answer.reply.code());
      const api::RelayResult& polled = answer.reply.relay();
      if (polled.number() == 0) return Serve(table, seen);
      daemon_->executor().At(daemon_->Now() + lag_, [this, table, polled] {
        CallAsDaemon(Passing(table, polled, spaces_[table], aside_), [](const Answer&) {});
      });
      Serve(table, polled);
    });
  }
  void CallAsDaemon(api::Request request, Core::Done done) {
    if (!daemons_key_.empty()) request = AsCaller(daemons_key_, std::move(request));
    daemon_->core().Call(std::move(request), Target::Key(), kPatience, std::move(done));
  }

  // For a cluster with one data group.
  size_t Relay() { return LeaderOf(1).value(); }
  static api::Request ToGroup1(api::Request request) {
    request.set_group(1);
    return request;
  }

  ClientHost* reader_ = nullptr;
  ClientHost* daemon_ = nullptr;
  std::map<std::string, uint32_t> spaces_;
  std::deque<Reading> readings_;
  Micros lag_ = 0;
  std::vector<std::string> aside_;
  std::string daemons_key_;
  std::vector<api::Code> failed_polls_;
};

using Counts = std::map<std::string, int>;

TEST_F(FreshReads, AReadNeverJoinsABarrierThatWasSent) {
  Start();
  for (const api::Fresh mode : kBothModes) {
    const Reading& early = BeginAndWait(Getting(mode));
    const api::RelayResult first = Look();
    const Reading& late = BeginAndWait(Getting(mode));
    Pass(first);
    EXPECT_EQ(early.end, "OK");
    EXPECT_EQ(late.end, "WAITS");
    const std::string commit = api::Fresh_Name(mode);
    Must(Ask(In(kOrders, Put("a", commit))));
    Pass(Look(first));
    EXPECT_EQ(SeenBy(late.reply.get()).value, commit);
  }
}

TEST_F(FreshReads, ReadsShareBarriersAndFourAreInFlightAtMost) {
  Start();
  for (int i = 0; i < 50; ++i) Begin(Getting(api::FRESH_YES));
  RunFor(kMoment);
  EXPECT_EQ(BarriersSent(), 1u);
  const api::RelayResult first = Look();
  for (int i = 0; i < 10; ++i) BeginAndWait(Getting(api::FRESH_YES));
  EXPECT_EQ(BarriersSent(), 4u);
  const api::RelayResult fourth = Look();
  Pass(first);
  EXPECT_EQ(Ends(), (Counts{{"OK", 50}, {"WAITS", 10}}));
  Pass(fourth);
  EXPECT_EQ(Ends(), (Counts{{"OK", 53}, {"WAITS", 7}}));
  Pass(Look());
  EXPECT_EQ(Ends(), (Counts{{"OK", 60}}));
  EXPECT_EQ(BarriersSent(), 5u);
}

TEST_F(FreshReads, OnlyAReadOfAnOpenKeyAsksAgain) {
  Start();
  const Reading& closed = Begin(Getting(api::FRESH_YES, "a"));
  const Reading& query = Begin(Asking(api::FRESH_YES, QueryOne(kOrders, "c")));
  const Reading& aside = Begin(Getting(api::FRESH_YES, "d"));
  const Reading& both = Begin(GettingFromBoth(api::FRESH_YES, kOrders));
  const Reading& open = BeginAndWait(Getting(api::FRESH_YES, "b"));
  const api::RelayResult shared = Look();
  EXPECT_TRUE(shared.all_by_key() && shared.keyed().empty());
  EXPECT_EQ(shared.with_reads_size(), 1);
  aside_ = {"d"};
  PassReads(shared, {"b"});
  EXPECT_EQ(closed.end + query.end + aside.end, "OKOKSET_ASIDE");
  EXPECT_EQ(open.end + both.end, "WAITSWAITS");
  const api::RelayResult again = Look(shared);
  ASSERT_EQ(again.keyed_size(), 2);
  EXPECT_TRUE(again.all_by_key() && again.keyed(0).request().by_key());
  api::Request answer = Passing(kOrders, again, spaces_[kOrders]);
  for (const auto& each : again.keyed()) answer.mutable_relay()->add_only(each.number());
  EXPECT_EQ(Tell(answer), api::OK);
  EXPECT_EQ(open.end + both.end, "OKOK");
}

TEST_F(FreshReads, APassForReadsServesNoOtherRead) {
  Start();
  const Reading& scan = Begin(Scanning(api::FRESH_YES));
  const Reading& index = BeginAndWait(QueryingIndex(api::FRESH_YES));
  const Reading& named = BeginAndWait(Getting(api::FRESH_YES, "a"));
  const api::RelayResult seen = Look();
  EXPECT_FALSE(seen.all_by_key());
  const uint64_t moment = BarriersSent() - 1;
  const Reading& later = BeginAndWait(Getting(api::FRESH_YES, "b"));
  api::Request answer = PassingReads(kOrders, seen, spaces_[kOrders], {});
  answer.mutable_relay()->set_number(Look().number());
  EXPECT_EQ(Tell(answer), api::OK);
  // The next request of a call that began before that barrier.
  std::string next = "WAITS";
  reader_->core().Call(
      Getting(api::FRESH_YES, "c"), Target::Key(), kPatience,
      [&](const Answer& got) { next = EndOf(got.reply); }, /*pause=*/0, moment);
  RunFor(kMoment);
  EXPECT_EQ(named.end, "OK");
  EXPECT_EQ(scan.end + index.end + later.end + next, "WAITSWAITSWAITSWAITS");
  Pass(Look());  // As an older daemon answers.
  EXPECT_EQ(scan.end + index.end + later.end + next, "OKOKOKOK");
}

TEST_F(FreshReads, AReadByKeyDoesNotWaitBehindScans) {
  Start();
  for (int i = 0; i < 6; ++i) BeginAndWait(Scanning(api::FRESH_YES));
  const Reading& get = BeginAndWait(Getting(api::FRESH_YES));
  PassReads(Look());
  EXPECT_EQ(get.end, "OK");
  Serve();
  RunFor(kSecond / 2);
  EXPECT_EQ(Ends(), (Counts{{"OK", 7}}));
}

TEST_F(FreshReads, ABarrierNamesSoManyReadsAndLearnsOnlyOfThem) {
  Start();
  for (size_t i = 0; i <= requests::kBarrierReadsLimit; ++i) Begin(Getting(api::FRESH_YES));
  RawClient asker(simulation(), "raw", Relay());
  api::Request barrier = RequestOf("barrier { table: 'orders' }");
  barrier.mutable_barrier()->add_reads(HashOfKey("b"));
  asker.Send(barrier, /*epoch=*/0);
  RunFor(2 * kMoment);
  EXPECT_EQ(BarriersSent(), 2u);
  PassReads(Look(), {"b", "c"});
  const api::BarrierResult pass = asker.Hear().barrier();
  EXPECT_TRUE(pass.only_reads() && pass.open_size() == 1 && pass.open(0) == HashOfKey("b"));
  barrier.mutable_barrier()->mutable_reads()->Resize(requests::kBarrierReadsLimit + 1, 0);
  EXPECT_EQ(EndOf(asker.Ask(ToGroup1(barrier))), "TOO_LARGE");
  RunFor(kSecond);
  EXPECT_EQ(Ends(), (Counts{{"OK", static_cast<int>(readings_.size())}}));
}

TEST_F(FreshReads, APageFromManyGroupsNeedsOneBarrier) {
  Start(Roomy(1, /*groups=*/8));
  Serve();
  uint64_t pages = 0;
  for (const api::Fresh mode : {api::FRESH_IF_SET, api::FRESH_YES}) {
    for (const api::Request& read : {Scanning(mode), QueryingIndex(mode)}) {
      EXPECT_EQ(Await(Begin(read)).reply.page().items_size(), 1);
      EXPECT_EQ(BarriersSent(), ++pages);
    }
  }
}

TEST_F(FreshReads, ATransactionWaitsForEachOfItsTables) {
  Start(Roomy(1, /*groups=*/4));
  Create("users");
  Serve("users");
  for (const api::Fresh mode : {api::FRESH_IF_SET, api::FRESH_YES}) {
    const Reading& both = Begin(GettingFromBoth(mode, "users"));
    RunFor(5 * kMoment);
    EXPECT_EQ(both.end, "WAITS");
    Pass(Look());
    EXPECT_EQ(Await(both).end, "OK");
  }
  Serve();
  EXPECT_EQ(End(GettingFromBoth(api::FRESH_IF_SET, kTable)), "OK");
  EXPECT_EQ(End(GettingFromBoth(api::FRESH_YES, kTable)), "INVALID");
}

// The daemon's key lacks the right to project, so its rights depend on the table's settings.
TEST_F(FreshReads, NoReadFailsWhileTheRelayMoves) {
  Start();
  std::string upper = "upper";  // Its relay goes to the new group of a split.
  while (storage::BucketOf(model::TokenHash(upper)) < 32768) upper += "x";
  Create(upper);
  CreateKey("daemon", "write: '*'");
  daemons_key_ = "daemon";
  lag_ = 100'000;
  Serve(kOrders);
  Serve(upper);
  bool reading = true;
  std::function<void()> read = [&] {
    for (const api::Fresh mode : kBothModes) {
      Begin(Getting(mode));
      Begin(Getting(mode, "a", upper));
    }
    if (reading) reader_->executor().At(reader_->Now() + kMoment, [&] { read(); });
  };
  read();
  for (size_t step = 0; step < 4; ++step) {
    RunFor(kSecond / 2);
    Lead(1, (Relay() + 1) % cluster().size());
  }
  SplitAll(simulation());
  RunFor(kSecond);
  SplitAll(simulation());
  reading = false;
  RunFor(2 * kSecond);
  EXPECT_EQ(Ends(), (Counts{{"OK", static_cast<int>(readings_.size())}}));
  EXPECT_THAT(failed_polls_, IsEmpty());
}

TEST_F(FreshReads, BothSidesLeaveARelayThatIsCutOff) {
  Start();
  Serve();
  EXPECT_EQ(End(Getting(api::FRESH_YES)), "OK");
  RunFor(10 * kSecond);  // The group goes quiet.
  cluster().Isolate(Relay());
  RunFor(10 * kSecond);
  EXPECT_EQ(End(Getting(api::FRESH_YES)), "OK");
  fabric().UnblockAll();
}

TEST_F(FreshReads, AnAnswerForAnotherRelayDoesNothing) {
  Start();
  const Reading& early = BeginAndWait(Getting(api::FRESH_YES));
  const api::RelayResult former = Look();
  Pass(former);
  EXPECT_EQ(early.end, "OK");
  Lead(1, (Relay() + 1) % cluster().size());
  RunFor(kSecond / 2);
  const Reading& late = BeginAndWait(Getting(api::FRESH_YES));
  const api::RelayResult present = Look(former);
  ASSERT_EQ(present.number(), former.number());
  Pass(former);
  EXPECT_EQ(Tell(Failing(kOrders, former, api::NotFresh::STOPPED, "")), api::OK);
  EXPECT_EQ(late.end, "WAITS");
  Pass(present);
  EXPECT_EQ(late.end, "OK");
}

TEST_F(FreshReads, AnAnswerOfAnotherPairOrForAnotherTablePassesNoRead) {
  Start();
  Create("users");
  const Reading& read = BeginAndWait(Getting(api::FRESH_YES));
  const api::RelayResult seen = Look();
  api::Request foreign = Passing(kOrders, seen, spaces_[kOrders]);
  foreign.mutable_relay()->set_pair("other");
  EXPECT_EQ(Tell(foreign), api::CONDITION_FAILED);
  EXPECT_EQ(Tell(Passing("users", seen, spaces_["users"])), api::OK);
  EXPECT_EQ(read.end, "WAITS");
  EXPECT_EQ(Tell(Passing(kOrders, seen, spaces_["users"])), api::OK);
  EXPECT_EQ(read.end, "COPY");
}

TEST_F(FreshReads, APollConsumesNothing) {
  Start();
  const Teller& frozen = NewTeller().Begin(Polling(kOrders, {}));
  const Teller& other = NewTeller().Begin(Polling(kOrders, {}));
  RunFor(kMoment);
  EXPECT_TRUE(frozen.busy() && other.busy());
  const Reading& read = BeginAndWait(Getting(api::FRESH_YES));
  const api::RelayResult seen = frozen.answer().reply.relay();
  EXPECT_NE(seen.number(), 0u);
  EXPECT_EQ(other.answer().reply.relay().number(), seen.number());
  EXPECT_EQ(Look(seen).number(), 0u);
  EXPECT_EQ(Look().number(), seen.number());
  Pass(seen);
  EXPECT_EQ(read.end, "OK");
  EXPECT_EQ(Look().number(), 0u);
}

TEST_F(FreshReads, WithoutADaemonTheyFailWithinASecondAndThenAtOnce) {
  Start();
  const Reading& first = Await(Begin(Getting(api::FRESH_IF_SET)));
  EXPECT_EQ(first.end, "NO_DAEMON");
  EXPECT_EQ(first.reply.not_fresh().table(), kOrders);
  EXPECT_LT(first.took, kSecond);
  for (const api::Fresh mode : kBothModes) EXPECT_EQ(BeginAndWait(Getting(mode)).end, "NO_DAEMON");
  EXPECT_EQ(End(Getting(api::FRESH_NO)), "OK");
  EXPECT_EQ(End(Asking(api::FRESH_IF_SET, Get(kOrders, "a", /*eventual=*/true))), "OK");
  Serve();
  RunFor(kMoment);
  EXPECT_EQ(End(Getting(api::FRESH_IF_SET)), "OK");
}

TEST_F(FreshReads, WithoutAQuorumTheyFailWithinASecondAndOtherReadsWait) {
  Start();
  Serve();
  const std::vector<std::function<void(size_t)>> faults = {
      [&](size_t node) { cluster().Isolate(node); }, [&](size_t node) { cluster().Pause(node); },
      [&](size_t node) { cluster().Kill(node, Death::kPower); }};
  for (size_t step = 0; step < 2 * faults.size(); ++step) {
    SCOPED_TRACE(step);
    reader_ = &NewTeller(step).host();
    EXPECT_EQ(End(Getting(api::FRESH_IF_SET, "a", kTable)), "OK");
    // Otherwise only its map tells the client that the table is fresh.
    if (step % 2 == 0) End(Getting(api::FRESH_IF_SET));
    for (size_t node = 0; node < cluster().size(); ++node) faults[step / 2](node);
    RunFor(kMoment);
    const Reading& other = Begin(Getting(api::FRESH_IF_SET, "a", kTable));
    for (const api::Fresh mode : {api::FRESH_IF_SET, api::FRESH_YES}) {
      for (const api::Request& read :
           {Getting(mode), Scanning(mode), QueryingIndex(mode), GettingFromBoth(mode, kTable)}) {
        const Reading& reading = Await(Begin(read));
        EXPECT_LT(reading.took, kSecond) << read.ShortDebugString();
        // A leader that is cut off still has its lease at first.
        EXPECT_TRUE(reading.end == "OK" || reading.reply.not_fresh().table() == kOrders);
        RunFor(kSecond / 4);
      }
    }
    EXPECT_EQ(readings_.back().reply.code(), api::NOT_FRESH);
    fabric().UnblockAll();
    for (size_t node = 0; node < cluster().size(); ++node) cluster().Resume(node);
    cluster().StartAll();
    EXPECT_EQ(Await(other).end, "OK");
    RunFor(5 * kSecond);
  }
}

TEST_F(FreshReads, TheFirstReadOfAClientNeedsNoLeaderOfMeta) {
  Start();
  for (const bool silent : {false, true}) {
    for (size_t node = 0; node < cluster().size(); ++node) {
      silent ? cluster().Pause(node) : cluster().Isolate(node);
    }
    RunFor(5 * kSecond);
    reader_ = &NewTeller().host();
    EXPECT_EQ(Await(Begin(QueryingIndex(api::FRESH_YES))).reply.code(), api::NOT_FRESH);
    EXPECT_LT(readings_.back().took, kSecond);
    api::Code code = api::OK;
    client::internal::RunBatch(
        NewTeller().host().core(), {Getting(api::FRESH_YES)}, kPatience,
        [&](client::internal::BatchEnd end) {
          code = (end.answers.empty() ? end.refusal : end.answers[0]).reply.code();
        });
    RunFor(kSecond);
    EXPECT_EQ(code, api::NOT_FRESH);
  }
  for (size_t node = 0; node < cluster().size(); ++node) cluster().Resume(node);
  fabric().UnblockAll();
}

// Each read ends before its try's timeout, and the client must still leave the silent node.
TEST_F(FreshReads, AReadThatHasPassedItsBarrierLeavesASilentLeader) {
  Start(Roomy(1, /*groups=*/2));
  const uint32_t relay = GroupOfKey(groups(), "a");
  std::string table = "upper";
  while ((storage::BucketOf(model::TokenHash(table)) < 32768) != (relay == 1)) table += "x";
  Create(table);
  const uint32_t other = 3 - relay;
  const std::string key = NewKeyIn(other);
  Lead(0, 0);
  Lead(relay, 0);
  Serve(table);
  for (const api::Fresh mode : kBothModes) {
    Lead(other, 1);
    EXPECT_EQ(End(Getting(mode, key, table)), "OK");
    cluster().Pause(1);
    const Reading& read = Await(Begin(Getting(mode, key, table)));
    EXPECT_EQ(read.end, "NO_ANSWER");
    EXPECT_LT(read.took, kSecond);
    EXPECT_EQ(End(Getting(mode, "a", table)), "OK");
    int failures = 0;
    while (failures < 10 && End(Getting(mode, key, table)) != "OK") ++failures;
    EXPECT_LT(failures, 5);
    cluster().Resume(1);
  }
}

TEST_F(FreshReads, AFailureTellsItsReason) {
  Start();
  const auto told = [&](api::NotFresh::Reason reason) {
    const Reading& read = BeginAndWait(Getting(api::FRESH_IF_SET));
    EXPECT_EQ(Tell(Failing(kOrders, Look(), reason, "the daemon's words")), api::OK);
    EXPECT_THAT(read.reply.message(), HasSubstr("the daemon's words"));
    return read.end;
  };
  EXPECT_EQ(told(api::NotFresh::POSTGRES), "POSTGRES");
  EXPECT_EQ(told(api::NotFresh::NO_BARRIER), "LAG");
  EXPECT_EQ(told(static_cast<api::NotFresh::Reason>(99)), "LAG");
  lag_ = 5 * kSecond;
  Serve();
  readings_.clear();
  for (int i = 0; i < 20; ++i) BeginAndWait(Getting(kBothModes[i % 2]));
  RunFor(kSecond);
  EXPECT_EQ(Ends(), (Counts{{"LAG", 20}}));
  cluster().KillAll(Death::kPower);
  EXPECT_EQ(End(Getting(api::FRESH_YES)), "NO_RELAY");
  for (const Reading& read : readings_) EXPECT_LT(read.took, kSecond);
  cluster().StartAll();
}

TEST_F(FreshReads, ARowThatIsSetAsideFailsOnlyTheReadsThatMightIncludeIt) {
  Start(Roomy(1, /*groups=*/4));
  Create("users");
  aside_ = {"b"};
  Serve();
  for (const api::Fresh mode : {api::FRESH_IF_SET, api::FRESH_YES}) {
    for (const auto& [key, end] : {std::pair("a", "OK"), std::pair("b", "SET_ASIDE")}) {
      EXPECT_EQ(End(Getting(mode, key)), end);
      EXPECT_EQ(End(Asking(mode, QueryOne(kOrders, key))), end);
      EXPECT_EQ(End(Asking(mode, In(kOrders, TransactGet({"c", key})))), end);
    }
    EXPECT_EQ(End(Scanning(mode)), "SET_ASIDE");
    EXPECT_EQ(End(QueryingIndex(mode)), "SET_ASIDE");
  }
  EXPECT_EQ(End(GettingFromBoth(api::FRESH_IF_SET, kTable)), "OK");
  aside_.clear();
  EXPECT_EQ(End(Scanning(api::FRESH_YES)), "OK");
}

TEST_F(FreshReads, AClientWithAnOldMapFollowsTheSetting) {
  Start(Roomy(1, /*groups=*/4));
  const std::vector<api::Request> reads = {Getting(api::FRESH_IF_SET), Scanning(api::FRESH_IF_SET),
                                           QueryingIndex(api::FRESH_IF_SET),
                                           GettingFromBoth(api::FRESH_IF_SET, kTable),
                                           Asking(api::FRESH_IF_SET, QueryOne(kOrders, "a"))};
  for (const api::Request& read : reads) {
    SCOPED_TRACE(read.ShortDebugString());
    Change(kSwitchOff);
    EXPECT_EQ(End(read), "OK");
    EXPECT_EQ(End(Asking(api::FRESH_YES, read)), "INVALID");
    const uint64_t barriers = BarriersSent();
    EXPECT_EQ(End(read), "OK");
    EXPECT_EQ(BarriersSent(), barriers);
    Change(kSwitchOn);
    EXPECT_EQ(End(read), "NO_DAEMON");
  }
}

TEST_F(FreshReads, OnlyTheLeaderJudgesTheBarrierOfARead) {
  Start();
  RawClient leader(simulation(), "raw1", Relay());
  RawClient follower(simulation(), "raw2", (Relay() + 1) % cluster().size());
  api::Request read = ToGroup1(Getting(api::FRESH_IF_SET));
  EXPECT_EQ(EndOf(follower.Ask(read)), "NOT_LEADER");
  read.add_passed(spaces_[kOrders] + 1);  // A former table of that name.
  EXPECT_EQ(EndOf(leader.Ask(read)), "NO_BARRIER");
  read.add_passed(spaces_[kOrders]);
  EXPECT_EQ(EndOf(leader.Ask(read)), "OK");
  EXPECT_EQ(EndOf(leader.Ask(ToGroup1(Getting(api::FRESH_YES, "a", kTable)))), "INVALID");
}

// After the power cut, a leader is elected before it has applied the setting again.
TEST_F(FreshReads, ANewLeaderThatLacksTheSettingServesNoReadWithoutABarrier) {
  Start(Unflushed(/*groups=*/1));
  Change(kSwitchOff);
  Change(kSwitchOn);
  PowerCutOfAll();
  RunFor(kMoment);
  std::deque<RawClient> clients;
  for (size_t node = 0; node < cluster().size(); ++node) {
    clients.emplace_back(simulation(), absl::StrCat("raw", node), node);
    cluster().SlowDisk(node, kMoment);
  }
  Counts ends;
  for (int step = 0; step < 2000 && !ends.contains("NO_BARRIER"); ++step) {
    for (RawClient& client : clients) {
      client.Send(Getting(api::FRESH_IF_SET), /*epoch=*/0);
      while (!client.silent()) ++ends[EndOf(client.Hear())];
    }
    RunFor(kMoment / 6);
  }
  EXPECT_EQ(ends["OK"], 0);
  EXPECT_GT(ends["NO_BARRIER"], 0);
  for (size_t node = 0; node < cluster().size(); ++node) cluster().SlowDisk(node, 0);
}

TEST_F(FreshReads, ATableThatFastpathLeadsNeedsNoDaemon) {
  Start(Roomy(1, /*groups=*/8));
  Create("users");
  EXPECT_EQ(End(Getting(api::FRESH_IF_SET)), "NO_DAEMON");
  for (const char* table : {kOrders, "users"}) Change("write_behind { items: true }", table);
  for (const api::Fresh mode : {api::FRESH_IF_SET, api::FRESH_YES}) {
    const uint64_t before = BarriersSent();
    EXPECT_EQ(End(Scanning(mode)), "OK");
    EXPECT_EQ(End(GettingFromBoth(mode, "users")), "OK");
    EXPECT_EQ(BarriersSent() - before, mode == api::FRESH_YES ? 3u : 1u);
  }
  Change("write_behind {}");
  for (const api::Fresh mode : {api::FRESH_IF_SET, api::FRESH_YES})
    EXPECT_EQ(End(Getting(mode)), "NO_DAEMON");
}

// One core serves all callers, as in a gateway.
TEST_F(FreshReads, ACallerWithoutRightsNeitherFailsOthersNorLearnsOfAFailure) {
  Start();
  CreateKey("narrow", R"(partitions { table: 'orders' read: true values: '\001\001a' })");
  CreateKey("stranger", "read: 'users'");
  const api::Request own = AsCaller("narrow", Getting(api::FRESH_IF_SET));
  const api::Request denied = AsCaller("stranger", Getting(api::FRESH_IF_SET));
  Serve();
  EXPECT_EQ(End(own), "OK");
  for (const Micros lag : {Micros{0}, 5 * kSecond}) {
    lag_ = lag;
    readings_.clear();
    for (int i = 0; i < 10; ++i) {
      Begin(i % 2 == 0 ? own : denied);
      BeginAndWait(i % 2 == 0 ? denied : own);
    }
    RunFor(2 * kSecond);
    EXPECT_EQ(Ends(), (Counts{{"ACCESS_DENIED", 10}, {lag == 0 ? "OK" : "LAG", 10}}));
  }
  for (int i = 0; i < 5; ++i) BeginAndWait(own);  // The next barrier is sent too late.
  EXPECT_EQ(End(denied), "ACCESS_DENIED");
  EXPECT_EQ(Tell(AsCaller("narrow", Passing(kOrders, Look(), spaces_[kOrders]))),
            api::ACCESS_DENIED);
}

TEST_F(FreshReads, AnAnswerHasFewHashesAndWords) {
  Start();
  RawClient asker(simulation(), "raw", Relay());
  asker.Send(RequestOf("barrier { table: 'orders' }"), /*epoch=*/0);
  RunFor(kMoment);
  const api::RelayResult seen = Look();
  std::vector<std::string> keys(requests::kAsideHashesLimit + 1, "b");
  EXPECT_EQ(Tell(Passing(kOrders, seen, spaces_[kOrders], keys)), api::TOO_LARGE);
  const std::string words(requests::kNotFreshLimitBytes + 1, 'w');
  EXPECT_EQ(Tell(Failing(kOrders, seen, api::NotFresh::LAG, words)), api::TOO_LARGE);
  keys.pop_back();
  api::Request answer = Passing(kOrders, seen, spaces_[kOrders], keys);
  const std::string known = answer.relay().pass().SerializeAsString();
  api::BarrierResult* pass = answer.mutable_relay()->mutable_pass();
  pass->GetReflection()->MutableUnknownFields(pass)->AddLengthDelimited(1000, words);
  EXPECT_EQ(Tell(answer), api::OK);
  EXPECT_TRUE(asker.Hear().barrier().SerializeAsString() == known);
}

TEST_F(FreshReads, ARelayHoldsFewPollsAndBarriers) {
  Start();
  const Teller& oldest = NewTeller().Begin(Polling(kOrders, {}));
  for (size_t polls = 1; polls <= node::Relay::kPollsLimit; ++polls) {
    RunFor(kMoment);
    EXPECT_TRUE(oldest.busy());
    NewTeller().Begin(Polling(kOrders, {}));
  }
  RunFor(kMoment);
  EXPECT_FALSE(oldest.busy());

  constexpr size_t kConnections = 5;  // Each has a limit of its own.
  std::deque<RawClient> askers;
  while (askers.size() < kConnections)
    askers.emplace_back(simulation(), absl::StrCat("raw", askers.size()), Relay());
  const api::Request barrier = RequestOf("barrier { table: 'orders' }");
  for (size_t i = 0; i < node::Relay::kBarriersLimit; ++i)
    askers[i % kConnections].Send(barrier, /*epoch=*/0);
  RunFor(3 * kMoment);
  for (RawClient& asker : askers) EXPECT_TRUE(asker.silent()) << asker.Hear().message();
  EXPECT_EQ(BeginAndWait(Getting(api::FRESH_YES)).end, "NO_RELAY");
  Pass(Look());
  EXPECT_EQ(BeginAndWait(Getting(api::FRESH_YES)).end, "WAITS");
}

// The last node has no replica, but its gateway would ignore the setting.
TEST_F(FreshReads, TheSettingWithATtlWaitsForTheLastNode) {
  StartCluster(AtVersion(partition::kFreshTtlVersion - 1, Roomy(1, /*groups=*/1, /*nodes=*/7)));
  RunFor(10 * kSecond);
  size_t last = 0;
  while (cluster().StatusOf(last).replicas_size() > 0) ++last;
  api::Request create = CreateTable(kOrders, /*expiring=*/true);
  create.mutable_create_table()->mutable_table()->set_fresh_pair(kPair);
  const api::Request update = Updating(kExpiringTable, kSwitchOn);
  for (size_t step = 1; step <= cluster().size(); ++step) {
    EXPECT_EQ(AskMeta(create).reply.code(), api::UNIMPLEMENTED) << step;
    EXPECT_EQ(AskMeta(update).reply.code(), api::UNIMPLEMENTED) << step;
    cluster().Upgrade((last + step) % cluster().size());
    RunFor(3 * kSecond);
  }
  EXPECT_EQ(AskMeta(create).reply.table().fresh_pair(), kPair);
  EXPECT_EQ(AskMeta(update).reply.table().fresh_pair(), kPair);
}

// No running process has met the last node. A silent member of a group is no obstacle.
TEST_F(FreshReads, TheSettingWithATtlWaitsForAnOlderNodeThatIsDown) {
  StartCluster(AtVersion(partition::kFreshTtlVersion - 1, Roomy(1, /*groups=*/1, /*nodes=*/7)));
  RunFor(10 * kSecond);
  Must(AskMeta(RequestOf("cluster { pause: true }")));
  size_t last = 0;
  while (cluster().StatusOf(last).replicas_size() > 0) ++last;
  cluster().Kill(last, Death::kPower);
  for (size_t step = 1; step < cluster().size(); ++step) {
    cluster().Upgrade((last + step) % cluster().size());
    RunFor(3 * kSecond);
  }
  const api::Request update = Updating(kExpiringTable, kSwitchOn);
  EXPECT_THAT(AskMeta(update).reply.message(), HasSubstr("may not know fresh reads"));
  cluster().Upgrade(last);
  const size_t member = LeaderOf(0).value();
  cluster().SetAbsent(member, true);
  cluster().RestartAll(Death::kPower);
  EXPECT_EQ(AskMeta(update).reply.table().fresh_pair(), kPair);
  cluster().Join(member);
  RunFor(5 * kSecond);
  cluster().SetAbsent(last, true);
  cluster().RestartAll(Death::kPower);
  api::Request again = CreateTable(kExpiringTable, /*expiring=*/true);
  again.mutable_create_table()->mutable_table()->set_fresh_pair(kPair);
  EXPECT_EQ(AskMeta(again).reply.code(), api::TABLE_EXISTS);
  cluster().Join(last);
}

// Saves on items without a row id, in a table without fresh reads. The counter is the draft.
class MissingRows : public FreshReads {
 protected:
  void StartWithRowIds() {
    Start(Roomy(1, /*groups=*/2));
    Change(kSwitchOff);
    Change("projection {}");
    Change("write_behind { attributes: 'n' row_ids: true }");
  }
  static api::Request Saving(const std::string& key) {
    api::Request save = In(kOrders, Increment(key, 1));
    save.mutable_write()->mutable_update()->clear_return_values();
    return save;
  }
  void Insert(const std::string& key) {
    api::Request request = RequestOf(
        "write { table: 'orders' project { source: 's' position: '1' drafts { names: 'n' row: 'x' "
        "} } }");
    api::Project& row = *request.mutable_write()->mutable_project();
    *row.mutable_key() = Saving(key).write().update().key();
    row.mutable_drafts()->set_values(model::EncodeItem(ItemWith({{"n", 5000}})));
    Must(Ask(request));
  }
  void PassRows(const api::RelayResult& seen) {
    api::Request pass = Passing(kOrders, seen, spaces_[kOrders]);
    for (const auto& keyed : seen.keyed()) pass.mutable_relay()->add_only(keyed.number());
    EXPECT_EQ(Tell(pass), api::OK);
  }
  model::Value Counter(const std::string& key) {
    return *model::DecodeItem(Must(Ask(Get(kOrders, key, false))).get().item())->Find("n");
  }
};

TEST_F(MissingRows, ASaveWaitsForItsRowAndCountsOnce) {
  StartWithRowIds();
  const Reading& save = BeginAndWait(AsSdkCall(Saving("new"), 1));
  const api::RelayResult seen = Look();
  ASSERT_EQ(seen.keyed_size(), 1);
  EXPECT_TRUE(seen.keyed(0).request().needs_rows());
  Pass(seen);
  EXPECT_EQ(save.end, "WAITS") << "an answer for other barriers says nothing about the row";
  Insert("new");
  PassRows(seen);
  EXPECT_EQ(Await(save).end, "OK");
  EXPECT_EQ(End(AsSdkCall(Saving("new"), 1)), "OK");
  EXPECT_EQ(Counter("new"), model::Value::Num(5001));
  EXPECT_EQ(End(Getting(api::FRESH_YES)), "INVALID");
}

TEST_F(MissingRows, TheRefusalIsFinalOnlyIfTheDaemonHasLooked) {
  StartWithRowIds();
  EXPECT_EQ(End(Saving("none")), "NOT_READY");
  Look();
  const Reading& put = BeginAndWait(PutInto(kOrders, ItemWith({{"k", "none"}, {"n", 1}})));
  const api::RelayResult seen = Look();
  ASSERT_EQ(seen.keyed_size(), 1);
  EXPECT_EQ(seen.keyed(0).request().keys(0).partition(),
            Saving("none").write().update().key().partition());
  PassRows(seen);
  EXPECT_EQ(Await(put).end, "NO_ROW");
}

TEST_F(MissingRows, ATransactionAsksForAllItsRowsOnce) {
  StartWithRowIds();
  api::TransactWriteRequest transaction;
  for (const char* key : {"p", "q", "r", "s"}) {
    api::TransactItem& item = *transaction.add_items();
    item.set_table(kOrders);
    *item.mutable_update() = Saving(key).write().update();
  }
  for (const bool all_exist : {false, true}) {
    std::optional<Answer> answer;
    Look();
    RunTransactWrite(reader_->core(), transaction, false, kPatience,
                     [&](Answer got) { answer = std::move(got); });
    RunFor(10 * kMoment);
    const api::RelayResult seen = Look();
    ASSERT_EQ(seen.keyed_size(), 1);
    EXPECT_EQ(seen.keyed(0).request().keys_size(), all_exist ? 1 : 4);
    for (const char* key : all_exist ? std::vector{"s"} : std::vector{"p", "q", "r"}) Insert(key);
    PassRows(seen);
    ASSERT_TRUE(WaitFor([&] { return answer.has_value(); }));
    EXPECT_EQ(answer->reply.code(), all_exist ? api::OK : api::TRANSACTION_CANCELLED);
  }
  EXPECT_EQ(Counter("p"), model::Value::Num(5001));
}

TEST_F(MissingRows, AKeyThatOnlyWritesMayAskForItsRow) {
  StartWithRowIds();
  CreateKey("WRITER", "write: 'orders'");
  Look();
  const Reading& save = BeginAndWait(AsCaller("WRITER", Saving("new")));
  Insert("new");
  PassRows(Look());
  EXPECT_EQ(Await(save).end, "OK");
}

class FreshConditions : public FreshReads {
 protected:
  void StartWithPrices() {
    Start(Roomy(1, /*groups=*/2));
    Change("projection { protect: ['has_row', 'price'] conditions { row_marks: 'has_row' } }");
  }
  static api::Request CountingUnless(const std::string& attribute) {
    api::Request count = In(kOrders, Increment("a", 1));
    api::Update& update = *count.mutable_write()->mutable_update();
    update.mutable_condition()->mutable_not_exists()->add_steps()->set_name(attribute);
    return count;
  }
  model::Value Count() {
    return *model::DecodeItem(Must(Ask(Get(kOrders, "a", false))).get().item())->Find("n");
  }
};

TEST_F(FreshConditions, OnlyConditionsOnProjectedValuesNeedTheDaemon) {
  StartWithPrices();
  for (const char* attribute : {"has_row", "fastpath_row", "own"})
    EXPECT_EQ(End(CountingUnless(attribute)), "OK");
  EXPECT_EQ(Await(Begin(CountingUnless("price"))).reply.code(), api::NOT_FRESH);
  api::Request unfresh = CountingUnless("price");
  unfresh.set_fresh_conditions(false);
  EXPECT_EQ(End(unfresh), "OK");
  EXPECT_EQ(Count(), model::Value::Num(4));
}

TEST_F(FreshConditions, AWriteWaitsOnceAndItsRetryNeedsNoBarrier) {
  StartWithPrices();
  CreateKey("WRITER", "write: 'orders'");
  Look();
  const api::Request call = AsCaller("WRITER", AsSdkCall(CountingUnless("price"), 1));
  const Reading& first = BeginAndWait(call);
  RunFor(3 * kMoment);
  EXPECT_EQ(first.end, "WAITS");
  Pass(Look());
  EXPECT_EQ(Await(first).end, "OK");
  const uint64_t barriers = BarriersSent();
  EXPECT_EQ(End(call), "OK");
  EXPECT_EQ(BarriersSent(), barriers);
  EXPECT_EQ(Count(), model::Value::Num(1));
}

TEST_F(FreshConditions, ARowThatIsSetAsideFailsItsConditions) {
  StartWithPrices();
  aside_ = {"a"};
  Serve();
  EXPECT_EQ(Await(Begin(CountingUnless("price"))).reply.not_fresh().reason(),
            api::NotFresh::SET_ASIDE);
}

TEST_F(FreshReads, TheSettingDoesNotWaitForAReplacedNode) {
  StartCluster(Roomy(1, /*groups=*/1));
  const uint32_t former = cluster().IdOf(2);
  cluster().Kill(2, Death::kPower);
  cluster().LoseDisk(2);
  cluster().Start(2);
  RunFor(60 * kSecond);
  ASSERT_GT(cluster().IdOf(2), former);
  cluster().RestartAll(Death::kPower);
  EXPECT_EQ(AskMeta(Updating(kExpiringTable, kSwitchOn)).reply.table().fresh_pair(), kPair);
}

}  // namespace
}  // namespace fastpath::sim::fresh
