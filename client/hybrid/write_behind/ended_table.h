// The drafts that a DELETE has ended before they were written. PostgreSQL keeps them for seven
// days, so that a person can get them back. Never-change:
//
//   fastpath_pair.ended (id bigint, target text, key json, version bigint, drafts json,
//                        ended_at timestamptz)
//
// `target` is the table in Fastpath. `key` and `drafts` are items in DynamoDB's JSON.
//
// The table also has the held drafts, so that they need no new privilege. Their `target` is
// "held:" and the table, which no release prunes. Their `drafts` has "=" before each
// attribute's name, and the list `removed`.
//
// Threads: the connection's.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/write_behind/versions.h"

namespace fastpath::hybrid {

extern const OwnTable kEndedTable;

// Requires the table, and at least one row.
absl::Status KeepEnded(Postgres& postgres, const Mapping& mapping, const OwedRows& rows);
// Makes the table if it is missing, and deletes the target's old rows. Outside of a transaction.
absl::Status PruneEnded(Postgres& postgres, const std::string& target);
// As KeepEnded.
absl::Status KeepHeld(Postgres& postgres, const Mapping& mapping, const OwedRows& rows);
absl::StatusOr<uint64_t> CountHeld(Postgres& postgres, const std::vector<Mapping>& mappings);
std::string HeldWarning(uint64_t count);

enum class Kept : uint8_t { kEnded, kHeld };
struct KeptDraft {
  uint64_t id = 0;
  // Three columns as JSON.
  std::string key;
  std::string drafts;
  std::string ended_at;
  uint64_t version = 0;
};
// Returns the next few after this id, oldest first. Without `ids` it reads all of the table.
absl::StatusOr<std::vector<KeptDraft>> ReadKept(Postgres& postgres, Kept kept,
                                                const std::string& table,
                                                const std::vector<uint64_t>& ids, uint64_t after);
absl::Status DeleteKept(Postgres& postgres, uint64_t id);

}  // namespace fastpath::hybrid
