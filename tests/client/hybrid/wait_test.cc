// Waiting until the pair has served a position: the HTTP request, and WaitRoom.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/daemon/wait_room.h"
#include "client/hybrid/wait/request.h"

namespace fastpath::hybrid {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

std::string ErrorOf(const char* target) {
  const absl::Status status = ParseWaitRequest(target).status();
  EXPECT_TRUE(absl::IsInvalidArgument(status)) << target << " gave " << status;
  return std::string(status.message());
}

TEST(WaitRequest, TellsWhatToWaitFor) {
  const auto request =
      ParseWaitRequest("/wait?position=16%2FB374D848&timeout_ms=1500&mapping=orders");
  ASSERT_TRUE(request.ok()) << request.status();
  EXPECT_EQ(request->position, 0x16'B374D848u);
  EXPECT_EQ(request->limit, std::chrono::milliseconds(1500));
  EXPECT_EQ(request->mapping, "orders");
  const auto plain = ParseWaitRequest("/wait?position=0/10");
  ASSERT_TRUE(plain.ok()) << plain.status();
  EXPECT_EQ(plain->position, 0x10u);
  EXPECT_EQ(plain->limit, kWaitDefault);
}

TEST(WaitRequest, ErrorsNameTheParameter) {
  EXPECT_THAT(ErrorOf("/wait"), HasSubstr("pg_current_wal_insert_lsn()"));
  EXPECT_THAT(ErrorOf("/wait?position=12"), HasSubstr("position: "));
  EXPECT_THAT(ErrorOf("/wait?position=0/0"), HasSubstr("position: "));
  EXPECT_THAT(ErrorOf("/wait?position=0/1&timeout_ms=60001"), HasSubstr("0 to 60000"));
  EXPECT_THAT(ErrorOf("/wait?position=0/1&timeout_ms=-1"), HasSubstr("timeout_ms: "));
  EXPECT_THAT(ErrorOf("/wait?position=0/1&timeout_ms=1s"), HasSubstr("\"1s\""));
  EXPECT_THAT(ErrorOf("/wait?position=0/1&table=x"), HasSubstr("no parameter \"table\""));
  EXPECT_THAT(ErrorOf("/wait?position=0%2"), HasSubstr("hexadecimal"));
}

// The next record would begin behind the page's header, and the last one ended before it.
TEST(Covers, NoRecordEndsInAPagesHeader) {
  EXPECT_TRUE(Covers(0x5000, 0x5000));
  EXPECT_TRUE(Covers(0x5000, 0x4000));
  EXPECT_FALSE(Covers(0x5008, 0x5010));
  EXPECT_TRUE(Covers(0x6000, 0x6000 + 24));
  EXPECT_TRUE(Covers(0x6000, 0x6000 + 40));
  EXPECT_FALSE(Covers(0x6000, 0x6000 + 48));
  EXPECT_FALSE(Covers(0x5000, 0x5000 + 24));  // Within a page a record may end there.
}

// The client's end of a request that the room has taken.
struct WaitingClient {
  std::promise<std::string> sent;  // The room sets it to "STATUS BODY".
  std::future<std::string> answer = sent.get_future();
  bool closed = false;
};
using Asked = std::shared_ptr<WaitingClient>;

class ReplyToWaitingClient : public monitoring::HttpReply {
 public:
  explicit ReplyToWaitingClient(Asked client) : client_(std::move(client)) {}
  void Send(const HttpAnswer& answer) override {
    client_->sent.set_value(absl::StrCat(answer.status, " ", answer.body));
  }
  bool ClientHasClosed() override { return client_->closed; }

 private:
  const Asked client_;
};

class WaitRoomTest : public testing::Test {
 protected:
  WaitRoomTest() : room_(std::make_unique<WaitRoom>(counters_, Names{"orders", "users"})) {
    counters_.active = true;
    room_->Open();
    room_->Looked(WaitRoom::Clock::time_point::max());
  }

  Asked Ask(const std::string& target) {
    Asked client = std::make_shared<WaitingClient>();
    room_->Take(std::make_unique<ReplyToWaitingClient>(client), target);
    return client;
  }
  static std::string Answer(const Asked& client) { return client->answer.get(); }
  static bool Waits(const Asked& client) {
    return client->answer.wait_for(std::chrono::seconds(0)) == std::future_status::timeout;
  }

  using Names = std::vector<std::string>;
  static constexpr char kLong[] = "/wait?timeout_ms=60000&position=";
  Counters counters_;
  std::unique_ptr<WaitRoom> room_;
};

TEST_F(WaitRoomTest, AnswersOnceThePositionIsServed) {
  const Asked first = Ask(std::string(kLong) + "0/100");
  const Asked second = Ask(std::string(kLong) + "0/200");
  room_->Reach(0xF8);
  EXPECT_TRUE(Waits(first));
  room_->Reach(0x108);
  EXPECT_EQ(Answer(first), "200 {\"served\":\"0/108\"}\n");
  EXPECT_TRUE(Waits(second));
  room_->Reach(0x200);
  EXPECT_THAT(Answer(second), StartsWith("200 "));
  EXPECT_THAT(Answer(Ask(std::string(kLong) + "0/200")), StartsWith("200 "));  // At once.
}

TEST_F(WaitRoomTest, AlsoAwaitsTheCommitsThatASearchForItsOwnHasSeen) {
  room_->LookedAhead("orders", {.first = 0x180, .end = 0x300, .inner = false, .depth = 2});
  room_->Reach(0x200);
  EXPECT_THAT(Answer(Ask(std::string(kLong) + "0/100&mapping=orders")), StartsWith("200 "));
  EXPECT_THAT(Answer(Ask(std::string(kLong) + "0/200&mapping=users")), StartsWith("200 "));
  const Asked one = Ask(std::string(kLong) + "0/200&mapping=orders");
  const Asked all = Ask(std::string(kLong) + "0/200");
  EXPECT_TRUE(Waits(one));
  EXPECT_TRUE(Waits(all));
  room_->Reach(0x300);
  EXPECT_THAT(Answer(one), StartsWith("200 "));
  EXPECT_THAT(Answer(all), StartsWith("200 "));
}

TEST(LookAheads, OnlySearchesFromInnerTablesRaiseAgainAndOnceForEachJoin) {
  LookAheads searches;
  searches.Note("m", {.first = 10, .end = 20, .inner = false, .depth = 2});
  searches.Note("m", {.first = 15, .end = 30, .inner = true, .depth = 2});
  searches.Note("m", {.first = 18, .end = 40, .inner = false, .depth = 2});
  EXPECT_EQ(searches.Raise("m", 12, 0), 20u);
  EXPECT_EQ(searches.Raise("m", 20, 1), 30u);
  EXPECT_EQ(searches.Raise("m", 20, 2), 20u);
  for (Lsn i = 0; i < LookAheads::kLimit; ++i) searches.Note("m", {100 + i, 200 + i, false, 2});
  EXPECT_GE(searches.Raise("m", 12, 0), 20u);  // No search is forgotten.
  EXPECT_GE(searches.Raise("m", 20, 1), 30u);
}

TEST(LookAheads, RereadsThatEndOutOfOrderHideNoOther) {
  LookAheads rereads;
  rereads.Note("m", {.first = 15, .end = 30, .inner = true, .depth = 2});
  rereads.Note("m", {.first = 10, .end = 20, .inner = true, .depth = 2});
  EXPECT_EQ(rereads.Raise("m", 16, 0), 30u);
  for (Lsn i = 0; i < LookAheads::kLimit; ++i) rereads.Note("m", {100 + i, 200 + i, true, 2});
  EXPECT_GE(rereads.Raise("m", 12, 0), 20u);
}

TEST_F(WaitRoomTest, ALateMappingNeitherHoldsUpNorCrowdsOutAnother) {
  room_->Behind("orders", 0x100);
  room_->Reach(0x300);
  std::vector<Asked> late;
  while (late.size() < WaitRoom::kLimit)
    late.push_back(Ask(std::string(kLong) + "0/200&mapping=orders"));
  EXPECT_THAT(Answer(Ask("/wait?position=0/200&mapping=users")), StartsWith("200 "));
  EXPECT_THAT(Answer(late.back()), StartsWith("503 "));
  EXPECT_TRUE(Waits(late.front()));
  room_->Behind("orders", std::nullopt);
  EXPECT_THAT(Answer(late.front()), StartsWith("200 "));
}

TEST_F(WaitRoomTest, AWaitingBarrierHurriesItsMappingButARequestDoesNot) {
  Names hurried;
  room_->Open({}, [&](const std::string& mapping, Lsn position) {
    hurried.push_back(absl::StrCat(mapping, " ", position));
  });
  room_->Release("orders", 1);
  room_->Reach(100);
  Ask(std::string(kLong) + "0/900");
  for (const Lsn position : {100, 300, 200, 400}) {
    std::vector<WaitRoom::Barrier> barriers;
    barriers.push_back({room_->stream().serial, position, std::make_shared<Names>(1, "orders"),
                        WaitRoom::Clock::now() + std::chrono::hours(1), [](const auto&) {}});
    room_->Await(std::move(barriers), position);
  }
  room_->Close();
  EXPECT_EQ(hurried, (Names{"orders 300", "orders 400"}));
}

TEST_F(WaitRoomTest, SaysHowFarItIsWhenTheTimeIsOver) {
  room_->Reach(0x100);
  const std::string answer = Answer(Ask("/wait?position=0/200&timeout_ms=0"));
  EXPECT_THAT(answer, StartsWith("504 "));
  EXPECT_THAT(answer, HasSubstr("\"served\":\"0/100\""));
}

// The stream has passed the position, but the rows are still to be copied.
TEST_F(WaitRoomTest, AMappingThatIsHeldIsNotServed) {
  room_->Hold("orders", "is being copied");
  room_->Reach(0x300);
  EXPECT_THAT(Answer(Ask("/wait?position=0/200&mapping=users")), StartsWith("200 "));
  EXPECT_THAT(Answer(Ask("/wait?position=0/200&timeout_ms=0")),
              HasSubstr("mapping orders is being copied"));
  const Asked waits = Ask(std::string(kLong) + "0/200&mapping=orders");
  EXPECT_TRUE(Waits(waits));
  room_->Release("orders");
  EXPECT_THAT(Answer(waits), StartsWith("200 "));
}

// Waiting would not help.
TEST_F(WaitRoomTest, AMappingThatIsStoppedIsRefusedAtOnce) {
  room_->Hold("orders", "is being copied");
  room_->Refuse("users", "is stopped: its key is gone");
  const std::string answer = Answer(Ask(std::string(kLong) + "0/200"));
  EXPECT_THAT(answer, StartsWith("409 "));
  EXPECT_THAT(answer, HasSubstr("mapping users is stopped: its key is gone"));
  const Asked waits = Ask(std::string(kLong) + "0/200&mapping=orders");
  EXPECT_TRUE(Waits(waits));
}

// After a failover positions begin lower: what the old stream served says nothing.
TEST_F(WaitRoomTest, PositionsOfAnEarlierStreamDoNotCount) {
  room_->Reach(0x500);
  room_->Close();
  const Asked waits = Ask(std::string(kLong) + "0/200");
  EXPECT_TRUE(Waits(waits));
  room_->Reach(0x600);  // A late word of the old stream.
  room_->Open();
  EXPECT_THAT(Answer(Ask("/wait?position=0/200&timeout_ms=0")), StartsWith("504 "));
  EXPECT_TRUE(Waits(waits));
  room_->Reach(0x200);
  EXPECT_THAT(Answer(waits), HasSubstr("\"served\":\"0/200\""));
}

TEST_F(WaitRoomTest, RowsThatFastpathMayHaveLostAreNotServed) {
  room_ = std::make_unique<WaitRoom>(counters_, Names{"orders"}, [] { return false; });
  room_->Open();
  room_->Reach(0x300);
  room_->Looked(WaitRoom::Clock::time_point::max());
  EXPECT_THAT(Answer(Ask("/wait?position=0/200&timeout_ms=0")), HasSubstr("still has the rows"));
}

// A change of the catalogue makes items wrong without an event in the stream.
TEST_F(WaitRoomTest, AnAnswerNeedsARecentLookAtTheCatalogue) {
  room_ = std::make_unique<WaitRoom>(counters_, Names{"orders"});
  room_->Open();
  room_->Reach(0x300);
  room_->Looked(WaitRoom::Clock::now() - 2 * WaitRoom::kLookAge);
  EXPECT_FALSE(room_->WantsLook({}));
  EXPECT_THAT(Answer(Ask("/wait?position=0/200&timeout_ms=0")), HasSubstr("catalogue in time"));
  const Asked plain = Ask(std::string(kLong) + "0/200");
  const auto before = WaitRoom::Clock::now();
  const Asked exact = Ask(std::string(kLong) + "0/200&catalogue=1");
  room_->Looked(before);
  EXPECT_THAT(Answer(plain), StartsWith("200 "));
  EXPECT_TRUE(Waits(exact));
  EXPECT_TRUE(room_->WantsLook({}));
  room_->Looked(WaitRoom::Clock::now());
  EXPECT_THAT(Answer(exact), StartsWith("200 "));
}

TEST_F(WaitRoomTest, AnOlderLookCountsOnlyIfALaterWatchShowsNoChange) {
  using Clock = WaitRoom::Clock;
  room_ = std::make_unique<WaitRoom>(counters_, Names{"orders"});
  room_->Open();
  room_->Reach(0x300);
  room_->SetWatch("orders", {});
  room_->Watched("orders", "1", Clock::now());
  for (const std::string versions : {"1", "2"}) {
    room_->Looked(Clock::now());
    const Asked asked = Ask(std::string(kLong) + "0/200");
    EXPECT_EQ(room_->AwaitUnwatched({}), std::set<std::string>{"orders"});
    room_->Watched("orders", versions, Clock::now());
    EXPECT_EQ(room_->WantsLook({}), versions == "2");
    versions == "2" ? room_->Looked(Clock::now()) : room_->Recheck();
    EXPECT_THAT(Answer(asked), StartsWith("200 "));
  }
}

TEST_F(WaitRoomTest, ADaemonThatStandsBySendsAway) {
  const Asked waits = Ask(std::string(kLong) + "0/200");
  counters_.active = false;
  EXPECT_THAT(Answer(waits), StartsWith("503 "));
  EXPECT_THAT(Answer(Ask(std::string(kLong) + "0/200")), StartsWith("503 "));
}

TEST_F(WaitRoomTest, RefusesWhatIsWrong) {
  EXPECT_THAT(Answer(Ask("/wait")), StartsWith("400 "));
  EXPECT_THAT(Answer(Ask("/wait?position=0/1&mapping=order")),
              HasSubstr("no mapping \\\"order\\\""));
}

TEST_F(WaitRoomTest, RoomIsForSoManyAndThoseWhoLeftMakeSome) {
  const Asked first = Ask(std::string(kLong) + "0/200");
  for (size_t i = 1; i < WaitRoom::kLimit; ++i) Ask(std::string(kLong) + "0/200");
  EXPECT_THAT(Answer(Ask(std::string(kLong) + "0/200")), HasSubstr("500 requests wait already"));
  first->closed = true;
  const Asked waits = Ask(std::string(kLong) + "0/200");
  EXPECT_TRUE(Waits(waits));
  room_.reset();
  EXPECT_THAT(Answer(waits), HasSubstr("this daemon is shutting down"));
}

class WaitRoomBarriers : public WaitRoomTest {
 protected:
  using Verdict = WaitRoom::Verdict;
  using Time = WaitRoom::Clock::time_point;

  WaitRoomBarriers() {
    room_->Release("orders", /*space=*/7);
    room_->Release("users", /*space=*/7);
  }

  // A barrier that comes in an hour never times out.
  static Time Late() { return WaitRoom::Clock::now() + std::chrono::hours(1); }
  static Time LongAgo() { return WaitRoom::Clock::now() - std::chrono::seconds(1); }
  std::future<Verdict> Await(Lsn position, Time came, std::optional<uint64_t> stream = {}) {
    std::promise<Verdict> told;
    std::future<Verdict> verdict = told.get_future();
    std::vector<WaitRoom::Barrier> barriers;
    barriers.push_back(
        {stream.value_or(room_->stream().serial), position,
         std::make_shared<Names>(Names{"orders", "users"}), came,
         [told = std::move(told)](const Verdict& given) mutable { told.set_value(given); }});
    room_->Await(std::move(barriers), /*flushed=*/0);
    return verdict;
  }
  // The reason for which a barrier fails when its time is over, or "" if it passes.
  std::string OverdueAt(Lsn position) {
    const Verdict verdict = Await(position, LongAgo()).get();
    return verdict.kind == Verdict::Kind::kPassed ? "" : api::NotFresh::Reason_Name(verdict.reason);
  }
};

// The mapping `users` has received the commits up to 0x200, and written those up to 0x100.
class WaitRoomKeys : public WaitRoomBarriers {
 protected:
  WaitRoomKeys() {
    const auto ask = [this](const std::string&, std::span<const uint64_t> hashes) {
      for (const uint64_t hash : hashes) asked_ = hash;
    };
    room_->Open({}, nullptr, {keys_, ask});
    room_->Behind("users", 0x100);
    room_->Reach(0x200);
  }
  ~WaitRoomKeys() override { room_.reset(); }

  OpenKeys::Mark Change(Lsn commit, uint64_t hash) {
    return keys_->Open("users", commit, ItemHashes{hash, hash});
  }
  std::future<Verdict> AwaitReads(std::vector<uint64_t> reads, bool reports, Time came,
                                  std::vector<uint64_t> filled = {}) {
    std::promise<Verdict> told;
    std::future<Verdict> verdict = told.get_future();
    std::vector<WaitRoom::Barrier> barriers;
    barriers.push_back(
        {room_->stream().serial, 0x200, std::make_shared<Names>(Names{"orders", "users"}), came,
         [told = std::move(told)](const Verdict& given) mutable { told.set_value(given); },
         /*raises=*/0, std::move(filled), std::move(reads), reports});
    room_->Await(std::move(barriers), /*flushed=*/0);
    return verdict;
  }
  // The overdue answer for the reads 1 and 2.
  std::string Report(std::vector<uint64_t> filled = {}) {
    const Verdict verdict = AwaitReads({1, 2}, /*reports=*/true, LongAgo(), filled).get();
    if (verdict.kind != Verdict::Kind::kPassed) return api::NotFresh::Reason_Name(verdict.reason);
    return verdict.only_keys ? "open:" + absl::StrJoin(verdict.open, ",") : "whole table";
  }

  const std::shared_ptr<StreamKeys> keys_ =
      std::make_shared<StreamKeys>([this] { room_->Recheck(); });
  std::atomic<uint64_t> asked_{0};
};

TEST_F(WaitRoomKeys, ASharedBarrierReportsItsOpenKeysAndALoneOneWaits) {
  Change(0x150, /*hash=*/3);
  Change(0x200, /*hash=*/1);
  EXPECT_EQ(Report(), "open:");
  EXPECT_EQ(OverdueAt(0x200), "LAG");
  const OpenKeys::Mark own = Change(0x150, /*hash=*/2);
  EXPECT_EQ(Report(), "open:2");
  EXPECT_EQ(asked_, 2u);
  std::future<Verdict> lone = AwaitReads({2}, /*reports=*/false, Late());
  EXPECT_EQ(lone.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  keys_->Close("users", own);
  EXPECT_TRUE(lone.get().only_keys);
  room_->Behind("users", std::nullopt);
  EXPECT_EQ(Report(), "whole table");
}

TEST_F(WaitRoomKeys, ABarrierAwaitsASearchAndTheCommitsThatItHasSeen) {
  const OpenKeys::Mark search = keys_->Open("users", 0x150, std::nullopt);
  EXPECT_EQ(Report(), "LAG");
  room_->LookedAhead("users", {.first = 0x150, .end = 0x300, .depth = 1});
  keys_->Close("users", search);
  EXPECT_EQ(Report(), "LAG");
  Change(0x250, /*hash=*/1);
  room_->Reach(0x300);
  EXPECT_EQ(Report(), "open:1");
}

TEST_F(WaitRoomKeys, InDoubtABarrierWaitsForTheWholeTable) {
  room_->Hold("orders", "is being copied", /*copy=*/5, /*space=*/7);
  EXPECT_EQ(Report(), "COPY");
  EXPECT_EQ(Report(/*filled=*/{5}), "LAG");
  room_->Release("orders", /*space=*/7);
  room_->Open();
  room_->Behind("users", 0x100);
  room_->Reach(0x200);
  EXPECT_EQ(Report(), "LAG");
}

TEST_F(WaitRoomBarriers, OnePassesOnceAllMappingsOfItsTableHaveThePosition) {
  std::future<Verdict> verdict = Await(0x200, Late());
  EXPECT_EQ(room_->first(), 0x200u);
  room_->Behind("users", 0x100);
  room_->Reach(0x200);
  EXPECT_EQ(OverdueAt(0x100), "");
  EXPECT_EQ(OverdueAt(0x200), "LAG");
  EXPECT_EQ(verdict.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  room_->Behind("users", std::nullopt);
  const Verdict passed = verdict.get();
  EXPECT_EQ(passed.kind, Verdict::Kind::kPassed);
  EXPECT_EQ(passed.space, 7u);
}

TEST_F(WaitRoomBarriers, APositionMeansNothingInAnotherStream) {
  const uint64_t first = room_->stream().serial;
  std::future<Verdict> waiting = Await(0x200, Late());
  room_->Close();
  room_->Open();
  room_->Reach(0x300);
  EXPECT_EQ(waiting.get().kind, Verdict::Kind::kStreamEnded);
  EXPECT_EQ(Await(0x200, Late(), first).get().kind, Verdict::Kind::kStreamEnded);
}

TEST_F(WaitRoomBarriers, AMappingThatMayLackRowsFailsItsTable) {
  room_->Reach(0x200);
  room_->Hold("users", "is being copied");
  EXPECT_EQ(OverdueAt(0x200), "COPY");
  room_->Refuse("users", "is stopped");
  const Verdict stopped = Await(0x200, Late()).get();
  EXPECT_EQ(stopped.reason, api::NotFresh::STOPPED);
  EXPECT_EQ(stopped.why, "mapping users is stopped");
  room_->Release("users", /*space=*/8);  // It has filled another table of that name.
  EXPECT_EQ(OverdueAt(0x200), "COPY");
  room_->Release("orders", /*space=*/8);
  EXPECT_EQ(OverdueAt(0x200), "");
}

TEST_F(WaitRoomBarriers, OneNeedsARecentLookAtTheCatalogueAndAHistoryThatHolds) {
  const auto holds = std::make_shared<std::atomic<bool>>(false);
  room_ = std::make_unique<WaitRoom>(counters_, Names{"orders", "users"},
                                     [holds] { return holds->load(); });
  room_->Open();
  for (const char* mapping : {"orders", "users"}) room_->Release(mapping, /*space=*/7);
  room_->Reach(0x200);
  EXPECT_EQ(OverdueAt(0x200), "POSTGRES");
  room_->Looked(Late());
  EXPECT_EQ(OverdueAt(0x200), "LAG");
  *holds = true;
  EXPECT_EQ(OverdueAt(0x200), "");
}

}  // namespace
}  // namespace fastpath::hybrid
