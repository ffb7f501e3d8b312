// `item update --where`, `item delete --where` and `item undo`. A bulk change first notes the key
// and version of each match, and asks. Then it reads them again batch by batch, and writes those
// that still have that version. So it never touches an item that it did not count.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "client/tools/cli/context.h"

namespace fastpath::client::cli {

struct BulkArguments {
  std::string index;
  std::string save;
  bool yes = false;
};
// Requires that the command has --key and --where.
void AddBulkOptions(CLI::App& command, BulkArguments& arguments);

// Without `update` it deletes. `where` is the option's text. `respelled`: as in expressions.h.
Exit ChangeMatches(Context& context, const std::string& table, const std::string& where,
                   const std::optional<Update>& update, const std::vector<Path>& respelled,
                   const BulkArguments& arguments);

void AddUndo(CLI::App& item, Context& context, Exit& exit);

}  // namespace fastpath::client::cli
