// Guesses from a column's name and type whether it holds a secret.
//
// Thread-safe: no state.
#pragma once

#include <string>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/types.h"

namespace fastpath::hybrid {

// The items of running mappings depend on it, so rows/choices.h must refuse what a new name
// changes.
bool LooksSecret(const Column& column, const TypeTable& types);
bool IsNamedLikeSecret(const std::string& name);  // Its type may still show that it is none.
// A wider guess, only for new files: it also knows card numbers and login codes.
bool NewFileLeavesOut(const Column& column, const TypeTable& types);
// For a mapping without `attributes`.
bool IsLeftAsSecret(const Mapping& mapping, const Column& column, const TypeTable& types);
// Whether an output has whole rows of the table, as to_jsonb(u) does. No column can stay out of it.
bool EmbedsRowsOf(const Query& query, const std::string& schema, const std::string& table);

}  // namespace fastpath::hybrid
