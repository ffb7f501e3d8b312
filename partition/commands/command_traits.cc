#include "partition/commands/command_traits.h"

#include <algorithm>

#include "partition/commands/command_version.h"
#include "partition/commands/table_fields.h"
#include "partition/model/seed.h"

// A command without a case, or a description without a member, must not compile.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
#pragma GCC diagnostic error "-Wmissing-field-initializers"

namespace fastpath::partition {
namespace {

constexpr uint32_t VersionIf(bool used, uint32_t version) { return used ? version : kFirstVersion; }

// This holds for a single write and for a write of a transaction.
uint32_t VersionOfItemWrite(const command::Write& write) {
  if (write.has_project()) return write.project().has_drafts() ? kRowIdVersion : kProjectVersion;
  const api::Condition& condition = ConditionOf(write);
  if (condition.has_item_version()) return kItemVersionVersion;
  return VersionIf(condition.has_flat(), kExpressionVersion);
}

bool AddsNothing(const command::Write& write) {
  return write.has_delete_() || write.has_check() || write.project().gone();
}

bool HasNonce(const api::Session& session) { return session.nonce() != 0 || session.runs_anew(); }

CommandTraits TraitsOfWrite(const command::Write& write) {
  return {std::max({VersionOfItemWrite(write), VersionIf(write.return_capacity(), kCapacityVersion),
                    VersionIf(model::IsSeed(write.project()), kSeedVersion),
                    VersionIf(!write.session().alias().empty(), kSessionOwnerVersion),
                    VersionIf(HasNonce(write.session()), kNonceVersion)}),
          AddsNothing(write) ? SpaceNeed::kFrees : SpaceNeed::kGrows};
}

uint32_t VersionOfStep(const command::Transact& step) {
  const api::TransactWriteResult& result = step.decide().result();
  const bool claims = step.has_claim() || step.has_revoke() || step.begin().claim() != 0 ||
                      step.begin().replaces() != 0;
  const bool has_alias = !step.begin().session().alias().empty() ||
                         !step.prepare().session().alias().empty() ||
                         !step.revoke().session().alias().empty();
  const bool commits_last = step.begin().has_commit() || step.prepare().has_asker();
  const bool timed = step.decide().restore_time() != 0 || step.resolve().restore_time() != 0;
  uint32_t version = std::max(
      {kTransactVersion, VersionIf(timed, kJournalVersion), VersionIf(claims, kTokenVersion),
       VersionIf(!result.projected().empty(), kProjectVersion),
       VersionIf(has_alias, kSessionOwnerVersion), VersionIf(commits_last, kCommitVersion)});
  for (const auto* session :
       {&step.begin().session(), &step.prepare().session(), &step.revoke().session()}) {
    version = std::max(version, VersionIf(HasNonce(*session), kNonceVersion));
  }
  for (const auto& write : step.has_begin() ? step.begin().writes() : step.prepare().writes()) {
    version = std::max(version, VersionOfItemWrite(write));
  }
  for (const api::Capacity& cost : result.capacity()) {
    version = std::max(version, VersionIf(!cost.indexes().empty(), kIndexVersion));
  }
  return version;
}

// A transaction that has begun must be able to end, or its locks would stay.
SpaceNeed NeedOfStep(const command::Transact& step) {
  if (step.has_claim()) return SpaceNeed::kFrees;  // The token may be for deletions.
  if (!step.has_begin() && !step.has_prepare()) return SpaceNeed::kVital;
  const auto& writes = step.has_begin() ? step.begin().writes() : step.prepare().writes();
  return std::ranges::all_of(writes, AddsNothing) ? SpaceNeed::kFrees : SpaceNeed::kGrows;
}

// The writes that caused these rows are committed, so the rows may use a part of the reserve.
SpaceNeed NeedOfDelivery(const command::Deliver& deliver) {
  for (const command::Deliver::Parcel& parcel : deliver.parcels()) {
    for (const command::IndexChange& change : parcel.changes()) {
      if (!change.value().empty()) return SpaceNeed::kRewrites;
    }
  }
  return SpaceNeed::kFrees;
}

SpaceNeed NeedOfMerge(const command::Merge& merge) {
  const auto is_tombstone = [](const api::ItemState& state) { return state.item().empty(); };
  return std::ranges::all_of(merge.states(), is_tombstone) ? SpaceNeed::kFrees : SpaceNeed::kGrows;
}

uint32_t VersionOfRows(const api::BackupRows& rows) {
  const auto has_id = [](const api::Owed& owed) {
    return !owed.row().empty() || owed.saved() != 0 || !owed.ended().empty();
  };
  return std::ranges::any_of(rows.owed(), has_id) ? kRowIdVersion : kBackupVersion;
}

uint32_t VersionOfSettled(const command::TableSettled& settled) {
  return VersionIf(settled.revision() != 0 || settled.state() == api::UPDATING,
                   kTableUpdateVersion);
}

uint32_t VersionOfNodeRow(const api::Node& node) {
  const bool zoned = !node.zone().empty() || node.strict_zones() || !node.leader_zones().empty();
  return std::max({VersionIf(!node.key().empty(), kAccessVersion), VersionIf(zoned, kZoneVersion),
                   VersionIf(!node.host().empty(), kHostVersion)});
}

uint32_t VersionOfPlace(const command::Place& place) {
  if (place.has_set_leaders() || place.set_zone().no_leaders()) return kNoLeadersVersion;
  const api::Move& move = place.has_begin_move() ? place.begin_move() : place.end_move();
  return move.reason() == api::Move::HOST ? kHostVersion : kPlaceVersion;
}

CommandTraits TraitsOfOperation(const command::Command& command) {
  using Command = command::Command;
  switch (command.op_case()) {
    case Command::kWrite:
      return TraitsOfWrite(command.write());
    case Command::kTransact:
      return {VersionOfStep(command.transact()), NeedOfStep(command.transact())};
    case Command::kTime:
      return {VersionIf(command.time().has_shift(), kShiftVersion), SpaceNeed::kVital};
    case Command::kSetTable:
      return {std::max(VersionOf(command.set_table().table()),
                       VersionIf(command.set_table().only_close(), kIndexClosingVersion)),
              SpaceNeed::kVital};
    case Command::kPurge:
      return {kPurgeVersion, SpaceNeed::kFrees};
    case Command::kRetime:
      return {command.retime().shift_s() != 0 ? kShiftVersion : kTableUpdateVersion,
              SpaceNeed::kRewrites};
    case Command::kRaiseFloor:
      return {kProjectVersion, SpaceNeed::kVital};
    case Command::kDropFences:
      return {kProjectVersion, SpaceNeed::kFrees};
    case Command::kFillIndex:
      return {kIndexVersion, SpaceNeed::kGrows};
    case Command::kDeliver:
      return {kPartitionedIndexVersion, NeedOfDelivery(command.deliver())};
    case Command::kDelivered:
      return {kPartitionedIndexVersion, SpaceNeed::kVital};
    case Command::kTrimStream:
      return {kStreamVersion, SpaceNeed::kVital};
    case Command::kSettleOwed:
      return {kStreamVersion, SpaceNeed::kFrees};
    case Command::kPin:
      return {kBackupVersion, SpaceNeed::kVital};
    case Command::kLoadRows:
      return {VersionOfRows(command.load_rows().rows()), SpaceNeed::kGrows};
    case Command::kSplit:
      return {kSplitVersion, SpaceNeed::kGrows};
    case Command::kMerge:
      return {command.merge().witnesses().empty() ? kRegionVersion : kLinkWitnessVersion,
              NeedOfMerge(command.merge())};
    case Command::kDropTombstones:
      return {kRegionVersion, SpaceNeed::kFrees};
    case Command::kCreateTable:
      return {VersionOf(command.create_table().table()), SpaceNeed::kGrows};
    case Command::kUpdateTable: {
      const api::UpdateTableRequest& change = command.update_table().change();
      return {VersionOf(change), change.has_add_index() ? SpaceNeed::kGrows : SpaceNeed::kVital};
    }
    case Command::kTableSettled:
      return {VersionOfSettled(command.table_settled()), SpaceNeed::kVital};
    case Command::kRegisterNode:
      return {VersionOfNodeRow(command.register_node().node()), SpaceNeed::kVital};
    case Command::kPlace:
      return {VersionOfPlace(command.place()), SpaceNeed::kVital};
    case Command::kMigrate:
      return {kMigrationVersion, SpaceNeed::kVital};
    case Command::kPlanSplits:
      return {kSplitVersion, SpaceNeed::kVital};
    case Command::kSetMemo:
      return {kMemoVersion, SpaceNeed::kVital};
    case Command::kKeys:
      return {VersionOfKeys(command.keys()), SpaceNeed::kVital};
    case Command::kNote:
      return {command.note().has_shift() ? kShiftVersion : kAccessVersion, SpaceNeed::kVital};
    case Command::kDigest:
    case Command::kSetVersion:
    case Command::kDeleteTable:
    case Command::kIssueReplica:
    case Command::kSetDescriptor:
    case Command::OP_NOT_SET:
      break;
  }
  return {kFirstVersion, SpaceNeed::kVital};
}

}  // namespace

CommandTraits TraitsOf(const command::Command& command) {
  CommandTraits traits = TraitsOfOperation(command);
  // The first reign begins with the command that raises the version, which no older program passes.
  if (command.reign() != 0 && command.set_version().version() < kReignVersion) {
    traits.version = std::max(traits.version, kReignVersion);
  }
  if (command.has_audit()) {
    const uint32_t audit = command.audit().temporary() ? kAuditRoomVersion : kAccessVersion;
    traits.version = std::max(traits.version, audit);
  }
  return traits;
}

const api::Condition& ConditionOf(const command::Write& write) {
  switch (write.op_case()) {
    case command::Write::kPut:
      return write.put().condition();
    case command::Write::kUpdate:
      return write.update().condition();
    case command::Write::kDelete:
      return write.delete_().condition();
    default:
      return write.check().condition();
  }
}

bool TakesLocks(const command::Transact& step) {
  return step.has_prepare() || (!step.begin().elsewhere().empty() && !step.begin().has_commit());
}

// The newest version knows all, so the commands of an upgraded cluster need no look.
bool OfItsVersion(const command::Command& command) {
  return command.version() >= kCommandVersion ||
         TraitsOf(command).version <= std::max(command.version(), kFirstVersion);
}

}  // namespace fastpath::partition

#pragma GCC diagnostic pop
