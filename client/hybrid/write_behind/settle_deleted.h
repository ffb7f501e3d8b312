// Settles the owed rows that deleted rows have left (client/hybrid/DESIGN.md "Drafts of deleted
// rows"): those that PostgreSQL has already, and those that a DELETE ends or holds. It writes no
// row of the mapping's table, and may be repeated after any step.
//
// Threads: the connection's; the call blocks.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid {

// The owed row of an item whose row was just deleted or inserted.
struct LeftDrafts {
  enum class Fate : uint8_t {
    kOwed,
    kLocked,   // Another transaction holds its version: try again.
    kSettled,  // Fastpath has the receipt.
  };
  client::OwedRow owed;
  Row key;  // It has the columns of the relation, and values in those of the key.
  uint64_t item_version = 0;
  bool may_end = false;  // The row was deleted, and the mapping ends drafts.
  bool tainted = false;  // The drafts may be a deleted row's, even if the key has a row again.
  bool uncut = false;    // The deletion was not sent to the item, so all saves came before it.
  Fate fate = Fate::kOwed;
  bool kept = false;  // With kSettled: they were ended or held.
  bool held = false;
};

// Sets the fates. Requires different items, changes that queries see, and a connection from
// ConnectForWriting, which the caller must close after an error. `limit` is for the receipts.
absl::Status SettleDeleted(client::Client& client, Postgres& postgres, const EntityTable& table,
                           std::vector<LeftDrafts*> items, std::chrono::milliseconds limit);

}  // namespace fastpath::hybrid
