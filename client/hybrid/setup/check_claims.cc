#include "client/hybrid/setup/check_claims.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "client/hybrid/join/source.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/verify/verify.h"

namespace fastpath::hybrid {

absl::StatusOr<std::vector<RefusedMapping>> CheckClaims(Postgres& postgres, Records& records,
                                                        const PairConfig& config) {
  const auto tables = records.client().ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  Modes modes = ReadModes(records.client(), records.pair()).value_or(Modes());
  MarkLeft(*tables, config, modes);
  std::vector<RefusedMapping> refused;
  std::map<std::string, std::vector<Claimant>> by_table;
  for (const Mapping& mapping : config.mappings) {
    if (std::ranges::count(*tables, mapping.into, &api::Table::name) == 0) continue;
    if (FastpathLeads(modes.Of(mapping.name).mode)) continue;
    const absl::StatusOr<MappingSource> source = ReadSource(postgres, mapping);
    const absl::StatusOr<BindingPtr> binding =
        source.ok() ? BindTable(postgres, records.client(), mapping, source->rows)
                    : source.status();
    if (absl::IsUnavailable(binding.status())) return binding.status();
    if (!binding.ok()) continue;
    absl::StatusOr<Claimant> claimant = ReadClaimant(records, *binding);
    if (absl::IsFailedPrecondition(claimant.status())) {
      refused.push_back({{*binding},
                         {cause::kTarget, Words(claimant.status()), "",
                          "the mapping stops until its table fits"}});
    } else if (!claimant.ok()) {
      return claimant.status();
    } else if (!claimant->claims.empty()) {
      by_table[mapping.into].push_back(*std::move(claimant));
    }
  }
  const PostgresOptions options{.url = config.postgres.url,
                                .password_file = config.postgres.password_file};
  for (const auto& [table, claimants] : by_table) {
    const auto found = SearchForeignValues(options, records, claimants);
    if (!found.ok()) return found.status();
    for (size_t i = 0; i < claimants.size(); ++i) {
      if (const auto& why = (*found)[i].refusal) refused.push_back({claimants[i], *why});
    }
  }
  return refused;
}

}  // namespace fastpath::hybrid
