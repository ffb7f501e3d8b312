// A key in the mapping file: in "ORDER#{id}" the column's text replaces {id}. Different rows never
// get the same key, because a column's text may not contain the separator that follows it. A
// template without a column is a constant, such as "PROFILE".
//
//   template := (character | "{{" | "}}" | '{' column '}')+
//
// Thread-safe as values are.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace fastpath::hybrid {

class KeyTemplate {
 public:
  KeyTemplate() = default;
  // InvalidArgument says what is wrong, without the place in the file.
  static absl::StatusOr<KeyTemplate> Parse(std::string_view text);

  const std::vector<std::string>& columns() const { return columns_; }  // In order.
  bool constant() const { return columns_.empty(); }  // Then prefix() is its text.
  // "{id}" and nothing else: the key has the column's own type.
  bool bare() const { return columns_.size() == 1 && literals_[0].empty() && literals_[1].empty(); }
  // Every key begins with this text.
  const std::string& prefix() const { return literals_[0]; }
  const std::vector<std::string>& literals() const { return literals_; }
  // False: the two never give the same text.
  bool CanMeet(const KeyTemplate& other) const;

  // Takes one text for each column. InvalidArgument: one contains the separator that follows it.
  absl::StatusOr<std::string> Fill(const std::vector<std::string>& texts) const;
  // The same without the check, so the result may be the key of another row.
  std::string FillUnchecked(const std::vector<std::string>& texts) const;

 private:
  std::vector<std::string> columns_;
  std::vector<std::string> literals_;  // Before, between and after the columns: one more of them.
};

}  // namespace fastpath::hybrid
