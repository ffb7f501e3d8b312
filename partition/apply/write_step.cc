#include "partition/apply/write_step.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/apply/clocks.h"
#include "partition/apply/once.h"
#include "partition/apply/seed.h"
#include "partition/apply/stream.h"
#include "partition/apply/write.h"
#include "partition/apply/write_behind.h"
#include "partition/commands/limits.h"
#include "partition/model/changes.h"
#include "partition/model/seed.h"
#include "partition/state/admission.h"

namespace fastpath::partition {
namespace {

// These refusals are not recorded, so the write can be tried again.
bool RefuseWrite(const GroupState& state, const Chunk& chunk, ChunkStep& step) {
  command::Outcome& outcome = *step.outcome;
  if (step.table == nullptr) {
    Refuse(outcome, api::TABLE_NOT_FOUND, "Requested resource not found");
  } else if (step.key_error.has_value()) {
    Refuse(outcome, api::INVALID, ToStd(step.key_error->message()));
  } else if (step.cell == nullptr) {
    Refuse(outcome, api::WRONG_GROUP,
           absl::StrCat("the key is not in the range of group ", state.catalog.group()));
  } else if (RefusesWrites(*step.table) && step.fence == nullptr) {
    Refuse(outcome, api::READ_ONLY, WhyWritesAreRefused(*step.table));
  } else if (chunk.locks.Find(step.cell->key()) != nullptr) {
    Refuse(outcome, api::CONFLICT, "a transaction holds the item");
  }
  return outcome.code() != api::OK;
}

bool IsSeedStep(const ChunkStep& step) {
  return step.fence != nullptr && model::IsSeed(step.command->write().project());
}

absl::Status ExecuteOn(ChunkStep& step, Cell& cell, ProjectedRows& rows) {
  if (IsSeedStep(step)) {
    return ExecuteSeed(*step.table, step.command->write().project(), step.version, step.stamp, cell,
                       step.owed, *step.outcome);
  }
  if (step.put.has_value()) {
    ExecutePut(*step.table, step.put->item, step.version, step.stamp, cell, *step.outcome);
    return absl::OkStatus();
  }
  return ExecuteWrite(*step.table, step.command->write(), *step.command, cell, rows, *step.outcome);
}

// The deletion of an absent item gets a time and a record too, to beat older writes of other
// regions.
absl::Status FinishGlobalWrite(const GroupState& state, Chunk& chunk, ChunkStep& step,
                               Cell& after) {
  const command::Write* write = step.put.has_value() ? nullptr : &step.command->write();
  std::optional<regions::Increments> increments =
      TryGlobalWrite(*step.table, write, step.stamp, *step.cell, after, *step.outcome);
  if (!increments.has_value()) return absl::OkStatus();
  const std::string_view item = after.EncodedIfPresent();
  absl::Status advanced =
      AdvanceClock(state, *step.table, *step.cell, item, *std::move(increments), step.stamp);
  if (!advanced.ok()) return advanced;
  RecordChange(state, chunk, *step.table, *step.cell, item, {.stamp = step.stamp});
  if (after.changed()) step.cell->Adopt(after);
  return absl::OkStatus();
}

// Works on copies: the record needs both items, and the write may still be refused for what it
// owes.
absl::Status ExecuteWatched(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  Cell after{std::string()};
  after.Borrow(*step.cell);
  std::optional<Cell> fence;
  if (step.fence != nullptr) fence.emplace(std::string()).Borrow(*step.fence);
  ProjectedRows rows{fence.has_value() ? &*fence : nullptr, step.owed};
  if (absl::Status tried = ExecuteOn(step, after, rows); !tried.ok()) return tried;
  if (step.table->has_regions()) return FinishGlobalWrite(state, chunk, step, after);
  if (step.owed != nullptr && step.fence == nullptr) {
    const command::Write* write = step.put.has_value() ? nullptr : &step.command->write();
    rows.owes = OwedByWrite(*step.table, write, step.stamp, *step.cell, after);
  }
  if (rows.owes.has_value()) {
    absl::Status status = CheckRoomToOwe(state, chunk, *step.table, step.stamp, *rows.owes,
                                         fence.has_value(), *step.owed, *step.outcome);
    if (!status.ok() || step.outcome->code() != api::OK) return status;
    status = Owe(state, chunk, *std::move(rows.owes), step.stamp, *step.owed);
    if (!status.ok()) return status;
  }
  if (fence.has_value() && fence->changed()) step.fence->Adopt(*fence);
  if (!after.changed()) return absl::OkStatus();
  std::string_view source;
  if (step.fence != nullptr) source = step.command->write().project().source();
  RecordChange(state, chunk, *step.table, *step.cell, after.EncodedIfPresent(),
               OriginOf(step.stamp, {}, source));
  step.cell->Adopt(after);
  return absl::OkStatus();
}

void LocateItem(const GroupState& state, Chunk& chunk, ChunkStep& step,
                const absl::StatusOr<model::EncodedKey>& key, bool ask) {
  if (!key.ok()) {
    step.key_error = key.status();
    return;
  }
  step.bucket = storage::BucketOf(key->hash);
  if (state.catalog.Owns(step.bucket)) {
    step.cell = chunk.TouchItem(
        *step.table, storage::DataKey(step.table->space(), key->hash, key->partition, key->sort),
        ask);
    if (step.command == nullptr || !step.command->write().has_project() ||
        step.command->write().project().has_drafts() ||
        model::IsSeed(step.command->write().project())) {
      step.owed = chunk.TouchOwed(*step.table, *key);
    }
  }
}

}  // namespace

void LocatePut(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  LocateRecorded(state, chunk, step.put->session);
  step.table = state.catalog.FindSpace(step.put->space);
  if (step.table != nullptr) {
    LocateItem(state, chunk, step, model::KeyOfItem(*step.table, step.put->item),
               PutAsksForItem(*step.table));
    LocateAnswer(state, chunk, step, step.put->session);
  }
}

void LocateWrite(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  const command::Write& write = step.command->write();
  const SessionParts session(write.session());
  LocateRecorded(state, chunk, session);
  step.table = state.catalog.FindSpace(write.space());
  if (step.table == nullptr) {
    return;
  }
  const absl::StatusOr<model::EncodedKey> key = KeyOfWrite(*step.table, write);
  LocateItem(state, chunk, step, key, AsksForItem(*step.table, write));
  LocateAnswer(state, chunk, step, session);
  if (step.cell != nullptr) {
    step.fence = chunk.TouchFence(*step.table, write, *key);
  }
}

absl::Status WriteItem(GroupState& state, Chunk& chunk, ChunkStep& step) {
  if (RefuseWrite(state, chunk, step)) return absl::OkStatus();
  const bool watched = step.owed != nullptr || model::RecordsChanges(*step.table);
  ProjectedRows rows{step.fence};
  absl::Status executed =
      watched ? ExecuteWatched(state, chunk, step) : ExecuteOn(step, *step.cell, rows);
  const api::Code code = step.outcome->code();
  if (!executed.ok() || code == api::BACKLOG_FULL || code == api::NO_ROW) return executed;
  if (step.put.has_value()) {
    RecordOutcome(state, chunk, step, step.put->session, step.bucket);
  } else {
    RecordOutcome(state, chunk, step, step.command->write().session(), step.bucket);
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
