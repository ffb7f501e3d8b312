// `fastpath-pair verify`: compares a mapping's rows with its items while both change, and can
// repair the items. It reads the table to find missing and different items, and the items to find
// those whose rows are gone. judge.h decides which differences are real.
//
// Memory is bounded: a hundred rows and items at a time, and a thousand keys to be judged.
//
// It gives way to sessions that wait for it (projector/give_way.h). After that, and after a change
// of the tables (view.h), it binds the mapping again and goes on where it was.
//
// Threads: one. Ownership: client and records outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/give_way.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/verify/judge.h"
#include "client/hybrid/verify/pages.h"
#include "client/hybrid/verify/report.h"

namespace fastpath::hybrid {

struct VerifyOptions {
  PostgresOptions postgres;
  Sample sample;
  bool repair = false;
  uint64_t rows_per_second = 0;  // 0: no limit.
  bool remove_unknown = false;   // As VerifyJudgeOptions::removes_unknown.
};

// Binds the mapping to the rows that ReadSource has described.
absl::StatusOr<BindingPtr> BindTable(Postgres& postgres, client::Client& client,
                                     const Mapping& mapping, const SourceTable& table);
client::ScanOptions ScanOfSample(const Sample& sample, size_t page_items);

// How far a comparison has come. It reads the rows first, and then the items.
struct VerifyPlace {
  std::string order;              // Names the order of the rows. With another one it begins anew.
  std::vector<std::string> last;  // As TablePages::last.
  bool rows_done = false;
  std::optional<client::Key> last_item;
  bool done = false;
  uint64_t rows = 0;  // Read so far.
};

struct VerifyCost {
  // The time of reads that PostgreSQL answered slowly, for example without an index.
  std::chrono::steady_clock::duration slow{};
  // The time of its pauses. For all other time it has used a store, or waited for one.
  std::chrono::steady_clock::duration paused{};
  uint64_t seen = 0;        // Rows and items.
  uint64_t table_rows = 0;  // PostgreSQL's estimate.
};

// A part of a comparison, for a caller that takes turns between mappings.
struct VerifyTurn {
  MappingRecord copy;  // The turn fails if another copy has begun.
  VerifyPlace place;   // After a turn without an error, everything before it is judged.
  bool repair = false;
  std::chrono::milliseconds length{};  // After this time it begins no other page.
  VerifyCost cost = {};                // A result, also after an error.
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
  // Goes on from `turn.place`, and saves nothing. The connections stay open for the next turn.
  absl::Status RunTurn(const Mapping& mapping, VerifyTurn& turn, Tell tell);
  void Disconnect() { links_.reset(); }

 private:
  using Clock = std::chrono::steady_clock;
  struct Links {
    Links(const PostgresOptions& options, Postgres for_rows, Postgres for_looks)
        : rows(std::move(for_rows)),
          looks(std::move(for_looks)),
          rows_way(options, rows),
          looks_way(options, looks) {}

    Postgres rows;
    Postgres looks;  // For other queries while `rows` returns rows.
    const GiveWay rows_way;
    const GiveWay looks_way;
  };
  struct Pass;  // The state of one call.
  struct Work;  // The state of one attempt, with one binding.
  using Comparison = absl::FunctionRef<absl::Status(Work&)>;

  // Calls `compare`, and calls it again each time that it gave way or the tables changed.
  absl::Status Persist(Pass& pass, Comparison compare);
  absl::Status Attempt(Pass& pass, Comparison compare, bool& again);
  absl::Status Connect();
  absl::Status CompareAll(Work& work);
  absl::Status CompareRows(Work& work);
  absl::Status ComparePiece(Work& work, std::vector<FoundRow> rows);
  absl::Status CompareItems(Work& work);
  // Adds those of the items' keys to the suspects that have no row now, or several.
  absl::Status AddWithoutRow(Work& work, std::vector<RowKey> keys);
  // Makes suspects of those items without a row that belong to the mapping.
  absl::Status AddOwn(Work& work, std::vector<RowKey> keys);
  absl::Status TellAtRest(Work& work, const std::vector<Finding>& findings);
  // Saves the result for the metrics. A sample without differences does not clear earlier ones.
  absl::Status Note(const Mapping& mapping, const MappingRecord& copy, uint64_t differences,
                    bool drifted);
  // Judges the suspects if there are at least `many`.
  absl::Status SettleSome(Work& work, size_t many);
  // The size of a page: at most `limit`, and what the rate allows in a second.
  size_t PageSize(size_t limit) const;
  // Judges the suspects if there are many, and waits until the rate allows these rows or items.
  // A turn does not wait `in_page`, since PostgreSQL would work on while the turn counts a pause.
  absl::Status EndPiece(Work& work, size_t rows, bool in_page = false);

  const VerifyOptions options_;
  client::Client& client_;
  Records& records_;
  std::unique_ptr<Links> links_;
};

}  // namespace fastpath::hybrid
