// Parses the JSON of json and jsonb columns into values: M, L, S, N, BOOL, NULL. Numbers keep all
// their digits, which a double would not.
//
// PostgreSQL has checked this text already. For text that people type, client/formats/json.h
// explains mistakes. Thread-safe: no state.
#pragma once

#include <string_view>

#include "absl/status/statusor.h"
#include "partition/model/value.h"

namespace fastpath::hybrid {

// If an object has a name twice, the last one counts, as in PostgreSQL's json functions.
// InvalidArgument: not JSON, a number out of Fastpath's range, or nested deeper than an item
// allows.
absl::StatusOr<model::Value> ParseJson(std::string_view text);

}  // namespace fastpath::hybrid
