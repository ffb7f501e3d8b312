// The rows that classify the fields of a table. table_fields.h explains their columns.
#include "partition/commands/command_version.h"
#include "partition/commands/table_fields.h"

// A row without one of its columns must not compile.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wmissing-field-initializers"

namespace fastpath::partition {
namespace {

void RestoreDeletionProtection(const api::Table& saved, TableUpdates& updates) {
  if (saved.deletion_protection()) updates.emplace_back().set_deletion_protection(true);
}

// The change also gives the table its fence space.
void RestoreProjection(const api::Table& saved, TableUpdates& updates) {
  if (saved.fence_space() == 0) return;
  *updates.emplace_back().mutable_projection()->mutable_protect() = saved.protected_attributes();
}

void RestoreFreshConditions(const api::Table& saved, TableUpdates& updates) {
  if (!saved.has_fresh_conditions()) return;
  api::UpdateTableRequest::Projection& projection = *updates.emplace_back().mutable_projection();
  *projection.mutable_protect() = saved.protected_attributes();
  *projection.mutable_conditions() = saved.fresh_conditions();
}

void RestoreWriteBehind(const api::Table& saved, TableUpdates& updates) {
  if (!saved.has_write_behind()) return;
  // A table that no longer writes behind may still owe rows, but empty settings issue no space.
  updates.emplace_back().mutable_write_behind()->set_unfed(true);
  *updates.emplace_back().mutable_write_behind() = saved.write_behind();
}

void RestoreReadOnly(const api::Table& saved, TableUpdates& updates) {
  if (saved.read_only()) updates.emplace_back().set_read_only(true);
}

void RestoreCounters(const api::Table& saved, TableUpdates& updates) {
  if (saved.counters().empty()) return;
  *updates.emplace_back().mutable_counters()->mutable_add() = saved.counters();
}

// clang-format off
constexpr TableField kFieldsOfTable[] = {
    {.number = api::Table::kNameFieldNumber, .version = kFirstVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kSpaceFieldNumber, .version = kFirstVersion,
     .set_by = SetBy::kMeta, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kPartitionKeyFieldNumber, .version = kFirstVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kSortKeyFieldNumber, .version = kFirstVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kTtlAttributeFieldNumber, .version = kFirstVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = false, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kStateFieldNumber, .version = kFirstVersion,
     .set_by = SetBy::kMeta, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kCreatedFieldNumber, .version = kFirstVersion,
     .set_by = SetBy::kMeta, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    // A restore that fails must be able to delete its table.
    {.number = api::Table::kDeletionProtectionFieldNumber, .version = kTableUpdateVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kOpening, .restore = RestoreDeletionProtection},
    {.number = api::Table::kRevisionFieldNumber, .version = kTableUpdateVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kTtlChangeFieldNumber, .version = kTableUpdateVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kGroups, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kTagsFieldNumber, .version = kTableUpdateVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kThroughputFieldNumber, .version = kThroughputVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kFenceSpaceFieldNumber, .version = kProjectVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kProtectedAttributesFieldNumber, .version = kProjectVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kBeforeRows, .restore = RestoreProjection},
    {.number = api::Table::kFloorsFieldNumber, .version = kProjectVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kGroups, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kRows, .restore = nullptr},
    {.number = api::Table::kIndexesFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kOnlyIndexesChangeFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kMetaAndSent, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kStreamFieldNumber, .version = kStreamVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kWriteBehindFieldNumber, .version = kStreamVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kBeforeRows, .restore = RestoreWriteBehind},
    {.number = api::Table::kReadOnlyFieldNumber, .version = kStreamVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kAfterRows, .restore = RestoreReadOnly},
    {.number = api::Table::kWritesChangeFieldNumber, .version = kStreamVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kMetaAndSent, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kRestoringFieldNumber, .version = kBackupVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kTuningFieldNumber, .version = kTuningVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    // A copy never widens rights.
    {.number = api::Table::kNeedsProjectRightFieldNumber, .version = kFineRightsVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kEnforceFieldNumber, .version = kBudgetVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kHiddenHotKeysFieldNumber, .version = kBudgetVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    // As in DynamoDB, a restored table begins without point-in-time recovery.
    {.number = api::Table::kRecoveryDaysFieldNumber, .version = kJournalVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kJournalFieldNumber, .version = kJournalVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    // A restore makes a regional table.
    {.number = api::Table::kRegionsFieldNumber, .version = kRegionVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kCountersFieldNumber, .version = kRegionVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kBeforeRows, .restore = RestoreCounters},
    {.number = api::Table::kEarlierStreamsFieldNumber, .version = kEarlierStreamsVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    // A table that takes the place of a fresh one must not answer consistent reads with old items.
    {.number = api::Table::kFreshPairFieldNumber, .version = kFreshVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kTtlGraceSFieldNumber, .version = kGraceVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = false, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    // The pair's daemon sets it again on a restored table.
    {.number = api::Table::kSqlCopyFieldNumber, .version = kSqlCopyVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Table::kLeftPairFieldNumber, .version = kLeftPairVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Table::kFreshConditionsFieldNumber, .version = kFreshConditionsVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kBeforeRows, .restore = RestoreFreshConditions},
    {.number = api::Table::kEntityRulesFieldNumber, .version = kLeftPairVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
};

constexpr TableField kFieldsOfIndex[] = {
    {.number = api::Index::kNameFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kLocalFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kPartitionKeyFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kSortKeyFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kProjectionFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kIncludedFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kThroughputFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kSpaceFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kMeta, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Index::kStateFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kMeta, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Index::kFillFromFieldNumber, .version = kIndexVersion,
     .set_by = SetBy::kMeta, .kept_by = KeptBy::kGroups, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Index::kTuningFieldNumber, .version = kTuningVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kPartitionedFieldNumber, .version = kPartitionedIndexVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Index::kAsyncFieldNumber, .version = kPartitionedIndexVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kMorePartitionKeysFieldNumber, .version = kMultiAttributeKeyVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kMoreSortKeysFieldNumber, .version = kMultiAttributeKeyVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
    {.number = api::Index::kTwinSpaceFieldNumber, .version = kMigrationVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kMeta, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Index::kFormerSpaceFieldNumber, .version = kMigrationVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kAll, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Index::kSwitchedFieldNumber, .version = kMigrationVersion,
     .set_by = SetBy::kLater, .kept_by = KeptBy::kGroups, .identifies = false,
     .in_plain_copy = false, .restored_at = RestoredAt::kNever, .restore = nullptr},
    {.number = api::Index::kVectorFieldNumber, .version = kVectorVersion,
     .set_by = SetBy::kCreator, .kept_by = KeptBy::kAll, .identifies = true,
     .in_plain_copy = true, .restored_at = RestoredAt::kCreation, .restore = nullptr},
};
// clang-format on

constexpr SettingField kFieldsOfStream[] = {
    {api::Stream::kViewFieldNumber, kStreamVersion, SetBy::kCreator},
    {api::Stream::kKeepSecondsFieldNumber, kStreamVersion, SetBy::kCreator},
    {api::Stream::kClosedFieldNumber, kStreamVersion, SetBy::kLater},
    {api::Stream::kSpaceFieldNumber, kStreamVersion, SetBy::kLater},
    {api::Stream::kCreatedFieldNumber, kStreamVersion, SetBy::kLater},
};

constexpr SettingField kFieldsOfWriteBehind[] = {
    {api::WriteBehind::kAttributesFieldNumber, kStreamVersion, SetBy::kCreator},
    {api::WriteBehind::kItemsFieldNumber, kStreamVersion, SetBy::kCreator},
    {api::WriteBehind::kLimitBytesFieldNumber, kStreamVersion, SetBy::kCreator},
    {api::WriteBehind::kSpaceFieldNumber, kStreamVersion, SetBy::kLater},
    {api::WriteBehind::kUnfedFieldNumber, kStreamVersion, SetBy::kCreator},
    {api::WriteBehind::kRowIdsFieldNumber, kRowIdVersion, SetBy::kCreator},
    {api::WriteBehind::kAdoptingFieldNumber, kRowIdVersion, SetBy::kCreator},
};

constexpr SettingField kFieldsOfMembership[] = {
    {api::Membership::kOwnFieldNumber, kRegionVersion, SetBy::kLater},
    {api::Membership::kMembersFieldNumber, kRegionVersion, SetBy::kLater},
    {api::Membership::kLastIdFieldNumber, kRegionVersion, SetBy::kLater},
    {api::Membership::kWaitingFieldNumber, kRegionVersion, SetBy::kLater},
    {api::Membership::kLeavingFieldNumber, kRegionVersion, SetBy::kLater},
    {api::Membership::kClockSpaceFieldNumber, kRegionVersion, SetBy::kLater},
    {api::Membership::kDivergedFieldNumber, kCopyStatesVersion, SetBy::kLater},
    {api::Membership::kMayStayFieldNumber, kCopyStatesVersion, SetBy::kLater},
};

constexpr SettingField kFieldsOfTuning[] = {
    {api::Tuning::kWarmReadUnitsFieldNumber, kTuningVersion, SetBy::kCreator},
    {api::Tuning::kWarmWriteUnitsFieldNumber, kTuningVersion, SetBy::kCreator},
    {api::Tuning::kMaxReadUnitsFieldNumber, kTuningVersion, SetBy::kCreator},
    {api::Tuning::kMaxWriteUnitsFieldNumber, kTuningVersion, SetBy::kCreator},
    {api::Tuning::kTableClassFieldNumber, kTuningVersion, SetBy::kCreator},
    {api::Tuning::kClassChangedFieldNumber, kTuningVersion, SetBy::kLater},
    {api::Tuning::kEncryptedFieldNumber, kEncryptedVersion, SetBy::kCreator},
};

}  // namespace

std::span<const TableField> TableFieldsOf(const google::protobuf::Descriptor* message) {
  if (message == api::Table::descriptor()) return kFieldsOfTable;
  if (message == api::Index::descriptor()) return kFieldsOfIndex;
  return {};
}

std::span<const SettingField> SettingFieldsOf(const google::protobuf::Descriptor* message) {
  if (message == api::Stream::descriptor()) return kFieldsOfStream;
  if (message == api::WriteBehind::descriptor()) return kFieldsOfWriteBehind;
  if (message == api::Membership::descriptor()) return kFieldsOfMembership;
  if (message == api::Tuning::descriptor()) return kFieldsOfTuning;
  return {};
}

}  // namespace fastpath::partition

#pragma GCC diagnostic pop
