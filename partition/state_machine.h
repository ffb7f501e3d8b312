// One replica's state machine: applies a group's committed commands to the
// engine, and answers reads from it.
//
// Entries are applied in chunks. Each chunk is one atomic write with the applied row, so items,
// sessions, the TTL index, tables, the descriptor and the applied index change together. Equal logs
// give equal states: nothing here reads a clock (partition/DESIGN.md, "Determinism").
//
// Threads: the executor of its engine and group. Ownership: engine and executor outlive it. If a
// snapshot replaces it, reads under way still end: pages with their items, other reads with
// Unavailable. An Apply under way never ends.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/apply/listeners.h"
#include "partition/catalog/time_shifts.h"
#include "partition/changes/tally.h"
#include "partition/command.pb.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/placement/rows.h"
#include "partition/read/other_groups.h"
#include "partition/read/results.h"
#include "partition/rows/value_header.h"
#include "partition/state/admitted.h"
#include "partition/txn/records.h"
#include "raft/ports.h"
#include "storage/engine.h"
#include "storage/keys.h"

namespace fastpath::partition {

class Memos;
class MetaAccess;
class Outbox;

struct GroupState;

class StateMachine : public raft::StateMachine {
 public:
  // Reads the group's rows. NotFound: the engine has no such group.
  static void Load(raft::GroupId group, storage::Engine* engine, ApplyListeners listeners,
                   absl::AnyInvocable<void(absl::StatusOr<std::unique_ptr<StateMachine>>)> done);
  ~StateMachine() override = default;

  // --- raft
  // DataLoss: an entry that does not parse; Unimplemented: an unknown version
  // or field. Both stop the group.
  // void Apply(entries, done) override;

  // Continues an Apply that has stalled (ApplyListeners::stalled). `skip` turns the entry into a
  // time entry, and makes that durable before the next one. That requires that no other replica
  // will ever apply the entry, and that this one never has.
  virtual void Resume(bool skip) = 0;

  virtual const storage::AppliedRow& applied() const = 0;  // How far the state is that reads see.

  // --- checks before proposing
  // Checks limits, types and trees, resolves the table, and checks that the key
  // is this group's. On success `out` is ready to be stamped and proposed.
  virtual std::optional<Refusal> Admit(const api::WriteRequest& request, command::Write* out) = 0;
  // The same for a transaction: its place is this group's, its items may be anywhere.
  virtual std::optional<Refusal> AdmitTransact(const api::TransactWriteRequest& request,
                                               AdmittedTransact* out) = 0;
  // The command version to propose: the last that this group's log has set.
  virtual uint32_t version() const = 0;
  // From this stamp on, any command drops recorded answers of SDKs' writes. UINT64_MAX: none exist.
  virtual Stamp answers_expiry() const = 0;

  // --- reads, of the applied state
  struct ReadPoint {
    // Log time now: items expired by it are hidden. For eventual reads the
    // replica's own estimate.
    Stamp now = 0;
    // For a page of a partitioned index; read during the call only. Null: the group's own state is
    // trusted, and no item can be read.
    const IndexReach* reach = nullptr;
  };
  virtual void Get(const api::GetRequest& request, ReadPoint at,
                   absl::AnyInvocable<void(absl::StatusOr<GetAnswer>)> done) = 0;
  // The engine's key of the row that a Get reads; empty if the request names none.
  virtual std::string RowKeyOf(const api::GetRequest& request) const = 0;
  // Answers as Get does, but during the call. `row_key` is from RowKeyOf, which may have seen an
  // earlier state. False: ask Get, because the request is refused, its row needs the disk, its item
  // has just expired, or it is strong and its item is locked.
  virtual bool GetAtOnce(const api::GetRequest& request, const std::string& row_key, ReadPoint at,
                         api::GetResult& result) = 0;
  // ResourceExhausted: too many reads wait for the disk.
  virtual void Query(const api::QueryRequest& request, ReadPoint at, GotPage done) = 0;
  virtual void Scan(const api::ScanRequest& request, ReadPoint at, GotPage done) = 0;
  virtual void Export(const api::ExportRequest& request, ReadPoint at,
                      absl::AnyInvocable<void(absl::StatusOr<ExportAnswer>)> done) = 0;

  virtual void TableSize(const api::TableSizeRequest& request, ReadPoint at,
                         absl::AnyInvocable<void(absl::StatusOr<TableSizeAnswer>)> done) = 0;

  // `reach` is as in ReadPoint. Without it, the items and rows must all be in this group.
  virtual void VerifyIndex(const api::VerifyIndexRequest& request, GotVerified done,
                           const IndexReach* reach = nullptr) = 0;

  // The index changes that wait for delivery to other groups. It may be one chunk ahead of reads.
  virtual const Outbox& outbox() const = 0;

  // --- streams and write-behind
  // Never waits for a record.
  virtual void ReadStream(const api::ReadStreamRequest& request, GotStream done) = 0;
  virtual void ReadOwed(const api::ReadOwedRequest& request, GotOwed done) = 0;
  virtual const Tallies& tallies() const = 0;
  // The table whose stream records, owed rows or other rows are in this space, or null.
  virtual const api::Table* FindOwner(storage::SpaceId space) const = 0;

  // --- global tables
  // The links of the table with this space. They are empty unless it is global.
  virtual const command::Links& links(storage::SpaceId table) const = 0;
  // The leader calls this before it proposes a Merge, so that a peer's bad bytes stay out of the
  // log. INVALID names the bad state. The refusals that depend on the log's order come only from
  // apply.
  virtual std::optional<Refusal> AdmitMerge(const command::Merge& merge) const = 0;
  // Reads the applied state, and never waits for a record (read/states.h).
  virtual void ReadStates(const api::ReadStatesRequest& request, GotStates done) = 0;

  // --- transactions
  // Each holder is listed once. An invalid request has none.
  virtual std::vector<Holder> HoldersOf(const api::GetRequest& request, Stamp now) const = 0;
  virtual std::vector<Holder> HoldersOf(const api::TransactGetRequest& request,
                                        Stamp now) const = 0;
  // At most kHoldersLimit holders in a page's range. Pass an empty `from` at first. The call sets
  // it to the key at which to continue, or clears it at the end of the range.
  virtual std::vector<Holder> HoldersOf(const api::QueryRequest& request, Stamp now,
                                        std::string* from) const = 0;
  virtual std::vector<Holder> HoldersOf(const api::ScanRequest& request, Stamp now,
                                        std::string* from) const = 0;
  // At most kHoldersLimit holders whose locks are older than `stamp`, in the order of their ids,
  // beginning after the id `after`.
  virtual std::vector<Holder> HoldersSince(Stamp stamp, const std::string& after) const = 0;
  // Whether an item of the table has a lock from `stamp` or before.
  virtual bool HeldSince(storage::SpaceId space, Stamp stamp) const = 0;
  // Null: none, or forgotten. Valid until the next Apply.
  virtual const TransactRecord* FindTransact(const std::string& id) const = 0;
  virtual const absl::btree_map<std::string, TransactRecord>& transacts() const = 0;
  // Whether the session has no record here and has not expired.
  virtual bool IsNew(const api::Session& session) const = 0;
  // Only finds tokens from before command version 6; otherwise null. Valid until the next Apply.
  virtual const TransactToken* FindToken(const std::string& token) const = 0;

  virtual void Observe(const api::TransactGetRequest& request, ReadPoint at,
                       absl::AnyInvocable<void(absl::StatusOr<ObserveAnswer>)> done) = 0;

  // --- catalog
  virtual const api::Table* FindTable(std::string_view name) const = 0;
  virtual const std::vector<api::Table>& tables() const = 0;
  virtual storage::BucketRange buckets() const = 0;
  virtual const TimeShifts& shifts() const = 0;
  virtual std::vector<storage::KeyRange> ranges() const = 0;  // All rows of this group.
  // The spaces of all tables and of their other rows, ascending.
  virtual std::vector<storage::SpaceId> spaces() const = 0;
  virtual storage::KeyRange DataRange(storage::SpaceId space) const = 0;  // Within this group.
  // Descriptor as of the applied state: range, epoch, members. leader_node is 0.
  virtual api::GroupDescriptor descriptor() const = 0;
  // Whether a Split is being written. The engine may then have the child's rows, although
  // buckets() and ranges() still include them.
  virtual bool splitting() const = 0;
  // Only in the meta group: the map as of the applied state.
  virtual const api::Map& map() const = 0;
  // Only in the meta group: a table's tags, by key.
  virtual const api::TagList& tags(storage::SpaceId space) const = 0;
  virtual const PlacementRows& placement() const = 0;  // Only in the meta group.
  virtual const Memos& memos() const = 0;              // Likewise.
  virtual const MetaAccess& access() const = 0;        // Likewise.

  // --- snapshots
  // The applied state now: its place in the log, a view of the engine, and the group's ranges.
  struct SnapshotPoint {
    raft::SnapshotMeta meta;
    storage::View view;
    std::vector<storage::KeyRange> ranges;
  };
  virtual SnapshotPoint Pin() = 0;

  // --- the whole applied state, for backups and for the admission of rare commands
  virtual const GroupState& state() const = 0;
};

// Writes the first rows of a new group, at index 1 and term 1; its log starts after that. Only a
// new cluster does this. Replicas that are added later get a snapshot.
void BootstrapGroup(const api::GroupDescriptor& descriptor, Stamp stamp, storage::WriteBatch& batch,
                    uint32_t version = kCommandVersion);
// The same for meta, with the first map: cluster id, first node, groups.
void BootstrapMeta(const api::Map& map, Stamp stamp, storage::WriteBatch& batch,
                   uint32_t version = kCommandVersion);

}  // namespace fastpath::partition
