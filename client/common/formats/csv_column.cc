#include "client/common/formats/csv_column.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/common/formats/json_form.h"
#include "client/common/formats/spelling.h"
#include "partition/model/shell_word.h"
#include "partition/model/text_list.h"

namespace fastpath::client::formats {
namespace {

using model::Value;

constexpr std::pair<std::string_view, CellType> kTypeWords[] = {
    {"S", CellType::kText},    {"N", CellType::kNumber},  {"B", CellType::kBinary},
    {"BOOL", CellType::kBool}, {"JSON", CellType::kJson}, {"ANY", CellType::kAny}};

constexpr std::string_view kDynamoDbTypes[] = {"S", "N", "B",  "BOOL", "NULL",
                                               "M", "L", "SS", "NS",   "BS"};

std::optional<CellType> TypeOfWord(std::string_view word) {
  for (const auto& [known, type] : kTypeWords) {
    if (known == word) return type;
  }
  return std::nullopt;
}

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

// Programs write ="007", so that a spreadsheet keeps the zeros.
bool IsTextFormula(std::string_view cell) {
  return cell.starts_with("=\"") && cell.find('"', 2) == cell.size() - 1;
}

// A data frame of boto3's items has such cells.
bool IsTypedInPython(std::string_view cell) {
  return (cell.starts_with('{') || cell.starts_with('[')) &&
         std::ranges::any_of(kDynamoDbTypes, [&](std::string_view type) {
           return cell.find("{'" + std::string(type) + "': ") != cell.npos;
         });
}

std::string Short(const std::string& cell) {
  return cell.size() <= 40 ? cell : absl::StrCat(cell.substr(0, 40), "...");
}

}  // namespace

std::string WordOf(CellType type) {
  for (const auto& [word, known] : kTypeWords) {
    if (known == type) return std::string(word);
  }
  return "";
}

std::optional<CellType> TakeTypeOfHeading(std::string& heading) {
  const size_t colon = heading.rfind(':');
  if (colon == std::string::npos || colon == 0) return std::nullopt;
  const std::optional<CellType> type = TypeOfWord(heading.substr(colon + 1));
  if (!type) return std::nullopt;
  heading.resize(colon);
  if (heading.starts_with('\'')) heading.erase(0, 1);
  return type;
}

std::optional<CellType> TakeTypeInBrackets(std::string& heading) {
  const size_t open = heading.rfind(" (");
  if (open == std::string::npos || open == 0 || !heading.ends_with(')')) return std::nullopt;
  const std::string word = heading.substr(open + 2, heading.size() - open - 3);
  if (std::ranges::count(kDynamoDbTypes, word) == 0) return std::nullopt;
  heading.resize(open);
  return TypeOfWord(word).value_or(CellType::kJson);
}

bool LooksLikeValue(std::string_view cell) {
  cell = WithoutBlanks(cell);
  for (const std::string_view mark : {"{", "[", "\"", "<<", "b64\""}) {
    if (cell.starts_with(mark)) return true;
  }
  if (TruthOf(cell) || cell == "null") return true;
  const auto take = [&cell](const char* characters, size_t most) {
    const size_t count = std::min({cell.find_first_not_of(characters), cell.size(), most});
    cell.remove_prefix(count);
    return count > 0;
  };
  take("+-", 1);
  if (!take("0123456789.,", cell.size())) return false;
  if (!take("eE", 1)) return cell.empty();
  take("+-", 1);
  return take("0123456789", cell.size()) && cell.empty();
}

std::string TypesOption(const std::string& column, CellType type) {
  const std::string heading = absl::StrCat(column, ":", WordOf(type));
  // A comma would end the option's entry.
  if (absl::StrContains(column, ',')) return absl::StrCat("the heading \"", heading, "\"");
  return "--types " + model::WordForShell(heading);
}

CellType CellTypeOf(api::KeyType type) {
  if (type == api::N) return CellType::kNumber;
  return type == api::B ? CellType::kBinary : CellType::kText;
}

absl::StatusOr<std::map<std::string, CellType>> ParseTypes(const std::vector<std::string>& list) {
  std::map<std::string, CellType> types;
  for (const std::string& text : model::SplitList(list)) {
    const std::string_view entry = text;
    const size_t colon = std::min(entry.rfind(':'), entry.size());
    const std::string name(WithoutBlanks(entry.substr(0, colon)));
    const std::string word(WithoutBlanks(entry.substr(std::min(colon + 1, entry.size()))));
    const std::optional<CellType> type = TypeOfWord(absl::AsciiStrToUpper(word));
    if (name.empty() || !type) {
      return absl::InvalidArgumentError(
          absl::StrCat("\"", text, "\" is not COLUMN:TYPE with one of S, N, B, BOOL, JSON, ANY"));
    }
    if (!types.emplace(name, *type).second) {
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
  all_json_ = all_json_ && (cell.starts_with('{') || cell.starts_with('[')) &&
              !FindJsonProblem(cell, Dialect::kExact);
  if (all_bool_ && !TruthOf(cell)) all_bool_ = false;
  const auto point = PlainDigits(cell, Decimal::kPoint);
  const auto comma = PlainDigits(cell, Decimal::kComma);
  const bool with_point = point && IsPlainNumber(*point);
  const bool with_comma = comma && IsPlainNumber(*comma);
  all_point_ = all_point_ && with_point;
  all_comma_ = all_comma_ && with_comma;
  if (unclear_.empty() && point && comma && *point != *comma) unclear_ = std::string(cell);
  const bool number = with_point || with_comma;
  Seen& first = number ? number_ : point || comma || IsTextFormula(cell) ? id_ : other_;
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

std::optional<Value> ValueOfTypedCell(std::string_view cell, JsonParser& parser) {
  cell = WithoutBlanks(cell);
  const bool list = cell.starts_with('[');
  if ((!list && !cell.starts_with('{')) || cell.find(':') == cell.npos) return std::nullopt;
  const std::string text(cell);
  absl::StatusOr<Value> value = parser.ParseValue(text, Dialect::kTyped);
  if (!value.ok())
    value = parser.ParseValue((list ? R"({"L":)" : R"({"M":)") + text + "}", Dialect::kTyped);
  return value.ok() ? std::optional(*std::move(value)) : std::nullopt;
}

absl::StatusOr<Value> ReadCell(const Column& column, std::string cell, JsonParser& parser) {
  const auto wrong = [&](std::string_view what) {
    return absl::InvalidArgumentError(absl::StrCat(
        "\"", Short(cell), "\" in column \"", column.name, "\" is ", std::string(what),
        column.guessed
            ? absl::StrCat(" (the column was taken for ",
                           column.type == CellType::kNumber ? "numbers" : "true or false",
                           " by its first rows; ", TypesOption(column.name, CellType::kText),
                           " makes it texts)")
            : ""));
  };
  if (column.decodes) {
    if (std::optional<Value> typed = ValueOfTypedCell(cell, parser)) return *std::move(typed);
    if (column.dynamodb && cell == "{}") return Value::Map({});
    if (column.dynamodb && cell == "[]") return Value::List({});
    if (IsTypedInPython(cell)) {
      return wrong(absl::StrCat("DynamoDB's JSON as Python prints it. Write the cells with ",
                                "json.dumps, or keep them as strings with ",
                                TypesOption(column.name, CellType::kText)));
    }
  }
  if (!column.escaped && IsTextFormula(cell)) cell = cell.substr(2, cell.size() - 3);
  const bool quoted = column.escaped && cell.starts_with('\'');
  if (quoted) cell.erase(0, 1);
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
    case CellType::kAny:
      if (quoted || !LooksLikeValue(cell)) return Value::String(std::move(cell));
      [[fallthrough]];
    case CellType::kJson: {
      absl::StatusOr<Value> value = parser.ParseValue(WithoutBlanks(cell), Dialect::kExact);
      if (!value.ok()) return wrong(absl::StrCat("no JSON: ", parser.problem().what));
      if (!column.decodes || TypedLookalikeIn(*value, cell).empty()) return value;
      return wrong(absl::StrCat("only partly DynamoDB's JSON. To store it as it is, change the ",
                                "heading to \"", column.name, ":", WordOf(column.type), "\""));
    }
  }
  return wrong("of no type");
}

}  // namespace fastpath::client::formats
