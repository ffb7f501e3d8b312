// The one judgement of a mirror's health, for `status`, the terminal and the metrics.
//
// Pure. Threads: any.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/tools/mirror/state.h"

namespace fastpath::client::mirror {

inline constexpr int64_t kLagLimit_s = 60;
inline constexpr char kNotCopiedYet[] =
    "the mirror has not copied or repaired all items yet: see `mirror status`";
inline constexpr char kRepairAdvice[] =
    "`mirror verify` names them. With --repair it overwrites them with the source's items, so "
    "another writer's changes to the target are lost";
inline constexpr char kRepairAllLoses[] =
    "That overwrites the target's differing items, and deletes those that the source lacks";
inline constexpr char kBlindTime[] =
    "`finish --close-stream` left the old source without a stream for a moment";
inline constexpr char kNoRecentLook[] =
    "`mirror run` has not read the old source's latest records yet";
// Never-change: State::unwatched begins so after a watch has failed.
inline constexpr char kLostWatch[] = "it cannot tell whether the old source was written: ";
inline constexpr char kOldWatch[] = "no stream of the old source was read for some time";

struct Report {
  // "starting", "copying", "repairing", "following", "finished", "stopped" or "waiting".
  std::string state = "starting";
  std::string trouble = "it is starting";  // Empty: no fault was seen.
  std::string from;
  bool reversed = false;
  bool verified = false;
  std::string holder;
  std::optional<double> lag_s;  // None: it follows no stream.
  uint64_t scanned = 0;
  uint64_t items = 0;
  uint64_t refreshed = 0;
  uint64_t backlog = 0;
  uint64_t gaps = 0;
  Refusals refused;
  bool watches_source = false;  // It is finished, and notices later writes to the source.
  std::set<Key> late_keys;
  bool cut_over = false;  // It was finished at some time, so there can be late writes.
  std::string not_known;  // Why a late write could have escaped. Empty: none could.
  std::vector<std::string> warnings;

  bool healthy() const { return trouble.empty() && not_known.empty(); }
};

// All troubles of a mirror whose holder lives. A report has the first one.
std::vector<std::string> TroublesOf(const State& state);

// `runs` says that the holder lives. Otherwise the lag is counted up to `now_ms`.
Report ReportOf(const State& state, bool runs, int64_t now_ms);

}  // namespace fastpath::client::mirror
