// Compares a table's items with the rows of its SQL copy, while both change. A key that differs is
// only a suspect. It counts as a difference if its item stays the same through several waits for
// the copy, and its row still differs.
//
// Threads: the connection's; it blocks. Memory: a page of items, and a thousand suspects.
#pragma once

#include <cstddef>
#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/postgres/postgres.h"

namespace fastpath::hybrid {

inline constexpr size_t kSqlDifferencesLimit = 1000;  // The comparison ends after so many.

struct SqlComparisonOptions {
  uint32_t segment = 0;  // It compares one of `segments` parts of the keys.
  uint32_t segments = 1;
  uint64_t rows_per_second = 0;  // 0: no limit.
  std::stop_token stop = {};
};

struct SqlComparison {
  uint64_t items = 0;
  uint64_t unsettled = 0;  // These kept changing, so they could not be compared.
  std::vector<client::Key> differing = {};
};

// It needs a running daemon, and waits for a copy that is under way.
absl::StatusOr<SqlComparison> CompareSqlCopy(Postgres& postgres, client::Client& client,
                                             const std::string& table,
                                             const SqlComparisonOptions& options);

}  // namespace fastpath::hybrid
