#include "client/common/formats/csv_writer.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/common/formats/csv_structure.h"
#include "client/common/formats/spelling.h"
#include "partition/model/index.h"
#include "partition/model/json.h"

namespace fastpath::client::formats {
namespace {

// The last four are the wide forms, which spreadsheets accept in East Asia.
constexpr std::string_view kFormulaSigns[] = {"=",      "+",      "-",      "@",
                                              "\uff1d", "\uff0b", "\uff0d", "\uff20"};

bool LooksLikeFormula(std::string_view text) {
  const std::string_view start = WithoutBlanks(text);
  return text.starts_with('\t') || text.starts_with('\r') ||
         std::ranges::any_of(kFormulaSigns,
                             [start](std::string_view sign) { return start.starts_with(sign); });
}

// Some spreadsheets cut at semicolons or tabs.
std::string QuotedIfNeeded(const std::string& text) {
  if (text.find_first_of(",;\t\"\r\n") == std::string::npos && WithoutBlanks(text) == text) {
    return text;
  }
  return absl::StrCat("\"", absl::StrReplaceAll(text, {{"\"", "\"\""}}), "\"");
}

CellType CellTypeOfValue(const model::Value& value) {
  if (value.is(model::Type::kString)) return CellType::kText;
  if (value.is(model::Type::kNumber)) return CellType::kNumber;
  if (value.is(model::Type::kBool)) return CellType::kBool;
  return value.is(model::Type::kBinary) ? CellType::kBinary : CellType::kJson;
}

// The reader skips a row of blanks, and one that is a rule or a count of rows.
bool NeedsApostrophe(const std::string& text) {
  return LooksLikeFormula(text) || text.starts_with('\'') ||
         absl::StripAsciiWhitespace(text).empty() || IsRuleCell(text) || IsCountOfRows(text);
}

std::string CellText(const std::string& text, bool escaped) {
  return QuotedIfNeeded(escaped ? "'" + text : text);
}

std::string CellOfValue(const model::Value& value, const std::string& name, CellType column) {
  if (column == CellType::kBinary) {
    const std::string base64 = absl::Base64Escape(value.text());
    return CellText(base64, NeedsApostrophe(base64) || IsHeadingOf(base64, name));
  }
  if (!value.is(model::Type::kString))
    return QuotedIfNeeded(JsonWriter().Value(value, Dialect::kExact).Take());
  const std::string& text = value.text();
  return CellText(text, NeedsApostrophe(text) || IsHeadingOf(text, name) ||
                            (column == CellType::kAny && LooksLikeValue(text)));
}

bool NameNeedsApostrophe(const std::string& name) {
  return NeedsApostrophe(name) || absl::StripAsciiWhitespace(name) != name ||
         WithoutBlanks(name) != name || name.starts_with('{') || name.starts_with('[');
}

}  // namespace

CsvWriter::CsvWriter(api::Table table) : table_(std::move(table)) {}

CellType CsvWriter::Seen::type() const {
  if (types.size() <= 1) return types.empty() ? CellType::kText : *types.begin();
  return types.contains(CellType::kText) ? CellType::kAny : CellType::kJson;
}

void CsvWriter::See(const std::string& name, const model::Value& value) {
  Seen& seen = seen_[name];
  seen.types.insert(CellTypeOfValue(value));
  if (value.is(model::Type::kBinary))
    seen.escaped |= NeedsApostrophe(absl::Base64Escape(value.text()));
  if (!value.is(model::Type::kString)) return;
  seen.escaped |= NeedsApostrophe(value.text()) || IsHeadingOf(value.text(), name);
  seen.ambiguous |= LooksLikeValue(value.text());
  if (name != table_.partition_key().name()) return;
  seen.ambiguous |= BeginsLikeFooter(value.text()) || value.text() == "sep=" ||
                    TotalLabelOf(value.text()) != TotalLabel::kNone;
}

bool CsvWriter::NeedsType(const std::string& name, const Seen& seen) const {
  if (std::string cut = name; seen.escaped || NameNeedsApostrophe(name) || TakeTypeOfHeading(cut) ||
                              (TakeTypeInBrackets(cut) && cut == table_.partition_key().name()))
    return true;
  if (seen.types.empty()) return false;
  const CellType type = seen.type();
  // The reader expects these attributes to have their names and types.
  const auto misfits = [&](const std::string& known, CellType wanted) {
    return known == name ? type != wanted : AreAlike(known, name);
  };
  if (misfits(table_.ttl_attribute(), CellType::kNumber)) return true;
  for (const api::Index& index : table_.indexes()) {
    for (const api::KeyAttribute* key : model::TypedAttributesOf(index)) {
      if (misfits(key->name(), CellTypeOf(key->type()))) return true;
    }
  }
  if (type == CellType::kText) return seen.ambiguous;
  return type != CellType::kNumber && type != CellType::kBool;
}

std::string CsvWriter::Header(const std::vector<std::string>& names) {
  std::vector<std::string> cells;
  for (const std::string& name : names) {
    const Seen& seen = seen_[name];
    columns_.push_back({.name = name, .type = seen.type()});
    cells.push_back(CellText(NeedsType(name, seen) ? name + ":" + WordOf(seen.type()) : name,
                             NameNeedsApostrophe(name)));
  }
  return absl::StrJoin(cells, ",");
}

std::string CsvWriter::Row(const std::vector<const model::Value*>& values) const {
  std::string row;
  for (size_t i = 0; i < columns_.size(); ++i) {
    if (i > 0) row += ',';
    if (values[i] != nullptr) row += CellOfValue(*values[i], columns_[i].name, columns_[i].type);
  }
  return row.empty() ? "\"\"" : row;  // Readers skip an empty line.
}

}  // namespace fastpath::client::formats
