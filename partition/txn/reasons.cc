#include "partition/txn/reasons.h"

#include "partition/commands/limits.h"
#include "partition/model/capacity.h"

namespace fastpath::partition {

bool MergeOutcome(absl::Span<const uint32_t> items, const command::Outcome& outcome,
                  api::TransactWriteResult& result) {
  bool possible = true;
  const auto& reasons = outcome.transact().reasons();
  for (size_t i = 0; i < items.size(); ++i) {
    api::TransactReason& reason = *result.mutable_reasons(static_cast<int>(items[i]));
    if (i < static_cast<size_t>(reasons.size())) {
      reason = reasons[static_cast<int>(i)];
    } else if (outcome.code() != api::OK && reason.code() == api::OK) {
      reason.set_code(outcome.code());
      reason.set_message(outcome.message());
    }
    possible = possible && reason.code() == api::OK;
  }
  for (const api::Capacity& capacity : outcome.transact().capacity()) {
    model::AddCapacity(capacity, *result.mutable_capacity());
  }
  for (const api::ProjectResult& projected : outcome.transact().projected()) {
    if (projected.item() < items.size()) {
      api::ProjectResult& added = *result.add_projected();
      added = projected;
      added.set_item(items[projected.item()]);
    }
  }
  return possible;
}

void BoundItems(google::protobuf::RepeatedPtrField<api::TransactReason>& reasons) {
  size_t bytes = 0;
  for (api::TransactReason& reason : reasons) {
    bytes += reason.item().size();
    if (bytes > kReasonItemsLimitBytes) {
      reason.clear_item();
    }
  }
}

}  // namespace fastpath::partition
