#include "node/cluster/group_watch.h"

#include <utility>

#include "partition/catalog/catalog.h"

namespace fastpath::node {
namespace {

constexpr Micros kMeasurePause_us = 5'000'000;
constexpr int kRangesPerTick = 4;

}  // namespace

bool GroupWatch::BeginNextGroup() {
  const auto& replicas = shard_->replicas();
  for (auto it = replicas.lower_bound(next_group_); it != replicas.end(); ++it) {
    if (!it->second->serving()) {
      groups_.erase(it->first);
      continue;
    }
    next_group_ = it->first + 1;
    ranges_ = it->second->machine()->ranges();
    bytes_ = 0;
    return true;
  }
  next_group_ = 0;
  next_round_ = env_.clock->Monotonic() + kMeasurePause_us;
  return false;
}

void GroupWatch::Tick() {
  if (env_.clock->Monotonic() < next_round_) return;
  for (int i = 0; i < kRangesPerTick && (!ranges_.empty() || BeginNextGroup()); ++i) {
    bytes_ += env_.engine->rough_bytes(ranges_.back());
    ranges_.pop_back();
    if (ranges_.empty()) groups_[next_group_ - 1].bytes = bytes_;
  }
}

peer::GroupNews GroupWatch::NewsOf(const Replica& replica) {
  Watched& watched = groups_[replica.group()];
  auto before = std::exchange(watched.silent_since, {});
  if (watched.term != replica.raft().term()) before.clear();
  watched.term = replica.raft().term();
  peer::GroupNews news;
  news.set_changing(replica.changing_members());
  news.set_bytes(watched.bytes);
  news.set_version(replica.machine()->version());
  news.set_ahead_us(replica.LogAhead_us());
  if (const api::TimeShift& shift = replica.machine()->shifts().last(); shift.serial() != 0) {
    *news.mutable_shift() = shift;
    news.set_retiming(partition::FirstRetiming(replica.machine()->tables()) != nullptr);
  }
  news.set_copied_bytes(shard_->snapshots_out().CopiedBytes(replica.group()));
  for (const raft::Raft::Progress& progress : replica.raft().progress()) {
    if (!progress.voter) news.set_learner_match(progress.match);
    if (!progress.voter || progress.active) continue;
    const Micros now = env_.clock->Monotonic();
    const Micros since = before.try_emplace(progress.member.replica, now).first->second;
    watched.silent_since[progress.member.replica] = since;
    peer::GroupNews::Silence* silence = news.add_silent();
    silence->set_node(progress.member.node);
    silence->set_ms(static_cast<uint64_t>(now - since) / 1000);
  }
  return news;
}

}  // namespace fastpath::node
