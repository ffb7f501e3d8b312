// Keeps one mapping's backlog from delaying the others (client/hybrid/DESIGN.md "Neighbours").
#include <algorithm>
#include <map>
#include <utility>

#include "client/hybrid/daemon/follower.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kFullBacklogPause{5};
constexpr std::chrono::milliseconds kTendEvery{250};
constexpr int64_t kLeftBehindUs = 1'000'000;

}  // namespace

absl::Status Follower::WaitForRoom(const std::string& mapping) {
  for (Clock::time_point last{};;) {
    std::unique_lock lock(acknowledged_->mutex);
    const std::optional<Progress::Late> full = acknowledged_->progress.InTheWayOf(mapping);
    lock.unlock();
    const bool waited = std::exchange(lacks_room_, full.has_value());
    if (!full) return absl::OkStatus();
    if (!waited) last = Clock::now();
    projector_.Hurry(full->mapping);
    if (!SleepFor(kFullBacklogPause, options_.stop)) return StoppedError();
    const auto now = Clock::now();
    const bool failing = counters_.notices.FailedSince(full->mapping, NowS() - 1);
    const std::chrono::microseconds age(NowUs() - server_clock_.ToLocalUs(begin_.committed));
    const bool stands =
        Standing(*full) > Overflow::StandLimit({failing, position_.ordinal / 2, age});
    const bool delays =
        overflows_[full->mapping].Delays({now - std::exchange(last, now), begin_.committed,
                                          position_.ordinal / 2, mappings_.RowsOf(full->mapping)});
    const bool overflows =
        stands ? mappings_.size() > 1 : delays && projector_.HasBusyNeighbour(full->mapping);
    absl::Status status =
        overflows ? CopyInstead(full->mapping, "its backlog of changes has overflowed") : Tick();
    if (!status.ok()) return status;
  }
}

Follower::Clock::duration Follower::Standing(const Progress::Late& late) {
  return overflows_[late.mapping].Look(Clock::now(), late.written,
                                       projector_.AwaitsFastpath(late.mapping));
}

absl::Status Follower::CopyInstead(const std::string& mapping, const std::string& why) {
  const absl::StatusOr<bool> saved = mappings_.CopyAgain(mapping, why, begin_.commit);
  if (!saved.value_or(false)) return saved.status();
  DropBacklog(mapping);
  return absl::OkStatus();
}

void Follower::DropBacklog(const std::string& mapping) {
  joins_.Drop(mapping, begin_.commit + 1);
  projector_.Drop(mapping);
  overflows_.erase(mapping);
  std::lock_guard lock(acknowledged_->mutex);
  acknowledged_->progress.Forget(mapping);
  acknowledged_->TellWaiting(mapping);
}

absl::Status Follower::TendBacklogs() {
  if (Clock::now() - tended_ < kTendEvery) return absl::OkStatus();
  tended_ = Clock::now();
  std::unique_lock lock(acknowledged_->mutex);
  const std::vector<Progress::Late> late = acknowledged_->progress.late();
  const Lsn received = acknowledged_->progress.received();
  lock.unlock();
  ShowLags(late, received);
  std::map<std::string, Lsn> skipped = mappings_.Skipped();
  const bool slot_in_danger = counters_.wal_left != 0 && counters_.wal_behind > counters_.wal_left;
  for (const Progress::Late& each : late) {
    const Clock::duration standing = Standing(each);
    if (standing < Overflow::kStoppedStandLimit && skipped[each.mapping] == Mappings::kAllCommits) {
      skipped.erase(each.mapping);
    } else if (standing > (slot_in_danger ? Overflow::kStandLimit : Overflow::kBacklogStandLimit)) {
      absl::Status status = CopyInstead(each.mapping, "its changes have waited for too long");
      if (!status.ok()) return status;
    }
  }
  for (const auto& [mapping, before] : skipped) {
    before == Mappings::kAllCommits ? DropBacklog(mapping) : joins_.Drop(mapping, before);
  }
  return absl::OkStatus();
}

void Follower::ShowLags(const std::vector<Progress::Late>& late, Lsn received) {
  Lags::Times times;
  ahead_ = {received, {}};
  for (const Progress::Late& each : late) {
    times[each.mapping] = each.since_us;
    if (NowUs() - each.since_us > kLeftBehindUs && ahead_.except.size() < Ahead::kExceptLimit) {
      ahead_.except.push_back(each.mapping);
    } else {
      ahead_.position = std::min(ahead_.position, each.served);
    }
  }
  if (ahead_.except.empty()) ahead_ = {};
  counters_.lags.Set(std::move(times));
}

}  // namespace fastpath::hybrid
