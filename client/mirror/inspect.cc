// The commands that need no lease: Status, Verify and Drop.
#include <string>

#include "absl/strings/str_cat.h"
#include "client/mirror/mirror.h"
#include "client/mirror/sides.h"
#include "client/mirror/watch.h"

namespace fastpath::client::mirror {
namespace {

constexpr std::chrono::seconds kSilenceLimit{5};

// Reads `state` again until its holder has written once more. False: there is no live holder.
absl::StatusOr<bool> AwaitBeat(const Setup& setup, State& state) {
  const Timing& timing = setup.to->timing();
  const uint64_t beat = state.beat;
  const Clock::time_point until =
      Clock::now() + std::min<Clock::duration>(kSilenceLimit, timing.settle);
  while (!state.holder.empty() && state.beat == beat && Clock::now() < until) {
    if (absl::Status paused = Pause(timing.beat() / 4, setup.stop); !paused.ok()) return paused;
    const absl::StatusOr<State> now = StateItem(FirstTarget(setup)).Read();
    if (!now.ok()) return now.status();
    state = *now;
  }
  return !state.holder.empty() && state.beat != beat;
}

// It compares only times of the holder's clock. The second beat began after this call.
absl::StatusOr<bool> AwaitMirror(const Setup& setup) {
  absl::StatusOr<State> state = StateItem(FirstTarget(setup)).Read();
  if (!state.ok()) return state.status();
  int64_t wanted_ms = 0;
  for (int beats = 1; beats <= 2 || state->pulse.current_ms < wanted_ms; ++beats) {
    absl::StatusOr<bool> runs = AwaitBeat(setup, *state);
    if (!runs.ok() || !*runs) return runs;
    if (beats <= 2) wanted_ms = state->pulse.written_ms;
    if (state->checkpoint.stream.empty() ||
        state->pulse.written_ms > wanted_ms + kLagLimit_s * 1000) {
      return false;
    }
  }
  return true;
}

absl::Status SaveVerdict(const Setup& setup, const State& before, const Verdict& verdict,
                         const Bookmark& watch, bool repair) {
  const auto save = [&](State& state) {
    if (state.reversals != before.reversals || state.checkpoint.phase == Phase::kFinished) {
      return absl::OkStatus();
    }
    state.verified_epoch = verdict.differing == 0 ? before.epoch : 0;
    state.target_watch = state.IfItFits(watch);
    if (verdict.differing == 0) state.late_keys.clear();
    state.differing = repair ? 0 : verdict.differing;
    if (!repair) return absl::OkStatus();
    state.to_repair.clear();
    for (const auto& [key, suspect] : verdict.examples) state.to_repair.insert(key);
    state.repair_all |= verdict.differing > verdict.examples.size();
    return absl::OkStatus();
  };
  return StateItem(FirstTarget(setup)).Change(save).status();
}

// Compares the items that were written during the scan, which Finish would otherwise do while the
// writers pause.
absl::Status AdvanceWatch(const Setup& setup, const Table& target, const Comparer& comparer,
                          const Comparer::Watchers& watchers, Bookmark& watch, Verdict& verdict) {
  const absl::StatusOr<Verdict> later = CompareWritten(target, comparer, watchers, false, watch);
  if (later.ok()) {
    verdict.differing = later->differing;
    verdict.examples = later->examples;
  }
  if (!absl::IsDataLoss(later.status())) return later.status();
  setup.note(absl::StrCat("cannot watch the target for other writers: ", later.status().message()));
  watch = {};
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Report> Status(const Setup& setup) {
  absl::StatusOr<State> state = StateItem(FirstTarget(setup)).Read();
  if (!state.ok()) return state.status();
  const absl::StatusOr<bool> runs = AwaitBeat(setup, *state);
  if (!runs.ok()) return runs.status();
  const uint64_t reversals = state->reversals;
  const absl::Status looked = FindLateWrites(setup, *state);
  if (absl::IsCancelled(looked)) return looked;
  if (state->reversals != reversals) return Status(setup);
  Report report = ReportOf(*state, *runs, setup.to->timing().now_ms());
  if (looked.ok()) return report;
  report.watches_source = false;
  if (report.trouble.empty()) {
    report.trouble = absl::StrCat(
        "it cannot tell whether the source was written after `finish`: ", looked.message(),
        ". If the source's writers are gone for good, `mirror drop` ends this report");
  }
  return report;
}

absl::StatusOr<Verdict> Verify(const Setup& setup, bool repair) {
  const Table home = FirstTarget(setup);
  const absl::StatusOr<State> state = StateItem(home).Read();
  if (!state.ok()) return state.status();
  if (state->checkpoint.phase < Phase::kFollowing) {
    return absl::FailedPreconditionError(
        "the mirror has not copied or repaired all items yet: see `mirror status`");
  }
  if (repair && state->checkpoint.phase == Phase::kFinished) {
    return absl::FailedPreconditionError("the mirror is finished, so it repairs nothing");
  }
  const Sides sides(setup, *state, home.patience);
  const absl::StatusOr<Described> described = sides.Check();
  if (!described.ok()) return described.status();
  if (!described->Difference().empty())
    return absl::FailedPreconditionError(described->Difference());
  Reader source(sides.source(), described->source.key_names, setup.read_units);
  Reader target(sides.target(), described->source.key_names, 0);
  const auto catch_up = [&] {
    absl::StatusOr<bool> follows = AwaitMirror(setup);
    if (follows.ok() && !*follows)
      setup.note("no mirror keeps up, so recent changes count as differences");
    return follows;
  };
  const auto progress = [&](uint64_t done) {
    setup.comparing(done, 2 * described->source.items);
    return absl::OkStatus();
  };
  absl::StatusOr<Bookmark> watch = Bookmark();
  if (state->checkpoint.phase != Phase::kFinished)
    watch = WatchTarget(setup, sides.target(), *described);
  if (!watch.ok()) return watch.status();
  const Comparer comparer(source, target, described->source.ttl, setup.to->timing().now_ms);
  absl::StatusOr<Verdict> verdict = comparer.CompareAll({catch_up, progress});
  absl::Status status = verdict.status();
  if (status.ok() && verdict->differing == 0 && !watch->stream.empty()) {
    const auto unshown = [](uint64_t) { return absl::OkStatus(); };
    status = AdvanceWatch(setup, sides.target(), comparer, {catch_up, unshown}, *watch, *verdict);
  }
  if (status.ok()) status = sides.Check().status();
  if (status.ok()) status = SaveVerdict(setup, *state, *verdict, *watch, repair);
  return status.ok() ? verdict : status;
}

absl::Status ConfirmFinished(const Setup& setup) {
  setup.note("the mirror was finished earlier, and has copied nothing since: comparing all items");
  const absl::StatusOr<Verdict> verdict = Verify(setup, false);
  if (!verdict.ok() || verdict->differing == 0) return verdict.status();
  return absl::FailedPreconditionError(
      absl::StrCat(verdict->differing,
                   " of the items differ, since the source or the target was written after the "
                   "mirror was finished: `mirror verify` names them"));
}

absl::Status Drop(const Setup& setup) {
  const StateItem item(FirstTarget(setup));
  absl::StatusOr<State> state = item.Read();
  if (!state.ok()) return state.status();
  const absl::StatusOr<bool> runs = AwaitBeat(setup, *state);
  if (!runs.ok()) return runs.status();
  if (*runs) return absl::FailedPreconditionError("the mirror runs: first end " + state->holder);
  absl::Status status = item.Delete(*state);
  if (absl::IsAborted(status)) {
    status = absl::IsNotFound(item.Read().status())
                 ? absl::OkStatus()
                 : absl::FailedPreconditionError("another command is using the mirror");
  }
  if (status.ok() && state->made_read_only) {
    setup.note("the source stays read-only until `table update --read-only off`");
  }
  return absl::IsUnavailable(status) ? absl::UnknownError(status.message()) : status;
}

}  // namespace fastpath::client::mirror
