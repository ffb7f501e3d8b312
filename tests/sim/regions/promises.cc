#include "tests/sim/regions/promises.h"

#include <algorithm>
#include <vector>

namespace fastpath::sim {
namespace {

// One key's round, as its users saw it. An absent item counts as an empty one.
struct UsersView {
  const Ending& ending;
  Shown before;
  Shown after;
  std::vector<Written> writes;  // Not the refused ones.

  bool Any(auto test) const { return std::ranges::any_of(writes, test); }
  bool Expired(int64_t expires_s) const { return expires_s != 0 && expires_s <= ending.latest_s; }
  bool MayHaveGone() const {
    return Expired(before.expires_s) || Any([this](const Written& write) {
             return write.change.kind == Change::kDelete || Expired(write.change.expires_s);
           });
  }
};

bool OnlyADeletionOrExpiryRemoves(const UsersView& view) {
  const bool existed = !view.ending.before.empty() || view.Any(&Written::certain);
  return !existed || view.MayHaveGone() || !view.ending.after.empty();
}

bool OnlyAWriteRevives(const UsersView& view) {
  return view.after.writer == 0 || view.after.writer == view.before.writer ||
         view.Any([&](const Written& write) { return write.number == view.after.writer; });
}

bool AWriteBeatsThoseItSaw(const UsersView& view) {
  return view.after.writer == 0 || !view.Any([&](const Written& write) {
    const auto found = DecodeShown(view.ending.key, write.before.value_or(""));
    return write.certain() && write.change.kind != Change::kIncrement && found &&
           found->writer == view.after.writer;
  });
}

bool AnIncrementOverwritesNothing(const UsersView& view) {
  if (view.MayHaveGone()) return true;
  const bool changed =
      view.Any([](const Written& write) { return write.certain() && write.change.names_itself(); });
  if (changed && view.after.writer == view.before.writer) return false;
  return view.after.writer != 0 || view.before.writer == 0;
}

// A put that found no item has seen no increment, so it cancels none.
bool IncrementsAddUp(const UsersView& view) {
  const bool may_lose = view.MayHaveGone() || view.Any([](const Written& write) {
    return write.change.kind == Change::kPut && write.before != "";
  });
  Counts least = view.before.counts;
  Counts most = least;
  for (const Written& write : view.writes) {
    if (!write.change.increments()) continue;
    ++most.by_place[write.copy.place];
    if (write.certain()) ++least.by_place[write.copy.place];
  }
  for (PlaceId place = 0; place < kPlacesLimit; ++place) {
    const int count = view.after.counts.by_place[place];
    if (count > most.by_place[place] || (!may_lose && count < least.by_place[place])) return false;
  }
  return true;
}

}  // namespace

std::string BrokenPromise(const Ledger& ledger, const Ending& ending) {
  UsersView view{.ending = ending,
                 .before = DecodeShown(ending.key, ending.before).value_or(Shown()),
                 .after = DecodeShown(ending.key, ending.after).value_or(Shown())};
  for (const Written* write : ledger.Of(ending.key)) {
    if (write->round == ledger.round() && write->possible()) view.writes.push_back(*write);
  }
  if (!OnlyADeletionOrExpiryRemoves(view)) return "only a deletion or an expiry removes an item";
  if (!OnlyAWriteRevives(view)) return "an older write cannot revive an item";
  if (!AWriteBeatsThoseItSaw(view)) return "a write beats the writes that its region had seen";
  if (!AnIncrementOverwritesNothing(view)) return "an increment overwrites no change";
  return IncrementsAddUp(view) ? "" : "increments add up";
}

}  // namespace fastpath::sim
