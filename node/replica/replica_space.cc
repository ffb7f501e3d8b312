// Full disks: what a leader still proposes, and what a follower still stores (node/DESIGN.md "Full
// disks").
#include <spdlog/spdlog.h>

#include <algorithm>

#include "node/peers/transport.h"
#include "node/replica/replica.h"
#include "node/replica/shown_id.h"
#include "partition/commands/command_traits.h"

namespace fastpath::node {
namespace {

using partition::SpaceNeed;

// From this fullness on, a command that is not vital is refused.
Fullness LimitFor(SpaceNeed need, const DiskSpace& space) {
  const bool passes = need == SpaceNeed::kFrees || (need == SpaceNeed::kRewrites && !space.spent());
  return passes ? Fullness::kExhausted : Fullness::kFull;
}

// A command that does not parse stops the replica when it is applied, not here.
SpaceNeed NeedOfEntry(const raft::Entry& entry) {
  command::Command command;
  const bool parsed =
      entry.kind == raft::EntryKind::kCommand && command.ParseFromString(*entry.payload);
  return parsed ? partition::TraitsOf(command).space : SpaceNeed::kVital;
}

template <typename Counts>
bool MostVoters(const raft::Configuration& members, const Counts& counts) {
  const auto most = [&](const std::vector<raft::Member>& voters) {
    const auto count = std::count_if(voters.begin(), voters.end(), counts);
    return voters.empty() || static_cast<size_t>(count) * 2 > voters.size();
  };
  return most(members.voters) && most(members.outgoing);
}

}  // namespace

std::optional<Proposed> Replica::RefusalForSpace(const command::Command& command) {
  if (env_.transport->full_disks() == 0 && !env_.disk_full()) return std::nullopt;
  // The group hands over now, not at its long deadline.
  if (env_.disk_full() && raft().quiet()) group_.Wake(false);
  const Proposed here{.code = api::OVERLOADED, .message = "no space: the node's disk is full"};
  const SpaceNeed need = partition::TraitsOf(command).space;
  if (need == SpaceNeed::kVital) {
    return command.ByteSizeLong() < env_.log->room_bytes() ? std::nullopt : std::optional(here);
  }
  const Fullness limit = LimitFor(need, *env_.space);
  if (!MajorityIsBelow(limit)) {
    // Exhaustion mostly ends within seconds, so a deletion is worth another try.
    return Proposed{.code = api::OVERLOADED,
                    .message = "no space: the disk is full on a majority of nodes",
                    .lasting = limit == Fullness::kFull};
  }
  return env_.space->fullness() < limit ? std::nullopt : std::optional(here);
}

bool Replica::MajorityIsBelow(Fullness limit) const {
  const auto all = raft().progress();
  return MostVoters(raft().configuration(), [&](const raft::Member& member) {
    if (member.node == env_.identity->node) return env_.space->fullness() < limit;
    return env_.transport->FullnessOf(member.node) < limit &&
           std::any_of(all.begin(), all.end(), [&](const raft::Raft::Progress& progress) {
             return progress.member.replica == member.replica && progress.active;
           });
  });
}

// If other voters have more space, more commands pass under one of them.
void Replica::HandOverIfFull() {
  const Micros now = env_.clock->Monotonic();
  if (now < next_hand_over_ || !MajorityIsBelow(env_.space->fullness())) return;
  next_hand_over_ = now + kHandOverPause_us;
  spdlog::warn("disk_full {}", ShownField(*this));
  StepAside(Heir::kNoWorse);
}

// A follower keeps the rest of its reserve, and falls behind, only while the others can do without
// it. Otherwise the entries that it lacks would block every deletion and strong read after them.
bool Replica::HasSpaceFor(const raft::Entry& entry, raft::Index commit) const {
  const SpaceNeed need = NeedOfEntry(entry);
  if (need == SpaceNeed::kVital || group_id_ == raft::kMetaGroup) return true;
  const Fullness own = env_.space->fullness();
  const Fullness limit = LimitFor(need, *env_.space);
  if (own < limit) return true;
  const auto others_are_below = [this](Fullness fullness) {
    return MostVoters(raft().configuration(), [&](const raft::Member& member) {
      return member.node != env_.identity->node && env_.transport->Hears(member.node) &&
             env_.transport->FullnessOf(member.node) < fullness;
    });
  };
  // Few entries are uncommitted, since a leader without a majority that has space proposes no more.
  if (entry.index > commit) return !others_are_below(limit);
  return own < Fullness::kExhausted && !others_are_below(Fullness::kExhausted);
}

bool Replica::TrimToSpace(raft::Message& append) const {
  const auto first_unfit = std::ranges::find_if_not(
      append.entries, [&](const raft::Entry& entry) { return HasSpaceFor(entry, append.commit); });
  append.entries.erase(first_unfit, append.entries.end());
  return !append.entries.empty();
}

}  // namespace fastpath::node
