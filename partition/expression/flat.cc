#include "partition/expression/flat.h"

#include <algorithm>
#include <utility>

#include "partition/expression/rules.h"

namespace fastpath::expression {
namespace {

// The root counts as 1. A flat condition counts as the limit, because it may only be a root.
int HeightOf(const api::Condition& condition) {
  if (condition.has_flat()) return kExpressionDepthLimit;
  if (condition.has_not_()) return 1 + HeightOf(condition.not_());
  int highest = 0;
  for (const api::Condition& part :
       (condition.has_all() ? condition.all() : condition.any()).list()) {
    highest = std::max(highest, HeightOf(part));
  }
  return 1 + highest;
}

void Append(api::Condition condition, api::FlatCondition& out) {
  if (condition.has_flat()) {
    for (api::FlatCondition::Part& part : *condition.mutable_flat()->mutable_parts()) {
      *out.add_parts() = std::move(part);
    }
  } else if (condition.has_not_()) {
    Append(std::move(*condition.mutable_not_()), out);
    out.add_parts()->set_not_(true);
  } else if (condition.has_all() || condition.has_any()) {
    const bool all = condition.has_all();
    auto& list = *(all ? condition.mutable_all() : condition.mutable_any())->mutable_list();
    for (api::Condition& part : list) Append(std::move(part), out);
    if (list.size() == 1) return;
    const auto count = static_cast<uint32_t>(list.size());
    all ? out.add_parts()->set_all(count) : out.add_parts()->set_any(count);
  } else {
    *out.add_parts()->mutable_test() = std::move(condition);
  }
}

}  // namespace

api::Condition Sendable(api::Condition condition) {
  if (HeightOf(condition) <= kExpressionDepthLimit) return condition;
  api::Condition whole;
  Append(std::move(condition), *whole.mutable_flat());
  return whole;
}

}  // namespace fastpath::expression
