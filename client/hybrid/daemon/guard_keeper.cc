#include "client/hybrid/daemon/guard_keeper.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/modes/draft_guards.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

// A try can delay a table's writers by a quarter of a second.
constexpr std::chrono::seconds kKeepGuardsEvery{10};
// After so many tables that were locked, the others wait for the next turn.
constexpr int kGuardFailuresLimit = 4;

}  // namespace

GuardKeeper::GuardKeeper(PostgresOptions postgres, const PairConfig& config, Notices& notices)
    : postgres_(std::move(postgres)), config_(config), notices_(notices) {
  const bool wanted = HasDrafts(config.mappings);
  if (Keep() && !wanted) return;
  worker_.Start([this, wanted](const std::stop_token& stop) {
    postgres_.stop_token = stop;
    while (SleepFor(kKeepGuardsEvery, stop)) {
      if (Keep() && !wanted) return;
    }
  });
}

bool GuardKeeper::Keep() {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
  if (!postgres.ok()) return false;
  const auto strays = FindStrayGuards(*postgres, config_.postgres.slot, config_.mappings);
  if (!strays.ok()) return false;
  Names warnings;
  int failures = 0;
  for (const StrayGuard& stray : *strays) {
    if (!stray.owner.empty()) {
      warnings.push_back(
          absl::StrCat(stray.table, " has a trigger that mapping ", stray.mapping,
                       " no longer needs: `fastpath-pair check` prints the SQL for its owner"));
    } else if (failures < kGuardFailuresLimit) {
      const absl::Status status = RemoveStrayGuard(*postgres, stray, std::chrono::seconds(0));
      if (status.ok()) spdlog::info("guard_removed mapping={}", stray.mapping);
      if (status.ok()) continue;
      ++failures;
      spdlog::warn("guard_waits mapping={} reason=\"{}\"", stray.mapping, Words(status));
    }
  }
  const bool settled = failures == 0 && warnings.empty();
  notices_.Warn("guards", std::move(warnings));
  return settled;
}

}  // namespace fastpath::hybrid
