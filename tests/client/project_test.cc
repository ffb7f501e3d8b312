// Projected rows in a simulated cluster: the answers that programs get, and the final state of the
// items, while leaders die and rows arrive late, twice and out of order.
#include "client/project.h"

#include <gtest/gtest.h>

#include <map>

#include "absl/strings/str_cat.h"
#include "tests/client/primitives/simulated.h"

namespace fastpath::client {
namespace {

using sim::kSecond;
using Names = std::vector<std::string>;

constexpr char kSource[] = "shop.orders";

std::string At(uint64_t commit) {
  std::string position(20, '\0');
  for (size_t byte = 12; byte > 4; --byte, commit >>= 8) {
    position[byte - 1] = static_cast<char>(commit);
  }
  return position;
}

Projection RowOf(const std::string& key, uint64_t commit) {
  return {.key = Key(kItems, key),
          .source = kSource,
          .position = At(commit),
          .owned = {"total", "note"},
          .values = MakeItem({{"total", commit}})};
}

class ProjectedRows : public ::testing::TestWithParam<uint64_t> {
 protected:
  ProjectedRows() : cluster_(GetParam()), client_(*cluster_.Add("client").client) {}

  template <class T>
  Result<T> Run(Operation<T> operation) {
    return cluster_.Run(std::move(operation));
  }
  void SwitchOn(Names protect = {}) {
    const Result<api::Table> table = Run(client_.SetProjection(kItems, std::move(protect)));
    ASSERT_TRUE(table.ok()) << table.message();
    EXPECT_EQ(table->state(), api::ACTIVE);
  }

  SimulatedCluster cluster_;
  Client& client_;
};

TEST_P(ProjectedRows, ARowIsWrittenOnceAndInOrder) {
  const Result<ProjectAnswer> early = Run(client_.Project(RowOf("a", 1)));
  EXPECT_EQ(early.code(), api::INVALID);
  EXPECT_NE(early.message().find("--project"), std::string::npos) << early.message();
  SwitchOn();
  const Result<ProjectAnswer> first = Run(client_.Project(RowOf("a", 5)));
  ASSERT_TRUE(first.ok()) << first.message();
  EXPECT_GT(first->version, 0u);
  const Result<ProjectAnswer> older = Run(client_.Project(RowOf("a", 4)));
  ASSERT_TRUE(older.ok()) << older.message();
  EXPECT_TRUE(older->stale);
  Projection next = RowOf("a", 6);
  next.left_out = {"note"};
  const Result<ProjectAnswer> missing = Run(client_.Project(next));
  ASSERT_TRUE(missing.ok()) << missing.message();
  EXPECT_EQ(missing->missing, Names({"note"}));
  const Result<GetAnswer> got = Run(client_.Get(Key(kItems, "a")));
  ASSERT_TRUE(got.ok() && got->item.has_value()) << got.message();
  EXPECT_EQ(*got->item->Find("total"), Value::Num(6));
}

TEST_P(ProjectedRows, WhatIsWrongWithARowIsRefusedUnsent) {
  Projection row = RowOf("a", 1);
  row.left_out = {"total"};
  const Result<ProjectAnswer> refused = Run(client_.Project(row));
  EXPECT_EQ(refused.code(), api::INVALID);
  EXPECT_EQ(refused.message(), "left_out: \"total\" has a value");
  const Result<TransactWriteAnswer> both =
      Run(client_.TransactWrite(TransactWrite().Project(RowOf("b", 1)).Project(row)));
  EXPECT_EQ(both.message(), refused.message());
  EXPECT_EQ(Run(client_.SetProjection(kItems, {"a", "a"})).code(), api::INVALID);
}

TEST_P(ProjectedRows, InATransactionTheStaleDoNothing) {
  SwitchOn({"total"});
  ASSERT_TRUE(Run(client_.Project(RowOf("a", 5))).ok());
  TransactWrite transaction;
  transaction.Project(RowOf("a", 4));
  for (int i = 0; i < 6; ++i) transaction.Project(RowOf(absl::StrCat("b", i), 4));  // Both groups.
  const Result<TransactWriteAnswer> done = Run(client_.TransactWrite(transaction));
  ASSERT_TRUE(done.ok()) << done.message();
  ASSERT_EQ(done->projected.size(), 7u);
  for (const auto& [item, answer] : done->projected) EXPECT_EQ(answer.stale, item == 0) << item;
  const Result<GetAnswer> got = Run(client_.Get(Key(kItems, "b5")));
  EXPECT_TRUE(got.ok() && got->item.has_value());
  EXPECT_EQ(Run(client_.Delete(Key(kItems, "b5"))).code(), api::INVALID) << "it is protected";
}

TEST_P(ProjectedRows, AFloorForgetsDeletedRowsInEveryGroup) {
  SwitchOn();
  constexpr int kRows = 200;
  for (int i = 0; i < kRows; ++i) {
    Projection row = RowOf(absl::StrCat("row", i), 3);
    row.values = {};
    row.gone = true;
    ASSERT_TRUE(Run(client_.Project(row)).ok());
  }
  const Result<Nothing> raised = Run(client_.RaiseFloor(kItems, kSource, At(5)));
  ASSERT_TRUE(raised.ok()) << raised.message();
  cluster_.RunFor(10 * kSecond);
  for (int i = 0; i < kRows; ++i) {
    const auto old = Run(client_.Project(RowOf(absl::StrCat("row", i), 4)));
    EXPECT_EQ(old.code(), api::TOO_OLD) << old.message();
    EXPECT_TRUE(old.refused());
  }
  EXPECT_TRUE(Run(client_.Project(RowOf("row1", 6))).ok());
  EXPECT_EQ(Run(client_.RaiseFloor("nowhere", kSource, At(5))).code(), api::TABLE_NOT_FOUND);
  cluster_.ExpectAllIsWell();
}

// Sends the changes of some rows, each several times and with random delays.
class Teller : public Busy {
 public:
  Teller(SimulatedCluster& cluster, Program& program, std::vector<Projection> rows)
      : Busy(cluster, program), rows_(std::move(rows)) {}

  bool told() const { return next_ == rows_.size(); }
  size_t stale() const { return stale_; }

 private:
  void Act() override {
    if (told()) return Later(kSecond);
    program_.client->Project(rows_[next_]).Then([this](Result<ProjectAnswer> answer) {
      if (answer.ok()) {
        ++next_;
        stale_ += answer->stale ? 1 : 0;
      }
      Later(LaterThan(0, 30'000));
    });
  }

  const std::vector<Projection> rows_;
  size_t next_ = 0;
  size_t stale_ = 0;
};

TEST_P(ProjectedRows, TellersThatKnowNothingOfEachOtherAgreeWhileLeadersDie) {
  constexpr int kKeys = 5, kChanges = 40, kTellers = 3;
  SwitchOn();
  std::deque<Teller> tellers;
  std::map<std::string, uint64_t> newest;
  for (int teller = 0; teller < kTellers; ++teller) {
    std::vector<Projection> rows;
    for (uint64_t commit = 1; commit <= kChanges; ++commit) {
      // Always the same for a key, so that all senders send the same rows.
      const std::string key = absl::StrCat("key", commit % kKeys);
      rows.push_back(RowOf(key, commit));
      newest[key] = commit;
    }
    for (size_t i = rows.size(); i > 1; --i) {
      std::swap(rows[i - 1], rows[cluster_.random().Below(i)]);
    }
    tellers.emplace_back(cluster_, cluster_.Add(absl::StrCat("teller", teller)), std::move(rows));
  }
  Begin(tellers);
  cluster_.KillLeadersFor(15 * kSecond);
  const auto told = [&] {
    return std::all_of(tellers.begin(), tellers.end(), [](const Teller& t) { return t.told(); });
  };
  ASSERT_TRUE(cluster_.simulation().WaitFor(told, 120 * kSecond));
  Finish(cluster_, tellers);
  for (const auto& [key, commit] : newest) {
    const Result<GetAnswer> got = Run(client_.Get(Key(kItems, key)));
    ASSERT_TRUE(got.ok() && got->item.has_value()) << key << ": " << got.message();
    EXPECT_EQ(*got->item->Find("total"), Value::Num(static_cast<int64_t>(commit))) << key;
  }
  EXPECT_GT(tellers[0].stale() + tellers[1].stale() + tellers[2].stale(), 50u);
  EXPECT_GT(cluster_.kills(), 2u);
  cluster_.ExpectAllIsWell();
}

INSTANTIATE_TEST_SUITE_P(Seeds, ProjectedRows, ::testing::ValuesIn(SuiteSeeds(3)));

}  // namespace
}  // namespace fastpath::client
