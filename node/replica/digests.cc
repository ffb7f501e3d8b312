#include "node/replica/digests.h"

#include <algorithm>
#include <utility>

#include "node/environment/background_budget.h"

namespace fastpath::node {
namespace {

constexpr char kDigestAccount[] = "digest";
// A piece may be read on the logic's thread, so requests wait for it.
constexpr size_t kBusyPieceBytes = 16u << 10;
constexpr size_t kIdlePieceBytes = 256u << 10;
constexpr Micros kPieceWaitLimit_us = 2'000'000;
constexpr Micros kPieceRetry_us = 100'000;
constexpr Micros kNeedKnown_us = 3'000'000;  // By then the leader has said why it needs a digest.
constexpr Micros kViewKept_us = 60'000'000;

}  // namespace

void Digests::Start(partition::StateMachine::SnapshotPoint point) {
  size_t running = 0;
  for (auto newer = runs_.rbegin(); newer != runs_.rend(); ++newer) {
    if (newer->second.view == nullptr || ++running < kAtOnce) continue;
    if (newer->second.running()) End(newer->second, absl::AbortedError("later digests have begun"));
    newer->second.view.reset();
  }
  if (runs_.size() == kKept) runs_.erase(runs_.begin());
  Run& run = runs_[point.meta.index];
  run.cursor = std::make_shared<storage::RangeCursor>(env_.engine, point.view, point.ranges);
  run.view = std::move(point.view);
  run.ranges = std::move(point.ranges);
  run.findings = soundness_.findings();
  run.began = env_.clock->Monotonic();
  env_.executor->Post(lifetime_.Guard([this, index = point.meta.index] { ReadPiece(index); }));
}

const Digests::Run* Digests::Ask(raft::Index index, peer::ReadDigest::Need need) {
  const auto found = runs_.find(index);
  if (found == runs_.end()) return nullptr;
  found->second.need = std::max(found->second.need, need);
  found->second.keep_until = env_.clock->Monotonic() + kViewKept_us;
  return &found->second;
}

Digests::Run* Digests::Running(raft::Index index) {
  const auto found = runs_.find(index);
  return found != runs_.end() && found->second.running() ? &found->second : nullptr;
}

void Digests::ReadPiece(raft::Index index) {
  const Run* run = Running(index);
  if (run == nullptr) return;
  storage::RangeCursor::Next(
      run->cursor, env_.background->limited() ? kBusyPieceBytes : kIdlePieceBytes,
      lifetime_.Guard([this, index](auto rows) { TakePiece(index, std::move(rows)); }));
}

void Digests::TakePiece(raft::Index index, absl::StatusOr<std::vector<storage::KeyValue>> rows) {
  Run* run = Running(index);
  if (run == nullptr) return;
  auto go_on = lifetime_.Guard([this, index] { ReadPiece(index); });
  const Micros now = env_.clock->Monotonic();
  if (absl::IsResourceExhausted(rows.status()) ||
      (!rows.ok() && !std::exchange(run->failed_once, true))) {
    env_.executor->At(now + kPieceRetry_us, std::move(go_on));
    return;
  }
  if (!rows.ok()) {
    End(*run, rows.status());
    if (absl::IsDataLoss(rows.status())) damaged_(rows.status());
    return;
  }
  if (rows->empty()) {
    run->digest = run->so_far.value();
    soundness_.ReadAll(run->findings);
    return End(*run, absl::OkStatus());
  }
  uint64_t bytes = 0;
  for (const auto& [key, value] : *rows) {
    run->so_far.Add(key);
    run->so_far.Add(value);
    bytes += key.size() + value.size();
  }
  run->read_bytes += bytes;
  if (run->need == peer::ReadDigest::REPAIR) return env_.executor->Yield(std::move(go_on));
  const int64_t cost = std::ssize(*rows) + work_units::OfReadBytes(bytes);
  env_.background->Await(kDigestAccount, now + kPieceWaitLimit_us,
                         [budget = env_.background, executor = env_.executor, cost,
                          go_on = std::move(go_on)](int64_t advance) mutable {
                           budget->Settle(kDigestAccount, advance, cost);
                           executor->Yield(std::move(go_on));
                         });
}

void Digests::End(Run& run, absl::Status failure) {
  run.failure = std::move(failure);
  run.cursor.reset();
  run.keep_until = env_.clock->Monotonic() + kViewKept_us;
  if (!run.digest || !soundness_.HasDoubts()) run.view.reset();
  if (run.view == nullptr) run.ranges = {};
}

// A view keeps the space of deleted rows. But a full disk may need the move that waits for it.
void Digests::Tick() {
  const Micros now = env_.clock->Monotonic();
  for (auto& [index, run] : runs_) {
    if (!run.running()) {
      if (now >= run.keep_until || env_.disk_full()) run.view.reset();
    } else if (env_.disk_full() && run.need == peer::ReadDigest::ROUTINE &&
               now >= run.began + kNeedKnown_us) {
      End(run, absl::ResourceExhaustedError("the disk is full"));
    }
  }
}

void Digests::Release(const char* why) {
  for (auto& [index, run] : runs_) {
    if (run.running()) End(run, absl::AbortedError(why));
    run.view.reset();
  }
}

}  // namespace fastpath::node
