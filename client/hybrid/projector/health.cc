#include "client/hybrid/projector/health.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

// The monitor looks at least every 3 seconds.
constexpr int64_t kSilenceIsLagUs = 5'000'000;
constexpr int64_t kSilenceIsFailureUs = 10'000'000;
constexpr int64_t kBreakCountsForUs = 15'000'000;  // Longer than the daemon's pauses.

// A break counts for as long as the next stream leaves log unread, however long its attempt takes.
bool IsStreamStuck(const Counters& c, int64_t now_us) {
  const int64_t idle_until_us = c.unread > c.received ? c.unread_since_us.load() : now_us;
  return c.broken_us > 0 && c.received <= c.stuck_at &&
         idle_until_us - c.broken_us < kBreakCountsForUs;
}

bool IsLongStuck(const Counters& c, int64_t now_us) {
  return IsStreamStuck(c, now_us) && now_us - c.stuck_since_us >= kFarBehindUs;
}

}  // namespace

uint64_t LagMs(const Counters& c, int64_t now_us) {
  if (c.finished) return 0;
  const int64_t waiting = c.waiting_since_us;
  const int64_t unwritten_us = waiting > 0 ? std::max<int64_t>(now_us - waiting, 0) : 0;
  return std::max(StreamLagMs(c, now_us), static_cast<uint64_t>(unwritten_us / 1000));
}

// By the commit that is being read, by log that PostgreSQL has had for a while and not handed over,
// by streams that keep breaking, or by the time for which nothing is known.
uint64_t StreamLagMs(const Counters& c, int64_t now_us) {
  int64_t since_us = now_us;
  if (const int64_t reading = c.reading_since_us; reading > 0 && c.waiting_since_us > 0)
    since_us = reading;
  if (c.unread > c.received) since_us = std::min<int64_t>(since_us, c.unread_since_us);
  if (IsLongStuck(c, now_us)) since_us = std::min<int64_t>(since_us, c.stuck_since_us);
  const int64_t heard_us = c.heard_us;
  if (c.active && heard_us > 0 && (!c.streaming || now_us - heard_us > kSilenceIsLagUs)) {
    since_us = std::min(since_us, heard_us);
  }
  return static_cast<uint64_t>(std::max<int64_t>(now_us - since_us, 0) / 1000);
}

void NoteBrokenStream(Counters& c, int64_t now_us) {
  if (!IsStreamStuck(c, now_us)) {
    c.stuck_at = c.received.load();
    c.stuck_since_us = now_us;
  }
  c.broken_us = now_us;
}

Health HealthOf(const Counters& c, int64_t now_us) {
  if (c.finished) return {true, true, "has finished: run `fastpath-pair drop`"};
  if (c.outdated) return {true, false, "is outdated, and may not take over: look at the log"};
  if (!c.active) return {true, true, "stands by"};
  if (!c.streaming) return {false, false, "does not follow: look at the log"};
  if (const int64_t silent_us = now_us - c.heard_us; silent_us > kSilenceIsFailureUs) {
    return {false, false,
            absl::StrCat("has no news of PostgreSQL since ", silent_us / 1'000'000, " s")};
  }
  if (IsLongStuck(c, now_us))
    return {true, false, "its stream keeps breaking at one change: look at the log"};
  const uint64_t stopped = c.mappings_stopped;
  const uint64_t repairing = c.mappings_repairing;
  if (stopped + repairing > 0) {
    return {true, false,
            absl::StrCat("items may be wrong (mappings stopped: ", stopped,
                         ", being repaired: ", repairing, "): see `fastpath-pair status`")};
  }
  for (const auto& [mapping, since_us] : c.lags.Get()) {
    if (now_us - since_us < kFarBehindUs) continue;
    return {
        true, false,
        absl::StrCat("mapping ", mapping, " is ", (now_us - since_us) / 1'000'000, " s behind")};
  }
  if (const uint64_t lag_s = LagMs(c, now_us) / 1000; lag_s >= kFarBehindUs / 1'000'000)
    return {true, false, absl::StrCat("its stream is ", lag_s, " s behind")};
  return {true, true, "follows"};
}

void MappingCounts::Add(const MappingRecord& record, bool atomic) {
  if (atomic && !record.whole) ++not_atomic_;
  if (record.state == MappingRecord::State::kStopped) ++stopped_;
  if (record.state == MappingRecord::State::kFilling) {
    ++filling_;
    if (!record.repair.empty()) ++repairing_;
    if (!record.whole) ++partial_;
  }
  if (record.state != MappingRecord::State::kLive) return;
  if (record.differences > 0) ++differing_;
  if (record.drifted) ++drifted_;
  verified_s_ = std::min(verified_s_.value_or(record.verified_s), record.verified_s);
}

void MappingCounts::Show(Counters& counters) const {
  counters.mappings_filling = filling_;
  counters.mappings_repairing = repairing_;
  counters.mappings_partial = partial_;
  counters.mappings_not_atomic = not_atomic_;
  counters.mappings_stopped = stopped_;
  counters.mappings_differing = differing_;
  counters.mappings_drifted = drifted_;
  counters.verified_s = verified_s_.value_or(0);
}

}  // namespace fastpath::hybrid
