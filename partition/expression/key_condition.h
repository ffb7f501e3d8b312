// Parses a query's key condition:
//
//   id = :id AND (ts BETWEEN :from AND :to)
//
// Pure; thread-safe except for `placeholders`.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/expression/placeholders.h"

namespace fastpath::expression {

// Values are encoded, as the protocol has them.
struct KeyCondition {
  enum class Sort {
    kAny,
    kEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
    kBetween,
    kBeginsWith
  };

  std::string partition;  // The partition key's value.
  Sort sort = Sort::kAny;
  std::vector<std::string> bounds;  // None for kAny, low and high for kBetween, else one.
};

// Accepts an equality on `table`'s partition key and at most one condition on its sort key, in
// either order. Checks the values' types, but not their lengths. Errors are as in parse.h.
absl::StatusOr<KeyCondition> ParseKeyCondition(std::string_view text, Placeholders& placeholders,
                                               const api::Table& table);

// The condition on the sort key, for a request; nullopt for kAny.
std::optional<api::SortCondition> SortConditionOf(const KeyCondition& key);

}  // namespace fastpath::expression
