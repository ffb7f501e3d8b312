// Arguments and answers of Client::BatchGet and Client::BatchWrite. The limits are
// DynamoDB's: 100 keys or 25 writes in a call, of any tables, each item once, and
// 16 MB of items read. (25 items are never larger than that.)
//
// Value types; thread-safe as values are.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "client/item.h"
#include "client/result.h"
#include "partition/api.pb.h"

namespace fastpath::client {

inline constexpr size_t kBatchGetLimit = 100;
inline constexpr size_t kBatchWriteLimit = 25;
inline constexpr size_t kBatchLimitBytes = 16u << 20;  // By DynamoDB's sizes of items.

// Puts and deletes without conditions, in the order in which they were added.
class WriteBatch {
 public:
  struct PutItem {
    std::string table;
    Item item;
  };
  using Write = std::variant<PutItem, Key>;

  WriteBatch& Put(std::string table, Item item);
  WriteBatch& Delete(Key key);
  const std::vector<Write>& writes() const { return writes_; }

 private:
  std::vector<Write> writes_;
};

// A key or write of a batch that was not done, and why.
struct BatchLeft {
  size_t index = 0;  // Among the keys or writes of the call.
  Failure why;
};

struct BatchWriteOptions {
  BatchWriteOptions() {}
  BatchWriteOptions(std::chrono::milliseconds within) : deadline(within) {}  // NOLINT: implicit
  BatchWriteOptions& ReturnCapacity(bool value = true) { return return_capacity = value, *this; }
  BatchWriteOptions& Deadline(std::chrono::milliseconds value) { return deadline = value, *this; }

  bool return_capacity = false;
  std::chrono::milliseconds deadline{0};  // 0: the client's.
};

// A write that was not done is in exactly one of the first two lists.
struct BatchWriteAnswer {
  std::vector<BatchLeft> unprocessed;   // Certainly had no effect. Write them again if `why.code`
                                        // is a passing one (OVERLOADED, DEADLINE).
  std::vector<BatchLeft> unknown;       // May have taken effect, or still may.
  std::vector<api::Capacity> capacity;  // If asked for: the cost of the writes, by table.
};

struct BatchItem {
  std::optional<Item> item;  // Empty: there is no such item, or the key is in `unprocessed`.
  uint64_t version = 0;
};
struct BatchGetAnswer {
  std::vector<BatchItem> items;         // In the order of the keys.
  std::vector<BatchLeft> unprocessed;   // Not read. TOO_LARGE: other items filled the 16 MB.
  std::vector<api::Capacity> capacity;  // If asked for: the cost of the reads, by table.
};

}  // namespace fastpath::client
