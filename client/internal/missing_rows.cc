#include "client/internal/missing_rows.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/op.h"
#include "partition/model/codec.h"
#include "partition/requests/fresh.h"

namespace fastpath::client::internal {
namespace {

// Takes an api::WriteRequest or an api::TransactItem. A put needs its table's description.
template <class Write>
void AskForRowOf(const Write& write, const Routing& routing, api::BarrierRequest& barrier) {
  barrier.set_table(write.table());
  barrier.set_by_key(true);
  barrier.set_needs_rows(true);
  const api::Table* table = routing.Table(write.table());
  if (write.has_update()) {
    *barrier.add_keys() = write.update().key();
  } else if (table != nullptr) {
    const auto part = [&](const api::KeyAttribute& key) {
      return std::string(model::FindEncoded(write.put().item(), key.name()));
    };
    api::Key& key = *barrier.add_keys();
    key.set_partition(part(table->partition_key()));
    key.set_sort(part(table->sort_key()));
  }
}

}  // namespace

api::Request BarrierForRows(const api::TransactWriteRequest& transaction,
                            const api::TransactWriteResult& result, const Routing& routing,
                            const std::set<std::string>& asked) {
  api::Request request;
  api::BarrierRequest& barrier = *request.mutable_barrier();
  for (int i = 0; i < std::min(transaction.items_size(), result.reasons_size()); ++i) {
    const api::TransactItem& item = transaction.items(i);
    if (result.reasons(i).code() == api::NO_ROW && !asked.contains(item.table()) &&
        (barrier.keys().empty() || barrier.table() == item.table())) {
      AskForRowOf(item, routing, barrier);
    }
  }
  return request;
}

Answer RowIsUnknown(const api::Reply& barrier) {
  return Refused(api::NOT_READY,
                 absl::StrCat("the item does not have its row from PostgreSQL, and the pair cannot "
                              "tell whether there is one: ",
                              barrier.message()));
}

// The refusal is not recorded, so the write keeps its sequence.
bool Core::AwaitRow(Op& op) {
  if (!op.request.has_write() || std::exchange(op.asked_for_row, true)) return false;
  api::Request request;
  AskForRowOf(op.request.write(), routing_, *request.mutable_barrier());
  if (op.request.has_caller()) *request.mutable_caller() = op.request.caller();
  op.state = Op::State::kBackoff;
  op.link = nullptr;
  op.last_error = "the item waits for its row from PostgreSQL";
  SetWake(op, op.deadline);
  Done done = [this, id = op.id](Answer&& answer) {
    Op* const write = stopped_ ? nullptr : Find(id);
    if (write == nullptr || write->state != Op::State::kBackoff) return;
    answer.outcome == Outcome::kOk ? Try(id) : FinishLater(*write, RowIsUnknown(answer.reply));
  };
  Try(AddOwn(next_id_++, std::move(request), Target::Key(), requests::kFreshWait_us,
             std::move(done))
          .id);
  return true;
}

}  // namespace fastpath::client::internal
