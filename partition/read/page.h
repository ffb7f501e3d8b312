// Reads one page of a table's items, in key order or backward, for queries, scans and exports.
//
// The page is read in pieces from one pinned view, so it is one moment's state,
// and each piece costs the executor little: other work runs in between.
// However few items pass the filter, a page looks at a bounded number of rows.
//
// Threads: the engine's executor. Ownership: the engine must outlive the read; the state machine
// that started it need not.
#pragma once

#include <cstdint>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/value_header.h"
#include "storage/engine.h"

namespace fastpath::partition {

// DynamoDB's page limit: the item size of the items examined, before the filter.
inline constexpr uint64_t kPageLimitBytes = 1u << 20;
// Bounds the encoded items returned. With one more item they still fit a client frame.
inline constexpr size_t kPageResultLimitBytes = 2u << 20;
// Bound the rows examined, expired ones included.
inline constexpr size_t kPageRowsLimit = 20'000;
inline constexpr size_t kPageRowsLimitBytes = 4u << 20;

struct PageSpec {
  api::Table table;         // As the group had it when `view` was pinned.
  storage::KeyRange range;  // The rows still to be read.
  bool reverse = false;
  uint64_t limit_items = UINT64_MAX;  // Examined.
  uint64_t limit_bytes = kPageLimitBytes;
  bool one_at_least = true;  // Even if the first item is over limit_bytes.
  size_t limit_result_bytes = kPageResultLimitBytes;
  api::Condition filter;  // Validated; used if `filtered`.
  bool filtered = false;
  uint32_t version = 0;  // The group's command version, for the filter.
  google::protobuf::RepeatedPtrField<api::Path> projection;
  bool count_only = false;
  // Items that expired by `now` are hidden. `applied` is the last applied stamp. If an item expired
  // between the two, a strong read ends at once and must commit a Time entry first.
  Stamp now = 0;
  Stamp applied = 0;
  bool strong = false;
};

struct Page {
  api::PageResult result;  // The caller fills in where the next page starts.
  std::string last_row;    // The last row looked at; empty: none.
  bool more = false;       // Rows may remain past it.
  bool needs_time_entry = false;
};

// `view` must be the state at `spec.applied`. ResourceExhausted: too many reads wait for the disk;
// DataLoss: a row is damaged.
void ReadPage(storage::Engine* engine, storage::View view, PageSpec spec,
              absl::AnyInvocable<void(absl::StatusOr<Page>)> done);

}  // namespace fastpath::partition
