// `fastpath-pair verify`: compares a mapping's rows with its items while both change, and can
// repair the items. It reads the table to find missing and different items, and the items to find
// those whose rows are gone. judge.h decides which differences are real.
//
// Memory is bounded: a hundred rows and items at a time, and a thousand keys to be judged.
//
// Threads: one. Ownership: client and records outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/records.h"
#include "client/hybrid/verify/items.h"
#include "client/hybrid/verify/judge.h"
#include "client/hybrid/verify/report.h"
#include "client/hybrid/verify/rows.h"

namespace fastpath::hybrid {

struct VerifyOptions {
  PostgresOptions postgres;
  Sample sample;
  bool repair = false;
  uint64_t rows_per_second = 0;  // 0: no limit.
};

class Verifier {
 public:
  Verifier(VerifyOptions options, client::Client& client, Records& records)
      : options_(std::move(options)), client_(client), records_(records) {}

  // Adds its results to `totals`, and sets `through` if it is 0. Saves the result in the mapping's
  // record if it compared all rows.
  //   FailedPrecondition  the mapping cannot be verified now; says why
  //   Unavailable         PostgreSQL, Fastpath or the pair does not answer: try again
  absl::Status Run(const Mapping& mapping, VerifyReport& report, VerifyTotals& totals);

  using Tell = absl::FunctionRef<void(const Finding&)>;
  // Compares only these keys, each an item with the key's attributes. `totals.rows` counts those
  // that a row can have.
  absl::Status RunKeys(const Mapping& mapping, const std::vector<client::Item>& keys, Tell tell,
                       VerifyTotals& totals);
  // The same while Fastpath leads, and write-behind feeds the rows.
  absl::Status RunKeysBehind(Mapping mapping, const std::vector<client::Item>& keys, Tell tell,
                             VerifyTotals& totals);
  // Compares everything while neither store changes. It needs no daemon, and also reports items
  // that the mapping never wrote.
  absl::Status RunAtRest(const Mapping& mapping, Tell tell, VerifyTotals& totals);

 private:
  using Clock = std::chrono::steady_clock;
  // The state of one run.
  struct Work {
    Postgres rows;
    Postgres looks;  // For other queries while `rows` returns rows.
    SourceTable table;
    BindingPtr binding;
    const RowReader* reader = nullptr;
    VerifyJudge* judge = nullptr;
    ItemOrigin* origin = nullptr;
    std::vector<RowKey> suspects;
    uint64_t seen = 0;  // Rows and items.
    Clock::time_point begun = Clock::now();
    const Tell* at_rest = nullptr;  // If set, it gets every difference at once.
  };

  // Connects, binds the mapping, and calls `compare`.
  absl::Status WithWork(const Mapping& mapping, Tell tell, VerifyTotals& totals,
                        absl::FunctionRef<absl::Status(Work&)> compare);
  absl::Status CompareRows(Work& work, VerifyTotals& totals);
  absl::Status ComparePiece(Work& work, std::vector<FoundRow> rows);
  absl::Status CompareItems(Work& work);
  // Adds those of the keys to the suspects that have an item, but no row now.
  absl::Status AddWithoutRow(Work& work, std::vector<RowKey> keys);
  // Saves the result for the metrics. A sample without differences does not clear earlier ones.
  absl::Status Note(const Mapping& mapping, const MappingRecord& copy, uint64_t differences,
                    bool drifted);
  // Judges the suspects if there are at least `many`.
  absl::Status SettleSome(Work& work, size_t many);
  absl::Status Throttle(const Work& work) const;

  const VerifyOptions options_;
  client::Client& client_;
  Records& records_;
};

}  // namespace fastpath::hybrid
