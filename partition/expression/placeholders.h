// The #names and :values that all expressions of one request share. Each must be used by at least
// one expression.
//
//   Placeholders placeholders;
//   placeholders.AddName("#t", "title") ... AddValue(":q", Value::Num(3)) ...
//   ParseUpdate(..., placeholders) ... ParseCondition(..., placeholders) ...
//   placeholders.CheckAllUsed()
//
// Value type; not thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "partition/model/value.h"

namespace fastpath::expression {

// DynamoDB's quota for one placeholder, with its "#" or ":".
inline constexpr size_t kPlaceholderLimitBytes = 255;
// DynamoDB's quota for all placeholders of a request, with their names and values.
inline constexpr size_t kSubstitutionLimitBytes = 2u << 20;
// Our limit on the substituted names and values of a request, counting every use. A text of 4 KB
// can use one value 1,300 times, and a request must fit a client frame.
inline constexpr size_t kUsedLimitBytes = 4u << 20;

// Selects which texts are accepted, and how error messages end.
enum class Dialect {
  kFastpath,  // Accepts all that replicas can evaluate. Errors name the token and its offset.
  kDynamoDb,  // Accepts no more than DynamoDB. Errors end as DynamoDB's do.
};

class Placeholders {
 public:
  explicit Placeholders(Dialect dialect = Dialect::kFastpath) : dialect_(dialect) {}
  Dialect dialect() const { return dialect_; }

  // A placeholder is "#" or ":" followed by letters, digits or "_". InvalidArgument, in DynamoDB's
  // words: it is malformed, too long or a duplicate, or its name or value is invalid.
  absl::Status AddName(std::string_view placeholder, std::string_view name);
  absl::Status AddValue(std::string_view placeholder, const model::Value& value);

  // Returns the name or the encoded value, and marks the placeholder as used. Null: not defined.
  const std::string* UseName(std::string_view placeholder);
  const std::string* UseValue(std::string_view placeholder);
  // Whether all uses together exceed kUsedLimitBytes.
  bool used_too_much() const { return used_bytes_ > kUsedLimitBytes; }

  // InvalidArgument: names the placeholders that no expression used.
  absl::Status CheckAllUsed() const;

 private:
  struct Entry {
    std::string meaning;
    bool used = false;
  };
  using Entries = std::map<std::string, Entry, std::less<>>;

  absl::Status Add(Entries& entries, std::string_view placeholder, std::string meaning,
                   size_t size_bytes);
  const std::string* Use(Entries& entries, std::string_view placeholder);

  Dialect dialect_;
  Entries names_;
  Entries values_;
  size_t size_bytes_ = 0;
  size_t used_bytes_ = 0;
};

}  // namespace fastpath::expression
