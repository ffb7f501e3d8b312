// Runs the queries of mappings as prepared statements. A change usually reaches only a few items,
// and planning a join costs PostgreSQL several times more than running it for these.
//
// Threads: one at a time. Every call must pass the same connection, outside of a transaction.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/hybrid/projector/query_rows.h"

namespace fastpath::hybrid {

class PreparedQueries {
 public:
  // Has the effect of query.Read. It calls that for many keys, and if PostgreSQL refuses the
  // prepared statement.
  absl::Status Read(const QueryRows& query, Postgres& postgres, const std::vector<Texts>& keys);

  // Counts changed rows. A plan may suit only the size that its tables had, so plans are made anew
  // after some changes.
  void NoteChanges(size_t count) { changes_ += count; }

 private:
  absl::StatusOr<Rows> Execute(const QueryRows& query, Postgres& postgres, std::vector<Texts> keys);

  std::map<std::string, std::string> names_;  // By the statement's text.
  size_t changes_ = 0;                        // Since names_ was emptied.
  bool refused_ = false;                      // A statement may be outdated.
};

}  // namespace fastpath::hybrid
