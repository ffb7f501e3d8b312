// Finds the items of a bulk change, and keeps their keys and versions. For the main thread.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "client/cli/context.h"
#include "client/cli/item_spool.h"
#include "client/cli/surprises.h"
#include "client/cli/where.h"

namespace fastpath::client::cli {

struct BulkMatches {
  explicit BulkMatches(const api::Condition& where) : mistaken(where) {}

  MistakenTests mistaken;  // It has seen each match.
  ItemSpool spool;         // Each entry is {"key": M, "version": N}.
  uint64_t count = 0;
  std::optional<uint64_t> of_all;  // The table's items, if all were examined.
  std::set<std::string> unseen;    // Attributes of the condition that no match has.
};

// It queries if the condition gives the partition key, and scans otherwise. `index` may be null.
Result<Nothing> FindMatches(Client& client, const api::Table& table, const api::Index* index,
                            const Conjuncts& where, BulkMatches& matches);

}  // namespace fastpath::client::cli
