#include "partition/apply/evaluator.h"

#include <algorithm>
#include <utility>

#include "partition/apply/backup_steps.h"
#include "partition/apply/drop_fences.h"
#include "partition/apply/fill_index.h"
#include "partition/apply/once.h"
#include "partition/apply/purge.h"
#include "partition/apply/retime.h"
#include "partition/apply/stream.h"
#include "partition/apply/transact_steps.h"
#include "partition/apply/transact_tokens.h"
#include "partition/apply/write_behind.h"
#include "partition/apply/write_step.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/rows/require.h"

namespace fastpath::partition {

namespace {

void Reconfigure(const GroupState& state, Chunk& chunk, const ChunkStep& step) {
  chunk.configuration = step.configuration;
  chunk.catalog = state.catalog;
  chunk.catalog->Reconfigured(chunk.rows);
  if (state.catalog.group() == raft::kMetaGroup) {
    chunk.meta = state.meta;
    chunk.meta->Reconfigured(chunk.catalog->Descriptor(step.configuration), step.index, chunk.rows);
  }
}

// Meta's rows have real times, since people read them and nodes compare them with their clocks.
void ApplyToMeta(const GroupState& state, Chunk& chunk, ChunkStep& step, command::Command command,
                 uint64_t real_time) {
  command.set_stamp(real_time);
  chunk.meta = state.meta;
  chunk.meta->Apply(command, step.index, chunk.rows, *step.outcome);
}

void ChangeMeta(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  if (state.catalog.group() != raft::kMetaGroup) {
    Refuse(*step.outcome, api::INVALID, "only the meta group executes this command");
    return;
  }
  Require(Meta::Understands(*step.command), "every known command is executed");
  ApplyToMeta(state, chunk, step, *step.command, state.catalog.shifts().RealTime(step.stamp));
}

void ShiftTime(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  Catalog catalog = state.catalog;
  if (!catalog.Shift(step.command->time().shift(), step.stamp, chunk.rows, *step.outcome)) {
    return;
  }
  if (catalog.group() == raft::kMetaGroup) {
    command::Command note = *step.command;
    note.mutable_note();
    const TimeShifts& shifts = catalog.shifts();
    ApplyToMeta(state, chunk, step, std::move(note), shifts.RealTime(shifts.floor() + 1));
  }
  chunk.catalog = std::move(catalog);
}

absl::Status EvaluateCommand(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const command::Command& command = *step.command;
  switch (command.op_case()) {
    case command::Command::kWrite:
      return Once(state, chunk, step, command.write().session(), WriteItem);
    case command::Command::kTransact:
      return EvaluateTransact(state, chunk, step);
    case command::Command::kDropFences:
      return EvaluateDropFences(state, chunk, step);
    case command::Command::kSettleOwed:
      return EvaluateReceipts(state, chunk, step);
    case command::Command::kLoadRows:
      return EvaluateLoad(state, chunk, step);
    case command::Command::kPin:
      EvaluatePin(state, chunk, step);
      break;
    case command::Command::kTrimStream:
      EvaluateTrimStream(state, chunk, command.trim_stream());
      break;
    case command::Command::kTime:
      if (command.time().has_shift()) ShiftTime(state, chunk, step);
      break;
    case command::Command::kPurge:
      EvaluatePurge(state, chunk, step);
      break;
    case command::Command::kRetime:
      EvaluateRetime(state, chunk, step);
      break;
    case command::Command::kFillIndex:
      EvaluateFillIndex(state, chunk, step);
      break;
    case command::Command::kDigest:
      chunk.digest = true;
      break;
    case command::Command::kSetTable:
      chunk.table = state.catalog.SetTable(command.set_table().table(), step.stamp, chunk.rows,
                                           *step.outcome);
      if (command.version() >= kHistoryVersion) BeginRestoredStream(state, chunk);
      break;
    case command::Command::kSetVersion:
      chunk.catalog = state.catalog;
      chunk.catalog->SetVersion(command.set_version().version(), chunk.rows);
      break;
    case command::Command::kRaiseFloor:
      chunk.table = state.catalog.RaiseFloor(command.raise_floor(), chunk.rows, *step.outcome);
      break;
    default:
      ChangeMeta(state, chunk, step);
  }
  return absl::OkStatus();
}

absl::Status EvaluateStep(GroupState& state, Chunk& chunk, ChunkStep& step) {
  switch (step.kind) {
    case raft::EntryKind::kNoop:
      return absl::OkStatus();
    case raft::EntryKind::kConfiguration:
      Reconfigure(state, chunk, step);
      return absl::OkStatus();
    case raft::EntryKind::kCommand:
      if (!chunk.trial.has_value()) {  // A step that has paused did this before.
        state.sessions.Sweep(step.stamp, chunk.session_changes);
        state.transactions.Sweep(step.stamp, chunk.rows);
        EndTokenGenerations(state, chunk, step.stamp);
        state.answers.Expire(step.stamp, state.catalog.buckets(), chunk.rows);
      }
      return step.put.has_value() ? Once(state, chunk, step, step.put->session, WriteItem)
                                  : EvaluateCommand(state, chunk, step);
  }
  return absl::UnimplementedError("an entry of an unknown kind");
}

// Leaves the steps that are not evaluated yet to the next chunk.
void CutChunk(const GroupState& state, Chunk& chunk) {
  while (chunk.steps.size() > chunk.evaluated) {
    chunk.steps.pop_back();
  }
  chunk.index = chunk.steps.back().index;
  chunk.term = chunk.steps.back().term;
  chunk.stamp = state.applied.stamp;
  for (const ChunkStep& step : chunk.steps) {
    chunk.stamp = std::max(chunk.stamp, step.stamp);
  }
}

// A put that does not read its item counts as no work.
size_t WorkBytes(const Cell* cell) { return cell == nullptr || !cell->asked() ? 0 : cell->bytes(); }

}  // namespace

absl::Status EvaluateChunk(GroupState& state, Chunk& chunk) {
  for (; chunk.evaluated < chunk.steps.size() && !chunk.turn_is_over(); ++chunk.evaluated) {
    if (chunk.worked_bytes >= kChunkRowBytes && !chunk.trial.has_value()) {
      CutChunk(state, chunk);
      break;
    }
    ChunkStep& step = chunk.steps[chunk.evaluated];
    const size_t before = WorkBytes(step.cell);
    if (absl::Status evaluated = EvaluateStep(state, chunk, step); !evaluated.ok()) {
      return evaluated;
    }
    if (chunk.trial.has_value()) {
      break;
    }
    if (step.cell != nullptr) {
      chunk.NoteIndexWork(*step.cell);
    }
    chunk.NoteWork(
        std::max(before, WorkBytes(step.cell)),
        step.command != nullptr && step.command->has_write() ? &step.command->write() : nullptr);
  }
  state.answers.Save(state.catalog.group(), chunk.rows);
  return absl::OkStatus();
}

}  // namespace fastpath::partition
