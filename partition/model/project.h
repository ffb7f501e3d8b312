// Validation of projected rows and their tables, shared by the client and admission.
// InvalidArgument names the field and what is wrong with it; ResourceExhausted: an item over 400
// KB.
//
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "partition/api.pb.h"
#include "partition/model/attributes.h"

namespace fastpath::model {

inline constexpr size_t kSourceLimitBytes = 64;
inline constexpr size_t kPositionLimitBytes = 32;
inline constexpr int kOwnedLimit = 1000;
inline constexpr size_t kOwnedLimitBytes = 64u << 10;  // All owned names together.
inline constexpr int kSourcesLimit = 2000;  // With a floor, per table. Part of command version 21.
inline constexpr char kPairStateTable[] = "fastpath_pair";

absl::Status ValidateSource(std::string_view source);
absl::Status ValidatePosition(std::string_view position);
// Checks everything except the key, which needs the table.
absl::Status ValidateProject(const api::Project& project);
absl::Status CheckOwned(const api::Table& table, const api::Project& project);
// Checks the table's protected attributes and those that are written behind. None may be both.
absl::Status ValidateProtected(const api::Table& table);

// Its items may come from projected rows, and so may have values that an index key cannot take.
inline bool HadSource(const api::Table& table) {
  return table.fence_space() != 0 || table.left_pair();
}
absl::Status HasLeftItsPair(const api::Table& table);  // The refusal of a pair's settings.

// Requires sorted names.
AttributeNames NamesOf(const google::protobuf::RepeatedPtrField<std::string>& ascending);

}  // namespace fastpath::model
