// A replica's part in a split, as the parent and as the child (node/DESIGN.md "Splits").
#include <utility>

#include "node/replica/replica.h"
#include "partition/protocol/group_id.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

constexpr Micros kFlushAgain_us = 100'000;

}  // namespace

const partition::Lineage& Replica::lineage() const { return machine_->state().catalog.lineage(); }

uint32_t Replica::applied_id() const { return GroupIdOf(group_id_, lineage().splits()); }

const char* Replica::WhySplitWaits() const {
  if (held_by_backup()) return "a backup holds the group";
  // The child would not inherit the doubts.
  if (soundness_.HasDoubts()) return "the group's replicas differ";
  if (soundness_.unreadable()) return "the group's leader cannot read all its rows";
  const bool settled =
      membership_.idle() && !membership_.changing() && raft().configuration().learners.empty();
  return settled ? nullptr : "the group's members are changing";
}

// The leader stops serving, as if it were new. So no command for the old range follows the Split,
// and all work that belongs to a leader ends. The owner hears of that before the Split is applied,
// since `changed` is posted before the log has the entry.
void Replica::ProposeSplit(const command::Split& split, ProposedDone done) {
  command::Command command;
  *command.mutable_split() = split;
  const raft::Index before = raft().last_index();
  Propose(&command, std::move(done));
  if (raft().last_index() == before) return;
  serving_ = false;
  ready_index_ = raft().last_index();
  queue_.Close();
  hooks_.changed();
}

void Replica::SplitApplied(const api::GroupDescriptor& child) {
  hooks_.split(child);
  stream_waits_.WakeAll();  // Their shards are closed.
}

// A birth is an install whose rows are in place already. So the replica keeps its term, its vote
// and its promise to a leader, and its log begins only when the rows are durable.
void Replica::BeBorn(const api::GroupDescriptor& self, Footprint rows, bool campaigns) {
  const raft::SnapshotMeta meta{partition::kBirthIndex, partition::kBirthTerm,
                                partition::ConfigurationOf(self)};
  Replace(
      meta, /*repairs=*/false, std::move(rows),
      [this](storage::Done done) { FlushEngine(std::move(done)); },
      [this, campaigns](const absl::Status& born) {
        if (!born.ok() || !campaigns) return;
        campaign_until_ = env_.clock->Monotonic() + 2 * env_.options->raft.election_timeout_max;
      });
}

void Replica::FlushEngine(storage::Done done) {
  ++env_.metrics->engine_flushes;
  env_.engine->Flush(lifetime_.Guard([this, done = std::move(done)](absl::Status status) mutable {
    if (!absl::IsResourceExhausted(status)) return done(std::move(status));
    env_.executor->At(env_.clock->Monotonic() + kFlushAgain_us,
                      lifetime_.Guard([this, done = std::move(done)]() mutable {
                        FlushEngine(std::move(done));
                      }));
  }));
}

// The other replicas drop all messages until they are born too, so one try is not enough.
void Replica::CampaignAfterBirth(Micros now) {
  if (now >= campaign_until_ || raft().commit() > partition::kBirthIndex) {
    campaign_until_ = 0;
    return;
  }
  if (leader_node() == 0 && raft().role() != raft::Role::kCandidate) group_.Campaign();
}

}  // namespace fastpath::node
