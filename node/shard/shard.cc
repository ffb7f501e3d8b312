#include "node/shard/shard.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "node/environment/apply_policy.h"
#include "node/replica/shown_id.h"
#include "partition/catalog/catalog.h"
#include "partition/protocol/map.h"
#include "storage/keys.h"

namespace fastpath::node {
namespace {

constexpr Micros kShardTick_us = 20'000;
constexpr Micros kLogCheck_us = 1'000'000;
// Not more often: a node that was restarted or lost its leadership may soon lead again, and then
// needs the entries that it kept for others.
constexpr Micros kCutEvery_us = 10'000'000;
// A node is idle if it logs less than one part in kIdleShare of a segment in this time.
constexpr Micros kIdleAfter_us = 10'000'000;
constexpr uint64_t kIdleShare = 16;
constexpr uint64_t kIdleFlushShare = 4;  // Less of a segment is not worth an idle node's flush.
constexpr Micros kSweep_us = 1'000'000;  // Dozing replicas have deadlines of seconds.
constexpr size_t kWakeBatch = 64;
// Entries of peers may fill one part in so many of the log's queue.
constexpr uint64_t kPeersShare = 4;
constexpr uint64_t kBacklogShare = 4;  // Likewise, of the disk's available space in one second.
// While clients read, a tick works in slices. After each it rests twice as long as the slice took,
// but at least kLeastRest_us. After half of the tick's time it only yields between slices, and each
// slice is twice as long as the one before.
constexpr Micros kFirstSlice_us = 100;
constexpr size_t kFirstSliceReplicas = 64;
constexpr Micros kLeastRest_us = 200;

// A new leader's first entry alone.
bool OnlyNoops(const raft::Message& message) {
  return std::all_of(message.entries.begin(), message.entries.end(),
                     [](const raft::Entry& entry) { return entry.kind == raft::EntryKind::kNoop; });
}

uint64_t PayloadBytes(const raft::Message& message) {
  uint64_t bytes = 0;
  for (const raft::Entry& entry : message.entries) bytes += entry.payload->size();
  return bytes;
}

bool HasMemberOn(const raft::Configuration& members, raft::NodeId node) {
  const auto there = [node](const raft::Member& member) { return member.node == node; };
  return std::any_of(members.voters.begin(), members.voters.end(), there) ||
         std::any_of(members.outgoing.begin(), members.outgoing.end(), there) ||
         std::any_of(members.learners.begin(), members.learners.end(), there);
}

}  // namespace

Shard::Shard(const Environment& environment, Hooks hooks)
    : env_(environment),
      hooks_(std::move(hooks)),
      snapshots_in_(
          environment, [this](raft::GroupId group, raft::ReplicaId id) { return Admit(group, id); },
          [this](raft::GroupId except, const storage::BucketRange& buckets) {
            return Occupied(except, buckets);
          }),
      snapshots_out_(environment, [this](raft::GroupId group) { return Find(group); }),
      purge_(environment, [this](raft::GroupId group) { return Find(group); }),
      retime_(environment, [this](raft::GroupId group) { return Find(group); }),
      index_fill_(environment, [this](raft::GroupId group) { return Find(group); }),
      fence_sweep_(environment, [this](raft::GroupId group) { return Find(group); }),
      tombstone_sweep_(environment, [this](raft::GroupId group) { return Find(group); }),
      upgrade_(environment) {
  jobs_.Add(&purge_);
  jobs_.Add(&retime_);
  jobs_.Add(&index_fill_);
  jobs_.Add(&fence_sweep_);
  jobs_.Add(&tombstone_sweep_);
}

Shard::~Shard() = default;

void Shard::Run() {
  busy_at_ = env_.clock->Monotonic();
  next_cut_ = busy_at_ + kCutEvery_us;
  Tick();
  CampaignAlone();
}

Replica* Shard::Find(raft::GroupId group) const {
  return group < by_group_.size() ? by_group_[group] : nullptr;
}

void Shard::StartReplica(Replica::Start start, std::shared_ptr<Replica::Slot> slot) {
  const raft::GroupId group = start.group;
  auto replica = std::make_unique<Replica>(env_, std::move(start), HooksOf(group));
  if (slot != nullptr) replica->BindSlot(std::move(slot));
  Rouse(*replica);
  if (by_group_.size() <= group) by_group_.resize(group + 1);
  by_group_[group] = replica.get();
  replicas_[group] = std::move(replica);
}

Replica::Hooks Shard::HooksOf(raft::GroupId group) {
  return {
      .dirty = [this, group] { MarkDirty(group); },
      .changed = [this, group] { PostChanged(group); },
      .rows_changed = [this, group] { hooks_.rows_changed(group); },
      .expiry_moved = [this, group](std::string_view data_key, uint64_t from,
                                    uint64_t to) { purge_.Moved(group, data_key, from, to); },
      .settle =
          [this, group](std::vector<partition::Holder> holders, SettledDone done) {
            hooks_.settle(group, std::move(holders), std::move(done));
          },
      .ask = std::bind_front(hooks_.ask, group),
      .waited = std::bind_front(hooks_.waited, group),
      .removed =
          [this, group] {
            env_.executor->Post(lifetime_.Guard([this, group] { Destroy(group); }));
          },
      .node_failed = [this](absl::Status why) { hooks_.node_failed(std::move(why)); },
      .snapshot_wanted =
          [this, group](const raft::SnapshotOffer& offer) { snapshots_out_.Offer(group, offer); },
      .deliver = [this, group] { hooks_.deliver(group); },
      .split = [this,
                group](const api::GroupDescriptor& child) { StartChild(*Find(group), child); }};
}

void Shard::PostChanged(raft::GroupId group) {
  if (changed_.empty()) {
    env_.executor->Post(lifetime_.Guard([this] {
      for (const raft::GroupId changed : std::exchange(changed_, {})) jobs_.Changed(changed);
    }));
  }
  changed_.insert(group);
}

// ------------------------------------------------------------------ the batch

void Shard::MarkDirty(raft::GroupId group) {
  if (in_hand_ == group) {
    in_hand_dirty_ = true;
    return;
  }
  dirty_.push_back(group);
  if (pump_posted_) return;
  pump_posted_ = true;
  env_.executor->Post(lifetime_.Guard([this] { PumpAll(); }));
}

void Shard::PumpAll() {
  pump_posted_ = false;
  for (const raft::GroupId group : std::exchange(dirty_, {})) {
    Replica* replica = Find(group);
    if (replica == nullptr) continue;
    replica->Pump();
    Rouse(*replica);
    if (replica->awaited()) HandNotice(group);
  }
}

// Call it after anything that may give the replica work or make it leader.
void Shard::Rouse(Replica& replica) {
  if (replica.dozing()) return;
  const Micros due = replica.next_tick();
  if (replica.tick_slot == Replica::kNoTickSlot) {
    replica.tick_slot = ticking_.size();
    ticking_.push_back({replica.group(), due});
  } else {
    Micros& known = ticking_[replica.tick_slot].due;
    known = std::min(known, due);
  }
}

void Shard::StopTicking(Replica& replica) {
  const size_t slot = std::exchange(replica.tick_slot, Replica::kNoTickSlot);
  if (slot == Replica::kNoTickSlot) return;
  const Ticking last = ticking_.back();
  ticking_.pop_back();
  if (last.group == replica.group()) return;
  ticking_[slot] = last;
  Find(last.group)->tick_slot = slot;
}

// False: no other replica needs this tick.
bool Shard::TickNext() {
  while (next_slot_ < ticking_.size() && ticking_[next_slot_].due > tick_at_) ++next_slot_;
  if (next_slot_ >= ticking_.size()) return false;
  Replica& replica = *Find(ticking_[next_slot_].group);
  replica.Tick();
  if (replica.dozing()) {
    StopTicking(replica);
    ++env_.metrics->fell_asleep;
  } else {
    ticking_[next_slot_++].due = replica.next_tick();
  }
  return true;
}

void Shard::Sweep() {
  for (const auto& [group, replica] : replicas_) {
    if (replica->tick_slot == Replica::kNoTickSlot) replica->Tick();
    upgrade_.Look(*replica);
    replica->ProlongReign();
    replica->AdvanceIdleTime();
    snapshots_out_.OfferToFullNodes(*replica);
    Rouse(*replica);
  }
}

uint32_t Shard::RequiredVersion(raft::NodeId node) const {
  uint32_t required = 0;
  for (const auto& [group, replica] : replicas_) {
    if (replica->machine() == nullptr) continue;
    if (node != 0 && !HasMemberOn(replica->raft().configuration(), node)) continue;
    required = std::max(required, replica->machine()->version());
  }
  return required;
}

void Shard::PeerLost(raft::NodeId node) {
  for (const auto& [group, replica] : replicas_) {
    const raft::Raft& raft = replica->raft();
    if (!raft.quiet()) continue;
    if (!raft.is_leader() && raft.leader_node() == node) {
      Wake(*replica, true);
    } else if (raft.is_leader() && HasMemberOn(raft.configuration(), node)) {
      waking_.push_back(group);
    }
  }
}

void Shard::Wake(Replica& replica, bool leader_gone) {
  replica.Wake(leader_gone);
  Rouse(replica);
}

void Shard::WakeSome() {
  for (size_t woken = 0; woken < kWakeBatch && !waking_.empty(); ++woken) {
    if (Replica* replica = Find(waking_.front())) Wake(*replica, false);
    waking_.pop_front();
  }
}

void Shard::Tick() {
  tick_at_ = env_.clock->Monotonic();
  WakeSome();
  if (tick_at_ >= next_sweep_) {
    next_sweep_ = tick_at_ + kSweep_us;
    Sweep();
  }
  SelectDueNotices();
  next_slot_ = 0;
  GoOnTicking(ReadsCame() ? Slice{kFirstSlice_us, kFirstSliceReplicas}
                          : Slice{INT64_MAX, SIZE_MAX});
}

bool Shard::ReadsCame() {
  const uint64_t reads = env_.metrics->Answered(Workload::kItemReads);
  return reads != std::exchange(reads_seen_, reads);
}

// Followers may take milliseconds to apply what they gathered, and reads of the groups led here
// would wait for that. So a tick is cut into slices while clients read. Otherwise it is one slice:
// requests that arrive meanwhile make larger batches.
void Shard::GoOnTicking(Slice slice) {
  const bool whole = slice.us == INT64_MAX;
  const Micros begin = env_.clock->Monotonic();
  for (size_t i = 0; i < slice.replicas; ++i) {
    if (!HandNextNotice() && !TickNext()) {
      snapshots_in_.Tick();
      WatchLog(tick_at_);
      env_.executor->At(tick_at_ + kShardTick_us, lifetime_.Guard([this] { Tick(); }));
      return;
    }
    if (!whole && env_.clock->Monotonic() - begin >= slice.us) break;
  }
  const Micros now = env_.clock->Monotonic();
  if (now < tick_at_ + kShardTick_us / 2) {
    env_.executor->At(now + std::max(kLeastRest_us, 2 * (now - begin)),
                      lifetime_.Guard([this, slice] { GoOnTicking(slice); }));
    return;
  }
  env_.executor->Yield(lifetime_.Guard(
      [this, next = Slice{2 * slice.us, 2 * slice.replicas}] { GoOnTicking(next); }));
}

void Shard::WatchLog(Micros now) {
  if (now < next_log_check_) return;
  next_log_check_ = now + kLogCheck_us;
  extra_log_parts_ = 0;
  for (const auto& [group, replica] : replicas_)
    extra_log_parts_ += replica->key_share().Scale(size_t{1}) - 1;
  FlushEngineIfLogIsLong();
  // The engine reports only groups that were written to, and nothing while it is full. But a group
  // also needs less log when a member has caught up or left, or when the limits fall.
  if (env_.disk_full() || now >= next_cut_) {
    next_cut_ = now + kCutEvery_us;
    for (const auto& [group, replica] : replicas_) replica->Persisted(0, ForLaggards(*replica));
  }
  // The log's spare files may be the space that a flush waits for.
  if (env_.engine->full()) env_.log->Shrink();
  ShrinkLogIfIdle(now);
}

// Without writes no memtable fills, so the log would keep its last length for good.
void Shard::ShrinkLogIfIdle(Micros now) {
  const uint64_t segment_bytes = env_.options->log.segment_bytes;
  const uint64_t written = env_.log->written_bytes();
  if (written - busy_at_bytes_ > segment_bytes / kIdleShare) {
    busy_at_ = now;
    busy_at_bytes_ = written;
  }
  // A full disk does not wait for a pause, unless the flush would need the ballast.
  const bool pressed = env_.disk_full() && env_.space->free_bytes() >= segment_bytes;
  if ((now - busy_at_ < kIdleAfter_us && !pressed) || flushing_) return;
  // At most this much waits for a flush. Before the first one, entries of the last run count too.
  uint64_t unflushed = env_.log->live_bytes();
  if (idle_flush_at_bytes_) unflushed = std::min(unflushed, written - *idle_flush_at_bytes_);
  if (unflushed <= segment_bytes / kIdleFlushShare) return env_.log->Shrink();
  idle_flush_at_bytes_ = written;
  FlushEngine();
}

// The log can be truncated only up to what the engine has persisted. The engine flushes by itself
// when a memtable is full. This is for writes that fill the log sooner than a memtable, and for a
// full log, which takes no writes that could fill one.
void Shard::FlushEngineIfLogIsLong() {
  if (flushing_) return;
  const uint64_t uncuttable = env_.log->written_bytes() - persisted_at_bytes_;
  if (uncuttable > (env_.log->full() ? 0 : env_.options->limits.flush_log_bytes)) FlushEngine();
}

void Shard::FlushEngine() {
  flushing_ = true;
  ++env_.metrics->engine_flushes;
  env_.engine->Flush(lifetime_.Guard([this](absl::Status status) {
    flushing_ = false;
    // A full disk or queue: nothing was lost, and it is tried again.
    if (status.ok() || absl::IsResourceExhausted(status)) return;
    hooks_.node_failed(std::move(status));
  }));
}

void Shard::CampaignAlone() {
  for (const auto& [group, replica] : replicas_) {
    const raft::Configuration& members = replica->raft().configuration();
    if (members.joint() || members.voters.size() != 1) continue;
    if (members.voters[0].replica == replica->id()) replica->raft_group().Campaign();
  }
}

void Shard::Persisted(raft::GroupId group, raft::Index index) {
  persisted_at_bytes_ = env_.log->written_bytes();
  if (Replica* replica = Find(group)) replica->Persisted(index, ForLaggards(*replica));
}

// A member that answers may use the whole limit: under constant writes a snapshot is sent in vain
// if the log does not reach back to it.
raft::CatchupLimits Shard::ForLaggards(const Replica& replica) const {
  const Limits& limits = env_.options->limits;
  const bool crowded = env_.log->live_bytes() > limits.catchup_total_bytes;
  const KeyShare share = replica.key_share();
  const size_t part = limits.catchup_total_bytes / (replicas_.size() + extra_log_parts_);
  const size_t most = crowded ? part * share.Scale(size_t{1}) : limits.catchup_total_bytes;
  // A limit that the operator has chosen holds for a group of any size.
  const size_t away = limits.catchup_limit_bytes;
  const size_t few =
      std::min(away == Limits().catchup_limit_bytes ? share.Scale(away) : away, most);
  // On a full disk, space for writes comes before members that are away.
  if (env_.disk_full()) return {.away_bytes = 0, .present_bytes = few};
  return {.away_bytes = few, .present_bytes = most};
}

// ------------------------------------------------------------- birth and death

void Shard::Deliver(raft::NodeId from, raft::Message message) {
  if (message.from_node != 0 && message.from_node != from) return;
  // A log that cannot write keeps entries in its queue, and a queue that overflows ends the node.
  // So entries are dropped before that; the leader sends them again.
  const uint64_t limit_bytes = env_.options->log.queue_limit_bytes / kPeersShare;
  if (!message.entries.empty() && env_.log->queued_bytes() > limit_bytes) return;
  if (env_.space->spent() && !message.entries.empty()) {
    const Replica* replica = Find(message.group);
    if (replica != nullptr && !replica->TrimToSpace(message)) return;
  }
  // A backlog comes faster than the disk is measured, and each entry takes space again in the
  // engine. So it may use only a part of the available space in each second.
  const bool backlog = !message.entries.empty() && message.entries.back().index <= message.commit;
  if (backlog && env_.space->total_bytes() != 0) {
    const uint64_t lately = env_.log->written_bytes() - busy_at_bytes_ + env_.log->queued_bytes();
    const bool busy = lately > env_.options->log.segment_bytes / kIdleShare;
    if (busy && !env_.space->MayBorrow(kBacklogShare * lately)) return;
  }
  // Nor may entries take the last space from votes: groups without a leader need those.
  if ((env_.log->full() || backlog) && !OnlyNoops(message)) {
    if (PayloadBytes(message) >= env_.log->room_bytes()) return;
    const raft::GroupId group = message.group;
    Hand(std::move(message));
    if (Replica* replica = Find(group)) replica->Pump();  // So that the log counts them.
    return;
  }
  if (apply_policy::IsCommitNotice(message)) {
    const Replica* replica = Find(message.group);
    if (replica != nullptr && !replica->awaited()) return HoldNotice(std::move(message));
  }
  Hand(std::move(message));
}

void Shard::HoldNotice(raft::Message message) {
  const raft::GroupId group = message.group;
  if (notices_.size() <= group) notices_.resize(group + 1);
  HeldNotice& notice = notices_[group];
  if (notice.count == 0 || message.term >= notice.message.term) notice.message = std::move(message);
  ++notice.count;
  if (std::exchange(notice.listed, true)) return;
  listed_.push_back(group);
}

// Selects the groups whose commit notice is due.
void Shard::SelectDueNotices() {
  const auto waits = [this](raft::GroupId group) {
    const HeldNotice& notice = notices_[group];
    return tick_at_ < apply_policy::DueAt(notice.count, notice.handed_at);
  };
  const auto first = std::partition(listed_.begin(), listed_.end(), waits);
  handing_.insert(handing_.end(), first, listed_.end());
  listed_.erase(first, listed_.end());
}

// False: no other notice is due in this tick.
bool Shard::HandNextNotice() {
  if (next_notice_ == handing_.size()) {
    handing_.clear();
    next_notice_ = 0;
    return false;
  }
  const raft::GroupId group = handing_[next_notice_++];
  notices_[group].listed = false;
  HandNotice(group);
  return true;
}

// Delivers the group's held notice, and applies the entries that it commits.
void Shard::HandNotice(raft::GroupId group) {
  if (group >= notices_.size() || std::exchange(notices_[group].count, 0) == 0) return;
  notices_[group].handed_at = tick_at_;
  in_hand_ = group;
  Hand(std::move(notices_[group].message));
  in_hand_dirty_ = false;
  if (Replica* replica = Find(group)) {
    replica->Pump();
    replica->Tick();
    Rouse(*replica);
  }
  in_hand_.reset();
  if (in_hand_dirty_) MarkDirty(group);
}

void Shard::Hand(raft::Message message) {
  Replica* replica = Find(message.group);
  if (replica == nullptr || replica->id() != message.to) {
    replica = Admit(message.group, message.to);
  }
  if (replica == nullptr) return;
  if (replica->raft().ProvesLoss(message) && !replica->stopped()) {
    return hooks_.forgot(message.group);
  }
  replica->Step(std::move(message));
  Rouse(*replica);
}

Replica* Shard::Admit(raft::GroupId group, raft::ReplicaId id) {
  if (group > kDataGroupLimit || id == 0) return nullptr;
  if (refused_.contains(group) || erasing(group) || aside_.contains(group)) return nullptr;
  if (Replica* replica = Find(group)) {
    if (replica->id() == id) return replica;
    // Meta gives a node a second replica id for a group only after the first
    // replica was removed, so the higher id is the current one.
    if (replica->id() < id) Destroy(group);
    return nullptr;
  }
  const auto destroyed = destroyed_.find(group);
  if (destroyed != destroyed_.end() && id <= destroyed->second) return nullptr;
  Replica::Start start{.group = group, .id = id, .fresh = true};
  const auto unborn = unborn_.find(group);
  if (unborn != unborn_.end()) {
    start.initial.hard_state = unborn->second;
    start.initial.hard_state.commit = 0;
    start.fresh = false;
    unborn_.erase(unborn);
  }
  if (const auto rebuilt = rebuilt_.find(group); rebuilt != rebuilt_.end()) {
    start.initial.hard_state.term = rebuilt->second.term();
    start.initial.owed_index = rebuilt->second.index();
    start.initial.owed_term = rebuilt->second.log_term();
    start.fresh = false;
  }
  StartReplica(std::move(start), nullptr);
  return Find(group);
}

bool Shard::HasRemains(raft::GroupId group) const {
  return erasing(group) || discarding_.contains(group) || refused_.contains(group) ||
         outdated_.contains(group) || aside_.contains(group);
}

bool Shard::KnowsAllRows() const {
  const auto settled = [](const auto& entry) {
    return entry.second->MayBeErased() && !entry.second->stopped();
  };
  return refused_.empty() && outdated_.empty() && aside_.empty() &&
         std::ranges::all_of(replicas_, settled);
}

std::unique_ptr<Replica> Shard::Remove(raft::GroupId group) {
  const auto found = replicas_.find(group);
  found->second->Retire();
  snapshots_in_.Drop(group);
  std::unique_ptr<Replica> replica = std::move(found->second);
  StopTicking(*replica);
  by_group_[group] = nullptr;
  replicas_.erase(found);
  PostChanged(group);
  return replica;
}

void Shard::Destroy(raft::GroupId group) {
  if (Find(group) == nullptr || !Find(group)->MayBeErased()) return;
  const std::unique_ptr<Replica> replica = Remove(group);
  // A replica without a state has acknowledged nothing. Its id may still be added, if the entry
  // that first added it was never committed.
  Erase(group, replica->has_state() ? replica->id() : replica->id() - 1, replica->footprint(),
        ShownId(replica.get()));
}

// The voter that replaced it has a higher id.
void Shard::DestroyRefused(const api::GroupDescriptor& members, const api::Map& map) {
  const raft::GroupId group = members.group();
  if (refused_.erase(group) == 0) return;
  raft::ReplicaId newest = 0;
  for (const api::Member& voter : members.voters()) newest = std::max(newest, voter.replica());
  Footprint rows{partition::BucketsOf(members), partition::SpacesIn(map)};
  if (auto known = unused_rows_.extract(group)) {
    rows.Add(known.mapped());
  } else if (Occupied(group, rows.buckets)) {
    rows = {};  // They are the rows of a parent that has not split here yet.
  }
  Erase(group, newest, rows, GroupIdOf(members));
}

// First the row is durable, then the log forgets: a crash in between leaves a
// log that the row says to ignore.
void Shard::Erase(raft::GroupId group, raft::ReplicaId id, const Footprint& rows,
                  std::optional<uint32_t> shown) {
  destroyed_[group] = id;
  destroying_[group] = rows.buckets;
  spdlog::info("replica_destroyed {} replica={}", GroupInLog(group, shown), id);
  storage::WriteBatch batch;
  batch.Put(DestroyedKey(group), EncodeDestroyed(id));
  batch.Delete(StoredCheckKey(group));
  // A data group without buckets has no rows, unless its parent's Split is writing them just now.
  if (!rows.buckets.empty || group == raft::kMetaGroup) {
    for (storage::KeyRange& range : rows.Ranges(group)) batch.DeleteRange(std::move(range));
  }
  const auto forget = [this, group](absl::Status status) {
    if (!status.ok()) return hooks_.node_failed(std::move(status));
    env_.log->Write({.group = group, .destroy = true},
                    lifetime_.Guard([this, group](absl::Status durable) {
                      if (!durable.ok()) return hooks_.node_failed(std::move(durable));
                      destroying_.erase(group);
                    }));
  };
  WriteToEngine(batch, [this, forget] { env_.engine->Flush(lifetime_.Guard(forget)); });
}

void Shard::WriteToEngine(const storage::WriteBatch& batch, const std::function<void()>& then) {
  env_.engine->Write(batch, lifetime_.Guard([this, batch, then](absl::Status status) {
    if (absl::IsUnavailable(status)) {
      env_.engine->WhenWritable(
          lifetime_.Guard([this, batch, then] { WriteToEngine(batch, then); }));
      return;
    }
    status.ok() ? then() : hooks_.node_failed(std::move(status));
  }));
}

}  // namespace fastpath::node
