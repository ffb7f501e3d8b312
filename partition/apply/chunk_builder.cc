#include "partition/apply/chunk_builder.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/apply/backup_steps.h"
#include "partition/apply/drop_fences.h"
#include "partition/apply/fill_index.h"
#include "partition/apply/once.h"
#include "partition/apply/purge.h"
#include "partition/apply/retime.h"
#include "partition/apply/transact_steps.h"
#include "partition/apply/write.h"
#include "partition/apply/write_behind.h"
#include "partition/commands/command_version.h"
#include "partition/commands/known_fields.h"
#include "partition/model/seed.h"
#include "partition/rows/require.h"
#include "partition/state/admission.h"
#include "raft/codec.h"

namespace fastpath::partition {

namespace {

absl::StatusOr<const command::Command*> ParseCommand(Chunk& chunk, std::string_view payload) {
  auto* command = google::protobuf::Arena::CreateMessage<command::Command>(&chunk.arena);
  if (!command->ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    return absl::DataLossError("a command that does not parse");
  }
  if (command->version() == 0 || command->version() > kCommandVersion) {
    return absl::UnimplementedError(
        absl::StrCat("command version ", command->version(), " is not known"));
  }
  if (!OfItsVersion(*command)) {
    return absl::UnimplementedError("a command that its version does not know");
  }
  if (!FullyKnown(*command) || command->op_case() == command::Command::OP_NOT_SET ||
      (command->has_write() && (command->write().op_case() == command::Write::OP_NOT_SET ||
                                command->write().has_check()))) {
    return absl::UnimplementedError("a command with a field that is not known");
  }
  if (command->has_set_version() && command->set_version().version() > kCommandVersion) {
    return absl::UnimplementedError(absl::StrCat(
        "the cluster goes to version ", command->set_version().version(), ", which is not known"));
  }
  return command;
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
        model::IsSeed(step.command->write().project())) {
      step.owed = chunk.TouchOwed(*step.table, *key);
    }
  }
}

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

absl::Status AddCommand(const GroupState& state, Chunk& chunk, const raft::Entry& entry,
                        ChunkStep& step, bool* last_of_chunk) {
  step.put = ReadPlainPut(*entry.payload);
  if (!step.put.has_value()) {
    absl::StatusOr<const command::Command*> parsed = ParseCommand(chunk, *entry.payload);
    if (!parsed.ok()) {
      return parsed.status();
    }
    step.command = *parsed;
  }
  step.version = step.put.has_value() ? step.put->version : step.command->version();
  step.stamp = step.put.has_value() ? step.put->stamp : step.command->stamp();
  if (step.stamp <= chunk.stamp) {
    return absl::DataLossError(absl::StrCat("stamp ", step.stamp, " is not above ", chunk.stamp));
  }
  chunk.stamp = step.stamp;
  step.outcome = google::protobuf::Arena::CreateMessage<command::Outcome>(&chunk.arena);
  if (step.put.has_value()) {
    LocatePut(state, chunk, step);
  } else if (step.command->has_write()) {
    LocateWrite(state, chunk, step);
  } else if (step.command->has_transact()) {
    LocateTransact(state, chunk, step);
  } else if (step.command->has_purge()) {
    LocatePurge(state, chunk, step);
  } else if (step.command->has_retime()) {
    LocateRetime(state, chunk, step);
    *last_of_chunk = step.command->retime().through();
  } else if (step.command->has_fill_index()) {
    LocateFillIndex(state, chunk, step);
    *last_of_chunk = RecordsProgress(step.command->fill_index());
  } else if (step.command->has_drop_fences()) {
    LocateDropFences(state, chunk, step);
    *last_of_chunk = !step.command->drop_fences().through().empty();
  } else if (step.command->has_settle_owed()) {
    LocateReceipts(state, chunk, step);
  } else if (step.command->has_load_rows()) {
    LocateLoad(state, chunk, step);
  } else {
    *last_of_chunk = step.command->has_time() ? step.command->time().has_shift()
                                              : !step.command->has_trim_stream();
  }
  return absl::OkStatus();
}

absl::Status AddStep(const GroupState& state, Chunk& chunk, const raft::Entry& entry,
                     bool* last_of_chunk) {
  Require(entry.index == chunk.index + 1, "entries continue the last batch");
  ChunkStep step{.term = entry.term, .index = entry.index, .kind = entry.kind};
  if (entry.kind == raft::EntryKind::kConfiguration) {
    absl::StatusOr<raft::Configuration> decoded = raft::DecodeConfiguration(*entry.payload);
    if (!decoded.ok()) {
      return absl::DataLossError(decoded.status().message());
    }
    step.configuration = *std::move(decoded);
    *last_of_chunk = true;
  } else if (entry.kind == raft::EntryKind::kCommand) {
    if (absl::Status added = AddCommand(state, chunk, entry, step, last_of_chunk); !added.ok()) {
      return added;
    }
  }
  chunk.index = entry.index;
  chunk.term = entry.term;
  chunk.steps.push_back(std::move(step));
  return absl::OkStatus();
}

}  // namespace

absl::Status BuildChunk(const GroupState& state, absl::Span<const raft::Entry> entries,
                        Chunk& chunk) {
  chunk.Begin(state);
  size_t bytes = 0;
  for (const raft::Entry& entry : entries.subspan(0, kChunkEntriesLimit)) {
    bool last = false;
    if (absl::Status added = AddStep(state, chunk, entry, &last); !added.ok()) {
      // The entries before a bad one are applied first.
      return chunk.steps.empty() ? added : absl::OkStatus();
    }
    bytes += entry.payload->size();
    const size_t rows =
        chunk.overlay.cells().size() + chunk.lock_keys.size() + chunk.asked.rows().size();
    if (last || bytes >= kChunkLimitBytes || rows >= kChunkRowsLimit) {
      break;
    }
  }
  return absl::OkStatus();
}

}  // namespace fastpath::partition
