#include "partition/commands/command_version.h"

#include <algorithm>

#include "partition/expression/evaluate.h"
#include "partition/model/seed.h"
#include "partition/model/tuning.h"

namespace fastpath::partition {

namespace {

static_assert(kExpressionVersion == expression::kExpressionVersion);

// True if the table uses no feature of version 3.
bool IsFirstTable(const api::Table& table) {
  return !table.deletion_protection() && table.revision() == 0 && !table.has_ttl_change() &&
         table.tags().empty() && table.state() != api::UPDATING;
}

// Throughput needs version 6.
bool HasNoThroughput(const command::Command& command) {
  switch (command.op_case()) {
    case command::Command::kSetTable:
      return !command.set_table().table().has_throughput();
    case command::Command::kCreateTable:
      return !command.create_table().table().has_throughput();
    case command::Command::kUpdateTable:
      return !command.update_table().change().has_throughput();
    default:
      return true;
  }
}

bool HasFlatCondition(const command::Write& write) {
  return write.put().condition().has_flat() || write.update().condition().has_flat() ||
         write.delete_().condition().has_flat() || write.check().condition().has_flat();
}

// Flat conditions need version 6.
bool HasNoFlatCondition(const command::Command& command) {
  const command::Transact& transact = command.transact();
  return !HasFlatCondition(command.write()) &&
         std::none_of(transact.begin().writes().begin(), transact.begin().writes().end(),
                      HasFlatCondition) &&
         std::none_of(transact.prepare().writes().begin(), transact.prepare().writes().end(),
                      HasFlatCondition);
}

// Claims need version 6.
bool HasNoClaims(const command::Transact& transact) {
  return !transact.has_claim() && !transact.has_revoke() && transact.begin().claim() == 0 &&
         transact.begin().replaces() == 0;
}

bool Projects(const google::protobuf::RepeatedPtrField<command::Write>& writes) {
  return std::any_of(writes.begin(), writes.end(),
                     [](const command::Write& write) { return write.has_project(); });
}

bool TellsProjections(const api::Table& table) {
  return table.fence_space() != 0 || !table.protected_attributes().empty() ||
         !table.floors().empty();
}

// Projections need version 7.
bool HasNoProjections(const command::Command& command) {
  const command::Transact& transact = command.transact();
  switch (command.op_case()) {
    case command::Command::kWrite:
      return !command.write().has_project();
    case command::Command::kTransact:
      return !Projects(transact.begin().writes()) && !Projects(transact.prepare().writes()) &&
             transact.decide().result().projected().empty();
    case command::Command::kSetTable:
      return !TellsProjections(command.set_table().table());
    case command::Command::kCreateTable:
      return !TellsProjections(command.create_table().table());
    case command::Command::kUpdateTable:
      return !command.update_table().change().has_projection();
    case command::Command::kRaiseFloor:
    case command::Command::kDropFences:
      return false;
    default:
      return true;
  }
}

bool HasIndexFields(const api::Table& table) {
  return !table.indexes().empty() || table.only_indexes_change();
}

// Indexes need version 8.
bool HasNoIndexes(const command::Command& command) {
  const auto& costs = command.transact().decide().result().capacity();
  return !command.has_fill_index() && !HasIndexFields(command.set_table().table()) &&
         !HasIndexFields(command.create_table().table()) &&
         !ChangesIndexes(command.update_table().change()) &&
         std::all_of(costs.begin(), costs.end(),
                     [](const api::Capacity& cost) { return cost.indexes().empty(); });
}

bool HasStreamFields(const api::Table& table) {
  return table.has_stream() || table.has_write_behind() || table.read_only() ||
         table.writes_change();
}

// Streams, write-behind and read-only tables need version 9.
bool HasNoStreams(const command::Command& command) {
  return !command.has_trim_stream() && !command.has_settle_owed() &&
         !HasStreamFields(command.set_table().table()) &&
         !HasStreamFields(command.create_table().table()) &&
         !ChangesWrites(command.update_table().change()) &&
         command.update_table().change().if_revision() == 0;
}

// Backups need version 12.
bool HasNoBackups(const command::Command& command) {
  return !command.has_pin() && !command.has_load_rows() &&
         command.set_table().table().restoring().empty() &&
         command.create_table().table().restoring().empty() &&
         !command.update_table().change().has_restored();
}

// Repairs of log time need version 15.
bool HasNoShift(const command::Command& command) {
  return !command.time().has_shift() && !command.note().has_shift() &&
         command.retime().shift_s() == 0;
}

// Tuning needs version 14.
bool HasNoTuning(const command::Command& command) {
  return !model::HasTuning(command.set_table().table()) &&
         !model::HasTuning(command.create_table().table()) &&
         !model::HasTuning(command.update_table().change());
}

// Aliases need version 15.
bool HasNoAlias(const command::Command& command) {
  const command::Transact& transact = command.transact();
  return command.write().session().alias().empty() && transact.begin().session().alias().empty() &&
         transact.prepare().session().alias().empty() &&
         transact.revoke().session().alias().empty();
}

// Rights by partition key and the right to project need version 15.
bool HasNoFineRights(const command::Command& command) {
  return VersionOfKeys(command.keys()) < kFineRightsVersion &&
         !command.set_table().table().needs_project_right() &&
         !command.create_table().table().needs_project_right() &&
         !command.update_table().change().has_needs_project_right();
}

}  // namespace

uint32_t VersionOfKeys(const api::KeysRequest& request) {
  const api::Rights& rights =
      request.has_create() ? request.create().rights() : request.limit().rights();
  return rights.partitions().empty() && rights.project().empty() ? kAccessVersion
                                                                 : kFineRightsVersion;
}

bool ChangesWrites(const api::UpdateTableRequest& change) {
  return change.has_stream() || change.has_write_behind() || change.has_read_only() ||
         change.has_restored() || change.has_needs_project_right();
}

bool ChangesIndexes(const api::UpdateTableRequest& change) {
  return change.has_add_index() || change.has_remove_index() || change.has_index_throughput();
}

bool OfItsVersion(const command::Command& command) {
  if (command.version() < kAccessVersion && !command.register_node().node().key().empty()) {
    return false;
  }
  if (command.version() < kAccessVersion &&
      (command.has_keys() || command.has_note() || command.has_audit())) {
    return false;
  }
  if (command.version() < kSessionOwnerVersion && !HasNoAlias(command)) {
    return false;
  }
  if (command.version() < kAuditRoomVersion && command.audit().temporary()) {
    return false;
  }
  if (command.version() < kPlaceVersion && command.has_place()) {
    return false;
  }
  if (command.version() < kFineRightsVersion && !HasNoFineRights(command)) {
    return false;
  }
  if (command.version() < kTuningVersion && !HasNoTuning(command)) {
    return false;
  }
  if (command.version() < kShiftVersion && !HasNoShift(command)) {
    return false;
  }
  if (command.version() < kSeedVersion && model::IsSeed(command.write().project())) {
    return false;
  }
  if (command.version() < kBackupVersion && !HasNoBackups(command)) {
    return false;
  }
  if (command.version() < kStreamVersion && !HasNoStreams(command)) {
    return false;
  }
  if (command.version() < kIndexVersion && !HasNoIndexes(command)) {
    return false;
  }
  if (command.version() < kProjectVersion && !HasNoProjections(command)) {
    return false;
  }
  if (command.version() < kExpressionVersion && !HasNoFlatCondition(command)) {
    return false;
  }
  if (command.version() < kThroughputVersion && !HasNoThroughput(command)) {
    return false;
  }
  if (command.version() < kTokenVersion && !HasNoClaims(command.transact())) {
    return false;
  }
  if (command.version() >= kTransactVersion) {
    return true;
  }
  if (command.version() >= kTableUpdateVersion) {
    return !command.has_transact();
  }
  switch (command.op_case()) {
    case command::Command::kPurge:
      return command.version() >= kPurgeVersion;
    case command::Command::kWrite:
      return !command.write().return_capacity() || command.version() >= kCapacityVersion;
    case command::Command::kUpdateTable:
    case command::Command::kRetime:
    case command::Command::kTransact:
      return false;
    case command::Command::kSetTable:
      return IsFirstTable(command.set_table().table());
    case command::Command::kCreateTable:
      return IsFirstTable(command.create_table().table());
    case command::Command::kTableSettled:
      return command.table_settled().revision() == 0 &&
             command.table_settled().state() != api::UPDATING;
    default:
      return true;
  }
}

}  // namespace fastpath::partition
