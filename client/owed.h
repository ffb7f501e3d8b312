// Write-behind: the changes that a table owes to another store. An item has at most one owed row,
// with its newest values. The row is written together with the item, and outlives its expiry.
//
// A consumer reads each group's rows (Client::ReadOwed), commits them in the other store, and sends
// receipts (Client::SettleOwed). It may see a row twice, so the other store has to compare
// versions.
//
// Value types.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/item.h"
#include "partition/api.pb.h"

namespace fastpath::client {

// Drafts that a projected row has taken from the item. The fields are those of api::Owed::Ended.
struct EndedDrafts {
  uint64_t at = 0;
  std::string row;
  Item values;
  std::vector<std::string> removed;
  bool pending = false;
  bool by_copy = false;
};

// An attribute that is neither in `values` nor in `removed` must stay as it is in the other store:
// the item may have lost it by expiry.
struct OwedRow {
  Key key;
  uint64_t version = 0;  // The item's version after the newest owed change.
  uint64_t since = 0;    // No change before this log time is owed.
  Item values;
  std::vector<std::string> removed;
  bool deleted = false;  // The item was deleted; all attributes are in `removed`.
  std::string refusal;   // If not empty, the row is set aside for this reason.
  // In a table with row ids, the values are for this row, and are the save with this version.
  std::string row = {};
  uint64_t saved = 0;
  std::vector<EndedDrafts> ended = {};  // Keep them before any receipt. A row may have only these.
  // The drafts that this save has not changed, with the last version that may have. A row that has
  // that version or a higher one keeps the draft's column.
  std::map<std::string, uint64_t> older = {};
};

struct OwedPage {
  std::vector<OwedRow> rows;  // May be empty although more follow.
  std::string after;          // Pass it to get the next page. Empty: this was the last one.
  // Of the whole group:
  uint64_t waiting = 0;  // Rows that are not set aside.
  uint64_t aside = 0;
  uint64_t bytes = 0;
  uint64_t limit_bytes = 0;
  uint64_t now = 0;       // Its log time, microseconds.
  uint64_t shift_us = 0;  // Log time minus real time. Not 0 after `fastpath cluster repair-time`.
  // The buckets that the group owned when it answered.
  std::optional<api::BucketRange> covered;
  api::Witness witness = {};  // For Client::CheckHistory.
};

struct OwedOptions {
  OwedOptions() {}
  OwedOptions& Rows(api::ReadOwedRequest::Rows value) { return rows = value, *this; }
  OwedOptions& After(std::string value) { return after = std::move(value), *this; }
  OwedOptions& Limit(uint32_t value) { return limit = value, *this; }
  OwedOptions& FollowSplits(bool value = true) { return follows_splits = value, *this; }
  OwedOptions& Deadline(std::chrono::milliseconds value) { return deadline = value, *this; }

  api::ReadOwedRequest::Rows rows = api::ReadOwedRequest::WAITING;
  std::string after;
  uint32_t limit = 0;  // A page examines at most 1,000 rows and about 1 MiB.
  std::chrono::milliseconds deadline{0};
  bool follows_splits = false;  // As in CallOptions.
};

// The other store has this version of the item. With a `refusal` it does not accept the version:
// the row is set aside until the item changes again, or until a receipt without refusal.
struct Receipt {
  Key key;
  uint64_t version = 0;
  std::string refusal;  // UTF-8. Only its first 1,000 bytes are kept.
};

}  // namespace fastpath::client
