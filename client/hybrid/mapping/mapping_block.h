// Reads one [[mapping]] of the mapping file, for pair_config.cc. Thread-safe: no state.
#pragma once

#include "absl/status/statusor.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/mapping/toml_file.h"

namespace fastpath::hybrid {

// InvalidArgument says what is wrong, and where.
absl::StatusOr<Mapping> ReadMappingBlock(const TomlFile& file, const toml::table& block);

}  // namespace fastpath::hybrid
