#include "client/hybrid/mapping/key_template.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {

absl::StatusOr<KeyTemplate> KeyTemplate::Parse(std::string_view text) {
  KeyTemplate parsed;
  std::string literal;
  while (!text.empty()) {
    const char next = text[0];
    const bool doubled = text.size() > 1 && text[1] == next;
    if ((next != '{' && next != '}') || doubled) {
      literal.push_back(next);
      text.remove_prefix(next == '{' || next == '}' ? 2 : 1);
      continue;
    }
    const size_t end = text.find('}');
    if (next == '}' || end == std::string_view::npos || end == 1) {
      return absl::InvalidArgumentError(
          "a column is written as {id}, and braces of the key itself as {{ and }}");
    }
    if (literal.empty() && !parsed.columns_.empty()) {
      return absl::InvalidArgumentError(
          "two columns side by side make one key of different rows: put a separator between "
          "them, such as {a}#{b}");
    }
    parsed.literals_.push_back(std::exchange(literal, ""));
    parsed.columns_.emplace_back(text.substr(1, end - 1));
    text.remove_prefix(end + 1);
  }
  if (parsed.columns_.empty() && literal.empty())
    return absl::InvalidArgumentError("a key must not be empty: write {id} for the column id");
  parsed.literals_.push_back(std::move(literal));
  return parsed;
}

bool KeyTemplate::CanMeet(const KeyTemplate& other) const {
  if (constant() && other.constant()) return prefix() == other.prefix();
  return (!other.constant() && prefix().starts_with(other.prefix())) ||
         (!constant() && other.prefix().starts_with(prefix()));
}

absl::StatusOr<std::string> KeyTemplate::Fill(const std::vector<std::string>& texts) const {
  std::string key = literals_[0];
  for (size_t i = 0; i < columns_.size(); ++i) {
    const std::string& separator = literals_[i + 1];
    const size_t begin = key.size();
    key += texts[i];
    const size_t end = key.size();
    key += separator;
    // A key is split where the separator first occurs, so it must not occur earlier.
    if (i + 1 < columns_.size() && key.find(separator, begin) != end) {
      return absl::InvalidArgumentError(absl::StrCat("column \"", columns_[i],
                                                     "\" holds the separator \"", separator,
                                                     "\" that follows it in the key"));
    }
  }
  return key;
}

std::string KeyTemplate::FillUnchecked(const std::vector<std::string>& texts) const {
  std::string key = literals_[0];
  for (size_t i = 0; i < columns_.size(); ++i) absl::StrAppend(&key, texts[i], literals_[i + 1]);
  return key;
}

}  // namespace fastpath::hybrid
