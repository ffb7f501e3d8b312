// The classification of a table's fields. The first test fails for a field that has no row.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "google/protobuf/descriptor.h"
#include "google/protobuf/text_format.h"
#include "partition/commands/command_version.h"
#include "partition/commands/table_fields.h"

namespace fastpath::partition {
namespace {

api::Table TableOfText(const std::string& text) {
  api::Table table;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &table)) << text;
  return table;
}

// The names of the fields that are set, in the order of their numbers.
std::string SetFieldsOf(const google::protobuf::Message& message) {
  std::string names;
  const auto& reflection = *message.GetReflection();
  std::map<int, std::string> by_number;
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const auto* field = message.GetDescriptor()->field(i);
    const bool set = field->is_repeated() ? reflection.FieldSize(message, field) > 0
                                          : reflection.HasField(message, field);
    if (set) by_number[field->number()] = field->name();
  }
  for (const auto& [number, name] : by_number) names += (names.empty() ? "" : " ") + name;
  return names;
}

api::Table TableWithAllFields() {
  return TableOfText(R"(
      name: 't' space: 1 partition_key { name: 'p' } sort_key { name: 's' } ttl_attribute: 'e'
      state: ACTIVE created: 1 deletion_protection: true revision: 1 ttl_change { at: 1 }
      tags { key: 'k' } throughput {} fence_space: 2 protected_attributes: 'a' floors {}
      indexes { name: 'i' local: true partition_key { name: 'p' } sort_key { name: 'x' }
                projection: INCLUDE included: 'b' throughput {} space: 3 state: CREATING
                more_partition_keys { name: 'y' } more_sort_keys { name: 'z' }
                fill_from: 'f' tuning {} partitioned: true async: true twin_space: 5
                former_space: 6 switched: 1 vector { attribute: 'v' } }
      only_indexes_change: true stream { view: NEW_IMAGE space: 4 created: 1 }
      write_behind { items: true } read_only: true writes_change: true restoring: 'r'
      tuning { table_class: STANDARD class_changed: 1 } needs_project_right: true
      enforce: true hidden_hot_keys: 'i' recovery_days: 1 journal { space: 7 }
      regions { own: 1 members { id: 1 } } counters: 'c' earlier_streams { space: 8 }
      fresh_pair: 'f' ttl_grace_s: 1 sql_copy: true left_pair: true
      fresh_conditions { row_marks: 'a' } entity_rules: 'e')");
}

void ExpectFieldsClassified(const google::protobuf::Descriptor* message) {
  // These messages are always copied whole. The numbers count their fields.
  const std::map<std::string, int> whole = {
      {"KeyAttribute", 2}, {"Tag", 2},    {"TtlChange", 4}, {"Throughput", 4},
      {"Floor", 3},        {"Region", 4}, {"Vector", 4},    {"FreshConditions", 1}};
  if (const auto known = whole.find(message->name()); known != whole.end()) {
    EXPECT_EQ(message->field_count(), known->second)
        << message->name() << " has a new field. If it needs its own command version or setter, "
        << "give the message rows in partition/commands/table_field_rows.cc";
    return;
  }
  for (int i = 0; i < message->field_count(); ++i) {
    const auto* field = message->field(i);
    const auto is_its_row = [field](const auto& row) { return row.number == field->number(); };
    EXPECT_EQ(std::ranges::count_if(TableFieldsOf(message), is_its_row) +
                  std::ranges::count_if(SettingFieldsOf(message), is_its_row),
              1)
        << field->full_name() << " needs one row in partition/commands/table_field_rows.cc";
    if (field->message_type() != nullptr) ExpectFieldsClassified(field->message_type());
  }
}

TEST(TableFields, EveryFieldIsClassified) { ExpectFieldsClassified(api::Table::descriptor()); }

TEST(TableFields, ARestoreCanSetWhatItsRowsPromise) {
  for (const auto* message : {api::Table::descriptor(), api::Index::descriptor()}) {
    for (const TableField& row : TableFieldsOf(message)) {
      SCOPED_TRACE(message->FindFieldByNumber(row.number)->full_name());
      const RestoredAt at = row.restored_at;
      const bool by_update = at == RestoredAt::kBeforeRows || at == RestoredAt::kAfterRows ||
                             at == RestoredAt::kOpening;
      EXPECT_EQ(row.restore != nullptr, by_update);
      EXPECT_FALSE(by_update && message == api::Index::descriptor());
      EXPECT_FALSE(at == RestoredAt::kCreation && row.set_by != SetBy::kCreator);
      EXPECT_FALSE(at == RestoredAt::kNever && row.set_by == SetBy::kCreator);
      EXPECT_LE(row.version, kCommandVersion);
    }
  }
}

TEST(TableFields, ADefinitionLacksWhatIsSetLater) {
  const api::Table defined = DefinitionOf(TableWithAllFields());
  EXPECT_EQ(SetFieldsOf(defined),
            "name space partition_key sort_key ttl_attribute state created deletion_protection "
            "tags throughput indexes stream restoring tuning needs_project_right enforce "
            "fresh_pair ttl_grace_s left_pair entity_rules");
  EXPECT_EQ(SetFieldsOf(defined.stream()), "view keep_seconds");
  EXPECT_EQ(SetFieldsOf(defined.tuning()), "table_class");
  EXPECT_FALSE(DefinitionOf(TableOfText("stream { closed: true }")).has_stream());
}

TEST(TableFields, MetaAndGroupsKeepTheirOwn) {
  const api::Table all = TableWithAllFields();
  api::Table in_group = GroupsTable(all);
  EXPECT_EQ(SetFieldsOf(in_group),
            "name space partition_key sort_key ttl_attribute state created revision fence_space "
            "protected_attributes indexes stream write_behind read_only restoring "
            "needs_project_right recovery_days journal regions counters earlier_streams fresh_pair "
            "ttl_grace_s sql_copy left_pair fresh_conditions");
  EXPECT_EQ(SetFieldsOf(in_group.indexes(0)),
            "name local partition_key sort_key projection included space state partitioned async "
            "more_partition_keys more_sort_keys former_space vector");
  EXPECT_TRUE(SentToGroups(all).writes_change());
  EXPECT_FALSE(SentToGroups(all).deletion_protection());

  KeepGroupsFields(all, in_group);
  EXPECT_EQ(in_group.ttl_change().at(), 1u);
  EXPECT_EQ(in_group.floors_size(), 1);

  api::Table in_meta = all;
  in_meta.clear_ttl_change();
  in_meta.clear_floors();
  in_meta.clear_only_indexes_change();
  in_meta.clear_writes_change();
  in_meta.mutable_indexes(0)->clear_fill_from();
  in_meta.mutable_indexes(0)->clear_twin_space();
  in_meta.mutable_indexes(0)->clear_switched();
  EXPECT_EQ(MetasTable(in_group, all).DebugString(), in_meta.DebugString());
}

TEST(TableFields, ARestoreSetsEachFieldAtItsMoment) {
  api::Table saved = TableWithAllFields();
  saved.add_indexes()->set_state(api::DELETING);
  const api::Table created = RestoredAtCreation(saved);
  EXPECT_EQ(SetFieldsOf(created),
            "name partition_key sort_key ttl_attribute tags throughput indexes stream restoring "
            "tuning needs_project_right enforce fresh_pair ttl_grace_s left_pair entity_rules");
  ASSERT_EQ(created.indexes_size(), 1);
  EXPECT_EQ(SetFieldsOf(created.indexes(0)),
            "name local partition_key sort_key projection included throughput tuning async "
            "more_partition_keys more_sort_keys vector");
  const auto changes = [&saved](RestoredAt moment) {
    std::string names;
    for (const auto& update : RestoringUpdates(saved, moment)) names += SetFieldsOf(update) + ";";
    return names;
  };
  EXPECT_EQ(changes(RestoredAt::kBeforeRows),
            "projection;write_behind;write_behind;counters;projection;");
  EXPECT_EQ(changes(RestoredAt::kAfterRows), "read_only;");
  EXPECT_EQ(changes(RestoredAt::kOpening), "deletion_protection;");
  EXPECT_EQ(
      SetFieldsOf(PlainCopyOf(saved)),
      "name partition_key sort_key throughput indexes tuning needs_project_right enforce counters "
      "fresh_pair left_pair entity_rules");
}

TEST(TableFields, ABackupNamesItsRegionsAndHasOnlyTheJournalOfItsArchive) {
  api::Table table = TableWithAllFields();
  EXPECT_TRUE(SavedInBackups(table).has_regions());
  EXPECT_TRUE(SavedInBackups(table).earlier_streams().empty());
  EXPECT_FALSE(SavedInBackups(table).sql_copy());  // An older release could not restore it.
  EXPECT_FALSE(RestoredAtCreation(SavedInBackups(table)).has_regions());
  EXPECT_TRUE(SavedInBackups(table).has_journal());
  table.clear_recovery_days();
  EXPECT_FALSE(SavedInBackups(table).has_journal());
}

// Apply compares indexes by model::SameIndex, which must agree with the rows.
TEST(TableFields, OnlyIdentifyingFieldsMakeADefinitionDiffer) {
  const api::Table all = TableWithAllFields();
  for (const auto* message : {api::Table::descriptor(), api::Index::descriptor()}) {
    for (const TableField& row : TableFieldsOf(message)) {
      const auto* field = message->FindFieldByNumber(row.number);
      api::Table other = all;
      google::protobuf::Message* part = &other;
      if (message == api::Index::descriptor()) part = other.mutable_indexes(0);
      part->GetReflection()->ClearField(part, field);
      ASSERT_NE(other.ByteSizeLong(), all.ByteSizeLong())
          << "TableWithAllFields lacks " << field->full_name();
      EXPECT_EQ(SameDefinition(all, other), !row.identifies) << field->full_name();
    }
  }
  EXPECT_TRUE(SameDefinition(TableOfText("sort_key {}"), TableOfText("")));
}

}  // namespace
}  // namespace fastpath::partition
