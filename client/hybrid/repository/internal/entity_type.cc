#include "client/hybrid/repository/internal/entity_type.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/repository/internal/draft_tag.h"
#include "client/hybrid/rows/memory.h"
#include "client/hybrid/rows/row_ids.h"
#include "client/hybrid/state/refill_requests.h"

namespace fastpath::hybrid::repository {
namespace {

std::string VersionAttributeOf(const Mapping& mapping) {
  for (const AttributeRule& rule : mapping.attributes.value_or(std::vector<AttributeRule>())) {
    if (rule.column == mapping.row_version) return rule.attribute;
  }
  return mapping.row_version;
}

}  // namespace

bool IsKeyValue(const client::Value& value) {
  return value.is(model::Type::kString) || value.is(model::Type::kNumber) ||
         value.is(model::Type::kBinary);
}

size_t MemoryOf(const Entity& entity) {
  return MemoryOfItem(entity.values) + entity.draft_tag.size() + entity.row_id.size();
}

EntityType::EntityType(Stores& stores, const Mapping& mapping, size_t number)
    : mapping(mapping),
      version_attribute(VersionAttributeOf(mapping)),
      cache(stores, mapping, number) {}

uint64_t EntityType::VersionIn(const client::Item& values) const {
  const client::Value* const value = values.Find(version_attribute);
  int64_t version = 0;
  if (value == nullptr || !value->is(model::Type::kNumber)) return 0;
  return value->number().ToInt64(version) && version > 0 ? static_cast<uint64_t>(version) : 0;
}

EntityPtr EntityType::MakeEntity(client::Item values, uint64_t item_version, bool only_row) const {
  std::string row_id = has_drafts() ? RowIdIn(values).row : "";
  std::vector<std::string> hidden;
  if (has_drafts()) hidden = {model::kRowAttribute, model::kSavedAttribute};
  for (const auto& [name, value] : values) {
    if (value.is(model::Type::kNull) || name == mapping.exists) hidden.push_back(name);
  }
  for (const std::string& name : hidden) values.Apply({{name, std::nullopt}});
  const uint64_t version = VersionIn(values);
  std::string draft_tag = DraftTagOf(mapping, row_id, values);
  return std::make_shared<Entity>(Entity{std::move(values), version, item_version, only_row,
                                         std::move(draft_tag), std::move(row_id)});
}

Error EntityType::Invalid(const std::string& what) const {
  return {ErrorClass::kInvalid, absl::StrCat(mapping.name, ": ", what)};
}

Expected<RowSql> Request::Sql() const { return RowSql::For(*type.table, key); }

Expected<client::GetAnswer> Request::GetItem(Instant limit) const {
  const Instant begun = stores.Now();
  Expected<client::GetAnswer> got =
      Await(stores.item_gets, ErrorOfRead,
            stores.fastpath.Get(key, client::GetOptions().NoFresh().Deadline(TimeLeft(limit))));
  if (got.ok()) stores.NoteTime(stores.round_trip_us, begun);
  return got;
}

Expected<std::optional<client::OwedRow>> Request::GetOwed() const {
  return Await(stores.owed_gets, ErrorOfRead, stores.fastpath.GetOwed(key, TimeLeft(until)));
}

Expected<client::WriteAnswer> Request::UpdateItem(const client::Update& update,
                                                  client::Condition only_if) const {
  client::UpdateOptions options(std::move(only_if));
  // A save compares the row's version in PostgreSQL, and an autosave needs only Fastpath.
  options.NoFresh().Return(api::ALL_NEW).Deadline(TimeLeft(until));
  return Await(stores.item_writes, ErrorOfWrite,
               stores.fastpath.Update(key, update, std::move(options)));
}

WriteToken Request::NewToken() const {
  return {.entity = MappedKey(type.mapping.name, key), .copy = type.copy};
}

Error Request::Mismatch(uint64_t seen, EntityPtr current) const {
  const std::string name = absl::StrCat(type.mapping.name, " ", KeyValueText(key.partition),
                                        key.sort ? " " + KeyValueText(*key.sort) : "");
  if (current == nullptr) return {ErrorClass::kNotFound, name + " does not exist"};
  std::string message = absl::StrCat(name, " has version ", current->version);
  if (seen == kNewRow) message += ", and the call would create it";
  if (seen < kNewRow) absl::StrAppend(&message, ", and the call was based on version ", seen);
  WriteToken token = NewToken();
  token.item_version = current->item_version;
  if (!FastpathLeads(mode)) {
    token.version = current->version;
    type.cache.NoteOwnWrite(key, token);  // The editor's next read must not give the old version.
  }
  return {ErrorClass::kConflict, std::move(message), "", seen,
          std::move(current),    token.ToString()};
}

Expected<Request> Request::In(EntityType& shape) const {
  const absl::StatusOr<std::vector<std::string>> texts = type.table->KeyTexts(key);
  if (!texts.ok()) return ErrorOf(texts.status());
  const std::vector<Column>& columns = shape.table->relation().columns;
  Row row(columns.size());
  for (size_t i = 0; i < texts->size(); ++i) {
    const std::string& name = type.table->relation().columns[type.table->key_columns()[i]].name;
    for (const size_t column : shape.table->key_columns()) {
      if (columns[column].name == name) row[column] = Datum::Of((*texts)[i]);
    }
  }
  absl::StatusOr<client::Key> other = shape.binding->mapping.KeyOf(row);
  if (!other.ok()) return ErrorOf(other.status());
  return Request{stores, shape, mode, *std::move(other), until};
}

}  // namespace fastpath::hybrid::repository
