// A group's own metadata: its range, epoch, command version, tables and lineage (lineage.h). They
// are stored in group-local rows, which move with the group:
//
//   descriptor row := u8(format = 1) varint(epoch) varint(version) u8(empty)
//                     first:u16be last:u16be shifts (time_shifts.h; since command version 15)
//   table row      := u8(format = 1) api.Table
//
// A dropped table keeps a row with only its space and DELETING, so that a late SetTable cannot
// bring it back. The newest kDroppedTablesKept such rows are kept. A live table's row also has the
// time and progress of its last TTL change, and the floors of its sources.
//
// Value type, thread-safe like other values. A change takes effect once its rows are in the engine:
// the owner then installs a changed copy, or calls Take for one table.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "partition/api.pb.h"
#include "partition/catalog/lineage.h"
#include "partition/catalog/time_shifts.h"
#include "partition/command.pb.h"
#include "partition/commands/command_version.h"
#include "partition/protocol/key_share.h"
#include "partition/rows/value_header.h"
#include "storage/engine.h"
#include "storage/keys.h"

namespace fastpath::partition {

// A group's first state is at this place of its log. Never-change.
inline constexpr raft::Index kBirthIndex = 1;
inline constexpr raft::Term kBirthTerm = 1;

inline constexpr size_t kDroppedTablesKept = 1024;
inline constexpr int kFloorsLimit = 100;  // Per table, before kManyFloorsVersion.

class Catalog {
 public:
  Catalog() = default;
  explicit Catalog(raft::GroupId group) : group_(group) {}
  // The catalog of a new group, from its first descriptor.
  Catalog(const api::GroupDescriptor& descriptor, uint32_t version);

  raft::GroupId group() const { return group_; }
  uint64_t epoch() const { return epoch_; }
  uint32_t version() const { return version_; }
  const TimeShifts& shifts() const { return shifts_; }
  const Lineage& lineage() const { return lineage_; }
  const storage::BucketRange& buckets() const { return buckets_; }
  // The share by which the limits of a command of that version grow.
  KeyShare ShareAt(uint32_t command_version) const {
    const bool grows = command_version >= kKeyShareVersion && !buckets_.empty;
    return grows ? KeyShare(buckets_.first, buckets_.last) : KeyShare();
  }
  bool Owns(storage::Bucket bucket) const {
    return !buckets_.empty && buckets_.first <= bucket && bucket <= buckets_.last;
  }

  const std::vector<api::Table>& tables() const { return tables_; }  // By space.
  const api::Table* FindTable(std::string_view name) const;  // Hides one that is being restored.
  const api::Table* FindSpace(storage::SpaceId space) const;
  // The table whose fences (fence.h) are in this space.
  const api::Table* FindFenceSpace(storage::SpaceId space) const;
  // The table whose fences, index rows, stream, journal, owed rows or clock rows are in this space.
  const api::Table* FindOwner(storage::SpaceId space) const;
  bool WasDropped(storage::SpaceId table) const { return dropped_.contains(table); }
  bool has_journals() const { return journals_ > 0; }
  bool HasPartitionedIndex(storage::SpaceId index_space) const;
  // The spaces of all tables and of their other rows, ascending.
  std::vector<storage::SpaceId> spaces() const;
  std::vector<storage::KeyRange> ranges() const;
  // The items, or the fences, of one table in this group.
  storage::KeyRange DataRange(storage::SpaceId space) const;
  api::GroupDescriptor Descriptor(const raft::Configuration& configuration) const;

  // A table command adds its rows to `batch` and returns a TableChange. Pass that to Take once the
  // rows are written. Copying the catalog instead would take half a second for a thousand tables in
  // a thousand groups.
  struct TableChange {
    std::optional<api::Table> put;
    std::optional<storage::SpaceId> dropped;
  };
  TableChange SetTable(const api::Table& table, Stamp stamp, storage::WriteBatch& batch,
                       command::Outcome& outcome) const;
  // Ends the table's TTL change, if the table is at this revision.
  TableChange Retimed(storage::SpaceId space, uint64_t revision, storage::WriteBatch& batch) const;
  // The source's deletions up to `position` are forgotten.
  TableChange RaiseFloor(const command::RaiseFloor& raise, uint32_t version,
                         storage::WriteBatch& batch, command::Outcome& outcome) const;
  // Marks the sweep as finished for the floors in `drop` that have not moved since.
  TableChange FencesDropped(const command::DropFences& drop, storage::WriteBatch& batch) const;
  // The command's index, if it is still being filled; otherwise null.
  const api::Index* IndexToFill(const command::FillIndex& fill) const;
  // Records the command's progress. Requires IndexToFill.
  TableChange IndexFilled(const command::FillIndex& fill, storage::WriteBatch& batch) const;
  // Marks the group's partitioned indexes DELETING that have this state in `sent`.
  TableChange CloseIndexes(const api::Table& sent, storage::WriteBatch& batch) const;
  // For a recovery: the table's row without its partitioned indexes. Their rows are not deleted.
  TableChange ForgetPartitionedIndexes(const api::Table& table, storage::WriteBatch& batch) const;
  void Take(TableChange change);
  // Requires a version that this binary knows.
  void SetVersion(uint32_t version, storage::WriteBatch& batch);
  // Repairs log time. A new shift starts a TTL change in every table that has a TTL attribute.
  // False: nothing has changed, because the command is late or is refused.
  bool Shift(api::TimeShift shift, Stamp stamp, storage::WriteBatch& batch,
             command::Outcome& outcome);
  void Reconfigured(storage::WriteBatch& batch);  // The group's members have changed.
  // Write the rows of the two halves. The first returns the group's catalog after the split.
  Catalog LowerHalf(const Lineage::Split& split, storage::WriteBatch& batch) const;
  void PutUpperHalf(const Lineage::Split& split, storage::WriteBatch& batch) const;

  // Restore one row while the group loads. DataLoss: the row is malformed.
  absl::Status RestoreDescriptor(std::string_view value);
  absl::Status RestoreLineage(std::string_view value) { return lineage_.Restore(value); }
  absl::Status RestoreTable(std::string_view value);
  void PutDescriptor(storage::WriteBatch& batch) const;

 private:
  TableChange Update(const api::Table& known, const api::Table& table, Stamp stamp,
                     storage::WriteBatch& batch, command::Outcome& outcome) const;
  // Gives `now` the indexes that the group has after a change from `known`, which is null for a new
  // table. Deletes the rows of removed indexes.
  void TakeIndexes(const api::Table* known, Stamp stamp, api::Table& now,
                   storage::WriteBatch& batch) const;
  void NoteSpaces(const api::Table& table, bool taken);
  bool SpacesAreFree(const api::Table& table) const;
  TableChange Put(api::Table table, storage::WriteBatch& batch) const;
  TableChange Drop(storage::SpaceId space, storage::WriteBatch& batch) const;
  // Deletes the records of a stream, or owed rows, and their tally.
  void DropCounted(storage::SpaceId space, storage::WriteBatch& batch) const;
  void PutTable(const api::Table& table, storage::WriteBatch& batch) const;
  void PutDropped(storage::SpaceId space, storage::WriteBatch& batch) const;
  void Insert(api::Table table);
  void Reindex();

  raft::GroupId group_ = 0;
  uint64_t epoch_ = 0;
  uint32_t version_ = 0;
  storage::BucketRange buckets_;
  TimeShifts shifts_;
  Lineage lineage_;
  std::vector<api::Table> tables_;
  std::set<storage::SpaceId> dropped_;
  absl::flat_hash_map<std::string, size_t> by_name_;  // Indexes into tables_.
  // From each other space of a table to that of its items.
  absl::flat_hash_map<storage::SpaceId, storage::SpaceId> owners_;
  int journals_ = 0;  // So many of `tables_` have one.
};

// The spaces of all tables of the map, ascending.
std::vector<storage::SpaceId> SpacesIn(const api::Map& map);

// Conversions between the descriptor's fields and the storage room's range.
storage::BucketRange BucketsOf(const api::GroupDescriptor& descriptor);
void SetMembers(const raft::Configuration& configuration, api::GroupDescriptor& descriptor);
raft::Configuration ConfigurationOf(const api::GroupDescriptor& descriptor);

bool HasPartitionedIndexes(const api::Table& table);
// Whether the answers to the table's writes wait for rows in other groups.
bool WritesAwaitIndexes(const api::Table& table);
// Null: the table's indexes have all its items.
const api::Index* FirstUnfilledIndex(const api::Table& table);
// Null: no table's TTL change is under way.
const api::Table* FirstRetiming(const std::vector<api::Table>& tables);

}  // namespace fastpath::partition
