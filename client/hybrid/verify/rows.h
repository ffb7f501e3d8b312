// PostgreSQL's side of a comparison: reads rows, and turns them into the right items.
//
// Threads: as the connection's. Ownership: connection and KeyReader outlive these.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/projector/binding.h"
#include "client/hybrid/verify/key.h"

namespace fastpath::hybrid {

struct FoundRow {
  client::Projection item;           // Without a position.
  std::vector<std::string> columns;  // As RowKey's.
  std::string version;               // Every change of the row changes it.
  // False: only the key of `item` counts. No item can hold the row, or several rows share it.
  bool fits = true;
};
using FoundRows = absl::flat_hash_map<std::string, FoundRow>;  // By KeyBytes.

class RowReader {
 public:
  RowReader(BindingPtr binding, const KeyReader& keys)
      : binding_(std::move(binding)), keys_(keys) {}

  const Relation& relation() const { return binding_->relation; }
  const KeyReader& keys() const { return keys_; }

  // The beginning of a query; and a row of its result. Nothing: the row cannot even have a key.
  std::string Select() const;
  absl::StatusOr<std::optional<FoundRow>> Read(const Rows& rows, int row) const;

  // Returns the existing rows of the keys. If PostgreSQL cannot read a key's texts, such as a
  // number that is too large, clears its `columns`, so that it is not asked for again: inside a
  // transaction such an error would make all later queries fail.
  absl::StatusOr<FoundRows> Find(Postgres& postgres, std::vector<RowKey>& keys) const;

 private:
  absl::Status Find(Postgres& postgres, std::span<RowKey> keys, FoundRows& found) const;

  const BindingPtr binding_;
  const KeyReader& keys_;
};

// Chooses keys by their hash: `part` of them, and different ones for each `seed`.
struct Sample {
  double part = 1;
  uint64_t seed = 0;
};

// Reads all rows of a table in the order of its key, in pieces that fit into memory.
class RowPages {
 public:
  static constexpr size_t kPieceRows = 100;

  RowPages(Postgres& postgres, SourceTable table, const RowReader& reader, Sample sample)
      : postgres_(postgres), table_(std::move(table)), reader_(reader), sample_(sample) {}

  // Returns at most kPieceRows. None: the table has ended.
  absl::StatusOr<std::vector<FoundRow>> Next();

 private:
  absl::Status BeginPage();
  std::string Where() const;
  std::string Order() const;

  Postgres& postgres_;
  const SourceTable table_;
  const RowReader& reader_;
  const Sample sample_;
  std::vector<std::string> last_;  // The key of the latest row.
  size_t page_rows_ = 0;
  bool in_page_ = false;
  bool done_ = false;
};

}  // namespace fastpath::hybrid
