#include "partition/changes/owed_row.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "partition/model/attributes.h"
#include "partition/model/codec.h"
#include "partition/model/project.h"
#include "partition/model/row_id.h"

namespace fastpath::partition {
namespace {

using model::AttributeNames;

AttributeNames NamesIn(std::string_view item) {
  AttributeNames names;
  while (!item.empty()) names.push_back(model::TakeAttribute(item).name);
  return names;
}

AttributeNames NamesOfBoth(const AttributeNames& a, const AttributeNames& b) {
  AttributeNames names;
  std::set_union(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(names));
  return names;
}

// `names` may point into `owed`.
void SetRemoved(const AttributeNames& names, api::Owed& owed) {
  google::protobuf::RepeatedPtrField<std::string> removed;
  for (const std::string_view name : model::NamesWithout(names, NamesIn(owed.values()))) {
    removed.Add(std::string(name));
  }
  owed.mutable_removed()->Swap(&removed);
}

void KeepOlder(const api::Owed& older, api::Owed& newer) {
  const AttributeNames removed = model::NamesOf(newer.removed());
  newer.set_values(model::WithValues(older.values(), newer.values(),
                                     NamesOfBoth(NamesIn(newer.values()), removed)));
  SetRemoved(NamesOfBoth(model::NamesOf(older.removed()), removed), newer);
  for (api::Owed::Older& draft : *newer.mutable_older()) {
    const auto known = std::ranges::find(older.older(), draft.name(), &api::Owed::Older::name);
    if (known != older.older().end()) {
      draft.set_saved(known->saved());
    } else if (HasPendingChange(older) &&
               model::FindEncoded(newer.values(), draft.name()).empty() &&
               std::ranges::count(newer.removed(), draft.name()) == 0) {
      draft.set_saved(0);  // It has become a draft since, and no save has removed it.
    }
  }
}

void NoteOlder(const AttributeNames& names, std::string_view before, std::string_view after,
               api::Owed& owed) {
  const model::RowId id = model::RowIdOf(before);
  for (const std::string_view name : names) {
    if (id.row.empty() || model::FindEncoded(before, name) != model::FindEncoded(after, name))
      continue;
    api::Owed::Older& draft = *owed.add_older();
    draft.set_name(std::string(name));
    draft.set_saved(id.saved);
  }
}

}  // namespace

std::string OwedKey(const api::Table& table, const model::EncodedKey& key) {
  return storage::DataKey(table.write_behind().space(), key.hash, key.partition, key.sort);
}

absl::StatusOr<api::Owed> DecodeOwed(std::string_view bytes) {
  api::Owed owed;
  if (!owed.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      !model::ValidateItem(owed.values()).ok()) {
    return absl::DataLossError("an owed row does not decode");
  }
  return owed;
}

uint64_t OwedLimitBytes(const api::Table& table, const storage::BucketRange& buckets) {
  const uint64_t owned = uint64_t{buckets.last} - buckets.first + 1;
  return std::max<uint64_t>(1, (table.write_behind().limit_bytes() * owned) >> 16);
}

std::optional<api::Owed> OwedBy(const api::WriteBehind& settings, std::string_view before,
                                std::string_view after, const AttributeNames& assigned) {
  const AttributeNames names = model::NamesOf(settings.attributes());
  const bool item_owed = settings.items() && before.empty() != after.empty();
  const bool has_ids = settings.row_ids() && !settings.items();
  const bool saved = has_ids && model::RowIdOf(after).saved > model::RowIdOf(before).saved;
  if (!item_owed && !saved && model::FirstDifference(before, after, names).empty())
    return std::nullopt;
  api::Owed owed;
  owed.set_values(model::WithValues({}, after, names));
  owed.set_deleted(after.empty());
  AttributeNames lacked = model::NamesWithout(names, NamesIn(before));
  if (has_ids) {
    model::RowId id = model::RowIdOf(after);
    owed.set_row(std::move(id.row));
    owed.set_saved(id.saved);
    NoteOlder(model::NamesWithout(names, assigned), before, after, owed);
    lacked = model::NamesWithout(lacked, assigned);
  }
  // The row of an expired item is still there. A new item must not inherit its columns.
  SetRemoved(owed.deleted() || item_owed ? names : model::NamesWithout(names, lacked), owed);
  return owed;
}

api::Owed MergedOwed(const api::Owed& known, api::Owed change, uint64_t stamp) {
  if (change.ended().empty()) KeepOlder(known, change);
  auto ended = known.ended();
  for (api::Owed::Ended& each : *change.mutable_ended()) {
    each.set_at(stamp);
    ended.Add(std::move(each));
  }
  change.mutable_ended()->Swap(&ended);
  change.set_since(known.since() != 0 && known.refusal().empty() ? known.since() : stamp);
  return change;
}

}  // namespace fastpath::partition
