#include "node/budgets/allowance.h"

#include <algorithm>
#include <utility>

namespace fastpath::node {

Grant IdleGrant(double units_per_second, size_t nodes) {
  const double share = 1 / static_cast<double>(std::max<size_t>(nodes, 1));
  return {.share = share, .credit = share * units_per_second, .spare = true};
}

Allowance::Allowance(double units_per_second, const Grant& grant, raft::Micros now)
    : units_per_second_(units_per_second) {
  Accept(grant, now);
}

bool Allowance::Admits(raft::Micros now, double overdraft) {
  const double rate = grant_.share * units_per_second_;
  const double seconds = static_cast<double>(now - std::exchange(refilled_at_, now)) / 1e6;
  // The node saves at most one second of its rate by itself.
  balance_ = std::max(balance_, std::min(balance_ + rate * seconds, rate));
  return balance_ + overdraft > static_cast<double>(reserved_);
}

void Allowance::Spend(double units) {
  balance_ -= units;
  usage_.spent += units;
}

bool Allowance::NeedsGrant() const {
  if (grant_.spare) return usage_.spent + usage_.refused > grant_.credit / 2;
  return was_idle_ && usage_.any();
}

Usage Allowance::TakeUsage() {
  was_idle_ = !usage_.any();
  return std::exchange(usage_, {});
}

void Allowance::Accept(const Grant& grant, raft::Micros now) {
  grant_ = grant;
  balance_ = grant.credit - usage_.spent;
  refilled_at_ = now;
}

}  // namespace fastpath::node
