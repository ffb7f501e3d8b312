// Guesses from a column's name and type whether it holds a secret.
//
// Thread-safe: no state.
#pragma once

#include <string>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/change.h"
#include "client/hybrid/postgres/types.h"

namespace fastpath::hybrid {

// Never-change: the items of mappings with `leave_secrets` depend on it.
bool LooksSecret(const Column& column, const TypeTable& types);
bool IsNamedLikeSecret(const std::string& name);  // Its type may still show that it is none.
// For a mapping without `attributes`.
bool IsLeftAsSecret(const Mapping& mapping, const Column& column, const TypeTable& types);

}  // namespace fastpath::hybrid
