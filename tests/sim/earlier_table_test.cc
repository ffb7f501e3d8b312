// A replica that has missed the deletion of a table does not show its items to a client that knows
// better.
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/fixture.h"
#include "tests/sim/raw_client.h"

namespace fastpath::sim {
namespace {

class EarlierTable : public ScriptedTest {
 protected:
  void DeleteWhileANodeIsDown() {
    StartCluster(Roomy(1, /*groups=*/1));
    Must(AskMeta(CreateTable("reused", false)));
    Must(Ask(In("reused", Put("old", "value"))));
    RunFor(3 * kSecond);
    cluster().Kill(2, Death::kProcess);
    RunFor(3 * kSecond);
    Must(AskMeta(Dropping("reused")));
  }

  // Clients reach that node, but it cannot catch up.
  void StartItCutOff() {
    for (const size_t other : {0, 1}) {
      cluster().Block(other, 2);
      cluster().Block(2, other);
    }
    cluster().Start(2);
    RunFor(3 * kSecond);
  }

  // The client knows the present tables, but no stamp, which would keep it from a lagging replica.
  api::Reply AskAsNewClient(const api::Request& read, uint64_t seed) {
    const auto host = simulation().NewHost(absl::StrCat("reader", ++readers_), seed, kPatience);
    std::optional<Answer> answer;
    api::Request map;
    map.mutable_map()->set_of_leader(true);
    host->core().Call(std::move(map), Target::Group(0), 0, [&](const Answer&) {
      host->core().Call(read, Target::Key(), 0, [&](Answer told) { answer = std::move(told); });
    });
    loop().RunUntil([&answer] { return answer.has_value(); });
    return answer->reply;
  }

  void ExpectNoItems(api::Code code) {
    api::Request scan;
    scan.mutable_scan()->set_table("reused");
    scan.mutable_scan()->set_eventual(true);
    for (const api::Request& read : {Get("reused", "old", /*eventual=*/true), scan}) {
      for (uint64_t seed = 1; seed <= 20; ++seed) {
        const api::Reply reply = AskAsNewClient(read, seed);
        ASSERT_EQ(reply.code(), code) << reply.ShortDebugString();
        ASSERT_FALSE(reply.get().found());
        ASSERT_THAT(reply.page().items(), IsEmpty());
      }
    }
  }

  int readers_ = 0;
};

TEST_F(EarlierTable, IsNotReadInPlaceOfItsSuccessor) {
  DeleteWhileANodeIsDown();
  Must(AskMeta(CreateTable("reused", false)));
  StartItCutOff();
  ExpectNoItems(api::OK);
}

TEST_F(EarlierTable, IsNotReadByAClientThatKnowsOfItsDeletion) {
  DeleteWhileANodeIsDown();
  StartItCutOff();
  ExpectNoItems(api::TABLE_NOT_FOUND);
}

TEST_F(EarlierTable, ANodeThatHasJustStartedGivesNoMapFromBeforeTheDeletion) {
  DeleteWhileANodeIsDown();
  const uint64_t version = Must(AskMeta(RequestOf("map { of_leader: true }"))).map().version();
  for (const size_t other : {0, 1}) cluster().Freeze(other);
  cluster().Start(2);
  RunFor(kSecond / 4);
  RawClient client(simulation(), "reader", 2);
  client.Send(RequestOf("map {}"), /*epoch=*/0);
  RunFor(kSecond / 10);
  for (const size_t other : {0, 1}) cluster().Thaw(other);
  EXPECT_GE(client.Hear().map().version(), version);
}

}  // namespace
}  // namespace fastpath::sim
