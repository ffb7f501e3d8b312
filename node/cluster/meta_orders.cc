#include "node/cluster/meta_orders.h"

#include <string>
#include <utility>

#include "partition/catalog/catalog.h"
#include "partition/protocol/group_id.h"

namespace fastpath::node {
namespace {

const api::Table* FindSpace(const Replica& replica, storage::SpaceId space) {
  for (const api::Table& table : replica.machine()->tables()) {
    if (table.space() == space) return &table;
  }
  return nullptr;
}

bool StillChanging(const Replica& replica, const api::Table& table, partition::Stamp since,
                   bool with_indexes) {
  // An earlier lock may be that of a transaction without a restore time.
  const bool opens_journal = table.has_journal() && !with_indexes;
  // It may also lack the increments of a counter, or bring a write that a leaving region must send.
  const bool global = table.has_regions() || !table.counters().empty();
  return table.ttl_change().under_way() ||
         (with_indexes && partition::FirstUnfilledIndex(table) != nullptr) ||
         ((table.read_only() || table.has_write_behind() || opens_journal || global) &&
          replica.machine()->HeldSince(table.space(), since));
}

}  // namespace

void MetaOrders::AddReplica(const peer::AddReplica& add, Answerer answer) {
  Replica* replica = shard_->Find(add.group());
  if (replica == nullptr || !replica->serving()) {
    return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  }
  directory_->Learn(add.node());
  replica->AddReplica({.member = {add.replica(), add.node().id()},
                       .replaces = add.replaces(),
                       .epoch = add.epoch()},
                      lifetime_.Guard([this, group = add.group(),
                                       answer = std::move(answer)](absl::Status status) mutable {
                        const Replica* still = shard_->Find(group);
                        if (!status.ok() || still == nullptr) {
                          return AnswerCall(answer, peer::BUSY, std::string(status.message()));
                        }
                        peer::Answer reply;
                        *reply.mutable_add_replica()->mutable_group() = still->Descriptor();
                        std::move(answer)(std::move(reply));
                      }));
}

void MetaOrders::MoveLeader(const peer::MoveLeader& move, Answerer answer) {
  Replica* replica = shard_->Find(move.group());
  if (replica == nullptr || !replica->leader()) {
    return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  }
  // Balance can wait. The next leader would start a snapshot under way from its beginning, and may
  // be unable to send one. A replica that has not answered this leader yet may need one too.
  for (const raft::Raft::Progress& progress : replica->raft().progress()) {
    const bool target = progress.member.node == move.to_node();
    // A lost zone may stay silent for days.
    if (move.for_zone() && !progress.active && !target) continue;
    if (!progress.active || progress.needs_snapshot) {
      return AnswerCall(answer, peer::REFUSED,
                        "a replica does not answer, or is receiving a snapshot");
    }
    // The group takes no writes until the target has the whole log.
    if (target && move.for_zone() &&
        progress.match + Membership::kCaughtUpEntries < replica->raft().last_index()) {
      return AnswerCall(answer, peer::REFUSED, "the target has not caught up yet");
    }
  }
  const absl::Status begun = replica->TransferTo(move.to_node());
  AnswerCall(answer, begun.ok() ? peer::OK : peer::REFUSED, std::string(begun.message()));
}

void MetaOrders::ProposeTable(const peer::ProposeTable& propose, Answerer answer) {
  const raft::GroupId group = NumberOfId(propose.group());
  Replica* replica = shard_->Find(group);
  // A leader that does not serve yet would forget that it may fill, and then await its own fill.
  if (replica == nullptr || !replica->leader() || replica->machine() == nullptr ||
      (propose.may_fill() && !replica->serving())) {
    return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  }
  const uint64_t revision = propose.table().revision();
  const Awaited awaited{group, propose.table().space()};
  const api::Table* known = revision == 0 ? nullptr : FindSpace(*replica, awaited.second);
  const bool with_indexes = !propose.table().writes_change();
  // A table is deleted at the revision it had.
  const bool deleted = propose.table().state() == api::DELETING;
  const bool only_learn = propose.only_learn() || propose.only_close();
  if (!deleted && known != nullptr && known->revision() >= revision) {
    if (only_learn) return AnswerCall(answer, peer::OK, "");
    if (propose.may_fill()) shard_->index_fill().Allow(group, propose.table());
    return AwaitWalks(awaited,
                      {std::move(answer), replica->machine()->applied().stamp, with_indexes});
  }
  command::Command command;
  *command.mutable_set_table()->mutable_table() = propose.table();
  command.mutable_set_table()->set_only_close(propose.only_close());
  replica->Propose(
      &command, lifetime_.Guard([this, awaited, revision, with_indexes, only_learn,
                                 answer = std::move(answer)](const Proposed& proposed) mutable {
        if (proposed.code != api::OK)
          return AnswerCall(answer, peer::UNAVAILABLE, proposed.message);
        const bool ok = proposed.outcome->code() == api::OK;
        if (ok && revision > 0 && !only_learn)
          return AwaitWalks(awaited, {std::move(answer), proposed.stamp, with_indexes});
        AnswerCall(answer, ok ? peer::OK : peer::REFUSED, proposed.outcome->message());
      }));
}

void MetaOrders::AwaitWalks(const Awaited& awaited, Awaiter awaiter) {
  const auto before = awaited_walks_.find(awaited);
  if (before != awaited_walks_.end())
    AnswerCall(before->second.answer, peer::BUSY, "asked for again");
  awaited_walks_.insert_or_assign(awaited, std::move(awaiter));
  // A command's outcome may be reported before readers see its effect.
  executor_->Post(lifetime_.Guard([this, group = awaited.first] { Changed(group); }));
}

void MetaOrders::Changed(raft::GroupId group) {
  for (auto it = awaited_walks_.lower_bound({group, 0});
       it != awaited_walks_.end() && it->first.first == group;) {
    const Replica* replica = shard_->Find(group);
    const bool leads = replica != nullptr && replica->serving();
    const api::Table* table = leads ? FindSpace(*replica, it->first.second) : nullptr;
    if (table != nullptr &&
        StillChanging(*replica, *table, it->second.since, it->second.with_indexes)) {
      ++it;
      continue;
    }
    Answerer answer = std::move(it->second.answer);
    it = awaited_walks_.erase(it);
    AnswerCall(answer, leads ? peer::OK : peer::NOT_LEADER, "");
  }
}

// Locks may have gone.
void MetaOrders::Tick() {
  for (auto it = awaited_walks_.begin(); it != awaited_walks_.end();) {
    const raft::GroupId group = it->first.first;
    Changed(group);
    it = awaited_walks_.lower_bound({group + 1, 0});
  }
}

}  // namespace fastpath::node
