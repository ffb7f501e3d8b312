// The keys of `fastpath-pair erase`, and the removal of what the pair keeps beside their rows.
//
// Threads: one; calls block.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/write_behind/ended_table.h"

namespace fastpath::hybrid {

struct ErasedKey {
  std::string text;  // As it was given.
  const Mapping* mapping = nullptr;
  client::Key key;
};

// The text is MAPPING=KEY. The result points into `mappings`. InvalidArgument: the text is wrong.
absl::StatusOr<ErasedKey> ParseErasedKey(client::Client& client,
                                         const std::vector<Mapping>& mappings,
                                         const std::string& text);
// InvalidArgument: no row gives this key, so its text is a slip, and the real key's drafts would
// stay. A mapping that no longer fits its table accepts every key.
absl::Status CheckKeyOfRow(Postgres& postgres, client::Client& client, const ErasedKey& key);
// FailedPrecondition: the entity has left PostgreSQL, whose old table still has the row.
absl::Status CheckNoRowLeft(Postgres& postgres, client::Client& client, const ErasedKey& key);
// Fails if the key still has an item or pending drafts after a few seconds. Otherwise the daemon
// has ended or held all drafts of its deleted row.
absl::Status AwaitDeleted(client::Client& client, const ErasedKey& key);
// The same for a key that may keep its item: its ended drafts have to be in PostgreSQL's list.
absl::Status AwaitListed(client::Client& client, const ErasedKey& key);

// These two return the number that they have deleted.
absl::StatusOr<uint64_t> DeleteEndedOf(Postgres& postgres, const std::vector<ErasedKey>& keys);
absl::StatusOr<uint64_t> DeleteSnapshotsOf(client::Client& client,
                                           const std::vector<ErasedKey>& keys);

}  // namespace fastpath::hybrid
