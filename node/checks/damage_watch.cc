#include "node/checks/damage_watch.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "storage/keys.h"

namespace fastpath::node {
namespace {

constexpr Micros kDamageLook_us = 1'000'000;
constexpr Micros kStarvedPause_us = 20'000'000;  // The engine rests for less between attempts.
constexpr Micros kFailedReadPause_us = 60'000'000;
constexpr char kDiskAdvice[] = "See 'A damaged disk' in the runbook (RUNBOOK.md)";

using KeyRanges = std::vector<storage::KeyRange>;

storage::KeyRange RowsOfStore() {
  return {storage::StoreKey(""), std::string(1, static_cast<char>(storage::KeyKind::kGroup))};
}

bool Meet(const KeyRanges& some, const KeyRanges& others) {
  return std::ranges::any_of(some, [&](const storage::KeyRange& one) {
    return std::ranges::any_of(others, [&](const storage::KeyRange& other) {
      return one.begin < other.end && other.begin < one.end;
    });
  });
}

KeyRanges Without(const KeyRanges& ranges, const storage::KeyRange& taken) {
  KeyRanges rest;
  for (const storage::KeyRange& range : ranges) {
    if (range.begin < taken.begin) rest.push_back({range.begin, std::min(range.end, taken.begin)});
    if (taken.end < range.end) rest.push_back({std::max(range.begin, taken.end), range.end});
  }
  return rest;
}

}  // namespace

void DamageWatch::Tick() {
  const Micros now = env_.clock->Monotonic();
  if (now < next_look_) return;
  next_look_ = now + kDamageLook_us;
  const storage::EngineUsage usage = env_.engine->usage();
  NoteFailures(usage);
  if (std::exchange(had_damage_, !usage.damaged.empty()) || had_damage_) {
    store_unreadable_ = Meet(usage.damaged, {RowsOfStore()});
    MarkReplicas(usage.damaged);
    DeleteUnowned(usage.damaged);
  }
  if (!std::exchange(was_failing_, env_.faults->failing()) && was_failing_) {
    spdlog::error("disk_keeps_failing failed_reads={}", failed_reads_);
  }
}

// Reports the failures that no other warning explains. A quota leaves free space, and a block may
// be readable whenever the engine checks it.
void DamageWatch::NoteFailures(const storage::EngineUsage& usage) {
  if (std::exchange(starved_, usage.starved_compactions) < usage.starved_compactions &&
      !env_.disk_full()) {
    env_.failing->Failed("compaction", FailingJobs::kNoGroup,
                         "no space, or old files cannot be removed", kStarvedPause_us);
  }
  if (std::exchange(failed_reads_, usage.failed_reads) < usage.failed_reads &&
      usage.damaged.empty() && troubles().unreadable.empty()) {
    env_.failing->Failed("table_files", FailingJobs::kNoGroup, "a read has failed",
                         kFailedReadPause_us);
  }
}

void DamageWatch::MarkReplicas(const KeyRanges& damaged) {
  for (const auto& [group, replica] : shard_->replicas()) {
    if (replica->machine() == nullptr || replica->installing()) continue;
    const bool bad = Meet(damaged, replica->machine()->ranges());
    replica->soundness().SetInBadFile(bad);
    if (bad) replica->FoundDamaged(absl::DataLossError("a table file has a bad block"));
  }
}

// The engine drops a damaged file only when all keys of its bad blocks are replaced or deleted.
void DamageWatch::DeleteUnowned(const KeyRanges& damaged) {
  if (!shard_->KnowsAllRows()) return;
  KeyRanges unowned = Without(damaged, RowsOfStore());
  for (const auto& [group, replica] : shard_->replicas()) {
    for (const storage::KeyRange& owned : replica->footprint().Ranges(group)) {
      unowned = Without(unowned, owned);
    }
  }
  storage::WriteBatch batch;
  for (storage::KeyRange& range : unowned) batch.DeleteRange(std::move(range));
  // After a failure, the next look tries again.
  if (!batch.empty()) env_.engine->Write(std::move(batch), [](const absl::Status&) {});
}

// ------------------------------------------------------------------- warnings

bool DamageWatch::Differs(const Replica& replica) const {
  const Soundness& soundness = replica.soundness();
  if (soundness.doubt() != api::ReplicaStatus::NO_DOUBT) return true;
  return std::ranges::any_of(replica.raft().progress(), [&](const raft::Raft::Progress& each) {
    return !each.active && AwaitsOperator(DoubtOf(soundness.verdict(), each.member.replica));
  });
}

// The cluster may have been off, and then needs some time for all its groups.
bool DamageWatch::IsOverdue(const Replica& replica) const {
  const Micros every = env_.options->check_every;
  if (!replica.serving() || env_.clock->Monotonic() - started_ < every) return false;
  return replica.LogNow() > replica.soundness().verdict().checked_at() + 2 * every;
}

DamageWatch::Troubles DamageWatch::troubles() const {
  Troubles troubles{.store_unreadable = store_unreadable_, .disk_fails = env_.faults->failing()};
  for (const auto& [group, replica] : shard_->replicas()) {
    if (replica->stopped()) continue;
    if (replica->soundness().unreadable()) troubles.unreadable.push_back(group);
    if (Differs(*replica)) troubles.differing.push_back(group);
    if (IsOverdue(*replica)) troubles.overdue.push_back(group);
  }
  return troubles;
}

std::string DamageWatch::InWords(const std::vector<raft::GroupId>& groups) const {
  const auto id = [this](std::string* out, raft::GroupId group) {
    absl::StrAppend(out, directory_->IdOf(group));
  };
  return absl::StrCat(groups.size() == 1 ? "group " : "groups ", absl::StrJoin(groups, ", ", id));
}

void DamageWatch::Describe(api::StatusResult& status) const {
  const Troubles found = troubles();
  if (found.disk_fails) {
    status.add_warnings(absl::StrCat(
        "has a disk that keeps failing: ", failed_reads_,
        " reads have failed. It gives its leaders away and takes no snapshots. ", kDiskAdvice));
  }
  if (found.store_unreadable) {
    status.add_warnings(
        absl::StrCat("has a bad block among its own rows, and may not start again. ", kDiskAdvice));
  }
  if (!found.unreadable.empty()) {
    const Replica& first = *shard_->Find(found.unreadable.front());
    const bool stalls = std::ranges::any_of(found.unreadable, [this](raft::GroupId group) {
      return shard_->Find(group)->soundness().stalled();
    });
    status.add_warnings(absl::StrCat("cannot read some rows of ", InWords(found.unreadable),
                                     stalls ? ", and so cannot apply its log: " : ": ",
                                     first.soundness().condition().damage(), ". ", kDiskAdvice));
  }
  if (!found.differing.empty()) {
    status.add_warnings(absl::StrCat("finds that the replicas of ", InWords(found.differing),
                                     " differ. Run `fastpath cluster ", "reconcile ",
                                     directory_->IdOf(found.differing.front()),
                                     "`, and see 'Replicas differ' in the runbook (RUNBOOK.md)"));
  }
  if (!found.overdue.empty()) {
    status.add_warnings(absl::StrCat("has not compared all replicas of ", InWords(found.overdue),
                                     " for two weeks. `fastpath cluster digest` shows why"));
  }
}

}  // namespace fastpath::node
