// Runs an application's read-only SQL, and caches the results. A result is dropped when a table
// that it read changes, or when it is too old. The manual is cluster/manual/postgresql/REPORTS.md.
//
//   Reports reports(repository);
//   auto report = reports.Run({"SELECT count(*) FROM orders WHERE state = $1", {"open"}});
//   if (report.ok()) ... report->result->rows.text(0, 0) ...
//
// Threads: any; calls block. Ownership: the repository outlives this, and is not moved.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "client/fork.h"
#include "client/hybrid/reports/change_watch.h"
#include "client/hybrid/reports/run.h"
#include "client/hybrid/repository/cache.h"
#include "client/hybrid/repository/repository.h"

namespace fastpath::hybrid {

struct ReplicaOptions {
  std::string url = {};  // libpq's address of a physical standby. Empty: there is none.
  std::string password_file = {};
  size_t connections = 4;
  // How long a report waits for the replica to replay all commits from before the call.
  std::chrono::milliseconds wait{500};
  bool or_primary = true;  // If the replica lags or is down. False: the call fails, kUnavailable.
};

struct ReportsOptions {
  // "host:port" of the pair's daemons. Empty: `[http] listen` of the pair's file.
  std::vector<std::string> daemons = {};
  ReplicaOptions replica = {};
  size_t cache_bytes = 128u << 20;  // A result of more than a sixteenth of this is not kept.
  size_t rows_limit = 100'000;      // A report with more rows fails with kInvalid.
};

struct ReportOptions {
  std::chrono::milliseconds max_age = std::chrono::minutes(1);  // 0: no cached result is used.
  WriteToken after = {};  // The result has this write, unless that only saved drafts.
  std::chrono::milliseconds deadline = std::chrono::seconds(30);
};

struct Report {
  std::shared_ptr<const ReportResult> result;
  Store store = Store::kCache;       // Or kPostgres, if this call ran the SQL.
  std::chrono::milliseconds age{0};  // From the start of the SQL to the start of this call.
};

class Reports {
 public:
  // The greatest age of a result while changes of its tables could go unnoticed.
  static constexpr std::chrono::seconds kUnwatchedAge{1};

  explicit Reports(Repository& repository, ReportsOptions options = {});

  // Concurrent calls with the same query share one run.
  Expected<Report> Run(const ReportQuery& query, const ReportOptions& options = {});

 private:
  Expected<ReportResult> Ask(const ReportQuery& query, Lsn after, Instant until);

  const client::internal::ProcessMark process_;
  Repository& repository_;
  const ReportsOptions options_;
  const std::unique_ptr<Pool> replica_;  // May be null.
  ChangeWatch changes_;
  Cache cache_;
  Metrics::Series& hits_;
  Metrics::Series& misses_;
  Metrics::Series& primary_calls_;
  Metrics::Series& replica_calls_;
};

}  // namespace fastpath::hybrid
