// The values of --set, --add, --delete, --if and --filter: "PATH=VALUE". For the main thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "client/cli/context.h"

namespace fastpath::client::cli {

struct Assignment {
  std::string path;
  Value value;
};
// Cuts the text at its first "=". The value is JSON, or else a string, unless it looks like a
// mistake for something else. On an error, prints it and returns nothing.
std::optional<Assignment> ParseAssignment(const Context& context, std::string_view option,
                                          const std::string& text);

}  // namespace fastpath::client::cli
