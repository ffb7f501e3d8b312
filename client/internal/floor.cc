#include "client/internal/floor.h"

#include <utility>
#include <vector>

#include "client/internal/each_group.h"

namespace fastpath::client::internal {
namespace {

// The first failure, or OK. A refusal becomes unknown if another group may have raised its floor.
Answer CombineRaises(std::vector<Answer> answers) {
  Answer end{.outcome = Outcome::kOk};
  bool maybe_done = false;
  for (Answer& answer : answers) {
    maybe_done |= answer.outcome != Outcome::kRefused;
    if (answer.outcome != Outcome::kOk && end.outcome == Outcome::kOk) end = std::move(answer);
  }
  if (end.outcome == Outcome::kRefused && maybe_done) end.outcome = Outcome::kUnknown;
  return end;
}

}  // namespace

void RaiseFloor(Core& core, api::RaiseFloorRequest raise, Micros timeout, Core::Done done) {
  auto request_for = [raise = std::move(raise)](uint32_t group, size_t) {
    api::Request request;
    *request.mutable_raise_floor() = raise;
    request.mutable_raise_floor()->set_group(group);
    return request;
  };
  CallEachGroup(core, {std::move(request_for), CombineRaises}, timeout, std::move(done));
}

}  // namespace fastpath::client::internal
