#include "tests/sim/regions/verdict.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"

namespace fastpath::sim {
namespace {

// One key's writes of one round.
class KeyRound {
 public:
  KeyRound(const Ledger& ledger, const Ending& ending)
      : ledger_(ledger), ending_(ending), start_(DecodeShown(ending.key, ending.before)) {
    for (const Written* write : ledger.Of(ending.key)) {
      if (write->round != ledger.round() || !write->possible()) continue;
      writes_.push_back(write);
      if (write->certain() && write->competes()) bar_ = std::max(bar_, write->earliest);
    }
  }

  std::string FaultOfAbsence() const {
    if (Any([this](const Written& write) { return MayWin(write) && Ends(write.change); }))
      return "";
    if (start_) return StartMayWin() && Passed(start_->expires_s) ? "" : "the item is lost";
    return Any(&Written::certain) ? "a write is lost" : "";
  }

  std::string FaultOfPresence(const Shown& shown) const {
    if (!MayShow(shown.writer)) return "the item's write has lost to a later one";
    if (shown.expires_s != 0 && shown.expires_s < ending_.earliest_s) return "the item has expired";
    const Written* put = InRound(shown.put);
    if (put == nullptr && !KeepsStart(shown) && (shown.put != 0 || !MayHaveBeenAbsent())) {
      return "the item builds on one that was replaced";
    }
    for (PlaceId place = 0; place < kPlacesLimit; ++place) {
      const int count = shown.counts.by_place[place];
      const int least = LeastCount(shown, put, place);
      const int most = MostCount(shown, put, place);
      if (count >= least && count <= most) continue;
      return absl::StrCat("the counter has ", count, " increments of place ", place, " instead of ",
                          least, " to ", most);
    }
    return "";
  }

 private:
  using Test = std::function<bool(const Written&)>;

  int Count(const Test& test) const {
    return static_cast<int>(
        std::ranges::count_if(writes_, [&](const Written* write) { return test(*write); }));
  }
  bool Any(const Test& test) const { return Count(test) > 0; }
  const Written* InRound(WriteNumber number) const {
    const Written* write = ledger_.Find(ending_.key, number);
    return write != nullptr && write->round == ledger_.round() ? write : nullptr;
  }

  bool Passed(int64_t expires_s) const { return expires_s != 0 && expires_s <= ending_.latest_s; }
  bool Ends(const Change& change) const {
    return change.kind == Change::kDelete || Passed(change.expires_s);
  }
  bool MayHaveEnded() const {
    return (start_ && Passed(start_->expires_s)) ||
           Any([this](const Written& write) { return Ends(write.change); });
  }
  bool MayHaveBeenAbsent() const { return !start_ || MayHaveEnded(); }
  static bool Creates(const Written& write) { return write.certain() && write.before == ""; }
  bool StartMayWin() const { return bar_ == 0 && !Any(Creates); }
  bool MayWin(const Written& write) const {
    return write.competes() && write.latest >= bar_ && !Any([&](const Written& next) {
             return Creates(next) && next.copy == write.copy && next.earliest > write.latest;
           });
  }
  bool KeepsStart(const Shown& shown) const { return start_ && start_->put == shown.put; }

  bool MayShow(WriteNumber writer) const {
    if (start_ && start_->writer == writer && StartMayWin()) return true;
    if (writer != 0) return InRound(writer) != nullptr && MayWin(*InRound(writer));
    // An increment has created the item, one stamp above the end of the previous one.
    const auto ends_last = [this](const Written& write) {
      return Ends(write.change) && write.latest >= bar_ - 1;
    };
    return (bar_ == 0 ? MayHaveBeenAbsent() : Any(ends_last)) &&
           Any([](const Written& write) { return !write.competes() && write.may_create(); });
  }

  // `put` is the item's put, if it belongs to this round. It has seen no increment with a later
  // stamp.
  int LeastCount(const Shown& shown, const Written* put, PlaceId place) const {
    const bool ended = MayHaveEnded();
    const bool kept = KeepsStart(shown) && (shown.put != 0 || !ended);
    const int start = kept ? start_->counts.by_place[place] : 0;
    if (ended) return start;
    return start + Count([&](const Written& write) {
             return write.change.increments() && write.copy.place == place && write.certain() &&
                    (put == nullptr || write.earliest > put->latest);
           });
  }

  // The put has seen at least the earlier increments of its own region.
  int MostCount(const Shown& shown, const Written* put, PlaceId place) const {
    const int start = KeepsStart(shown) ? start_->counts.by_place[place] : 0;
    return start + Count([&](const Written& write) {
             return write.change.increments() && write.copy.place == place &&
                    !(put != nullptr && put->copy == write.copy && write.latest < put->earliest);
           });
  }

  const Ledger& ledger_;
  const Ending& ending_;
  const std::optional<Shown> start_;
  std::vector<const Written*> writes_;  // Not the refused ones.
  uint64_t bar_ = 0;                    // The winner's stamp is at least this. 0: none need win.
};

// An edit keeps the rest of the item that it found. Later increments may have come on top.
std::string FaultOfEdit(const Written& edit, const Shown& shown) {
  if (!edit.before.has_value()) return "";
  Shown found = DecodeShown(edit.change.key, *edit.before).value_or(Shown());
  if (found.put != shown.put) return "the item mixes two writes";
  found.counts.by_place[edit.copy.place] += edit.change.counts ? 1 : 0;
  const bool kept =
      std::ranges::equal(found.counts.by_place, shown.counts.by_place, std::less_equal());
  return kept ? "" : "the counter is below the value that its edit left";
}

}  // namespace

std::string FaultOfItem(const Ledger& ledger, const std::string& key, const std::string& item) {
  const std::optional<Shown> shown = DecodeShown(key, item);
  if (!shown.has_value()) return "no write makes such an item";
  if (shown->counts.base != BaseOfPut(shown->put)) return "the counter lacks the value of its put";
  if (shown->writer == 0) {
    const bool only_counts = shown->put == 0 && shown->expires_s == 0 && shown->counts != Counts();
    return only_counts ? "" : "no increment makes such an item";
  }
  const Written* writer = ledger.Find(key, shown->writer);
  if (writer == nullptr || !writer->change.names_itself()) return "nobody has written the item";
  if (shown->expires_s != writer->change.expires_s) return "the item has another write's expiry";
  if (writer->change.kind == Change::kPut) {
    return shown->put == shown->writer ? "" : "the item mixes two writes";
  }
  const Written* put = ledger.Find(key, shown->put);
  if (shown->put != 0 && (put == nullptr || put->change.kind != Change::kPut)) {
    return "nobody has put the item";
  }
  return FaultOfEdit(*writer, *shown);
}

std::string FaultOfEnding(const Ledger& ledger, const Ending& ending) {
  const KeyRound round(ledger, ending);
  if (ending.after.empty()) return round.FaultOfAbsence();
  const std::string fault = FaultOfItem(ledger, ending.key, ending.after);
  return fault.empty() ? round.FaultOfPresence(*DecodeShown(ending.key, ending.after)) : fault;
}

}  // namespace fastpath::sim
