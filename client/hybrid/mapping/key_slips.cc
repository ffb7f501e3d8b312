#include "client/hybrid/mapping/key_slips.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace fastpath::hybrid {
namespace {

// "PROFILE" and "USER#PROFILE" are usual constants, also beside a column "profile".
std::string ColumnInConstant(const std::string& text, const std::vector<std::string>& columns) {
  const std::vector<std::string> words = absl::StrSplit(text, absl::ByAnyChar("#$:@%<>()[]|/ "));
  const auto named = std::ranges::find_if(
      columns, [&](const std::string& column) { return std::ranges::count(words, column) > 0; });
  return named == columns.end() ? "" : *named;
}

}  // namespace

std::string SlipIn(const KeyRule& rule, const std::vector<std::string>& columns) {
  if (rule.form != Form::kNatural) return "";
  const std::vector<std::string>& texts = rule.columns.literals();
  for (size_t i = 0; i < texts.size(); ++i) {
    const size_t brace = texts[i].find('{');
    if (brace != std::string::npos && texts[i].find('}', brace) != std::string::npos)
      return "has doubled braces, which are text: a column has single ones";
    if (i + 1 == texts.size()) break;
    const bool like_ruby = texts.size() == 2 && texts[0] == "#" && texts[1].empty();
    if (texts[i].ends_with('$') || texts[i].ends_with('%') || like_ruby) {
      return absl::StrCat("would have \"", texts[i].substr(texts[i].size() - 1),
                          "\" before each value: the column is {", rule.columns.columns()[i],
                          "} without it");
    }
  }
  if (absl::StripLeadingAsciiWhitespace(texts.front()) != texts.front() ||
      absl::StripTrailingAsciiWhitespace(texts.back()) != texts.back())
    return "begins or ends with a space";
  if (texts.front().starts_with('\'') && texts.back().ends_with('\''))
    return "would keep its quotes";
  if (absl::StripAsciiWhitespace(rule.attribute) != rule.attribute)
    return "has a space in its name";
  if (!rule.columns.constant()) return "";
  if (absl::StrContains(texts[0], "%s") || absl::StrContains(texts[0], "%d"))
    return "is the same text for all rows: a column is written as {id}";
  const std::string column = ColumnInConstant(texts[0], columns);
  if (column.empty()) return "";
  return absl::StrCat("is the same text for all rows: the column is written as {", column, "}");
}

}  // namespace fastpath::hybrid
