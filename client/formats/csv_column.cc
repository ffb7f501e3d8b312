#include "client/formats/csv_column.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/formats/spelling.h"
#include "partition/model/text_list.h"

namespace fastpath::client::formats {
namespace {

using model::Value;

size_t CountDigits(std::string_view text) {
  return std::min(text.find_first_not_of("0123456789"), text.size());
}

std::optional<bool> TruthOf(std::string_view cell) {
  const absl::string_view text(cell.data(), cell.size());
  if (absl::EqualsIgnoreCase(text, "true")) return true;
  if (absl::EqualsIgnoreCase(text, "false")) return false;
  return std::nullopt;
}

// Whether making a number of it loses nothing that a person wrote on purpose, as an id's leading
// zeros or "12e4"; programs write exponents with a sign.
bool IsPlainNumber(const std::string& digits) {
  const size_t begin = digits[0] == '-' ? 1 : 0;
  if (digits[begin] == '+' || digits[0] == '+') return false;
  if (digits[begin] == '0' && digits.size() > begin + 1 && absl::ascii_isdigit(digits[begin + 1])) {
    return false;
  }
  const size_t exponent = digits.find_first_of("eE");
  if (exponent != std::string::npos && absl::ascii_isdigit(digits[exponent + 1])) return false;
  return model::Number::Parse(digits).ok();
}

std::string Short(const std::string& cell) {
  return cell.size() <= 40 ? cell : absl::StrCat(cell.substr(0, 40), "...");
}

}  // namespace

absl::StatusOr<std::map<std::string, CellType>> ParseTypes(const std::vector<std::string>& list) {
  static const std::map<std::string, CellType> kTypes = {{"S", CellType::kText},
                                                         {"N", CellType::kNumber},
                                                         {"B", CellType::kBinary},
                                                         {"BOOL", CellType::kBool},
                                                         {"JSON", CellType::kJson}};
  std::map<std::string, CellType> types;
  for (const std::string& text : model::SplitList(list)) {
    const std::string_view entry = text;
    const size_t colon = std::min(entry.rfind(':'), entry.size());
    const std::string name(WithoutBlanks(entry.substr(0, colon)));
    const std::string word(WithoutBlanks(entry.substr(std::min(colon + 1, entry.size()))));
    const auto type = kTypes.find(absl::AsciiStrToUpper(word));
    if (name.empty() || type == kTypes.end()) {
      return absl::InvalidArgumentError(
          absl::StrCat("\"", text, "\" is not COLUMN:TYPE with one of S, N, B, BOOL, JSON"));
    }
    if (!types.emplace(name, type->second).second) {
      return absl::InvalidArgumentError(absl::StrCat("\"", name, "\" is there twice"));
    }
  }
  return types;
}

std::optional<std::string> PlainDigits(std::string_view cell, Decimal decimal) {
  const char mark = decimal == Decimal::kComma ? ',' : '.';
  const char group = decimal == Decimal::kComma ? '.' : ',';
  std::string digits;
  if (cell.starts_with('-') || cell.starts_with('+')) {
    digits += cell[0];
    cell.remove_prefix(1);
  }
  size_t count = CountDigits(cell);
  digits.append(cell.substr(0, count));
  cell.remove_prefix(count);
  if (cell.starts_with(group)) {
    if (count == 0 || count > 3 || (count == 1 && digits.back() == '0')) return std::nullopt;
    while (cell.starts_with(group)) {
      if (CountDigits(cell.substr(1)) != 3) return std::nullopt;
      digits.append(cell.substr(1, 3));
      cell.remove_prefix(4);
    }
  }
  if (cell.starts_with(mark)) {
    const size_t places = CountDigits(cell.substr(1));
    if (places == 0) return std::nullopt;
    digits += '.';
    digits.append(cell.substr(1, places));
    cell.remove_prefix(places + 1);
    count += places;
  }
  if (count == 0) return std::nullopt;
  if (cell.starts_with('e') || cell.starts_with('E')) {
    const size_t sign = cell.size() > 1 && (cell[1] == '+' || cell[1] == '-') ? 1 : 0;
    const size_t places = CountDigits(cell.substr(1 + sign));
    if (places == 0) return std::nullopt;
    digits.append(cell.substr(0, 1 + sign + places));
    cell.remove_prefix(1 + sign + places);
  }
  if (!cell.empty()) return std::nullopt;
  return digits;
}

void ColumnGuess::See(std::string_view cell, uint64_t line) {
  if (cell.empty()) return;
  any_ = true;
  if (all_bool_ && !TruthOf(cell)) all_bool_ = false;
  const auto point = PlainDigits(cell, Decimal::kPoint);
  const auto comma = PlainDigits(cell, Decimal::kComma);
  const bool with_point = point && IsPlainNumber(*point);
  const bool with_comma = comma && IsPlainNumber(*comma);
  all_point_ = all_point_ && with_point;
  all_comma_ = all_comma_ && with_comma;
  if (unclear_.empty() && point && comma && *point != *comma) unclear_ = std::string(cell);
  const bool number = with_point || with_comma;
  Seen& first = number ? number_ : point || comma ? id_ : other_;
  if (first.line == 0) first = {Short(std::string(cell)), line};
  if (number) ++numbers_;
  if (!point && !comma) ++others_;
}

std::string ColumnGuess::WhyNoNumbers() const {
  const auto at = [](const Seen& seen) {
    return absl::StrCat("\"", seen.cell, "\" in line ", seen.line);
  };
  if (number_.line == 0) return "";
  if (other_.line != 0)
    return absl::StrCat(at(number_), " is a number, but ", at(other_), " is not");
  if (id_.line != 0) return absl::StrCat(at(id_), " is written like an id");
  return absl::StrCat("its numbers, such as ", at(number_), ", do not all fit the decimal mark");
}

Decimal ColumnGuess::decimal() const {
  if (all_point_ == all_comma_) return Decimal::kUnknown;
  return all_comma_ ? Decimal::kComma : Decimal::kPoint;
}

absl::StatusOr<model::Number> ReadNumber(const Column& column, std::string_view cell) {
  const auto wrong = [](std::string_view why) {
    return absl::InvalidArgumentError(absl::string_view(why.data(), why.size()));
  };
  auto digits = PlainDigits(cell, column.decimal);
  if (column.decimal == Decimal::kUnknown) {
    digits = PlainDigits(cell, Decimal::kPoint);
    const auto comma = PlainDigits(cell, Decimal::kComma);
    if (digits && comma && *digits != *comma) {
      return wrong(
          "one number with a decimal point and another with a decimal comma: say "
          "--decimal point or --decimal comma");
    }
    if (!digits) digits = comma;
  }
  if (!digits) return wrong("not a number");
  if (column.guessed && !IsPlainNumber(*digits)) return wrong("written like an id, not a number");
  const absl::StatusOr<model::Number> number = model::Number::Parse(*digits);
  if (number.ok()) return number;
  return wrong("not a number that an item can hold: at most 38 digits, below 1E126");
}

absl::StatusOr<Value> ReadCell(const Column& column, std::string cell, JsonParser& parser) {
  const auto wrong = [&](std::string_view what) {
    return absl::InvalidArgumentError(absl::StrCat(
        "\"", Short(cell), "\" in column \"", column.name, "\" is ", std::string(what),
        column.guessed
            ? absl::StrCat(" (the column was taken for ",
                           column.type == CellType::kNumber ? "numbers" : "true or false",
                           " by its first rows; --types ", column.name, ":S makes it texts)")
            : ""));
  };
  switch (column.type) {
    case CellType::kText:
      return Value::String(std::move(cell));
    case CellType::kNumber: {
      const absl::StatusOr<model::Number> number = ReadNumber(column, cell);
      if (!number.ok()) return wrong(std::string(number.status().message()));
      return Value::Num(*number);
    }
    case CellType::kBool: {
      const std::optional<bool> truth = TruthOf(cell);
      if (!truth) return wrong("neither true nor false");
      return Value::Bool(*truth);
    }
    case CellType::kBinary: {
      std::string bytes;
      if (!absl::Base64Unescape(cell, &bytes)) return wrong("not base64");
      return Value::Binary(std::move(bytes));
    }
    case CellType::kJson: {
      absl::StatusOr<Value> value = parser.ParseValue(cell, Dialect::kPlain);
      if (!value.ok()) return wrong(absl::StrCat("no JSON: ", parser.problem().what));
      return value;
    }
  }
  return wrong("of no type");
}

}  // namespace fastpath::client::formats
