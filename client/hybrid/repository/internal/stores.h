// The two stores and the caches, which all entities of a repository share.
//
// Threads: any.
#pragma once

#include <atomic>
#include <utility>

#include "client/hybrid/repository/cache.h"
#include "client/hybrid/repository/repository.h"

namespace fastpath::hybrid::repository {

inline constexpr size_t kOwnWritesLimitBytes = 16u << 20;
inline constexpr int64_t kRoundTripSamples = 32;

struct Stores {
  const PairConfig config;
  const RepositoryOptions options;
  const PostgresOptions postgres;
  client::Client fastpath;
  // Streams always wait for an answer. On a client of their own, they leave `fastpath` idle, so
  // that a lone caller does its own I/O. Absent: they use `fastpath` too.
  std::optional<client::Client> streams;
  Pool application_pool{postgres, options.connections};
  Pool::Own pool{application_pool};

  Cache entities{options.entity_cache_bytes};
  Cache queries{options.query_cache_bytes};
  Cache own_writes{kOwnWritesLimitBytes};  // Tokens of rows that were just written or seen.

  Metrics metrics{options.observer};
  Metrics::Series& item_gets = metrics.Calls(Store::kFastpath, "get");
  Metrics::Series& owed_gets = metrics.Calls(Store::kFastpath, "get_owed");
  Metrics::Series& item_queries = metrics.Calls(Store::kFastpath, "query");
  Metrics::Series& item_writes = metrics.Calls(Store::kFastpath, "write");
  Metrics::Series& refills = metrics.Calls(Store::kFastpath, "refill");
  Metrics::Series& row_gets = metrics.Calls(Store::kPostgres, "get");
  Metrics::Series& row_writes = metrics.Calls(Store::kPostgres, "write");
  Metrics::Series& commits = metrics.Calls(Store::kPostgres, "commit");
  Metrics::Series& settlements = metrics.Calls(Store::kPostgres, "settle");

  std::atomic<bool> read_only{false};
  std::atomic<bool> fastpath_silent{false};  // The last read of an item got no answer.
  std::atomic<int64_t> round_trip_us{0};     // A moving average over the reads of items.
  std::atomic<int64_t> query_us{0};          // The same over queries.
  std::atomic<int64_t> pair_delay_us{0};  // From a commit to its item, as the daemon last told it.
  std::atomic<Instant> hot_rows_from{Instant()};  // Reads of hot rows pause after one has failed.

  Instant Now() const { return options.clock ? options.clock() : SteadyNow(); }

  // Of two calls at the same time, one may be lost. That does not harm an average.
  void NoteTime(std::atomic<int64_t>& average_us, Instant begun) const {
    const int64_t took_us = std::chrono::ceil<std::chrono::microseconds>(Now() - begun).count();
    const int64_t mean_us = average_us.load(std::memory_order_relaxed);
    average_us.store(mean_us == 0 ? took_us : mean_us + (took_us - mean_us) / kRoundTripSamples,
                     std::memory_order_relaxed);
  }
};

// Runs a call to Fastpath, and records it. `error_of`: ErrorOfRead or ErrorOfWrite.
template <class T>
Expected<T> Await(Metrics::Series& series, Error (*error_of)(const client::Failure&),
                  client::Operation<T> operation) {
  const Instant begun = SteadyNow();
  client::Result<T> result = std::move(operation).Wait();
  Expected<T> outcome = result.ok() ? Expected<T>(std::move(*result)) : error_of(result.failure());
  series.Record(begun, outcome);
  return outcome;
}

// Runs a call to PostgreSQL, and records it.
inline Expected<std::vector<Rows>> Await(
    Metrics::Series& series, absl::FunctionRef<absl::StatusOr<std::vector<Rows>>()> call) {
  const Instant begun = SteadyNow();
  absl::StatusOr<std::vector<Rows>> rows = call();
  auto outcome = rows.ok() ? Expected(*std::move(rows)) : ErrorOf(rows.status());
  series.Record(begun, outcome);
  return outcome;
}

// The name is taken as it is, also if it has a dot.
inline client::Path PathOf(const std::string& attribute) { return {client::Path::Step(attribute)}; }

using Done = Expected<client::Nothing>;

}  // namespace fastpath::hybrid::repository
