// Changes a table of Fastpath, but only if the reason for the change still holds. A process that
// was suspended cannot undo what others have decided meanwhile.
//
// Threads: any; blocks.
#pragma once

#include <chrono>
#include <functional>

#include "absl/status/status.h"
#include "client/client.h"
#include "partition/api.pb.h"

namespace fastpath::hybrid {

inline constexpr std::chrono::seconds kTableChangeLimit{60};  // Until every group knows.

// Returns an error if the table, as it is now, must not be changed.
using MayChange = std::function<absl::Status(const api::Table&)>;

// The change applies only to the revision of the table that `may` has seen. Waits for other changes
// under way, and until every group has this one. NotFound: there is no such table.
absl::Status ChangeTable(client::Client& client, api::UpdateTableRequest change,
                         const MayChange& may, std::chrono::milliseconds limit = kTableChangeLimit);

}  // namespace fastpath::hybrid
