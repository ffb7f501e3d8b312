// The rows that a table of Fastpath owes to PostgreSQL, across all groups: which changes are owed,
// how many rows there are, and waiting until they are written.
//
// Threads: any; calls block.
#pragma once

#include <chrono>
#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/rows/entity_table.h"

namespace fastpath::hybrid {

// For Client::SetWriteBehind. The daemon writes whole rows while the table has those of Led::kRows.
// Before a change between the two, stop the table's writers and drain it.
api::WriteBehind WriteBehindOf(const BoundMapping& mapping, Led led);

struct Backlog {
  uint64_t waiting = 0;
  uint64_t aside = 0;
  uint64_t bytes = 0;
  double fullest = 0;  // The part of its limit that the fullest group uses. At 1 it refuses drafts.

  void Add(const client::OwedPage& group);
};

// The tables of these mappings that are or were written behind.
absl::StatusOr<std::vector<api::Table>> TablesThatMayOwe(client::Client& client,
                                                         const std::vector<Mapping>& mappings);

// Calls `visit` with each page of the chosen rows, until it returns an error.
absl::StatusOr<Backlog> ReadBacklog(
    client::Client& client, const std::string& table, api::ReadOwedRequest::Rows rows,
    absl::FunctionRef<absl::Status(uint32_t group, const client::OwedPage&)> visit);
absl::StatusOr<Backlog> CountBacklog(client::Client& client, const std::string& table);

// The name of a table's last error of write-behind among the daemon's notices. No mapping has it.
inline std::string WriteBehindTopic(const std::string& table) { return "write_behind:" + table; }

// Earlier releases stored PostgreSQL's message, which may quote the whole row. The first function
// leaves it out, and the second removes it from Fastpath. `limit` is for each page's receipts.
std::string ShownReason(const client::OwedRow& row);
absl::Status RewriteOldReasons(client::Client& client, const std::string& table,
                               std::chrono::milliseconds limit, const std::stop_token& stop);

struct RefusedRow {
  client::Key key;
  std::string reason;
};
// Counts like CountBacklog, and adds up to `limit` of the rows that are set aside to `rows`. It may
// miss some of them among very many waiting rows.
absl::StatusOr<Backlog> SampleRefused(client::Client& client, const std::string& table,
                                      size_t limit, std::vector<RefusedRow>& rows);

// Waits until the daemon has written or set aside every change that was acknowledged before the
// call. PostgreSQL has them all only if the result's `aside` is 0. Writes may go on meanwhile.
// DeadlineExceeded says how many rows are left; Cancelled: a stop was requested.
absl::StatusOr<Backlog> DrainBacklog(client::Client& client, const std::string& table,
                                     std::chrono::milliseconds limit,
                                     const std::stop_token& stop = {});

}  // namespace fastpath::hybrid
