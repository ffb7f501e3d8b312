// The ways out of a full disk (case 18 of tests/DESIGN.md). No disk here ever gets larger.
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/tables.h"
#include "tests/sim/fixture.h"

namespace fastpath::sim {
namespace {

class FullDisks : public CheckedTest {
 protected:
  static constexpr char kHoard[] = "hoard";
  static constexpr uint64_t kDiskBytes = 1 << 20;
  static constexpr int kItemsPerDisk = 1000;  // More than fit.

  static Scenario SmallParts() {
    Scenario scenario{.seed = 1, .nodes = 4, .spares = 1};
    scenario.segment_bytes = 16 << 10;
    scenario.flush_log_bytes = 32 << 10;
    scenario.flush_after_batches = 5;  // As on a real disk, a flush is a small part of the reserve.
    scenario.catchup_bytes = 8 << 10;
    scenario.catchup_total_bytes = 64 << 10;
    return scenario;
  }

  FullDisks() {
    StartCluster(SmallParts());
    Must(simulation().Create(TableNamed(kHoard)));
    now_s_ = static_cast<int64_t>(PutOnce("before").reply.log_time() / kSecond);
  }

  api::Reply AskGroup(uint32_t group, const std::string& request) {
    return Must(Ask(RequestOf(request), Target::Group(group)));
  }
  void Change(const std::string& text) { Must(simulation().Change(kHoard, text)); }
  void DeleteHoard() { Must(simulation().Perform(client::internal::DeleteTable, kHoard)); }
  void DeleteItems() {
    for (int i = 0; i < items_ && !HasFailure(); ++i)
      Must(Ask(In(kHoard, Delete(absl::StrCat(i)))));
  }

  Answer PutItem() {
    const std::string key = absl::StrCat(items_++), value(1000, 'v');
    const model::Item item = ItemWith({{"k", key}, {"i", "indexed"}, {"v", value}, {"e", now_s_}});
    RunFor(5'000);
    return Ask(PutInto(kHoard, item), 3 * kSecond);
  }
  void PutItems(int count) {
    for (int i = 0; i < count && !HasFailure(); ++i) Must(PutItem());
  }
  std::string WarningsOf(size_t node) {
    const api::StatusResult status = cluster().StatusOf(node);
    return status.warnings().empty() ? "" : status.warnings(0);
  }
  int CountFull() {
    int full = 0;
    for (size_t node = 0; node < 3; ++node) full += cluster().StatusOf(node).disk_full();
    return full;
  }

  // Writes until that is refused for good.
  void FillAll() {
    for (size_t node = 0; node < 3; ++node) cluster().volume(node).Resize(kDiskBytes);
    Answer last;
    do {
      ASSERT_LT(items_, kItemsPerDisk);
      if (WarningsOf(0).empty()) unwarned_items_ = items_;
      last = PutItem();
      if (!Ok(last)) RunFor(15 * kSecond);
    } while (Ok(last) || CountFull() < 2);
    EXPECT_THAT(last.reply.message(), HasSubstr("disk is full"));
  }
  // The others take twice as much as its disk holds.
  void FillOne(size_t node) {
    cluster().volume(node).Resize(kDiskBytes);
    PutItems(2 * kItemsPerDisk);
    EXPECT_THAT(WarningsOf(node), HasSubstr("disk is full"));
  }
  void ExpectRoom() {
    EXPECT_TRUE(WaitFor([&] { return CountFull() == 0; }, 60 * kSecond)) << WarningsOf(0);
    Must(PutOnce("after"));
  }

  int64_t now_s_ = 0;
  int items_ = 0;
  int unwarned_items_ = 0;
};

TEST_F(FullDisks, AreToldEarlyAndEndWithTheDeletionOfATable) {
  FillAll();
  EXPECT_GT(items_, kItemsPerDisk / 2);
  EXPECT_GT(unwarned_items_, items_ / 2);
  EXPECT_LT(unwarned_items_, items_ - items_ / 8);
  for (size_t node = 0; node < 3; ++node) {
    const api::StatusResult status = cluster().StatusOf(node);
    EXPECT_THAT(WarningsOf(node), HasSubstr(status.disk_full() ? "disk is full" : "low on disk"));
    EXPECT_EQ(status.disk_total_bytes(), kDiskBytes);
    EXPECT_GT(status.disk_free_bytes(), 0u);
    EXPECT_TRUE(cluster().healthy(node));
  }
  DeleteHoard();
  ExpectRoom();
  EXPECT_TRUE(WaitFor([&] { return WarningsOf(0).empty(); }, 60 * kSecond)) << WarningsOf(0);
}

TEST_F(FullDisks, EndWithTheDeletionOfItems) {
  FillAll();
  DeleteItems();
  ExpectRoom();
}

// The tokens and keys vary, so that the items are in one group or in two, at home or away.
TEST_F(FullDisks, PassTransactionsThatOnlyDeleteAndRefuseOthersWithTheCause) {
  FillAll();
  int tokens = 0;
  const auto transact = [&](int i, bool puts) {
    std::vector<api::TransactItem> items = {
        TransactDelete(absl::StrCat(i)),
        puts ? TransactPut(absl::StrCat(i + 1), "v") : TransactDelete(absl::StrCat(i + 1))};
    const std::string token = i % 4 == 0 ? "" : absl::StrCat("token", ++tokens);
    return Ask(In(kHoard, TransactWrite(items, token)), puts ? kSecond : kPatience);
  };
  for (int i = 0; i < 24; i += 2) {
    EXPECT_THAT(transact(i, true).reply.DebugString(), HasSubstr("disk is full")) << i;
  }
  for (int i = 0; i < items_ && !HasFailure(); i += 2) {
    Answer answer;
    do {  // Leaders move when space returns, and a new one cancels without reasons.
      answer = transact(i, false);
    } while (answer.reply.code() == api::TRANSACTION_CANCELLED &&
             answer.reply.transact_write().reasons().empty());
    Must(answer);
  }
  ExpectRoom();
}

TEST_F(FullDisks, EndWithTheRemovalOfAnIndex) {
  Change("add_index { name: 'all' partition_key { name: 'i' type: S } }");
  FillAll();
  Change("remove_index { name: 'all' }");
  ExpectRoom();
}

TEST_F(FullDisks, EndWithAStreamThatIsTrimmedAndClosed) {
  Change("stream { view: NEW_IMAGE }");
  FillAll();
  Change("stream { view: NEW_IMAGE keep_seconds: 1 }");
  Change("stream { view: NEW_IMAGE closed: true }");
  ExpectRoom();
}

TEST_F(FullDisks, EndWithItemsThatExpire) {
  FillAll();
  Change("ttl { attribute: 'e' }");
  ExpectRoom();
}

TEST_F(FullDisks, EndWithTheReceiptsOfOwedRows) {
  Change("write_behind { attributes: 'v' items: true }");
  FillAll();
  for (uint32_t group = 1; group <= groups(); ++group) {
    const std::string place = absl::StrCat("{ table: 'hoard' group: ", group, " }");
    const api::Reply owed = AskGroup(group, "read_owed " + place);
    auto settle = RequestOf("settle_owed " + place);
    for (const api::Owed& row : owed.read_owed().rows()) {
      api::Receipt* receipt = settle.mutable_settle_owed()->add_receipts();
      *receipt->mutable_key() = row.key();
      receipt->set_version(row.version());
    }
    Must(Ask(settle, Target::Group(group)));
  }
  ExpectRoom();
}

TEST_F(FullDisks, PassKeysAndBackupsAndEndWithANodeThatReplacesAFullOne) {
  AskGroup(0,
           "keys { create { id: 'leaked' secret: '0123456789abcdef0123456789abcdef01234567' } }");
  FillAll();
  EXPECT_THAT(AskGroup(0, "keys { revoke: 'leaked' }").keys().behind(), IsEmpty());
  const api::Reply held = AskGroup(1, "backup { group: 1 pin: 'p' hold { limit_ms: 2000 } }");
  AskGroup(1, absl::StrCat("backup { group: 1 pin: 'p' take { keep_seconds: 1 stamp: ",
                           held.backup().stamp(), " } }"));
  size_t leaving = 0;
  while (!cluster().StatusOf(leaving).disk_full()) ++leaving;
  cluster().Join(3);
  EXPECT_TRUE(WaitFor([&] { return cluster().healthy(3); }));
  AskGroup(0, absl::StrCat("cluster { set_state { state: REMOVING nodes: ", cluster().IdOf(leaving),
                           " } }"));
  EXPECT_TRUE(WaitFor([&] { return !cluster().up(leaving); }, 120 * kSecond));
}

TEST_F(FullDisks, ThatAnotherProgramFilledEndWithADeletionAlsoAfterARestart) {
  PutItems(400);
  RunFor(30 * kSecond);
  for (size_t node = 0; node < 3; ++node) cluster().FillDisk(node);
  cluster().Restart(0, Death::kPower);
  RunFor(5 * kSecond);
  EXPECT_THAT(PutItem().reply.message(), HasSubstr("disk is full"));
  DeleteHoard();
  ExpectRoom();
}

TEST_F(FullDisks, OneThatFellBehindEndsWithTheDeletionOfATable) {
  FillOne(0);
  DeleteHoard();
  ExpectRoom();
}

TEST_F(FullDisks, OneThatFellBehindEndsWithTheDeletionOfItems) {
  FillOne(1);
  DeleteItems();
  ExpectRoom();
}

// The leaders' logs still have the few entries that it lacks, so Raft would send it no snapshot.
TEST_F(FullDisks, OneThatHasJustFallenBehindEndsWithADeletion) {
  cluster().volume(0).Resize(kDiskBytes);
  while (!cluster().process(0)->space().spent() && !HasFailure()) {
    PutItems(1);
    if (cluster().StatusOf(0).disk_full()) RunFor(kSecond);
  }
  PutItems(2);
  DeleteHoard();
  ExpectRoom();
}

}  // namespace
}  // namespace fastpath::sim
