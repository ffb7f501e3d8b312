// Steps of the seeder for items that may have the drafts of a deleted row, called *tainted*.
//
// Threads: the connection's; calls block.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/projector/seeds.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid {

// Returns for each request whether its item is tainted.
absl::StatusOr<std::vector<bool>> FindTainted(client::Client& client, const Mapping& mapping,
                                              const std::vector<const Seeds::Request*>& requests);

struct BusyItem {
  client::OwedRow held;  // Only with the key if nothing was owed.
  client::Item drafts;   // As they were read before `held`.
  client::Item columns;  // The drafts as the new row has them.
};

// The attribute that keeps a replaced draft until PostgreSQL holds it. Never-change.
inline std::string ParkedName(const std::string& draft) { return "fastpath_held_" + draft; }

// Holds the parked drafts of `item`, which was read at `version`, and removes them from Fastpath.
absl::Status HoldParked(client::Client& client, Postgres& postgres, const Mapping& mapping,
                        const client::Key& key, const client::Item& item, uint64_t version);

// For an item that is saved too often for a seed. Each draft that still has its old value gets that
// of its column, by an ordinary save. So does one that may be computed from its old value, and it
// is held. Owed rows that were read earlier become stale. False: an old value is still owed.
// Requires a connection from ConnectForWriting, outside of a transaction.
absl::StatusOr<bool> OverwriteTainted(client::Client& client, Postgres& postgres,
                                      const Mapping& mapping, const BusyItem& item);

}  // namespace fastpath::hybrid
