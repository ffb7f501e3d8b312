// Waiting until the pair has served a position: the HTTP request, and WaitRoom.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>
#include <string>
#include <vector>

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

class WaitRoomTest : public testing::Test {
 protected:
  WaitRoomTest() : room_(std::make_unique<WaitRoom>(counters_, Names{"orders", "users"})) {
    counters_.active = true;
    room_->Open();
    room_->Looked(WaitRoom::Clock::time_point::max());
  }
  ~WaitRoomTest() override {
    room_.reset();
    for (const int end : ends_) close(end);
  }

  // Our end of the connection.
  int Ask(const std::string& target) {
    int both[2];
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, both), 0);
    ends_.push_back(both[0]);
    room_->Take(both[1], target);
    return both[0];
  }
  // All that comes until the room closes the connection.
  static std::string Answer(int end) {
    std::string answer;
    char piece[1024];
    for (ssize_t size; (size = recv(end, piece, sizeof piece, 0)) > 0;) {
      answer.append(piece, static_cast<size_t>(size));
    }
    return answer;
  }
  static bool Waits(int end) {
    pollfd readable{end, POLLIN, 0};
    return poll(&readable, 1, 0) == 0;
  }

  using Names = std::vector<std::string>;
  static constexpr char kLong[] = "/wait?timeout_ms=60000&position=";
  Counters counters_;
  std::unique_ptr<WaitRoom> room_;
  std::vector<int> ends_;
};

TEST_F(WaitRoomTest, AnswersOnceThePositionIsServed) {
  const int first = Ask(std::string(kLong) + "0/100");
  const int second = Ask(std::string(kLong) + "0/200");
  room_->Reach(0xF8);
  EXPECT_TRUE(Waits(first));
  room_->Reach(0x108);
  const std::string answer = Answer(first);
  EXPECT_THAT(answer, StartsWith("HTTP/1.1 200 OK\r\n"));
  EXPECT_THAT(answer, HasSubstr("\r\n\r\n{\"served\":\"0/108\"}\n"));
  EXPECT_TRUE(Waits(second));
  room_->Reach(0x200);
  EXPECT_THAT(Answer(second), HasSubstr(" 200 "));
  EXPECT_THAT(Answer(Ask(std::string(kLong) + "0/200")), HasSubstr(" 200 "));  // At once.
}

TEST_F(WaitRoomTest, SaysHowFarItIsWhenTheTimeIsOver) {
  room_->Reach(0x100);
  const std::string answer = Answer(Ask("/wait?position=0/200&timeout_ms=0"));
  EXPECT_THAT(answer, StartsWith("HTTP/1.1 504 "));
  EXPECT_THAT(answer, HasSubstr("\"served\":\"0/100\""));
}

// The stream has passed the position, but the rows are still to be copied.
TEST_F(WaitRoomTest, AMappingThatIsHeldIsNotServed) {
  room_->Hold("orders", "is being copied");
  room_->Reach(0x300);
  EXPECT_THAT(Answer(Ask("/wait?position=0/200&mapping=users")), HasSubstr(" 200 "));
  EXPECT_THAT(Answer(Ask("/wait?position=0/200&timeout_ms=0")),
              HasSubstr("mapping orders is being copied"));
  const int waits = Ask(std::string(kLong) + "0/200&mapping=orders");
  EXPECT_TRUE(Waits(waits));
  room_->Release("orders");
  EXPECT_THAT(Answer(waits), HasSubstr(" 200 "));
}

// Waiting would not help.
TEST_F(WaitRoomTest, AMappingThatIsStoppedIsRefusedAtOnce) {
  room_->Hold("orders", "is being copied");
  room_->Refuse("users", "is stopped: its key is gone");
  const std::string answer = Answer(Ask(std::string(kLong) + "0/200"));
  EXPECT_THAT(answer, StartsWith("HTTP/1.1 409 "));
  EXPECT_THAT(answer, HasSubstr("mapping users is stopped: its key is gone"));
  const int waits = Ask(std::string(kLong) + "0/200&mapping=orders");
  EXPECT_TRUE(Waits(waits));
}

// After a failover positions begin lower: what the old stream served says nothing.
TEST_F(WaitRoomTest, PositionsOfAnEarlierStreamDoNotCount) {
  room_->Reach(0x500);
  room_->Close();
  const int waits = Ask(std::string(kLong) + "0/200");
  EXPECT_TRUE(Waits(waits));
  room_->Reach(0x600);  // A late word of the old stream.
  room_->Open();
  EXPECT_TRUE(Waits(waits));
  room_->Reach(0x200);
  EXPECT_THAT(Answer(waits), HasSubstr("\"served\":\"0/200\""));
}

// A change of the catalogue makes items wrong without an event in the stream.
TEST_F(WaitRoomTest, AnAnswerNeedsARecentLookAtTheCatalogue) {
  room_ = std::make_unique<WaitRoom>(counters_, Names{"orders"});
  room_->Open();
  room_->Reach(0x300);
  room_->Looked(WaitRoom::Clock::now() - 2 * WaitRoom::kLookAge);
  EXPECT_FALSE(room_->WantsLook({}));
  EXPECT_THAT(Answer(Ask("/wait?position=0/200&timeout_ms=0")), HasSubstr("catalogue in time"));
  const int plain = Ask(std::string(kLong) + "0/200");
  const auto before = WaitRoom::Clock::now();
  const int exact = Ask(std::string(kLong) + "0/200&catalogue=1");
  room_->Looked(before);
  EXPECT_THAT(Answer(plain), HasSubstr(" 200 "));
  EXPECT_TRUE(Waits(exact));
  EXPECT_TRUE(room_->WantsLook({}));
  room_->Looked(WaitRoom::Clock::now());
  EXPECT_THAT(Answer(exact), HasSubstr(" 200 "));
}

TEST_F(WaitRoomTest, ADaemonThatStandsBySendsAway) {
  const int waits = Ask(std::string(kLong) + "0/200");
  counters_.active = false;
  EXPECT_THAT(Answer(waits), StartsWith("HTTP/1.1 503 "));
  EXPECT_THAT(Answer(Ask(std::string(kLong) + "0/200")), StartsWith("HTTP/1.1 503 "));
}

TEST_F(WaitRoomTest, RefusesWhatIsWrong) {
  EXPECT_THAT(Answer(Ask("/wait")), StartsWith("HTTP/1.1 400 "));
  EXPECT_THAT(Answer(Ask("/wait?position=0/1&mapping=order")),
              HasSubstr("no mapping \\\"order\\\""));
}

TEST_F(WaitRoomTest, RoomIsForSoManyAndThoseWhoLeftMakeSome) {
  for (size_t i = 0; i < WaitRoom::kLimit; ++i) Ask(std::string(kLong) + "0/200");
  EXPECT_THAT(Answer(Ask(std::string(kLong) + "0/200")), HasSubstr("500 requests wait already"));
  close(ends_.front());
  ends_.erase(ends_.begin());
  const int waits = Ask(std::string(kLong) + "0/200");
  EXPECT_TRUE(Waits(waits));
  room_.reset();
  EXPECT_THAT(Answer(waits), HasSubstr("this daemon is shutting down"));
}

}  // namespace
}  // namespace fastpath::hybrid
