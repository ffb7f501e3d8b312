// The values of --set, --add, --delete, --if and --filter: "PATH=VALUE", or another sign.
// For the main thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/tools/cli/context.h"

namespace fastpath::client::cli {

struct AssignmentText {
  std::string path;
  std::string sign;  // Empty if the text has none.
  std::string value;
};
// Cuts the text at its first sign. --if and --filter have =, ==, !=, <>, <, <=, > and >=. The
// other options have =, += and -=.
AssignmentText CutAssignment(std::string_view option, const std::string& text);
// Whether it assigns a number that is printed differently, such as 1.10 or 1e3.
bool LosesSpelling(const AssignmentText& parts);

// The value is JSON, or else a string. A change refuses a string that looks like a mistake. On an
// error, these functions print it and return nothing or false.
std::optional<Condition> ParseTest(const Context& context, std::string_view option,
                                   const std::string& text);
bool AddChange(const Context& context, std::string_view option, const std::string& text,
               Update& update);

}  // namespace fastpath::client::cli
