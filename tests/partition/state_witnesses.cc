// The bound on a group's reigns. tests/sim/changes/reigns_test.cc has whole clusters.
#include "partition/state/group_state.h"
#include "tests/partition/state_fixture.h"

namespace fastpath::partition::testing {
namespace {

using StateReigns = StateTest;

TEST_F(StateReigns, AnUnknownReignPassesOnlyInTheTimeOfForgottenOnes) {
  const auto begin = [&](uint64_t id) {
    command::Command command;
    command.mutable_time();
    command.set_reign(id);
    log_.Append(command);
    log_.Time();
    return log_.stamp;
  };
  const auto holds = [&](uint64_t reign, Stamp stamp) {
    api::Witness witness;
    witness.set_reign(reign);
    witness.set_stamp(stamp);
    return replica_->machine().state().reigns.Holds(witness, log_.stamp);
  };
  const Stamp first_end = begin(1);
  for (uint64_t id = 2; id <= kReignsKept; ++id) begin(id);
  replica_->Apply(log_);
  EXPECT_TRUE(holds(1, first_end));
  EXPECT_FALSE(holds(1, first_end + 1));
  EXPECT_FALSE(holds(9999, kStart));
  const size_t rows = replica_->Rows().size();

  begin(5000);
  replica_->Apply(log_);
  replica_->Flush();
  replica_->Crash();
  EXPECT_EQ(replica_->Rows().size(), rows);
  EXPECT_TRUE(holds(9999, first_end));
  EXPECT_FALSE(holds(1, first_end + 1));
  EXPECT_TRUE(holds(5000, log_.stamp));
  EXPECT_FALSE(holds(5000, log_.stamp + 1));
}

}  // namespace
}  // namespace fastpath::partition::testing
