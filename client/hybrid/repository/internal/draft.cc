#include "client/hybrid/repository/internal/draft.h"

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/rows/row_ids.h"

namespace fastpath::hybrid::repository {

Expected<Draft> WithOwed(const Request& request, client::Item item) {
  Expected<std::optional<client::OwedRow>> read = request.GetOwed();
  if (!read.ok()) return read.error();
  std::optional<client::OwedRow>& owed = *read;
  if (!owed || owed->row.empty()) return Draft{RowIdIn(item), std::move(item)};
  return Draft{{owed->row, owed->saved}, std::move(owed->values), std::move(owed->removed)};
}

Expected<Draft> ReadDraft(const Request& request) {
  Expected<client::GetAnswer> got = request.GetItem(request.until);
  if (!got.ok()) return got.error();
  Expected<Draft> draft = WithOwed(request, std::move(got->item).value_or(client::Item()));
  if (draft.ok()) draft->item_version = got->version;
  return draft;
}

client::Item ValuesOf(const Mapping& mapping, const Draft& draft) {
  client::Item values;
  for (const AttributeRule& rule : mapping.write_behind) {
    if (const client::Value* const value = draft.values.Find(rule.attribute)) {
      values.Set(rule.attribute, *value);
    } else if (absl::c_linear_search(draft.removed, rule.attribute)) {
      values.Set(rule.attribute, client::Value::Null());
    }
  }
  return values;
}

Expected<Assignments> ColumnsOf(const EntityTable& table, const Draft& draft) {
  Assignments columns;
  columns[table.binding().mapping.version_column()] = {Datum::Of(absl::StrCat(draft.id.saved))};
  for (const EntityTable::Field& field : table.fields()) {
    if (!field.draft) continue;
    if (const client::Value* const value = draft.values.Find(field.attribute)) {
      absl::StatusOr<Datum> datum = table.ToDatum(field, *value);
      if (!datum.ok()) return ErrorOf(datum.status());
      columns[field.column] = {*std::move(datum)};
    } else if (absl::c_linear_search(draft.removed, field.attribute)) {
      columns[field.column] = {};
    }
  }
  return columns;
}

}  // namespace fastpath::hybrid::repository
