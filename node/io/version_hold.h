// The file HOLD_VERSION in a data folder keeps the node at an older command version, so that an
// upgrade can be undone (cluster/manual/operate/UPGRADING.md). The older program ignores a file,
// but would refuse a key of the configuration.
//
// Threads: blocks in the caller's.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"

namespace fastpath::node {

// 0: there is no such file. A file that names no version is an error, since an upgrade is final.
// So is a version that this program cannot keep, unless the store has passed it. It writes nothing.
absl::StatusOr<uint32_t> ReadHeldVersion(const std::string& data);
// The file is durable afterwards. A crash leaves all of it or nothing.
absl::Status WriteHeldVersion(const std::string& data, uint32_t version);

// The highest command version of the groups in a store that is not open. 0: it has none, or
// cannot be opened for another reason than damage.
absl::StatusOr<uint32_t> VersionOfStore(const std::string& data);

}  // namespace fastpath::node
