#include "partition/apply/transact_trial.h"

#include <algorithm>
#include <utility>

#include "partition/apply/clocks.h"
#include "partition/apply/stream.h"
#include "partition/apply/write.h"
#include "partition/apply/write_behind.h"
#include "partition/changes/owed_row.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/model/capacity.h"
#include "partition/model/changes.h"
#include "partition/rows/fence.h"
#include "partition/rows/require.h"
#include "partition/state/admission.h"
#include "partition/txn/reasons.h"

namespace fastpath::partition {

namespace {

// The rows that a transaction may leave in one group. Part of command version 4.
constexpr size_t kIntendedLimitBytes = 4u << 20;

Intent IntentOf(const Cell& after) { return after.present() ? Intent::kPut : Intent::kDelete; }

bool LeavesItem(const TransactPart& part, const TriedPart& after) {
  return part.write->has_check() || (part.table->has_regions() && !after.increments.has_value());
}

bool MovesOnlyFence(const TriedPart& after) {
  return after.fence.has_value() && after.item.present() && !after.item.changed();
}

// Adds the result of a Project to that of its transaction, and returns whether it is stale. A stale
// Project does not cancel the transaction.
bool NoteProjected(int part, command::Outcome& outcome, api::TransactWriteResult& result) {
  const bool stale = outcome.code() == api::STALE || outcome.code() == api::TOO_OLD;
  if (outcome.code() != api::OK && !stale) {
    return false;
  }
  api::ProjectResult& projected = *result.add_projected();
  projected.set_item(static_cast<uint32_t>(part));
  projected.set_code(outcome.code());
  *projected.mutable_missing() = outcome.write().missing();
  if (stale) {
    outcome.Clear();
  }
  return stale;
}

absl::Status TryWrite(const GroupState& state, const Chunk& chunk, const ChunkStep& step,
                      const TransactPart& part, TriedPart& after, command::Outcome& outcome) {
  after.item.Borrow(*part.cell);
  if (part.fence != nullptr) {
    after.fence.emplace(part.fence->key()).Borrow(*part.fence);
  }
  ProjectedRows rows{after.fence.has_value() ? &*after.fence : nullptr, part.owed};
  absl::Status tried =
      ExecuteWrite(*part.table, *part.write, *step.command, after.item, rows, outcome);
  if (tried.ok() && part.table->has_regions()) {
    after.increments =
        TryGlobalWrite(*part.table, part.write, step.stamp, *part.cell, after.item, outcome);
  }
  if (!tried.ok() || part.owed == nullptr) {
    return tried;
  }
  const bool projected = part.write->has_project();
  after.owed = projected ? std::move(rows.owes)
                         : OwedByWrite(*part.table, part.write, step.stamp, *part.cell, after.item);
  return after.owed.has_value() ? CheckRoomToOwe(state, chunk, *part.table, step.stamp, *after.owed,
                                                 projected, *part.owed, outcome)
                                : absl::OkStatus();
}

// Reasons go into the log of the home group, whose version may not know these two codes.
api::Code ReasonOf(api::Code code) {
  return code == api::READ_ONLY || code == api::BACKLOG_FULL ? api::OVERLOADED : code;
}

bool MeetsLock(const Chunk& chunk, const TransactPart& part, const std::string& id) {
  if (part.cell == nullptr) {
    return false;
  }
  const std::string& key = part.cell->key();
  const Lock* lock = part.write->has_check() ? chunk.locks.Named(key) : chunk.locks.Find(key, id);
  return lock != nullptr && lock->id != id;
}

absl::StatusOr<api::Code> TryPart(const GroupState& state, const Chunk& chunk,
                                  const ChunkStep& step, const TransactPart& part, TriedPart& after,
                                  api::TransactWriteResult& result) {
  command::Outcome outcome;
  if (part.table == nullptr) {
    Refuse(outcome, api::TABLE_NOT_FOUND, "Requested resource not found");
  } else if (part.key_error.has_value()) {
    Refuse(outcome, api::INVALID, ToStd(part.key_error->message()));
  } else if (RefusesWrites(*part.table) && part.fence == nullptr && !part.write->has_check()) {
    Refuse(outcome, api::READ_ONLY, WhyWritesAreRefused(*part.table));
  } else if (MeetsLock(chunk, part, step.command->transact().id())) {
    Refuse(outcome, api::CONFLICT, "Transaction is ongoing for the item");
  } else {
    if (absl::Status tried = TryWrite(state, chunk, step, part, after, outcome); !tried.ok()) {
      return tried;
    }
    after.stale =
        part.write->has_project() && NoteProjected(result.reasons_size(), outcome, result);
  }
  api::TransactReason& reason = *result.add_reasons();
  reason.set_code(ReasonOf(outcome.code()));
  reason.set_message(outcome.message());
  if (outcome.code() == api::CONDITION_FAILED) {
    reason.set_item(outcome.write().item());
  }
  if (outcome.write().has_capacity()) {
    model::AddCapacity(outcome.write().capacity(), *result.mutable_capacity(),
                       model::kTransactCost);
  }
  return outcome.code();
}

void ExecuteRow(Chunk& chunk, Cell& row, Cell& after) {
  if (after.present()) {
    row.Replace(chunk.intended.emplace_back(after.Encoded()), after.header());
    chunk.NoteIndexWork(row);
  } else if (row.present()) {
    row.Remove();
  }
}

// A lock that the transaction holds already stays: the row cannot have changed since.
void LockRow(Chunk& chunk, const ChunkStep& step, Cell& row, std::string_view after, Intent intent,
             std::string_view increments = {}) {
  const command::Transact& transact = step.command->transact();
  if (chunk.locks.Named(row.key()) != nullptr ||
      chunk.locks.Named(row.key() + transact.id()) != nullptr) {
    return;
  }
  Lock lock{.id = transact.id(),
            .place = static_cast<storage::Bucket>(transact.place()),
            .stamp = step.command->stamp(),
            .expiry_seconds = row.present() ? row.header().expiry_seconds : 0,
            .intent = intent};
  chunk.locks.Put(row.key(), std::move(lock), intent == Intent::kPut ? after : std::string_view(),
                  increments);
}

// The source of the Project that writes the item, or empty. Its fence is among the `held` keys.
std::string_view SourceOfLock(const api::Table& table, const std::string& data_key,
                              const std::vector<std::string>& held) {
  if (table.fence_space() == 0) {
    return {};
  }
  const storage::DataKeyParts item = *storage::ParseDataKey(data_key);
  const std::string prefix = storage::DataKey(table.fence_space(), item.hash, item.keys, {});
  const auto fence = std::lower_bound(held.begin(), held.end(), prefix);
  return fence != held.end() && fence->starts_with(prefix) ? SourceOfFence(table, *fence)
                                                           : std::string_view();
}

// The write takes its time now, because the peers' marks may have passed the Prepare's stamp. A
// lock from before the table was global, or before a counter was declared, has no increments for
// it.
absl::Status CommitClock(const GroupState& state, const api::Table& table, Cell& cell,
                         std::string_view item, std::string_view increments, Stamp stamp) {
  absl::StatusOr<regions::Increments> decoded = regions::DecodeIncrements(increments);
  if (!decoded.ok()) {
    return decoded.status();
  }
  return AdvanceClock(state, table, cell, item, *std::move(decoded), stamp);
}

// `held`: all data keys that the transaction holds, ascending.
absl::Status CommitLock(const GroupState& state, Chunk& chunk, const std::string& data_key,
                        const std::vector<std::string>& held, const Lock& lock,
                        std::string_view item, std::string_view increments, Stamp stamp,
                        Stamp restore_time) {
  const storage::SpaceId space = storage::ParseDataKey(data_key)->space;
  const api::Table* table = state.catalog.FindSpace(space);
  const api::Table* owner = table != nullptr ? table : state.catalog.FindOwner(space);
  if (owner == nullptr || !lock.writes()) {
    return absl::OkStatus();  // The table was dropped meanwhile, or the item was only checked.
  }
  Cell* cell = chunk.overlay.Find(data_key);
  Require(cell != nullptr, "a held item was touched");
  if (space == owner->write_behind().space()) {
    // The lock has the change and not the new row, because receipts pass it.
    absl::StatusOr<api::Owed> change = DecodeOwed(item);
    return change.ok() ? Owe(state, chunk, *std::move(change), stamp, *cell) : change.status();
  }
  if (table != nullptr && table->has_regions()) {
    if (absl::Status timed = CommitClock(state, *table, *cell, item, increments, stamp);
        !timed.ok()) {
      return timed;
    }
  }
  if (table != nullptr && model::RecordsChanges(*table)) {
    RecordChange(state, chunk, *table, *cell, item,
                 OriginOf(stamp, lock.id, SourceOfLock(*table, data_key, held), restore_time));
  }
  if (lock.intent == Intent::kPut) {
    const std::string& kept = chunk.intended.emplace_back(item);
    // A fence never expires.
    cell->Replace(kept, {stamp, table == nullptr ? 0 : ExpirySeconds(*table, kept, stamp)});
    chunk.NoteIndexWork(*cell);
  } else if (cell->present()) {
    cell->Remove();
  }
  return absl::OkStatus();
}

}  // namespace

void LocateParts(const GroupState& state, Chunk& chunk, ChunkStep& step,
                 const google::protobuf::RepeatedPtrField<command::Write>& writes) {
  for (const command::Write& write : writes) {
    TransactPart& part = step.parts.emplace_back();
    part.write = &write;
    part.table = state.catalog.FindSpace(write.space());
    if (part.table == nullptr) {
      continue;
    }
    absl::StatusOr<model::EncodedKey> key = KeyOfWrite(*part.table, write);
    if (!key.ok()) {
      part.key_error = key.status();
      continue;
    }
    if (!state.catalog.Owns(storage::BucketOf(key->hash))) {
      continue;
    }
    Cell* cell = chunk.TouchItem(
        *part.table, storage::DataKey(write.space(), key->hash, key->partition, key->sort));
    if (std::any_of(step.parts.begin(), step.parts.end(),
                    [cell](const TransactPart& other) { return other.cell == cell; })) {
      part.key_error = absl::InvalidArgumentError(kOneItemTwiceMessage);
    } else {
      part.cell = cell;
      part.fence = chunk.TouchFence(*part.table, write, *key);
      if (write.has_project() ? write.project().has_drafts() : !write.has_check()) {
        part.owed = chunk.TouchOwed(*part.table, *key);
      }
    }
  }
}

absl::StatusOr<bool> TryParts(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  std::optional<Trial>& trial = chunk.trial;
  if (!trial.has_value()) {
    trial.emplace();
  }
  api::TransactWriteResult& result = *step.outcome->mutable_transact();
  for (; trial->tried < step.parts.size(); ++trial->tried) {
    if (chunk.turn_is_over()) {
      return false;
    }
    const TransactPart& part = step.parts[trial->tried];
    TriedPart& after =
        trial->after.emplace_back(part.cell == nullptr ? std::string() : part.cell->key());
    absl::StatusOr<api::Code> code = TryPart(state, chunk, step, part, after, result);
    if (!code.ok()) {
      return code.status();
    }
    trial->possible = trial->possible && *code == api::OK;
    Cell& cell = after.item;
    trial->bytes += cell.present() ? cell.Encoded().size() : 0;
    trial->bytes += after.fence.has_value() ? after.fence->bytes() : 0;
    chunk.NoteWork(std::max(part.cell == nullptr ? 0 : part.cell->bytes(), cell.bytes()),
                   part.write);
    if (trial->bytes > kIntendedLimitBytes && trial->possible) {
      trial->possible = false;
      result.mutable_reasons()->rbegin()->set_code(api::TOO_LARGE);
      result.mutable_reasons()->rbegin()->set_message(
          "the items that the transaction leaves are over 4 MB");
    }
    if (!trial->possible) {
      trial->after.clear();  // The remaining parts are tried only for their reasons.
    }
  }
  if (trial->possible) {
    result.clear_reasons();
  }
  BoundItems(*result.mutable_reasons());
  return true;
}

absl::Status ExecuteParts(const GroupState& state, Chunk& chunk, ChunkStep& step, Trial& trial) {
  for (size_t i = 0; i < step.parts.size(); ++i) {
    const TransactPart& part = step.parts[i];
    TriedPart& after = trial.after[i];
    if (LeavesItem(part, after) || after.stale) {
      continue;
    }
    if (after.owed.has_value()) {
      absl::Status owed = Owe(state, chunk, *std::move(after.owed), step.stamp, *part.owed);
      if (!owed.ok()) {
        return owed;
      }
    }
    if (MovesOnlyFence(after)) {
      ExecuteRow(chunk, *part.fence, *after.fence);
      continue;
    }
    if (after.increments.has_value()) {
      absl::Status timed =
          AdvanceClock(state, *part.table, *part.cell, after.item.EncodedIfPresent(),
                       *std::move(after.increments), step.stamp);
      if (!timed.ok()) {
        return timed;
      }
    }
    RecordChange(
        state, chunk, *part.table, *part.cell, after.item.EncodedIfPresent(),
        OriginOf(step.stamp, step.command->transact().id(), part.write->project().source()));
    ExecuteRow(chunk, *part.cell, after.item);
    if (part.fence != nullptr) {
      ExecuteRow(chunk, *part.fence, *after.fence);
    }
  }
  return absl::OkStatus();
}

void LockParts(Chunk& chunk, ChunkStep& step, Trial& trial) {
  for (size_t i = 0; i < step.parts.size(); ++i) {
    const TransactPart& part = step.parts[i];
    TriedPart& after = trial.after[i];
    if (after.stale) {
      continue;
    }
    if (part.write->has_check() && step.version >= kSharedLockVersion) {
      LockRow(chunk, step, *part.cell, {}, Intent::kShare);
      continue;
    }
    LockRow(
        chunk, step, *part.cell, after.item.EncodedIfPresent(),
        LeavesItem(part, after) || MovesOnlyFence(after) ? Intent::kCheck : IntentOf(after.item),
        after.increments.has_value() ? regions::EncodeIncrements(*after.increments) : "");
    if (part.fence != nullptr) {
      LockRow(chunk, step, *part.fence, after.fence->EncodedIfPresent(), IntentOf(*after.fence));
    }
    if (after.owed.has_value()) {
      LockRow(chunk, step, *part.owed, after.owed->SerializeAsString(), Intent::kPut);
    }
  }
}

void LocateLocks(const GroupState& state, Chunk& chunk, const std::string& id) {
  const absl::btree_set<std::string>* keys = state.locks.KeysOf(id);
  if (keys == nullptr) {
    return;
  }
  for (const std::string& key : *keys) {
    if (!chunk.lock_values.try_emplace(key).second) {
      continue;
    }
    chunk.lock_keys.push_back(key);
    if (state.locks.Named(key)->shared()) {
      continue;
    }
    const storage::SpaceId space = storage::ParseDataKey(key)->space;
    if (const api::Table* table = state.catalog.FindSpace(space); table != nullptr) {
      chunk.TouchItem(*table, key);
    } else if (state.catalog.FindOwner(space) != nullptr) {
      chunk.overlay.Touch(key);
    }
  }
}

absl::Status ReleaseLocks(GroupState& state, Chunk& chunk, const std::string& id, bool commit,
                          Stamp stamp, Stamp restore_time) {
  if (commit) {
    state.restore_clock.Raise(state.catalog.group(), restore_time, stamp, chunk.rows);
  }
  const std::vector<std::string> held = chunk.locks.KeysOf(id);
  for (const std::string& key : held) {
    const std::string* value = chunk.locks.ValueOf(key);
    if (value == nullptr) {
      value = &chunk.lock_values.at(key);
    }
    std::string_view item = *value;
    std::string_view increments;
    absl::StatusOr<Lock> lock = TakeLock(item, &increments);
    if (!lock.ok()) {
      return lock.status();
    }
    if (commit) {
      absl::Status committed =
          CommitLock(state, chunk, key, held, *lock, item, increments, stamp, restore_time);
      if (!committed.ok()) {
        return committed;
      }
    }
    chunk.locks.Drop(key);
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
