#include "client/common/formats/csv_reader.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/common/formats/csv_structure.h"
#include "client/common/formats/spelling.h"
#include "partition/model/encoded.h"
#include "partition/model/key_schema.h"

namespace fastpath::client::formats {
namespace {

constexpr size_t kTypeSampleBytes = 4u << 20;  // Types are guessed from this much input.
constexpr size_t kRowBytes = 32u << 20;

bool IsEmpty(const std::vector<std::string>& cells) {
  return std::all_of(cells.begin(), cells.end(), [](const std::string& cell) {
    return absl::StripAsciiWhitespace(cell).empty();
  });
}

// An attribute that means something to the table.
struct Role {
  std::string name;
  std::string what;  // "a key of the table"
  std::optional<api::KeyType> key_type;
  bool required = false;  // Every item has it.
};

// Each name once.
std::vector<Role> RolesOf(const api::Table& table) {
  std::vector<Role> roles;
  const auto add = [&roles](Role role) {
    const auto same = [&](const Role& other) { return other.name == role.name; };
    if (role.name.empty() || std::any_of(roles.begin(), roles.end(), same)) return;
    roles.push_back(std::move(role));
  };
  const auto add_keys = [&add](const model::KeySchema& keys, const std::string& what,
                               bool required) {
    for (const api::KeyAttribute* key : keys.All()) {
      add({key->name(), what, key->type(), required});
    }
  };
  add_keys(table, "a key of the table", true);
  for (const api::Index& index : table.indexes()) {
    add_keys(index, "a key of index " + index.name(), false);
    for (const api::KeyAttribute& filter : index.vector().filters()) {
      add({filter.name(), "a filter of index " + index.name(), filter.type()});
    }
  }
  add({table.ttl_attribute(), "the TTL attribute", std::nullopt});
  return roles;
}

std::string NameOf(char separator) {
  return separator == '\t' ? "tabs" : absl::StrCat("\"", std::string(1, separator), "\"");
}

// For a column of texts that may be meant as maps and lists. Empty if it is none.
std::string AdviceOnNested(const std::string& name, const ColumnGuess& guess) {
  if (guess.all_json()) {
    return absl::StrCat("column \"", name,
                        "\" looks like JSON. For maps and lists, import it with ",
                        TypesOption(name, CellType::kJson));
  }
  const auto begins = [&](const char* start) { return guess.example().starts_with(start); };
  if (std::ranges::none_of(std::array{"{\"", "{'", "[\"", "['", "[{"}, begins)) return "";
  return absl::StrCat("column \"", name, "\" looks like maps or lists, but not all its cells are ",
                      "JSON, so they stay texts");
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
      record.item = absl::InvalidArgumentError(kNotUtf8Message);
    } else if (row.problem.empty()) {
      const bool structure = IsStructure(row.cells, record.line);
      if (structure && rows_left_out_++ == 0) first_line_left_out_ = record.line;
      if (structure || IsEmpty(row.cells)) {
        after_gap_ = !structure;
        input_.Take(row.end);
        continue;
      }
      record.item = ItemOf(std::move(row.cells));
      after_gap_ = after_gap_ && !record.item.ok();
      if (!record.item.ok())
        record.cells = CellsOf(CutRow(input_.rest(), style_, /*last=*/true).cells);
    }
    input_.Take(row.end);
    return record;
  }
  ended_ = true;
  return std::nullopt;
}

std::string CsvReader::Remark() const {
  if (rows_left_out_ == 0) return "";
  return absl::StrCat("line ", first_line_left_out_,
                      rows_left_out_ > 1 ? absl::StrCat(" and ", rows_left_out_ - 1, " more") : "",
                      ": left out, as a repeated header, a rule or a count of rows");
}

bool CsvReader::IsStructure(const std::vector<std::string>& cells, uint64_t line) const {
  if (cells.size() == 1 && IsCountOfRows(cells[0])) return true;
  if (cells.size() == 1 && style_.separator == '|' && IsBorder(cells[0])) return true;
  // Elsewhere, a lone dash is a usual cell of data.
  const bool markdown = style_.separator == '|' && std::ranges::all_of(cells, [](const auto& cell) {
                          return WithoutBlanks(cell).find_first_not_of("-:") == std::string::npos;
                        });
  return (line == header_line_ + 1 && (markdown || IsRule(cells))) ||
         RepeatsHeader(cells, headings_);
}

// The cells below the header of another file would get the wrong names.
absl::Status CsvReader::CheckNoOtherHeader(const std::vector<std::string>& cells) const {
  const auto key = std::ranges::find(columns_, table_.partition_key().name(), &Column::name);
  const auto place = static_cast<size_t>(key - columns_.begin());
  if (key == columns_.end() || key->told || place >= cells.size()) return absl::OkStatus();
  const auto is_heading = [&](const std::string& cell) {
    return std::ranges::any_of(headings_,
                               [&](const std::string& name) { return IsHeadingOf(cell, name); });
  };
  const auto same_but_case = [](const std::string& a, const std::string& b) {
    return absl::EqualsIgnoreCase(a, b);
  };
  if (!IsHeadingOf(cells[place], headings_[place]) &&
      !(cells.size() > 1 && std::ranges::equal(cells, headings_, same_but_case)) &&
      !(cells.size() == 2 && cells[0] == "sep=" && cells[1].empty() && !key->escaped) &&
      !(std::ranges::all_of(cells, is_heading) && std::ranges::any_of(cells, [&](const auto& cell) {
          return IsHeadingOf(cell, headings_[place]);
        }))) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      absl::StrCat("this row looks like another header. Give each file to import by its name. If "
                   "the row is an item, add ",
                   TypesOption(key->name, key->type)));
}

// A report's footers and subheadings have only their first cell, or a label in it.
absl::Status CsvReader::CheckNoFooter(const std::vector<std::string>& cells) const {
  const Column& first = columns_.front();
  const bool alone = columns_.size() > 1 &&
                     std::ranges::all_of(cells.begin() + 1, cells.end(), &std::string::empty);
  if (!(alone || cells[0].ends_with(':')) || first.told || first.escaped ||
      first.type != CellType::kText || !(after_gap_ || BeginsLikeFooter(cells[0]))) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "this row looks like a footer or a title. Remove the line. If it is an item, add ",
      TypesOption(first.name, first.type)));
}

void CsvReader::GuessByFirstCell(Column& column, std::string_view cell) {
  if (ValueOfTypedCell(cell, parser_)) column.dynamodb = true;
  if (column.dynamodb && (cell.starts_with('{') || cell.starts_with('['))) return;
  ColumnGuess guess;
  guess.See(WithoutBlanks(cell), input_.line());
  column.open = guess.empty();
  if (guess.numbers(decimal_)) column.type = CellType::kNumber;
  if (guess.truth_values()) column.type = CellType::kBool;
  column.guessed = column.type != CellType::kText;
}

absl::StatusOr<model::Item> CsvReader::ItemOf(std::vector<std::string> cells) {
  if (absl::Status header = CheckNoOtherHeader(cells); !header.ok()) return header;
  if (cells.size() < columns_.size()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the row has ", cells.size(), " cells, and the header ", columns_.size()));
  }
  if (absl::Status footer = CheckNoFooter(cells); !footer.ok()) return footer;
  std::vector<model::AttributeMap::Entry> attributes;
  for (size_t i = 0; i < cells.size(); ++i) {
    const bool named = i < columns_.size() && !columns_[i].name.empty();
    if (named && columns_[i].open) GuessByFirstCell(columns_[i], cells[i]);
    // Blanks can belong only to a text.
    if (!named || (columns_[i].type != CellType::kText && columns_[i].type != CellType::kAny)) {
      cells[i] = std::string(WithoutBlanks(cells[i]));
    }
    if (cells[i].empty() || (i < number_columns_ && IsRowNumber(cells[i]))) continue;
    if (!named) {
      return absl::InvalidArgumentError(
          absl::StrCat("\"", cells[i], "\" is in column ", i + 1,
                       ", which has no name: give it one in the header"));
    }
    absl::StatusOr<model::Value> value = ReadCell(columns_[i], std::move(cells[i]), parser_);
    if (!value.ok()) return value.status();
    attributes.emplace_back(columns_[i].name, *std::move(value));
  }
  return model::Item(std::move(attributes));
}

model::Item CsvReader::CellsOf(const std::vector<std::string>& cells) {
  std::vector<model::AttributeMap::Entry> attributes;
  for (size_t i = 0; i < std::min(cells.size(), columns_.size()); ++i) {
    const std::string cell(WithoutBlanks(cells[i]));
    if (cell.empty() || columns_[i].name.empty()) continue;
    attributes.emplace_back(
        columns_[i].name,
        ReadCell(columns_[i], cell, parser_).value_or(model::Value::String(cell)));
  }
  return model::Item(std::move(attributes));
}

// ----------------------------------------------------------------- the header

absl::Status CsvReader::Prepare() {
  while (input_.rest().size() < kTypeSampleBytes && input_.More()) {
  }
  const absl::StatusOr<CsvHeader> header = TakeHeader(input_, table_);
  if (!header.ok() || header->names.empty()) return header.status();
  style_ = header->style;
  wrong_line_ = header_line_ = header->line;
  headings_ = header->names;
  if (header->after_titles) {
    notes_.push_back(
        absl::StrCat("line ", header->line, " is the header; the lines above are left out"));
  }
  if (absl::Status status = NameColumns(*header); !status.ok()) return status;
  if (absl::Status status = TakeTablesNames(header->names); !status.ok()) return status;
  if (absl::Status status = TakeToldTypes(header->names); !status.ok()) return status;
  TakeHeadersTypes(*header);
  if (absl::Status status = CheckNearMisses(); !status.ok()) return status;
  if (absl::Status status = TakeKeysTypes(); !status.ok()) return status;
  const std::vector<ColumnGuess> guesses = LookAtRows();
  if (absl::Status status = GuessTypes(guesses); !status.ok()) return status;
  if (absl::Status status = ChooseDecimal(guesses); !status.ok()) return status;
  Describe();
  NoteTexts(guesses);
  return absl::OkStatus();
}

absl::Status CsvReader::NameColumns(const CsvHeader& header) {
  std::set<std::string> seen;
  for (const std::string& name : header.names) {
    if (!model::IsUtf8(name)) return absl::InvalidArgumentError(kNotUtf8Message);
    if (!name.empty() && !seen.insert(name).second) {
      return absl::InvalidArgumentError(absl::StrCat("two columns are named \"", name, "\""));
    }
    const std::optional<CellType>& type = header.types[columns_.size()];
    const bool nested = header.bracketed && type == CellType::kJson;
    columns_.push_back({.name = name,
                        .escaped = type && !header.bracketed,
                        .decodes = !type || nested,
                        .dynamodb = nested});
  }
  // A data frame's row numbers have such a name each time that the file was read and saved again.
  for (Column& column : columns_) {
    const bool numbers = column.name.starts_with("Unnamed: 0") && !column.escaped &&
                         !model::KeySchema(table_).Has(column.name);
    if (!numbers && !column.name.empty()) break;
    column.name.clear();
    ++number_columns_;
  }
  while (columns_.back().name.empty()) columns_.pop_back();  // Separators at the end of each row.
  return absl::OkStatus();
}

// Only the table's keys rename a column, since the file is useless without them. A guess at the TTL
// attribute would make items expire.
absl::Status CsvReader::TakeTablesNames(const std::vector<std::string>& names) {
  std::vector<std::string> keys;
  for (const Role& role : RolesOf(table_)) {
    if (role.required) keys.push_back(role.name);
  }
  const absl::StatusOr<std::vector<int>> found = MatchColumns(names, keys);
  if (!found.ok()) return found.status();
  for (size_t i = 0; i < keys.size(); ++i) {
    const int column = (*found)[i];
    if (column < 0 || names[column] == keys[i]) continue;
    columns_[column].name = keys[i];
    notes_.push_back(absl::StrCat("column \"", names[column], "\" is taken for \"", keys[i],
                                  "\", a key of the table"));
  }
  return absl::OkStatus();
}

// With such a column, the items would be missing in an index, or never expire. A column with a
// type was named on purpose.
absl::Status CsvReader::CheckNearMisses() const {
  for (const Role& role : RolesOf(table_)) {
    if (std::ranges::find(columns_, role.name, &Column::name) != columns_.end()) continue;
    for (const Column& column : columns_) {
      if (!AreAlike(column.name, role.name) || types_.contains(column.name)) continue;
      return absl::InvalidArgumentError(
          absl::StrCat("column \"", column.name, "\" is not \"", role.name, "\", ", role.what,
                       ". Change the header, or keep it as another attribute by giving its type: ",
                       TypesOption(column.name, CellType::kAny)));
    }
  }
  return absl::OkStatus();
}

// --types overrides them.
void CsvReader::TakeHeadersTypes(const CsvHeader& header) {
  for (size_t i = 0; i < columns_.size(); ++i) {
    if (header.types[i]) types_.emplace(columns_[i].name, *header.types[i]);
  }
}

absl::Status CsvReader::TakeToldTypes(const std::vector<std::string>& names) {
  const auto wrong = [](const auto&... words) {
    return absl::InvalidArgumentError(absl::StrCat("--types: ", words...));
  };
  const std::map<std::string, CellType> told = std::exchange(types_, {});
  std::vector<std::string> wanted;
  for (const auto& [name, type] : told) wanted.push_back(name);
  const absl::StatusOr<std::vector<int>> found = MatchColumns(names, wanted);
  if (!found.ok()) return wrong(found.status().message());
  for (size_t i = 0; i < wanted.size(); ++i) {
    if ((*found)[i] < 0) return wrong("there is no column \"", wanted[i], "\"");
    const std::string& name = columns_[(*found)[i]].name;
    const CellType type = types_[name] = told.at(wanted[i]);
    columns_[(*found)[i]].told = true;
    columns_[(*found)[i]].decodes &= type == CellType::kJson || type == CellType::kAny;
    if (name == wanted[i] || names[(*found)[i]] == wanted[i]) continue;
    notes_.push_back(
        absl::StrCat("--types: \"", wanted[i], "\" is taken for the column \"", name, "\""));
  }
  return absl::OkStatus();
}

absl::Status CsvReader::TakeKeysTypes() {
  for (const Role& role : RolesOf(table_)) {
    if (!role.key_type) continue;
    const CellType type = CellTypeOf(*role.key_type);
    const CellType told = types_.emplace(role.name, type).first->second;
    // JSON can hold a value of an index key's type.
    const bool json = told == CellType::kJson || told == CellType::kAny;
    if (told == type || (!role.required && json)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("\"", role.name, "\" is ", role.what, ", of type ", WordOf(type),
                     ", but --types or the header says ", WordOf(told), ". To convert it, use ",
                     TypesOption(role.name, type)));
  }
  return absl::OkStatus();
}

// ------------------------------------------------------------------ the types

std::vector<ColumnGuess> CsvReader::LookAtRows() {
  std::vector<ColumnGuess> guesses(columns_.size());
  // Always sample the same rows, however much was read at once.
  const bool whole = input_.rest().size() < kTypeSampleBytes;
  std::string_view rest = input_.rest().substr(0, kTypeSampleBytes);
  uint64_t line = input_.line();
  while (!rest.empty()) {
    const CsvRow row = CutRow(rest, style_, /*last=*/whole);
    if (row.goes_on) break;
    const bool data = !IsStructure(row.cells, line) && CheckNoOtherHeader(row.cells).ok();
    for (size_t i = 0; data && i < std::min(row.cells.size(), guesses.size()); ++i) {
      if (columns_[i].decodes && ValueOfTypedCell(row.cells[i], parser_)) {
        columns_[i].dynamodb = true;
      } else {
        guesses[i].See(WithoutBlanks(row.cells[i]), line);
      }
    }
    line += static_cast<uint64_t>(std::count(rest.begin(), rest.begin() + row.end, '\n'));
    rest.remove_prefix(row.end);
  }
  return guesses;
}

absl::Status CsvReader::GuessTypes(const std::vector<ColumnGuess>& guesses) {
  for (size_t i = 0; i < columns_.size(); ++i) {
    Column& column = columns_[i];
    if (column.name.empty()) continue;
    if (const auto told = types_.find(column.name); told != types_.end()) {
      column.type = told->second;
      continue;
    }
    column.open = guesses[i].empty();
    column.guessed = guesses[i].numbers(decimal_) || guesses[i].truth_values();
    if (guesses[i].numbers(decimal_)) column.type = CellType::kNumber;
    if (guesses[i].truth_values()) column.type = CellType::kBool;
    if (const ColumnGuess::Seen* odd = guesses[i].odd(); odd != nullptr && !column.guessed) {
      wrong_line_ = odd->line;
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", odd->cell, "\" in column \"", column.name,
          "\" is not a number, unlike most of the column: correct it, leave it empty, or use ",
          TypesOption(column.name, CellType::kText), " to import the column as strings",
          TotalLabelOf(odd->cell) == TotalLabel::kNone
              ? ""
              : ". If this row only totals the others, remove the line"));
    }
    if (column.name == table_.ttl_attribute() && !column.guessed && !guesses[i].example().empty()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", guesses[i].example(), "\" in column \"", column.name,
          "\" would never expire: a TTL is a number of seconds since 1970. Convert the column, or "
          "keep it as texts with ",
          TypesOption(column.name, CellType::kText)));
    }
  }
  return absl::OkStatus();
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
    if (column.type != CellType::kNumber && !column.open) continue;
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
                     " with a decimal comma: say --decimal point or --decimal comma, or ",
                     TypesOption(column.name, CellType::kText), " to keep it as text"));
  }
  return absl::OkStatus();
}

void CsvReader::Describe() {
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

// An example for each column shows what was not read as a number, such as "$7.25".
void CsvReader::NoteTexts(const std::vector<ColumnGuess>& guesses) {
  std::vector<std::string> texts, warnings;
  for (size_t i = 0; i < columns_.size(); ++i) {
    const std::string& name = columns_[i].name;
    if (i == 0 && name.empty() && !guesses[i].empty())
      warnings.emplace_back("column 1 has no name, so its row numbers are left out");
    if (columns_[i].dynamodb) {
      warnings.push_back(absl::StrCat(
          "column \"", name, "\" has DynamoDB's JSON, which becomes values. For texts, use ",
          TypesOption(name, CellType::kText)));
      if (guesses[i].empty() || guesses[i].all_json()) continue;
    }
    if (name.empty() || columns_[i].guessed || types_.contains(name)) continue;
    if (columns_[i].open && input_.rest().size() >= kTypeSampleBytes) {
      warnings.push_back(absl::StrCat("column \"", name,
                                      "\" is empty so far: its first cell will decide its type"));
      continue;
    }
    const std::string& example = guesses[i].example();
    texts.push_back(example.empty() ? name : absl::StrCat(name, " (\"", example, "\")"));
    if (const std::string why = guesses[i].WhyNoNumbers(); !why.empty()) {
      warnings.push_back(absl::StrCat("all cells of column \"", name, "\" become texts: ", why));
    }
    if (std::string advice = AdviceOnNested(name, guesses[i]); !advice.empty())
      warnings.push_back(std::move(advice));
  }
  if (!texts.empty()) notes_.push_back("texts: " + absl::StrJoin(texts, ", "));
  notes_.insert(notes_.end(), warnings.begin(), warnings.end());
}

}  // namespace fastpath::client::formats
