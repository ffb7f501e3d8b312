#include "node/cluster/data_wait.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/peers/transport.h"
#include "partition/protocol/group_id.h"
#include "partition/protocol/successors.h"

namespace fastpath::node {
namespace {

constexpr size_t kDataQuestionsLimit = 32;  // Under way at once.
constexpr Micros kDataQuestionTimeout_us = 3'000'000;
constexpr Micros kDataQuestionPause_us = 200'000;
// A replica that takes longer to reach a commit index may be far behind again by then.
constexpr Micros kCommitCounts_us = 10'000'000;
constexpr Micros kGrowthPause_us = 15'000'000;  // After so long, no further voter is expected.
constexpr Micros kLogDataWaitEvery_us = 20'000'000;

}  // namespace

void DataWait::Tick() {
  if (owed_ && owed_->empty()) return;
  WatchGrowth();
  const auto& groups = parts_.directory->Base().groups();
  std::set<raft::GroupId> later;
  size_t awaited = 0;
  std::string first;
  for (const api::GroupDescriptor& listed : groups) {
    if (!Watches(listed)) continue;
    if (owed_) owed_->insert(listed.group());
    const DataNeed need = NeedOf(FactsOf(listed));
    if (need == DataNeed::kLater) later.insert(listed.group());
    if (need == DataNeed::kLater || need == DataNeed::kNothing) continue;
    if (awaited++ == 0) first = InWords(listed, need);
    if (need == DataNeed::kMembers || need == DataNeed::kEntries) Ask(listed.group(), need);
  }
  if (awaited == 0) {
    why_.clear();
    owed_ = std::move(later);
    return;
  }
  why_ = absl::StrCat("this node waits for its data in ", awaited, " of ", groups.size(),
                      " groups: ", first, env_.disk_full() ? ". Its disk is full" : "");
  LogSometimes();
}

// Both halves of a split have their parent's members.
bool DataWait::Watches(const api::GroupDescriptor& listed) const {
  if (!owed_ || owed_->contains(listed.group())) return true;
  return listed.born_from() != 0 && !evidence_.contains(listed.group()) &&
         owed_->contains(NumberOfId(listed.born_from()));
}

// The map may be old, and omits the outgoing voters of a joint change. So it is a reason to wait,
// but only a leader's answer ends the wait.
GroupFacts DataWait::FactsOf(const api::GroupDescriptor& listed) {
  const raft::GroupId group = listed.group();
  Evidence& evidence = evidence_[group];
  const api::GroupDescriptor known = parts_.directory->Describe(group).value_or(listed);
  if (evidence.members && evidence.members->epoch() < known.epoch()) evidence.members.reset();
  const api::GroupDescriptor& members = evidence.members ? *evidence.members : known;
  GroupFacts facts{.has_leader = !parts_.directory->IsLeaderless(listed),
                   .confirmed = evidence.members && members.splits() <= listed.splits(),
                   .wants_voter = IsShort(members) && env_.clock->Monotonic() < grows_until_};
  for (const api::Member& voter : members.voters()) {
    if (voter.node() == parts_.self->id()) {
      facts.votes = true;
    } else if (IsPredecessor(voter.node())) {
      facts.predecessor_votes = true;
    } else if (!facts.has_leader && IsAway(voter.node())) {
      facts.voter_away = true;
    }
  }
  const Replica* replica = parts_.shard->Find(group);
  if (replica == nullptr || replica->machine() == nullptr || parts_.rebuilder->Rebuilds(group)) {
    evidence.caught_up = 0;
    return facts;
  }
  facts.has_state = true;
  facts.caught_up = HasCaughtUp(*replica, evidence);
  return facts;
}

bool DataWait::HasCaughtUp(const Replica& replica, Evidence& evidence) const {
  if (env_.clock->Monotonic() > evidence.asked_at + kCommitCounts_us) evidence.commit = 0;
  if (replica.serving() || (evidence.commit != 0 && replica.raft().applied() >= evidence.commit)) {
    evidence.caught_up = replica.id();
  }
  return evidence.caught_up == replica.id() && !replica.stopped();
}

bool DataWait::IsPredecessor(raft::NodeId node) const {
  const api::Node* row = parts_.directory->FindNode(node);
  return row != nullptr && row->peer_address() == parts_.self->peer_address();
}

bool DataWait::IsAway(raft::NodeId node) const {
  const auto hears = [this](uint32_t other) { return env_.transport->Hears(other); };
  const api::Node* row = parts_.directory->FindNode(node);
  return row != nullptr && !hears(node) &&
         !partition::HasSuccessor(parts_.directory->Base(), *row, hears);
}

bool DataWait::IsShort(const api::GroupDescriptor& members) const {
  return std::cmp_less(members.voters_size(), env_.options->replication_factor);
}

// Meta's leader adds missing voters at once if it adds any. Strict zones may forbid them, or it may
// have a lower replication factor during a rollout.
void DataWait::WatchGrowth() {
  size_t voters = 0;
  bool copies = false;
  for (const api::GroupDescriptor& group : parts_.directory->Base().groups()) {
    voters += group.voters_size();
    copies = copies || (IsShort(group) && group.learners_size() > 0);
  }
  if (std::exchange(voters_, voters) < voters || copies) {
    grows_until_ = env_.clock->Monotonic() + kGrowthPause_us;
  }
}

// A follower cannot tell how far it is behind, since heartbeats carry no index beyond its own log.
// So it asks as a node with an older disk does, for an index that covers all earlier commits.
void DataWait::Ask(raft::GroupId group, DataNeed need) {
  Evidence& evidence = evidence_[group];
  const Micros now = env_.clock->Monotonic();
  const raft::NodeId leader = parts_.directory->LeaderOf(group);
  if (now < evidence.due || asking_ == kDataQuestionsLimit || leader == 0) return;
  peer::Call call;
  if (need == DataNeed::kMembers) {
    if (evidence.members) return;  // The map lacks a split.
    call.mutable_members()->set_group(group);
  } else {
    if (evidence.commit != 0 || !parts_.directory->HearsLeader(*parts_.shard->Find(group))) return;
    call.mutable_rebuild()->set_group(group);
  }
  evidence.due = INT64_MAX;
  ++asking_;
  auto answered = [this, &evidence, now](const absl::StatusOr<peer::Answer>& answer) {
    --asking_;
    const bool good = answer.ok() && answer->status() == peer::OK;
    evidence.due = good ? 0 : env_.clock->Monotonic() + kDataQuestionPause_us;
    if (good && answer->has_members()) evidence.members = answer->members();
    if (!good || !answer->has_rebuild()) return;
    evidence.commit = answer->rebuild().index();
    evidence.asked_at = now;
  };
  env_.transport->Call(leader, std::move(call), kDataQuestionTimeout_us, lifetime_.Guard(answered));
}

std::string DataWait::InWords(const api::GroupDescriptor& listed, DataNeed need) const {
  const std::string group = absl::StrCat("group ", GroupIdOf(listed));
  const Replica* replica = parts_.shard->Find(listed.group());
  const bool broken = (replica != nullptr && replica->stopped()) ||
                      parts_.shard->refused().contains(listed.group());
  if (broken && !parts_.rebuilder->Rebuilds(listed.group())) {
    return absl::StrCat("its replica of ", group, " has stopped; see `fastpath cluster status`");
  }
  switch (need) {
    case DataNeed::kAwayVoter:
      return group + " has no leader to copy from, and another of its nodes is away";
    case DataNeed::kReplacement:
      return group +
             " has not replaced the lost replica at this address; see `fastpath cluster status`";
    case DataNeed::kPlace:
      return group + " has too few replicas, and none here yet";
    case DataNeed::kCopy:
      return absl::StrCat("its replica of ", group, " is not copied yet");
    case DataNeed::kMembers:
      return absl::StrCat("the leader of ", group, " has not confirmed its members");
    default:
      return absl::StrCat("its replica of ", group, " has not caught up");
  }
}

// Kubernetes does not show the answer to a probe.
void DataWait::LogSometimes() {
  const Micros now = env_.clock->Monotonic();
  if (next_log_ && now < *next_log_) return;
  if (next_log_) spdlog::warn("not_ready reason=\"{}\"", why_);
  next_log_ = now + kLogDataWaitEvery_us;
}

}  // namespace fastpath::node
