#include "client/hybrid/daemon/held_watch.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "client/hybrid/postgres/times.h"
#include "client/hybrid/write_behind/ended_table.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kRecountHeldEvery{5};
// Write-behind tells of new ones, unless it runs in another process.
constexpr std::chrono::seconds kLookForHeldEvery{300};

void ShowHeld(uint64_t count, Counters& counters) {
  counters.drafts_held = count;
  counters.notices.Warn("held", std::vector<std::string>(count > 0 ? 1 : 0, HeldWarning(count)));
}

void WatchHeld(PostgresOptions options, const std::vector<Mapping>& mappings, OwedMetrics& owed,
               Counters& counters, const std::stop_token& stop) {
  options.stop_token = stop;
  std::chrono::steady_clock::time_point due{};
  do {
    const auto now = std::chrono::steady_clock::now();
    if (!owed.TakeEnded() && now < due) continue;
    absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
    const absl::StatusOr<EndedCounts> counts =
        postgres.ok() ? CountEnded(*postgres, mappings) : postgres.status();
    if (counts.ok()) ShowHeld(counts->held, counters);
    due = now + (counts.ok() && counts->held == 0 ? kLookForHeldEvery : kRecountHeldEvery);
  } while (SleepFor(kSlice, stop));
  ShowHeld(0, counters);
}

}  // namespace

HeldWatch::HeldWatch(const PostgresOptions& postgres, const std::vector<Mapping>& mappings,
                     OwedMetrics& owed, Counters& counters) {
  if (!HasDrafts(mappings)) return;
  worker_.Start([postgres, mappings, &owed, &counters](const std::stop_token& stop) {
    WatchHeld(postgres, mappings, owed, counters, stop);
  });
}

}  // namespace fastpath::hybrid
