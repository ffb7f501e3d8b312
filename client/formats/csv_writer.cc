#include "client/formats/csv_writer.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/formats/spelling.h"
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

CellType CellTypeOf(const model::Value& value) {
  if (value.is(model::Type::kString)) return CellType::kText;
  if (value.is(model::Type::kNumber)) return CellType::kNumber;
  if (value.is(model::Type::kBool)) return CellType::kBool;
  return value.is(model::Type::kBinary) ? CellType::kBinary : CellType::kJson;
}

}  // namespace

CsvWriter::CsvWriter(const std::vector<std::string>& names) {
  for (const std::string& name : names) columns_.push_back({.name = name});
}

std::string CsvWriter::Text(const std::string& text) {
  if (!LooksLikeFormula(text)) return QuotedIfNeeded(text);
  ++formulas_;
  return QuotedIfNeeded("'" + text);
}

std::string CsvWriter::Header() {
  std::vector<std::string> cells;
  for (const Written& column : columns_) cells.push_back(Text(column.name));
  return absl::StrJoin(cells, ",");
}

std::string CsvWriter::Cell(const model::Value& value, Written& column) {
  const CellType type = CellTypeOf(value);
  column.inexact |= column.type.value_or(type) != type;
  column.type = type;
  if (type == CellType::kText || type == CellType::kBinary) {
    column.inexact |= value.text().empty();
    if (type == CellType::kBinary) return Text(absl::Base64Escape(value.text()));
    column.guess.See(value.text(), 1);
    return Text(value.text());
  }
  if (type == CellType::kJson) {
    column.inexact |= !model::Lossy(model::Item({{"value", value}})).empty();
  }
  return QuotedIfNeeded(model::JsonWriter().Value(value, model::Dialect::kPlain).Take());
}

std::string CsvWriter::Row(const std::vector<const model::Value*>& values) {
  std::string row;
  for (size_t i = 0; i < columns_.size(); ++i) {
    if (i > 0) row += ',';
    if (values[i] != nullptr) row += Cell(*values[i], columns_[i]);
  }
  return row.empty() ? "\"\"" : row;  // Readers skip an empty line.
}

std::vector<std::string> CsvWriter::Losses() const {
  std::vector<std::string> inexact, types, losses;
  for (const Written& column : columns_) {
    if (column.inexact) {
      inexact.push_back(column.name);
    } else if (column.type == CellType::kJson || column.type == CellType::kBinary) {
      types.push_back(column.name + (column.type == CellType::kJson ? ":JSON" : ":B"));
    } else if (column.guess.numbers() || column.guess.truth_values()) {
      types.push_back(column.name + ":S");
    }
  }
  if (formulas_ > 0) {
    losses.push_back(absl::StrCat("cells that begin like formulas got an apostrophe in front (",
                                  formulas_, "). An import would keep it"));
  }
  if (!inexact.empty()) {
    losses.push_back(absl::StrCat("CSV loses the sets, empty strings or mixed types in ",
                                  absl::StrJoin(inexact, ", "), ". JSON with --typed keeps them"));
  }
  if (!types.empty()) {
    losses.push_back(
        absl::StrCat("CSV has no types. To import it, add --types ", absl::StrJoin(types, ",")));
  }
  return losses;
}

}  // namespace fastpath::client::formats
