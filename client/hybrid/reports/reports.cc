#include "client/hybrid/reports/reports.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

struct KeptReport {
  ReportResult result;
  std::string stream;  // The daemon's, before the SQL began. Empty: unknown.
};

// The cache hashes this key and then compares it whole, so a collision cannot show one role the
// rows of another. The database needs no part in it: each has its own cache.
std::string CacheKeyOf(const ReportQuery& query) {
  std::string key;
  const auto add = [&](const std::string& part) { absl::StrAppend(&key, part.size(), ":", part); };
  add(query.role);
  add(query.search_path);
  add(query.sql);
  for (const std::optional<std::string>& parameter : query.parameters) {
    parameter ? add(*parameter) : key.push_back('N');
  }
  return key;
}

size_t MemoryOfRows(const Rows& rows) {
  constexpr size_t kResultBytes = 4096;  // libpq allocates in blocks.
  constexpr size_t kValueBytes = 24;
  size_t bytes = kResultBytes;
  for (int row = 0; row < rows.size(); ++row) {
    bytes += sizeof(void*);
    for (int i = 0; i < rows.columns(); ++i) bytes += kValueBytes + rows.text(row, i).size();
  }
  return bytes;
}

bool IsCurrent(const KeptReport& kept, std::chrono::milliseconds age, const LastCommits* changes) {
  const ReportBasis& basis = kept.result.basis;
  if (basis.watched.empty()) return true;
  const bool young = age < Reports::kUnwatchedAge;
  if (changes == nullptr) return young;
  if (changes->stream != kept.stream || (basis.had_writers && !young)) return false;
  return std::none_of(basis.watched.begin(), basis.watched.end(), [&](uint32_t table) {
    const auto found = changes->tables.find(table);
    return found != changes->tables.end() && found->second >= basis.position;
  });
}

std::unique_ptr<Pool> ReplicaPool(const ReplicaOptions& replica) {
  if (replica.url.empty()) return nullptr;
  return std::make_unique<Pool>(
      PostgresOptions{.url = replica.url, .password_file = replica.password_file, .standby = true},
      replica.connections);
}

}  // namespace

Reports::Reports(Repository& repository, ReportsOptions options)
    : repository_(repository),
      options_(std::move(options)),
      replica_(ReplicaPool(options_.replica)),
      changes_(options_.daemons.empty() ? std::vector{repository.config().http.listen}
                                        : options_.daemons),
      cache_(options_.cache_bytes),
      hits_(repository.metrics().Requests(Store::kCache, "report")),
      misses_(repository.metrics().Requests(Store::kPostgres, "report")),
      primary_calls_(repository.metrics().Calls(Store::kPostgres, "report")),
      replica_calls_(repository.metrics().Calls(Store::kPostgres, "report_on_replica")) {}

Expected<Report> Reports::Run(const ReportQuery& query, const ReportOptions& options) {
  if (process_.inherited()) return Error{ErrorClass::kInvalid, client::internal::kUsedAfterFork};
  const Instant begun = SteadyNow();
  const Instant until = begun + options.deadline;
  const Expected<bool> behind = repository_.AwaitWriteBehind(options.after, until);
  if (!behind.ok()) return behind.error();
  const Instant now = repository_.Now();
  const std::shared_ptr<const LastCommits> changes = changes_.Latest(until);
  const auto age_of = [&](const Cached& entry) {
    return std::chrono::floor<std::chrono::milliseconds>(now - std::min(now, entry.read_at));
  };
  const auto accept = [&](const Cached& entry) {
    const auto& kept = *static_cast<const KeptReport*>(entry.value.get());
    if (*behind && entry.read_at < now) return false;
    return age_of(entry) < options.max_age && kept.result.basis.Includes(options.after.position) &&
           IsCurrent(kept, age_of(entry), changes.get());
  };
  bool ran = false;
  const auto fill = [&]() -> Expected<Cached> {
    ran = true;
    const Instant read_at = repository_.Now();
    Expected<ReportResult> result = Ask(query, options.after.position, until);
    if (!result.ok()) return result.error();
    const auto kept = std::make_shared<KeptReport>(
        KeptReport{std::move(*result), changes == nullptr ? "" : changes->stream});
    return Cached{.value = kept, .bytes = MemoryOfRows(kept->result.rows), .read_at = read_at};
  };
  const Expected<Cached> entry = cache_.Get(CacheKeyOf(query), until, accept, fill);
  (ran || !entry.ok() ? misses_ : hits_).Record(begun, entry);
  if (!entry.ok()) return entry.error();
  const auto* const kept = static_cast<const KeptReport*>(entry->value.get());
  return Report{
      {entry->value, &kept->result}, ran ? Store::kPostgres : Store::kCache, age_of(*entry)};
}

Expected<ReportResult> Reports::Ask(const ReportQuery& query, Lsn after, Instant until) {
  const ReportRun run{query, repository_.config().postgres.publication, options_.rows_limit, until};
  if (replica_ != nullptr) {
    const Instant begun = SteadyNow();
    Expected<ReportResult> result =
        run.OnReplica(*replica_, repository_.pool(), after, options_.replica.wait);
    replica_calls_.Record(begun, result);
    if (!result.is(ErrorClass::kUnavailable) || !options_.replica.or_primary) return result;
  }
  const Instant begun = SteadyNow();
  Expected<ReportResult> result = run.OnPrimary(repository_.pool());
  primary_calls_.Record(begun, result);
  return result;
}

}  // namespace fastpath::hybrid
