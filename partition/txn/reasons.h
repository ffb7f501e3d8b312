// Bounds the items that a cancelled transaction returns for failed conditions. Thread-safe: no
// state.
#pragma once

#include "google/protobuf/repeated_field.h"
#include "partition/api.pb.h"
#include "partition/commands/limits.h"

namespace fastpath::partition {

// Clears the first item that exceeds the limit and all later ones. The reasons stay.
inline void BoundItems(google::protobuf::RepeatedPtrField<api::TransactReason>& reasons) {
  size_t bytes = 0;
  for (api::TransactReason& reason : reasons) {
    bytes += reason.item().size();
    if (bytes > kReasonItemsLimitBytes) {
      reason.clear_item();
    }
  }
}

}  // namespace fastpath::partition
