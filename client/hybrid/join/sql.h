// The SQL by which a plan finds items after a change, and reads their rows.
//
// Values are quoted for a server with standard_conforming_strings and UTF-8.
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/hybrid/join/plan.h"

namespace fastpath::hybrid {

std::string SqlName(std::string_view name);   // "a ""b"""
std::string SqlText(std::string_view text);   // 'it''s'
std::string SqlTable(const Relation& table);  // "public"."orders"

// Goes before a statement that runs a mapping's query. The zone lasts until the transaction ends.
// An empty zone gives an empty text.
std::string InZone(const std::string& zone);

// Returns the SQL for a text. It is called in the order of the texts.
using SqlValue = absl::FunctionRef<std::string(std::string_view)>;

// One text for each column of a key, or for each link of a table.
using Texts = std::vector<std::string>;

// Selects the keys of the root's rows that join changed rows of another table, each key once.
// `links`: the joining values of at least one changed row.
std::string SqlOfRoots(const JoinPlan& plan, size_t table, const std::vector<Texts>& links,
                       SqlValue value = SqlText);

// Selects the query's rows for these rows of the root. Requires at least one key.
std::string SqlOfResult(const JoinPlan& plan, const std::vector<Texts>& keys,
                        SqlValue value = SqlText);

}  // namespace fastpath::hybrid
