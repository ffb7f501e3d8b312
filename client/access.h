// Access keys on the client's side (cluster/KEYS.md). Neither function needs a cluster, and no
// error contains a secret. Thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "client/options.h"
#include "partition/api.pb.h"

namespace fastpath::client {

// The key that a client with these options would use now, as a line; empty if there is none.
absl::StatusOr<std::string> AccessKeyOf(const Options& options);

// Derives temporary credentials from a key. Both are lines as for Options::access_key. They end at
// `limits.expires`, or earlier with the key or its secret.
absl::StatusOr<std::string> TemporaryKey(std::string_view access_key, const api::Temporary& limits);

}  // namespace fastpath::client
