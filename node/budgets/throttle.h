// Admits clients' requests by the budgets of their tables and their key, and counts their units. An
// admitted request pays its least cost at once, and reserves the usual surcharge of its key, so
// that many concurrent ones cannot overdraw a budget. Its reply settles the difference. Calls
// between nodes never come here.
//
// Threads: the shard's executor.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "node/budgets/budgets.h"
#include "node/budgets/costs.h"
#include "node/budgets/sdk_tries.h"
#include "node/budgets/upkeep.h"
#include "node/environment/lifetime.h"
#include "node/replica/replica.h"

namespace fastpath::node {

class Throttle {
 public:
  // `report_soon` asks for a report to meta's leader before its time.
  Throttle(Clock* clock, Budgets* budgets, std::function<void()> report_soon);

  // The table's meter if no budget limits the request. The caller then counts the cost itself.
  // Null: call Admit.
  Meter* Unlimited(const std::string& table, const std::string& key, bool write) {
    TableMeters* meters = budgets_->Find(table);
    if (meters == nullptr || meters->of(write).allowance != nullptr) return nullptr;
    const bool key_limits = budgets_->limits_keys() && budgets_->OfKey(key, write) != nullptr;
    return key_limits ? nullptr : &meters->of(write);
  }

  struct Arrival {
    const api::Request& request;  // ConsumesUnits holds for it.
    Op op;
    const std::string& key;                  // The caller's access key, or empty.
    const partition::StateMachine& machine;  // Of the replica that will serve it.
    absl::FunctionRef<auth::Permit()> permit;
  };
  enum class Verdict {
    kThrottled,  // Answer with TakeRefusal().
    kServe,
    kServeWithCapacity,  // Serve AskingForCapacity(request) instead.
    kServeShortPage,     // Serve it by ShortPages.
  };
  // It may wrap `done`, as to settle the cost.
  Verdict Admit(const Arrival& arrival, ReplyDone& done);
  api::Reply TakeRefusal() { return std::move(refusal_); }  // Requires kThrottled.
  void TakeReceipt(uint64_t receipt) { sdk_tries_.TakeReceipt(receipt); }
  // The lower one of the budgets for a read's table and key. Requires kServeShortPage.
  double ReadUnitsFor(const api::Request& request, const std::string& key);

 private:
  // A request's part in one table.
  struct Line {
    std::shared_ptr<TableMeters> meters;
    std::shared_ptr<Allowance> allowance;  // Null: the table's budget does not apply.
    uint64_t least_half_units = 0;
  };
  struct Bill {
    std::pair<std::string, Op> kind;  // As in TableMeters::surcharges. Set only if it is limited.
    Pricing pricing;
    std::shared_ptr<Allowance> of_key;  // Null: the key has no budget.
    absl::InlinedVector<Line, 1> lines;
    std::vector<Reservation> reservations;
    bool hides_capacity = false;  // The client has not asked for it.

    bool limited() const;
    double SurchargeOf(const Line& line) const;
    void Settle(api::Reply& reply);
  };

  Bill BillOf(const Arrival& arrival);
  // False if the request was throttled.
  bool Prepay(const Arrival& arrival, Bill& bill);
  void WithdrawUnlessThrottled(ReplyDone& done);  // Call it after Prepay has refused.
  // `exhausted` is the allowance of the key or of one of the bill's lines.
  static api::Reply Refusal(const Arrival& arrival, const Bill& bill, const Allowance& exhausted);
  void AskIfNeeded(const Allowance& allowance, Micros now);

  Clock* const clock_;
  Budgets* const budgets_;
  const std::function<void()> report_soon_;
  Micros next_early_report_ = 0;
  SdkTries sdk_tries_;
  api::Reply refusal_;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
