// Changes of members by joint consensus (4.3). DESIGN.md "A change of members" follows one through.
//
// Replicas learn of a change at different times. If they switched directly, a majority of the old
// voters and a majority of the new ones could each elect a leader. So a joint configuration comes
// in between, in which every decision needs both majorities. The final configuration is appended
// only when the joint one is committed, and by then the old voters can decide nothing alone.
//
// A replica uses the latest configuration in its log, committed or not (4.1). If a configuration
// took effect at its commit, the leader could not tell when a majority had started to use it.
#include <algorithm>

#include "raft/codec.h"
#include "raft/raft_impl.h"

namespace fastpath::raft {
namespace {

void Sort(std::vector<Member>& members) {
  std::sort(members.begin(), members.end(),
            [](const Member& a, const Member& b) { return a.replica < b.replica; });
}

// Whether a replica appears twice, or has the id 0.
bool Clash(const std::vector<Member>& sorted) {
  for (size_t i = 0; i < sorted.size(); ++i) {
    if (sorted[i].replica == 0) return true;
    if (i > 0 && sorted[i - 1].replica == sorted[i].replica) return true;
  }
  return false;
}

// A replica's log and vote are on its node's disk. On another node the same id would have neither.
bool MovesNode(const Configuration& now, const Configuration& target) {
  for (const auto* before : {&now.voters, &now.learners}) {
    for (const Member& old : *before) {
      for (const auto* after : {&target.voters, &target.learners}) {
        for (const Member& member : *after) {
          if (member.replica == old.replica && member.node != old.node) return true;
        }
      }
    }
  }
  return false;
}

absl::Status CheckTarget(const Configuration& now, const Configuration& target) {
  if (target.voters.empty()) return absl::InvalidArgumentError("no voters");
  if (target.joint()) return absl::InvalidArgumentError("the target is itself joint");
  if (target.voters.size() > kMaxVoters) return absl::InvalidArgumentError("too many voters");
  std::vector<Member> all = target.voters;
  all.insert(all.end(), target.learners.begin(), target.learners.end());
  Sort(all);
  if (Clash(all)) return absl::InvalidArgumentError("a replica twice, or replica 0");
  if (MovesNode(now, target)) return absl::InvalidArgumentError("a replica changes its node");
  return absl::OkStatus();
}

}  // namespace

// A change of voters passes through three configurations:
//
//   configuration  voters  outgoing  appended by
//   before         old     none
//   joint          new     old       ChangeConfiguration()
//   final          new     none      AfterCommit(), once the joint one is committed
//
// Like any entry, the joint one may be lost with its leader. The change then has not happened.
absl::StatusOr<Index> Raft::Impl::ChangeConfiguration(Configuration target) {
  if (role_ != Role::kLeader) return absl::FailedPreconditionError("not the leader");
  if (transferee_ != 0) return absl::FailedPreconditionError("leadership is being handed over");
  const Configuration& now = log_.configuration();
  // Only one change runs at a time, because only neighbouring configurations are sure to have
  // overlapping majorities.
  if (now.joint() || log_.configuration_index() > commit_) {
    return absl::FailedPreconditionError("a change is under way");
  }
  // An earlier leader may have left an uncommitted change in other logs. After a commit in this
  // term no such log can win an election, so two changes of one configuration never compete.
  if (!CommittedInTerm()) {
    return absl::FailedPreconditionError("no entry of this term is committed yet");
  }
  Sort(target.voters);
  Sort(target.learners);
  if (absl::Status s = CheckTarget(now, target); !s.ok()) return s;
  // A change of learners alone affects no majority, so it needs no joint step.
  if (target.voters != now.voters) target.outgoing = now.voters;
  return AppendConfiguration(target);
}

Index Raft::Impl::AppendConfiguration(const Configuration& configuration) {
  return AppendOwn(EntryKind::kConfiguration,
                   std::make_shared<const std::string>(EncodeConfiguration(configuration)));
}

// Runs when a configuration is appended, and when a truncation brings back the one before it.
void Raft::Impl::ConfigurationChanged() {
  configuration_changed_ = true;
  if (role_ != Role::kLeader) return;
  RebuildFollowers();
  // The lease rested on promises of the old majority. The leader needs those of the new one.
  lease_started_ = false;
  AnnounceRound();
  ConfirmRounds();
}

// Makes `followers_` list all other members, and keeps the progress of those that stay. The leader
// sends nothing more to a removed replica. Pointers into `followers_` become invalid.
void Raft::Impl::RebuildFollowers() {
  const Configuration& configuration = log_.configuration();
  std::vector<Member> wanted = configuration.voters;
  wanted.insert(wanted.end(), configuration.outgoing.begin(), configuration.outgoing.end());
  wanted.insert(wanted.end(), configuration.learners.begin(), configuration.learners.end());
  Sort(wanted);
  std::vector<Follower> rebuilt;
  rebuilt.reserve(wanted.size());
  for (const Member& member : wanted) {
    if (member.replica == options.id) continue;
    if (!rebuilt.empty() && rebuilt.back().member.replica == member.replica) continue;
    if (Follower* known = Find(member.replica); known != nullptr) {
      rebuilt.push_back(std::move(*known));
      continue;
    }
    Follower& follower = rebuilt.emplace_back();
    follower.member = member;
    // The leader first assumes that the follower has its whole log. A rejection corrects that
    // (3.5).
    follower.next = log_.last_index() + 1;
    follower.last_active = now_;
  }
  followers_ = std::move(rebuilt);
}

// Takes the next step of a change once the latest configuration is committed. The step follows from
// the log alone, so a new leader finishes a change that its predecessor began.
void Raft::Impl::AfterCommit() {
  if (log_.configuration_index() > commit_ || !CommittedInTerm()) return;
  const Configuration& configuration = log_.configuration();
  if (configuration.joint()) {
    Configuration final_configuration = configuration;
    final_configuration.outgoing.clear();
    AppendConfiguration(final_configuration);
    return;
  }
  if (Contains(configuration.voters, options.id)) return;
  // This leader was removed. It had to lead until now, since the new voters might not have been
  // able to elect a leader without its entries (4.2.2). TimeoutNow only spares them an election
  // timeout: if the target lacks entries and ignores it, an ordinary election follows.
  const Follower* best = nullptr;
  for (const Follower& follower : followers_) {
    if (!Contains(configuration.voters, follower.member.replica)) continue;
    if (best == nullptr || follower.match > best->match) best = &follower;
  }
  if (best != nullptr) SendTimeoutNow(best->member.replica);
  BecomeFollower(term_, 0, 0);
}

}  // namespace fastpath::raft
