#include "node/slow_requests.h"

#include <utility>

namespace fastpath::node {
namespace {

constexpr size_t kSlowRequestsKept = 100;
constexpr size_t kSlowTableLimitBytes = 255;  // No table has a longer name.

}  // namespace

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
