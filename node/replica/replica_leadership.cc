// Which voter should lead a group (node/health/DESIGN.md "Who leads").
#include <spdlog/spdlog.h>

#include <algorithm>
#include <compare>

#include "absl/strings/str_cat.h"
#include "node/peers/transport.h"
#include "node/replica/replica.h"
#include "node/replica/shown_id.h"

namespace fastpath::node {
namespace {

// The reasons against a leader, the weightiest first. All nodes compare them alike, so a group that
// goes to a lesser handicap does not come back.
struct Handicap {
  bool misleads = false;  // Its rows are outvoted, or it cannot apply its log.
  bool unable = false;
  Flaw rows = Flaw::kNone;
  Fullness disk = Fullness::kRoom;
  bool cut_off = false;
  bool skewed = false;
  Transport::Burden burden = Transport::Burden::kNone;

  auto operator<=>(const Handicap&) const = default;
};

Handicap HandicapOf(Transport::Wish wish, Flaw rows, Fullness disk, bool skewed) {
  using Burden = Transport::Burden;
  return {.misleads = rows >= Flaw::kOutvoted,
          .unable = wish.burden >= Burden::kStarting,
          .rows = rows,
          .disk = disk,
          .cut_off = wish.burden == Burden::kCutOff,
          .skewed = skewed,
          .burden = wish.burden};
}

}  // namespace

// Without ticks a follower does not campaign. The wait gives every other voter two tries.
bool Replica::LetsOthersCampaign(Micros now) const {
  if (unloaded_) return true;
  if (leader() || (clock_.MayLead(0) && !shunned_)) return false;
  const raft::Options& options = env_.options->raft;
  return now - raft().next_deadline() <
         2 * options.election_timeout_max - options.election_timeout_min;
}

void Replica::HandOverIfSkewed() {
  const Micros now = env_.clock->Monotonic();
  if (now < next_hand_over_ || !StepAside(Heir::kBetter)) return;
  next_hand_over_ = now + kHandOverPause_us;
  spdlog::warn("clock_skewed {} offset_ms={}", ShownField(*this), clock_.OwnOffset_us() / 1000);
}

absl::Status Replica::TransferTo(raft::NodeId node) {
  for (const raft::Member& voter : raft().configuration().voters) {
    if (voter.node != node) continue;
    if (clock_.IsOff(node)) {
      return absl::FailedPreconditionError(absl::StrCat("the clock of node ", node, " is off"));
    }
    if (env_.transport->DiskFull(node)) {
      return absl::FailedPreconditionError(absl::StrCat("the disk of node ", node, " is full"));
    }
    if (soundness_.FlawOf(voter.replica) > soundness_.FlawOf(id_)) {
      return absl::FailedPreconditionError(
          absl::StrCat("the rows on node ", node, " are unreadable, or differ from the others"));
    }
    return group_.TransferLeadership(voter.replica);
  }
  return absl::InvalidArgumentError(absl::StrCat("node ", node, " has no voter of this group"));
}

bool Replica::StepAside(Heir heir) {
  using Progress = raft::Raft::Progress;
  clock_.RefreshIfDue(env_.clock->Monotonic());
  const Transport& transport = *env_.transport;
  const Handicap own = HandicapOf(transport.wish(), soundness_.FlawOf(id_), env_.space->fullness(),
                                  !clock_.MayLead(0));
  const auto all = raft().progress();
  // The next leader would begin that snapshot anew.
  const bool copying = std::ranges::any_of(all, [&](const Progress& each) {
    return each.active && each.needs_snapshot && !transport.DiskFull(each.member.node);
  });
  // Or it knows the clock of a voter that this node has never heard, and so has another median.
  const bool lacks_clock = std::ranges::any_of(all, [&](const Progress& each) {
    return each.voter && !transport.ClockOffset_us(each.member.node).has_value();
  });
  const bool urgent = own >= Handicap{.cut_off = true};
  const auto fits = [&](const Progress& voter, const Handicap& handicap) {
    if (heir != Heir::kBetter) return heir == Heir::kAny || handicap <= own;
    const bool disputed = lacks_clock && (own.skewed || handicap.skewed);
    if ((copying || disputed) && !urgent && voter.member.replica == handed_over_by_) return false;
    return handicap < own && !voter.needs_snapshot &&
           voter.match + Membership::kCaughtUpEntries >= raft().commit();
  };
  const Progress* best = nullptr;
  Handicap least;
  for (const Progress& each : all) {
    const raft::NodeId node = each.member.node;
    const Transport::Wish wish = transport.WishOf(node);
    if (!each.voter || !each.active || wish.stops) continue;
    Handicap handicap = HandicapOf(wish, soundness_.FlawOf(each.member.replica),
                                   transport.FullnessOf(node), clock_.IsOff(node));
    handicap.unable = handicap.unable || each.needs_snapshot;
    if (!fits(each, handicap)) continue;
    if (best == nullptr || handicap < least || (handicap == least && each.match > best->match)) {
      best = &each;
      least = handicap;
    }
  }
  return best != nullptr && group_.TransferLeadership(best->member.replica).ok();
}

bool Replica::OthersCanElect() const {
  const size_t others = std::ranges::count_if(
      raft().progress(),
      [](const raft::Raft::Progress& each) { return each.voter && each.active; });
  return 2 * others > raft().configuration().voters.size();
}

}  // namespace fastpath::node
