#include "client/hybrid/verify/draft_casts.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/catalog.h"

namespace fastpath::hybrid {

absl::StatusOr<bool> DraftCasts::Gives(const EntityTable::Field& field, const client::Value& draft,
                                       const std::optional<client::Value>& column) {
  const absl::StatusOr<Datum> datum = field.reader.ToDatum(draft);
  if (!datum.ok() || datum->kind != Datum::Kind::kText) return datum.ok() && !column;
  std::string& type = type_names_[field.column];
  if (type.empty()) {
    const Column& of = table_.relation().columns[field.column];
    const absl::StatusOr<Rows> name = postgres_.Query(
        absl::StrCat("SELECT pg_catalog.format_type(", of.type, ", ", of.modifier, ")"),
        "read the type of a draft's column");
    if (!name.ok()) return name.status();
    type = name->text(0, 0);
  }
  const absl::StatusOr<Rows> stored =
      postgres_.Query(absl::StrCat("SELECT CAST(", postgres_.Quote(datum->text), " AS ", type, ")"),
                      "compare a draft with its column");
  if (absl::IsFailedPrecondition(stored.status())) return false;
  if (!stored.ok()) return stored.status();
  const absl::StatusOr<client::Value> value = field.reader.Read(RowOf(*stored, 0).front().text);
  return value.ok() && *value == column;
}

}  // namespace fastpath::hybrid
