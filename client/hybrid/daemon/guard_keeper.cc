#include "client/hybrid/daemon/guard_keeper.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/modes/guards.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

// A try can delay a table's writers by a quarter of a second.
constexpr std::chrono::seconds kKeepGuardsEvery{10};
// After so many tables that were locked, the others wait for the next turn.
constexpr int kGuardFailuresLimit = 4;

}  // namespace

GuardKeeper::GuardKeeper(PostgresOptions postgres, const PairConfig& config, Names guarded,
                         Records& records, Notices& notices)
    : postgres_(std::move(postgres)),
      config_(config),
      guarded_(std::move(guarded)),
      records_(records),
      notices_(notices) {
  const bool wanted = std::ranges::any_of(config.mappings, [](const Mapping& mapping) {
    return mapping.protect && !mapping.write_behind.empty();
  });
  if (Keep() && !wanted) return;
  worker_.Start([this, wanted](const std::stop_token& stop) {
    postgres_.stop_token = stop;
    while (SleepFor(kKeepGuardsEvery, stop)) {
      if (Keep() && !wanted) return;
    }
  });
}

absl::Status GuardKeeper::Make(Postgres& postgres, const GuardChange& change) {
  Guards guards(postgres, records_.pair(), change.mapping, std::chrono::seconds(0));
  const bool removes = change.columns.empty();
  absl::Status status = removes ? guards.Remove(Guard::kDrafts)
                                : guards.Set(Guard::kDrafts, change.table, change.columns);
  if (status.ok())
    spdlog::info("{} mapping={}", removes ? "drafts_unguarded" : "drafts_guarded", change.mapping);
  return status;
}

bool GuardKeeper::Keep() {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
  if (!postgres.ok()) return false;
  const auto changes = FindGuardChanges(*postgres, &records_, config_);
  if (!changes.ok()) return false;
  Names warnings;
  int failures = 0;
  for (const GuardChange& change : *changes) {
    if (change.table.empty() || failures == kGuardFailuresLimit) continue;
    if (change.owner.empty() && (change.present || Has(guarded_, change.mapping))) {
      const absl::Status status = Make(*postgres, change);
      if (status.ok()) continue;
      ++failures;
      spdlog::warn("guard_waits mapping={} reason=\"{}\"", change.mapping, Words(status));
    } else if (change.present) {
      warnings.push_back(absl::StrCat("the triggers on ", change.table,
                                      " guard other columns than the drafts of ", change.mapping,
                                      ": `fastpath-pair check` prints the SQL for their owner"));
    } else if (told_.insert(change.mapping).second) {
      spdlog::info("drafts_not_guarded mapping={} reason=\"`fastpath-pair check` prints the SQL\"",
                   change.mapping);
    }
  }
  const bool settled = failures == 0 && warnings.empty();
  notices_.Warn("guards", std::move(warnings));
  return settled;
}

}  // namespace fastpath::hybrid
