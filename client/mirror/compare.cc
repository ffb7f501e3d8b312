#include "client/mirror/compare.h"

#include <mutex>
#include <set>
#include <utility>

#include "client/formats/json.h"
#include "client/mirror/writer.h"

namespace fastpath::client::mirror {
namespace {

constexpr int64_t kOldestExpiry_s = int64_t{5} * 365 * 24 * 3600;  // An older time is ignored.
constexpr size_t kSmallItemBytes = 16u << 10;
constexpr size_t kSuspectsLimitBytes = 8u << 20;
constexpr int kFurtherLooks = 3;

std::string SpelledBy(formats::JsonParser& parser, std::string_view item) {
  const absl::StatusOr<model::Item> parsed = parser.ParseItem(item, model::Dialect::kTyped);
  return parsed.ok() ? model::JsonWriter().Item(*parsed, model::Dialect::kTyped).Take()
                     : std::string(item);
}

// Equal items get equal texts. A parsed item can take many times its size, so large ones take
// turns.
std::string Canonical(std::string_view item) {
  if (item.empty()) return "";
  thread_local formats::JsonParser for_small;
  if (item.size() <= kSmallItemBytes) return SpelledBy(for_small, item);
  static std::mutex turn;
  const std::lock_guard lock(turn);
  formats::JsonParser parser;
  return SpelledBy(parser, item);
}

void NoteIfDifferent(const Key& key, std::string_view source, std::string_view target,
                     Suspects& suspects) {
  if (source == target) return;
  const std::string canonical = Canonical(source);
  if (canonical == Canonical(target)) return;
  suspects[key] = {std::hash<std::string>()(canonical), target.empty()   ? "missing"
                                                        : source.empty() ? "extra"
                                                                         : "different"};
}

size_t KeyBytesOf(const Suspects& suspects) {
  size_t bytes = 0;
  for (const auto& [key, suspect] : suspects) bytes += key.size();
  return bytes;
}

void AddDifference(const Key& key, const Suspect& suspect, Verdict& verdict) {
  ++verdict.differing;
  if (verdict.examples.size() < kSavedKeysLimit &&
      KeyBytesOf(verdict.examples) + key.size() <= kSavedKeysLimitBytes) {
    verdict.examples[key] = suspect;
  }
}

}  // namespace

Comparer::Comparer(Reader& source, Reader& target, std::string ttl, std::function<int64_t()> now_ms)
    : source_(source), target_(target), ttl_(std::move(ttl)), now_ms_(std::move(now_ms)) {}

std::string_view Comparer::Live(std::string_view item) const {
  if (ttl_.empty()) return item;
  const int64_t expires_s = Json(Json(item)[ttl_]["N"].Text()).Integer();
  const int64_t now_s = now_ms_() / 1000;
  return expires_s <= now_s && expires_s > now_s - kOldestExpiry_s ? "" : item;
}

// Looks the rows up on the other side, and returns all that differ.
absl::StatusOr<Suspects> Comparer::Check(Rows rows, bool of_source) const {
  std::map<Key, std::string_view> ours;
  for (const Row& row : rows) ours[row.key] = row.item;
  Suspects suspects;
  const absl::Status status = (of_source ? target_ : source_).Get(KeysOf(rows), [&](Rows others) {
    for (const Row& other : others) {
      const std::string_view one = Live(ours.at(other.key)), two = Live(other.item);
      if (of_source) NoteIfDifferent(other.key, one, two, suspects);
      if (!of_source && two.empty()) NoteIfDifferent(other.key, two, one, suspects);
    }
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  return suspects;
}

absl::StatusOr<Suspects> Comparer::CheckSourceRows(Rows rows) const {
  absl::StatusOr<Suspects> suspects = Check(rows, true);
  // If the source's item has expired, the other pass finds the difference.
  if (suspects.ok()) {
    std::erase_if(*suspects,
                  [](const auto& each) { return each.second.how == std::string("extra"); });
  }
  return suspects;
}

absl::StatusOr<Suspects> Comparer::CheckTargetRows(Rows rows) const { return Check(rows, false); }

absl::Status Comparer::Judge(Suspects suspects, const Watchers& watchers, Verdict& verdict) const {
  std::set<Key> changed;
  bool followed = true;
  for (int look = 0; look < kFurtherLooks && followed && !suspects.empty(); ++look) {
    const absl::StatusOr<bool> caught_up = watchers.catch_up();
    if (!caught_up.ok()) return caught_up.status();
    followed = *caught_up;
    std::vector<Key> keys;
    for (const auto& [key, suspect] : suspects) keys.push_back(key);
    Suspects left;
    absl::Status status = source_.Get(std::move(keys), [&](Rows rows) {
      absl::StatusOr<Suspects> found = Check(rows, true);
      if (found.ok()) left.merge(*found);
      return found.status();
    });
    if (!status.ok()) return status;
    for (const auto& [key, suspect] : left) {
      if (suspect.source_hash != suspects.at(key).source_hash) changed.insert(key);
    }
    suspects = std::move(left);
  }
  for (const auto& [key, suspect] : suspects) {
    if (followed && changed.contains(key)) {
      ++verdict.changing;
    } else {
      AddDifference(key, suspect, verdict);
    }
  }
  return absl::OkStatus();
}

// Collects suspects from several threads, and judges them before they take too much memory.
class Comparer::Tally {
 public:
  Tally(const Comparer& comparer, const Watchers& watchers)
      : comparer_(comparer), watchers_(watchers) {}

  absl::Status Add(absl::StatusOr<Suspects> found, size_t rows, bool of_source) {
    if (!found.ok()) return found.status();
    const std::lock_guard lock(mutex_);
    if (of_source) verdict_.items += rows;
    suspects_bytes_ += KeyBytesOf(*found) + 128 * found->size();
    suspects_.merge(*found);
    absl::Status status = watchers_.progress(scanned_ += rows);
    if (!status.ok() || suspects_bytes_ < kSuspectsLimitBytes) return status;
    suspects_bytes_ = 0;
    return comparer_.Judge(std::exchange(suspects_, {}), watchers_, verdict_);
  }

  absl::StatusOr<Verdict> End() {
    const absl::Status status = comparer_.Judge(std::move(suspects_), watchers_, verdict_);
    if (!status.ok()) return status;
    return verdict_;
  }

 private:
  const Comparer& comparer_;
  const Watchers& watchers_;
  std::mutex mutex_;
  Verdict verdict_;
  Suspects suspects_;
  size_t suspects_bytes_ = 0;
  uint64_t scanned_ = 0;
};

absl::StatusOr<Verdict> Comparer::CompareKeys(Feed feed, const Watchers& watchers) const {
  Tally tally(*this, watchers);
  const absl::Status status = feed([&](const std::vector<Key>& keys) {
    return source_.Get(keys,
                       [&](Rows rows) { return tally.Add(Check(rows, true), rows.size(), true); });
  });
  return status.ok() ? tally.End() : status;
}

absl::StatusOr<Verdict> Comparer::CompareAll(const Watchers& watchers) const {
  Tally tally(*this, watchers);
  for (const bool of_source : {true, false}) {
    const std::stop_source failed;
    const auto scan = [&](size_t segment) {
      absl::StatusOr<std::string> position = std::string();
      while (position.ok() && *position != kSegmentEnd) {
        if (failed.stop_requested()) return Interrupted();
        position = (of_source ? source_ : target_).Scan(segment, *position, [&](Rows rows) {
          return tally.Add(of_source ? CheckSourceRows(rows) : CheckTargetRows(rows), rows.size(),
                           of_source);
        });
      }
      return position.status();
    };
    if (absl::Status status = InParallel(kSegments, scan, failed); !status.ok()) return status;
  }
  return tally.End();
}

}  // namespace fastpath::client::mirror
