// Reads all rows of a table page by page, so that another connection can go on after any row. A
// page is one statement. Rows come in the order of the table's key. A table without a key is read
// in the order of its blocks: unless all pages share a snapshot, a row that an UPDATE moves may be
// missed or come twice.
//
// Threads: as the connection's. Ownership: all arguments outlive it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/verify/rows.h"

namespace fastpath::hybrid {

// Chooses keys by their hash: `part` of them, and different ones for each `seed`.
struct Sample {
  double part = 1;
  uint64_t seed = 0;
};

class TablePages {
 public:
  static constexpr size_t kPageRows = 5000;

  // `last`: from an earlier reader of the table. Empty: begins at the first row.
  TablePages(Postgres& postgres, const SourceTable& table, const RowReader& reader,
             std::vector<std::string> last, Sample sample = {}, size_t page_rows = kPageRows)
      : postgres_(postgres),
        table_(table),
        reader_(reader),
        sample_(sample),
        page_rows_(page_rows),
        last_(std::move(last)) {}

  // Returns a row of RowReader::Select. Nothing: the page has ended, and the connection is free.
  absl::StatusOr<std::optional<Rows>> Next();
  bool in_page() const { return in_page_; }
  bool done() const { return done_; }
  // The key of the latest row; without a key, its ctid and tableoid.
  const std::vector<std::string>& last() const { return last_; }

 private:
  bool by_blocks() const { return table_.key.empty() && table_.relation.query.empty(); }
  absl::Status BeginPage();
  void EndPage();

  Postgres& postgres_;
  const SourceTable& table_;
  const RowReader& reader_;
  const Sample sample_;
  const size_t page_rows_;
  std::vector<std::string> last_;
  std::optional<uint64_t> blocks_;  // Of a table without a key.
  uint64_t end_block_ = 0;          // The page has only rows before it.
  size_t read_ = 0;                 // Rows of the page so far.
  bool in_page_ = false;
  bool done_ = false;
};

}  // namespace fastpath::hybrid
