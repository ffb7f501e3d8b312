// The part of Meta that keeps a table's `enforce` equal to its tag (partition/model/budget.h).
#include "partition/commands/command_version.h"
#include "partition/meta/meta.h"
#include "partition/model/budget.h"
#include "partition/model/global_table.h"

namespace fastpath::partition {
namespace {

bool RefusedForEnforceTag(const google::protobuf::RepeatedPtrField<api::Tag>& tags,
                          command::Outcome& outcome) {
  const absl::Status valid = model::ValidateEnforceTag(tags);
  if (valid.ok()) return false;
  outcome.set_code(api::INVALID);
  outcome.set_message(valid.message().data(), valid.message().size());
  return true;
}

}  // namespace

bool Meta::ApplyCreateTable(const command::Command& command, storage::WriteBatch& batch,
                            command::Outcome& outcome) {
  const api::Table& asked = command.create_table().table();
  if (command.version() < kBudgetVersion)
    return CreateTable(asked, command.stamp(), batch, outcome);
  return !RefusedForEnforceTag(asked.tags(), outcome) &&
         CreateTable(model::WithEnforceTag(asked), command.stamp(), batch, outcome);
}

bool Meta::ApplyUpdateTable(const command::Command& command, storage::WriteBatch& batch,
                            command::Outcome& outcome) {
  const api::UpdateTableRequest change = model::AsTagChange(command.update_table().change());
  if (command.version() >= kCopyStatesVersion && model::DeletesCopy(change)) {
    return DeleteCopy(change, batch, outcome);
  }
  if (command.version() < kBudgetVersion || !(change.has_tag() || change.has_untag())) {
    return UpdateTable(change, command.stamp(), batch, outcome);
  }
  if (RefusedForEnforceTag(change.tag().tags(), outcome)) return false;
  UpdateTable(change, command.stamp(), batch, outcome);
  const bool enforce = model::TagsEnforce(outcome.table().tags());
  if (outcome.code() != api::OK || enforce == outcome.table().enforce()) return false;
  api::Table& table = *FindTable(change.name());
  table.set_enforce(enforce);
  outcome.mutable_table()->set_enforce(enforce);
  PutTable(table, batch);
  return true;
}

}  // namespace fastpath::partition
