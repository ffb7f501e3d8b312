#include "client/hybrid/rows/key.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/types.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

using client::Value;

constexpr char kMark[] = "\x01";  // Stands for a column.

std::vector<std::string> LiteralsOf(const KeyTemplate& key) {
  if (key.constant()) return {key.prefix()};
  const absl::StatusOr<std::string> filled =
      key.Fill(std::vector<std::string>(key.columns().size(), kMark));
  if (!filled.ok()) return {};
  std::vector<std::string> literals = absl::StrSplit(*filled, kMark);
  if (literals.size() != key.columns().size() + 1) literals.clear();
  return literals;
}

// Cuts out the texts between the literals. Each ends where the next literal first occurs.
bool Cut(std::string_view text, const std::vector<std::string>& literals,
         std::vector<std::string>& columns) {
  if (literals.empty() || !text.starts_with(literals.front())) return false;
  text.remove_prefix(literals.front().size());
  if (literals.size() == 1) return text.empty();
  for (size_t i = 1; i + 1 < literals.size(); ++i) {
    const size_t end = text.find(literals[i]);
    if (end == std::string_view::npos) return false;
    columns.emplace_back(text.substr(0, end));
    text.remove_prefix(end + literals[i].size());
  }
  if (!text.ends_with(literals.back())) return false;
  columns.emplace_back(text.substr(0, text.size() - literals.back().size()));
  return true;
}

// Turns ISO 8601 into PostgreSQL's form, which the mapping reads.
std::string MomentText(std::string text, uint32_t type) {
  if (type != oid::kTimestamp && type != oid::kTimestamptz) return text;
  std::replace(text.begin(), text.end(), 'T', ' ');
  if (text.ends_with('Z')) text.replace(text.size() - 1, 1, "+00");
  return text;
}

bool IsPrintedUuid(std::string_view text) {
  constexpr std::string_view kForm = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
  return std::ranges::equal(text, kForm, [](char have, char want) {
    return want == '-' ? have == '-' : (have >= '0' && have <= '9') || (have >= 'a' && have <= 'f');
  });
}

bool MayBePrinted(const std::string& text, uint32_t type) {
  if (type == oid::kInt2) return absl::StrCat(NumberOf<int16_t>(text)) == text;
  if (type == oid::kInt4) return absl::StrCat(NumberOf<int32_t>(text)) == text;
  if (type == oid::kInt8) return absl::StrCat(NumberOf<int64_t>(text)) == text;
  return type != oid::kUuid || IsPrintedUuid(text);
}

}  // namespace

std::string KeyValueText(const Value& value) {
  if (value.is(model::Type::kNumber)) return value.number().ToString();
  const bool bytes = value.is(model::Type::kBinary);
  return bytes ? absl::StrCat("\\x", absl::BytesToHexString(value.text())) : value.text();
}

std::string KeyBytes(const client::Key& key) {
  std::string bytes;
  model::AppendKeyPart(bytes, key.partition);
  if (key.sort) model::AppendKeyPart(bytes, *key.sort);
  return bytes;
}

bool HasConstantsOf(const Mapping& mapping, const client::Key& key) {
  const auto fits = [](const KeyRule& rule, const Value& value) {
    return !rule.columns.constant() || KeyValueText(value) == rule.columns.prefix();
  };
  return fits(mapping.key.front(), key.partition) &&
         (!key.sort || fits(mapping.key.back(), *key.sort));
}

KeyReader::KeyReader(BindingPtr binding) : binding_(std::move(binding)) {
  const std::vector<Column>& columns = binding_->relation.columns;
  for (const KeyRule& rule : binding_->mapping.mapping().key) {
    Part& part = parts_.emplace_back();
    part.literals = LiteralsOf(rule.columns);
    for (const std::string& name : rule.columns.columns()) {
      const auto found = std::find_if(columns.begin(), columns.end(),
                                      [&](const Column& column) { return column.name == name; });
      part.columns.push_back(static_cast<size_t>(found - columns.begin()));
      columns_.push_back(part.columns.back());
    }
  }
  std::sort(columns_.begin(), columns_.end());
  columns_.erase(std::unique(columns_.begin(), columns_.end()), columns_.end());
}

bool KeyReader::MakesKey(const Row& row, const client::Key& key) const {
  RowChange gone;
  gone.kind = RowChange::Kind::kDelete;
  gone.relation = binding_->relation.id;
  gone.old = row;
  gone.old_is_key = true;
  const auto made = binding_->mapping.Departures(gone, {});
  return made.ok() && made->size() == 1 && KeyBytes(made->front().key) == KeyBytes(key);
}

std::optional<std::vector<std::pair<size_t, std::string>>> KeyReader::Split(
    const client::Key& key) const {
  std::vector<std::pair<size_t, std::string>> split;
  for (size_t i = 0; i < parts_.size() && (i == 0 || key.sort); ++i) {
    std::vector<std::string> texts;
    const Value value = i == 0 ? key.partition : key.sort.value_or(key.partition);
    if (!Cut(KeyValueText(value), parts_[i].literals, texts)) return std::nullopt;
    for (size_t j = 0; j < texts.size(); ++j)
      split.emplace_back(parts_[i].columns[j], std::move(texts[j]));
  }
  return split;
}

bool KeyReader::IsAmbiguous() const {
  const auto is_number = [this](size_t column) {
    const uint32_t type = binding_->relation.columns[column].type;
    return type == oid::kInt2 || type == oid::kInt4 || type == oid::kInt8 || type == oid::kNumeric;
  };
  for (size_t i = 0; i < parts_.size(); ++i) {
    const bool parsed = binding_->mapping.mapping().key[i].form == Form::kNumber;
    if (parts_[i].literals.empty()) return true;
    if (parsed && !std::ranges::all_of(parts_[i].columns, is_number)) return true;
  }
  return false;
}

std::optional<RowKey> KeyReader::Read(const client::Item& item) const {
  const Mapping& mapping = binding_->mapping.mapping();
  std::vector<Value> values;
  Row row(binding_->relation.columns.size());
  for (size_t i = 0; i < parts_.size(); ++i) {
    const Value* const value = item.Find(mapping.key[i].attribute);
    std::vector<std::string> texts;
    if (value == nullptr || !Cut(KeyValueText(*value), parts_[i].literals, texts)) {
      return std::nullopt;
    }
    values.push_back(*value);
    for (size_t j = 0; j < texts.size(); ++j) {
      const size_t column = parts_[i].columns[j];
      const uint32_t type = binding_->relation.columns[column].type;
      row[column] = Datum::Of(MomentText(std::move(texts[j]), type));
    }
  }
  RowKey key{values.size() == 1 ? client::Key(mapping.into, values[0])
                                : client::Key(mapping.into, values[0], values[1]),
             {}};
  if (!MakesKey(row, key.item)) return std::nullopt;
  for (const size_t column : columns_) key.columns.push_back(std::move(row[column].text));
  return key;
}

// RowReader::Find clears the texts that PostgreSQL cannot read.
bool KeyReader::IsOfRow(const RowKey& key) const {
  return std::ranges::equal(key.columns, columns_, [this](const std::string& text, size_t column) {
    return MayBePrinted(text, binding_->relation.columns[column].type);
  });
}

std::optional<RowKey> KeyReader::ReadOfRow(const client::Item& item) const {
  std::optional<RowKey> key = Read(item);
  return key && IsOfRow(*key) ? key : std::nullopt;
}

}  // namespace fastpath::hybrid
