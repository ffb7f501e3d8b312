#include "client/cli/import/csv_reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "partition/model/encoded.h"

namespace fastpath::client::cli {
namespace {

constexpr size_t kSampleBytes = 4u << 20;  // Types are guessed from this much input.
constexpr size_t kRowBytes = 32u << 20;
constexpr int kTitleRows = 10;  // Rows that may come before the header.
constexpr char kSeparators[] = {',', ';', '\t', '|'};

bool IsEmpty(const std::vector<std::string>& cells) {
  return std::all_of(cells.begin(), cells.end(), [](const std::string& cell) {
    return absl::StripAsciiWhitespace(cell).empty();
  });
}

std::string Trimmed(const std::string& cell) {
  return std::string(absl::StripAsciiWhitespace(cell));
}

bool Names(const std::vector<std::string>& cells, const std::string& name) {
  return std::any_of(cells.begin(), cells.end(),
                     [&](const std::string& cell) { return Trimmed(cell) == name; });
}

bool HasPadding(const std::vector<std::string>& cells) {
  return std::any_of(cells.begin(), cells.end(),
                     [](const std::string& cell) { return Trimmed(cell).size() < cell.size(); });
}

CellType TypeOfKey(api::KeyType type) {
  if (type == api::N) return CellType::kNumber;
  return type == api::B ? CellType::kBinary : CellType::kText;
}

std::string NameOf(char separator) {
  return separator == '\t' ? "tabs" : absl::StrCat("\"", std::string(1, separator), "\"");
}

std::string NotUtf8() {
  return "a character here is not UTF-8: save the file as UTF-8, or say how it was saved, which "
         "for "
         "spreadsheets is mostly --encoding windows-1252";
}

}  // namespace

CsvReader::CsvReader(Input& input, const api::Table& table, std::map<std::string, CellType> types,
                     Decimal decimal)
    : input_(input), table_(table), types_(std::move(types)), decimal_(decimal) {}

Record CsvReader::Last(std::string what) {
  ended_ = true;
  return Record{input_.line(), 0, absl::InvalidArgumentError(what)};
}

std::optional<Record> CsvReader::Next() {
  if (!begun_) {
    begun_ = true;
    if (absl::Status status = Prepare(); !status.ok()) {
      ended_ = true;
      return Record{std::max<uint64_t>(wrong_line_, 1), 0, std::move(status)};
    }
  }
  while (!ended_) {
    if (input_.rest().empty() && !input_.More()) {
      if (!input_.status().ok()) return Last(std::string(input_.status().message()));
      break;
    }
    CsvRow row = CutRow(input_.rest(), style_, /*last=*/false);
    if (row.goes_on) {
      if (input_.rest().size() > kRowBytes) {
        return Last("the row that begins here has over 32 MB: a quote may be missing in it");
      }
      if (input_.More()) continue;
      if (!input_.status().ok()) return Last(std::string(input_.status().message()));
      row = CutRow(input_.rest(), style_, /*last=*/true);
    }
    Record record{input_.line(), row.end, absl::InvalidArgumentError(row.problem)};
    if (!model::IsUtf8(input_.rest().substr(0, row.end))) {
      record.item = absl::InvalidArgumentError(NotUtf8());
    } else if (row.problem.empty()) {
      if (IsEmpty(row.cells)) {
        input_.Take(row.end);
        continue;
      }
      record.item = ItemOf(std::move(row.cells));
    }
    input_.Take(row.end);
    return record;
  }
  ended_ = true;
  return std::nullopt;
}

absl::StatusOr<model::Item> CsvReader::ItemOf(std::vector<std::string> cells) {
  if (cells.size() < columns_.size()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the row has ", cells.size(), " cells, and the header ", columns_.size()));
  }
  std::vector<model::AttributeMap::Entry> attributes;
  for (size_t i = 0; i < cells.size(); ++i) {
    if (cells[i].empty()) continue;
    if (i >= columns_.size() || columns_[i].name.empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat("\"", cells[i], "\" is in column ", i + 1, ", which has no name"));
    }
    absl::StatusOr<model::Value> value = ReadCell(columns_[i], std::move(cells[i]), parser_);
    if (!value.ok()) return value.status();
    attributes.emplace_back(columns_[i].name, *std::move(value));
  }
  return model::Item(std::move(attributes));
}

// ----------------------------------------------------------------- the header

absl::Status CsvReader::Prepare() {
  while (input_.rest().size() < kSampleBytes && input_.More()) {
  }
  if (absl::Status status = FindHeader(); !status.ok()) return status;
  if (absl::Status status = ChooseTypes(); !status.ok()) return status;
  Describe();
  return absl::OkStatus();
}

absl::Status CsvReader::FindHeader() {
  std::vector<char> separators(std::begin(kSeparators), std::end(kSeparators));
  // Excel's own line, which it does not show.
  const std::string_view text = input_.rest();
  if (text.size() > 5 && absl::StartsWithIgnoreCase(std::string(text.substr(0, 4)), "sep=") &&
      (text[5] == '\r' || text[5] == '\n')) {
    separators = {text[4]};
    input_.Take(text.find('\n') == std::string_view::npos ? text.size() : text.find('\n') + 1);
  }
  const std::string& partition = table_.partition_key().name();
  const std::string& sort = table_.sort_key().name();
  std::vector<std::string> first;
  for (int rows = 0; rows < kTitleRows && !input_.rest().empty();) {
    size_t end = 0;
    for (const char separator : separators) {
      const CsvRow row = CutRow(input_.rest(), {separator, /*spaces=*/false}, true);
      if (end == 0) end = row.end;
      if (first.size() < row.cells.size()) first = row.cells;
      if (!Names(row.cells, partition) || (!sort.empty() && !Names(row.cells, sort))) continue;
      style_ = {separator, HasPadding(row.cells)};
      wrong_line_ = input_.line();
      input_.Take(row.end);
      return NameColumns(row.cells);
    }
    const std::string_view line = input_.rest().substr(0, end);
    if (line.find_first_not_of(" \t\r\n,;|") != std::string_view::npos) ++rows;
    input_.Take(end);
  }
  if (!input_.status().ok()) return input_.status();
  const std::string keys = sort.empty() ? absl::StrCat("\"", partition, "\"")
                                        : absl::StrCat("\"", partition, "\" and \"", sort, "\"");
  if (first.empty()) return absl::OkStatus();  // Nothing is in the file.
  wrong_line_ = 1;
  const std::string seen = absl::StrJoin(first, ", ");
  if (std::any_of(seen.begin(), seen.end(), absl::ascii_iscntrl)) {
    return absl::InvalidArgumentError("the file is neither JSON nor CSV");
  }
  if (!model::IsUtf8(seen)) return absl::InvalidArgumentError(NotUtf8());
  return absl::InvalidArgumentError(
      absl::StrCat("no header names the table's key, ", keys, "; the file begins with ",
                   seen.size() > 100 ? seen.substr(0, 100) + "..." : seen));
}

absl::Status CsvReader::NameColumns(const std::vector<std::string>& names) {
  std::set<std::string> seen;
  for (const std::string& cell : names) {
    const std::string name = Trimmed(cell);
    if (!model::IsUtf8(name)) return absl::InvalidArgumentError(NotUtf8());
    if (!name.empty() && !seen.insert(name).second) {
      return absl::InvalidArgumentError(absl::StrCat("two columns are named \"", name, "\""));
    }
    columns_.push_back({.name = name});
  }
  while (columns_.back().name.empty()) columns_.pop_back();  // Separators at the end of each row.
  for (const auto& [name, type] : types_) {
    if (!seen.contains(name)) {
      return absl::InvalidArgumentError(absl::StrCat("--types: there is no column \"", name, "\""));
    }
  }
  return absl::OkStatus();
}

// ------------------------------------------------------------------ the types

std::vector<ColumnGuess> CsvReader::LookAtRows() const {
  std::vector<ColumnGuess> guesses(columns_.size());
  // Always sample the same rows, however much was read at once.
  const bool whole = input_.rest().size() < kSampleBytes;
  std::string_view rest = input_.rest().substr(0, kSampleBytes);
  uint64_t line = input_.line();
  while (!rest.empty()) {
    const CsvRow row = CutRow(rest, style_, /*last=*/whole);
    if (row.goes_on) break;
    for (size_t i = 0; i < std::min(row.cells.size(), guesses.size()); ++i) {
      guesses[i].See(row.cells[i], line);
    }
    line += static_cast<uint64_t>(std::count(rest.begin(), rest.begin() + row.end, '\n'));
    rest.remove_prefix(row.end);
  }
  return guesses;
}

absl::Status CsvReader::ChooseTypes() {
  const std::vector<ColumnGuess> guesses = LookAtRows();
  for (size_t i = 0; i < columns_.size(); ++i) {
    Column& column = columns_[i];
    const auto told = types_.find(column.name);
    if (told != types_.end()) column.type = told->second;
    for (const api::KeyAttribute* key : {&table_.partition_key(), &table_.sort_key()}) {
      if (key->name().empty() || key->name() != column.name) continue;
      column.type = TypeOfKey(key->type());
      if (told != types_.end() && told->second != column.type) {
        return absl::InvalidArgumentError(absl::StrCat("--types: \"", column.name,
                                                       "\" is a key of the table, of type ",
                                                       api::KeyType_Name(key->type())));
      }
    }
    const bool key =
        column.name == table_.partition_key().name() || column.name == table_.sort_key().name();
    if (told != types_.end() || key) continue;
    column.guessed = guesses[i].numbers(decimal_) || guesses[i].truth_values();
    if (guesses[i].numbers(decimal_)) column.type = CellType::kNumber;
    if (guesses[i].truth_values()) column.type = CellType::kBool;
    if (const ColumnGuess::Odd* odd = guesses[i].odd(); odd != nullptr && !column.guessed) {
      wrong_line_ = odd->line;
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", odd->cell, "\" in column \"", column.name,
          "\" is not a number, unlike most of the column: correct it, leave it empty, or use ",
          "--types ", column.name, ":S to import the column as strings"));
    }
  }
  return ChooseDecimal(guesses);
}

// Columns with unambiguous numbers decide the format for the others.
absl::Status CsvReader::ChooseDecimal(const std::vector<ColumnGuess>& guesses) {
  std::set<Decimal> shown;
  for (size_t i = 0; i < columns_.size(); ++i) {
    if (columns_[i].type != CellType::kNumber || !guesses[i].numbers()) continue;
    if (guesses[i].decimal() != Decimal::kUnknown) shown.insert(guesses[i].decimal());
  }
  for (size_t i = 0; i < columns_.size(); ++i) {
    Column& column = columns_[i];
    if (column.type != CellType::kNumber) continue;
    const std::string& unclear = guesses[i].unclear();
    column.decimal = decimal_;
    if (decimal_ != Decimal::kUnknown) continue;
    column.decimal = guesses[i].numbers() ? guesses[i].decimal() : Decimal::kUnknown;
    if (column.decimal != Decimal::kUnknown) continue;
    if (shown.size() == 1) column.decimal = *shown.begin();
    // With commas between the cells, a point is a decimal point.
    const bool commas = style_.separator == ',';
    if (shown.empty() && commas && unclear.find(',') == std::string::npos) {
      column.decimal = Decimal::kPoint;
    }
    if (column.decimal != Decimal::kUnknown || unclear.empty() || !guesses[i].numbers()) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("\"", unclear, "\" in column \"", column.name, "\" is ",
                     *PlainDigits(unclear, Decimal::kPoint), " with a decimal point and ",
                     *PlainDigits(unclear, Decimal::kComma),
                     " with a decimal comma: say --decimal point or --decimal comma, or --types ",
                     column.name, ":S to keep it as text"));
  }
  return absl::OkStatus();
}

void CsvReader::Describe() {
  if (columns_.empty()) return;
  std::vector<std::string> numbers, truths;
  bool comma = false;
  for (const Column& column : columns_) {
    if (!column.guessed) continue;
    (column.type == CellType::kNumber ? numbers : truths).push_back(column.name);
    comma = comma || (column.type == CellType::kNumber && column.decimal == Decimal::kComma);
  }
  about_ = absl::StrCat("a table with ", NameOf(style_.separator), " between its cells");
  if (!numbers.empty()) absl::StrAppend(&about_, "; numbers: ", absl::StrJoin(numbers, ", "));
  if (comma) absl::StrAppend(&about_, " (with a decimal comma)");
  if (!truths.empty()) absl::StrAppend(&about_, "; true or false: ", absl::StrJoin(truths, ", "));
  if (!numbers.empty() || !truths.empty()) absl::StrAppend(&about_, "; the rest are texts");
}

}  // namespace fastpath::client::cli
