// Queries read the items of one partition key, scans those of a whole table; both a page at
// a time.
//
//   client.Query("log", "device-7", SortKey().BeginsWith("2024-"))
//   client.Query("log", "device-7",
//                QueryOptions(SortKey() >= 100).Reverse().Limit(10).Filter(Attr("level") ==
//                "error"))
//   client.Scan("log", ScanOptions().Segment(0, 4).CountOnly())
//
// A page ends at the limit, at 1 MB of items, or earlier, and may be empty. Only a page without
// `last_key` is the last one. client/pages.h reads page after page.
//
// Value types. The options have constructors for the same reason as those of client.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/expression.h"
#include "client/item.h"
#include "partition/api.pb.h"

namespace fastpath::client {

// A condition on the sort key. Without one: all items of the partition key.
class SortCondition {
 public:
  SortCondition() = default;
  explicit SortCondition(api::SortCondition proto) : present_(true), proto_(std::move(proto)) {}

  bool present() const { return present_; }
  const api::SortCondition& proto() const { return proto_; }

 private:
  bool present_ = false;
  api::SortCondition proto_;
};

// The sort key, whatever its name. S and B compare by their bytes, N by value.
class SortKey {
 public:
  SortCondition BeginsWith(const Literal& prefix) const;                 // S or B.
  SortCondition Between(const Literal& low, const Literal& high) const;  // Inclusive.

  friend SortCondition operator==(const SortKey& key, const Literal& value);
  friend SortCondition operator<(const SortKey& key, const Literal& value);
  friend SortCondition operator<=(const SortKey& key, const Literal& value);
  friend SortCondition operator>(const SortKey& key, const Literal& value);
  friend SortCondition operator>=(const SortKey& key, const Literal& value);
};

// The key condition of a query in DynamoDB's language, which names the keys:
//
//   KeyCondition::Parse("id = :id AND begins_with(ts, :day)", table, placeholders)
//
// InvalidArgument: names the token and its offset, also of a value that has not the key's type.
struct KeyCondition {
  static absl::StatusOr<KeyCondition> Parse(std::string_view text, const api::Table& table,
                                            Placeholders& shared);
  static absl::StatusOr<KeyCondition> Parse(std::string_view text, const api::Table& table,
                                            const Names& names, const Values& values);
  // The same for a query of an index.
  static absl::StatusOr<KeyCondition> Parse(std::string_view text, const api::Index& index,
                                            Placeholders& shared);
  static absl::StatusOr<KeyCondition> Parse(std::string_view text, const api::Index& index,
                                            const Names& names, const Values& values);

  Value partition;  // A list, if the partition key has several attributes.
  SortCondition sort;
};

struct QueryOptions {
  using Milliseconds = std::chrono::milliseconds;
  QueryOptions() {}
  QueryOptions(SortCondition where) : sort(std::move(where)) {}  // NOLINT: implicit
  QueryOptions& Reverse(bool value = true) { return reverse = value, *this; }
  QueryOptions& Index(std::string name) { return index = std::move(name), *this; }
  QueryOptions& SortPrefix(std::vector<Literal> values);
  QueryOptions& WholeItems(bool value = true) { return whole_items = value, *this; }
  QueryOptions& Limit(uint32_t value) { return limit = value, *this; }
  QueryOptions& Filter(client::Condition value) { return filter = std::move(value), *this; }
  QueryOptions& Projection(std::vector<Path> paths);
  QueryOptions& CountOnly(bool value = true) { return count_only = value, *this; }
  QueryOptions& StartAfter(std::optional<Key> key);
  QueryOptions& Eventual(bool value = true) { return eventual = value, *this; }
  QueryOptions& Fresh(bool value = true) { return fresh = value, *this; }
  QueryOptions& NoFresh(bool value = true) { return no_fresh = value, *this; }
  QueryOptions& ReturnCapacity(bool value = true) { return return_capacity = value, *this; }
  QueryOptions& Deadline(Milliseconds value) { return deadline = value, *this; }

  SortCondition sort;
  bool reverse = false;            // From the highest sort key down.
  uint32_t limit = 0;              // Items read before the filter; 0: as many as a page holds.
  client::Condition filter;        // Not on key attributes.
  std::vector<Path> projection;    // Empty: whole items.
  bool count_only = false;         // Returns only the number of items.
  std::optional<Key> start_after;  // last_key of the page before. The item need not exist.
  bool eventual = false;           // As GetOptions::eventual; otherwise the page is linearizable.
  bool return_capacity = false;
  Milliseconds deadline{0};  // Of one page; 0: the client's default.
  // Reads this index (client/index.h). The partition and sort key are then the index's. A global
  // index shows all acknowledged writes, but is not linearizable. An async one needs `eventual`.
  std::string index;
  bool whole_items = false;  // Also the attributes that the index does not hold.
  // If the index's sort key has several attributes: the first ones equal these values, and `sort`
  // is about the next one.
  std::vector<Literal> sort_prefix;
  bool fresh = false;  // These two are as in GetOptions, for each page.
  bool no_fresh = false;
};

struct ScanOptions {
  using Milliseconds = std::chrono::milliseconds;
  ScanOptions() {}
  // Scans one of `total` parts of the table, so that several scans can share it.
  ScanOptions& Segment(uint32_t value, uint32_t total) {
    return segment = value, total_segments = total, *this;
  }
  ScanOptions& Index(std::string name) { return index = std::move(name), *this; }
  ScanOptions& WholeItems(bool value = true) { return whole_items = value, *this; }
  ScanOptions& Limit(uint32_t value) { return limit = value, *this; }
  ScanOptions& Filter(client::Condition value) { return filter = std::move(value), *this; }
  ScanOptions& Projection(std::vector<Path> paths);
  ScanOptions& CountOnly(bool value = true) { return count_only = value, *this; }
  ScanOptions& StartAfter(std::optional<Key> key);
  ScanOptions& Eventual(bool value = true) { return eventual = value, *this; }
  ScanOptions& Fresh(bool value = true) { return fresh = value, *this; }
  ScanOptions& NoFresh(bool value = true) { return no_fresh = value, *this; }
  ScanOptions& ReturnCapacity(bool value = true) { return return_capacity = value, *this; }
  ScanOptions& Deadline(Milliseconds value) { return deadline = value, *this; }

  uint32_t segment = 0;
  uint32_t total_segments = 1;  // At most 1,000,000.
  uint32_t limit = 0;
  client::Condition filter;
  std::vector<Path> projection;
  bool count_only = false;
  std::optional<Key> start_after;
  // By default each group's part of the page is linearizable; groups are read one after the other.
  bool eventual = false;
  bool return_capacity = false;
  Milliseconds deadline{0};
  std::string index;
  bool whole_items = false;
  bool fresh = false;  // These two are as in GetOptions, for each page.
  bool no_fresh = false;
};

struct Page {
  std::vector<Item> items;                // Those that passed the filter; none with count_only.
  uint32_t count = 0;                     // How many passed the filter.
  uint32_t scanned_count = 0;             // How many were read.
  std::optional<Key> last_key;            // The next page starts after it. Absent: no more pages.
  std::optional<api::Capacity> capacity;  // If asked for.
};

}  // namespace fastpath::client
