// Searches a table for *foreign values*: those that programs wrote, and that a mapping's claims
// (claims.h) would overwrite, remove, protect, owe or let expire. Such a mapping needs an
// operator's consent (state/consents.h).
//
// A value is not foreign if its item has the fence of a mapping that leads the attribute. And a
// mapping keeps the attributes that it had, without a look at each item, if
//
//   - it was renamed, which a record of the same shape shows;
//   - it has a record, and the table was restored: some item has its fence, or a tag says that the
//     fences are lost (partition/model/lost_fences.h);
//   - a forgotten mapping protects the attributes, and a sample of the items resembles their rows.
//
// In a table that was made again without fences, the mapping adopts its items. The search refuses
// that if an item without a row may be a program's. If the table was imported, or the mapping has
// no record, each item must also agree with its row.
//
// One scan serves all mappings of the table. It changes no item.
//
// Threads: any; blocks.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/setup/claims.h"
#include "client/hybrid/state/consents.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

struct Claimant {
  BindingPtr binding;
  MappingRecord record;
  Claims claims;
};

// Reads the mapping's table and record. Without a table it has no claims.
absl::StatusOr<Claimant> ReadClaimant(Records& records, BindingPtr binding);
// The consent that allows all its claims.
Consent ConsentFor(const Claimant& claimant);

struct Clearance {
  std::optional<Hazard> refusal;        // It has a count of the items, an example and the ways on.
  bool restored = false;                // The mapping must adopt its items (state/adoptions.h).
  std::optional<Consent> consent = {};  // Its note for this table.
};

// Takes mappings of one table, and returns an answer for each. `postgres.stop_token` ends it.
absl::StatusOr<std::vector<Clearance>> SearchForeignValues(const PostgresOptions& postgres,
                                                           Records& records,
                                                           const std::vector<Claimant>& claimants);

}  // namespace fastpath::hybrid
