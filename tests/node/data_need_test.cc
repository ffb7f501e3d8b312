#include "node/cluster/data_need.h"

#include <gtest/gtest.h>

namespace fastpath::node {
namespace {

TEST(DataNeed, Cases) {
  using enum DataNeed;
  const struct {
    const char* name;
    GroupFacts facts;
    DataNeed need;
  } cases[] = {
      {"another node's group", {}, kNothing},
      {"a voter that has caught up",
       {.votes = true, .has_state = true, .caught_up = true},
       kNothing},
      {"a voter that is behind", {.votes = true, .has_state = true}, kEntries},
      {"a voter with an older disk", {.votes = true}, kCopy},
      {"a learner for the balance", {.has_state = true}, kNothing},
      {"an old map", {.confirmed = false}, kMembers},
      {"an old map of a voter",
       {.confirmed = false, .votes = true, .has_state = true, .caught_up = true},
       kMembers},
      {"a lost volume", {.predecessor_votes = true}, kReplacement},
      {"a voter beside its predecessor",
       {.predecessor_votes = true, .votes = true, .has_state = true, .caught_up = true},
       kReplacement},
      {"a new cluster", {.wants_voter = true}, kPlace},
      {"a cluster of one node",
       {.wants_voter = true, .votes = true, .has_state = true, .caught_up = true},
       kNothing},
      {"a stopped group",
       {.has_leader = false, .confirmed = false, .votes = true, .has_state = true},
       kNothing},
      {"the last survivor of a group",
       {.has_leader = false, .voter_away = true, .votes = true, .has_state = true},
       kNothing},
      {"a small group without a leader", {.has_leader = false, .wants_voter = true}, kNothing},
      {"a lost volume of a stopped group",
       {.has_leader = false, .predecessor_votes = true},
       kLater},
      {"an older disk of a stopped group", {.has_leader = false, .votes = true}, kLater},
      {"a lost volume while another voter restarts",
       {.has_leader = false, .predecessor_votes = true, .voter_away = true},
       kAwayVoter},
  };
  for (const auto& each : cases) EXPECT_EQ(NeedOf(each.facts), each.need) << each.name;
}

}  // namespace
}  // namespace fastpath::node
