// DynamoDB's error for a parameter whose value breaks a rule.
#pragma once

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace fastpath::model {

inline absl::Status InvalidParameter(absl::string_view what) {
  return absl::InvalidArgumentError(
      absl::StrCat("One or more parameter values were invalid: ", what));
}

}  // namespace fastpath::model
