#include "client/common/formats/csv_structure.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "client/common/formats/csv_column.h"
#include "client/common/formats/spelling.h"

namespace fastpath::client::formats {

// Blanks include the byte order mark with which a second file may begin. Quotes after that mark are
// still in the cell.
bool IsHeadingOf(std::string_view cell, const std::string& name) {
  cell = WithoutBlanks(cell);
  if (cell.size() > 1 && cell.starts_with('"') && cell.ends_with('"'))
    cell = cell.substr(1, cell.size() - 2);
  if (cell == name) return true;
  if (!cell.starts_with(name)) return false;
  std::string heading(cell);
  return (TakeTypeOfHeading(heading) || TakeTypeInBrackets(heading)) && heading == name;
}

bool RepeatsHeader(const std::vector<std::string>& cells, const std::vector<std::string>& names) {
  for (size_t i = 0; i < std::max(cells.size(), names.size()); ++i) {
    const std::string_view cell = i < cells.size() ? WithoutBlanks(cells[i]) : "";
    if (i < names.size() ? cell != names[i] && !IsHeadingOf(cell, names[i]) : !cell.empty())
      return false;
  }
  return true;
}

bool IsRuleCell(std::string_view cell) {
  cell = WithoutBlanks(cell);
  return cell.find_first_not_of("-+:") == cell.npos && cell.find("--") != cell.npos;
}

bool IsRule(const std::vector<std::string>& cells) {
  return std::ranges::any_of(cells, IsRuleCell) &&
         std::ranges::all_of(cells, [](const std::string& cell) {
           return WithoutBlanks(cell).find_first_not_of("-+:") == std::string_view::npos;
         });
}

bool IsBorder(std::string_view cell) {
  return cell.starts_with("+-") && cell.ends_with("-+") && IsRuleCell(cell);
}

bool BeginsLikeFooter(std::string_view cell) {
  constexpr const char* kBeginnings[] = {"generated ", "exported ", "printed ",   "downloaded ",
                                         "created on", "report ",   "copyright ", "source: "};
  return std::ranges::any_of(kBeginnings, [&](const char* beginning) {
    return absl::StartsWithIgnoreCase(std::string(cell), beginning);
  });
}

bool IsCountOfRows(std::string_view cell) {
  cell = WithoutBlanks(cell);
  const size_t blank = cell.find(' ');
  if (blank != cell.npos && IsRowNumber(cell.substr(0, blank))) {  // As MySQL prints it.
    return cell.substr(blank).starts_with(" rows in set") ||
           cell.substr(blank).starts_with(" row in set");
  }
  if (!cell.starts_with('(') || blank == cell.npos || !IsRowNumber(cell.substr(1, blank - 1)))
    return false;
  const std::string_view rest = cell.substr(blank + 1);
  return rest == "row)" || rest == "rows)" || rest == "row affected)" || rest == "rows affected)";
}

bool IsRowNumber(std::string_view cell) {
  return !cell.empty() && cell.find_first_not_of("0123456789") == cell.npos;
}

}  // namespace fastpath::client::formats
