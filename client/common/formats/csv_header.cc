#include "client/common/formats/csv_header.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/common/formats/spelling.h"
#include "partition/model/encoded.h"

namespace fastpath::client::formats {
namespace {

constexpr size_t kTitleRows = 10;  // Rows that may come before the header.

// How a row names the table's key attributes.
enum class Naming { kNot, kAlike, kExactly };

// One of the file's first rows, read as if it were the header.
struct TopRow {
  std::vector<std::string> names;
  std::vector<std::optional<CellType>> types;
  bool bracketed = false;
  CsvStyle style;
  Naming naming = Naming::kNot;
  size_t width = 0;  // Cells that are not empty.
  size_t begin = 0, end = 0;
};

// The column of the `other` key does not count, since the two keys may be alike.
Naming NamingOf(const std::vector<std::string>& names, const std::string& key,
                const std::string& other) {
  if (key.empty() || std::find(names.begin(), names.end(), key) != names.end()) {
    return Naming::kExactly;
  }
  const auto alike = [&](const std::string& name) { return name != other && AreAlike(name, key); };
  return std::any_of(names.begin(), names.end(), alike) ? Naming::kAlike : Naming::kNot;
}

// Blanks beside the header's separators show that those of the other rows are no text.
TopRow CutTopRow(std::string_view text, size_t begin, char separator, const api::Table& table) {
  const CsvRow plain = CutRow(text.substr(begin), {separator, /*spaces=*/false}, true);
  const CsvRow spaced = CutRow(text.substr(begin), {separator, /*spaces=*/true}, true);
  TopRow row{
      .style = {separator, plain.cells != spaced.cells}, .begin = begin, .end = begin + spaced.end};
  const std::string& partition = table.partition_key().name();
  const std::string& sort = table.sort_key().name();
  row.bracketed = std::ranges::any_of(spaced.cells, [&](std::string cell) {
    return TakeTypeInBrackets(cell) && cell == partition;
  });
  const auto take_type = row.bracketed ? TakeTypeInBrackets : TakeTypeOfHeading;
  for (const std::string& cell : spaced.cells) {
    std::string& name = row.names.emplace_back(absl::StripAsciiWhitespace(cell));
    if (name != cell) row.style.spaces = true;
    if (!name.empty()) ++row.width;
    row.types.push_back(name == partition || name == sort ? std::nullopt : take_type(name));
  }
  row.naming = std::min(NamingOf(row.names, partition, sort), NamingOf(row.names, sort, partition));
  return row;
}

// The first rows that are not blank, each cut by the separator that suits it best.
std::vector<TopRow> TopRows(std::string_view text, std::string_view separators,
                            const api::Table& table) {
  std::vector<TopRow> rows;
  for (size_t at = 0; rows.size() < kTitleRows && at < text.size();) {
    TopRow best = CutTopRow(text, at, separators[0], table);
    for (const char separator : separators.substr(1)) {
      if (best.naming == Naming::kExactly) break;
      TopRow row = CutTopRow(text, at, separator, table);
      if (std::pair(row.naming, row.width) > std::pair(best.naming, best.width)) {
        best = std::move(row);
      }
    }
    const bool blank = text.find_first_not_of(" \t\r\n,;|", at) >= best.end;
    at = best.end;
    if (!blank) rows.push_back(std::move(best));
    if (!blank && rows.back().naming == Naming::kExactly) break;
  }
  return rows;
}

// Whether `below` has the exact names for the labels in the row directly above it.
bool SpellsOut(const TopRow& above, const TopRow& below, const std::string& key) {
  const size_t column =
      std::find(below.names.begin(), below.names.end(), key) - below.names.begin();
  return &above + 1 == &below && column < above.names.size() && AreAlike(above.names[column], key);
}

// A title or an item may have a cell like "ID", too. But a header is wider than the titles above
// it, and no item is wider than its header.
const TopRow* ChooseHeader(const std::vector<TopRow>& rows, const std::string& key) {
  const TopRow* header = nullptr;
  std::map<char, size_t> widest_by_separator;
  for (const TopRow& row : rows) {
    size_t& widest = widest_by_separator[row.style.separator];
    const bool wider = row.width > (header == nullptr ? widest : header->width);
    const bool exact = row.naming == Naming::kExactly;
    if (wider ? row.naming != Naming::kNot
              : exact && (header == nullptr || SpellsOut(*header, row, key))) {
      header = &row;
    }
    widest = std::max(widest, row.width);
  }
  return header;
}

// A row above the header that is as wide may be an item, as after `sort`.
bool MayBeBelowItems(const std::vector<TopRow>& rows, const TopRow& header,
                     const std::string& key) {
  return std::any_of(rows.data(), &header, [&](const TopRow& row) {
    return row.width >= header.width && !SpellsOut(row, header, key) &&
           (header.width == 1 || row.style.separator == header.style.separator);
  });
}

absl::Status NoHeader(const std::vector<TopRow>& rows, const api::Table& table) {
  const auto widest = std::max_element(
      rows.begin(), rows.end(), [](const TopRow& a, const TopRow& b) { return a.width < b.width; });
  const std::string seen = absl::StrJoin(widest->names, ", ");
  if (std::any_of(seen.begin(), seen.end(), absl::ascii_iscntrl)) {
    return absl::InvalidArgumentError("the file is neither JSON nor CSV");
  }
  if (!model::IsUtf8(seen)) return absl::InvalidArgumentError(kNotUtf8Message);
  const std::string& sort = table.sort_key().name();
  return absl::InvalidArgumentError(
      absl::StrCat("no header names the table's key, \"", table.partition_key().name(),
                   sort.empty() ? "" : "\" and \"", sort, "\"; the file begins with ",
                   seen.size() > 100 ? seen.substr(0, 100) + "..." : seen));
}

}  // namespace

absl::StatusOr<CsvHeader> TakeHeader(Input& input, const api::Table& table) {
  std::string separators = ",;\t|";
  // Excel's own line, which it does not show.
  const std::string_view text = input.rest();
  if (text.size() > 5 && absl::StartsWithIgnoreCase(std::string(text.substr(0, 4)), "sep=") &&
      (text[5] == '\r' || text[5] == '\n')) {
    separators = text[4];
    input.Take(std::min(text.find('\n'), text.size() - 1) + 1);
  }
  const std::vector<TopRow> rows = TopRows(input.rest(), separators, table);
  const TopRow* row = ChooseHeader(rows, table.partition_key().name());
  if (row == nullptr) {
    if (!input.status().ok()) return input.status();
    if (!rows.empty()) return NoHeader(rows, table);
    input.Take(input.rest().size());
    return CsvHeader();
  }
  input.Take(row->begin);
  if (MayBeBelowItems(rows, *row, table.partition_key().name())) {
    return absl::InvalidArgumentError(absl::StrCat(
        "line ", input.line(), " is the header, but the lines above it look like items. Move the ",
        "header to the top. If they are titles, pipe the file through: tail -n +", input.line()));
  }
  CsvHeader header{row->names,   row->types,     row->style,
                   input.line(), row->bracketed, row != rows.data()};
  input.Take(row->end - row->begin);
  return header;
}

}  // namespace fastpath::client::formats
