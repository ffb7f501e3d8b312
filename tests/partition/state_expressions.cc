// A write's expressions follow its command's version, and a query's follow its group's. So replicas
// of different programs agree while a cluster is upgraded.
#include "partition/expression/flat.h"
#include "tests/partition/pages.h"

namespace fastpath::partition::testing {
namespace {

constexpr uint32_t kBefore = kExpressionVersion - 1;

api::Condition SizeIs(const std::string& name, int64_t size) {
  api::Condition condition;
  condition.mutable_comparison()->set_op(api::EQ);
  *condition.mutable_comparison()->mutable_left()->mutable_size() = P(name);
  condition.mutable_comparison()->mutable_right()->set_value(model::EncodeValue(N(size)));
  return condition;
}

// Tests whether `name` exists, nested as deep as 300 operators allow.
api::Condition Deep(const std::string& name) {
  api::Condition condition = Exists(name);
  for (int i = 0; i < 298; ++i) {
    api::Condition around;
    *around.mutable_not_() = std::move(condition);
    condition = std::move(around);
  }
  return expression::Sendable(std::move(condition));
}

class StateExpressions : public ::testing::Test {
 protected:
  // A group at `version`, with one item.
  explicit StateExpressions(uint32_t version = kCommandVersion)
      : replica_(Replica::Bootstrapped(DescriptorOf(1), std::make_unique<SimHost>(), version)) {
    log_.SetTable(PairsOf(api::N));
    log_.Append(PutPair(I({{"pk", S("a")}, {"sk", N(1)}, {"text", S("\xc3\xa9")}})));
    replica_->Apply(log_);
  }

  command::Outcome Run(uint32_t version, api::UpdateTree tree, const api::Condition* only_if,
                       int64_t sort_key = 1) {
    command::Command command;
    command.set_version(version);
    command.set_stamp(++log_.stamp);
    command::Write& write = *command.mutable_write();
    write.set_space(kPairsSpace);
    *write.mutable_session() = log_.NextSession();
    *write.mutable_update()->mutable_key() = PairKey(S("a"), N(sort_key));
    *write.mutable_update()->mutable_update() = std::move(tree);
    if (only_if != nullptr) *write.mutable_update()->mutable_condition() = *only_if;
    log_.Append(raft::EntryKind::kCommand, command.SerializeAsString());
    return replica_->Apply(log_);
  }
  uint32_t Found(const api::Condition& filter) {
    api::QueryRequest request = QueryOf(S("a"));
    *request.mutable_filter() = filter;
    const PageAnswer answer = replica_->Query(request);
    EXPECT_FALSE(answer.refusal.has_value()) << answer.refusal->message;
    return answer.result.count();
  }

  std::unique_ptr<Replica> replica_;
  Log log_;
};

class StateExpressionsBefore : public StateExpressions {
 protected:
  StateExpressionsBefore() : StateExpressions(kBefore) {}
};

TEST_F(StateExpressions, AWriteIsJudgedByItsCommandsVersion) {
  const api::Condition units = SizeIs("text", 1);
  const api::Condition bytes = SizeIs("text", 2);
  EXPECT_EQ(Run(kBefore, Add("n", 1), &units).code(), api::CONDITION_FAILED);
  EXPECT_EQ(Run(kBefore, Add("n", 1), &bytes).code(), api::OK);
  EXPECT_EQ(Run(kExpressionVersion, Add("n", 1), &units).code(), api::OK);
  EXPECT_EQ(Run(kExpressionVersion, Add("n", 1), &bytes).code(), api::CONDITION_FAILED);
  api::UpdateTree inside = Without("q");
  inside.mutable_remove(0)->add_steps()->set_name("x");
  EXPECT_EQ(Run(kBefore, inside, nullptr).code(), api::OK);
  EXPECT_EQ(Run(kExpressionVersion, inside, nullptr).code(), api::INVALID);
}

TEST_F(StateExpressions, ARemovalInsideAnAbsentItemIsJudgedByItsCommandsVersion) {
  api::UpdateTree inside = Without("box");
  inside.mutable_remove(0)->add_steps()->set_name("lid");
  EXPECT_EQ(Run(kNestedRemovalVersion, inside, nullptr).code(), api::INVALID);  // The item exists.
  constexpr int64_t kAbsent = 2;
  EXPECT_EQ(Run(kNestedRemovalVersion - 1, inside, nullptr, kAbsent).code(), api::INVALID);
  const command::Outcome outcome = Run(kNestedRemovalVersion, inside, nullptr, kAbsent);
  EXPECT_EQ(outcome.code(), api::OK);
  EXPECT_EQ(outcome.write().version(), 0u);
  inside.MergeFrom(Add("n", 1));
  EXPECT_EQ(Run(kNestedRemovalVersion, inside, nullptr, kAbsent).code(), api::INVALID);
  EXPECT_EQ(Found(NotExists("text")), 0u);
}

TEST_F(StateExpressions, AFilterIsJudgedByItsGroupsVersion) {
  EXPECT_EQ(Found(SizeIs("text", 1)), 1u);
  EXPECT_EQ(Found(SizeIs("text", 2)), 0u);
}

TEST_F(StateExpressionsBefore, AFilterIsJudgedByItsGroupsVersion) {
  EXPECT_EQ(Found(SizeIs("text", 1)), 0u);
  EXPECT_EQ(Found(SizeIs("text", 2)), 1u);
}

TEST_F(StateExpressions, DeepConditions) {
  const api::Condition there = Deep("text");
  const api::Condition absent = Deep("q");
  EXPECT_EQ(Found(there), 1u);
  EXPECT_EQ(Found(absent), 0u);
  EXPECT_EQ(Run(kExpressionVersion, Add("n", 1), &there).code(), api::OK);
  EXPECT_EQ(Run(kExpressionVersion, Add("n", 1), &absent).code(), api::CONDITION_FAILED);
}

}  // namespace
}  // namespace fastpath::partition::testing
