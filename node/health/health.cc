#include "node/health/health.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <climits>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "node/peers/transport.h"

namespace fastpath::node {
namespace {

// Leaders leave a silent client port before the nodes that miss it become unhealthy.
constexpr Micros kPortAvoided_us = 3'000'000;
constexpr Micros kPortMissed_us = 5'000'000;
constexpr Micros kAlone_us = 6'000'000;  // A lost majority has its own grace, and is told first.
constexpr Micros kVerySlowSync_us = 150'000;
constexpr Micros kLoneWitness_us = 50'000;  // A delay that only one node reports must be longer.
constexpr uint64_t kToldLimit_us = 3'600'000'000;
constexpr char kSlowAdvice[] = "See 'A slow node' in the runbook (RUNBOOK.md)";

Micros Told(uint64_t us) { return static_cast<Micros>(std::min(us, kToldLimit_us)); }

// Takes the higher of two middle figures.
std::optional<Micros> UpperMedian(std::vector<Micros> figures) {
  if (figures.empty()) return std::nullopt;
  std::ranges::sort(figures);
  return figures[figures.size() / 2];
}

// Whether only this node can lead for all: the others shed, since they miss each other.
bool IsOnlyBridge(const Pings& pings, const Transport& transport) {
  int linked = 0, fewest_links = INT_MAX;
  for (const auto& [node, peer] : pings.peers()) {
    if (!peer.Linked()) continue;
    if (!transport.WishOf(node).sheds) return false;
    ++linked;
    fewest_links = std::min(fewest_links, peer.said.linked_size());
  }
  return linked >= 2 && fewest_links < linked;
}

}  // namespace

Health::Health(const Environment& environment, Parts parts)
    : env_(environment),
      parts_(std::move(parts)),
      pings_(environment, parts_.directory, std::bind_front(&Health::Fill, this)),
      vitals_(environment, parts_.processor_time),
      headroom_(environment, parts_.shard, parts_.processor_time) {}

void Health::Tick() {
  const Micros now = env_.clock->Monotonic();
  pauses_.Tick(now);
  vitals_.Tick(now);
  headroom_.Tick(now);
  if (!proven_ && parts_.serving() && WhyUnproven().empty() && WhyYields(Survey()).empty()) {
    proven_ = true;
    awaits_gateway_ = false;
  }
  if (now < next_round_) return;
  next_round_ = now + Pings::kPeriod_us;
  const bool was_slow = limping_.verdict().has_value();
  if (now >= next_second_) {
    next_second_ = now + 1'000'000;
    JudgeSecond();
    missed_groups_ = proven_ && parts_.serving() ? std::optional(Survey().missed) : std::nullopt;
  }
  pings_.Round(parts_.links->Unheard(), /*to_all=*/!silent_us_.empty());
  Shed();
  if (limping_.verdict() && !was_slow) spdlog::warn("node_slow reason=\"this node {}\"", Warning());
  if (!limping_.verdict() && was_slow) spdlog::info("node_no_longer_slow");
}

void Health::Fill(raft::NodeId to, peer::Ping& ping) const {
  ping.set_sync_us(static_cast<uint64_t>(vitals_.sync_us()));
  ping.set_delay_us(static_cast<uint64_t>(delay_us_));
  ping.set_limps(limping_.acute());
  ping.set_stalled(vitals_.stalled());
  ping.set_serves(missed_groups_.has_value());
  ping.set_missed_groups(missed_groups_.value_or(0));
  // A gateway that reaches no other node is itself at fault.
  const auto reached = [this](const auto& port) {
    return port.first != env_.identity->node && port.second == 0;
  };
  ping.set_misses_your_client_port(SilenceOf(to) > kPortAvoided_us &&
                                   std::ranges::any_of(silent_us_, reached));
}

// ------------------------------------------------------------------- slowness

void Health::JudgeSecond() {
  Limping::Second second = vitals_.TakeSecond();
  std::vector<Micros> syncs, delays, told, trips;
  for (const auto& [node, peer] : pings_.peers()) {
    if (!pings_.Fresh(peer)) continue;
    if (peer.said.limps() && (!limping_.acute() || node < env_.identity->node))
      second.yields = true;
    if (peer.said.sync_us() != 0) syncs.push_back(Told(peer.said.sync_us()));
    if (peer.linked_rounds == 0) continue;  // Others ping too seldom to see each delay.
    delays.push_back(Told(peer.said.delay_us()));
    told.push_back(Told(peer.said.your_delay_us()));
    // A node that has started on a slow link knows its sound round trip only from the other end.
    trips.push_back(std::clamp<Micros>(peer.longest_us[1] - told.back(), 0, peer.Shortest_us()));
  }
  // One of only two others may be as slow.
  if (syncs.size() == 2 && second.sync_us > kVerySlowSync_us) syncs = {std::ranges::min(syncs)};
  second.others_sync_us = UpperMedian(std::move(syncs));
  if (told.size() ==
      1) {  // One node cannot tell which end of its link is slow, but late timers can.
    told[0] = std::min(told[0], second.late_us);
    trips[0] += kLoneWitness_us;
  }
  if (!told.empty()) {
    second.delay_us = std::ranges::min(told);
    second.others_delay_us = UpperMedian(std::move(delays));
    second.shortest_trip_us = std::ranges::min(trips);
  }
  delay_us_ = second.delay_us;
  limping_.Judge(second);
}

std::string Health::Warning() const {
  if (vitals_.stalled()) {
    return absl::StrCat("has a stalled disk: a sync has been under way for ",
                        env_.log->syncing_us() / 1'000'000, " s. ", kSlowAdvice);
  }
  if (!limping_.verdict()) return "";
  const auto& [cause, own_us, others_us] = *limping_.verdict();
  return absl::StrCat(
      limping_.acute() ? "has a slow " : "lately had a slow ",
      Limping::kCauseNames[static_cast<size_t>(cause)],
      cause == Limping::Cause::kDisk ? ": its syncs took " : ": its answers were late by ",
      own_us / 1000, " ms, against ", others_us / 1000, " ms on other nodes. ", FateOfLeaders(),
      ". ", kSlowAdvice);
}

// -------------------------------------------------------------------- leaders

// A node that is down is missed by all others, so it moves no leader.
bool Health::PartlyCutOff() const {
  const auto bridged = [this](raft::NodeId missed) {
    return std::ranges::any_of(pings_.peers(), [&](const auto& entry) {
      const Pings::Peer& third = entry.second;
      return pings_.Fresh(third) && third.Linked() &&
             absl::c_linear_search(third.said.linked(), missed);
    });
  };
  return std::ranges::any_of(pings_.peers(), [&](const auto& entry) {
    const Pings::Peer& peer = entry.second;
    return (peer.Missed() && bridged(entry.first)) ||
           (pings_.Fresh(peer) && peer.said.misses_your_client_port());
  });
}

// The planner moves the leaders of a node without a replica of meta.
bool Health::Barred() const {
  const Replica* meta = parts_.shard->Find(raft::kMetaGroup);
  return meta != nullptr && meta->machine() != nullptr &&
         meta->machine()->placement().SettingsOf(env_.identity->node).no_leaders();
}

Transport::Burden Health::OwnBurden() const {
  using Burden = Transport::Burden;
  if (env_.faults->failing()) return Burden::kFailing;
  if (vitals_.stalled()) return Burden::kStalled;
  if (PartlyCutOff()) return Burden::kCutOff;
  if (IsOnlyBridge(pings_, *env_.transport)) return Burden::kNone;
  if (ActsAsSlow()) return Burden::kSlow;
  return Barred() ? Burden::kBarred : Burden::kNone;
}

void Health::Shed() {
  const bool slow = ActsAsSlow() || vitals_.stalled();
  // A full follower may drop entries.
  avoided_ = slow || env_.disk_full() || env_.faults->failing();
  const raft::Options& raft = env_.options->raft;
  const Transport::Burden burden = OwnBurden();
  const bool sheds = burden != Transport::Burden::kNone;
  // A replica that has just started ignores a transfer, and its group takes no writes meanwhile.
  const bool starts = rounds_++ * Pings::kPeriod_us < raft.election_timeout_max;
  env_.transport->SayShedding(sheds, starts ? Transport::Burden::kStarting : burden);
  kept_groups_ = 0;
  if (!sheds && !slow) return;
  const bool votes_too_late = vitals_.sync_us() > raft.election_timeout_min;
  for (const auto& [group, replica] : parts_.shard->replicas()) {
    if (!replica->leader()) continue;
    const bool may_go = sheds && (!votes_too_late || replica->OthersCanElect());
    if (!may_go || !replica->StepAside(Replica::Heir::kBetter)) ++kept_groups_;
  }
}

bool Health::ActsAsSlow() const {
  return limping_.verdict() && !env_.options->balance.slow_only_warns;
}

std::string Health::FateOfLeaders() const {
  if (!ActsAsSlow()) return "That moves no leader, because balance.slow_only_warns is set";
  if (kept_groups_ == 0) return "It gives its leaders away";
  return absl::StrCat("It still leads ", kept_groups_, " group(s), because no better node can");
}

// ---------------------------------------------------------------------- reach

// A gateway that gets no map from its own node reports the id 0, and reaches nobody.
Micros Health::SilenceOf(raft::NodeId node) const {
  const auto found = silent_us_.find(silent_us_.contains(0) ? 0 : node);
  return found == silent_us_.end() ? 0 : found->second;
}

bool Health::MissesClientPort(raft::NodeId node) const { return SilenceOf(node) > kPortMissed_us; }

std::string Health::WhyMissed(raft::NodeId leader) const {
  if (MissesClientPort(leader) || (awaits_gateway_ && SilenceOf(leader) != 0))
    return absl::StrCat("this node does not reach the client port of node ", leader);
  if (leader == env_.identity->node) return vitals_.stalled() ? "this node's disk has stalled" : "";
  const auto found = pings_.peers().find(leader);
  if (found == pings_.peers().end()) return "";
  const Pings::Peer& peer = found->second;
  if (pings_.Fresh(peer) && peer.said.stalled())
    return absl::StrCat("the disk of node ", leader, " has stalled");
  // Without a gateway a node serves only from its own replicas.
  const auto works = [](const auto& entry) { return entry.second.linked_rounds > 0; };
  const bool alone = silent_us_.empty() && peer.missed_rounds * Pings::kPeriod_us > kAlone_us &&
                     std::ranges::none_of(pings_.peers(), works);
  return alone ? "this node reaches no other node's peer port" : "";
}

Health::Reach Health::Survey() const {
  Reach reach;
  const auto stalled = [this](const api::Member& voter) {
    if (voter.node() == env_.identity->node) return vitals_.stalled();
    const auto found = pings_.peers().find(voter.node());
    return found != pings_.peers().end() && pings_.Fresh(found->second) &&
           found->second.said.stalled();
  };
  for (const api::GroupDescriptor& group : parts_.directory->Base().groups()) {
    if (parts_.directory->IsLeaderless(group)) {
      ++reach.missed;
    } else if (std::string why = WhyMissed(parts_.directory->LeaderOf(group.group()));
               !why.empty()) {
      ++reach.missed;
      reach.problem = std::move(why);
    } else if (std::ranges::count_if(group.voters(), stalled) > (group.voters_size() - 1) / 2) {
      ++reach.missed;
      reach.problem = "too many disks of a group have stalled";
    } else if (group.group() != raft::kMetaGroup) {
      reach.some_data = true;
    }
  }
  return reach;
}

void Health::AwaitGateway() {
  awaits_gateway_ = !proven_;
  silent_us_ = {{0, 1}};
}

// Reports to meta's leader use this node's own connection. So they name leaders also while no
// leader reaches this node.
bool Health::FollowsNoGroup() const {
  bool could = false;
  for (const api::GroupDescriptor& group : parts_.directory->Base().groups()) {
    const Replica* replica = parts_.shard->Find(group.group());
    if (replica == nullptr || replica->stopped() || parts_.directory->Omits(*replica)) continue;
    if (replica->leader() || parts_.directory->HearsLeader(*replica)) return false;
    could = could || !parts_.directory->IsLeaderless(group);
  }
  return could;
}

std::string Health::WhyUnproven() const {
  if (proven_) return "";
  if (awaits_gateway_ && silent_us_.contains(0))
    return "this node's gateway has not reached its own client port yet";
  if (!FollowsNoGroup()) return "";
  return "this node follows no group yet: the other nodes may not reach its peer address";
}

std::string Health::Problem() const {
  const std::string unproven = WhyUnproven();
  return unproven.empty() ? Survey().problem : unproven;
}

std::string Health::WhyUnready() const {
  // A copy takes the tick, since this may be the first code to run after a pause.
  const Micros now = env_.clock->Monotonic();
  if (client::internal::PauseWatch(pauses_).MayBeAbandoned(now, now))
    return "this node was paused, and refuses writes for a second";
  const std::string unproven = WhyUnproven();
  return unproven.empty() ? WhyYields(Survey()) : unproven;
}

std::string Health::WhyYields(const Reach& reach) const {
  const auto as_good = [&](const auto& entry) {
    const peer::Ping& said = entry.second.said;
    return pings_.Fresh(entry.second) && said.serves() && said.missed_groups() <= reach.missed &&
           !env_.transport->WishOf(entry.first).stops;
  };
  const auto better = [&](const auto& entry) {
    return as_good(entry) && entry.second.said.missed_groups() <= reach.missed / 2;
  };
  const auto quicker = [&](const auto& entry) {
    return as_good(entry) && !entry.second.said.limps();
  };
  // A slow disk does not slow the gateway.
  if (ActsAsSlow() && limping_.acute() && limping_.verdict()->cause != Limping::Cause::kDisk &&
      std::ranges::any_of(pings_.peers(), quicker)) {
    return "this node " + Warning();
  }
  if (reach.missed == 0 || (reach.some_data && std::ranges::none_of(pings_.peers(), better)))
    return "";
  return reach.problem.empty() ? "this node sees no leader of some groups" : reach.problem;
}

void Health::Describe(api::StatusResult& status) const {
  if (std::string warning = Warning(); !warning.empty()) {
    status.add_warnings(std::move(warning));
    status.set_slow(true);
  }
  headroom_.Describe(status);
  for (const auto& [node, silence] : silent_us_) {
    if (MissesClientPort(node))
      status.add_missed_client_ports(node != 0 ? node : env_.identity->node);
  }
}

}  // namespace fastpath::node
