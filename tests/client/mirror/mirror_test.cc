// The mirror between two servers in memory, with its real threads and with shortened pauses. The
// tests judge by the servers' items. clusters_test.py has real servers.
#include "client/tools/mirror/mirror.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/tools/mirror/json.h"
#include "client/tools/mirror/pace.h"
#include "client/tools/mirror/seen_keys.h"
#include "client/tools/mirror/settings.h"
#include "client/tools/mirror/state.h"
#include "tests/client/mirror/fake_dynamo.h"
#include "tests/support/effort.h"

namespace fastpath::client::mirror {
namespace {

using ::testing::HasSubstr;
using Answer = FakeDynamo::Answer;
using Serve = std::function<Answer()>;

constexpr Millis kSettle{600};
constexpr int64_t kHour_ms = int64_t{3600} * 1000;
const FinishOptions kTrusting{.close_stream = true, .trust_target = true};

bool Eventually(const std::function<bool()>& holds) {
  const Clock::time_point until = Clock::now() + std::chrono::seconds(60);
  while (!holds()) {
    if (Clock::now() > until) return false;
    std::this_thread::sleep_for(Millis(5));
  }
  return true;
}

std::string Count(int64_t n) { return absl::StrCat(R"("n":{"N":")", n, "\"}"); }
std::string Said(const absl::Status& status) { return std::string(status.message()); }

// One command's process.
class Process {
 public:
  Process(FakeDynamo& from, FakeDynamo& to, const Timing& timing)
      : from_(ServerOf("http://from", from), timing), to_(ServerOf("http://to", to), timing) {}
  ~Process() { Stop().IgnoreError(); }

  void Start(const RunOptions& options) {
    result_ = std::async(std::launch::async, [this, options] { return Run(setup, options); });
  }
  absl::Status Result() { return result_.valid() ? result_.get() : absl::OkStatus(); }
  absl::Status Stop() {
    stop_.request_stop();
    return Result();
  }
  void Kill() {
    cut_off = true;
    Stop().IgnoreError();
  }
  Report report() {
    const std::lock_guard lock(mutex_);
    return report_;
  }

  std::atomic<bool> cut_off = false;
  std::atomic<int> key_number = 1;

 private:
  Server ServerOf(const std::string& origin, FakeDynamo& server) {
    return {origin, origin, "nowhere",
            [this](const aws::KeyRequest&) {
              return auth::Credentials{absl::StrCat("KEY", key_number.load()), "S"};
            },
            [this, &server](const aws::HttpCall& call) -> Answer {
              if (cut_off) return absl::UnavailableError("cut off");
              return server.Send(call);
            }};
  }

  Dynamo from_, to_;
  std::stop_source stop_;
  std::mutex mutex_;
  Report report_;
  std::future<absl::Status> result_;

 public:
  Setup setup{.from = &from_,
              .to = &to_,
              .from_table = "shop",
              .to_table = "shop",
              .scratch = ".",
              .stop = stop_.get_token(),
              .observe = [this](const Report& report) {
                const std::lock_guard lock(mutex_);
                report_ = report;
              }};
};

// Holds back the first answer to an operation that contains some text.
class HeldAnswer {
 public:
  HeldAnswer(FakeDynamo& server, const std::string& operation, const std::string& text) {
    server.Set(
        [=, stage = stage_](const std::string& asked, const aws::HttpCall&, const Serve& serve) {
          Answer answer = serve();
          int idle = 0;
          if (asked == operation && answer.ok() && answer->body.find(text) != std::string::npos &&
              stage->compare_exchange_strong(idle, 1)) {
            Eventually([&] { return *stage == 2; });
          }
          return answer;
        });
  }
  ~HeldAnswer() { *stage_ = 2; }
  bool Await() {
    return Eventually([&] { return *stage_ == 1; });
  }

 private:
  const std::shared_ptr<std::atomic<int>> stage_ = std::make_shared<std::atomic<int>>(0);
};

class Mirror : public ::testing::Test {
 protected:
  Mirror() {
    from.Create("until");
    from.SetStream(true);
    Fill(from, 0);
  }

  static uint64_t Seed() {
    static const uint64_t seed = [] {
      const char* const given = std::getenv("FASTPATH_SEED");
      const uint64_t chosen = given != nullptr ? std::stoull(given) : std::random_device()();
      std::printf("FASTPATH_SEED=%s\n", std::to_string(chosen).c_str());
      return chosen;
    }();
    return seed;
  }

  static void Fill(FakeDynamo& server, int n) {
    for (int id = 0; id < 60; ++id) server.Put(absl::StrCat("k", id), Count(n));
  }
  std::unique_ptr<Process> NewProcess() { return std::make_unique<Process>(from, to, timing); }
  void Start(const RunOptions& options = {}) {
    runner = NewProcess();
    runner->Start(options);
  }
  bool IsHealthy() {
    const Report report = runner->report();
    return report.state == "following" && report.trouble.empty();
  }
  bool BecomesEqual() {
    return Eventually([&] { return IsHealthy() && from.items() == to.items(); });
  }
  bool Follow() { return Start(), BecomesEqual(); }
  bool Shows(const std::string& trouble) {
    return Eventually([&] {
      return Status(command->setup).value_or(Report()).trouble.find(trouble) != std::string::npos;
    });
  }
  std::string Trouble() { return Status(command->setup).value().trouble; }
  absl::Status Refusal(FakeDynamo& source, FakeDynamo& target, const RunOptions& options = {}) {
    return mirror::Run(Process(source, target, timing).setup, options);
  }

  // The target's next write gets no answer, and lands once a later value of its key has arrived.
  void MakeAWriteLate() {
    const auto late = std::make_shared<std::promise<std::string>>();
    const auto taken = std::make_shared<std::atomic<bool>>(false);
    to.Set(
        [=](const std::string& operation, const aws::HttpCall& call, const Serve& serve) -> Answer {
          if (operation != "BatchWriteItem" || taken->exchange(true)) return serve();
          late->set_value(std::string(call.body));
          return absl::DeadlineExceededError("late");
        });
    from.Put("k1", Count(1));
    const std::string body = late->get_future().get();

    const auto landed = std::make_shared<std::atomic<bool>>(false);
    to.Set([=, this](const std::string& operation, const aws::HttpCall& call, const Serve& serve) {
      Answer answer = serve();
      if (operation == "BatchWriteItem" && call.body.find(Count(2)) != std::string::npos &&
          !landed->exchange(true)) {
        to.Send({.headers = {{"x-amz-target", ".BatchWriteItem"}}, .body = body}).IgnoreError();
        ++late_writes;
      }
      return answer;
    });
    from.Put("k1", Count(2));
    ASSERT_TRUE(Eventually([&] { return late_writes > 0; }));
  }

  void ExpectRepairOf(const std::function<void()>& loss) {
    ASSERT_TRUE(Follow());
    ASSERT_TRUE(absl::IsCancelled(runner->Stop()));
    Fill(from, 1);
    from.Delete("k7");
    from.Put("new");
    loss();
    ASSERT_TRUE(Follow());
    EXPECT_GE(runner->report().gaps, 1);
  }

  std::atomic<int64_t> ahead_ms = 0;
  std::atomic<int> late_writes = 0;
  Timing timing{kSettle, 25, [this] { return SystemMs() + ahead_ms; }};
  FakeDynamo from{"from", Seed(), timing.now_ms}, to{"to", Seed() + 1, timing.now_ms};
  std::unique_ptr<Process> command = NewProcess();
  std::unique_ptr<Process> runner;
};

TEST_F(Mirror, CopiesFollowsAndFinishesWithoutChangingTheSource) {
  ASSERT_TRUE(Follow());
  from.Put("new");
  from.Delete("k3");
  ASSERT_TRUE(BecomesEqual());
  EXPECT_EQ(Finish(command->setup, {}), absl::OkStatus());
  EXPECT_EQ(runner->Result(), absl::OkStatus());
  EXPECT_EQ(Status(command->setup).value().state, "finished");
  for (const char* change : {"CreateTable", "UpdateTable", "PutItem", "BatchWriteItem"}) {
    EXPECT_EQ(from.calls(change), 0) << change;
  }
  EXPECT_EQ(Drop(command->setup), absl::OkStatus());
  EXPECT_TRUE(absl::IsNotFound(Status(command->setup).status()));
}

TEST_F(Mirror, APageOfTheScanDoesNotUndoALaterRefresh) {
  {
    HeldAnswer page(from, "Scan", R"("k1")");
    Start();
    ASSERT_TRUE(page.Await());
    Fill(from, 1);
    from.Delete("k1");
    from.Put("last");
    ASSERT_TRUE(
        Eventually([&] { return to.items() == from.items() && runner->report().backlog == 0; }));
  }
  ASSERT_TRUE(Eventually([&] { return IsHealthy(); }));
  EXPECT_EQ(to.items(), from.items());
}

TEST_F(Mirror, AChangeDuringItsKeysRefreshCausesAnother) {
  ASSERT_TRUE(Follow());
  {
    HeldAnswer stale(from, "BatchGetItem", R"("k1")");
    from.Put("k1", Count(1));
    ASSERT_TRUE(stale.Await());
    Fill(from, 2);
    ASSERT_TRUE(Eventually([&] { return runner->report().refreshed >= 59; }));
  }
  EXPECT_TRUE(BecomesEqual());
}

TEST_F(Mirror, ALateWriteIsUndone) {
  ASSERT_TRUE(Follow());
  MakeAWriteLate();
  EXPECT_TRUE(BecomesEqual());
}

TEST_F(Mirror, ALateWriteIsUndoneByTheNextProcess) {
  ASSERT_TRUE(Follow());
  MakeAWriteLate();
  const int saves = to.calls("PutItem");
  ASSERT_TRUE(Eventually([&] { return to.calls("PutItem") > saves + 2; }));
  runner->Kill();
  EXPECT_TRUE(Follow());
}

TEST_F(Mirror, AKilledCopyGoesOnWhereItWas) {
  from.Set(
      [](const std::string& operation, const aws::HttpCall& call, const Serve& serve) -> Answer {
        const Json request(call.body);
        if (operation == "Scan" && request["Segment"].Integer() == 3)
          return absl::UnavailableError("stuck");
        return serve();
      });
  Start();
  ASSERT_TRUE(Shows("Scan of shop at http://from: stuck"));
  runner->Kill();
  EXPECT_TRUE(Shows("its process is silent"));
  EXPECT_THAT(Said(Finish(command->setup, {})), HasSubstr("has not copied"));
  from.Set(FakeDynamo::Hook());
  const int scans = from.calls("Scan");
  ASSERT_TRUE(Follow());
  EXPECT_LT(from.calls("Scan") - scans, kSegments);
}

TEST_F(Mirror, EmptyPagesAndUnprocessedKeysEndNothing) {
  from.Set({.throttled = 20, .partial = 60});
  to.Set({.throttled = 20, .partial = 40});
  ASSERT_TRUE(Follow());
  Fill(from, 1);
  from.Split(1);
  EXPECT_TRUE(BecomesEqual());
  EXPECT_EQ(runner->report().gaps, 0);
}

TEST_F(Mirror, ChildrenAreReadFromTheirBeginningHoweverLateTheyAreListed) {
  ASSERT_TRUE(Follow());
  for (int round = 1; round <= 2; ++round) {
    from.Split(2, 2);
    Fill(from, round);
    ASSERT_TRUE(BecomesEqual());
  }
  runner->Stop().IgnoreError();
  for (int round = 3; round <= 6; ++round) {
    from.Split(1 + round % 2);
    from.Put(absl::StrCat("only", round));
  }
  ASSERT_TRUE(Follow());
  EXPECT_EQ(runner->report().gaps, 0);
}

// The pauses are so short that a shard often retires before all of its waiting readers have woken.
// AddressSanitizer finds a reader that still uses it.
TEST_F(Mirror, AShardMayRetireWhileReadersWaitForIt) {
  timing.speed = 2000;
  ASSERT_TRUE(Follow());
  for (int round = 1; round <= 150; ++round) {
    from.Split(1);
    from.Put("k0", Count(round));
    ASSERT_TRUE(Eventually([&] { return from.items() == to.items(); }));
  }
  EXPECT_EQ(runner->report().gaps, 0);
}

TEST_F(Mirror, AnExpiredIteratorIsNoGap) {
  ASSERT_TRUE(Follow());
  for (int round = 1; round <= 2; ++round) {
    from.ExpireIterators();
    Fill(from, round);
    ASSERT_TRUE(BecomesEqual());
  }
  EXPECT_EQ(runner->report().gaps, 0);
}

TEST_F(Mirror, AnIdleShardWhoseBeginningIsTrimmedCanBeFinished) {
  from.Trim();
  ASSERT_TRUE(Follow());
  EXPECT_EQ(Finish(command->setup, {}), absl::OkStatus());
}

TEST_F(Mirror, TrimmedRecordsAreRepaired) {
  ExpectRepairOf([&] { from.Trim(); });
}

TEST_F(Mirror, AfterARestartItIsUnhealthyUntilItHasReadTheNewShards) {
  ASSERT_TRUE(Follow());
  runner->Stop().IgnoreError();
  for (size_t shard = 0; shard < 2; ++shard) from.Split(1, 0, shard);
  from.Put("lost");
  from.Trim();
  {
    HeldAnswer listing(from, "DescribeStream", "");
    Start();
    ASSERT_TRUE(listing.Await());
    ASSERT_TRUE(Eventually([&] { return runner->report().state == "following"; }));
    EXPECT_FALSE(IsHealthy());
    EXPECT_NE(Trouble(), "");
  }
  ASSERT_TRUE(Eventually([&] { return IsHealthy(); }));
  EXPECT_TRUE(to.items().contains("lost"));
  EXPECT_EQ(runner->report().gaps, 1);
}

TEST_F(Mirror, AfterARestartAFewEmptyPagesDoNotMakeItHealthy) {
  constexpr int kEmptyPages = 12;
  ASSERT_TRUE(Follow());
  runner->Stop().IgnoreError();
  from.Put("new");
  const auto pages = std::make_shared<std::atomic<int>>(0);
  from.Set([pages](const std::string& operation, const aws::HttpCall& call,
                   const Serve& serve) -> Answer {
    if (operation != "GetRecords") return serve();
    if (++*pages > kEmptyPages) return FakeDynamo::Error("ThrottlingException");
    const std::string same(Json(call.body)["ShardIterator"].raw());
    return aws::HttpAnswer{200, {}, R"({"Records":[],"NextShardIterator":)" + same + "}"};
  });
  Start();
  ASSERT_TRUE(Eventually([&] { return *pages > kEmptyPages; }));
  EXPECT_NE(Trouble(), "");
  from.Set(FakeDynamo::Hook());
  ASSERT_TRUE(Eventually([&] { return IsHealthy(); }));
  EXPECT_TRUE(to.items().contains("new"));
}

TEST_F(Mirror, AVanishedShardIsRepaired) {
  ExpectRepairOf([&] {
    from.Split(1, 0, 0);
    from.Vanish(0);
  });
}

TEST_F(Mirror, AShardThatIsListedAfterItsChildIsReadOrIsAGap) {
  ASSERT_TRUE(Follow());
  for (const bool vanishes : {false, true}) {
    runner->Stop().IgnoreError();
    const size_t shard = vanishes ? 4 : 2;
    from.Split(1, 3, vanishes ? 3 : 0);
    Fill(from, static_cast<int>(shard));
    from.Split(1, 0, shard);
    if (vanishes) from.Vanish(shard);
    ASSERT_TRUE(Follow());
    EXPECT_EQ(runner->report().gaps, vanishes ? 1 : 0);
  }
}

TEST_F(Mirror, AClosedShardWithoutAnIteratorIsRepaired) {
  ExpectRepairOf([&] {
    from.Split(1);
    from.ExpireIterators();
    from.Set([refused = std::make_shared<std::atomic<bool>>()](
                 const std::string& operation, const aws::HttpCall&, const auto& serve) {
      FakeDynamo::Answer answer = serve();
      if (operation == "GetShardIterator" && !refused->exchange(true)) answer->body = "{}";
      return answer;
    });
  });
}

TEST_F(Mirror, AReplacedStreamIsRepaired) {
  ExpectRepairOf([&] { from.SetStream(true); });
}

TEST_F(Mirror, ADayAwayIsAGap) {
  ASSERT_TRUE(Follow());
  for (const int64_t hours : {24, 0}) {  // The second time the clock is put right.
    const uint64_t gaps = runner->report().gaps;
    runner->Stop().IgnoreError();
    ahead_ms = hours * kHour_ms;
    ASSERT_TRUE(Follow());
    EXPECT_EQ(runner->report().gaps, gaps + 1);
  }
}

// This target cannot tell when an item was written.
TEST_F(Mirror, AfterADayAwayItDeletesOnlyWithConsent) {
  ASSERT_TRUE(Follow());
  ASSERT_EQ(Finish(command->setup, {}), absl::OkStatus());
  ASSERT_EQ(runner->Result(), absl::OkStatus());
  from.Put("late");
  to.Put("k1", Count(1));
  ahead_ms = 24 * kHour_ms;
  ASSERT_EQ(Reverse(command->setup, nullptr), absl::OkStatus());
  EXPECT_THAT(Said(Refusal(from, to)), HasSubstr("delete 1 of the items in shop at http://from"));
  const int scans = from.calls("Scan");
  EXPECT_THAT(Said(Refusal(from, to)), HasSubstr("--remove-extra"));
  EXPECT_EQ(from.calls("Scan"), scans);
  EXPECT_EQ(from.calls("BatchWriteItem"), 0);
  to.Put("late");
  EXPECT_EQ(Verify(command->setup, true).value().differing, 1);
  Start();
  ASSERT_TRUE(Eventually([&] { return runner->report().state == "following"; }));
  EXPECT_EQ(from.items(), to.items());
  // Nothing has watched the old source for that day.
  EXPECT_THAT(runner->report().trouble, HasSubstr(kLostWatch));
}

TEST_F(Mirror, ARepairSparesTheLateWritesThatWereFound) {
  ASSERT_TRUE(Follow());
  ASSERT_EQ(Finish(command->setup, {}), absl::OkStatus());
  ASSERT_EQ(runner->Result(), absl::OkStatus());
  from.Delete("k1");
  EXPECT_THAT(Said(Reverse(command->setup, nullptr)), HasSubstr("--overwrite-late-writes"));
  ASSERT_EQ(Reverse(command->setup, nullptr, /*overwrite_late=*/true), absl::OkStatus());
  to.SetStream(true);
  EXPECT_THAT(Said(Refusal(from, to)), HasSubstr(R"(such as {"id":{"S":"k1"}})"));
  EXPECT_FALSE(from.items().contains("k1"));
}

TEST_F(Mirror, AClosedStreamIsOpenedOnlyOnRequest) {
  ASSERT_TRUE(Follow());
  from.SetStream(false);
  from.Delete("k1");
  EXPECT_THAT(Said(runner->Result()), HasSubstr("--enable-stream"));
  EXPECT_TRUE(Shows("has no open stream"));
  EXPECT_FALSE(from.HasOpenStream());
  HeldAnswer page(to, "Scan", R"("k1")");
  Start({.enable_stream = true});
  ASSERT_TRUE(page.Await());
  EXPECT_TRUE(Shows("after a gap"));
  EXPECT_THAT(Said(Finish(command->setup, {})), HasSubstr("has not copied or repaired"));
}

TEST_F(Mirror, AReplacedSourceDoesNotEmptyTheTarget) {
  ASSERT_TRUE(Follow());
  const FakeDynamo::Items before = to.items();
  // The stream goes on, as that of a deleted table does in DynamoDB.
  from.Set([this, replaced = std::make_shared<std::once_flag>(),
            is = std::make_shared<std::atomic<bool>>(false)](
               const std::string& operation, const aws::HttpCall&, const Serve& serve) -> Answer {
    if (operation == "BatchGetItem")
      std::call_once(*replaced, [&] { *is = true, from.Create("until"); });
    Answer answer = serve();
    const bool of_stream = operation == "GetRecords" || operation == "DescribeStream";
    return *is && of_stream ? absl::UnavailableError("slow") : answer;
  });
  Fill(from, 1);
  EXPECT_THAT(Said(runner->Result()), HasSubstr("deleted or replaced"));
  EXPECT_THAT(Said(Refusal(from, to, {.enable_stream = true})), HasSubstr("deleted or replaced"));
  EXPECT_EQ(to.items(), before);
}

TEST_F(Mirror, ATargetOnOlderDisksIsRepaired) {
  ASSERT_TRUE(Follow());
  const auto ask = [&](const std::string& operation, const std::string& members) {
    const std::string body =
        R"({"TableName":"fastpath_mirrors","Key":{"table":{"S":"shop"}})" + members + "}";
    return to.Send({.headers = {{"x-amz-target", "." + operation}}, .body = body}).value();
  };
  const std::string older(Json(ask("GetItem", "").body)["Item"].raw());
  from.Put("new");
  ASSERT_TRUE(BecomesEqual());
  const int saves = to.calls("PutItem");
  ASSERT_TRUE(Eventually([&] { return to.calls("PutItem") > saves + 2; }));
  to.Delete("new");
  ASSERT_TRUE(Eventually([&] {
    const std::string revision(Json(ask("GetItem", "").body)["Item"]["revision"].raw());
    return ask("PutItem", absl::StrCat(R"(,"Item":)", older,
                                       R"(,"ExpressionAttributeValues":{":r":)", revision, "}"))
               .status == 200;
  }));
  EXPECT_TRUE(BecomesEqual());
}

TEST_F(Mirror, ItemsThatOnlyTheTargetLetExpireComeBack) {
  ASSERT_TRUE(Follow());
  from.SetTtl("");
  ASSERT_TRUE(Shows("differ in the TTL attribute"));
  runner->Stop().IgnoreError();
  to.Delete("k1", /*expiry=*/true);
  to.SetTtl("");
  EXPECT_TRUE(Follow());
}

TEST_F(Mirror, AReplacedTargetStopsIt) {
  ASSERT_TRUE(Follow());
  to.Create("until");
  EXPECT_THAT(Said(runner->Result()), HasSubstr("shop at http://to is not the table"));
}

TEST_F(Mirror, AReplacedTargetGetsNoWrite) {
  ASSERT_TRUE(Follow());
  from.Set([this, replaced = std::make_shared<std::once_flag>()](
               const std::string& operation, const aws::HttpCall&, const Serve& serve) {
    if (operation == "BatchGetItem") std::call_once(*replaced, [&] { to.Create("until"); });
    return serve();
  });
  from.Put("new");
  EXPECT_THAT(Said(runner->Result()), HasSubstr("shop at http://to is not the table"));
  EXPECT_THAT(to.items(), ::testing::IsEmpty());
}

TEST_F(Mirror, ARequestForTheLeaseThatWasAbandonedDoesNotCostTheSettleTime) {
  timing.settle = std::chrono::hours(1);
  ASSERT_TRUE(Follow());
  const StateItem item({command->setup.to, "shop", {}});
  const auto ask = [](State& state) { return state.wanted_by = "ended", absl::OkStatus(); };
  ASSERT_TRUE(item.Change(ask).ok());
  EXPECT_TRUE(Eventually([&] { return item.Read().value().wanted_by.empty(); }));
}

TEST_F(Mirror, TheSlowerOfTwoFirstProcessesStandsBy) {
  to.Create("until");
  const std::unique_ptr<Process> slow = NewProcess();
  {
    HeldAnswer target(to, "DescribeTimeToLive", "");
    slow->Start({});
    ASSERT_TRUE(target.Await());
    ASSERT_TRUE(Follow());
  }
  EXPECT_TRUE(Eventually([&] { return slow->report().state == "waiting"; }));
}

TEST_F(Mirror, VerificationComparesValuesAndIgnoresExpiredItems) {
  const auto until = [](int64_t s) { return absl::StrCat(R"("until":{"N":")", s, "\"}"); };
  const int64_t now_s = SystemMs() / 1000;
  from.Put("expired", until(now_s - 100));
  from.Put("ancient", until(1));
  from.Put("revived", until(now_s - 100));
  from.Put("spelled", R"("a":{"NS":["1.50","2"]},"b":{"SS":["x","y"]})");
  from.Put("digit", R"("n":{"N":"12345678901234567890123456789012345678"})");

  ASSERT_TRUE(Follow());
  to.Delete("expired");
  to.Put("spelled", R"("b":{"SS":["y","\u0078"]}, "a":{"NS":["2E0","1.5"]})");
  EXPECT_EQ(Verify(command->setup, false).value().differing, 0);
  to.Delete("ancient");
  to.Put("revived");
  to.Put("digit", R"("n":{"N":"12345678901234567890123456789012345679"})");
  to.Put("invented");
  EXPECT_EQ(Verify(command->setup, false).value().differing, 4);
  EXPECT_TRUE(Shows("4 of the items differed"));
  EXPECT_THAT(Said(Finish(command->setup, kTrusting)), HasSubstr("4 of the items differ"));
  EXPECT_TRUE(from.HasOpenStream());
  EXPECT_EQ(Verify(command->setup, true, /*remove_extra=*/true).value().examples.size(), 4);
  EXPECT_EQ(Finish(command->setup, {}), absl::OkStatus());
  EXPECT_FALSE(to.items().contains("invented"));
}

TEST_F(Mirror, ManyDifferencesAreRepairedByAScan) {
  ASSERT_TRUE(Follow());
  for (int id = 0; id < 150; ++id) to.Put(absl::StrCat("invented", id));
  EXPECT_EQ(Verify(command->setup, true).value().extra, 150);
  EXPECT_TRUE(Shows("150 of the items differed"));
  EXPECT_EQ(Verify(command->setup, true, /*remove_extra=*/true).value().differing, 150);
  EXPECT_TRUE(BecomesEqual());
}

TEST_F(Mirror, ChangesExcuseADifferenceOnlyWhileTheMirrorRuns) {
  ASSERT_TRUE(Follow());
  const std::jthread writer([&](const std::stop_token& stop) {
    for (int n = 1; Pause(Millis(1), stop).ok(); ++n) from.Put("hot", Count(n));
  });
  EXPECT_TRUE(Eventually([&] { return Verify(command->setup, false).value().differing == 0; }));
  runner->Stop().IgnoreError();
  ASSERT_TRUE(Eventually([&] { return from.items() != to.items(); }));
  EXPECT_EQ(Verify(command->setup, false).value().differing, 1);
}

TEST_F(Mirror, ARefusedItemBlocksTheFinishUntilItIsMended) {
  to.Set([](const std::string& operation, const aws::HttpCall& call, const Serve& serve) -> Answer {
    const bool bad = operation == "BatchWriteItem" && call.body.find("poison") != std::string::npos;
    return bad ? FakeDynamo::Error("ValidationException") : serve();
  });
  from.Put("k5", R"("poison":{"NULL":true})");
  Start();
  ASSERT_TRUE(Eventually([&] { return runner->report().state == "following"; }));
  runner->Kill();
  Start();
  EXPECT_TRUE(Shows(R"(refuses 1 of the items, such as {"id":{"S":"k5"}})"));
  EXPECT_EQ(to.items().size(), 59);
  EXPECT_THAT(Said(Finish(command->setup, {})), HasSubstr("refuses the item"));
  from.Put("k5");
  EXPECT_TRUE(BecomesEqual());
  for (int id = 0; id < 101; ++id) from.Put(absl::StrCat("poison", id));
  EXPECT_THAT(Said(runner->Result()), HasSubstr("refuses too many items"));
}

TEST_F(Mirror, AWriterBlocksTheFinishButExpiryDoesNot) {
  ASSERT_TRUE(Follow());
  const auto during_comparison = [&](const std::function<void()>& change) {
    to.Set([=](const std::string& operation, const aws::HttpCall&, const Serve& serve) {
      if (operation == "Scan") change();
      return serve();
    });
  };
  during_comparison([&] { from.Put("late"); });
  EXPECT_THAT(Said(Finish(command->setup, {})), HasSubstr("still takes writes"));
  ASSERT_TRUE(BecomesEqual());
  during_comparison([&] { from.Delete("k1", /*expiry=*/true); });
  EXPECT_EQ(Finish(command->setup, {}), absl::OkStatus());
  EXPECT_EQ(to.items(), from.items());
}

TEST_F(Mirror, ClosingTheStreamReplacesTheComparisonAfterAVerification) {
  ASSERT_TRUE(Follow());
  ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
  runner->Stop().IgnoreError();
  from.Split(2);
  Fill(from, 1);
  const int scans = from.calls("Scan");
  ASSERT_EQ(Finish(command->setup, kTrusting), absl::OkStatus());
  EXPECT_EQ(from.calls("Scan"), scans);
  EXPECT_EQ(to.items(), from.items());
}

TEST_F(Mirror, AWriteThatOnlyTheClosedStreamShowsBlocksTheFinish) {
  ASSERT_TRUE(Follow());
  ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
  runner->Stop().IgnoreError();
  from.Set([this](const std::string& operation, const aws::HttpCall&, const Serve& serve) {
    if (operation != "UpdateTable") return serve();
    from.Set({.partial = 40});
    from.Split(1, 1000);
    Fill(from, 1);
    return serve();
  });
  EXPECT_THAT(Said(Finish(command->setup, {.close_stream = true})),
              HasSubstr("still takes writes"));
  from.Set(FakeDynamo::Faults());
  from.Put("unseen");
  EXPECT_THAT(Said(Finish(command->setup, {.close_stream = true})),
              HasSubstr("1 of the items differ"));
}

TEST_F(Mirror, ATargetThatCannotBeWatchedIsComparedAfterAVerification) {
  ASSERT_TRUE(Follow());
  ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
  EXPECT_FALSE(to.HasOpenStream());
  to.Put("stranger");
  EXPECT_THAT(Said(Finish(command->setup, {.close_stream = true})),
              HasSubstr("1 of the items differ"));
  EXPECT_THAT(Said(Finish(command->setup, kTrusting)), HasSubstr("1 of the items differ"));
}

// The target passes for Fastpath's by its id.
class MirrorIntoFastpath : public Mirror {
 protected:
  void SetUp() override {
    ServeTarget([](const std::string&) {});
    ASSERT_TRUE(Follow());
  }
  void ServeTarget(const std::function<void(const std::string& operation)>& after) {
    to.Set([after](const std::string& operation, const aws::HttpCall&, const Serve& serve) {
      Answer answer = serve();
      after(operation);
      if (answer.ok() && operation == "DescribeTable") {
        absl::StrReplaceAll({{R"("to-)", R"("12345678-0000-4000-8000-)"}}, &answer->body);
      }
      return answer;
    });
  }
  // The target is scanned after the source's items were compared.
  void WriteBehindTheScan() {
    ServeTarget([this, once = std::make_shared<std::once_flag>()](const std::string& operation) {
      if (operation == "Scan") std::call_once(*once, [&] { to.Put("k1", Count(99)); });
    });
  }
};

TEST_F(MirrorIntoFastpath, OnlyTheItemsWrittenSinceTheVerificationAreCompared) {
  ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
  Fill(from, 1);
  to.Put("k1", Count(1));
  ASSERT_TRUE(BecomesEqual());
  const int scans = from.calls("Scan") + to.calls("Scan");
  EXPECT_EQ(Finish(command->setup, {.close_stream = true}), absl::OkStatus());
  EXPECT_EQ(from.calls("Scan") + to.calls("Scan"), scans);
}

TEST_F(MirrorIntoFastpath, AVerificationOutlastsTheRecordsOfTheTargetsStream) {
  ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
  const StateItem item({command->setup.to, "shop", {}});
  for (int day = 1; day <= 3; ++day) {
    Fill(from, day);
    ASSERT_TRUE(BecomesEqual());
    ahead_ms += 22 * kHour_ms;
    const int64_t now_ms = timing.now_ms();
    ASSERT_TRUE(Eventually([&] {
      const State state = item.Read().value();
      return state.target_watch.made_ms > now_ms && state.checkpoint.positions_ms > now_ms;
    }));
    to.Trim();
  }
  EXPECT_TRUE(Status(command->setup).value().verified);
  const int scans = from.calls("Scan");
  EXPECT_EQ(Finish(command->setup, {.close_stream = true}), absl::OkStatus());
  EXPECT_EQ(from.calls("Scan"), scans);
}

TEST_F(MirrorIntoFastpath, AVerificationEndsWithItsWatchOrAtAnotherWriter) {
  ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
  to.SetStream(true);
  EXPECT_TRUE(Eventually([&] { return !Status(command->setup).value().verified; }));
  const Forecast forecast = Rehearse(command->setup, {.close_stream = true}).value();
  EXPECT_THAT(forecast.blockers, ::testing::Contains(HasSubstr("has lost records")));
  ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
  to.Put("stranger");
  EXPECT_TRUE(Shows("1 of the items differed"));
  EXPECT_THAT(Said(Finish(command->setup, kTrusting)), HasSubstr("1 of the items differ"));
}

TEST_F(MirrorIntoFastpath, AWriteBehindTheScanIsFound) {
  WriteBehindTheScan();
  EXPECT_EQ(Verify(command->setup, true).value().differing, 1);
  ASSERT_TRUE(BecomesEqual());
  WriteBehindTheScan();
  EXPECT_THAT(Said(Finish(command->setup, {})), HasSubstr("1 of the items differ"));
}

TEST_F(MirrorIntoFastpath, AWriteWhileTheSourcesStreamClosesIsFound) {
  ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
  from.Set([this](const std::string& operation, const aws::HttpCall&, const Serve& serve) {
    if (operation == "UpdateTable") to.Delete("k1");
    return serve();
  });
  EXPECT_THAT(Said(Finish(command->setup, {.close_stream = true})),
              HasSubstr("1 of the items differ"));
}

TEST_F(MirrorIntoFastpath, AWriteThatTheTargetsStreamHasLostIsFound) {
  const std::function<void()> losses[] = {[&] { to.Trim(); }, [&] { to.SetStream(false); },
                                          [&] { to.SetStream(true); }};
  for (const auto& lose : losses) {
    ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
    runner->Stop().IgnoreError();
    to.Put("stranger");
    lose();
    EXPECT_THAT(Said(Finish(command->setup, {.close_stream = true})),
                HasSubstr("1 of the items differ"));
    to.Delete("stranger");
    ASSERT_TRUE(Follow());
  }
  EXPECT_EQ(runner->report().gaps, 0);
}

TEST_F(Mirror, LateWritesAreFoundInNewShardsAndStayReported) {
  ASSERT_TRUE(Follow());
  ahead_ms = kHour_ms;
  ASSERT_EQ(Finish(command->setup, {}), absl::OkStatus());
  from.ExpireIterators();  // The shards are read again from their beginning.
  from.Delete("k1", /*expiry=*/true);
  EXPECT_EQ(Trouble(), "");
  from.Set({.partial = 30});
  for (size_t shard = 0; shard < 4; ++shard) from.Split(1, 2, shard);
  from.Put("late");
  from.Delete("k2");
  EXPECT_THAT(Status(command->setup).value().late_keys,
              ::testing::ElementsAre(R"({"id":{"S":"k2"}})", R"({"id":{"S":"late"}})"));
  from.Trim();
  EXPECT_THAT(Trouble(), HasSubstr("at least 2 of the items were written"));
  to.Put("late");
  to.Delete("k1");
  to.Delete("k2");
  ASSERT_EQ(Finish(command->setup, {}), absl::OkStatus());
  from.Set(FakeDynamo::Faults());
  EXPECT_EQ(Trouble(), "");
  for (int id = 0; id < 300; ++id) from.Put(absl::StrCat("many", id));
  EXPECT_THAT(Trouble(), HasSubstr("at least 100 of"));
}

TEST_F(Mirror, AFinishedMirrorSaysWhenItCannotTell) {
  ASSERT_TRUE(Follow());
  ASSERT_EQ(Finish(command->setup, {}), absl::OkStatus());
  for (const int64_t hours : {20, 40}) {  // Each look renews the bookmark.
    ahead_ms = hours * kHour_ms;
    EXPECT_EQ(Trouble(), "");
  }
  ahead_ms = 64 * kHour_ms;
  EXPECT_THAT(Trouble(), HasSubstr("23 hours"));
  ahead_ms = 40 * kHour_ms;
  command->setup.patience = Millis(50);
  from.Set({.throttled = 100});
  EXPECT_THAT(Trouble(), HasSubstr("cannot tell"));
  from.Set(FakeDynamo::Faults());
  EXPECT_EQ(Trouble(), "");
  from.SetStream(false);
  EXPECT_THAT(Trouble(), HasSubstr("the stream was closed"));
  ASSERT_EQ(Finish(command->setup, {.close_stream = true}), absl::OkStatus());
  EXPECT_EQ(Trouble(), "");
  from.Put("late");
  from.Trim();
  EXPECT_THAT(Trouble(), HasSubstr("TrimmedDataAccessException"));
}

TEST_F(Mirror, AReversedMirrorsWritesAreNotLateEvenForAnEarlierLook) {
  ASSERT_TRUE(Follow());
  ASSERT_EQ(Finish(command->setup, {.close_stream = true}), absl::OkStatus());
  ASSERT_EQ(runner->Result(), absl::OkStatus());
  std::future<Report> report;
  {
    HeldAnswer slow(from, "DescribeTimeToLive", "");
    report = std::async(std::launch::async, [&] { return Status(command->setup).value(); });
    ASSERT_TRUE(slow.Await());
    ASSERT_EQ(Reverse(command->setup, nullptr), absl::OkStatus());
    Fill(to, 1);
    ASSERT_TRUE(Follow());
  }
  EXPECT_THAT(report.get().late_keys, ::testing::IsEmpty());
  ASSERT_EQ(Finish(command->setup, {}), absl::OkStatus());
  EXPECT_EQ(Trouble(), "");
}

TEST_F(Mirror, ASuccessorKnowsTheWritesOfAReversedMirrorThatWasStopped) {
  ASSERT_TRUE(Follow());
  ASSERT_EQ(Finish(command->setup, {}), absl::OkStatus());
  ASSERT_EQ(runner->Result(), absl::OkStatus());
  ASSERT_EQ(Reverse(command->setup, nullptr), absl::OkStatus());
  from.Set([](const std::string& operation, const aws::HttpCall&, const Serve& serve) -> Answer {
    return operation == "GetRecords" ? FakeDynamo::Error("ThrottlingException") : serve();
  });
  Fill(to, 1);
  Start();
  const int64_t now_ms = timing.now_ms();
  const StateItem item({command->setup.to, "shop", {}});
  ASSERT_TRUE(Eventually([&] { return item.Read().value().checkpoint.positions_ms > now_ms; }));
  runner->Stop().IgnoreError();
  from.Set(FakeDynamo::Hook());
  ASSERT_TRUE(Follow());
  EXPECT_TRUE(Eventually([&] { return Status(command->setup).value().healthy(); }));
}

TEST_F(Mirror, ATakeoverVoidsTheVerificationAndTheOldHolderStandsBy) {
  ASSERT_TRUE(Follow());
  ASSERT_EQ(Verify(command->setup, false).value().differing, 0);
  const std::unique_ptr<Process> old = std::move(runner);
  old->cut_off = true;
  ASSERT_TRUE(Follow());
  EXPECT_NE(old->report().trouble, "");
  old->cut_off = false;
  EXPECT_TRUE(Eventually([&] { return old->report().state == "waiting"; }));
  to.Put("k1", Count(99));  // As a suspended process might.
  EXPECT_THAT(Said(Finish(command->setup, kTrusting)), HasSubstr("1 of the items differ"));
}

TEST_F(Mirror, NothingIsWrittenWithoutTheLease) {
  ASSERT_TRUE(Follow());
  to.Set([](const std::string& operation, const aws::HttpCall&, const Serve& serve) -> Answer {
    return operation == "PutItem" ? FakeDynamo::Error("ThrottlingException") : serve();
  });
  ASSERT_TRUE(Eventually([&] { return runner->report().trouble.starts_with("PutItem"); }));
  from.Put("new");
  ASSERT_TRUE(Eventually([&] { return runner->report().backlog == 1; }));
  const int checks = to.calls("DescribeTable");
  ASSERT_TRUE(Eventually([&] { return to.calls("DescribeTable") > checks + 1; }));
  EXPECT_FALSE(to.items().contains("new"));
  to.Set(FakeDynamo::Hook());
  EXPECT_TRUE(BecomesEqual());
}

TEST_F(Mirror, AnExpiredKeyIsTroubleUntilItIsReplaced) {
  ASSERT_TRUE(Follow());
  from.Set([](const std::string&, const aws::HttpCall& call, const Serve& serve) -> Answer {
    const bool old = call.headers.back().second.find("KEY1/") != std::string::npos;
    return old ? FakeDynamo::Error("ExpiredTokenException") : serve();
  });
  Fill(from, 1);
  EXPECT_TRUE(Shows("ExpiredTokenException"));
  EXPECT_TRUE(absl::IsPermissionDenied(Verify(command->setup, false).status()));
  runner->key_number = 2;
  EXPECT_TRUE(BecomesEqual());
}

TEST_F(Mirror, BatchesThatProcessNothingAreTrouble) {
  ASSERT_TRUE(Follow());
  for (const bool reads : {false, true}) {
    FakeDynamo& server = reads ? from : to;
    server.Set([reads](const std::string& operation, const aws::HttpCall& call,
                       const Serve& serve) -> Answer {
      if (operation != (reads ? "BatchGetItem" : "BatchWriteItem")) return serve();
      const std::string items(Json(call.body)["RequestItems"].raw());
      const std::string begin =
          reads ? R"({"Responses":{},"UnprocessedKeys":)" : R"({"UnprocessedItems":)";
      return aws::HttpAnswer{200, {}, begin + items + "}"};
    });
    Fill(from, reads ? 2 : 1);
    EXPECT_TRUE(Shows(reads ? "no key was processed" : "no item was processed"));
    server.Set(
        [](const std::string&, const aws::HttpCall&, const Serve& serve) { return serve(); });
    EXPECT_TRUE(BecomesEqual());
  }
}

TEST_F(Mirror, AnAnswerThatLacksItsItemsDeletesNothing) {
  ASSERT_TRUE(Follow());
  from.Set([](const std::string& operation, const aws::HttpCall&, const Serve& serve) -> Answer {
    return operation == "BatchGetItem" ? aws::HttpAnswer{200, {}, "{}"} : serve();
  });
  from.Put("k1");
  EXPECT_THAT(Said(runner->Result()), HasSubstr("malformed"));
  EXPECT_EQ(to.items().size(), 60);
}

TEST_F(Mirror, LargeItemsAfterSmallOnesAreAskedForInSmallerBatches) {
  ASSERT_TRUE(Follow());
  Fill(from, 1);
  ASSERT_TRUE(BecomesEqual());
  runner->cut_off = true;
  for (int id = 0; id < 20; ++id) {
    from.Put(absl::StrCat("large", id), R"("s":{"S":")" + std::string(400'000, 'x') + "\"}");
  }
  runner->cut_off = false;
  EXPECT_TRUE(Eventually([&] { return runner->report().refreshed >= 80; }));
  EXPECT_TRUE(to.items() == from.items());
}

// A slow machine can only make it take longer.
TEST_F(Mirror, BudgetsHoldItBack) {
  for (const bool reads : {true, false}) {
    FakeDynamo target("other", 1, timing.now_ms);
    Process process(from, target, timing);
    (reads ? process.setup.read_units : process.setup.write_units) = reads ? 20 : 60;
    const Clock::time_point began = Clock::now();
    ASSERT_EQ(mirror::Run(process.setup, {.once = true}), absl::OkStatus());
    EXPECT_GE(Clock::now() - began, reads ? Millis(250) : Millis(800));
  }
}

// A slow machine can only make it take longer.
TEST(MirrorBudget, ACorrectionHoldsBackThoseThatWait) {
  const Clock::time_point began = Clock::now();
  Budget budget(100);
  ASSERT_TRUE(budget.Take(30, {}).ok());
  auto next = std::async(std::launch::async, [&] { return budget.Take(1, {}); });
  std::this_thread::sleep_for(Millis(50));
  budget.Correct(30, R"({"ConsumedCapacity":{"CapacityUnits":60}})");
  const bool in_time = Clock::now() - began < Millis(300);
  ASSERT_TRUE(next.get().ok());
  EXPECT_GE(Clock::now() - began, Millis(in_time ? 600 : 300));
}

TEST(MirrorBudget, ThrottlingHalvesTheRateUntilItRecovers) {
  const auto at = [](int s) { return Clock::time_point() + std::chrono::seconds(s); };
  for (const uint64_t limit : {0u, 1000u}) {
    Rate rate(limit, 1, at(0));
    rate.Count(0, true, at(0));
    rate.Count(400, false, at(1));
    EXPECT_EQ(rate.At(at(1)), limit);
    for (int call = 0; call < 2; ++call) rate.Count(0, true, at(1));
    rate.Count(400, false, at(2));
    EXPECT_EQ(rate.At(at(2)), 200);
    EXPECT_EQ(rate.At(at(12)), 400);
    EXPECT_EQ(rate.At(at(1000)), limit);
  }
}

TEST_F(Mirror, AThrottledReaderAsksForFewerKeys) {
  Reader reader({command->setup.from, "shop", {{}, Millis(200)}}, {"id"}, 0);
  std::vector<Key> keys;
  for (const auto& [id, item] : from.items()) keys.push_back(KeyOf({"id"}, Json(item)));
  const auto calls_with = [&](unsigned throttled) {
    from.Set(FakeDynamo::Faults{.throttled = throttled});
    const int before = from.calls("BatchGetItem");
    reader.Get(keys, [](Rows) { return absl::OkStatus(); }).IgnoreError();
    return from.calls("BatchGetItem") - before;
  };
  ASSERT_TRUE(Eventually([&] { return calls_with(0) == 1; }));
  ASSERT_TRUE(Eventually([&] { return calls_with(100) > 1 && calls_with(0) > 1; }));
  EXPECT_TRUE(Eventually([&] { return calls_with(0) == 1; }));
}

TEST(MirrorSeenKeys, OnlyTheSameComparisonFindsThemAgain) {
  constexpr int kKeys = 40'000;  // Half of them overflow the first level.
  const std::string path = RandomName();
  int notes = 0;
  const Note note = [&](const std::string&) { ++notes; };
  SeenKeys first(path, "one", note);
  for (int key = 0; key < kKeys; key += 2) first.Add(std::to_string(key));
  const SeenKeys again(path, "one", note);
  for (int key = 0; key < kKeys; ++key)
    ASSERT_EQ(again.Contains(std::to_string(key)), key % 2 == 0);
  EXPECT_FALSE(SeenKeys(path, "other", note).Contains("0"));
  first.Unlink();
  SeenKeys unusable(path + "/missing", "one", note);
  unusable.Add("0");
  EXPECT_FALSE(unusable.Contains("0"));
  EXPECT_EQ(notes, 1);
}

TEST(MirrorSettings, ARollbackAppliesButAForgottenPlaceDoesNot) {
  State state;
  const auto take_over = [&](const std::string& place, uint64_t units) {
    const Settings settings = {{"--read-units", units}};
    OwnSettings own(place, settings, {});
    own.Announce(state, 0);
    own.Choose(state);
    return state.settings.at("--read-units");
  };
  EXPECT_EQ(take_over("a", 100), 100);
  EXPECT_EQ(take_over("b", 100), 100);
  EXPECT_EQ(take_over("a", 50), 50);
  EXPECT_EQ(take_over("b", 100), 50);
  EXPECT_EQ(take_over("a", 100), 100);
  EXPECT_EQ(take_over("b", 100), 100);
  EXPECT_THAT(SettingsWarnings(state), ::testing::IsEmpty());
}

TEST(MirrorSettings, AStandbyWithNewerOptionsHoldsARollbackOff) {
  State state;
  int64_t now_ms = 0;
  const auto start = [&](const std::string& place, uint64_t units, bool takes) {
    OwnSettings own(place, {{"--read-units", units}}, {});
    own.Announce(state, now_ms);
    if (takes) own.Choose(state);
    return own;
  };
  start("a", 100, true);
  start("b", 50, true);
  OwnSettings old = start("c", 100, true), newer = start("d", 50, false),
              twin = start("e", 100, false);
  const auto rolls_back_beside = [&](OwnSettings& standby) {
    for (int second = 0; second < 200; ++second) {
      state.pulse.written_ms = now_ms += 1000;
      if (standby.StandBy(state, now_ms)) standby.ShowLife(state, now_ms);
      if (old.IsRollbackDue(state, now_ms)) return true;
    }
    return false;
  };
  EXPECT_EQ(SettingsWarnings(state).size(), 2);
  EXPECT_FALSE(rolls_back_beside(newer));
  EXPECT_THAT(SettingsWarnings(state), ::testing::ElementsAre(HasSubstr("c has replaced options")));
  EXPECT_TRUE(rolls_back_beside(twin));
  old.StandBy(state, now_ms + 60'000);  // Its last writes settle.
  old.Choose(state);
  EXPECT_EQ(state.settings.at("--read-units"), 100);
}

TEST_F(Mirror, OnceNeedsNoStreamButAQuietTable) {
  from.SetStream(false);
  EXPECT_THAT(Said(Refusal(from, to)), HasSubstr("has no open stream"));
  EXPECT_FALSE(to.HasTable("shop") || to.HasTable(kStateTable));
  to.Set([this](const std::string& operation, const aws::HttpCall& call, const Serve& serve) {
    if (operation == "BatchWriteItem" && call.body.find(R"("k1")") != std::string::npos)
      from.Delete("k1");
    return serve();
  });
  EXPECT_THAT(Said(Refusal(from, to, {.once = true})), HasSubstr("1 of the items differ"));
  EXPECT_EQ(Refusal(from, to, {.once = true}), absl::OkStatus());
  EXPECT_EQ(to.items(), from.items());
  to.Put("new");
  ASSERT_EQ(Reverse(command->setup, nullptr), absl::OkStatus());
  Start({.enable_stream = true});
  EXPECT_TRUE(BecomesEqual());
  EXPECT_TRUE(from.items().contains("new"));
}

TEST_F(Mirror, WrongPairsOfTablesAreRefused) {
  EXPECT_THAT(Said(Refusal(from, from)), HasSubstr("the same table"));
  to.Create("other");
  EXPECT_THAT(Said(Refusal(from, to)), HasSubstr("differ in the TTL attribute"));
  to.Create();
  to.Put("mine");
  EXPECT_THAT(Said(Refusal(from, to)), HasSubstr("needs an empty target"));
  to.Delete("mine");
  ASSERT_TRUE(Follow());
  EXPECT_THAT(Said(Refusal(to, from, {.enable_stream = true})), HasSubstr("a cycle"));
  FakeDynamo third("third", 1, timing.now_ms);
  third.Create();
  EXPECT_THAT(Said(Refusal(third, to, {.once = true})),
              HasSubstr("has a mirror from shop at http://from"));
  EXPECT_THAT(Said(Reverse(command->setup, nullptr)), HasSubstr("only a finished mirror"));
  EXPECT_FALSE(from.HasTable(kStateTable));
}

// The seed chooses the faults and the writes, but not the threads' order.
TEST_F(Mirror, ThereAndBackUnderAllFaults) {
  const FakeDynamo::Faults faults{5, 15, 2, 2, 10, kSettle / 2};
  std::mt19937_64 random(Seed());
  from.Set(faults);
  to.Set(faults);
  for (int turn = 0; turn < effort::Amount(2, 30); ++turn) {
    FakeDynamo& source = turn % 2 == 0 ? from : to;
    Start({.enable_stream = true});
    for (int step = 1; step <= 1200; ++step) {
      const std::string id = absl::StrCat("k", random() % (step % 2 == 0 ? 10 : 200));
      random() % 4 == 0 ? source.Delete(id) : source.Put(id, Count(step));
      std::this_thread::sleep_for(Millis(2));
      if (random() % 150 == 0)
        source.Split(1 + static_cast<int>(random() % 2), static_cast<int>(random() % 2));
      if (random() % 200 == 0) source.ExpireIterators();
      if (random() % 2000 == 0) source.Trim();
      if (step % 500 != 0) continue;
      random() % 2 == 0 ? runner->Kill() : runner->Stop().IgnoreError();
      Start({.enable_stream = true});
    }
    const FakeDynamo::Items written = source.items();
    // A gap, or a write in doubt, may refuse a finish. A difference would refuse all of them.
    absl::Status finished;
    ASSERT_TRUE(Eventually([&] { return (finished = Finish(command->setup, {})).ok(); }))
        << finished;
    ASSERT_EQ(runner->Result(), absl::OkStatus());
    std::this_thread::sleep_for(faults.latest);
    ASSERT_EQ(from.items(), written);
    ASSERT_EQ(to.items(), written);
    ASSERT_EQ(Reverse(command->setup, nullptr), absl::OkStatus());
  }
  EXPECT_FALSE(from.HasTable(kStateTable));
}

}  // namespace
}  // namespace fastpath::client::mirror
