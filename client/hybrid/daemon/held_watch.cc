#include "client/hybrid/daemon/held_watch.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "client/hybrid/postgres/times.h"
#include "client/hybrid/write_behind/ended_table.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kRecountHeldEvery{5};
// The seeder tells of new ones, unless it fails after their commit.
constexpr std::chrono::seconds kLookForHeldEvery{300};

void ShowHeld(uint64_t count, Counters& counters) {
  counters.drafts_held = count;
  counters.notices.Warn("held", std::vector<std::string>(count > 0 ? 1 : 0, HeldWarning(count)));
}

void WatchHeld(PostgresOptions options, const std::vector<Mapping>& mappings, Counters& counters,
               const std::stop_token& stop) {
  options.stop_token = stop;
  std::chrono::steady_clock::time_point due{};
  do {
    const auto now = std::chrono::steady_clock::now();
    if (!counters.recount_held.exchange(false) && now < due) continue;
    absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
    const absl::StatusOr<uint64_t> count =
        postgres.ok() ? CountHeld(*postgres, mappings) : postgres.status();
    if (count.ok()) ShowHeld(*count, counters);
    due = now + (count.ok() && *count == 0 ? kLookForHeldEvery : kRecountHeldEvery);
  } while (SleepFor(kSlice, stop));
  ShowHeld(0, counters);
}

}  // namespace

HeldWatch::HeldWatch(const PostgresOptions& postgres, const std::vector<Mapping>& mappings,
                     Counters& counters) {
  if (std::ranges::none_of(mappings, &Mapping::EndsDrafts)) return;
  worker_.Start([postgres, mappings, &counters](const std::stop_token& stop) {
    WatchHeld(postgres, mappings, counters, stop);
  });
}

}  // namespace fastpath::hybrid
