// The part of a group's state that a replica keeps in memory. Apply (apply/) changes it, and
// reads (read/) use it. All of it but `removals` follows from the group's rows in the engine.
//
// Threads: the executor of the group.
#pragma once

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "partition/catalog/catalog.h"
#include "partition/catalog/reigns.h"
#include "partition/changes/restore_clock.h"
#include "partition/changes/tally.h"
#include "partition/meta/meta.h"
#include "partition/outbox/inbox.h"
#include "partition/outbox/outbox.h"
#include "partition/regions/links_row.h"
#include "partition/sessions/answers.h"
#include "partition/sessions/session.h"
#include "partition/txn/locks.h"
#include "partition/txn/records.h"
#include "partition/txn/tokens.h"
#include "storage/engine.h"
#include "storage/keys.h"

namespace fastpath::partition {

// When an item was last removed from each bucket. Transact-gets compare it between their two
// reads. It is not replicated: a replica assumes a removal at the stamp that it was loaded at.
class Removals {
 public:
  explicit Removals(Stamp loaded_at = 0) : loaded_at_(loaded_at) {}

  void Note(storage::Bucket bucket, Stamp stamp) { last_[bucket] = stamp; }
  Stamp LastIn(storage::Bucket bucket) const {
    const auto found = last_.find(bucket);
    return found == last_.end() ? loaded_at_ : found->second;
  }

 private:
  Stamp loaded_at_;
  absl::flat_hash_map<storage::Bucket, Stamp> last_;
};

struct GroupState {
  // These change after a chunk is written, so reads see them together with its rows.
  storage::AppliedRow applied;
  Catalog catalog;
  Reigns reigns;
  Meta meta;
  LockTable locks;
  Tallies tallies;
  regions::LinksByTable links;

  // These change while a chunk is evaluated, so they can be one chunk ahead of the engine.
  SessionTable sessions;
  Answers answers;
  TransactTable transactions;
  RestoreClock restore_clock;
  TokenCount token_count;
  uint64_t token_generation = 0;  // Of the last command's stamp.
  Removals removals;
  Outbox outbox;
  Inbox inbox;
};

// Reads the group's rows. NotFound: the engine has no such group. DataLoss: a row is damaged.
using GotGroupState = absl::AnyInvocable<void(absl::StatusOr<GroupState>)>;
void LoadGroupState(raft::GroupId group, storage::Engine* engine, GotGroupState done);
// Reads only as much as tells the group's ranges: the applied row and the catalog.
void LoadGroupCatalog(raft::GroupId group, storage::Engine* engine, GotGroupState done);

}  // namespace fastpath::partition
