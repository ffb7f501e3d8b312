// Finds input that is valid, but most likely means something else than its writer thinks. A command
// that changes something refuses it. A command that only reads takes it as it stands, with a hint
// on a terminal. For the main thread.
#pragma once

#include <CLI/CLI.hpp>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/tools/cli/context.h"
#include "client/tools/cli/where.h"

namespace fastpath::client::cli {

bool OnlyReadsItems(const CLI::App& app);  // By the parsed command line.

// Looks at the names, paths and tags in all options of the parsed command line, and at options for
// encryption that the command would ignore. Throws a CLI::ValidationError.
void CheckMeanings(const CLI::App& app, const Context& context);

// Fails for a map, or a value in one, that has the form of typed JSON but was read as plain JSON.
// `what` names the option or item, and `text` is what was read.
absl::Status CheckNotTyped(const Context& context, std::string_view what, const Value& value,
                           std::string_view text);
absl::Status CheckNotTyped(const Context& context, std::string_view what, const Item& item,
                           std::string_view text);
bool Passes(const absl::Status& check);  // Otherwise it prints the error.

// Before a write: refuses a value of the table's TTL attribute with which the item would never
// expire, and warns of one that has passed.
Exit CheckExpiry(Context& context, const std::string& table, const Item& item);
Exit CheckExpiry(Context& context, const std::string& table, const Update& update);

// Says why the item keeps its string at one of the paths, or returns "". --set has given them
// numbers that lose their spelling, as in version=1.10.
std::string WhyStringStays(const std::vector<Path>& respelled, const Item& item);

// Reads a few items. Returns the attribute with its type, if it is not `wanted` in any that has it.
// Otherwise "".
std::string OtherTypeOf(Context& context, const std::string& table, const api::Path& path,
                        model::Type wanted);

}  // namespace fastpath::client::cli
