// Puts a transaction's answer together from those of its groups. Apply uses it too, so its results
// never change. Thread-safe: no state.
#pragma once

#include "absl/types/span.h"
#include "google/protobuf/repeated_field.h"
#include "partition/api.pb.h"
#include "partition/command.pb.h"

namespace fastpath::partition {

// Merges one group's outcome into `result`, which has a reason for each item of the request.
// `items`: the request's indexes of that group's writes. False: one of them has failed.
bool MergeOutcome(absl::Span<const uint32_t> items, const command::Outcome& outcome,
                  api::TransactWriteResult& result);

// Bounds the items that are returned for failed conditions. Clears the first one that exceeds the
// limit and all later ones. The reasons stay.
void BoundItems(google::protobuf::RepeatedPtrField<api::TransactReason>& reasons);

}  // namespace fastpath::partition
