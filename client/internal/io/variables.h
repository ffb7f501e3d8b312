// Empty variables of the environment. One that a script has failed to fill must not select another
// cluster, another key, or no TLS. Not thread-safe beside changes of the environment.
#pragma once

#include "absl/status/status.h"
#include "client/options.h"

namespace fastpath::client::internal {

// InvalidArgument: a variable is empty, and `options` lack the setting that it stands for.
absl::Status RefuseEmptyVariables(const Options& options);

// For a node, whose own clients get their settings from its configuration.
void UnsetEmptyVariables();

}  // namespace fastpath::client::internal
