// An operator's actions on the SQL copy. They work beside running daemons.
//
// Threads: the connection's; the calls block.
#pragma once

#include <stop_token>
#include <string>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// Makes the daemons copy the table again; its view fails meanwhile. With `adopt`, copies from
// another cluster are all replaced by those of the client's.
absl::Status RestartSqlCopy(Postgres& postgres, client::Client& client, const std::string& table,
                            bool adopt);

// Waits until the table's view shows every write that was acknowledged before the call. It fails if
// the copy has failed, or no daemon works on it.
absl::Status AwaitSqlCopy(Postgres& postgres, const std::string& table,
                          const std::stop_token& stop);

// Drops the view and the rows, unless something depends on them, and closes the table's journal.
// Returns what it has done, as lines for people.
absl::StatusOr<std::string> DropSqlCopy(Postgres& postgres, client::Client& client,
                                        const std::string& table);

}  // namespace fastpath::hybrid
