#include "client/hybrid/mapping/mapping.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/sort_place.h"
#include "client/hybrid/postgres/giant_text.h"
#include "partition/model/characters.h"
#include "partition/model/codec.h"
#include "partition/model/encoded.h"
#include "partition/model/key.h"
#include "partition/model/row_id.h"

namespace fastpath::hybrid {
namespace {

using client::Projection;
using model::Value;

constexpr size_t kRowNameBytes = 200;  // Past it a hash stands for the rest.

// A migration's or a copy's UPDATE brings drafts up to this size along, which spares it rereads.
constexpr size_t kSmallDraftsBytes = 1024;

bool SameKeyValues(const client::Key& a, const client::Key& b) {
  return a.partition == b.partition && a.sort == b.sort;
}

// Makes it short enough for a log and an item's key, and still different for every row.
std::string Shorten(std::string name) {
  if (name.size() <= kRowNameBytes) return name;
  return absl::StrCat(model::FirstCharacters(name, kRowNameBytes), "...",
                      absl::Hex(model::XxHash64(name, 0)));
}

// Maps and lists can be nested too deeply for an item, or contain an empty name.
absl::Status CheckNested(const Value& value) {
  if (!value.is(model::Type::kMap) && !value.is(model::Type::kList)) return absl::OkStatus();
  return model::ValidateValue(model::EncodeValue(value));
}

// A giant value must be refused before it is read: a copy of it costs memory, and its elements take
// 30 times their text's.
bool IsLargerThanAnItem(const ValueReader& reader, std::string_view text) {
  if (text.size() <= model::kItemLimitBytes) return false;
  if (text.size() > (reader.WhyNoKey() == nullptr ? kScalarTextLimitBytes : kNestedTextLimitBytes))
    return true;
  // Each of these characters costs an item at least a byte, in a text as in an array or in JSON.
  const auto begins_part = [](char each) { return each == ',' || each == '[' || each == '{'; };
  return std::cmp_greater(std::ranges::count_if(text, begins_part), model::kItemLimitBytes);
}

}  // namespace

// A row with all values that its change tells.
class BoundMapping::RowView {
 public:
  explicit RowView(const Row& row, const Row* before = nullptr) : row_(row), before_(before) {}

  // The new row, or the old one of a deletion.
  static RowView Of(const RowChange& change) {
    const Row* const old = change.old ? &*change.old : nullptr;
    const bool gone = change.kind == RowChange::Kind::kDelete && old != nullptr;
    return gone ? RowView(*old) : RowView(change.now, old);
  }

  // A value that did not change is in the old row, if PostgreSQL sent the column there.
  const Datum& operator[](size_t column) const {
    const Datum& datum = row_[column];
    const bool told = datum.kind != Datum::Kind::kUnchanged || before_ == nullptr ||
                      (*before_)[column].kind != Datum::Kind::kText;
    return told ? datum : (*before_)[column];
  }

 private:
  const Row& row_;
  const Row* before_;
};

absl::Status BoundMapping::CheckShape(const RowChange& change) const {
  const bool deleted = change.kind == RowChange::Kind::kDelete;
  const size_t columns = columns_.size();
  if ((change.old && change.old->size() != columns) || (deleted && !change.old) ||
      change.now.size() != (deleted ? 0 : columns)) {
    return absl::DataLossError(absl::StrCat("a change of ", mapping_.schema, ".", mapping_.table,
                                            " does not have its ", columns, " columns"));
  }
  return absl::OkStatus();
}

std::string BoundMapping::NameOf(const RowView& row) const {
  std::vector<size_t> named;
  std::string name;
  for (const std::vector<Source>& part : key_) {
    for (const Source& source : part) {
      if (std::find(named.begin(), named.end(), source.column) != named.end()) continue;
      named.push_back(source.column);
      const Datum& datum = row[source.column];
      absl::StrAppend(&name, name.empty() ? "" : " ", columns_[source.column], "=",
                      datum.kind == Datum::Kind::kText ? datum.text : "NULL");
    }
  }
  return Shorten(std::move(name));
}

std::vector<std::string> BoundMapping::RowNames(const RowChange& change) const {
  std::vector<std::string> names;
  if (!CheckShape(change).ok()) return names;
  const Row* old = change.old ? &*change.old : nullptr;
  if (!change.now.empty()) names.push_back(NameOf(RowView(change.now, old)));
  if (old != nullptr) {
    std::string before = NameOf(RowView(*old));
    if (names.empty() || names[0] != before) names.push_back(std::move(before));
  }
  return names;
}

absl::Status BoundMapping::Refuse(const RowView& row, const std::string& what) const {
  return absl::InvalidArgumentError(
      absl::StrCat(mapping_.schema, ".", mapping_.table, ", row ", NameOf(row), ": ", what));
}

absl::StatusOr<Value> BoundMapping::KeyPart(size_t part, const RowView& row) const {
  const KeyRule& rule = mapping_.key[part];
  std::vector<std::string> texts;
  for (const Source& source : key_[part]) {
    const std::string& column = columns_[source.column];
    const Datum& datum = row[source.column];
    if (datum.kind != Datum::Kind::kText) {
      return Refuse(row,
                    absl::StrCat("column \"", column, "\" of the key is NULL or was not sent"));
    }
    absl::StatusOr<Value> value = source.reader.Read(datum.text);
    if (!value.ok()) {
      return Refuse(row, absl::StrCat("column \"", column, "\": ", value.status().message()));
    }
    if (rule.columns.bare() && rule.form == Form::kNatural) return value;
    texts.push_back(value->is(model::Type::kNumber) ? value->number().ToString() : value->text());
  }
  absl::StatusOr<std::string> text = rule.columns.Fill(texts);
  if (!text.ok()) return Refuse(row, std::string(text.status().message()));
  if (rule.form != Form::kNumber) return Value::String(*std::move(text));
  const absl::StatusOr<model::Number> number = model::Number::Parse(*text);
  if (number.ok() && number->ToString() == *text) return Value::Num(*number);
  return Refuse(row, absl::StrCat("\"", *text, "\" for the key attribute \"", rule.attribute,
                                  "\" is not the usual text of a number, so that several rows "
                                  "could have its key"));
}

absl::Status BoundMapping::AddKeyParts(const RowView& row, std::vector<Value>& parts) const {
  for (size_t part = 0; part < key_.size(); ++part) {
    absl::StatusOr<Value> value = KeyPart(part, row);
    if (!value.ok()) return value.status();
    const size_t limit = part == 0 ? model::kPartitionKeyLimitBytes : model::kSortKeyLimitBytes;
    const size_t size = value->is(model::Type::kNumber) ? 1 : value->text().size();
    if (size == 0 || size > limit) {
      return Refuse(
          row, absl::StrCat("the key attribute \"", mapping_.key[part].attribute, "\" would have ",
                            size, " bytes, and must have 1 to ", limit));
    }
    parts.push_back(*std::move(value));
  }
  return absl::OkStatus();
}

std::vector<Value> BoundMapping::FittingKeyParts(const RowChange& change) const {
  std::vector<Value> parts;
  AddKeyParts(RowView::Of(change), parts).IgnoreError();
  return parts;
}

std::optional<std::string> BoundMapping::UnfitSortPlace(const RowChange& change) const {
  const RowView row = RowView::Of(change);
  const KeyRule& rule = mapping_.key[1];
  std::vector<std::string> texts;
  for (const Source& source : key_[1]) {
    const Datum& datum = row[source.column];
    if (datum.kind != Datum::Kind::kText) return std::nullopt;
    const absl::StatusOr<Value> value = source.reader.Read(datum.text);
    if (!value.ok() && rule.columns.bare()) {  // These keep their order of PostgreSQL.
      if (datum.text == "-Infinity" || datum.text == "-infinity") return std::string();
      if (datum.text == "Infinity" || datum.text == "infinity" || datum.text == "NaN")
        return std::string(kLastSortPlace);
    }
    if (!value.ok() || rule.form == Form::kNumber) return std::nullopt;
    texts.push_back(value->is(model::Type::kNumber) ? value->number().ToString() : value->text());
  }
  return rule.columns.FillUnchecked(texts).substr(0, kSortPlaceLimitBytes);
}

std::vector<model::Item::Change> BoundMapping::ToldValues(const RowChange& change) const {
  const RowView row = RowView::Of(change);
  const Value unreadable = Value::Bool(false);
  std::vector<model::Item::Change> told;
  told.reserve(key_.size() + attributes_.size());
  for (size_t part = 0; part < key_.size(); ++part)
    told.emplace_back(mapping_.key[part].attribute, KeyPart(part, row).value_or(unreadable));
  // A query may have failed, or may give several rows for one key.
  if (mapping_.query || change.now.empty()) return told;
  for (const BoundAttribute& attribute : attributes_) {
    const Datum& datum = row[attribute.source.column];
    if (datum.kind == Datum::Kind::kUnchanged) continue;
    told.emplace_back(attribute.name, std::nullopt);
    if (datum.kind != Datum::Kind::kText) continue;
    told.back().second = IsLargerThanAnItem(attribute.source.reader, datum.text)
                             ? unreadable
                             : attribute.source.reader.Read(datum.text).value_or(unreadable);
  }
  return told;
}

absl::StatusOr<client::Key> BoundMapping::KeyOf(const RowView& row) const {
  std::vector<Value> parts;
  if (absl::Status bad = AddKeyParts(row, parts); !bad.ok()) return bad;
  if (parts.size() == 1) return client::Key(mapping_.into, std::move(parts[0]));
  return client::Key(mapping_.into, std::move(parts[0]), std::move(parts[1]));
}

absl::StatusOr<client::Key> BoundMapping::KeyOf(const Row& row) const {
  return KeyOf(RowView(row));
}

absl::StatusOr<Value> BoundMapping::ValueOf(const BoundAttribute& attribute,
                                            const RowView& row) const {
  const std::string& text = row[attribute.source.column].text;
  const std::string& column = columns_[attribute.source.column];
  if (IsLargerThanAnItem(attribute.source.reader, text)) {
    return Refuse(row, absl::StrCat("column \"", column, "\": its item would have over ",
                                    model::kItemLimitBytes, " bytes"));
  }
  absl::StatusOr<Value> value = attribute.source.reader.Read(text);
  const absl::Status status = value.ok() ? CheckNested(*value) : value.status();
  if (status.ok()) return value;
  const char* const remedy = model::IsUtf8(text) ? "; as = \"string\" would keep its text" : "";
  return Refuse(row, absl::StrCat("column \"", column, "\": ", status.message(), remedy));
}

absl::Status BoundMapping::SetValues(const RowView& row, Projection& projection) const {
  std::vector<model::AttributeMap::Entry> entries;
  entries.reserve(owned_.size());
  for (const BoundAttribute& attribute : attributes_) {
    const Datum& datum = row[attribute.source.column];
    if (datum.kind == Datum::Kind::kUnchanged) projection.left_out.push_back(attribute.name);
    if (datum.kind != Datum::Kind::kText) continue;
    if (attribute.ttl && datum.text == "infinity") continue;  // Never expires.
    absl::StatusOr<Value> value = ValueOf(attribute, row);
    if (!value.ok()) return value.status();
    entries.emplace_back(attribute.name, *std::move(value));
  }
  if (!mapping_.exists.empty()) entries.emplace_back(mapping_.exists, Value::Bool(true));
  projection.values = model::Item(std::move(entries));
  return absl::OkStatus();
}

// After most updates the item keeps its drafts, so their columns need not even be readable.
absl::Status BoundMapping::SetDrafts(const RowView& row, bool updated,
                                     client::ProjectedDrafts& drafts) const {
  drafts.row = row[id_column_].text;
  if (drafts.row.empty() || !absl::SimpleAtoi(row[version_column_].text, &drafts.saved) ||
      drafts.saved >= model::kSavedLimit) {
    return Refuse(row, absl::StrCat("\"", mapping_.row_id, "\" is NULL, or \"",
                                    mapping_.draft_version, "\" is no version of a save"));
  }
  drafts.copy = draft_copy_.copy;
  drafts.added = draft_copy_.added;
  // With another version, a migration or a save has changed the drafts since the row got its id.
  drafts.adopts = draft_copy_.adopts && drafts.saved == 0;
  size_t bytes = 0;
  for (const BoundAttribute& draft : drafts_) {
    drafts.left_out |= row[draft.source.column].kind == Datum::Kind::kUnchanged;
    bytes += row[draft.source.column].text.size();
  }
  const bool echo = drafts.saved > 1 && !drafts.copy;  // Its item has had that save.
  drafts.left_out |= updated && (echo || bytes > kSmallDraftsBytes);
  for (const BoundAttribute& draft : drafts_) {
    if (drafts.left_out || row[draft.source.column].kind != Datum::Kind::kText) continue;
    absl::StatusOr<Value> value = ValueOf(draft, row);
    if (!value.ok() && !updated) return value.status();
    drafts.left_out = !value.ok();
    if (value.ok()) drafts.values.Set(draft.name, *std::move(value));
  }
  if (drafts.left_out) drafts.values = {};
  return absl::OkStatus();
}

Projection BoundMapping::Start(client::Key key, const Position& position) const {
  Projection row{std::move(key), mapping_.name, position.Encode(), owned_};
  if (!drafts_.empty()) row.drafts.emplace();
  for (const BoundAttribute& draft : drafts_) row.drafts->names.push_back(draft.name);
  return row;
}

Projection BoundMapping::Deletion(client::Key key, const Position& position) const {
  Projection row = Start(std::move(key), position);
  row.gone = true;
  return row;
}

bool BoundMapping::Needs(size_t column) const {
  const auto has_it = [&](const BoundAttribute& each) { return each.source.column == column; };
  const auto is_in_part = [&](const std::vector<Source>& part) {
    return std::ranges::count(part, column, &Source::column) > 0;
  };
  return std::ranges::any_of(key_, is_in_part) || std::ranges::any_of(attributes_, has_it) ||
         std::ranges::any_of(drafts_, has_it) ||
         (!drafts_.empty() && (column == id_column_ || column == version_column_));
}

absl::StatusOr<std::vector<Projection>> BoundMapping::Departures(const RowChange& change,
                                                                 const Position& position) const {
  std::vector<Projection> departures;
  if (absl::Status bad = CheckShape(change); !bad.ok()) return bad;
  if (!change.old) return departures;
  absl::StatusOr<client::Key> before = KeyOf(RowView(*change.old));
  if (!before.ok()) return departures;  // Such a row never had an item.
  if (!change.now.empty()) {
    const absl::StatusOr<client::Key> now = KeyOf(RowView(change.now, &*change.old));
    if (now.ok() && SameKeyValues(*before, *now)) return departures;
  }
  departures.push_back(Deletion(*std::move(before), position));
  return departures;
}

absl::StatusOr<std::vector<Projection>> BoundMapping::Projections(const RowChange& change,
                                                                  const Position& position) const {
  absl::StatusOr<std::vector<Projection>> projections = Departures(change, position);
  if (!projections.ok() || change.now.empty()) return projections;
  const RowView row(change.now, change.old ? &*change.old : nullptr);
  absl::StatusOr<client::Key> key = KeyOf(row);
  if (!key.ok()) return key.status();
  size_t size = model::ValueSizeBytes(key->partition) + mapping_.key[0].attribute.size();
  if (key->sort) size += model::ValueSizeBytes(*key->sort) + mapping_.key[1].attribute.size();
  const bool updated = change.kind == RowChange::Kind::kUpdate && projections->empty();
  Projection& projection = projections->emplace_back(Start(*std::move(key), position));
  if (absl::Status bad = SetValues(row, projection); !bad.ok()) return bad;
  size += model::ItemSizeBytes(projection.values);
  if (std::optional<client::ProjectedDrafts>& drafts = projection.drafts) {
    if (absl::Status bad = SetDrafts(row, updated, *drafts); !bad.ok()) return bad;
    if (!updated) size += model::ItemSizeBytes(drafts->values);
  }
  if (size > model::kItemLimitBytes) {
    return Refuse(row, absl::StrCat("its item would have ", size, " bytes, and may have ",
                                    model::kItemLimitBytes));
  }
  return projections;
}

void BoundMapping::Retire(const std::vector<std::string>& attributes) {
  const std::vector<std::string>& drafts = mapping_.drafts_of_table;
  for (const std::string& name : attributes) {
    // Programs write these now.
    if (name == mapping_.expires || std::binary_search(drafts.begin(), drafts.end(), name))
      continue;
    if (mapping_.has_drafts() && (name == model::kRowAttribute || name == model::kSavedAttribute))
      continue;
    const bool of_key = std::any_of(mapping_.key.begin(), mapping_.key.end(),
                                    [&](const KeyRule& rule) { return rule.attribute == name; });
    const auto place = std::lower_bound(owned_.begin(), owned_.end(), name);
    if (!of_key && (place == owned_.end() || *place != name)) owned_.insert(place, name);
  }
}

api::Table BoundMapping::Definition() const {
  api::Table table;
  table.set_name(mapping_.into);
  for (size_t part = 0; part < key_.size(); ++part) {
    const KeyRule& rule = mapping_.key[part];
    const bool own = rule.columns.bare() && rule.form == Form::kNatural;
    const model::Type type = own ? key_[part][0].reader.KeyType() : model::Type::kString;
    api::KeyAttribute& attribute =
        part == 0 ? *table.mutable_partition_key() : *table.mutable_sort_key();
    attribute.set_name(rule.attribute);
    attribute.set_type(rule.form == Form::kNumber || type == model::Type::kNumber ? api::N
                       : type == model::Type::kBinary                             ? api::B
                                                                                  : api::S);
  }
  table.set_ttl_attribute(mapping_.ttl_attribute());
  table.set_fresh_pair(mapping_.FreshPair());
  return table;
}

}  // namespace fastpath::hybrid
