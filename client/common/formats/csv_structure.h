// Recognises the parts of a CSV file that tools write beside the data: a second header, as after
// `cat a.csv b.csv`; the rule below a header; a count of rows; the numbers of a data frame's rows.
// The writer escapes the strings that look like these. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace fastpath::client::formats {

// Whether the cell is this name, with or without a type.
bool IsHeadingOf(std::string_view cell, const std::string& name);
// Whether the cells are the headings of these names. Empty cells at the end do not count.
bool RepeatsHeader(const std::vector<std::string>& cells, const std::vector<std::string>& names);

bool IsRuleCell(std::string_view cell);  // "---", ":--:" or "----+---".
bool IsRule(const std::vector<std::string>& cells);
bool IsBorder(std::string_view cell);          // +----+---+
bool BeginsLikeFooter(std::string_view cell);  // Generated on Monday
bool IsCountOfRows(std::string_view cell);     // "(3 rows)" or "(1 row affected)".
bool IsRowNumber(std::string_view cell);

}  // namespace fastpath::client::formats
