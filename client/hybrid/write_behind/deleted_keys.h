// Marks the keys whose row was deleted, until the seeder has had their next row
// (client/hybrid/DESIGN.md "Saves after a DELETE"). The mark is the origin -1 (rows/origins.h).
//
// Threads: the connection's; calls block.
#pragma once

#include <cstddef>
#include <vector>

#include "absl/status/statusor.h"
#include "client/hybrid/write_behind/seed_items.h"
#include "client/hybrid/write_behind/versions.h"

namespace fastpath::hybrid {

// The marks of one batch of the seeder. Ownership: all references outlive it.
class DeletedKeys {
 public:
  DeletedKeys(Postgres& postgres, const EntityTable& table,
              const std::vector<const Seeds::Request*>& requests)
      : postgres_(postgres), table_(table), requests_(requests) {}

  // Marks the keys of deleted rows. The item of a marked key that has a row again is `tainted`.
  absl::Status Begin(std::vector<bool>& tainted);
  // Unmarks those keys once their items are seeded.
  absl::Status End(std::vector<SeedOutcome>& outcomes);

 private:
  using Places = std::vector<size_t>;  // Indexes in `requests_`.

  absl::Status KeepSeen(Places& places);
  absl::StatusOr<std::vector<bool>> HaveRows(const Places& places);
  std::vector<client::OwedRow> ItemsAt(const Places& places) const;

  Postgres& postgres_;
  const EntityTable& table_;
  const std::vector<const Seeds::Request*>& requests_;
  Places unseen_;  // Queries do not see their changes yet.
  Places back_;
};

}  // namespace fastpath::hybrid
