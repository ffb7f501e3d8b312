// A daemon from before row ids could be killed while it kept a deleted row's draft NAME in the
// attribute fastpath_held_NAME of the next row's item. This moves such drafts to the list of ended
// ones (write_behind/ended_table.h).
//
// Threads: any; the call blocks. Memory: one page of a scan.
#pragma once

#include <stop_token>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

// Scans the mapping's table. It can be repeated.
absl::Status ListParkedDrafts(client::Client& client, const PostgresOptions& postgres,
                              const Mapping& mapping, const std::stop_token& stop);

}  // namespace fastpath::hybrid
