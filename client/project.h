// Rows of another store, written into items by Client::Project and TransactWrite::Project. The
// source of the rows gives each change a position. A row that is not newer than what the item has
// from that source changes nothing. So rows may arrive late, repeatedly and in any order: in the
// end the item is as if each row had arrived once and in order.
//
//   client->SetProjection("orders").Wait();  // Once: the table takes projected rows from now on.
//   client->Project({.key = Key("orders", "o1"), .source = "shop.orders", .position = position,
//                    .owned = {"total", "note"}, .values = MakeItem({{"total", 12}})}).Wait();
//
// Value types; thread-safe as values are.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/item.h"
#include "partition/api.pb.h"

namespace fastpath::client {

// A row's part in a table with row ids. The fields are those of api::Project::Drafts.
struct ProjectedDrafts {
  std::vector<std::string> names;
  std::string row = {};
  uint64_t saved = 0;
  Item values = {};
  bool left_out = false;
  bool reread = false;
  bool copy = false;
  std::vector<std::string> added = {};
  bool adopts = false;
};

struct Projection {
  client::Key key;
  std::string source;    // 1 to 64 characters: a-z, A-Z, 0-9, '_', '-' and '.'.
  std::string position;  // 1 to 32 bytes, compared bytewise; of equal length within a source.
  // The top-level attributes that belong to the source: at most 1,000, no key attributes. The row
  // changes no others.
  std::vector<std::string> owned = {};
  Item values = {};  // Of `owned`. The item loses those that are neither here nor in `left_out`.
  std::vector<std::string> left_out = {};  // Of `owned`: did not change, and are not sent.
  bool gone = false;                       // The row was deleted; no `values`, no `left_out`.
  std::optional<ProjectedDrafts> drafts = {};
};

struct ProjectAnswer {
  uint64_t version = 0;  // The item's new version; 0: there is none, or nothing changed.
  // The item already has this row or a newer one of the source. Nothing changed.
  bool stale = false;
  // Attributes of `left_out` that the item lacks: it had expired or was deleted here, or an earlier
  // row has not arrived yet. If no earlier row is on its way, read the row again and send it whole.
  // Sending the same row again returns the same list. `fastpath_row` stands for the drafts: send
  // the same row with drafts that are `reread`.
  std::vector<std::string> missing = {};
  // Only in transactions; Client::Project is refused TOO_OLD instead. The table no longer knows
  // whether the row was deleted since (Client::RaiseFloor): read it again. Nothing changed.
  bool too_old = false;
  // With `stale`, if the source's newest row is a deletion: the log time at which that arrived.
  // Later writes of the item have higher versions. Otherwise 0, as in transactions.
  uint64_t cut = 0;
};

// The row as a message. InvalidArgument names what is wrong with it.
absl::StatusOr<api::Project> ToProto(const Projection& row);

}  // namespace fastpath::client
