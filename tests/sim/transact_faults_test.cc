// Cuts one link, or hands leadership over, at each moment of a transaction or of a read of its
// items. Random faults hit these moments too rarely (cases 21 to 25 and 31 of tests/DESIGN.md).
#include <gtest/gtest.h>
#include <malloc.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/config/options.h"
#include "node/peers/peer_link.h"
#include "partition/commands/command_version.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"
#include "partition/model/value.h"
#include "partition/protocol/map.h"
#include "tests/sim/bank.h"
#include "tests/sim/requests.h"

namespace fastpath::sim {
namespace {

using client::internal::Answer;
using client::internal::Target;

constexpr Micros kStep = 250;

// Node i leads group i + 1, the last node also meta. The parameter is the command version, which
// chooses between two phases and a Commit.
class TransactFaults : public ::testing::TestWithParam<uint32_t> {
 protected:
  void Start(uint32_t groups) {
    Scenario scenario = Calm(5);
    scenario.groups = groups_ = groups;
    scenario.segment_bytes = 4 << 20;
    scenario.late_read_one_in = 0;
    scenario.flush_after_batches = UINT32_MAX;
    scenario.flush_log_bytes = UINT64_MAX;
    simulation_.emplace(scenario);
    for (size_t node = 0; node < cluster().size(); ++node) cluster().UseProgram(node, GetParam());
    StartCluster(*simulation_);
    for (uint32_t group = 1; group <= groups; ++group) Lead(group, group - 1);
    Lead(0, 2);
    one_.emplace(*simulation_, "one", 1);
    two_.emplace(*simulation_, "two", 2);
  }
  SimCluster& cluster() { return simulation_->cluster(); }

  Answer HandOver(uint32_t group, size_t node) {
    api::Request request;
    request.mutable_transfer()->set_group(group);
    request.mutable_transfer()->set_node(ids_.at(node));
    return simulation_->Ask(std::move(request), Target::Group(group), kPatience);
  }
  void Lead(uint32_t group, size_t node) {
    for (size_t i = 0; i < cluster().size(); ++i) {
      if (cluster().up(i)) ids_[i] = cluster().StatusOf(i).node();
    }
    ASSERT_TRUE(simulation_->WaitFor(
        [&] {
          if (LeaderOf(*simulation_, group) == node) return true;
          HandOver(group, node);
          return false;
        },
        kPatience));
  }
  void Cut(size_t from, size_t to) {
    simulation_->fabric().Block(cluster().host(from), cluster().host(to));
  }
  void Mend() { simulation_->fabric().UnblockAll(); }
  // Runs until the teller has its answer, and at most kStep longer.
  void Await(Teller& teller) {
    const Micros end = simulation_->loop().Now() + kPatience;
    while (teller.busy() && simulation_->loop().Now() < end) simulation_->RunFor(kStep);
    ASSERT_FALSE(teller.busy());
  }

  // A key of this group that was never used.
  std::string KeyIn(uint32_t group) {
    while (true) {
      std::string key = absl::StrCat("key", ++last_key_);
      if (GroupOfKey(groups_, key) == group) return key;
    }
  }
  std::string Read(const std::string& key) {
    const Answer answer = GetOnce(*simulation_, key);
    EXPECT_TRUE(Ok(answer)) << answer.reply.ShortDebugString();
    return Content(answer.reply.get().item());
  }
  void Write(const std::string& key, const std::string& value) {
    const Answer answer = simulation_->Ask(Put(key, value), Target::Key(), 5 * kSecond);
    ASSERT_TRUE(Ok(answer)) << answer.reply.ShortDebugString();
  }
  static api::Request PutBoth(const std::string& x, const std::string& y) {
    return TransactWrite({TransactPut(x, "new"), TransactPut(y, "new")});
  }

  uint32_t groups_ = 0;
  std::optional<Simulation> simulation_;  // Outlives the tellers.
  std::optional<Teller> one_, two_;
  std::map<size_t, uint32_t> ids_;
  uint64_t last_key_ = 0;
};

// During the failing hand-over the leader proposes nothing. Afterwards it leads in the same term.
TEST_P(TransactFaults, AHandOverToADeadNodeLeavesNothingHeld) {
  Start(2);
  cluster().Kill(2, Death::kPower);
  ASSERT_TRUE(simulation_->WaitFor([&] { return LedByOthers(*simulation_, 2, 2); }, kPatience));
  for (Micros after = 0; after < 12'000; after += 2 * kStep) {
    SCOPED_TRACE(absl::StrCat(after, " us"));
    Lead(1, 0);
    const std::string x = KeyIn(1), y = KeyIn(2);
    one_->Begin(PutBoth(x, y), Target::Key(), 8 * kSecond);
    simulation_->RunFor(after);
    ASSERT_TRUE(Ok(HandOver(1, 2)));
    Await(*one_);
    EXPECT_TRUE(Ok(one_->answer())) << one_->answer().reply.ShortDebugString();
    EXPECT_TRUE(Ok(PutOnce(*simulation_, x)));
    EXPECT_TRUE(Ok(PutOnce(*simulation_, y)));
  }
  simulation_->RunFor(kSecond);
  EXPECT_EQ(cluster().TransactionRows(0), 0u);
}

// A read finds a lock while another read's question to the home group is in flight. The answer may
// be older than this read, whose client may already have seen the transaction's other item.
TEST_P(TransactFaults, AReadThatJoinsAQuestionIsNotAnsweredByWhatWasSoBeforeIt) {
  Start(2);
  int answered_before = 0;
  for (Micros after = 0; after < 10'000; after += kStep) {
    SCOPED_TRACE(absl::StrCat(after, " us"));
    const std::string x = KeyIn(1), y = KeyIn(2);
    Write(x, "old");
    Write(y, "old");
    one_->Begin(PutBoth(x, y), Target::Key(), 8 * kSecond);
    simulation_->RunFor(after);
    two_->Begin(Get(kTable, y, false), Target::Key(), 8 * kSecond);
    simulation_->RunFor(1'500);
    Cut(0, 1);  // The answer is on its way, the Resolve behind it.
    Teller joins(*simulation_, absl::StrCat("joins", after), 3);
    bool committed = false;
    for (int look = 0; look < 20 && !committed; ++look) committed = Read(x) == "new";
    joins.Begin(Get(kTable, y, false), Target::Key(), 8 * kSecond);
    simulation_->RunFor(10'000);
    Mend();
    for (Teller* teller : {&*one_, &*two_, &joins}) {
      Await(*teller);
      ASSERT_TRUE(Ok(teller->answer())) << teller->answer().reply.ShortDebugString();
    }
    if (!committed) continue;
    EXPECT_EQ(Content(joins.answer().reply.get().item()), "new");
    answered_before += Content(two_->answer().reply.get().item()) == "old" ? 1 : 0;
  }
  EXPECT_GT(answered_before, 0);
}

// The client must learn the stamps of all groups that a transact-get read. A replica that is behind
// them must not answer this client's eventual reads.
TEST_P(TransactFaults, AnEventualReadAfterATransactGetDoesNotGoBack) {
  Start(2);
  const std::string x = KeyIn(1), y = KeyIn(2);
  Write(x, "old");
  Write(y, "old");
  simulation_->RunFor(kSecond);
  Cut(1, 2);
  Write(y, "new");
  one_->Begin(TransactGet({x, y}), Target::Key(), 8 * kSecond);
  Await(*one_);
  ASSERT_TRUE(Ok(one_->answer())) << one_->answer().reply.ShortDebugString();
  ASSERT_EQ(Content(one_->answer().reply.transact_get().items(1).item()), "new");
  for (int look = 0; look < 20; ++look) {
    one_->Begin(Get(kTable, y, /*eventual=*/true), Target::Key(), 8 * kSecond);
    Await(*one_);
    ASSERT_TRUE(Ok(one_->answer())) << one_->answer().reply.ShortDebugString();
    EXPECT_EQ(Content(one_->answer().reply.get().item()), "new") << look;
  }
}

// A transaction is committed, but one of its groups does not know yet. A client that repeats the
// token is answered only when its reads see all the writes, eventual reads too.
TEST_P(TransactFaults, WhoIsAnsweredByATokenReadsWhatItStandsFor) {
  Start(2);
  cluster().Kill(2, Death::kPower);
  ASSERT_TRUE(simulation_->WaitFor([&] { return LedByOthers(*simulation_, 2, 2); }, kPatience));
  int met = 0;
  for (Micros after = 0; after < 1'500'000; after += 50'000) {
    SCOPED_TRACE(absl::StrCat(after, " us"));
    Lead(1, 0);
    Lead(2, 1);
    const std::string x = KeyIn(1), y = KeyIn(2);
    Write(x, "old");
    Write(y, "old");
    api::Request put = PutBoth(x, y);
    put.mutable_transact_write()->set_token(x);
    one_->Begin(put, Target::Key(), 8 * kSecond);
    simulation_->RunFor(Micros(4'000 + after / 400));
    ASSERT_TRUE(Ok(HandOver(2, 2)));  // Fails, but blocks the leader's proposals for a while.
    simulation_->RunFor(after);
    met += one_->busy() ? 1 : 0;
    two_->Begin(put, Target::Key(), 8 * kSecond);
    Await(*two_);
    ASSERT_TRUE(Ok(two_->answer())) << two_->answer().reply.ShortDebugString();
    two_->Begin(Get(kTable, y, true), Target::Key(), 8 * kSecond);
    Await(*two_);
    EXPECT_EQ(Content(two_->answer().reply.get().item()), "new");
    Await(*one_);
  }
  EXPECT_GT(met, 0);
}

// A transact-get reads one item, which is then overwritten. The second item expires after that
// write and before it is read. The old value and the missing item never existed together.
TEST_P(TransactFaults, Case31_AnItemThatExpiresBetweenATransactGetsLooksIsReadAgain) {
  Start(2);
  int met = 0;
  for (Micros after = 0; after < 5'000; after += kStep) {
    SCOPED_TRACE(absl::StrCat(after, " us"));
    const std::string expiring = KeyIn(1), other = KeyIn(2);
    const Micros wall = testing::SimClock::kEpoch + simulation_->loop().Now();
    const int64_t expiry_s = wall / kSecond + 2;
    const Answer put =
        simulation_->Ask(PutExpiring(expiring, expiry_s), Target::Key(), 5 * kSecond);
    ASSERT_TRUE(Ok(put));
    Write(other, "old");
    simulation_->RunFor(expiry_s * kSecond - 100'000 - testing::SimClock::kEpoch -
                        simulation_->loop().Now());
    api::Request both = TransactGet({other, expiring});
    both.mutable_transact_get()->mutable_items(1)->set_table(kExpiringTable);
    one_->Begin(std::move(both), Target::Key(), 8 * kSecond);
    simulation_->RunFor(after);
    Cut(1, 0);  // Delays the read of group 1; group 2 is read at once.
    simulation_->RunFor(5'000);
    met += one_->busy() ? 1 : 0;
    Write(other, "new");
    const Answer still =
        simulation_->Ask(Get(kExpiringTable, expiring, false), Target::Key(), 5 * kSecond);
    EXPECT_TRUE(still.reply.get().found());
    simulation_->RunFor(200'000);
    Mend();
    Await(*one_);
    ASSERT_TRUE(Ok(one_->answer())) << one_->answer().reply.ShortDebugString();
    const auto& items = one_->answer().reply.transact_get().items();
    EXPECT_TRUE(items[1].found() || Content(items[0].item()) == "new");
  }
  EXPECT_GT(met, 0);
}

// A Prepare that saw the item alive is in flight when a read arrives after the item's expiry. The
// read's answer must still be right if the transaction commits.
TEST_P(TransactFaults, Case31_AReadDoesNotCallExpiredWhatATransactionSawAndCommits) {
  Start(2);
  cluster().SlowDisk(1, 2'000);
  cluster().SlowDisk(2, 2'000);
  int committed = 0;
  for (Micros before = 0; before < 12'000; before += kStep) {
    SCOPED_TRACE(absl::StrCat(before, " us"));
    const std::string expiring = KeyIn(1), other = KeyIn(2);
    const Micros wall = testing::SimClock::kEpoch + simulation_->loop().Now();
    const int64_t expiry_s = wall / kSecond + 2;
    ASSERT_TRUE(Ok(simulation_->Ask(PutExpiring(expiring, expiry_s), Target::Key(), 5 * kSecond)));
    ASSERT_TRUE(
        Ok(simulation_->Ask(Get(kExpiringTable, expiring, false), Target::Key(), 5 * kSecond)));
    const auto at = [&](Micros offset) {
      simulation_->RunFor(expiry_s * kSecond + offset - testing::SimClock::kEpoch -
                          simulation_->loop().Now());
    };
    at(-before);
    api::TransactItem prolong = TransactMove(expiring, 1, 0, std::nullopt);
    prolong.set_table(kExpiringTable);
    api::Update& update = *prolong.mutable_update();
    update.mutable_condition()->mutable_exists()->add_steps()->set_name("k");
    update.mutable_update()->mutable_add(0)->mutable_path()->mutable_steps(0)->set_name("e");
    update.mutable_update()->mutable_add(0)->set_value(model::EncodeValue(model::Value::Num(3600)));
    one_->Begin(TransactWrite({TransactPut(other, "new"), prolong}), Target::Key(), 8 * kSecond);
    at(500);
    two_->Begin(Get(kExpiringTable, expiring, false), Target::Key(), 8 * kSecond);
    at(1'000);
    Cut(0, 1);  // The prepared transaction stays undecided.
    simulation_->RunFor(50'000);
    Mend();
    Await(*one_);
    Await(*two_);
    ASSERT_TRUE(Ok(two_->answer())) << two_->answer().reply.ShortDebugString();
    if (!Ok(one_->answer())) continue;  // The transaction itself came after the expiry.
    ++committed;
    EXPECT_TRUE(two_->answer().reply.get().found());
  }
  EXPECT_GT(committed, 0);
}

// Once the items are over the limit, the node does not keep them to wait for a silent group.
TEST_P(TransactFaults, ATransactGetThatIsTooLargeIsRefusedAtOnce) {
  Start(3);
  std::vector<std::string> keys;
  for (int i = 0; i < 12; ++i) {
    keys.push_back(KeyIn(1 + i % 2));
    Write(keys.back(), std::string(390'000, 'x'));
  }
  keys.push_back(KeyIn(3));
  Cut(0, 2);
  Cut(2, 0);
  one_->Begin(TransactGet(keys), Target::Key(), 8 * kSecond);
  Await(*one_);
  EXPECT_EQ(one_->answer().reply.code(), api::TOO_LARGE);
  EXPECT_LT(one_->returned_at() - one_->called_at(), kSecond);
}

TEST_P(TransactFaults, WhatTransactGetsKeepForASilentGroupIsBounded) {
  Start(3);
  std::vector<std::string> keys;
  for (int i = 0; i < 10; ++i) {
    keys.push_back(KeyIn(1));
    Write(keys.back(), std::string(390'000, 'x'));
  }
  keys.push_back(KeyIn(3));
  int overloaded = 0;
  simulation_->fabric().Meddle([&](HostId from, HostId to, std::string& frame) {
    api::Reply reply;
    if (from != cluster().host(0) || to <= cluster().host(2)) return;
    overloaded += reply.ParseFromString(frame) && reply.code() == api::OVERLOADED ? 1 : 0;
  });
  Cut(0, 2);
  Cut(2, 0);
  std::vector<std::unique_ptr<Teller>> tellers;
  for (int i = 0; i < 20; ++i) {
    tellers.push_back(std::make_unique<Teller>(*simulation_, absl::StrCat("asks", i), i));
    tellers.back()->Begin(TransactGet(keys), Target::Key(), kPatience);
  }
  simulation_->RunFor(kSecond);
  EXPECT_GT(overloaded, 0);
  Mend();
  for (const auto& teller : tellers) {
    Await(*teller);
    EXPECT_TRUE(Ok(teller->answer())) << teller->answer().reply.ShortDebugString();
  }
  simulation_->fabric().Meddle(nullptr);
}

// The next leader adopts the transaction, but cannot reach one of its groups. The client retries
// until the transaction has ended.
TEST_P(TransactFaults, WhoAsksForWhatIsBeingFinishedHearsOfItsEnd) {
  Start(2);
  int waited = 0;
  for (Micros after = 0; after < 8'000; after += 2 * kStep) {
    SCOPED_TRACE(absl::StrCat(after, " us"));
    Lead(1, 0);
    const std::string x = KeyIn(1), y = KeyIn(2);
    Cut(1, 2);
    Cut(2, 1);
    one_->Begin(PutBoth(x, y), Target::Key(), kPatience);
    simulation_->RunFor(after);
    ASSERT_TRUE(Ok(HandOver(1, 2)));
    simulation_->RunFor(2 * kSecond);
    Mend();
    waited += one_->busy() ? 1 : 0;
    const Micros mended = simulation_->loop().Now();
    Await(*one_);
    EXPECT_LT(one_->returned_at() - mended, kSecond / 2);
    EXPECT_NE(one_->answer().outcome, client::Outcome::kUnknown);
  }
  EXPECT_GT(waited, 0);
}

// After all nodes died, the new leaders have the table in their logs but not yet in their state.
TEST_P(TransactFaults, ALeaderThatCatchesUpKnowsNotWhatTablesThereAre) {
  Start(3);
  std::vector<std::unique_ptr<Teller>> tellers;
  const Answer created = simulation_->Ask(CreateTable("late", false), Target::Group(0), kPatience);
  ASSERT_TRUE(Ok(created)) << created.reply.ShortDebugString();
  simulation_->RunFor(kSecond);  // Every node's map has it.
  // These clients learn the table now. A new client would first have to ask meta for its keys.
  for (uint32_t group = 1; group <= groups_; ++group) {
    for (int kind = 0; kind < 2; ++kind) {
      tellers.push_back(
          std::make_unique<Teller>(*simulation_, absl::StrCat("asks", tellers.size()), group));
      tellers.back()->Begin(Get("late", KeyIn(group), false), Target::Key(), kPatience);
      Await(*tellers.back());
    }
  }
  // The applied state is only in the engines' memory, and no later entry records the commit.
  for (size_t node = 0; node < cluster().size(); ++node) cluster().Kill(node, Death::kProcess);
  for (size_t node = 0; node < cluster().size(); ++node) {
    cluster().SlowDisk(node, 200'000);
    cluster().Start(node);
  }
  auto teller = tellers.begin();
  for (uint32_t group = 1; group <= groups_; ++group) {
    api::Request put = Put(KeyIn(group), "new");
    put.mutable_write()->set_table("late");
    api::Request get = TransactGet({KeyIn(group)});
    get.mutable_transact_get()->mutable_items(0)->set_table("late");
    (*teller++)->Begin(std::move(put), Target::Key(), kPatience);
    (*teller++)->Begin(std::move(get), Target::Key(), kPatience);
  }
  for (const auto& teller : tellers) {
    Await(*teller);
    EXPECT_TRUE(Ok(teller->answer())) << teller->answer().reply.ShortDebugString();
  }
}

// An answer to another node may be a thousand times the size of the call, and writes are resent.
// Neither may pile up for a node that does not read.
TEST_P(TransactFaults, WhatWaitsForANodeThatDoesNotReadIsBounded) {
  Start(2);
  const std::string large(390'000, 'x');
  std::vector<std::string> keys = {KeyIn(1)};
  for (int i = 0; i < 9; ++i) {
    keys.push_back(KeyIn(2));
    Write(keys.back(), large);
  }
  std::vector<std::unique_ptr<Teller>> tellers;
  for (int i = 0; i < 24; ++i) {
    tellers.push_back(std::make_unique<Teller>(*simulation_, absl::StrCat("asks", i), i));
    tellers.back()->Begin(Get(kTable, keys[0], false), Target::Key(), kPatience);
    Await(*tellers.back());
  }
  for (const size_t silent : {0, 1}) {
    SCOPED_TRACE(silent);
    size_t waiting = 0;
    simulation_->fabric().Meddle([&](HostId from, HostId to, std::string& frame) {
      const bool there = from == cluster().host(1 - silent) && to == cluster().host(silent);
      if (there && frame.size() > 1'000'000) waiting += frame.size();
    });
    Cut(1 - silent, silent);
    for (const auto& teller : tellers) {
      std::vector<api::TransactItem> items = {TransactPut(KeyIn(1), "small")};
      for (int i = 0; i < 9; ++i) items.push_back(TransactPut(KeyIn(2), large));
      teller->Begin(silent == 0 ? TransactGet(keys) : TransactWrite(std::move(items)),
                    Target::Key(), 2 * kSecond);
    }
    simulation_->RunFor(3 * kSecond);
    EXPECT_GT(waiting, node::Limits().peer_buffer_bytes / 2);
    EXPECT_LT(waiting, node::Limits().peer_buffer_bytes + (8u << 20));
    simulation_->fabric().Meddle(nullptr);
    Mend();
    for (const auto& teller : tellers) Await(*teller);
    simulation_->RunFor(5 * kSecond);
  }
}

// A write was executed, and then a transaction locks its item and waits for a third group. A retry
// of the write still gets its stored answer.
TEST_P(TransactFaults, ARepeatOfAnEarlierWriteIsAnsweredWhileItsItemIsHeld) {
  Start(3);
  const std::string y = KeyIn(2);
  api::Request put = Put(y, "mine");
  api::Session& session = *put.mutable_write()->mutable_session();
  session.set_client("sixteen bytes...");
  session.set_sequence(1);
  session.set_not_after(60 * kSecond);
  ASSERT_TRUE(Ok(simulation_->Ask(put, Target::Key(), 5 * kSecond)));
  Cut(0, 2);
  one_->Begin(TransactWrite({TransactPut(KeyIn(1), "new"), TransactPut(y, "new"),
                             TransactPut(KeyIn(3), "new")}),
              Target::Key(), 8 * kSecond);
  simulation_->RunFor(50'000);
  two_->Begin(put, Target::Key(), 4 * kSecond);
  Await(*two_);
  EXPECT_TRUE(one_->busy());
  EXPECT_TRUE(Ok(two_->answer())) << two_->answer().reply.ShortDebugString();
  Mend();
  Await(*one_);
}

// A transaction's record stays until every group has resolved it. The coordinator need not keep its
// items that long.
TEST_P(TransactFaults, WhoWaitsForASilentGroupKeepsNoItems) {
  Start(2);
  // Calls to node 1 are lost, but Raft messages arrive.
  simulation_->fabric().Meddle([&](HostId from, HostId to, std::string& frame) {
    const bool call = !frame.empty() && frame[0] == static_cast<char>(node::PeerFrame::kCall);
    if (call && from == cluster().host(0) && to == cluster().host(1)) frame.resize(1);
  });
  for (int i = 0; i < 20; ++i) {
    std::vector<api::TransactItem> items;
    for (int j = 0; j < 9; ++j) items.push_back(TransactPut(KeyIn(1), std::string(390'000, 'x')));
    items.push_back(TransactPut(KeyIn(2), "small"));
    one_->Begin(TransactWrite(std::move(items)), Target::Key(), kSecond / 5);
    Await(*one_);
  }
  simulation_->RunFor(3 * kSecond);
  const auto bytes = [] { return mallinfo2().uordblks + mallinfo2().hblkhd; };
  const size_t before = bytes();
  ASSERT_TRUE(Ok(HandOver(1, 2)));  // Then this node forgets them.
  simulation_->RunFor(kSecond);
  EXPECT_LT(before, bytes() + (20u << 20));
  simulation_->fabric().Meddle(nullptr);
}

// The client waits for longer than the coordinator, whose Resolve does not arrive. An OK would lack
// that group's stamp. The retries end with the recorded answer, also under another leader.
TEST_P(TransactFaults, ACommitThatAGroupHasNotConfirmedIsUnknownUntilItHas) {
  Start(2);
  for (const int variant : {0, 1, 2, 3}) {
    SCOPED_TRACE(variant);
    const bool with_token = variant % 2 == 1, fail_over = variant >= 2;
    Lead(1, 0);
    Lead(2, 1);
    const std::string x = KeyIn(1), y = KeyIn(2);
    const api::Request add =
        TransactWrite({TransactMove(x, 1, 0, std::nullopt), TransactMove(y, 1, 0, std::nullopt)},
                      with_token ? x : "");
    simulation_->fabric().Meddle([&](HostId, HostId, std::string& frame) {
      peer::Call call;
      if (frame.empty() || frame[0] != static_cast<char>(node::PeerFrame::kCall)) return;
      if (!call.ParseFromString(frame.substr(1))) return;
      if (call.transact_step().transact().has_resolve()) frame.resize(1);
    });
    one_->Begin(add, Target::Key(), 30 * kSecond);
    simulation_->RunFor(kSecond);
    if (with_token) two_->Begin(add, Target::Key(), 12 * kSecond);
    simulation_->RunFor(13 * kSecond);
    EXPECT_TRUE(one_->busy()) << one_->answer().reply.ShortDebugString();
    if (with_token) {
      EXPECT_EQ(two_->answer().outcome, client::Outcome::kUnknown);
    }
    if (fail_over) {
      cluster().Kill(LeaderOf(*simulation_, 1).value(), Death::kProcess);
      simulation_->RunFor(3 * kSecond);
      // A node's calls to itself cannot be lost.
      EXPECT_TRUE(one_->busy() || LeaderOf(*simulation_, 1) == LeaderOf(*simulation_, 2));
      for (size_t node = 0; node < cluster().size(); ++node) cluster().Start(node);
    }
    simulation_->fabric().Meddle(nullptr);
    Await(*one_);
    ASSERT_TRUE(Ok(one_->answer())) << one_->answer().reply.ShortDebugString();
    EXPECT_EQ(one_->answer().reply.transact_write().stamps_size(), 1);
    for (const std::string& key : {x, y}) {
      one_->Begin(Get(kTable, key, /*eventual=*/true), Target::Key(), 8 * kSecond);
      Await(*one_);
      EXPECT_EQ(CountOf(one_->answer().reply.get().item(), "n"), 1);
    }
    simulation_->RunFor(5 * kSecond);
  }
}

// The transaction may have begun, so the node must not refuse it at the deadline.
TEST_P(TransactFaults, AnOverdueTransactionIsUnknown) {
  Start(2);
  for (const size_t other : {1, 2}) {
    Cut(0, other);
    Cut(other, 0);
  }
  std::vector<api::Code> codes;
  simulation_->fabric().Meddle([&](HostId from, HostId to, std::string& frame) {
    api::Reply reply;
    if (from != cluster().host(0) || to != one_->host().host()) return;
    ASSERT_TRUE(reply.ParseFromString(frame));
    if (!reply.has_map()) codes.push_back(reply.code());
  });
  one_->Begin(PutBoth(KeyIn(1), KeyIn(2)), Target::Key(), 300'000);
  simulation_->RunFor(400'000);
  simulation_->fabric().Meddle(nullptr);
  EXPECT_EQ(codes, std::vector<api::Code>{api::UNKNOWN});
}

// The first try is cancelled in the group of x. Before the second, y has become the hotter item,
// and another caller has tried the token with other items.
TEST_P(TransactFaults, ALateTryCommitsNothingThatWasCancelled) {
  Start(3);
  const std::string x = KeyIn(1), y = KeyIn(2);
  std::string token = "of the third group";
  while (BucketOfHash(model::TokenHash(token)) < kBuckets / 4 * 3) ++token.back();
  const auto ask = [this](const api::Request& request) {
    return simulation_->Ask(request, Target::Key(), kPatience).reply.code();
  };
  api::Request sale =
      AsSdkCall(TransactWrite({TransactMove(x, -1, 0, 1), TransactPut(y, "late")}, token), 1);
  sale.clear_caller();
  ASSERT_EQ(ask(sale), api::TRANSACTION_CANCELLED);
  ASSERT_EQ(ask(Increment(x, 1)), api::OK);
  for (int i = 0; i < 60; ++i) {
    const std::string other = KeyIn(3);
    ASSERT_EQ(ask(TransactWrite({TransactPut(other, "x"), TransactPut(y, "hot")}, other)), api::OK);
  }
  ASSERT_EQ(
      ask(TransactWrite({TransactCheck(KeyIn(3), "absent"), TransactPut(KeyIn(2), "x")}, token)),
      api::TRANSACTION_CANCELLED);
  // Without reasons, a gateway would start it again.
  const api::Reply late = simulation_->Ask(sale, Target::Key(), kPatience).reply;
  ASSERT_EQ(late.transact_write().reasons_size(), 2) << late.ShortDebugString();
  EXPECT_EQ(late.transact_write().reasons(0).code(), api::CONDITION_FAILED);
  EXPECT_EQ(Read(y), "hot");
}

INSTANTIATE_TEST_SUITE_P(Versions, TransactFaults,
                         ::testing::Values(partition::kCommitVersion - 1,
                                           partition::kCommandVersion));

}  // namespace
}  // namespace fastpath::sim
