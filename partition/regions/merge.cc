#include "partition/regions/merge.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <utility>
#include <vector>

#include "partition/model/codec.h"

namespace fastpath::partition::regions {
namespace {

// Returns the element of a sorted list that has the key. Inserts it if there is none.
template <typename T, typename Key>
T& PlaceOf(std::vector<T>& list, Key T::*member, const Key& key) {
  auto found = std::ranges::lower_bound(list, key, {}, member);
  if (found == list.end() || (*found).*member != key) {
    found = list.emplace(found);
    (*found).*member = key;
  }
  return *found;
}

void TakeBase(Counter& counter, std::string_view item) {
  const std::string_view value = item.empty() ? item : model::FindEncoded(item, counter.name);
  const std::optional<Amount> count = AmountOfValue(value, kStoredCountDigits);
  counter.base = count.value_or(0);
  counter.kind = count.has_value() ? Counter::Base::kCount
                 : value.empty()   ? Counter::Base::kAbsent
                                   : Counter::Base::kOther;
}

// Each share of an absent item belongs to an earlier life. So do the shares of forgotten
// tombstones, which other regions may still have; they are below the floor.
void BeginLife(Clock& clock, uint64_t floor) {
  clock.born = std::max(clock.born, floor);
  for (const Counter& counter : clock.counters) {
    for (const Share& share : counter.shares) clock.born = std::max(clock.born, share.first);
  }
  clock.counters.clear();
}

// An item that only increments have created takes the lowest stamp that beats every deletion that
// its region knows or has forgotten. So it loses to the writes that are still on their way.
WriteId WinningId(const Clock& clock, const LocalWrite& write) {
  if (!write.may_yield || !write.before.empty() || !write.increments.only) return write.id;
  return {std::max(clock.winner.stamp, write.floor) + 1, write.id.region};
}

// The write that wins keeps its values, and the shares that it has seen.
void Win(Clock& clock, const LocalWrite& write) {
  if (clock.winner.stamp != 0) {
    PlaceOf(clock.seen, &WriteId::region, clock.winner.region) = clock.winner;
  }
  std::erase_if(clock.seen, [&](WriteId seen) { return seen.region == write.id.region; });
  clock.winner = WinningId(clock, write);
  clock.expired = false;
  for (Counter& counter : clock.counters) {
    TakeBase(counter, write.after);
    for (Share& share : counter.shares) {
      share.seen_last = share.last;
      share.seen_total = share.total;
    }
  }
}

bool Beats(const Clock& a, const Clock& b) {
  return std::pair(a.winner, a.expired) > std::pair(b.winner, b.expired);
}

bool HasSeen(const Clock& clock, WriteId write) {
  return clock.winner.region == write.region || std::ranges::any_of(clock.seen, [&](WriteId seen) {
           return seen.region == write.region && seen.stamp >= write.stamp;
         });
}

// The local state has lost. An expired item, or a deletion that lost to another, is no loss.
bool IsConflict(const State& local, const State& winner) {
  if (local.clock.winner.stamp == 0 || local.clock.expired) return false;
  if (HasSeen(winner.clock, local.clock.winner)) return false;
  // The winner's region may have forgotten a tombstone, but then `born` is above it.
  return !local.item.empty() ||
         (!winner.item.empty() && local.clock.winner.stamp > winner.clock.born);
}

// Gives the winner each region's later share.
void AddShares(State& winner, const Counter& other) {
  Counter& counter = PlaceOf(winner.clock.counters, &Counter::name, other.name);
  if (counter.shares.empty()) TakeBase(counter, winner.item);
  for (const Share& theirs : other.shares) {
    Share& share = PlaceOf(counter.shares, &Share::region, theirs.region);
    if (theirs.last <= share.last) continue;
    if (theirs.first != share.first) share = {.region = theirs.region, .first = theirs.first};
    share.last = theirs.last;
    share.total = theirs.total;
  }
}

// The encoded value that the item shows; empty if it has none. Requires a base that is not kOther.
std::string SumOf(const Counter& counter) {
  Amount sum = counter.base;
  bool present = counter.kind == Counter::Base::kCount;
  for (const Share& share : counter.shares) {
    sum += share.total - share.seen_total;
    present = present || share.last != share.seen_last;
  }
  return present ? ValueOfAmount(sum) : "";
}

void ShowSums(State& state) {
  std::vector<model::Item::Change> changes;
  for (const Counter& counter : state.clock.counters) {
    if (counter.kind == Counter::Base::kOther) continue;
    const std::string sum = SumOf(counter);
    if (sum == model::FindEncoded(state.item, counter.name)) continue;
    changes.emplace_back(counter.name, std::nullopt);
    if (!sum.empty()) changes.back().second = *model::DecodeValue(sum);
  }
  if (changes.empty()) return;
  absl::StatusOr<model::Item> item = model::DecodeItem(state.item);
  assert(item.ok());
  item->Apply(std::move(changes));
  state.item = model::EncodeItem(*item);
}

void Increment(Clock& clock, const LocalWrite& write, const Increments::One& increment) {
  Counter& counter = PlaceOf(clock.counters, &Counter::name, increment.name);
  if (counter.shares.empty()) TakeBase(counter, write.before);
  Share& share = PlaceOf(counter.shares, &Share::region, write.id.region);
  if (share.first == 0) share.first = write.id.stamp;
  share.last = write.id.stamp;
  share.total += increment.amount;
}

// The item has expired while a transaction held it. The increments belong to that item, and create
// none: its expiry would win once more, against an item that another region has begun since.
Clock IncrementedTooLate(Clock clock, const LocalWrite& write) {
  if (clock.winner.stamp == 0) clock.winner = {1, write.id.region};  // Its tombstone has gone.
  for (const Increments::One& one : write.increments.list) Increment(clock, write, one);
  return Expired(std::move(clock));
}

}  // namespace

Clock Expired(Clock clock) {
  clock.expired = true;
  for (Counter& counter : clock.counters) TakeBase(counter, "");
  return clock;
}

Clock Written(Clock clock, const LocalWrite& write) {
  if (write.may_yield && write.expired && write.before.empty() && write.increments.only) {
    return IncrementedTooLate(std::move(clock), write);
  }
  if (write.before.empty() && !write.after.empty()) BeginLife(clock, write.floor);
  for (const Increments::One& increment : write.increments.list) Increment(clock, write, increment);
  if (write.before.empty() || !write.increments.only) Win(clock, write);
  return clock;
}

Merged Merge(const State& local, const State& remote) {
  const bool replaced = Beats(remote.clock, local.clock);
  const Clock& loser = replaced ? local.clock : remote.clock;
  Merged merged{.state = replaced ? remote : local};
  Clock& clock = merged.state.clock;
  clock.born = std::max(clock.born, loser.born);
  for (const Counter& counter : loser.counters) AddShares(merged.state, counter);
  for (Counter& counter : clock.counters) {
    std::erase_if(counter.shares, [&](const Share& share) { return share.first <= clock.born; });
  }
  if (!merged.state.item.empty()) ShowSums(merged.state);
  std::erase_if(clock.counters, [](const Counter& counter) { return counter.shares.empty(); });
  merged.changed = merged.state != local;
  merged.conflict = replaced && IsConflict(local, remote);
  return merged;
}

}  // namespace fastpath::partition::regions
