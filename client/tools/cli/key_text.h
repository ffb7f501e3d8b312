// Keys and their values, as people type them. Text is read as JSON if that gives the key's type.
// Otherwise it is the string or number itself, so `u1`, `42` and `null` need no quotes where the
// key is a string. Text that begins with a quote or a bracket is always JSON.
//
// A function that fails has printed why.
#pragma once

#include <optional>
#include <string>

#include "client/tools/cli/context.h"
#include "partition/model/key_schema.h"

namespace fastpath::client::cli {

// Whether a bare value is refused in a table that has a sort key.
enum class SortKeyIs { kNeeded, kOptional };

// A value for these attributes of a key. With several it is a list, and with none it is any JSON.
// Errors begin with `what`.
std::optional<Value> ParseKeyValue(const Context& context, const std::string& what,
                                   const std::string& text,
                                   const model::KeyAttributeList& attributes);

// {"id":"a","n":1}; or in plain JSON "a" or ["a",1] for partition and sort key.
std::optional<Key> ParseJsonKey(Context& context, const std::string& table, const std::string& text,
                                Exit& exit);
// The same, or the bare value of the partition key.
std::optional<Key> ParseKey(Context& context, const std::string& table, const std::string& text,
                            Exit& exit, SortKeyIs sort_key = SortKeyIs::kNeeded);
// The same, also from "@FILE", or from standard input for "-".
std::optional<Key> ReadKey(Context& context, const std::string& table, const std::string& argument,
                           Exit& exit, SortKeyIs sort_key = SortKeyIs::kNeeded);

// Whether the text is read as JSON, whatever the key's type.
bool IsQuotedOrBracketed(const std::string& text);

// A key as JSON in quotes, which can be pasted into a shell as one argument.
std::string KeyForShell(const Item& key, Dialect dialect);

}  // namespace fastpath::client::cli
