// Finds keys that are valid, but most likely not meant: a column without its braces, or in the
// placeholder of another language. Pure.
#pragma once

#include <string>
#include <vector>

#include "client/hybrid/mapping/pair_config.h"

namespace fastpath::hybrid {

// Returns what looks wrong, or "". A key with `as` is meant as it is written.
// Only a constant is compared with the source's `columns`.
std::string SlipIn(const KeyRule& rule, const std::vector<std::string>& columns);

}  // namespace fastpath::hybrid
