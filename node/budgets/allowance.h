// One node's part of one budget of reads or writes: a token bucket whose rate and balance come from
// the ledger of meta's leader. Without new grants it keeps its last rate.
//
// All amounts are DynamoDB's capacity units. Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "raft/types.h"

namespace fastpath::node {

// The ledger's answer about one budget, for one node.
struct Grant {
  double share = 1;    // The node's fraction of the budget's rate.
  double credit = 0;   // The node's new balance. It is negative while the cluster repays a debt.
  bool spare = false;  // The cluster's demand is below the budget.
};

// The use of one budget on one node, between two reports.
struct Usage {
  double spent = 0;    // Refunds can make it negative.
  double refused = 0;  // The estimated cost of the throttled requests.
  bool any() const { return spent != 0 || refused != 0; }
};

// The grant of a budget that nobody has used lately.
Grant IdleGrant(double units_per_second, size_t nodes);

class Allowance {
 public:
  Allowance(double units_per_second, const Grant& grant, raft::Micros now);

  double units_per_second() const { return units_per_second_; }  // Of the whole budget.

  // A request is admitted while the balance is positive, whatever it costs. So no request is too
  // large for a budget. `overdraft` is the debt that this request may find.
  bool Admits(raft::Micros now, double overdraft);
  void Spend(double units);  // A negative amount is a refund.
  // Keeps units back for a request under way; a negative amount frees them. No report counts them,
  // so a wrong guess has no effect beyond that request.
  void Reserve(int64_t units) { reserved_ += units; }
  void NoteRefused(double units) { usage_.refused += units; }

  // True if demand has grown so much that the next regular report would come too late.
  bool NeedsGrant() const;
  Usage TakeUsage();
  // The grant answers the last TakeUsage.
  void Accept(const Grant& grant, raft::Micros now);

 private:
  const double units_per_second_;
  Grant grant_;
  double balance_ = 0;
  int64_t reserved_ = 0;
  raft::Micros refilled_at_ = 0;
  Usage usage_;
  bool was_idle_ = true;  // The last report had no usage.
};

// Reserves units while it lives.
class Reservation {
 public:
  Reservation(std::shared_ptr<Allowance> allowance, int64_t units)
      : allowance_(std::move(allowance)), units_(units) {
    allowance_->Reserve(units_);
  }
  Reservation(Reservation&&) noexcept = default;
  Reservation& operator=(Reservation&&) = delete;
  ~Reservation() {
    if (allowance_ != nullptr) allowance_->Reserve(-units_);
  }

 private:
  std::shared_ptr<Allowance> allowance_;
  int64_t units_;
};

}  // namespace fastpath::node
