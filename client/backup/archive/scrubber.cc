#include "client/backup/archive/scrubber.h"

#include <algorithm>
#include <set>
#include <vector>

#include "client/backup/archive/files.h"
#include "client/backup/archive/history.h"
#include "client/backup/cipher.h"

namespace fastpath::client::backup {
namespace {

constexpr size_t kBadFilesLimit = 16;  // The state keeps the newest.
constexpr size_t kScrubbedFilesLimit = 8;

bool RestoresNeed(const ArchiveState& state, uint64_t number) {
  return std::ranges::any_of(state.stretches(), [&](const ArchiveStretch& stretch) {
    return !stretch.bases().empty() && stretch.bases(0).first_file() <= number &&
           number < stretch.end_file();
  });
}

}  // namespace

absl::Status Scrubber::Check(const Location& archive, ArchiveState& state, Micros time) {
  const MemoryBudget::Share memory = cluster_.memory().AwaitCheck();
  if (memory.bytes() == 0) return absl::OkStatus();
  const Micros stop_at = cluster_.Monotonic() + time;
  const uint64_t first = FirstNeededFile(state), end = state.next_file();
  std::set<uint64_t> bad(state.bad_files().begin(), state.bad_files().end());
  std::erase_if(bad, [&](uint64_t number) { return !RestoresNeed(state, number); });
  absl::Status news;
  const auto read = [&](uint64_t number) {
    if (!RestoresNeed(state, number)) return;
    const absl::Status status = ReadChangesFile(archive, state, number, [](ChangesFile&) {
                                  return absl::OkStatus();
                                }).status();
    if (status.ok()) bad.erase(number);
    if ((!absl::IsDataLoss(status) && !IsKeyRefusal(status)) || !bad.insert(number).second) return;
    if (bad.size() > kBadFilesLimit) bad.erase(bad.begin());
    if (bad.contains(number)) news.Update(status);
  };
  if (!bad.empty()) read(*bad.rbegin());  // Somebody may have put it back.
  if (first < end) {
    const uint64_t below = listed_from_ > first ? listed_from_ : end;
    listed_from_ = std::max(first, (below - 1) / kChangesFilesPerFolder * kChangesFilesPerFolder);
    const absl::StatusOr<std::vector<uint64_t>> missing =
        MissingChanges(archive, state, listed_from_, below);
    if (missing.ok() && !missing->empty()) read(missing->back());
  }
  for (uint64_t i = 0; i < std::min<uint64_t>(kScrubbedFilesLimit, end - first); ++i) {
    read_from_ = (read_from_ > first ? read_from_ : end) - 1;
    read(read_from_);
    if (cluster_.Monotonic() >= stop_at) break;
  }
  state.mutable_bad_files()->Assign(bad.begin(), bad.end());
  return news;
}

bool NewestBaseLacksChanges(const ArchiveState& state) {
  if (state.bad_files().empty() || state.stretches().empty()) return false;
  const auto& bases = state.stretches().rbegin()->bases();
  return !bases.empty() && bases.rbegin()->first_file() <= *state.bad_files().rbegin();
}

}  // namespace fastpath::client::backup
