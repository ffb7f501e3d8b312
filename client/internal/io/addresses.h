// Reads and checks the addresses in a client's options. Thread-safe: no state.
#pragma once

#include "absl/status/status.h"
#include "client/options.h"

namespace fastpath::client::internal {

// Cuts the lists in `endpoints`, and fills empty `addresses` from the environment. InvalidArgument
// names the entry that is wrong.
absl::Status CompleteAddresses(Options& options);

}  // namespace fastpath::client::internal
