// Warnings of input that is valid, but most likely means something else than its writer thinks.
// Scripts may rely on such input, so the command still runs, and its output and exit code stay.
// For the main thread.
#pragma once

#include <CLI/CLI.hpp>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/context.h"
#include "client/cli/where.h"

namespace fastpath::client::cli {

// Looks at the names, paths and tags in all options of the parsed command line.
void WarnOfOptions(const CLI::App& app);

// For a map, or a value in one, that has the form of typed JSON but was read as plain JSON. `what`
// names the option or item. Returns whether it warned.
bool WarnIfTyped(const Context& context, std::string_view what, const Value& value);
bool WarnIfTyped(const Context& context, std::string_view what, const Item& item);

// For a value of the table's TTL attribute that has passed, or that never expires.
void WarnOfExpiry(Context& context, const std::string& table, const Item& item);
void WarnOfExpiry(Context& context, const std::string& table, const Update& update);

// Reads a few items, and warns if the attribute has another type than `wanted` in all that have it.
void WarnOfOtherType(Context& context, const std::string& table, const api::Path& path,
                     model::Type wanted, std::string_view advice);
// After a search that found nothing: does so for values like 5 and "5" in the filter.
void WarnOfComparedTypes(Context& context, const std::string& table, const api::Condition& filter);

}  // namespace fastpath::client::cli
