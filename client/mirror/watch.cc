#include "client/mirror/watch.h"

#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/mirror/replay.h"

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
                                       Bookmark& bookmark) {
  for (int replays = 0; replays < kReplaysLimit; ++replays) {
    const absl::StatusOr<Description> described = Describe(target);
    if (!described.ok()) return described.status();
    absl::StatusOr<Replayed> replayed;
    const auto feed = [&](TakeKeys take) {
      replayed = Replay(target, *described, bookmark, {}, take);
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

absl::Status FindLateWrites(const Setup& setup, State& state) {
  if (state.source_watch.stream.empty()) return absl::OkStatus();
  std::set<Key> written;
  const absl::StatusOr<Replayed> replayed = ReplaySource(setup, state, written);
  if (written.empty() && !replayed.ok()) return replayed.status();
  const uint64_t epoch = state.epoch;
  const auto save = [&](State& now) {
    // After a reversal, the records may be those of the mirror's own writes.
    const bool same = now.epoch == epoch;
    if (same && written.empty()) now.source_watch = replayed->next;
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
