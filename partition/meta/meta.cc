#include "partition/meta/meta.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/catalog/catalog.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/commands/table_fields.h"
#include "partition/model/changes.h"
#include "partition/model/cluster_limit.h"
#include "partition/model/global_table.h"
#include "partition/model/history.h"
#include "partition/model/hot_keys.h"
#include "partition/model/invalid.h"
#include "partition/model/key.h"
#include "partition/model/project.h"
#include "partition/model/ttl_setting.h"
#include "partition/model/tuning.h"
#include "partition/rows/require.h"

namespace fastpath::partition {

namespace {

using Tags = google::protobuf::RepeatedPtrField<api::Tag>;

// Merges tags, sorted by key. For equal keys the later tag wins.
api::TagList TagsOf(const Tags& first, const Tags& then) {
  std::map<std::string, std::string> by_key;
  for (const Tags* tags : {&first, &then}) {
    for (const api::Tag& tag : *tags) {
      by_key[tag.key()] = tag.value();
    }
  }
  api::TagList list;
  for (const auto& [key, value] : by_key) {
    list.add_tags()->set_key(key);
    list.mutable_tags()->rbegin()->set_value(value);
  }
  return list;
}

api::TagList Without(const Tags& tags,
                     const google::protobuf::RepeatedPtrField<std::string>& keys) {
  api::TagList list;
  for (const api::Tag& tag : tags) {
    if (std::find(keys.begin(), keys.end(), tag.key()) == keys.end()) {
      *list.add_tags() = tag;
    }
  }
  return list;
}

bool RefusedAsHeld(const PlacementRows& rows, const std::string& table, command::Outcome& outcome) {
  if (!rows.tables_held || table.starts_with("fastpath_")) return false;
  Refuse(outcome, api::READ_ONLY, "no table is created or deleted in read-only mode");
  return true;
}

// Groups do not keep tuning, so this makes no new revision. True if the table changed.
bool ChangeTuning(const api::UpdateTableRequest& change, Stamp stamp, api::Table& table,
                  command::Outcome& outcome) {
  api::Table now = table;
  if (absl::Status valid = model::Tune(change, stamp, now); !valid.ok()) {
    Refuse(outcome, api::INVALID, ToStd(valid.message()));
    return false;
  }
  if (now.SerializeAsString() == table.SerializeAsString()) return false;
  table = std::move(now);
  return true;
}

// The map does not say whether a twin is filled, except that its table is ACTIVE.
bool MayBeUnsettled(const api::Index& index) {
  return index.state() != api::ACTIVE || index.twin_space() != 0;
}

// Readers of a restored table may still hold the spaces that its backup's cluster issued.
storage::SpaceId FirstSpaceFor(const command::Command& creation, storage::SpaceId next,
                               const api::Map& map) {
  const bool restores = !creation.create_table().table().restoring().empty();
  const bool jumps =
      restores && creation.version() >= kHistoryVersion && next < model::kFirstRandomSpace;
  return jumps ? model::RandomSpaceAbove(next, map.cluster_id()) : next;
}

}  // namespace

Meta::Meta(const api::Map& map) : map_(map) {
  for (const api::Node& node : map.nodes()) {
    next_node_ = std::max(next_node_, node.id() + 1);
  }
  for (const api::Table& table : map.tables()) {
    next_space_ = std::max({next_space_, table.space() + 1, table.fence_space() + 1,
                            table.stream().space() + 1, table.journal().space() + 1,
                            table.write_behind().space() + 1, table.regions().clock_space() + 1});
    for (const api::Index& index : table.indexes()) {
      next_space_ = std::max({next_space_, index.space() + 1, index.twin_space() + 1});
    }
  }
  for (api::GroupDescriptor& group : *map_.mutable_groups()) {
    group.clear_leader_node();
    for (const auto* members : {&group.voters(), &group.learners()}) {
      for (const api::Member& member : *members) {
        next_replica_ = std::max(next_replica_, member.replica() + 1);
      }
    }
  }
}

bool Meta::Apply(const command::Command& command, raft::Index index, storage::WriteBatch& batch,
                 command::Outcome& outcome) {
  bool changed = false;
  version_ = command.version();
  const size_t rows_before = batch.items().size();
  switch (command.op_case()) {
    case command::Command::kCreateTable: {
      const auto counted = std::exchange(next_space_, FirstSpaceFor(command, next_space_, map_));
      changed = ApplyCreateTable(command, batch, outcome);
      if (!changed) next_space_ = counted;
      break;
    }
    case command::Command::kUpdateTable:
      changed = ApplyUpdateTable(command, batch, outcome);
      break;
    case command::Command::kDeleteTable:
      changed = DeleteTable(command.delete_table().name(), batch, outcome);
      break;
    case command::Command::kTableSettled:
      changed = TableSettled(command.table_settled(), batch);
      break;
    case command::Command::kRegisterNode:
      changed = RegisterNode(command.register_node().node(), batch, outcome);
      break;
    case command::Command::kIssueReplica:
      changed = IssueReplica(command.issue_replica(), batch, outcome);
      break;
    case command::Command::kSetDescriptor:
      changed = SetDescriptor(command.set_descriptor().group(), batch, outcome);
      break;
    case command::Command::kPlace:
      changed = Place(command.place(), command.stamp(), batch, outcome);
      break;
    case command::Command::kMigrate:
      changed = Migrate(command.migrate(), batch, outcome);
      break;
    case command::Command::kPlanSplits:
      changed = PlanSplits(command.plan_splits(), batch, outcome);
      break;
    case command::Command::kSetMemo:
      memos_.Set(command.set_memo(), index, batch, outcome);
      break;
    case command::Command::kKeys:
      if (absl::Status valid =
              access_.Change(command.keys(), command.stamp(), command.version(), batch);
          !valid.ok()) {
        Refuse(outcome, api::INVALID, ToStd(valid.message()));
      }
      outcome.set_id(access_.keyring().version());
      break;
    default:
      Require(command.has_note(), "every known command is executed");
  }
  if (command.has_audit() && (command.has_note() || batch.items().size() > rows_before)) {
    access_.Record(command.audit(), command.stamp(), command.version(), batch);
  }
  NoteChangedTables(batch, rows_before);
  if (changed) {
    map_.set_version(index);
    PutCounters(batch);
  }
  return changed;
}

void Meta::Reconfigured(const api::GroupDescriptor& own, raft::Index index,
                        storage::WriteBatch& batch) {
  command::Outcome outcome;
  if (SetDescriptor(own, batch, outcome)) {
    map_.set_version(index);
    PutCounters(batch);
  }
}

std::string Meta::BusyMessage(const api::Table& table) {
  const char* what = table.state() == api::CREATING   ? "created"
                     : table.state() == api::UPDATING ? "updated"
                                                      : "deleted";
  return absl::StrCat("Table is being ", what, ": ", table.name());
}

api::Table* Meta::FindTable(const std::string& name) {
  for (api::Table& table : *map_.mutable_tables()) {
    if (table.name() == name) {
      return &table;
    }
  }
  return nullptr;
}

api::GroupDescriptor* Meta::FindGroup(raft::GroupId group) {
  for (api::GroupDescriptor& descriptor : *map_.mutable_groups()) {
    if (descriptor.group() == group) {
      return &descriptor;
    }
  }
  return nullptr;
}

api::Node* Meta::FindNode(raft::NodeId id) {
  for (api::Node& node : *map_.mutable_nodes()) {
    if (node.id() == id) {
      return &node;
    }
  }
  return nullptr;
}

bool Meta::CreateTable(const api::Table& asked, Stamp stamp, storage::WriteBatch& batch,
                       command::Outcome& outcome) {
  absl::Status valid = model::ValidateTable(asked);
  valid.Update(CheckFreshWithTtl(asked, /*sets_ttl=*/false));
  if (valid.ok()) {
    valid = model::ValidateTags(asked.tags());
  }
  if (valid.ok()) {
    valid = ValidateThroughput(asked.throughput());
  }
  valid.Update(model::ValidateTuning(asked));
  if (!valid.ok()) {
    Refuse(outcome, api::INVALID, ToStd(valid.message()));
    return false;
  }
  if (const api::Table* known = FindTable(asked.name())) {
    const bool usable = known->state() == api::ACTIVE || known->state() == api::UPDATING;
    Refuse(outcome, usable ? api::TABLE_EXISTS : api::TABLE_BUSY,
           absl::StrCat("Table already exists: ", asked.name()));
    *outcome.mutable_table() = *known;
    return false;
  }
  if (RefusedAsHeld(placement_, asked.name(), outcome)) return false;
  if (map_.tables_size() >= kTablesLimit || next_space_ == UINT32_MAX) {
    Refuse(outcome, api::INVALID, absl::StrCat(model::kClusterLimitWords, kTablesLimit, " tables"));
    return false;
  }
  api::Table defined = DefinitionOf(asked);
  valid = HasSpacesFor(defined);
  if (valid.ok()) {
    valid = BeginIndexes(defined, 0, stamp);
  }
  if (!valid.ok()) {
    Refuse(outcome, api::INVALID, ToStd(valid.message()));
    return false;
  }
  api::Table* table = map_.add_tables();
  *table = std::move(defined);
  table->set_space(next_space_++);
  IssueChangeSpaces(*table, stamp);
  table->set_state(api::CREATING);
  table->set_created(stamp);
  table->clear_tags();
  if (table->has_throughput()) {
    table->mutable_throughput()->set_changed(stamp);
  }
  PutTable(*table, batch);
  if (!asked.tags().empty()) {
    SetTags(table->space(), TagsOf(asked.tags(), {}), batch);
  }
  *outcome.mutable_table() = *table;
  *outcome.mutable_table()->mutable_tags() = tags(table->space()).tags();
  return true;
}

bool Meta::UpdateTable(const api::UpdateTableRequest& change, Stamp stamp,
                       storage::WriteBatch& batch, command::Outcome& outcome) {
  api::Table* table = FindTable(change.name());
  if (table == nullptr) {
    Refuse(outcome, api::TABLE_NOT_FOUND, TableNotFoundMessage(change.name()));
    return false;
  }
  bool changed = false;
  if (table->state() == api::DELETING && table->recovery_days() != 0 &&
      change.has_recovery_days() && change.recovery_days() == 0) {
    // The deletion has waited for this (partition/changes/DESIGN.md "Journals").
    table->clear_journal();
    table->clear_recovery_days();
    table->set_revision(table->revision() + 1);
    PutTable(*table, batch);
    changed = true;
  } else if (table->state() == api::CREATING || table->state() == api::DELETING) {
    Refuse(outcome, api::TABLE_BUSY, BusyMessage(*table));
  } else if (change.if_revision() != 0 && change.if_revision() != table->revision() &&
             !IsSoAlready(change, stamp)) {
    Refuse(outcome, api::CONDITION_FAILED,
           absl::StrCat("the table is at revision ", table->revision()));
  } else if (change.has_deletion_protection()) {
    changed = change.deletion_protection() != table->deletion_protection();
    table->set_deletion_protection(change.deletion_protection());
    PutTable(*table, batch);
  } else if (change.has_hot_keys()) {
    changed = model::ChangeHotKeys(change.hot_keys(), *table);
    if (changed) PutTable(*table, batch);
  } else if (change.has_ttl()) {
    changed = ChangeTtl(change.ttl(), *table, batch, outcome);
  } else if (change.has_projection()) {
    changed = ChangeProjection(change.projection(), *table, batch, outcome);
  } else if (ChangesIndexes(change)) {
    changed = ChangeIndexes(change, stamp, *table, batch, outcome);
  } else if (ChangesWrites(change)) {
    changed = ChangeWrites(change, stamp, *table, batch, outcome);
  } else if (change.has_throughput()) {
    changed = ChangeThroughput(change.throughput(), stamp, *table, batch, outcome);
  } else if (change.has_tuning() || change.has_index_tuning()) {
    changed = ChangeTuning(change, stamp, *table, outcome);
    if (changed) PutTable(*table, batch);
  } else {
    Require(change.has_tag() || change.has_untag() ||
                change.change_case() == api::UpdateTableRequest::CHANGE_NOT_SET,
            "every change of a table has its own branch");
    ChangeTags(change, *table, batch, outcome);
  }
  *outcome.mutable_table() = *table;
  *outcome.mutable_table()->mutable_tags() = tags(table->space()).tags();
  return changed;
}

bool Meta::ChangeTtl(const api::UpdateTableRequest::Ttl& ttl, api::Table& table,
                     storage::WriteBatch& batch, command::Outcome& outcome) {
  api::Table now = model::WithTtl(table, ttl);
  if (model::SameTtl(now, table)) {
    return false;
  }
  if (table.state() != api::ACTIVE && !table.only_indexes_change()) {
    Refuse(outcome, api::TABLE_BUSY, BusyMessage(table));
    return false;
  }
  now.clear_only_indexes_change();
  absl::Status valid = model::ValidateTable(now);
  valid.Update(CheckFreshWithTtl(now, /*sets_ttl=*/true));
  valid.Update(model::ValidateCounters(now));
  if (!valid.ok()) {
    Refuse(outcome, api::INVALID, ToStd(valid.message()));
    return false;
  }
  Revise(std::move(now), table, batch);
  return true;
}

// A fresh read takes an expired item for a deleted row. Only the table's pair may decide that.
absl::Status Meta::CheckFreshWithTtl(const api::Table& table, bool sets_ttl) const {
  if (table.fresh_pair().empty() || table.ttl_attribute().empty()) return absl::OkStatus();
  if (version_ < kFreshTtlVersion) {
    return model::InvalidParameter("a table cannot have both fresh reads and a TTL attribute");
  }
  return sets_ttl ? model::InvalidParameter("a table with fresh reads takes no new TTL attribute")
                  : absl::OkStatus();
}

void Meta::Revise(api::Table now, api::Table& table, storage::WriteBatch& batch) {
  now.set_revision(table.revision() + 1);
  now.set_state(api::UPDATING);
  table = std::move(now);
  PutTable(table, batch);
}

// The first call issues a space for the fences. Later calls change only the other settings.
bool Meta::ChangeProjection(const api::UpdateTableRequest::Projection& projection,
                            api::Table& table, storage::WriteBatch& batch,
                            command::Outcome& outcome) {
  api::Table now = table;
  auto& names = *now.mutable_protected_attributes();
  names = projection.protect();
  std::sort(names.begin(), names.end());
  if (projection.has_conditions()) *now.mutable_fresh_conditions() = projection.conditions();
  absl::Status valid = model::ValidateProtected(now);
  if (table.has_regions()) valid.Update(absl::InvalidArgumentError(model::kGlobalWithFences));
  if (table.left_pair()) valid.Update(model::HasLeftItsPair(table));
  if (!valid.ok()) {
    Refuse(outcome, api::INVALID, ToStd(valid.message()));
    return false;
  }
  if (table.fence_space() != 0 && std::ranges::equal(names, table.protected_attributes()) &&
      now.has_fresh_conditions() == table.has_fresh_conditions() &&
      std::ranges::equal(now.fresh_conditions().row_marks(),
                         table.fresh_conditions().row_marks())) {
    return false;
  }
  if (table.state() != api::ACTIVE) {
    Refuse(outcome, api::TABLE_BUSY, BusyMessage(table));
    return false;
  }
  if (table.fence_space() == 0 && next_space_ == UINT32_MAX) {
    Refuse(outcome, api::INVALID, "the cluster has issued all the spaces that there are");
    return false;
  }
  if (table.fence_space() == 0) {
    now.set_fence_space(next_space_++);
  }
  Revise(std::move(now), table, batch);
  return true;
}

absl::Status Meta::ValidateThroughput(const api::Throughput& throughput) {
  const uint64_t read = throughput.read_units();
  const uint64_t write = throughput.write_units();
  if (throughput.provisioned() && (read == 0 || write == 0)) {
    return absl::InvalidArgumentError(
        "provisioned throughput has at least one unit of reads and one of writes");
  }
  if (!throughput.provisioned() && (read != 0 || write != 0)) {
    return absl::InvalidArgumentError(
        "a table that is billed per request has no units of throughput");
  }
  return absl::OkStatus();
}

bool Meta::ChangeThroughput(const api::Throughput& throughput, Stamp stamp, api::Table& table,
                            storage::WriteBatch& batch, command::Outcome& outcome) {
  if (absl::Status valid = ValidateThroughput(throughput); !valid.ok()) {
    Refuse(outcome, api::INVALID, ToStd(valid.message()));
    return false;
  }
  const api::Throughput& known = table.throughput();
  if (table.has_throughput() && known.provisioned() == throughput.provisioned() &&
      known.read_units() == throughput.read_units() &&
      known.write_units() == throughput.write_units()) {
    return false;
  }
  if (throughput.provisioned() && !known.provisioned()) model::ClearMaximums(table);
  *table.mutable_throughput() = throughput;
  table.mutable_throughput()->set_changed(stamp);
  PutTable(table, batch);
  return true;
}

void Meta::ChangeTags(const api::UpdateTableRequest& change, const api::Table& table,
                      storage::WriteBatch& batch, command::Outcome& outcome) {
  api::TagList now = tags(table.space());
  if (change.has_tag()) {
    now = TagsOf(now.tags(), change.tag().tags());
  } else if (change.has_untag()) {
    now = Without(now.tags(), change.untag().keys());
  } else {
    return Refuse(outcome, api::INVALID, "update_table: no change is asked for");
  }
  absl::Status valid = model::ValidateTags(change.tag().tags());
  if (valid.ok()) {
    valid = model::ValidateTags(now.tags());
  }
  if (!valid.ok()) {
    return Refuse(outcome, api::INVALID, ToStd(valid.message()));
  }
  SetTags(table.space(), std::move(now), batch);
}

const api::TagList& Meta::tags(storage::SpaceId space) const {
  static const api::TagList* const kNone = new api::TagList;
  const auto found = tags_.find(space);
  return found == tags_.end() ? *kNone : *found->second;
}

bool Meta::DeleteTable(const std::string& name, storage::WriteBatch& batch,
                       command::Outcome& outcome) {
  api::Table* table = FindTable(name);
  if (table == nullptr) {
    Refuse(outcome, api::TABLE_NOT_FOUND, TableNotFoundMessage(name));
    return false;
  }
  if (table->state() != api::DELETING && RefusedAsHeld(placement_, name, outcome)) return false;
  const bool updating = table->state() == api::UPDATING;
  const bool busy =
      table->state() == api::CREATING || (updating && version_ < kDeletionWhileUpdatingVersion);
  const bool changes = (table->state() == api::ACTIVE || updating) &&
                       !table->deletion_protection() && !table->has_regions();
  if (busy) {
    Refuse(outcome, api::TABLE_BUSY, BusyMessage(*table));
  } else if (table->deletion_protection()) {
    Refuse(outcome, api::INVALID,
           absl::StrCat("Resource cannot be deleted as it is currently protected against deletion. "
                        "Disable deletion protection first: Table: ",
                        name));
  } else if (table->has_regions()) {
    // The other members would keep their tombstones for it for ever.
    Refuse(outcome, api::INVALID,
           absl::StrCat("table ", name, " is global; remove this region from it first"));
  } else if (changes) {
    table->set_state(api::DELETING);
    table->clear_only_indexes_change();
    table->clear_writes_change();
    PutTable(*table, batch);
  }
  *outcome.mutable_table() = *table;
  return changes;
}

bool Meta::TableSettled(const command::TableSettled& settled, storage::WriteBatch& batch) {
  for (api::Table& table : *map_.mutable_tables()) {
    if (table.space() != settled.space()) {
      continue;
    }
    if (settled.revision() != table.revision()) {
      break;  // The table has changed again since.
    }
    if (settled.state() == api::ACTIVE && table.writes_change() &&
        std::ranges::any_of(table.indexes(), MayBeUnsettled)) {
      // The groups have answered without waiting for the indexes, so they are asked again.
      table.clear_writes_change();
      table.set_only_indexes_change(true);
      Revise(table, table, batch);
      return true;
    }
    if (settled.state() == api::ACTIVE &&
        (table.state() == api::CREATING || table.state() == api::UPDATING)) {
      table.set_state(api::ACTIVE);
      table.clear_writes_change();
      SettleIndexes(table);
      PutTable(table, batch);
      return true;
    }
    if (settled.state() == api::DELETING && table.state() == api::DELETING) {
      DropTable(settled.space(), batch);
      return true;
    }
    break;
  }
  return false;  // A repeat.
}

bool Meta::RegisterNode(const api::Node& node, storage::WriteBatch& batch,
                        command::Outcome& outcome) {
  if (node.incarnation().empty()) {
    Refuse(outcome, api::INVALID, "a node registers with its incarnation");
    return false;
  }
  api::Node* known = nullptr;
  for (api::Node& candidate : *map_.mutable_nodes()) {
    if (candidate.incarnation() == node.incarnation()) {
      known = &candidate;
    }
  }
  if (node.id() != 0 && (known == nullptr || known->id() != node.id())) {
    Refuse(outcome, api::INVALID, absl::StrCat("node ", node.id(), " is not of this incarnation"));
    return false;
  }
  if (known == nullptr) {
    if (map_.nodes_size() >= kNodesLimit) {
      Refuse(outcome, api::INVALID, absl::StrCat(model::kClusterLimitWords, kNodesLimit, " nodes"));
      return false;
    }
    known = map_.add_nodes();
    known->set_id(next_node_++);
  }
  outcome.set_id(known->id());
  api::Node now = node;
  now.set_id(known->id());
  if (now.SerializeAsString() == known->SerializeAsString()) {
    return false;
  }
  *known = std::move(now);
  PutNode(*known, batch);
  return true;
}

bool Meta::IssueReplica(const command::IssueReplica& ask, storage::WriteBatch& batch,
                        command::Outcome& outcome) {
  const api::GroupDescriptor* group = FindGroup(ask.group());
  if (group == nullptr || FindNode(ask.node()) == nullptr) {
    Refuse(outcome, api::INVALID,
           absl::StrCat("no group ", ask.group(), " or no node ", ask.node()));
    return false;
  }
  const IssuedFor who{ask.group(), ask.node()};
  auto known = issued_.find(who);
  if (known == issued_.end() || known->second.epoch != group->epoch()) {
    known = issued_.insert_or_assign(who, Issued{next_replica_++, group->epoch()}).first;
    PutIssued(who, known->second, batch);
    PutCounters(batch);
  }
  outcome.set_id(known->second.replica);
  return false;  // The map shows a replica once its group has it.
}

bool Meta::SetDescriptor(const api::GroupDescriptor& descriptor, storage::WriteBatch& batch,
                         command::Outcome& outcome) {
  api::GroupDescriptor* known = FindGroup(descriptor.group());
  if (known == nullptr) {
    Refuse(outcome, api::INVALID, absl::StrCat("no group ", descriptor.group()));
    return false;
  }
  // The lower half of a split would leave a gap. It enters the map with its child.
  if (descriptor.epoch() <= known->epoch() || descriptor.splits() != known->splits()) {
    return false;
  }
  *known = descriptor;
  known->clear_leader_node();
  PutGroup(*known, batch);
  ForgetIssued(known->group(), batch);
  return true;
}

}  // namespace fastpath::partition
