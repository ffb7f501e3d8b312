#include "node/slow_requests.h"

#include <utility>

namespace fastpath::node {
namespace {

constexpr size_t kSlowRequestsKept = 100;
constexpr size_t kSlowTableLimitBytes = 255;  // No table has a longer name.

template <typename Items>
std::string_view TableOfFirst(const Items& items) {
  return items.empty() ? std::string_view() : items[0].table();
}

}  // namespace

std::string_view SlowRequests::TableOf(const api::Request& request) {
  switch (request.op_case()) {
    case api::Request::kWrite:
      return request.write().table();
    case api::Request::kGet:
      return request.get().table();
    case api::Request::kQuery:
      return request.query().table();
    case api::Request::kQueryGroups:
      return request.query_groups().query().table();
    case api::Request::kScan:
      return request.scan().table();
    case api::Request::kExport:
      return request.export_().table();
    case api::Request::kTransactWrite:
      return TableOfFirst(request.transact_write().items());
    case api::Request::kTransactGet:
      return TableOfFirst(request.transact_get().items());
    default:
      return {};
  }
}

void SlowRequests::Add(Request request) {
  if (request.table.size() > kSlowTableLimitBytes) return;
  if (requests_.size() == kSlowRequestsKept) requests_.pop_back();
  requests_.push_front(std::move(request));
}

void SlowRequests::Describe(Micros now, api::HotResult& result) const {
  for (const Request& request : requests_) {
    api::HotResult::Slow& slow = *result.add_slow();
    slow.set_operation(OpName(request.op));
    slow.set_table(request.table);
    slow.set_group(request.group);
    slow.set_code(request.code);
    slow.set_took_ms(static_cast<uint64_t>(request.ended - request.arrived) / 1000);
    slow.set_age_ms(static_cast<uint64_t>(now - request.ended) / 1000);
  }
}

}  // namespace fastpath::node
