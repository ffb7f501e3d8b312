// The list of ended drafts: those that a projected row has taken from their item. PostgreSQL keeps
// them, so that a person can get them back. Never-change:
//
//   fastpath_pair.ended (id bigint, target text, key json, version bigint, drafts json,
//                        ended_at timestamptz)
//   target := table | "kept:" table | "held:" table           as in Keeping
//
// `key` and `drafts` are items in DynamoDB's JSON. With a prefix in `target`, `drafts` has "="
// before each attribute's name, and the list `removed`. An item with a higher version than
// `version` may have a newer save. That is the log time of the end, or 0 if the order is unknown.
//
// Threads: the connection's, outside of a transaction.
#pragma once

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/write_behind/versions.h"

namespace fastpath::hybrid {

extern const OwnTable kEndedTable;

enum class Keeping : uint8_t {
  kSevenDays,
  kKept,  // Until a person writes or discards it.
  kHeld,  // Likewise, and the pair warns of it.
};

struct EndedEntry {
  uint64_t id = 0;
  Keeping keeping = Keeping::kSevenDays;
  client::Item key;
  uint64_t version = 0;
  client::Item values;
  std::vector<std::string> removed;
  std::string ended_at = {};  // As JSON.
};

// The key's attributes.
client::Item KeyItemOf(const Mapping& mapping, const client::Key& key);
// Nothing: the entry is from a time at which the table had another key.
std::optional<client::Key> KeyOfEnded(const Mapping& mapping, const EndedEntry& entry);

// Makes the table, and lets the function `claim` of earlier releases raise an error.
absl::Status PrepareForDrafts(Postgres& postgres);
// Adds those that the list lacks. `table` is the one in Fastpath.
absl::Status AddEnded(Postgres& postgres, const std::string& table,
                      const std::vector<EndedEntry>& entries);
// Makes the table if it is missing, and deletes the entries whose time is over.
absl::Status PruneEnded(Postgres& postgres, const std::string& table);

struct EndedCounts {
  uint64_t all = 0;
  uint64_t held = 0;
};
absl::StatusOr<EndedCounts> CountEnded(Postgres& postgres, const std::vector<Mapping>& mappings);
inline constexpr char kHeldWarning[] = "some ended drafts may belong to present rows";
std::string HeldWarning(uint64_t count);  // It begins with that text.

// Returns the next few after this id, oldest first. Without `ids` it reads all of the table.
absl::StatusOr<std::vector<EndedEntry>> ReadEnded(Postgres& postgres, const std::string& table,
                                                  const std::vector<uint64_t>& ids, uint64_t after);
absl::Status DeleteEnded(Postgres& postgres, uint64_t id);
// For SQL: all values of `target` for this table, with commas.
std::string EndedTargetsOf(const Postgres& postgres, const std::string& table);

}  // namespace fastpath::hybrid
