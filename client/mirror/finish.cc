// Ends a mirror, and turns it.
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/mirror/mirror.h"
#include "client/mirror/replay.h"
#include "client/mirror/session.h"
#include "client/mirror/watch.h"

namespace fastpath::client::mirror {
namespace {

constexpr std::chrono::seconds kQuietTime{2};

absl::Status CheckCanFinish(const State& state) {
  if (state.checkpoint.phase == Phase::kFollowing && !state.repair_all) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the mirror has not copied or repaired all items yet: see `mirror status`");
}

// A failure of the target's stream is no gap in the source's.
absl::Status AsNoGap(const absl::Status& status) {
  if (!absl::IsDataLoss(status)) return status;
  return absl::FailedPreconditionError(absl::StrCat("at the target: ", status.message()));
}

// The steps of Finish while it holds the lease. The session keeps refreshing meanwhile.
class Finisher {
 public:
  Finisher(const Setup& setup, const FinishOptions& options, Lease& lease, Session& session)
      : setup_(setup), options_(options), lease_(lease), session_(session) {}

  // Returns the positions of the way back.
  absl::StatusOr<Checkpoint> Run() {
    // A stream that was closed earlier has missed the writes since then.
    const bool provable = !session_.described().source.stream_view.empty() &&
                          (options_.close_stream || options_.set_read_only);
    absl::Status status = AwaitQuiet();
    if (status.ok()) status = Compare(provable);
    if (!status.ok()) return status;
    absl::StatusOr<Checkpoint> way_back = OpenWayBack();
    if (!way_back.ok()) return way_back;
    if (options_.close_stream) status = CloseStream();
    if (status.ok()) status = CatchUp();
    if (status.ok()) status = CheckQuiet();
    if (status.ok()) status = AsNoGap(CompareWatched());
    if (status.ok()) status = CheckTables();
    return status.ok() ? way_back : status;
  }

 private:
  absl::Status CatchUp() {
    const Clock::time_point now = Clock::now();
    const int64_t now_ms = setup_.to->timing().now_ms();
    absl::Status status = session_.Await([&] {
      const Follower::Progress progress = session_.progress();
      return progress.ended ||
             (options_.set_read_only ? progress.drained > now : progress.current_ms > now_ms);
    });
    if (!status.ok()) return status;
    // With live writers new doubts may never end.
    return session_.Await([&] { return session_.IsSettled() || !CheckQuiet().ok(); });
  }

  absl::Status AwaitQuiet() {
    writes_ = session_.progress().writes;
    absl::Status status = CatchUp();
    writes_ = session_.progress().writes;
    if (status.ok() && !options_.set_read_only)
      status = session_.sides().source().Pause(kQuietTime);
    if (status.ok()) status = CatchUp();
    if (status.ok()) status = CheckQuiet();
    return status.ok() ? CheckTables() : status;
  }

  absl::Status CheckQuiet() {
    if (session_.progress().writes == writes_) return absl::OkStatus();
    return absl::FailedPreconditionError(session_.sides().source().Shown() +
                                         " still takes writes: stop its writers first");
  }

  absl::Status CheckTables() {
    const absl::StatusOr<Described> now = session_.sides().Check();
    if (!now.ok()) return now.status();
    if (!now->Difference().empty()) return absl::FailedPreconditionError(now->Difference());
    if (now->source.stream_label() != session_.described().source.stream_label()) {
      return absl::DataLossError("the stream was replaced");
    }
    const Refusals refused = session_.copier().refused();
    if (refused.empty()) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        "the target refuses the item ", refused.begin()->first, ": ", refused.begin()->second));
  }

  // `provable`: the source's stream will prove its end.
  absl::Status Compare(bool provable) {
    const State state = lease_.state();
    if (provable && state.verified() && options_.trust_target) {
      setup_.note("not comparing: this relies on the last `mirror verify`, and on --trust-target");
      return absl::OkStatus();
    }
    if (provable && state.verified()) {
      watch_ = state.target_watch;
      absl::Status status =
          watch_.stream.empty() ? absl::DataLossError("it was not watched") : CompareWatched();
      if (!absl::IsDataLoss(status)) return status;
      setup_.note(absl::StrCat("cannot tell what was written to the target since `mirror verify`: ",
                               status.message(), ". --trust-target would skip the comparison"));
    }
    const auto watch = WatchTarget(setup_, session_.sides().target(), session_.described());
    if (!watch.ok()) return watch.status();
    watch_ = *watch;
    setup_.note("comparing all items");
    const absl::Status status =
        CheckEqual(session_.copier().comparer().CompareAll(WatchersFor(true)));
    return status.ok() ? AsNoGap(CompareWatched()) : status;
  }

  // Compares the items that were written to the target since the last comparison, if it is watched.
  absl::Status CompareWatched() {
    if (watch_.stream.empty()) return absl::OkStatus();
    return CheckEqual(CompareWritten(session_.sides().target(), session_.copier().comparer(),
                                     WatchersFor(false), true, watch_));
  }

  Comparer::Watchers WatchersFor(bool all_items) {
    const auto catch_up = [this]() -> absl::StatusOr<bool> {
      const absl::Status status = CatchUp();
      return status.ok() ? absl::StatusOr<bool>(true) : status;
    };
    const auto progress = [this, all_items](uint64_t done) {
      if (all_items) setup_.comparing(done, 2 * session_.described().source.items);
      return CheckQuiet();
    };
    return {catch_up, progress};
  }

  // A difference voids the verification, so that no later try can rely on it.
  absl::Status CheckEqual(const absl::StatusOr<Verdict>& verdict) {
    if (!verdict.ok()) return verdict.status();
    const uint64_t count = verdict->differing + verdict->changing;
    if (count == 0 || !CheckQuiet().ok()) return CheckQuiet();
    const auto forget = [](State& state) { return ++state.epoch, absl::OkStatus(); };
    const absl::Status saved = StateItem(FirstTarget(setup_)).Change(forget).status();
    if (!saved.ok()) return saved;
    return absl::FailedPreconditionError(
        absl::StrCat(count,
                     " of the items differ: stop any other writer of the target. "
                     "`mirror verify --repair` names and mends them"));
  }

  // Handlers of DynamoDB begin at a stream's start, so they get one without the mirror's writes.
  absl::StatusOr<Checkpoint> OpenWayBack() {
    const Table& target = session_.sides().target();
    const Described& described = session_.described();
    const std::string own = lease_.state().own_stream;
    if (!described.target.IsFastpaths() && !own.empty() && described.target.stream_label() == own) {
      if (absl::Status closed = SetStream(target, "").status(); !closed.ok()) return closed;
    }
    const auto opened = SetStream(target, StreamViewLike(described.source));
    if (!opened.ok()) return opened.status();
    const absl::StatusOr<Bookmark> end = BookmarkOf(target, *opened);
    if (!end.ok()) return AsNoGap(end.status());
    return Checkpoint{.phase = Phase::kFinished,
                      .stream = end->stream,
                      .positions = end->positions,
                      .positions_ms = end->made_ms,
                      .ttls = described.ttls(),
                      .began_ms = end->made_ms};
  }

  absl::Status CloseStream() {
    absl::Status status = CatchUp();
    if (status.ok()) status = CheckQuiet();
    if (status.ok()) status = SetStream(session_.sides().source(), "").status();
    if (!status.ok()) return status;
    setup_.note("closed the stream of " + session_.sides().source().Shown());
    return session_.Await([&] { return session_.progress().ended; });
  }

  const Setup& setup_;
  const FinishOptions& options_;
  Lease& lease_;
  Session& session_;
  uint64_t writes_ = 0;
  Bookmark watch_;  // The target's writes before it were compared.
};

// The state says so first, so that a reversal undoes it whatever happens next.
absl::Status MakeReadOnly(const Setup& setup, const SetReadOnly& set_read_only, const Table& source,
                          const State& known) {
  const auto note = [&](State& state) {
    if (state.reversals != known.reversals)
      return absl::FailedPreconditionError("the mirror was reversed");
    state.made_read_only = true;
    return absl::OkStatus();
  };
  absl::Status status = StateItem(FirstTarget(setup)).Change(note).status();
  if (status.ok()) status = set_read_only(source.name, known.source_id(), true);
  if (!status.ok()) return status;
  setup.note(absl::StrCat(source.Shown(), " is read-only until `mirror reverse`, or `table update ",
                          source.name, " --read-only off`"));
  return absl::OkStatus();
}

// `is_new`: the stream was opened for this watch.
absl::Status SaveSourceWatch(const Setup& setup, const State& known, Bookmark watch, bool is_new) {
  // All records of a new stream are late writes, so the watch begins at its shards' first numbers.
  if (is_new) {
    for (auto& [shard, position] : watch.positions) position.iterator.clear();
  }
  const auto save = [&](State& state) {
    if (state.reversals != known.reversals) {
      return absl::FailedPreconditionError("the mirror was reversed");
    }
    ++state.epoch;
    state.source_watch = state.IfItFits(watch);
    state.copied_ms = is_new ? 0 : watch.made_ms;
    state.late_keys.clear();
    if (is_new) state.own_stream = watch.stream;
    return absl::OkStatus();
  };
  return StateItem(FirstTarget(setup)).Change(save).status();
}

// A closed stream would hide a writer that wakes later. The mirror is finished even if this fails.
void ReopenSourceStream(const Setup& setup, const Table& source, const State& known,
                        const std::string& view) {
  const absl::StatusOr<Description> opened = SetStream(source, view);
  const absl::StatusOr<Bookmark> watch =
      opened.ok() ? BookmarkOf(source, *opened) : opened.status();
  const absl::Status status =
      watch.ok() ? SaveSourceWatch(setup, known, *watch, true) : watch.status();
  setup.note(status.ok() ? "opened a new stream on " + source.Shown() + ", to notice later writes"
                         : absl::StrCat("cannot watch for later writes: ", status.message()));
}

// Another command has finished the mirror, perhaps long ago and with other options.
absl::Status FinishAgain(const Setup& setup, const FinishOptions& options, const Table& source,
                         const State& known) {
  const absl::StatusOr<State> state = StateItem(FirstTarget(setup)).Read();
  if (!state.ok()) return state.status();
  if (state->reversals != known.reversals) {
    return absl::FailedPreconditionError("the mirror was reversed");
  }
  absl::Status status;
  if (options.set_read_only) status = MakeReadOnly(setup, options.set_read_only, source, known);
  const absl::StatusOr<Description> described = status.ok() ? Describe(source) : status;
  if (!described.ok()) return described.status();
  // If the tables are equal, no write before this bookmark is lost.
  const absl::StatusOr<Bookmark> watch = BookmarkOf(source, *described);
  status = ConfirmFinished(setup);
  if (status.ok() && watch.ok()) status = SaveSourceWatch(setup, known, *watch, false);
  if (!status.ok() || !options.close_stream || described->stream_arn.empty()) return status;
  status = SetStream(source, "").status();
  if (status.ok()) ReopenSourceStream(setup, source, known, StreamViewLike(*described));
  return status;
}

absl::Status FinishAsHolder(const Setup& setup, const FinishOptions& options, const Table& source,
                            Lease& lease) {
  Session session(setup, lease, {.finishing = true, .patience = setup.patience});
  absl::Status status = CheckCanFinish(lease.state());
  if (status.ok()) status = session.Start();
  if (status.ok() && options.set_read_only) {
    status = MakeReadOnly(setup, options.set_read_only, source, lease.state());
  }
  const absl::StatusOr<Checkpoint> way_back =
      status.ok() ? Finisher(setup, options, lease, session).Run() : status;
  status =
      way_back.ok() ? session.End(absl::OkStatus(), *way_back) : session.End(way_back.status());
  if (status.ok() && options.close_stream) {
    ReopenSourceStream(setup, source, lease.state(), StreamViewLike(session.described().source));
  }
  if (status.ok() && !options.set_read_only) {
    setup.note(
        source.Shown() +
        " stays writable. A later write to it is not copied, but `mirror status` reports it");
  }
  if (!absl::IsDataLoss(status)) return status;
  return absl::DataLossError(
      absl::StrCat(status.message(), ", so `mirror run` has to repair all items first"));
}

// After a reversal, the stream cannot tell late writes from the mirror's own.
absl::Status NoteLateWrites(const Setup& setup, State state) {
  absl::Status looked = FindLateWrites(setup, state);
  if (absl::IsCancelled(looked)) return looked;
  if (!looked.ok()) {
    setup.note(absl::StrCat("cannot tell whether the old source was written after `finish`: ",
                            looked.message(), ". `mirror verify` will show differences"));
  }
  if (!state.late_keys.empty()) {
    setup.note(
        "the old source was written after `finish`, and `mirror run` may overwrite those items: "
        "see `mirror status` first");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status Finish(const Setup& setup, const FinishOptions& options) {
  const Table home = FirstTarget(setup);
  const absl::StatusOr<State> state = StateItem(home).Read();
  if (!state.ok()) return state.status();
  const Sides sides(setup, *state, home.patience);
  const absl::StatusOr<Described> described = sides.Check();
  if (!described.ok()) return described.status();
  if (state->checkpoint.phase != Phase::kFinished) {
    if (absl::Status ready = CheckCanFinish(*state); !ready.ok()) return ready;
  }
  if (options.set_read_only && !described->source.IsFastpaths()) {
    return absl::FailedPreconditionError("--read-only needs a source in Fastpath");
  }
  Lease lease(home, setup.process);
  bool told = false;
  const absl::StatusOr<bool> acquired = lease.Acquire(*state, true, [&](const State&) {
    if (!std::exchange(told, true)) setup.note("waiting for the lease");
  });
  if (!acquired.ok()) return acquired.status();
  return *acquired ? FinishAsHolder(setup, options, sides.source(), lease)
                   : FinishAgain(setup, options, sides.source(), *state);
}

absl::Status Reverse(const Setup& setup, const SetReadOnly& set_read_only) {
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
  if (status.ok()) status = NoteLateWrites(setup, *known);
  if (status.ok() && known->made_read_only) {
    status = set_read_only(known->reversed() ? setup.to_table : setup.from_table,
                           known->source_id(), false);
  }
  if (!status.ok()) return status;
  const auto turn = [&](State& state) {
    if (absl::Status finished = check(state); !finished.ok()) return finished;
    ++state.reversals;
    ++state.epoch;
    state.made_read_only = false;
    state.source_watch = {};
    state.differing = 0;
    state.to_repair.clear();
    state.repair_all = false;
    state.checkpoint.phase = Phase::kFollowing;
    state.pulse = {.current_ms = state.checkpoint.positions_ms};
    if (state.checkpoint.stream.empty()) state.NoteGap("the copy was made without a stream");
    return absl::OkStatus();
  };
  return item.Change(turn).status();
}

}  // namespace fastpath::client::mirror
