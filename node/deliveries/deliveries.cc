#include "node/deliveries/deliveries.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "node/cluster/traffic.h"
#include "partition/protocol/key_share.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

constexpr DeliverySource::Room kDeliveryRoom = {.changes = 1024, .bytes = 1 << 20};
constexpr Micros kDeliveryTry_us = 1'000'000;
constexpr Micros kDeliveryPause_us = 20'000;
// So many changes get their receipts at once. Fewer wait for the next tick.
constexpr size_t kReceiptBatch = 256;
// Half the least backlog at which fills and purges pause (replica/replica_outbox.cc).
constexpr size_t kGatheredLimit = 512;
constexpr size_t kGatheredLimitBytes = 2u << 20;
constexpr Micros kMeasureOutboxes_us = 1'000'000;
constexpr uint64_t kOutboxWarning_s = 10;  // As in the alert FastpathIndexRowsWait.

bool IsEarly(const peer::DeliverRowsResult& result, size_t parcel) {
  return std::ranges::find(result.early(), parcel) != result.early().end();
}

// Changes of async indexes may wait for the next tick, so that many of them share a commit. A
// write that waits for an earlier change takes them all along.
bool MayGather(const partition::Outbox& outbox) {
  return outbox.changes().rbegin()->second.async && outbox.size() < kGatheredLimit &&
         outbox.bytes() < kGatheredLimitBytes;
}

}  // namespace

Deliveries::Deliveries(const Environment& environment, Shard* shard, Directory* directory,
                       GroupCalls* calls, Traffic* traffic)
    : env_(environment), shard_(shard), directory_(directory), calls_(calls), traffic_(traffic) {}

// -------------------------------------------------------------------- sources

void Deliveries::Changed(raft::GroupId group) {
  const Replica* replica = shard_->Find(group);
  const bool has_changes =
      replica != nullptr && replica->serving() && !replica->machine()->outbox().empty();
  const auto source = sources_.find(group);
  const bool known = source != sources_.end();
  if (has_changes && known && Find({group, source->second.id}) != nullptr &&
      MayGather(replica->machine()->outbox())) {
    return;
  }
  if (has_changes || known) Refresh(group);
}

Deliveries::Source* Deliveries::Refresh(raft::GroupId group) {
  const Replica* replica = shard_->Find(group);
  const raft::Term term = replica != nullptr && replica->serving() ? replica->raft().term() : 0;
  if (const auto known = sources_.find(group);
      known != sources_.end() && known->second.term != term) {
    End(group);
  }
  if (term == 0) return nullptr;
  Source& source = sources_[group];
  if (source.id == 0) {
    source.id = ++last_source_;
    source.term = term;
  }
  const auto route = [this](storage::Bucket bucket) -> std::optional<GroupRange> {
    const std::optional<raft::GroupId> owner = directory_->GroupOf(bucket);
    if (!owner.has_value()) return std::nullopt;
    const api::GroupDescriptor& found = *FindGroup(directory_->Base(), *owner);
    return GroupRange{*owner, found.first_bucket(), found.last_bucket()};
  };
  std::vector<GroupRange> opened;
  if (std::exchange(source.map_version, directory_->version()) != directory_->version()) {
    source.lanes.Reroute(replica->machine()->outbox(), route, opened);
  }
  const bool whole = source.lanes.Take(replica->machine()->outbox(), route, opened);
  for (const GroupRange& to : opened) Enqueue(to, {group, source.id});
  return whole ? &source : nullptr;
}

Deliveries::Source* Deliveries::Find(SourceName name) {
  const auto found = sources_.find(name.group);
  if (found == sources_.end() || found->second.id != name.id) return nullptr;
  const Replica* replica = shard_->Find(name.group);
  const bool leads =
      replica != nullptr && replica->serving() && replica->raft().term() == found->second.term;
  return leads ? &found->second : nullptr;
}

void Deliveries::End(raft::GroupId group) {
  sources_.at(group).lanes.GiveUpWaits(INT64_MAX, due_);
  sources_.erase(group);
  RunDue(false);
}

void Deliveries::RunDue(bool arrived) {
  for (ArrivedDone& done : std::exchange(due_, {})) std::move(done)(arrived);
}

void Deliveries::AwaitItems(raft::GroupId group, absl::Span<const uint64_t> fingerprints,
                            ArrivedDone done) {
  Source* source = Refresh(group);
  if (source != nullptr) {
    source->lanes.AwaitItems(fingerprints, env_.clock->Monotonic() + kIndexWait_us, done);
  }
  if (done) std::move(done)(source != nullptr);
}

void Deliveries::AwaitMatching(raft::GroupId group, DeliverySource::Matches matches,
                               ArrivedDone done) {
  Source* source = Refresh(group);
  if (source != nullptr) {
    source->lanes.AwaitMatching(shard_->Find(group)->machine()->outbox(), matches,
                                env_.clock->Monotonic() + kIndexWait_us, done);
  }
  if (done) std::move(done)(source != nullptr);
}

// --------------------------------------------------------------- destinations

void Deliveries::Enqueue(const GroupRange& to, SourceName source) {
  Destination& destination = destinations_[to];
  destination.sources.push_back(source);
  if (!std::exchange(destination.busy, true)) SendAfter(0, to);
}

// Without a pause the call is posted, so that it carries the changes of this whole turn.
void Deliveries::SendAfter(Micros pause, const GroupRange& to) {
  auto send = lifetime_.Guard([this, to] { Send(to); });
  if (pause == 0) return env_.executor->Post(std::move(send));
  env_.executor->At(env_.clock->Monotonic() + pause, std::move(send));
}

void Deliveries::Send(const GroupRange& to) {
  peer::Call call;
  call.mutable_deliver_rows()->set_group(to.group);
  command::Deliver& deliver = *call.mutable_deliver_rows()->mutable_deliver();
  deliver.mutable_to()->set_first(to.first);
  deliver.mutable_to()->set_last(to.last);
  std::deque<SourceName>& sources = destinations_.at(to).sources;
  std::vector<Packed> packed;
  // The bytes do not grow with the group, since one try must carry them over a slow network.
  DeliverySource::Room room = kDeliveryRoom;
  if (env_.options->limits.follow_key_share)
    room.changes = KeyShare(to.first, to.last).Scale(room.changes);
  while (!sources.empty() && !room.used_up()) {
    const SourceName name = sources.front();
    sources.pop_front();
    const Source* source = Find(name);
    if (source == nullptr || !source->lanes.HasLane(to)) continue;
    const partition::GroupState& state = shard_->Find(name.group)->machine()->state();
    command::Deliver::Parcel& parcel = *deliver.add_parcels();
    packed.push_back({name, source->lanes.Pack(to, state.outbox, state.catalog, room, parcel)});
    if (!parcel.changes().empty()) continue;
    Arrived(to, packed.back());  // All its changes were for dropped indexes.
    packed.pop_back();
    deliver.mutable_parcels()->RemoveLast();
  }
  if (!packed.empty()) {
    calls_->Call(to.group, std::move(call), env_.clock->Monotonic() + kDeliveryTry_us,
                 lifetime_.Guard([this, to, packed = std::move(packed)](const auto& answer) {
                   Heard(to, packed, answer);
                 }));
  } else if (sources.empty()) {
    destinations_.erase(to);
  } else {
    SendAfter(0, to);
  }
  RunDue(true);
}

void Deliveries::Heard(const GroupRange& to, const std::vector<Packed>& packed,
                       const absl::StatusOr<peer::Answer>& answer) {
  const bool applied = answer.ok() && answer->has_deliver_rows();
  bool all_arrived = true;
  for (size_t i = 0; i < packed.size(); ++i) {
    const Source* source = Find(packed[i].source);
    if (source == nullptr || !source->lanes.HasLane(to)) continue;
    if (applied && !IsEarly(answer->deliver_rows(), i)) {
      Arrived(to, packed[i]);
    } else {
      all_arrived = false;
      Enqueue(to, packed[i].source);
    }
  }
  SendAfter(all_arrived ? 0 : kDeliveryPause_us, to);
  RunDue(true);
}

void Deliveries::Arrived(const GroupRange& to, const Packed& parcel) {
  Source& source = *Find(parcel.source);
  env_.metrics->index_delivered += source.lanes.Arrived(to, parcel.through, due_);
  if (source.lanes.HasLane(to)) Enqueue(to, parcel.source);
  if (source.lanes.changes_without_receipt() >= kReceiptBatch) {
    ProposeReceipts(parcel.source.group, source);
  }
}

void Deliveries::ProposeReceipts(raft::GroupId group, Source& source) {
  if (source.receipts_under_way || !source.lanes.has_receipts()) return;
  source.receipts_under_way = true;
  command::Command command;
  *command.mutable_delivered() = source.lanes.MakeReceipts();
  shard_->Find(group)->Propose(
      &command, lifetime_.Guard([this, name = SourceName{group, source.id},
                                 receipts = command.delivered()](const Proposed& proposed) {
        Source* living = Find(name);
        if (living == nullptr) return;
        living->receipts_under_way = false;
        if (proposed.code == api::OK) living->lanes.ReceiptsApplied(receipts);
      }));
}

// ------------------------------------------------------------ other nodes' calls

void Deliveries::Receive(const peer::DeliverRows& rows, Answerer answer) {
  Replica* replica = shard_->Find(rows.group());
  if (replica == nullptr) return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  // The sender tries again until its map has the split.
  if (replica->GaveAway(rows.deliver().to().last())) {
    return AnswerCall(answer, peer::OUTDATED, kGroupHasSplit);
  }
  const auto command = std::make_shared<command::Command>();
  *command->mutable_deliver() = rows.deliver();
  auto applied = [this, group = rows.group(), command,
                  answer = std::move(answer)](const Proposed& proposed) mutable {
    if (proposed.code != api::OK) {
      const bool busy = proposed.code == api::OVERLOADED;
      return AnswerCall(answer, busy ? peer::BUSY : peer::NOT_LEADER, proposed.message);
    }
    if (proposed.outcome->code() != api::OK) {
      return AnswerCall(answer, peer::REFUSED, proposed.outcome->message());
    }
    peer::Answer reply;
    *reply.mutable_deliver_rows()->mutable_early() = proposed.outcome->early();
    // The sender repeats an early parcel, so it counts later.
    for (int i = 0; i < command->deliver().parcels_size(); ++i) {
      if (IsEarly(reply.deliver_rows(), static_cast<size_t>(i))) continue;
      traffic_->CountDelivered(group, command->deliver().parcels(i));
    }
    std::move(answer)(std::move(reply));
  };
  replica->Propose(command.get(), lifetime_.Guard(std::move(applied)));
}

void Deliveries::Await(const peer::AwaitIndexes& awaited, Answerer answer) {
  Replica* replica = shard_->Find(awaited.group());
  if (replica == nullptr) return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  std::vector<uint64_t> items;
  storage::Bucket last_bucket = 0;
  for (const std::string& key : awaited.items()) {
    items.push_back(partition::ItemFingerprint(key));
    const uint64_t hash = storage::ParseDataKey(key).value_or(storage::DataKeyParts()).hash;
    last_bucket = std::max(last_bucket, storage::BucketOf(hash));
  }
  std::ranges::sort(items);
  replica->Confirm(lifetime_.Guard([this, group = awaited.group(), table = awaited.table(),
                                    async = awaited.async(), last_bucket, items = std::move(items),
                                    answer = std::move(answer)](api::Reply& confirmed) mutable {
    if (confirmed.code() != api::OK)
      return AnswerCall(answer, peer::NOT_LEADER, confirmed.message());
    // The changes of such an item are in the other half's outbox.
    if (shard_->Find(group)->GaveAway(last_bucket)) {
      return AnswerCall(answer, peer::OUTDATED, kGroupHasSplit);
    }
    ArrivedDone done = [answer = std::move(answer)](bool arrived) mutable {
      AnswerCall(answer, arrived ? peer::OK : peer::BUSY, "");
    };
    if (table == 0 && !async) return AwaitItems(group, items, std::move(done));
    const auto matches = [&](const partition::Outbox::Change& change) {
      return (async || !change.async) &&
             (table != 0 ? change.table == table : std::ranges::binary_search(items, change.item));
    };
    AwaitMatching(group, matches, std::move(done));
  }));
}

// --------------------------------------------------------------------- upkeep

void Deliveries::Tick() {
  const Micros now = env_.clock->Monotonic();
  std::vector<raft::GroupId> groups;
  for (const auto& [group, source] : sources_) groups.push_back(group);
  for (const raft::GroupId group : groups) {
    Refresh(group);
    const auto source = sources_.find(group);
    if (source == sources_.end()) continue;
    if (shard_->Find(group)->machine()->outbox().empty()) {
      End(group);
      continue;
    }
    source->second.lanes.GiveUpWaits(now, due_);
    ProposeReceipts(group, source->second);
    RunDue(false);
  }
  if (now < next_measure_) return;
  next_measure_ = now + kMeasureOutboxes_us;
  Measure();
}

void Deliveries::Measure() {
  Metrics& metrics = *env_.metrics;
  metrics.index_outbox_changes = metrics.index_outbox_bytes = metrics.index_outbox_oldest_s = 0;
  for (const auto& [group, replica] : shard_->replicas()) {
    if (replica->machine() == nullptr || replica->machine()->outbox().empty()) continue;
    const partition::Outbox& outbox = replica->machine()->outbox();
    metrics.index_outbox_bytes += outbox.bytes();
    if (!replica->serving()) continue;
    metrics.index_outbox_changes += outbox.size();
    const partition::Stamp oldest = outbox.changes().begin()->first.stamp;
    const partition::Stamp age = std::max(replica->LogNow(), oldest) - oldest;
    metrics.index_outbox_oldest_s =
        std::max(metrics.index_outbox_oldest_s, age / partition::kMicrosPerSecond);
  }
}

void Deliveries::Describe(api::StatusResult& status) const {
  const uint64_t oldest_s = env_.metrics->index_outbox_oldest_s;
  if (oldest_s < kOutboxWarning_s) return;
  status.add_warnings(absl::StrCat("has index rows that have not reached their group for ",
                                   oldest_s,
                                   " s. See 'Index rows wait' in the runbook (RUNBOOK.md)"));
}

}  // namespace fastpath::node
