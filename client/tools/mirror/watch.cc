#include "client/tools/mirror/watch.h"

#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/tools/mirror/replay.h"
#include "client/tools/mirror/report.h"

namespace fastpath::client::mirror {
namespace {

constexpr int kReplaysLimit = 100;
constexpr std::chrono::minutes kLateSearchLimit{10};

// False: the mirror's item has no room for the key.
bool AddLateKey(const Key& key, std::set<Key>& keys) {
  size_t bytes = key.size();
  for (const Key& other : keys) bytes += other.size();
  if (keys.size() == kSavedKeysLimit || bytes > kSavedKeysLimitBytes) return false;
  keys.insert(key);
  return true;
}

absl::StatusOr<Replayed> ReplaySource(const Setup& setup, const State& state,
                                      std::set<Key>& written) {
  const Sides sides(setup, state, FirstTarget(setup).patience);
  const absl::StatusOr<Described> described = sides.Check();
  if (!described.ok()) return described.status();
  const bool is_fastpaths = described->source.IsFastpaths();
  const Timing& timing = setup.to->timing();
  if (!is_fastpaths && timing.now_ms() - state.source_watch.made_ms > kPositionsLast_ms) {
    return absl::DataLossError("nothing has read the stream for 23 hours");
  }
  std::mutex mutex;
  const auto take = [&](const std::vector<Key>& keys) {
    const std::lock_guard lock(mutex);
    for (const Key& key : keys) {
      if (!AddLateKey(key, written)) return absl::ResourceExhaustedError("too many keys");
    }
    return absl::OkStatus();
  };
  // A record's time is rounded down to a second. Fastpath's iterators never lead to older records.
  const int64_t since_ms = is_fastpaths ? 0 : state.copied_ms / 1000 * 1000;
  return Replay(sides.source(), described->source, state.source_watch,
                {since_ms, timing.Of(kLateSearchLimit)}, take);
}

using LookAtTarget = absl::FunctionRef<absl::StatusOr<Verdict>(Bookmark&, RecordCounts*)>;

// The bookmark stays before a difference, so that Finish meets it too.
void AdvanceTargetWatch(const Sides& sides, const State& known, LookAtTarget look) {
  Bookmark watch = known.target_watch;
  const absl::StatusOr<Verdict> verdict = look(watch, nullptr);
  if (absl::IsCancelled(verdict.status())) return;
  if (!verdict.ok()) watch.made_ms = 0;
  const auto save = [&](State& state) {
    if (state.holder != known.holder || state.target_watch.made_ms != known.target_watch.made_ms) {
      return absl::AbortedError("the mirror has changed");
    }
    state.differing = verdict.ok() ? verdict->differing : 0;
    if (state.differing == 0) state.target_watch = state.IfItFits(watch);
    return absl::OkStatus();
  };
  StateItem(sides.first_target()).Change(save).IgnoreError();
}

// After a failure the watch begins anew, and the state says that it has missed some time.
void AdvanceLateWatch(const Sides& sides, const State& known, OwnWrites& own, LookAtTarget look) {
  const Table& target = sides.target();
  Bookmark watch = known.late_watch;
  const Clock::time_point began = Clock::now();
  RecordCounts records;
  const bool usable = target.dynamo->timing().now_ms() - watch.made_ms <= kPositionsLast_ms;
  const absl::StatusOr<Verdict> verdict =
      usable ? look(watch, &records) : absl::DataLossError(kOldWatch);
  if (absl::IsCancelled(verdict.status())) return;
  if (!verdict.ok()) {
    const absl::StatusOr<Description> described = Describe(target);
    watch = described.ok() ? BookmarkOf(target, *described).value_or(Bookmark()) : Bookmark();
    own.ForgetAll();
  }
  const std::string unexplained = verdict.ok() ? own.Explain(records, began) : "";
  const auto save = [&](State& state) {
    if (state.holder != known.holder || state.late_watch.made_ms != known.late_watch.made_ms) {
      return absl::AbortedError("the mirror has changed");
    }
    state.late_watch = state.IfItFits(watch);
    if (!verdict.ok() && !known.late_watch.stream.empty()) {
      state.unwatched = absl::StrCat(kLostWatch, verdict.status().message());
    } else if (!verdict.ok() && state.unwatched.empty()) {
      state.unwatched = std::string(verdict.status().message());
    } else if (!unexplained.empty() && !state.unwatched.starts_with(kLostWatch)) {
      state.unwatched = unexplained;
    }
    if (!verdict.ok() || verdict->differing == 0) return absl::OkStatus();
    ++state.epoch;
    for (const auto& [key, suspect] : verdict->examples) AddLateKey(key, state.late_keys);
    return absl::OkStatus();
  };
  StateItem(sides.first_target()).Change(save).IgnoreError();
}

}  // namespace

std::string StreamViewLike(const Description& source) {
  return source.stream_view.empty() ? "NEW_AND_OLD_IMAGES" : source.stream_view;
}

absl::StatusOr<Bookmark> WatchTarget(const Setup& setup, const Table& target,
                                     const Described& described) {
  if (!described.target.IsFastpaths()) return Bookmark();
  const absl::StatusOr<Description> opened = SetStream(target, StreamViewLike(described.source));
  if (opened.ok() && described.target.stream_view.empty()) {
    setup.note(absl::StrCat(
        "opened a stream (", opened->stream_view, ") on ", target.Shown(),
        ", to notice other writers. It also records the mirror's writes, so start its handlers "
        "after `finish`, with --from-newest or at LATEST"));
  }
  absl::StatusOr<Bookmark> bookmark = opened.ok() ? BookmarkOf(target, *opened) : opened.status();
  const absl::Status& status = bookmark.status();
  if (status.ok() || absl::IsCancelled(status) || absl::IsUnavailable(status)) return bookmark;
  setup.note(absl::StrCat("cannot watch the target for other writers: ", status.message()));
  return Bookmark();
}

absl::StatusOr<Verdict> CompareWritten(const Table& target, const Comparer& comparer,
                                       const Comparer::Watchers& watchers, bool to_the_end,
                                       Bookmark& bookmark, RecordCounts* counted) {
  for (int replays = 0; replays < kReplaysLimit; ++replays) {
    const absl::StatusOr<Description> described = Describe(target);
    if (!described.ok()) return described.status();
    absl::StatusOr<Replayed> replayed;
    const auto feed = [&](TakeKeys take) {
      replayed = Replay(target, *described, bookmark, {.counted = counted}, take);
      return replayed.status();
    };
    absl::StatusOr<Verdict> verdict = comparer.CompareKeys(feed, watchers);
    if (!verdict.ok()) return verdict;
    bookmark = replayed->next;
    if (!to_the_end || replayed->proven || verdict->differing + verdict->changing > 0)
      return verdict;
  }
  return absl::FailedPreconditionError(target.Shown() + " keeps changing: stop its other writers");
}

void AdvanceWatches(const Sides& sides, const State& known, Copier& copier,
                    const Comparer::Watchers& watchers) {
  const auto look = [&](Bookmark& watch, RecordCounts* counted) {
    absl::StatusOr<Verdict> verdict =
        CompareWritten(sides.target(), copier.comparer(), watchers, false, watch, counted);
    if (!verdict.ok()) return verdict;
    for (const auto& [key, why] : copier.refused())
      verdict->differing -= verdict->examples.erase(key);
    return verdict;
  };
  if (known.reversals > 0) AdvanceLateWatch(sides, known, copier.own_writes(), look);
  if (known.verified() && known.differing == 0 && known.target_watch.made_ms > 0) {
    AdvanceTargetWatch(sides, known, look);
  }
}

absl::Status FindLateWrites(const Setup& setup, State& state) {
  if (state.source_watch.stream.empty()) return absl::OkStatus();
  std::set<Key> written;
  const absl::StatusOr<Replayed> replayed = ReplaySource(setup, state, written);
  if (written.empty() && !replayed.ok()) return replayed.status();
  const uint64_t epoch = state.epoch;
  const auto save = [&](State& now) {
    // After a reversal, the records may be those of the mirror's own writes.
    const bool same = now.epoch == epoch;
    if (same && replayed.ok()) now.source_watch = replayed->next;
    if (same) {
      for (const Key& key : written) AddLateKey(key, now.late_keys);
    }
    state = now;
    return same ? absl::OkStatus() : absl::AbortedError("the mirror has changed");
  };
  const absl::Status saved = StateItem(FirstTarget(setup)).Change(save).status();
  // A key that may only read the state still gets its answer.
  return absl::IsAborted(saved) || absl::IsPermissionDenied(saved) ? absl::OkStatus() : saved;
}

}  // namespace fastpath::client::mirror
