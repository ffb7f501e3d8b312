// Turns a finished mirror.
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/tools/mirror/mirror.h"
#include "client/tools/mirror/too_large.h"
#include "client/tools/mirror/watch.h"

namespace fastpath::client::mirror {
namespace {

absl::Status CheckNoLateKeys(const State& state) {
  if (state.late_keys.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "at least ", state.late_keys.size(),
      " of the items were written at the old source after `finish`, such as ",
      *state.late_keys.begin(),
      ", and the reversed mirror may overwrite or delete them. `mirror status` lists them. Stop "
      "that writer, repeat its writes in the new table, and then add --overwrite-late-writes"));
}

// Returns why a late write could have escaped, or an empty text.
absl::StatusOr<std::string> CheckLateWrites(const Setup& setup, State state, bool overwrite) {
  const absl::Status looked = FindLateWrites(setup, state);
  if (absl::IsCancelled(looked)) return looked;
  if (absl::Status none = CheckNoLateKeys(state); !none.ok() && !overwrite) return none;
  // Unless the records are gone, another try can find them.
  if (!looked.ok() && !absl::IsDataLoss(looked) && !overwrite) {
    return absl::Status(
        looked.code(),
        absl::StrCat("cannot look for writes at the old source since `finish`: ", looked.message(),
                     ". To go on without that, add --overwrite-late-writes"));
  }
  if (!looked.ok()) return std::string(looked.message());
  if (state.source_watch.stream.empty()) return "no stream of the old source was watched";
  return state.HasBlindTime() ? kBlindTime : "";
}

void TurnState(const std::string& unwatched, State& state) {
  ++state.reversals;
  ++state.epoch;
  state.made_read_only = false;
  state.late_watch = std::exchange(state.source_watch, {});
  state.unwatched = unwatched;
  state.closed_view.clear();
  state.differing = 0;
  state.to_repair.clear();
  state.repair_all = false;
  state.checkpoint.phase = Phase::kFollowing;
  state.wrote_ms = state.pulse.written_ms;  // Until `finish`, the new target was the source.
  state.resumed_ms = state.allowed_ms = 0;
  state.pulse = {.current_ms = state.checkpoint.positions_ms};
  // Budgets for one direction say nothing about the other.
  state.settings_number = 0;
  state.settings_news.clear();
  state.place_settings.clear();
  state.place_numbers.clear();
  state.new_places.clear();
  state.replaced_settings.clear();
  if (state.checkpoint.stream.empty()) state.NoteGap("the copy was made without a stream");
}

void NoteNextSteps(const Setup& setup, const State& turned) {
  if (!turned.unwatched.empty()) {
    setup.note(absl::StrCat("cannot tell whether the old source was written after `finish`: ",
                            turned.unwatched, ". `mirror verify` will show differences"));
  }
  setup.note(
      "the old source's stream will get the mirror's writes: remove its handlers, in all regions, "
      "before `mirror run`");
  setup.note(
      "start `mirror run` with the same options as before. It may overwrite or delete any item "
      "that another program writes to the old source");
}

}  // namespace

absl::Status Reverse(const Setup& setup, const SetReadOnly& set_read_only, bool overwrite_late) {
  const StateItem item(FirstTarget(setup));
  const absl::StatusOr<State> known = item.Read();
  if (!known.ok()) return known.status();
  const auto check = [&](const State& state) {
    if (state.checkpoint.phase == Phase::kFinished && state.reversals == known->reversals) {
      return absl::OkStatus();
    }
    return absl::FailedPreconditionError(
        absl::StrCat("only a finished mirror can be reversed. This one writes to ",
                     state.reversed() ? state.from : FirstTarget(setup).Shown()));
  };
  absl::Status status = check(*known);
  if (!status.ok()) return status;
  status = NoteItemsTooLarge(setup, Sides(setup, *known, {setup.stop, setup.patience}));
  if (absl::IsCancelled(status)) return status;
  if (!status.ok())
    setup.note(absl::StrCat("cannot look for items that DynamoDB refuses: ", status.message()));
  status = absl::OkStatus();
  const absl::StatusOr<std::string> unwatched = CheckLateWrites(setup, *known, overwrite_late);
  if (!unwatched.ok()) return unwatched.status();
  if (known->made_read_only) {
    status = set_read_only(known->reversed() ? setup.to_table : setup.from_table,
                           known->source_id(), false);
  }
  if (!status.ok()) return status;
  const auto turn = [&](State& state) {
    absl::Status finished = check(state);
    if (finished.ok() && !overwrite_late) finished = CheckNoLateKeys(state);
    if (finished.ok()) TurnState(*unwatched, state);
    return finished;
  };
  const absl::StatusOr<State> turned = item.Change(turn);
  if (!turned.ok()) return turned.status();
  NoteNextSteps(setup, *turned);
  return absl::OkStatus();
}

}  // namespace fastpath::client::mirror
