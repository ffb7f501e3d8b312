#include "client/internal/write_barriers.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/op.h"
#include "partition/model/codec.h"
#include "partition/requests/fresh.h"

namespace fastpath::client::internal {
namespace {

// These take an api::WriteRequest or an api::TransactItem. The key of a put is empty without its
// table's description.
template <class Write>
api::Key KeyOfWrite(const Write& write, const Routing& routing) {
  if (write.has_update()) return write.update().key();
  if (write.has_delete_()) return write.delete_().key();
  if constexpr (requires { write.check(); }) {
    if (write.has_check()) return write.check().key();
  }
  api::Key key;
  if (const api::Table* table = routing.Table(write.table())) {
    const auto part = [&](const api::KeyAttribute& attribute) {
      return std::string(model::FindEncoded(write.put().item(), attribute.name()));
    };
    key.set_partition(part(table->partition_key()));
    key.set_sort(part(table->sort_key()));
  }
  return key;
}

template <class Write>
void AskForRowOf(const Write& write, const Routing& routing, api::BarrierRequest& barrier) {
  barrier.set_table(write.table());
  barrier.set_by_key(true);
  barrier.set_needs_rows(true);
  if (api::Key key = KeyOfWrite(write, routing); !key.partition().empty())
    *barrier.add_keys() = std::move(key);
}

// A fresh read of the table's items that have conditions.
api::Request ReadOfTestedItems(const api::Request& request, const std::string& table,
                               const Routing& routing) {
  api::Request read;
  if (request.has_caller()) *read.mutable_caller() = request.caller();
  read.mutable_transact_get()->set_fresh(api::FRESH_YES);
  const auto add = [&](const auto& write) {
    api::TransactGetItem& item = *read.mutable_transact_get()->add_items();
    item.set_table(table);
    *item.mutable_key() = KeyOfWrite(write, routing);
  };
  if (request.has_write()) add(request.write());
  for (const api::TransactItem& item : request.transact_write().items()) {
    if (item.table() == table && requests::ConditionOf(item) != nullptr) add(item);
  }
  return read;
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

// The read shares the barriers of other reads. The write keeps its pass for all later tries.
void Core::AwaitFreshItems(Op& op, const std::string& table) {
  api::Request items = ReadOfTestedItems(op.request, table, routing_);
  if (items.transact_get().items().empty())
    return FinishLater(op, api::INTERNAL, "a server asks for the barrier of another table");
  op.state = Op::State::kBackoff;
  op.link = nullptr;
  op.last_error = "its condition waits for the commits of PostgreSQL";
  SetWake(op, op.deadline);
  Done done = [this, id = op.id](Answer&& answer) {
    Op* const write = stopped_ ? nullptr : Find(id);
    if (write != nullptr && write->state == Op::State::kBackoff)
      OnFreshItems(*write, std::move(answer));
  };
  Op& read = AddOwn(next_id_++, std::move(items), Target::Key(), 2 * requests::kFreshWait_us,
                    std::move(done));
  read.fresh = api::FRESH_YES;
  read.began = barriers_sent_;
  read.vetted = read.unsent = true;
  Try(read.id);
}

void Core::OnFreshItems(Op& op, Answer barrier) {
  const api::Code code = barrier.reply.code();
  if (code == api::NOT_FRESH || code == api::ACCESS_DENIED || code == api::UNAUTHENTICATED) {
    // An SDK's earlier try may have passed its barrier in another gateway, and still be on its way.
    if (op.request.caller().earlier_tries() > 0) barrier.outcome = Outcome::kUnknown;
    return FinishLater(op, std::move(barrier));
  }
  const uint32_t space = barrier.reply.barrier().space();
  if (code != api::OK || std::ranges::count(op.request.passed(), space) > 0)
    return RetryLater(op, Cause::kRoute, "the settings of its table are changing");
  op.request.add_passed(space);
  Try(op.id);
}

}  // namespace fastpath::client::internal
