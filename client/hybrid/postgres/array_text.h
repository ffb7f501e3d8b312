// Arrays as PostgreSQL prints them: {1,2,NULL}, {{"a b","c"},{"d",e}}, [0:1]={7,8}.
//
// Thread-safe: no state.
#pragma once

#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "partition/model/value.h"

namespace fastpath::hybrid {

// A list of what `read` makes of each element's text, NULL for NULL; with several dimensions a list
// of lists. The bounds that an array may have do not matter. InvalidArgument: no such text; else
// the first error of `read`.
absl::StatusOr<model::Value> ParseArray(
    std::string_view text, char delimiter,
    absl::FunctionRef<absl::StatusOr<model::Value>(std::string_view)> read);

}  // namespace fastpath::hybrid
