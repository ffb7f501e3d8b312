#include "client/tools/mirror/report.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/tools/mirror/settings.h"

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
          ? "`mirror drop`, or `mirror reverse --overwrite-late-writes` and a `mirror verify` "
            "without "
            "differences,"
          : "a `mirror verify` without differences",
      " ends this report. The list of these items is then lost");
}

std::string UnknownOfFinished(const State& state) {
  if (state.source_watch.stream.empty())
    return "no stream of the source is watched. Open one, and repeat `finish` before the new table "
           "has writers";
  if (!state.HasBlindTime()) return "";
  return absl::StrCat(
      kBlindTime,
      ". `mirror verify` finds a write of that moment; once the new table has writers, "
      "`mirror reverse` and `mirror run` must come first");
}

std::string UnknownOfReversed(const State& state, bool runs, int64_t now_ms) {
  if (state.late_watch.stream.empty())
    return "no stream of the old source is watched. Open one, and then run `mirror verify`";
  if (!state.unwatched.empty())
    return state.unwatched + ". After a `mirror verify` without differences, the watch begins anew";
  return runs && now_ms - state.late_watch.made_ms <= kLagLimit_s * 1000 ? "" : kNoRecentLook;
}

// A watch that is too old is lost already, although only its next look saves that.
std::string LostWatchOf(const State& state) {
  if (state.unwatched.starts_with(kLostWatch)) return state.unwatched;
  const Bookmark& watch = state.late_watch;
  const bool old = state.pulse.written_ms - watch.made_ms > kPositionsLast_ms;
  return old && !watch.stream.empty() ? absl::StrCat(kLostWatch, kOldWatch) : "";
}

bool IsStillVerified(const State& state, int64_t now_ms) {
  const Bookmark& watch = state.target_watch;
  return state.verified() && state.differing == 0 &&
         (watch.stream.empty() || now_ms - watch.made_ms <= kPositionsLast_ms);
}

}  // namespace

std::vector<std::string> TroublesOf(const State& state) {
  std::vector<std::string> all;
  const Pulse& pulse = state.pulse;
  const std::string phase = NameOfPhase(state.checkpoint.phase);
  if (!pulse.trouble.empty()) all.push_back(pulse.trouble);
  if (phase == "starting") all.emplace_back("it is starting");
  if (phase == "repairing") all.push_back("it repairs all items after a gap: " + state.gap);
  if (!state.late_keys.empty()) all.push_back(TroubleOfLateWrites(state));
  if (!state.refused.empty()) {
    all.push_back(absl::StrCat("the target refuses ", state.refused.size(),
                               " of the items, such as ", state.refused.begin()->first, ": ",
                               state.refused.begin()->second));
  }
  if (state.differing > 0) {
    all.push_back(absl::StrCat(
        state.differing,
        " of the items differed in the last comparison: stop any other writer of the target. ",
        kRepairAdvice));
  }
  if (state.repair_all || !state.to_repair.empty())
    all.emplace_back("differences wait for their repair");
  if (!state.checkpoint.stream.empty() &&
      pulse.written_ms - pulse.current_ms > kLagLimit_s * 1000) {
    all.push_back(absl::StrCat("it lags more than ", kLagLimit_s, " s"));
  }
  if (const std::string lost = LostWatchOf(state); !lost.empty()) {
    all.push_back(lost + ". A `mirror verify` without differences ends this report");
  }
  return all;
}

Report ReportOf(const State& state, bool runs, int64_t now_ms) {
  const Pulse& pulse = state.pulse;
  if (runs) now_ms = pulse.written_ms;
  Report report{.state = NameOfPhase(state.checkpoint.phase),
                .trouble = "",
                .from = state.from,
                .reversed = state.reversed(),
                .verified = IsStillVerified(state, now_ms),
                .holder = state.holder,
                .scanned = pulse.scanned,
                .items = pulse.items,
                .refreshed = pulse.refreshed,
                .backlog = pulse.backlog,
                .gaps = state.gaps,
                .refused = state.refused,
                .watches_source = !state.source_watch.stream.empty(),
                .late_keys = state.late_keys,
                .cut_over = state.reversals > 0 || state.checkpoint.phase == Phase::kFinished};
  if (state.checkpoint.phase == Phase::kFinished) {
    report.trouble = TroubleOfLateWrites(state);
    report.not_known = UnknownOfFinished(state);
    return report;
  }
  if (report.cut_over) report.not_known = UnknownOfReversed(state, runs, now_ms);
  report.warnings = SettingsWarnings(state);
  if (!state.checkpoint.stream.empty()) {
    const int64_t lag_ms = now_ms - pulse.current_ms;
    report.lag_s = static_cast<double>(std::max<int64_t>(lag_ms, 0)) / 1000;
  }
  if (runs) {
    const std::vector<std::string> troubles = TroublesOf(state);
    if (!troubles.empty()) report.trouble = troubles.front();
    return report;
  }
  report.state = "stopped";
  report.trouble = !state.holder.empty()   ? "its process is silent: " + state.holder
                   : pulse.trouble.empty() ? "no process runs it"
                                           : "its process has ended: " + pulse.trouble;
  if (!state.closed_view.empty()) {
    report.trouble +=
        ". An interrupted `finish` may have closed the source's stream. Repeat it now: with "
        "--trust-stream it is short, if the writers have stayed stopped";
  }
  return report;
}

}  // namespace fastpath::client::mirror
