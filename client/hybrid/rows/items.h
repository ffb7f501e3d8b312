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

// Takes at most client::kBatchGetLimit different keys. Returns the items in the same order.
absl::StatusOr<std::vector<client::BatchItem>> ReadItems(client::Client& client,
                                                         const std::vector<RowKey>& keys);

// Distinguishes items that a mapping wrote from similar items written directly to Fastpath.
class ItemOrigin {
 public:
  ItemOrigin(client::Client& client, BindingPtr binding)
      : client_(client), binding_(std::move(binding)) {}

  // Returns the keys whose items the mapping has ever written. Takes at most
  // client::kBatchGetLimit.
  absl::StatusOr<std::vector<RowKey>> Written(std::vector<RowKey> keys);

 private:
  client::Client& client_;
  const BindingPtr binding_;
  bool floor_raised_ = false;
};

}  // namespace fastpath::hybrid
