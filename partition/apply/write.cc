#include "partition/apply/write.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "partition/apply/index_changes.h"
#include "partition/apply/project.h"
#include "partition/changes/drafts.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/expression/evaluate.h"
#include "partition/model/capacity.h"
#include "partition/model/changes.h"
#include "partition/model/codec.h"
#include "partition/model/index.h"
#include "partition/model/item_limit.h"
#include "partition/model/project.h"
#include "partition/model/row_id.h"
#include "partition/rows/require.h"
#include "partition/rows/ttl.h"

namespace fastpath::partition {

namespace {

constexpr uint64_t kLeastVectorWriteBytes = 1024;

// Whether a source may have given items invalid index keys. Clients can still write such items.
bool HasUnfitKeys(const api::Table& table, uint32_t version) {
  return model::HadSource(table) && !table.indexes().empty() && version >= kUnfitKeysVersion;
}

bool NamesDraft(const api::Table& table, const api::UpdateTree& update) {
  const auto is_draft = [&](const api::Path& path) {
    return std::ranges::binary_search(table.write_behind().attributes(), path.steps(0).name());
  };
  return std::ranges::any_of(update.set(), is_draft, &api::SetAction::path) ||
         std::ranges::any_of(update.remove(), is_draft) ||
         std::ranges::any_of(update.add(), is_draft, &api::ValueAction::path) ||
         std::ranges::any_of(update.delete_(), is_draft, &api::ValueAction::path);
}

bool DraftsDiffer(const api::Table& table, std::string_view a, std::string_view b) {
  return !model::FirstDifference(a, b, model::NamesOf(table.write_behind().attributes())).empty();
}

// One write on one cell; the three operations share these steps.
class Execution {
 public:
  Execution(const api::Table& table, uint32_t version, Stamp stamp, Cell& cell,
            command::Outcome& outcome)
      : table_(table), version_(version), stamp_(stamp), cell_(cell), outcome_(outcome) {}

  absl::Status Put(const api::Put& put);
  void Put(std::string_view item, api::ReturnValues return_values);
  absl::Status Update(const api::Update& update);
  absl::Status Delete(const api::Delete& del);
  absl::Status Check(const api::ConditionCheck& check);

 private:
  absl::StatusOr<bool> Judge(const api::Condition& condition);
  // Sets the outcome and returns false if the condition fails.
  absl::StatusOr<bool> ConditionHolds(const api::Condition& condition, bool return_item);
  absl::StatusOr<std::string> NewItem(const api::Key& key) const;
  void Store(const api::Update& update, std::string after, std::string updated);
  // Sets the outcome and returns false if `after` differs from the item in a protected attribute.
  // `after` is empty for a deletion.
  bool KeepsProtected(std::string_view after);
  // The same for the result of an update, whose index keys must be valid too.
  bool AllowsUpdate(std::string_view after);
  // The next two are for a table with row ids, and set the outcome if they return false. The second
  // gives `after` the item's id, with a new version if a draft changes.
  bool TakesSaves();
  bool KeepsRowId(std::string& after, bool saves);
  void Remove();
  void ReturnOld(api::ReturnValues return_values);

  const api::Table& table_;
  const uint32_t version_;  // The command version.
  const Stamp stamp_;
  Cell& cell_;
  command::Outcome& outcome_;
};

absl::StatusOr<bool> Execution::Judge(const api::Condition& condition) {
  if (condition.has_item_version()) {
    return condition.item_version() == (cell_.VisibleAt(stamp_) ? cell_.header().version : 0);
  }
  return expression::HoldsEncoded(condition, cell_.EncodedAt(stamp_), version_);
}

absl::StatusOr<bool> Execution::ConditionHolds(const api::Condition& condition, bool return_item) {
  absl::StatusOr<bool> holds = Judge(condition);
  if (!holds.ok() || *holds) {
    return holds;
  }
  Refuse(outcome_, api::CONDITION_FAILED, kConditionFailedMessage);
  if (return_item && cell_.VisibleAt(stamp_)) {
    std::string_view encoded = cell_.Encoded();
    outcome_.mutable_write()->set_item(encoded.data(), encoded.size());
    outcome_.mutable_write()->set_version(cell_.header().version);
  }
  return false;
}

absl::Status Execution::Put(const api::Put& put) {
  if (put.has_condition()) {
    absl::StatusOr<bool> holds = ConditionHolds(put.condition(), put.return_item_on_failure());
    if (!holds.ok() || !*holds) {
      return holds.status();
    }
  }
  Put(put.item(), put.return_values());
  return absl::OkStatus();
}

void Execution::Put(std::string_view item, api::ReturnValues return_values) {
  if (model::IsTooLarge(item)) {
    return Refuse(outcome_, api::TOO_LARGE, kItemTooLargeMessage);
  }
  const std::string_view kept =
      HasUnfitKeys(table_, version_) ? cell_.EncodedAt(stamp_) : std::string_view();
  const bool has_ids = model::KeepsRowIds(table_);
  if ((has_ids && DraftsDiffer(table_, {}, item) && !TakesSaves()) || !KeepsProtected(item) ||
      !FitsIndexes(table_, version_, item, kept, outcome_)) {
    return;
  }
  const ValueHeader header{stamp_, ExpirySeconds(table_, item, stamp_)};
  if (!has_ids) {
    ReturnOld(return_values);
    cell_.Replace(item, header);
  } else if (std::string with_id(item); KeepsRowId(with_id, /*saves=*/true)) {
    ReturnOld(return_values);
    cell_.ReplaceOwned(std::move(with_id), header);
  } else {
    return;
  }
  outcome_.mutable_write()->set_version(stamp_);
}

absl::Status Execution::Delete(const api::Delete& del) {
  if (del.has_condition()) {
    absl::StatusOr<bool> holds = ConditionHolds(del.condition(), del.return_item_on_failure());
    if (!holds.ok() || !*holds) {
      return holds.status();
    }
  }
  if (!KeepsProtected({})) {
    return absl::OkStatus();
  }
  if (model::KeepsRowIds(table_) && !model::RowIdOf(cell_.EncodedAt(stamp_)).row.empty()) {
    Refuse(outcome_, api::INVALID, "the item belongs to a row of PostgreSQL: delete that row");
    return absl::OkStatus();
  }
  ReturnOld(del.return_values());
  Remove();
  return absl::OkStatus();
}

bool Execution::KeepsProtected(std::string_view after) {
  if (table_.protected_attributes().empty()) {
    return true;
  }
  const std::string_view before = cell_.EncodedAt(stamp_);
  const std::string_view changed =
      model::FirstDifference(before, after, model::NamesOf(table_.protected_attributes()));
  if (!changed.empty()) {
    Refuse(outcome_, api::INVALID,
           absl::StrCat("attribute ", std::string(changed),
                        " is protected: only the source that it is projected from changes it"));
  }
  return changed.empty();
}

bool Execution::AllowsUpdate(std::string_view after) {
  if (table_.protected_attributes().empty() && table_.indexes().empty()) {
    return true;
  }
  return KeepsProtected(after) &&
         FitsIndexes(table_, version_, after, cell_.EncodedAt(stamp_), outcome_);
}

bool Execution::TakesSaves() {
  const std::string_view item = cell_.EncodedAt(stamp_);
  if (table_.write_behind().adopting() ? !item.empty() : !model::RowIdOf(item).row.empty()) {
    return true;
  }
  Refuse(outcome_, api::NO_ROW,
         "a draft needs a row in PostgreSQL, and this key has none, or its row has expired");
  return false;
}

// Programs write back the items that they have read, so an old version is no error. A save counts
// even if it changes nothing, because the item may have been set back behind its row.
bool Execution::KeepsRowId(std::string& after, bool saves) {
  const std::string_view before = cell_.EncodedAt(stamp_);
  if (!before.empty() && cell_.header().version == kUnconfirmedVersion) {
    Refuse(outcome_, api::NO_ROW, "the item was restored, and its row has not been copied since");
    return false;
  }
  const std::string_view named = model::FindEncoded(after, model::kRowAttribute);
  if (!named.empty() && named != model::FindEncoded(before, model::kRowAttribute)) {
    Refuse(outcome_, api::INVALID,
           absl::StrCat("attribute ", model::kRowAttribute,
                        " is protected: it names another row than the item's"));
    return false;
  }
  model::RowId id = model::RowIdOf(before);
  if (saves) id.saved = NextSaved(id.saved, stamp_);
  after = model::WithRowId(after, id);
  const bool fits = !model::IsTooLarge(after);
  if (!fits) Refuse(outcome_, api::TOO_LARGE, kItemTooLargeMessage);
  return fits;
}

void Execution::Remove() {
  outcome_.mutable_write()->set_version(0);
  if (cell_.present()) {
    cell_.Remove();
  }
}

absl::Status Execution::Check(const api::ConditionCheck& check) {
  return ConditionHolds(check.condition(), check.return_item_on_failure()).status();
}

// Such an update has nothing to do on an absent item, so it does not create one.
bool OnlyTakesAway(const api::UpdateTree& update) {
  return update.set().empty() && update.add().empty() &&
         !(update.remove().empty() && update.delete_().empty());
}

absl::Status Execution::Update(const api::Update& update) {
  if (update.has_condition()) {
    absl::StatusOr<bool> holds =
        ConditionHolds(update.condition(), update.return_item_on_failure());
    if (!holds.ok() || !*holds) {
      return holds.status();
    }
  }
  const bool has_ids = model::KeepsRowIds(table_);
  const bool saves = has_ids && NamesDraft(table_, update.update());
  if (saves && !TakesSaves()) {
    return absl::OkStatus();
  }
  const bool exists = cell_.VisibleAt(stamp_);
  const absl::StatusOr<std::string> fresh = exists ? std::string() : NewItem(update.key());
  if (!fresh.ok()) {
    return fresh.status();
  }
  const bool idle = !exists && OnlyTakesAway(update.update());
  // Older commands look up the paths first, and nested ones fail.
  if (idle && version_ >= kNestedRemovalVersion) {
    Remove();
    return absl::OkStatus();
  }
  std::string updated;
  const bool wants_updated = update.return_values() == api::UPDATED_NEW;
  absl::StatusOr<std::string> after =
      expression::ApplyEncoded(update.update(), exists ? cell_.Encoded() : *fresh,
                               wants_updated ? &updated : nullptr, version_);
  if (absl::IsDataLoss(after.status())) {
    return after.status();
  }
  if (!after.ok()) {
    Refuse(outcome_, absl::IsResourceExhausted(after.status()) ? api::TOO_LARGE : api::INVALID,
           ToStd(after.status().message()));
  } else if (idle && version_ >= kRemovalVersion) {
    Remove();
  } else if (AllowsUpdate(*after) && (!has_ids || KeepsRowId(*after, saves))) {
    Store(update, *std::move(after), std::move(updated));
  }
  return absl::OkStatus();
}

// `updated`: what UPDATED_NEW returns.
void Execution::Store(const api::Update& update, std::string after, std::string updated) {
  std::string returned = std::move(updated);
  if (update.return_values() == api::UPDATED_OLD) {
    returned = expression::Touched(update.update(), cell_.EncodedAt(stamp_));
  } else if (update.return_values() == api::ALL_NEW) {
    returned = after;
  }
  ReturnOld(update.return_values());
  if (!returned.empty()) outcome_.mutable_write()->set_item(std::move(returned));
  const uint64_t expiry = ExpirySeconds(table_, after, stamp_);
  cell_.ReplaceOwned(std::move(after), {stamp_, expiry});
  outcome_.mutable_write()->set_version(stamp_);
}

absl::StatusOr<std::string> Execution::NewItem(const api::Key& key) const {
  model::Item item;
  absl::StatusOr<model::Value> partition = model::DecodeValue(key.partition());
  if (!partition.ok()) {
    return absl::DataLossError("a committed update's key does not decode");
  }
  item.Set(table_.partition_key().name(), *std::move(partition));
  if (!table_.sort_key().name().empty()) {
    absl::StatusOr<model::Value> sort = model::DecodeValue(key.sort());
    if (!sort.ok()) {
      return absl::DataLossError("a committed update's key does not decode");
    }
    item.Set(table_.sort_key().name(), *std::move(sort));
  }
  return model::EncodeItem(item);
}

void Execution::ReturnOld(api::ReturnValues return_values) {
  if (return_values == api::ALL_OLD && cell_.VisibleAt(stamp_)) {
    std::string_view encoded = cell_.Encoded();
    outcome_.mutable_write()->set_item(encoded.data(), encoded.size());
  }
}

}  // namespace

bool FitsIndexes(const api::Table& table, uint32_t version, std::string_view item,
                 std::string_view before, command::Outcome& outcome) {
  if (table.indexes().empty()) {
    return true;
  }
  const absl::Status valid =
      model::CheckIndexKeys(table, item, before, HasUnfitKeys(table, version));
  if (!valid.ok()) {
    Refuse(outcome, api::INVALID, ToStd(valid.message()));
  }
  return valid.ok();
}

bool AsksForItem(const api::Table& table, const command::Write& write) {
  return !write.has_put() || write.put().has_condition() ||
         write.put().return_values() != api::NONE || write.return_capacity() ||
         PutAsksForItem(table);
}

std::string WhyWritesAreRefused(const api::Table& table) {
  if (!table.regions().diverged()) return ReadOnlyMessage(table.name());
  return "table " + table.name() +
         " is read-only, because this region's copy has diverged: use another region";
}

bool PutAsksForItem(const api::Table& table) {
  return !table.ttl_attribute().empty() || table.ttl_change().at() != 0 ||
         !table.protected_attributes().empty() || !table.indexes().empty() ||
         model::HasOpenStream(table) || model::WritesBehind(table) || table.has_regions();
}

namespace {

absl::Status Execute(const api::Table& table, const command::Write& write,
                     const command::Command& command, Cell& cell, ProjectedRows& rows,
                     command::Outcome& outcome) {
  Execution execution(table, command.version(), command.stamp(), cell, outcome);
  switch (write.op_case()) {
    case command::Write::kPut:
      return execution.Put(write.put());
    case command::Write::kUpdate:
      return execution.Update(write.update());
    case command::Write::kDelete:
      return execution.Delete(write.delete_());
    case command::Write::kCheck:
      return execution.Check(write.check());
    case command::Write::kProject:
      if (rows.fence == nullptr) {
        Refuse(outcome, api::INVALID, NoProjectionsMessage(table.name()));
        return absl::OkStatus();
      }
      return ExecuteProject(table, write.project(), command.version(), command.stamp(), cell, rows,
                            outcome);
    case command::Write::OP_NOT_SET:
      break;
  }
  return absl::UnimplementedError("a write of an unknown kind");
}

}  // namespace

void ExecutePut(const api::Table& table, std::string_view item, uint32_t version, Stamp stamp,
                Cell& cell, command::Outcome& outcome) {
  Execution(table, version, stamp, cell, outcome).Put(item, api::NONE);
}

absl::Status ExecuteWrite(const api::Table& table, const command::Write& write,
                          const command::Command& command, Cell& cell, ProjectedRows& rows,
                          command::Outcome& outcome) {
  if (!write.return_capacity()) {
    return Execute(table, write, command, cell, rows, outcome);
  }
  size_t bytes = cell.VisibleAt(command.stamp()) ? cell.SizeBytes() : 0;
  const bool indexed = !table.indexes().empty() && !write.has_check();
  const std::string before(indexed ? cell.EncodedAt(command.stamp()) : std::string_view());
  absl::Status executed = Execute(table, write, command, cell, rows, outcome);
  if (outcome.code() == api::OK) {
    bytes = std::max(bytes, cell.SizeBytes());
  } else if (outcome.code() != api::CONDITION_FAILED) {
    return executed;  // Other refusals report no capacity.
  }
  api::Capacity& capacity = *outcome.mutable_write()->mutable_capacity();
  capacity.set_table(table.name());
  capacity.set_write_units(model::WriteUnits(bytes));
  if (indexed && outcome.code() == api::OK) {
    AddIndexCapacity(table, before, cell.EncodedIfPresent(), capacity);
    for (api::IndexCapacity& index : *capacity.mutable_indexes()) {
      if (command.version() >= kVectorMinimumVersion && index.vector_bytes() != 0)
        index.set_vector_bytes(std::max(index.vector_bytes(), kLeastVectorWriteBytes));
    }
  }
  return executed;
}

}  // namespace fastpath::partition
