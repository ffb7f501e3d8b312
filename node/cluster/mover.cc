#include "node/cluster/mover.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/peers/transport.h"

namespace fastpath::node {
namespace {

// Nodes are often started together. Moves to the first would be in vain once the others are there.
constexpr Micros kCalm_us = 3'000'000;
constexpr Micros kSettleIn_us = 1'500'000;  // A new leader first waits for reports.
// A move is given up after so long without headway. An install alone may take a minute.
constexpr Micros kStalled_us = 90'000'000;
constexpr Micros kBarred_us = 60'000'000;
constexpr int kRestartsLimit = 3;  // A copy that begins anew more often makes no headway either.
constexpr Micros kAskTimeout_us = 5'000'000;
constexpr Micros kAskPause_us = 100'000;
constexpr Micros kAskLasts_us = kAskTimeout_us + 3'000'000;  // With the work of its receiver.
constexpr Micros kTransferWait_us = 2'000'000;
constexpr size_t kTransfersAtOnce = 256;
// While replicas move, leaders would soon be uneven again.
constexpr Micros kLeadersWait_us = 30'000'000;
// Moves flush engines and transfers stop a group's writes for a moment. From this many requests a
// second on, both are spread out, so that few requests meet one.
constexpr uint64_t kLoadedFrom = 200;
constexpr Micros kLoadedMovePause_us = 1'000'000;
constexpr Micros kLoadedTransferPause_us = 300'000;
constexpr size_t kLoadedTransferOneIn = 32;  // Of the groups.

void LogMove(const char* event, const api::Move& move, const Directory& directory) {
  spdlog::info("{} group={} from={} to={} reason={}", event, directory.IdOf(move.group()),
               move.from(), move.to(), api::Move::Reason_Name(move.reason()));
}

}  // namespace

Mover::Mover(const Environment& environment, const Directory* directory, const Census* census,
             std::function<void()> wake)
    : env_(environment),
      directory_(directory),
      census_(census),
      wake_(std::move(wake)),
      next_transfers_(census->began() + kSettleIn_us),
      leaders_even_at_(census->began()) {}

placement::Layout Mover::LayoutOf(const Replica& meta) const {
  placement::Layout layout = census_->LayoutOf(*meta.machine());
  for (auto& [id, node] : layout.nodes) node.slow |= node.live && meta.clock().IsOff(id);
  for (placement::Group& group : layout.groups) {
    for (const auto* moves : {&unrecorded_, &meta.machine()->placement().moves}) {
      if (moves->contains(group.id)) group.move = moves->at(group.id);
    }
    for (auto it = barred_.lower_bound({group.id, 0});
         it != barred_.end() && it->first.first == group.id; ++it) {
      group.barred.push_back(it->first.second);
    }
  }
  return layout;
}

bool Mover::Loaded() const { return census_->requests_per_second() >= kLoadedFrom; }

Micros Mover::Overhead() const { return Loaded() ? kLoadedMovePause_us : 2 * kAskPause_us; }

placement::Scope Mover::ScopeAt(Micros now) const {
  const bool calm = now >= census_->last_arrival() + kCalm_us && now >= next_moves_;
  return calm && transfers_.empty() ? placement::Scope::kNext : placement::Scope::kRepairs;
}

bool Mover::Drive(Replica& meta) {
  if (recording_ > 0) return true;
  const Micros now = env_.clock->Monotonic();
  const auto over = [now](const auto& entry) { return entry.second <= now; };
  std::erase_if(barred_, over);
  std::erase_if(pinned_, over);
  std::erase_if(invited_, over);
  std::erase_if(transfers_, [&](const auto& entry) {
    return entry.second.second <= now || census_->group(entry.first).leader == entry.second.first;
  });
  placement::Layout layout = LayoutOf(meta);
  const placement::Scope scope = ScopeAt(now);
  const placement::Plan plan = placement::PlanReplicas(layout, scope);
  for (const api::Move& move : plan.finished) End(meta, move, /*finished=*/true);
  for (const api::Move& move : plan.cancelled) End(meta, move, /*finished=*/false);
  for (const api::Move& move : plan.begin) Begin(meta, move);
  if (census_->Complete(meta.machine()->map())) {
    for (const auto& [group, node] : plan.drop)
      Drop(*FindGroup(meta.machine()->map(), group), node);
  }
  RecordNodes(meta, layout, plan.remove);
  size_t moving = 0;
  for (const placement::Group& group : layout.groups) {
    const auto its = [&](const api::Move& move) { return move.group() == group.id; };
    if (!group.move || std::ranges::any_of(plan.cancelled, its)) continue;
    ++moving;
    if (!placement::Has(group.voters, group.move->to())) Push(meta, *group.move);
  }
  env_.metrics->moves_under_way = moving;
  if (!plan.begin.empty()) return true;
  return MoveLeaders(std::move(layout)) || moving > 0 || scope != placement::Scope::kNext;
}

// ---------------------------------------------------------------- meta's rows

void Mover::Record(Replica& meta, const command::Place& place) {
  command::Command command;
  *command.mutable_place() = place;
  ++recording_;
  meta.Propose(&command, lifetime_.Guard([this](const Proposed& proposed) {
    --recording_;
    if (proposed.code == api::OK && proposed.outcome->code() == api::OK) wake_();
  }));
}

void Mover::RecordNodes(Replica& meta, const placement::Layout& layout,
                        const placement::Nodes& remove) {
  if (layout.upgrading) return;
  command::Place place;
  for (const auto& [id, node] : layout.nodes) {
    if (node.zone == meta.machine()->placement().SettingsOf(id).zone()) continue;
    place.mutable_set_zone()->set_node(id);
    place.mutable_set_zone()->set_zone(node.zone);
    Record(meta, place);
  }
  for (const raft::NodeId node : remove) {
    if (!invited_.contains(node)) place.mutable_set_state()->add_nodes(node);
  }
  if (!place.has_set_state()) return;
  place.mutable_set_state()->set_state(api::NodeSettings::REMOVED);
  Record(meta, place);
}

void Mover::Begin(Replica& meta, const api::Move& move) {
  LogMove("move_begun", move, *directory_);
  headway_.erase(move.group());
  if (move.reason() != api::Move::REPAIR && Loaded()) {
    next_moves_ = env_.clock->Monotonic() + kLoadedMovePause_us;
  }
  if (move.from() == 0) {
    (unrecorded_[move.group()] = move).set_began(meta.LogNow());
    return Push(meta, move);
  }
  command::Place place;
  *place.mutable_begin_move() = move;
  Record(meta, place);
}

void Mover::End(Replica& meta, const api::Move& move, bool finished) {
  LogMove(finished ? "move_finished" : "move_cancelled", move, *directory_);
  ++(finished ? env_.metrics->moves_finished : env_.metrics->moves_cancelled);
  if (finished) env_.failing->Succeeded("move", move.group());
  if (!finished) invited_[move.to()] = env_.clock->Monotonic() + kAskLasts_us;
  if (unrecorded_.erase(move.group()) > 0) return wake_();
  command::Place place;
  *place.mutable_end_move() = move;
  Record(meta, place);
}

// -------------------------------------------------------------------- members

void Mover::WatchHeadway(const api::Move& move) {
  const Micros now = env_.clock->Monotonic();
  const Census::OfGroup& group = census_->group(move.group());
  const uint64_t copied = group.news.copied_bytes();
  const uint64_t mark =
      group.epoch + copied + group.news.learner_match() + group.news.checked_bytes();
  Headway& known = headway_.try_emplace(move.group(), Headway{mark, now}).first->second;
  // A group that has not reported its size yet has not reported its headway either.
  if (std::exchange(known.mark, mark) != mark || group.news.bytes() == 0) known.at = now;
  if (copied < std::exchange(known.copied_bytes, copied)) ++known.restarts;
  if (now - known.at > kStalled_us || (known.restarts > kRestartsLimit && copied > 0)) {
    barred_[{move.group(), move.to()}] = now + kBarred_us;
    env_.failing->Failed("move", move.group(),
                         absl::StrCat("the copy to node ", move.to(), " makes no headway"),
                         kBarred_us + 2 * kStalled_us);
  }
  if (move.reason() == api::Move::BALANCE) moved_at_ = now;
}

void Mover::Push(Replica& meta, const api::Move& move) {
  WatchHeadway(move);
  const api::GroupDescriptor& group = *FindGroup(meta.machine()->map(), move.group());
  if (!TakeTurn(group)) return;
  for (const api::Member& learner : group.learners()) {
    if (learner.node() != move.to()) continue;
    return AskLeader(move.group(), {learner.replica(), move.to()}, move.from());
  }
  command::Command command;
  command.mutable_issue_replica()->set_group(move.group());
  command.mutable_issue_replica()->set_node(move.to());
  meta.Propose(&command, lifetime_.Guard([this, move](const Proposed& proposed) {
    // A node destroys its replica when it hears of a higher id. So an id of a later epoch must not
    // reach a deposed leader that still has this one.
    if (proposed.code != api::OK || proposed.outcome->code() != api::OK ||
        FindGroup(directory_->Base(), move.group())->epoch() != asked_[move.group()].epoch) {
      return EndTurn(move.group());
    }
    AskLeader(move.group(), {proposed.outcome->id(), move.to()}, move.from());
  }));
}

// To "add" a voter that is there already only removes the other member.
void Mover::Drop(const api::GroupDescriptor& group, raft::NodeId node) {
  for (const api::Member& voter : group.voters()) {
    if (voter.node() != census_->group(group.group()).leader || !TakeTurn(group)) continue;
    AskLeader(group.group(), {voter.replica(), voter.node()}, node);
  }
}

bool Mover::TakeTurn(const api::GroupDescriptor& group) {
  Asked& asked = asked_[group.group()];
  const bool rests = asked.epoch == group.epoch() && env_.clock->Monotonic() < asked.again_at;
  if (asked.in_flight || rests || census_->group(group.group()).leader == 0) return false;
  asked = {.in_flight = true, .epoch = group.epoch()};
  return true;
}

void Mover::EndTurn(raft::GroupId group) {
  asked_[group].in_flight = false;
  asked_[group].again_at = env_.clock->Monotonic() + kAskPause_us;
}

// The answer does not matter: the leader's reports tell how far the change is.
void Mover::AskLeader(raft::GroupId group, raft::Member member, raft::NodeId replaces) {
  const raft::NodeId leader = census_->group(group).leader;
  const api::Node* node = directory_->FindNode(member.node);
  if (leader == 0 || node == nullptr) return EndTurn(group);
  peer::Call call;
  peer::AddReplica& add = *call.mutable_add_replica();
  add.set_group(group);
  add.set_replica(member.replica);
  add.set_replaces(replaces);
  add.set_epoch(asked_[group].epoch);
  *add.mutable_node() = *node;
  auto answered = [this, group](const absl::StatusOr<peer::Answer>&) { EndTurn(group); };
  env_.transport->Call(leader, std::move(call), kAskTimeout_us, lifetime_.Guard(answered));
}

// -------------------------------------------------------------------- leaders

// False: the leaders are where they belong.
bool Mover::MoveLeaders(placement::Layout layout) {
  const Micros now = env_.clock->Monotonic();
  const bool replicas_first = moved_at_ != 0 && now < moved_at_ + 2 * Overhead() &&
                              now < leaders_even_at_ + kLeadersWait_us;
  if (now < next_transfers_ || !transfers_.empty() || replicas_first) return true;
  for (placement::Group& group : layout.groups) {
    if (pinned_.contains(group.id)) group.steady = false;
  }
  const size_t limit =
      Loaded() ? 1 + layout.groups.size() / kLoadedTransferOneIn : kTransfersAtOnce;
  const std::vector<placement::GroupOnNode> steps = placement::PlanLeaders(layout, limit);
  if (steps.empty()) {
    leaders_even_at_ = now;
    return false;
  }
  next_transfers_ = now + (Loaded() ? kLoadedTransferPause_us : kAskPause_us);
  for (const placement::GroupOnNode& step : steps) {
    const raft::NodeId from = census_->group(step.group).leader;
    MoveLeader(step, layout.LeaderRank(step.node) < layout.LeaderRank(from));
  }
  return true;
}

void Mover::MoveLeader(const placement::GroupOnNode& step, bool for_zone) {
  transfers_[step.group] = {step.node, env_.clock->Monotonic() + kTransferWait_us};
  peer::Call call;
  call.mutable_move_leader()->set_group(step.group);
  call.mutable_move_leader()->set_to_node(step.node);
  call.mutable_move_leader()->set_for_zone(for_zone);
  auto answered = [this, group = step.group](const absl::StatusOr<peer::Answer>& answer) {
    if (answer.ok() && answer->status() == peer::OK) return;
    transfers_.erase(group);
    pinned_[group] = env_.clock->Monotonic() + kTransferWait_us;
  };
  env_.transport->Call(census_->group(step.group).leader, std::move(call), kAskTimeout_us,
                       lifetime_.Guard(answered));
}

}  // namespace fastpath::node
