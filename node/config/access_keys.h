// Reads the access keys of a node's configuration. Thread-safe: no state.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "partition/auth/key_file.h"

namespace fastpath::node {

using auth::AccessKeys;
using auth::AddAccessKey;
using auth::ParseAccessKeys;

// Reads and parses a key file. Refuses a file that is open to anyone but its owner, except
// that its group may read a file which this process cannot write, such as a secret of Kubernetes.
absl::Status ReadAccessKeys(const std::string& file, AccessKeys& keys);

}  // namespace fastpath::node
