#include "partition/commands/table_fields.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/message.h"
#include "google/protobuf/unknown_field_set.h"
#include "partition/commands/command_version.h"
#include "partition/model/changes.h"
#include "partition/model/index.h"

namespace fastpath::partition {
namespace {

using FieldList = std::vector<const google::protobuf::FieldDescriptor*>;
using FieldTest = absl::FunctionRef<bool(const TableField&)>;

FieldList FieldsWhere(const google::protobuf::Message& message, FieldTest test) {
  FieldList fields;
  for (const TableField& row : TableFieldsOf(message.GetDescriptor())) {
    if (test(row)) fields.push_back(message.GetDescriptor()->FindFieldByNumber(row.number));
  }
  return fields;
}

// Each of the fields becomes in `to` what it is in `from`, also if it is absent there.
void AssignFields(const FieldList& fields, const google::protobuf::Message& from,
                  google::protobuf::Message& to) {
  const google::protobuf::Reflection& reflection = *to.GetReflection();
  const std::unique_ptr<google::protobuf::Message> part(from.New());
  part->CopyFrom(from);
  reflection.MutableUnknownFields(part.get())->Clear();
  for (int i = 0; i < to.GetDescriptor()->field_count(); ++i) {
    const auto* field = to.GetDescriptor()->field(i);
    const bool assigned = std::find(fields.begin(), fields.end(), field) != fields.end();
    reflection.ClearField(assigned ? &to : part.get(), field);
  }
  to.MergeFrom(*part);
}

void AssignWhere(FieldTest test, const google::protobuf::Message& from,
                 google::protobuf::Message& to) {
  AssignFields(FieldsWhere(to, test), from, to);
}

// Clears the fields in the table and in its indexes.
void ClearWhere(FieldTest test, api::Table& table) {
  const auto clear = [test](google::protobuf::Message& message) {
    for (const auto* field : FieldsWhere(message, test)) {
      message.GetReflection()->ClearField(&message, field);
    }
  };
  clear(table);
  for (api::Index& index : *table.mutable_indexes()) clear(index);
}

// The setting without the fields that a caller cannot choose.
template <class Setting>
Setting ChosenPart(const Setting& asked) {
  Setting chosen;
  TakeSetting(asked, chosen);
  return chosen;
}

// The newest version among the classified fields that are set, at any depth.
uint32_t VersionOfFields(const google::protobuf::Message& message) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  uint32_t version = kFirstVersion;
  const auto note = [&](int number, uint32_t since) {
    const auto* field = message.GetDescriptor()->FindFieldByNumber(number);
    const int count = field->is_repeated() ? reflection.FieldSize(message, field)
                                           : int{reflection.HasField(message, field)};
    if (count > 0) version = std::max(version, since);
    for (int i = 0; i < count && field->message_type() != nullptr; ++i) {
      const auto& part = field->is_repeated() ? reflection.GetRepeatedMessage(message, field, i)
                                              : reflection.GetMessage(message, field);
      version = std::max(version, VersionOfFields(part));
    }
  };
  for (const auto& row : TableFieldsOf(message.GetDescriptor())) note(row.number, row.version);
  for (const auto& row : SettingFieldsOf(message.GetDescriptor())) note(row.number, row.version);
  return version;
}

#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
uint32_t VersionOfUpdateCase(const api::UpdateTableRequest& change) {
  using Change = api::UpdateTableRequest;
  switch (change.change_case()) {
    case Change::kDeletionProtection:
    case Change::kTag:
    case Change::kUntag:
    case Change::CHANGE_NOT_SET:
      break;
    case Change::kTtl:
      return change.ttl().has_grace_s() ? kGraceVersion : kTableUpdateVersion;
    case Change::kThroughput:
      return kThroughputVersion;
    case Change::kProjection:
      return change.projection().has_conditions() ? kFreshConditionsVersion : kProjectVersion;
    case Change::kAddIndex:
      return std::max(kIndexVersion, VersionOfFields(change.add_index()));
    case Change::kRemoveIndex:
      return std::max(kIndexVersion, VersionOfFields(change.remove_index()));
    case Change::kIndexThroughput:
      return std::max(kIndexVersion, VersionOfFields(change.index_throughput()));
    case Change::kStream:
      return std::max(kStreamVersion, VersionOfFields(change.stream()));
    case Change::kWriteBehind:
      return std::max(kStreamVersion, VersionOfFields(change.write_behind()));
    case Change::kReadOnly:
      return kStreamVersion;
    case Change::kRestored:
      return kBackupVersion;
    case Change::kTuning:
      return std::max(kTuningVersion, VersionOfFields(change.tuning()));
    case Change::kIndexTuning:
      return std::max(kTuningVersion, VersionOfFields(change.index_tuning()));
    case Change::kNeedsProjectRight:
      return kFineRightsVersion;
    case Change::kEnforce:
    case Change::kHotKeys:
      return kBudgetVersion;
    case Change::kRecoveryDays:
      return kJournalVersion;
    case Change::kRegions:
      return std::max(kRegionVersion, VersionOfFields(change.regions().next()));
    case Change::kCounters:
      return kRegionVersion;
    case Change::kDropEarlierStreams:
      return kEarlierStreamsVersion;
    case Change::kFreshPair:
      return kFreshVersion;
    case Change::kSqlCopy:
      return kSqlCopyVersion;
    case Change::kLeftPair:
    case Change::kEntityRules:
      return kLeftPairVersion;
  }
  return kTableUpdateVersion;
}
#pragma GCC diagnostic pop

// Equal bytes mean that two tables agree in the identifying fields, apart from their indexes.
std::string IdentifyingBytes(const api::Table& table) {
  api::Table identity;
  AssignWhere([](const TableField& row) { return row.identifies; }, table, identity);
  identity.clear_indexes();
  identity.mutable_partition_key();  // An absent key equals an empty one.
  identity.mutable_sort_key();
  identity.DiscardUnknownFields();
  return identity.SerializeAsString();
}

bool IsSetLater(const TableField& row) { return row.set_by == SetBy::kLater; }
bool IsKeptByGroups(const TableField& row) { return row.kept_by == KeptBy::kGroups; }
bool IsKeptByMeta(const TableField& row) { return row.kept_by == KeptBy::kMeta; }

}  // namespace

uint32_t VersionOf(const api::Table& table) {
  return std::max(VersionOfFields(table),
                  table.state() == api::UPDATING ? kTableUpdateVersion : kFirstVersion);
}

uint32_t VersionOf(const api::UpdateTableRequest& change) {
  return std::max({VersionOfUpdateCase(change),
                   change.if_revision() != 0 ? kStreamVersion : kFirstVersion,
                   change.keeps_closed_stream() ? kEarlierStreamsVersion : kFirstVersion});
}

api::Table DefinitionOf(const api::Table& asked) {
  api::Table table = asked;
  ClearWhere(IsSetLater, table);
  if (table.has_tuning()) *table.mutable_tuning() = ChosenPart(asked.tuning());
  table.clear_stream();
  if (model::HasOpenStream(asked)) {
    *table.mutable_stream() = ChosenPart(asked.stream());
    table.mutable_stream()->set_keep_seconds(model::KeepSecondsOf(asked.stream()));
  }
  if (table.state() == api::UPDATING) table.clear_state();
  return table;
}

api::Index DefinitionOf(api::Index asked) {
  AssignWhere(IsSetLater, api::Index(), asked);
  return asked;
}

bool SameDefinition(const api::Table& a, const api::Table& b) {
  return IdentifyingBytes(a) == IdentifyingBytes(b) &&
         std::equal(a.indexes().begin(), a.indexes().end(), b.indexes().begin(), b.indexes().end(),
                    model::SameIndex);
}

void TakeSetting(const google::protobuf::Message& asked, google::protobuf::Message& setting) {
  FieldList fields;
  for (const SettingField& row : SettingFieldsOf(setting.GetDescriptor())) {
    if (row.set_by != SetBy::kCreator) continue;
    fields.push_back(setting.GetDescriptor()->FindFieldByNumber(row.number));
  }
  AssignFields(fields, asked, setting);
}

api::Table SentToGroups(const api::Table& table) {
  api::Table sent = table;
  for (const api::Index& index : table.indexes()) {
    if (index.twin_space() != 0) *sent.add_indexes() = model::TwinOf(index);
  }
  ClearWhere(IsKeptByMeta, sent);
  return sent;
}

api::Table GroupsTable(const api::Table& table) {
  api::Table known = table;
  ClearWhere([](const TableField& row) { return row.kept_by != KeptBy::kAll; }, known);
  known.set_state(api::ACTIVE);
  return known;
}

void KeepGroupsFields(const api::Table& known, api::Table& now) {
  AssignWhere(IsKeptByGroups, known, now);
}

api::Table MetasTable(const api::Table& in_group, const api::Table& before) {
  api::Table table = in_group;
  table.clear_indexes();
  for (const api::Index& index : in_group.indexes()) {
    if (!model::IsTwin(in_group, index)) *table.add_indexes() = index;
  }
  ClearWhere(IsKeptByGroups, table);
  AssignWhere(IsKeptByMeta, before, table);
  for (api::Index& index : *table.mutable_indexes()) {
    const api::Index* known = model::FindIndex(before, index.name());
    if (known == nullptr || !model::HasOrHadSpace(index, known->space())) continue;
    AssignWhere(IsKeptByMeta, *known, index);
    if (index.partitioned()) index.clear_twin_space();
  }
  return table;
}

api::Table SavedInBackups(api::Table table) {
  for (api::Index& index : *table.mutable_indexes()) index = DefinitionOf(index);
  if (table.recovery_days() == 0) table.clear_journal();
  table.clear_earlier_streams();
  table.clear_sql_copy();
  return table;
}

api::Table RestoredAtCreation(const api::Table& saved) {
  const auto at_creation = [](const TableField& row) {
    return row.restored_at == RestoredAt::kCreation;
  };
  api::Table table;
  AssignWhere(at_creation, saved, table);
  table.clear_indexes();
  for (const api::Index& index : saved.indexes()) {
    if (index.state() != api::DELETING) *table.add_indexes() = index;
  }
  ClearWhere([&](const TableField& row) { return !at_creation(row); }, table);
  return table;
}

TableUpdates RestoringUpdates(const api::Table& saved, RestoredAt moment) {
  TableUpdates updates;
  for (const TableField& row : TableFieldsOf(api::Table::descriptor())) {
    if (row.restored_at == moment && row.restore != nullptr) row.restore(saved, updates);
  }
  return updates;
}

api::Table PlainCopyOf(const api::Table& table) {
  api::Table plain = table;
  ClearWhere([](const TableField& row) { return !row.in_plain_copy; }, plain);
  plain.GetReflection()->MutableUnknownFields(&plain)->Clear();
  return plain;
}

}  // namespace fastpath::partition
