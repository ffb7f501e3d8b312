// Formats a result as text, as JSON, or as rows of a markdown table.
#pragma once

#include <string>

#include "bench/generator/load.h"

namespace fastpath::bench {

std::string AsText(const LoadOptions& load, const LoadResult& result);
std::string AsJson(const LoadOptions& load, const LoadResult& result);  // One line.
// One row for writes and one for reads, under the given label. Omits a row without operations.
std::string AsRows(const LoadOptions& load, const LoadResult& result, const char* reads);

}  // namespace fastpath::bench
