// Fastpath's side of a comparison.
//
// Threads: any; blocks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/rows/key.h"

namespace fastpath::hybrid {

absl::StatusOr<bool> HasItems(client::Client& client, const std::string& table);

// Takes at most client::kBatchGetLimit different keys. Returns the items in the same order.
absl::StatusOr<std::vector<client::BatchItem>> ReadItems(client::Client& client,
                                                         const std::vector<RowKey>& keys);

struct FenceFacts {
  bool exists = false;  // The source has written the item.
  uint64_t cut = 0;     // As ProjectAnswer's.
};
// Asks all items at once. Requires that each has a fence of the source, or that the source has a
// floor.
absl::StatusOr<std::vector<FenceFacts>> ProbeFences(client::Client& client,
                                                    const std::string& source,
                                                    const std::vector<client::Key>& keys);

// Distinguishes items that a mapping wrote from similar items written directly to Fastpath.
class ItemOrigin {
 public:
  ItemOrigin(client::Client& client, std::string source)
      : client_(client), source_(std::move(source)) {}

  // As ProbeFences, for any items of one table.
  absl::StatusOr<std::vector<FenceFacts>> Fences(const std::vector<client::Key>& keys);

 private:
  client::Client& client_;
  const std::string source_;
  bool floor_raised_ = false;
};

}  // namespace fastpath::hybrid
