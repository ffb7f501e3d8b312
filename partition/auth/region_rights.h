// The rules for requests that let items leave their cluster (cluster/manual/operate/KEYS.md
// "Permissions that move items"). Pure and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "partition/api.pb.h"
#include "partition/auth/needs.h"

namespace fastpath::auth {

// The verdict for a caller that may replicate the request's table. Nullopt: that right does not
// cover the request.
std::optional<Verdict> JudgePeer(const api::Request& request, TableFinder find);

// Whether the change sends the table's items to a place with other readers.
bool CopiesItems(const api::Request& request);

// Names the older keys that may make such changes without `read`. It continues a sentence that
// begins with "node 3 ". Empty: there are none. `now` is in wall-clock microseconds.
std::string WarningOfCopyingKeys(const google::protobuf::RepeatedPtrField<api::AccessKey>& keys,
                                 uint64_t now);

}  // namespace fastpath::auth
