#include "node/cluster/torn_tail_watch.h"

#include <spdlog/spdlog.h>

#include "absl/strings/str_cat.h"

namespace fastpath::node {
namespace {

constexpr char kVotedInDoubt[] =
    "has cut an incomplete batch from the end of its log, and went on without the other replicas "
    "that could confirm its log. After a power cut nothing is lost. If the disk damaged that "
    "batch, "
    "the last acknowledged writes before the restart may be lost";

}  // namespace

TornTailWatch::TornTailWatch(const Environment& environment, const Shard* shard,
                             const storage::RaftLog::Notes& notes)
    : env_(environment), shard_(shard) {
  const auto note = notes.find(storage::kTornTailNote);
  if (note == notes.end()) return;
  noted_ = true;
  spdlog::warn("log_tail_cut generation={} offset={}", note->second.term, note->second.commit);
}

void TornTailWatch::Tick() {
  if (!noted_) return;
  bool in_doubt = false;
  for (const auto& [group, replica] : shard_->replicas()) {
    in_doubt = in_doubt || replica->raft().in_doubt();
    if (voted_at_ || !replica->raft().voted_in_doubt()) continue;
    voted_at_ = env_.clock->Monotonic();
    spdlog::warn("voted_in_doubt reason=\"this node {}\"", kVotedInDoubt);
  }
  // The last space of a full log is for votes.
  if (in_doubt || env_.log->full()) return;
  noted_ = false;
  // If this fails, so does the next write of a replica, which ends the node.
  env_.log->Write({.group = storage::kTornTailNote, .destroy = true}, [](absl::Status) {});
}

void TornTailWatch::Describe(api::StatusResult& status) const {
  if (!voted_at_ || env_.clock->Monotonic() - *voted_at_ >= kWarnFor_us) return;
  status.add_warnings(
      absl::StrCat(kVotedInDoubt, ". See 'A log is damaged' in the runbook (RUNBOOK.md)"));
}

}  // namespace fastpath::node
