// The barriers of fresh reads. Each waits for one position in all mappings of its table.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/daemon/wait_room.h"
#include "partition/requests/fresh.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::microseconds kBarrierPatience{requests::kDaemonWait_us};

WaitRoom::Verdict FailedBarrier(api::NotFresh::Reason reason, std::string why) {
  return {.kind = WaitRoom::Verdict::Kind::kFailed, .reason = reason, .why = std::move(why)};
}

}  // namespace

WaitRoom::OpenStream WaitRoom::stream() {
  std::lock_guard lock(mutex_);
  return open_ ? OpenStream{streams_, sender_} : OpenStream();
}

bool WaitRoom::LacksLookLocked(const Barrier& barrier) const {
  return looked_ < barrier.came - kLookAge || MayMissChangeLocked(*barrier.mappings, barrier.round);
}

void WaitRoom::HurryLocked(const Barrier& barrier) {
  if (!hurry_ || !barrier.reads.empty()) return;
  for (const std::string& mapping : *barrier.mappings) {
    Lsn& hurried = hurried_[mapping];
    if (barrier.position <= hurried) continue;
    hurried = barrier.position;
    hurry_(mapping, hurried);
  }
}

void WaitRoom::Await(std::vector<Barrier> barriers, Lsn flushed) {
  std::lock_guard lock(mutex_);
  const auto now = Clock::now();
  const bool slept = barriers_.empty();
  for (Barrier& barrier : barriers) {
    if (barrier.stream == streams_) flushed_ = flushed;
    // As in Take, `first_` is written before `served_` is read.
    const Lsn first = first_;
    first_ = std::min(first, barrier.position);
    std::optional<Verdict> verdict = JudgeLocked(barrier, now);
    if (!verdict && barriers_.size() >= kBarriersLimit) {
      verdict = FailedBarrier(api::NotFresh::LAG, "the daemon has too many barriers waiting");
    }
    const bool owed = !verdict && !Covers(served_, barrier.position);
    first_ = owed ? std::min(first, barrier.position) : first;
    if (verdict) {
      barrier.done(*verdict);
      continue;
    }
    HurryLocked(barrier);
    if (LacksLookLocked(barrier)) look_wanted_.notify_one();
    if (first_ != first) first_changed_.notify_one();
    barriers_.push_back(std::move(barrier));
  }
  if (barriers_.empty()) return;
  // The stream may have passed a position since its barrier was judged.
  if (slept || Covers(served_, barriers_.back().position)) {
    recheck_ = true;
    changed_.notify_one();
  }
}

void WaitRoom::DropBarriers() {
  std::lock_guard lock(mutex_);
  barriers_.clear();
}

Lsn WaitRoom::AnswerBarriersLocked(Clock::time_point now) {
  Lsn first = kNobody;
  for (auto each = barriers_.begin(); each != barriers_.end();) {
    const Lsn served = served_;
    if (const std::optional<Verdict> verdict = JudgeLocked(*each, now)) {
      each->done(*verdict);
      each = barriers_.erase(each);
      continue;
    }
    if (!Covers(served, each->position)) first = std::min(first, each->position);
    ++each;
  }
  for (const Barrier& barrier : barriers_) HurryLocked(barrier);
  return first;
}

const std::string* WaitRoom::FindOpenLocked(const Barrier& barrier, Verdict& verdict) {
  const std::string* late = nullptr;
  for (const std::string& mapping : *barrier.mappings) {
    if (HasServed(mapping, barrier.position)) continue;
    verdict.only_keys = true;
    const std::vector<uint64_t> open = keys_.open->Awaits(mapping, barrier.reads, barrier.position);
    if (open.empty()) continue;
    keys_.ask(mapping, open);
    verdict.open.insert(verdict.open.end(), open.begin(), open.end());
    late = &mapping;
  }
  return late;
}

// The lock keeps the holds still. A mapping is held before the stream passes the rows that it
// lacks.
std::optional<WaitRoom::Verdict> WaitRoom::JudgeLocked(Barrier& barrier, Clock::time_point now) {
  if (barrier.stream != streams_ || !open_) return Verdict{.kind = Verdict::Kind::kStreamEnded};
  const bool overdue = now >= barrier.came + kBarrierPatience;
  Verdict pass{.space = spaces_[barrier.mappings->front()]};
  for (const std::string& mapping : *barrier.mappings) {
    const auto held = hold_ups_.find(mapping);
    if (held == hold_ups_.end()) continue;
    const HoldUp& hold_up = held->second;
    pass.only_keys = true;
    if (std::ranges::count(barrier.filled, hold_up.copy) > 0) continue;
    // A hold that has lasted is unlikely to end in time, and the reader has a way around it.
    if (!overdue && !hold_up.refuse && now < hold_up.since + kBarrierPatience) return std::nullopt;
    return FailedBarrier(hold_up.refuse ? api::NotFresh::STOPPED : api::NotFresh::COPY,
                         absl::StrCat("mapping ", mapping, " ", hold_up.why));
  }
  const auto unless_in_time = [&](api::NotFresh::Reason reason, auto... words) {
    return overdue ? std::optional(FailedBarrier(reason, absl::StrCat(words...))) : std::nullopt;
  };
  if (pass.only_keys || keys_.open == nullptr) barrier.reads.clear();
  const bool by_key = !barrier.reads.empty();
  for (const std::string& mapping : *barrier.mappings) {
    if (by_key) keys_.ask(mapping, {});
  }
  const std::string* late =
      FindLateLocked(*barrier.mappings, barrier.position, barrier.raises, by_key);
  if (late == nullptr && by_key) late = FindOpenLocked(barrier, pass);
  if (late != nullptr && (pass.open.empty() || !barrier.reports)) {
    return unless_in_time(api::NotFresh::LAG, "mapping ", late->c_str(),
                          " is behind PostgreSQL. See `fastpath-pair status`");
  }
  for (const std::string& mapping : *barrier.mappings) {
    if (pass.space == 0 || spaces_[mapping] != pass.space) {
      return unless_in_time(api::NotFresh::COPY, "mapping ", mapping.c_str(),
                            " has not filled this table yet");
    }
  }
  if (LacksLookLocked(barrier)) {
    return unless_in_time(api::NotFresh::POSTGRES, "the daemon has not read the catalogue in time");
  }
  if (history_holds_ && !history_holds_()) {
    return unless_in_time(api::NotFresh::LAG,
                          "Fastpath does not confirm that it still has the rows");
  }
  return pass;
}

}  // namespace fastpath::hybrid
