// The versions of replicated commands (partition/DESIGN.md "Command versions"). A group's version
// is in its own log. The leader proposes nothing newer, and raises the version once all members'
// nodes support a higher one (node/background/upgrade.h). A replica stops at a command with an
// unknown version or field.
#pragma once

#include <cstdint>

#include "partition/command.pb.h"

namespace fastpath::partition {

// The highest command version this binary can apply and propose.
inline constexpr uint32_t kCommandVersion = 30;
// The lowest version at which a group serves. Older groups still replay their logs, so only apply
// and `fastpathd recover` may ask for the versions up to this one.
inline constexpr uint32_t kLowestServedVersion = 28;

// Has writes, tables and members.
inline constexpr uint32_t kFirstVersion = 1;
// Adds Purge.
inline constexpr uint32_t kPurgeVersion = 2;
// Writes report their capacity on request.
inline constexpr uint32_t kCapacityVersion = 3;
// Tables can change after their creation: adds UpdateTable, Retime and their fields in api.Table.
inline constexpr uint32_t kTableUpdateVersion = 3;
// Adds transactions.
inline constexpr uint32_t kTransactVersion = 4;
// An update that only removes no longer creates an item.
inline constexpr uint32_t kRemovalVersion = 5;
// Expressions follow DynamoDB's observed behaviour (partition/expression/evaluate.h).
inline constexpr uint32_t kExpressionVersion = 6;
// Tables store their throughput.
inline constexpr uint32_t kThroughputVersion = 6;
// A table can be deleted while its TTL attribute changes.
inline constexpr uint32_t kDeletionWhileUpdatingVersion = 6;
// Tokens are kept by generation and can be claimed.
inline constexpr uint32_t kTokenVersion = 6;

// Adds projections: Project and its fields in api.Table.
inline constexpr uint32_t kProjectVersion = 7;
// Adds secondary indexes: FillIndex and their fields in api.Table and api.Capacity.
inline constexpr uint32_t kIndexVersion = 8;
// Adds streams, write-behind and read-only tables: TrimStream, SettleOwed and fields of api.Table.
inline constexpr uint32_t kStreamVersion = 9;
// Adds Place: moves, zones, and nodes that are drained or removed.
inline constexpr uint32_t kPlaceVersion = 10;
// Adds access keys and the audit log.
inline constexpr uint32_t kAccessVersion = 11;
// Adds backups: Pin, LoadRows and tables that are being restored.
inline constexpr uint32_t kBackupVersion = 12;
// Adds seeds: a Project of the source model::kSeedSource.
inline constexpr uint32_t kSeedVersion = 13;
// The answers of SDKs' writes are kept by generation (answers.h).
inline constexpr uint32_t kAnswerVersion = 14;
// Tables and indexes store their tuning.
inline constexpr uint32_t kTuningVersion = 14;
// An update that only removes succeeds on an absent item, also if its paths are nested.
inline constexpr uint32_t kNestedRemovalVersion = 14;
// Log time can be repaired: adds api.TimeShift.
inline constexpr uint32_t kShiftVersion = 15;
// A restored table's stream repeats no sequence, and a new cluster no space (history.h).
inline constexpr uint32_t kHistoryVersion = 15;
// Sessions belong to access keys (auth/session_owner.h).
inline constexpr uint32_t kSessionOwnerVersion = 15;
// Each access key has its own room in the audit log (meta_access.h).
inline constexpr uint32_t kAuditRoomVersion = 15;
// Adds rights by partition key, the right `project`, and tables that need it.
inline constexpr uint32_t kFineRightsVersion = 15;
// Adds partitioned indexes: Deliver, Delivered and their fields in api.Index.
inline constexpr uint32_t kPartitionedIndexVersion = 16;
// Tables and access keys can have enforced budgets, and tables can hide their hot keys.
inline constexpr uint32_t kBudgetVersion = 16;
// Adds index keys of several attributes.
inline constexpr uint32_t kMultiAttributeKeyVersion = 16;
// Adds Migrate, and the twins of indexes.
inline constexpr uint32_t kMigrationVersion = 16;
// Programs with this version read no index of the old layout, and begin its migration themselves.
inline constexpr uint32_t kOneLayoutVersion = 29;
// Adds Split, and meta's commands for it.
inline constexpr uint32_t kSplitVersion = 17;
// Adds SetTable.only_close.
inline constexpr uint32_t kIndexClosingVersion = 17;
// Adds journals, and the restore times of transactions.
inline constexpr uint32_t kJournalVersion = 18;
// Tables can ask for encryption at rest.
inline constexpr uint32_t kEncryptedVersion = 18;
// Adds global tables: Merge, DropTombstones and their fields in api.Table.
inline constexpr uint32_t kRegionVersion = 19;
// A node's row has its zone, `strict_zones` and `leader_zones`.
inline constexpr uint32_t kZoneVersion = 19;
// Groups record their reigns, and give witnesses.
inline constexpr uint32_t kReignVersion = 20;
// Adds meta's memos.
inline constexpr uint32_t kMemoVersion = 20;
// A region's removal can be cancelled, or delete its copy. A copy can be diverged.
inline constexpr uint32_t kCopyStatesVersion = 21;
// Adds the right `replicate`. New keys need `read` to copy a table elsewhere.
inline constexpr uint32_t kReplicateVersion = 21;
// An item that only increments have created yields to other regions' writes.
inline constexpr uint32_t kYieldingVersion = 21;
// Removing an async index or its table also removes its rows from the outbox.
inline constexpr uint32_t kOutboxRemovalVersion = 21;
// A table may have the floors of more than 100 sources.
inline constexpr uint32_t kManyFloorsVersion = 21;
// A Merge stores witnesses of its peer.
inline constexpr uint32_t kLinkWitnessVersion = 21;
// A stale Project tells the cut of a deleted row.
inline constexpr uint32_t kCutVersion = 21;
// A projected row with the values of its item moves only the fence.
inline constexpr uint32_t kUnchangedRowVersion = 21;
// Projected rows and seeds may have values that an index key cannot take.
inline constexpr uint32_t kUnfitKeysVersion = 21;
// A node's row has its host, and a move can have the reason HOST.
inline constexpr uint32_t kHostVersion = 22;
// Adds Transact.Commit: one group of a transaction commits last, without locks.
inline constexpr uint32_t kCommitVersion = 23;
// A table keeps the streams that a newer one has replaced.
inline constexpr uint32_t kEarlierStreamsVersion = 24;
// A table can name the pair that serves its fresh reads.
inline constexpr uint32_t kFreshVersion = 25;
// The answer of an SDK's write has the nonce of its first attempt.
inline constexpr uint32_t kNonceVersion = 26;
// An operator can keep leaders off a node.
inline constexpr uint32_t kNoLeadersVersion = 26;
// Expired items can linger: adds Table.ttl_grace_s.
inline constexpr uint32_t kGraceVersion = 26;
// Transactions that only check an item share its lock.
inline constexpr uint32_t kSharedLockVersion = 26;
// The limits of answers and tokens refill evenly.
inline constexpr uint32_t kPaceVersion = 26;
// A group's limits grow with its share of the keys.
inline constexpr uint32_t kKeyShareVersion = 27;
// A table can have a journal for its copy in PostgreSQL: adds Table.sql_copy.
inline constexpr uint32_t kSqlCopyVersion = 28;
// A write can require the version of its item: adds Condition.item_version.
inline constexpr uint32_t kItemVersionVersion = 28;
// A table with a TTL attribute can have fresh reads.
inline constexpr uint32_t kFreshTtlVersion = 29;
// Several writes can share an entry (apply/shared_entry.h).
inline constexpr uint32_t kSharedEntryVersion = 29;
// Adds vector indexes.
inline constexpr uint32_t kVectorVersion = 29;
// Drafts can belong to row ids: adds Project.drafts, and fields of WriteBehind and Owed.
inline constexpr uint32_t kRowIdVersion = 30;
// A table can leave its pair: adds Table.left_pair and Table.entity_rules.
inline constexpr uint32_t kLeftPairVersion = 30;
// Conditions can wait for the pair: adds Table.fresh_conditions.
inline constexpr uint32_t kFreshConditionsVersion = 30;
// The stream record of a merge has the stamp of the write in its own region.
inline constexpr uint32_t kWrittenVersion = 30;
// A write reports at least 1,024 bytes for each vector index that it changes.
inline constexpr uint32_t kVectorMinimumVersion = 30;

// Whether the change is about an index.
bool ChangesIndexes(const api::UpdateTableRequest& change);
// Whether it sets the stream, the recovery window, write-behind, read-only, needs_project_right,
// fresh_pair, left_pair, entity_rules, sql_copy, regions or counters, drops earlier streams, or
// ends a restore.
bool ChangesWrites(const api::UpdateTableRequest& change);

// The lowest version that knows the request's rights and budget.
uint32_t VersionOfKeys(const api::KeysRequest& request);

}  // namespace fastpath::partition
