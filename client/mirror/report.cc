#include "client/mirror/report.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace fastpath::client::mirror {
namespace {

const char* NameOfPhase(Phase phase) {
  switch (phase) {
    case Phase::kNew:
      return "starting";
    case Phase::kCopying:
      return "copying";
    case Phase::kRepairing:
    case Phase::kSweeping:
      return "repairing";
    case Phase::kFollowing:
      return "following";
    case Phase::kFinished:
      break;
  }
  return "finished";
}

std::string TroubleOfLateWrites(const State& state) {
  if (state.late_keys.empty()) return "";
  return absl::StrCat(
      "at least ", state.late_keys.size(),
      " of the items were written at the old source after `finish`, such as ",
      *state.late_keys.begin(),
      ", and were not copied. Stop that writer, and repeat its writes in the new table. Then ",
      state.checkpoint.phase == Phase::kFinished
          ? "`mirror drop`, or `mirror reverse` and a `mirror verify` without differences,"
          : "a `mirror verify` without differences",
      " ends this report");
}

std::string TroubleOfRunning(const State& state, const Report& report) {
  if (!state.pulse.trouble.empty()) return state.pulse.trouble;
  if (report.state == "starting") return "it is starting";
  if (report.state == "repairing") return "it repairs all items after a gap: " + state.gap;
  if (!state.late_keys.empty()) return TroubleOfLateWrites(state);
  if (!state.refused.empty()) {
    return absl::StrCat("the target refuses ", state.refused.size(), " of the items, such as ",
                        state.refused.begin()->first, ": ", state.refused.begin()->second);
  }
  if (state.differing > 0) {
    return absl::StrCat(state.differing,
                        " of the items differed in the last `mirror verify`, which --repair mends");
  }
  if (state.repair_all || !state.to_repair.empty()) return "differences wait for their repair";
  if (report.lag_s > kLagLimit_s) return absl::StrCat("it lags more than ", kLagLimit_s, " s");
  return "";
}

}  // namespace

Report ReportOf(const State& state, bool runs, int64_t now_ms) {
  const Pulse& pulse = state.pulse;
  Report report{.state = NameOfPhase(state.checkpoint.phase),
                .trouble = "",
                .from = state.from,
                .reversed = state.reversed(),
                .verified = state.verified(),
                .holder = state.holder,
                .scanned = pulse.scanned,
                .items = pulse.items,
                .refreshed = pulse.refreshed,
                .backlog = pulse.backlog,
                .gaps = state.gaps,
                .refused = state.refused,
                .watches_source = !state.source_watch.stream.empty(),
                .late_keys = state.late_keys};
  if (state.checkpoint.phase == Phase::kFinished) {
    report.trouble = TroubleOfLateWrites(state);
    return report;
  }
  if (!state.checkpoint.stream.empty()) {
    const int64_t lag_ms = (runs ? pulse.written_ms : now_ms) - pulse.current_ms;
    report.lag_s = static_cast<double>(std::max<int64_t>(lag_ms, 0)) / 1000;
  }
  if (runs) {
    report.trouble = TroubleOfRunning(state, report);
    return report;
  }
  report.state = "stopped";
  report.trouble = !state.holder.empty()   ? "its process is silent: " + state.holder
                   : pulse.trouble.empty() ? "no process runs it"
                                           : "its process has ended: " + pulse.trouble;
  return report;
}

}  // namespace fastpath::client::mirror
