// A chunk is a run of log entries that are applied together: their rows are read by one MultiGet,
// changed in memory in log order, and written as one batch. Where chunks end has no effect on the
// state (partition/DESIGN.md, "Apply").
//
// Threads: the executor of the group. Ownership: the entries and the group's state outlive the
// chunk's contents, which point into both.
#pragma once

#include <array>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "google/protobuf/arena.h"
#include "partition/apply/overlay.h"
#include "partition/apply/plain_put.h"
#include "partition/model/key.h"
#include "partition/regions/increments.h"
#include "partition/state/group_state.h"

namespace fastpath::partition {

// The last entry of a chunk may pass each of these limits but the first.
inline constexpr size_t kChunkEntriesLimit = 1024;
inline constexpr size_t kChunkLimitBytes = 4u << 20;  // Of the entries' payloads.
inline constexpr size_t kChunkRowsLimit = 2048;       // Items, locks, tokens and answers.
inline constexpr size_t kChunkRowBytes = 8u << 20;    // Of rows read, and of items worked on.
// After working on so many bytes of items, apply lets the thread's other tasks run.
inline constexpr size_t kTurnLimitBytes = 1u << 20;

// A row of the TTL index that a Purge names.
struct TtlRow {
  explicit TtlRow(std::string key) : key(std::move(key)) {}
  const std::string key;
  bool stored = false;  // After the steps evaluated so far.
};

// One item of a Purge.
struct PurgeTarget {
  enum class Kind : uint8_t {
    kForeign,  // Not in this group's range, or malformed.
    kOrphan,   // Its table was dropped.
    kOwn,      // The fields below are set.
  };
  Kind kind = Kind::kForeign;
  const api::Table* table = nullptr;
  storage::Bucket bucket = 0;
  TtlRow* row = nullptr;  // Null if the item itself is read.
};

// One write of a transaction's Begin or Prepare.
struct TransactPart {
  const command::Write* write = nullptr;
  const api::Table* table = nullptr;      // Null: there is no such table.
  std::optional<absl::Status> key_error;  // The key does not fit the table.
  Cell* cell = nullptr;                   // Null: one of the above, or another group owns the key.
  Cell* fence = nullptr;                  // Only for a Project.
  Cell* owed = nullptr;                   // For a client's write, or a Project with drafts.
};

// The rows as one such write would leave them.
struct TriedPart {
  explicit TriedPart(std::string key) : item(std::move(key)) {}
  Cell item;
  std::optional<Cell> fence;      // Only for a Project.
  std::optional<api::Owed> owed;  // The change that the write makes owed.
  bool stale = false;             // The Project is STALE or TOO_OLD, and changes neither row.
  // Only in a global table. Nullopt there: the write has no effect on the item.
  std::optional<regions::Increments> increments;
};

// A transaction's writes, tried on copies of their items (transact_trial.h).
struct Trial {
  std::deque<TriedPart> after;  // One for each part. Empty once a part has failed.
  size_t tried = 0;             // Parts.
  size_t bytes = 0;             // Of the rows that they would leave.
  bool possible = true;         // No part has failed.
};

// One entry of a chunk, or one write of a shared entry. Its messages are in the chunk's arena.
struct ChunkStep {
  raft::Term term = 0;
  raft::Index index = 0;
  raft::EntryKind kind = raft::EntryKind::kNoop;
  raft::Configuration configuration;  // Only for kConfiguration.

  // For kCommand. Either `put` or `command` is set.
  uint32_t version = 0;
  Stamp stamp = 0;
  std::optional<PlainPut> put;
  const command::Command* command = nullptr;
  command::Outcome* outcome = nullptr;

  // For a write of one item, as in TransactPart. Some other commands set `table`, too.
  const api::Table* table = nullptr;
  std::optional<absl::Status> key_error;
  storage::Bucket bucket = 0;
  Cell* cell = nullptr;
  Cell* fence = nullptr;
  Cell* owed = nullptr;
  std::optional<Answers::Rows> answers;  // Set if the write has a cell, and may have an answer.
  Answers::Rows alias_answers{};         // Those of its session's alias.

  std::vector<PurgeTarget> purged;  // One for each item of a Purge.
  // The rows that any other command names. With SettleOwed, null is a key of another group. With a
  // Merge, it is a locked item.
  std::vector<Cell*> named;
  std::vector<TransactPart> parts;  // The writes of a Begin or Prepare.
};

struct Chunk {
  Chunk();
  // The groups of a thread share a few chunks, so that their memory stays in the processor's cache.
  static std::unique_ptr<Chunk> Take();
  static void Give(std::unique_ptr<Chunk> chunk);

  // Makes it an empty chunk that follows the applied state.
  void Begin(const GroupState& state);
  ChunkStep& AddStep(const raft::Entry& entry);
  Meta& CopyMeta(const GroupState& state);  // Sets `meta`.
  size_t entries() const { return steps.back().index - steps.front().index + 1; }
  // The cell of an item. That of its clock row follows it. `ask`: see Cell::Ask.
  Cell* TouchItem(const api::Table& table, std::string data_key, bool ask = true);
  // The cells of those data keys that belong to the table and to this group.
  std::vector<Cell*> TouchItems(const Catalog& group, const api::Table& table,
                                const google::protobuf::RepeatedPtrField<std::string>& keys);
  // The cell of a Project's fence. Null for other writes, and if the table takes no projections.
  Cell* TouchFence(const api::Table& table, const command::Write& write,
                   const model::EncodedKey& key);
  // The cell of an item's owed row. Null if the table does not write behind.
  Cell* TouchOwed(const api::Table& table, const model::EncodedKey& key);
  // The tally of a space after the steps evaluated so far; and the same, to change it.
  Tally TallyNow(const GroupState& state, storage::SpaceId space) const;
  Tally& ChangeTally(const GroupState& state, storage::SpaceId space);

  std::vector<std::string> KeysToRead();
  // Takes the values of KeysToRead(), in that order. DataLoss: a row is damaged or missing.
  absl::Status TakeRows(std::vector<std::optional<std::string>> values);
  // Counts work on an item of that size. `write`, if there is one, adds the cost of its condition.
  void NoteWork(size_t bytes, const command::Write* write);
  // Counts the rows that a change of the cell may write into indexes.
  void NoteIndexWork(const Cell& cell);
  bool turn_is_over() const { return turn_bytes >= kTurnLimitBytes; }
  // All changes of the evaluated steps, with the applied row. `before` is the catalog that they
  // were evaluated with. May be called again.
  storage::WriteBatch Batch(const Catalog& before, std::string_view encoded_configuration);

  std::vector<ChunkStep> steps;
  // The applied row after the last step.
  raft::Index index = 0;
  raft::Term term = 0;
  Stamp stamp = 0;

  // Rows that are read.
  Overlay overlay;                                         // Items, clock rows, fences, owed rows.
  std::vector<std::string> record_keys;                    // Answers recorded before this chunk,
  absl::flat_hash_map<std::string, std::string> recorded;  // and their values.
  std::deque<TtlRow> ttl_rows;
  absl::flat_hash_map<std::string_view, TtlRow*> ttl_row_of;  // By key.
  std::vector<std::string> lock_keys;  // Names of earlier locks that this chunk may release,
  absl::flat_hash_map<std::string, std::string> lock_values;  // and the locks' values.
  AskedRows asked;                                            // Tokens and answers.
  TokenRows tokens{&asked};
  std::vector<storage::KeyRange> to_count;  // For a Split: owed rows that are not counted yet,
  Tallies counted;                          // and those that are.
  std::deque<Cell*> to_load;                // For a Merge: rows that are not read yet,
  size_t loaded_bytes = 0;                  // and the size of those that are.

  // Changes, besides those in `overlay`.
  SessionChanges session_changes;
  LockChanges locks{nullptr};
  storage::WriteBatch rows;
  Tallies tallies;
  std::deque<std::string> intended;  // Owns the bytes of the items that transactions commit.
  std::vector<std::pair<Cell*, const api::Index*>> filled;  // Items that a FillIndex named.
  std::deque<EarlierRow> earlier;  // The step changed these items, which have partitioned indexes.
  std::optional<Reigns> reigns;    // Only the first step may begin a reign.
  // Only the last step may set these.
  std::optional<raft::Configuration> configuration;
  std::optional<Catalog> catalog;
  std::optional<Catalog::TableChange> table;
  std::optional<Meta> meta;
  std::optional<std::pair<storage::SpaceId, command::Links>> links;
  std::optional<api::GroupDescriptor> child;  // The step is a Split that is not refused.
  bool digest = false;

  // How far evaluation is.
  size_t evaluated = 0;        // Steps.
  std::optional<Trial> trial;  // Set while the next step is paused in the middle.
  size_t worked_bytes = 0;     // See kChunkRowBytes.
  size_t turn_bytes = 0;       // See kTurnLimitBytes. It carries over to the next chunk.

  // An earlier state, or null. The next copy takes its unchanged tables. The applier lends it.
  std::unique_ptr<Meta> spare_meta;
  std::string scratch;
  alignas(8) std::array<char, 16u << 10> arena_block;
  google::protobuf::Arena arena;

 private:
  void Clear();
};

}  // namespace fastpath::partition
