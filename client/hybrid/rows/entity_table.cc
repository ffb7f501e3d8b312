#include "client/hybrid/rows/entity_table.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/join/whole_rows.h"
#include "client/hybrid/mapping/secrets.h"
#include "client/hybrid/state/left_columns.h"
#include "client/hybrid/state/renamed_secrets.h"

namespace fastpath::hybrid {

absl::StatusOr<EntityTable> EntityTable::Read(Postgres& postgres, const Mapping& mapping) {
  const absl::StatusOr<MappingSource> source = ReadSource(postgres, mapping);
  if (!source.ok()) return source.status();
  if (absl::Status secret = CheckNoEmbeddedSecret(postgres, mapping, *source); !secret.ok())
    return secret;
  const absl::StatusOr<TypeTable> types = ReadTypes(postgres);
  if (!types.ok()) return types.status();
  const absl::StatusOr<BoundMapping> bound = Bind(mapping, source->rows.relation, *types);
  if (!bound.ok()) return bound.status();
  EntityTable table(
      std::make_shared<Binding>(Binding{*bound, source->rows.relation, source->plan}));
  for (const BoundMapping::BoundAttribute& attribute : bound->attributes()) {
    table.fields_.push_back({attribute.name, attribute.source.column, attribute.source.reader});
  }
  for (const BoundMapping::BoundAttribute& draft : bound->drafts())
    table.fields_.push_back({draft.name, draft.source.column, draft.source.reader, true});
  const std::vector<Column>& columns = table.relation().columns;
  for (size_t place = 0; place < columns.size() && !mapping.query; ++place) {
    const Column& column = columns[place];
    if (bound->Needs(place) || std::ranges::count(mapping.id_columns_of_table, column.name) > 0)
      continue;
    auto reader = ValueReader::Of(*types, column.type, column.modifier, Form::kNatural);
    if (!reader.ok()) reader = ValueReader::Of(*types, column.type, column.modifier, Form::kString);
    if (!reader.ok()) continue;
    table.uncopied_.push_back(
        {column.name, place, *reader, /*draft=*/false, NewFileLeavesOut(column, *types)});
  }
  return table;
}

absl::StatusOr<EntityTable> EntityTable::Read(Postgres& postgres, client::Client& client,
                                              const Mapping& mapping) {
  if (absl::Status secret = CheckNoRenamedSecret(postgres, client, mapping); !secret.ok())
    return secret;
  const absl::StatusOr<Mapping> excused = WithDroppedColumns(postgres, client, mapping);
  if (!excused.ok()) return excused.status();
  return Read(postgres, *excused);
}

const EntityTable::Field* EntityTable::Find(std::string_view attribute) const {
  const auto found = std::find_if(fields_.begin(), fields_.end(),
                                  [&](const Field& field) { return field.attribute == attribute; });
  return found == fields_.end() ? nullptr : &*found;
}

absl::StatusOr<Datum> EntityTable::ToDatum(const Field& field, const client::Value& value) const {
  absl::StatusOr<Datum> datum = field.reader.ToDatum(value);
  if (datum.ok()) return datum;
  return absl::InvalidArgumentError(
      absl::StrCat("attribute \"", field.attribute, "\" for column \"",
                   relation().columns[field.column].name, "\": ", datum.status().message()));
}

absl::StatusOr<std::vector<std::string>> EntityTable::KeyTexts(const client::Key& key) const {
  const auto storable = [](const client::Value& value) {
    return value.is(model::Type::kNumber) || value.is(model::Type::kBinary) ||
           (value.is(model::Type::kString) && value.text().find('\0') == std::string::npos);
  };
  const std::vector<KeyRule>& rules = mapping().key;
  if (key.sort.has_value() == (rules.size() == 2) && storable(key.partition) &&
      (!key.sort || storable(*key.sort))) {
    client::Item item;
    item.Set(rules[0].attribute, key.partition);
    if (key.sort) item.Set(rules[1].attribute, *key.sort);
    if (std::optional<RowKey> read = keys_.Read(item)) return std::move(read->columns);
  }
  return absl::InvalidArgumentError(
      absl::StrCat("the key does not fit the `key` of mapping \"", mapping().name, "\""));
}

}  // namespace fastpath::hybrid
