#include "node/budgets/throttle.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/model/page_limits.h"

namespace fastpath::node {
namespace {

constexpr Micros kEarlyReportPause_us = 50'000;
constexpr double kSurchargeWeight = 0.25;  // Of the newest request in the moving mean.
constexpr size_t kSurchargesLimit = 1024;  // For one table. Beyond it they are learned again.
// Two kinds of request may find a debt of one second and these units: a further read for a page or
// a call that was admitted, and a retry that looks for the result of an earlier try.
constexpr uint64_t kPageOverdraftUnits = model::kPageLimitBytes / model::kReadUnitBytes;
constexpr uint64_t kRetryOverdraftUnits = 16;

struct Payment {
  std::shared_ptr<Allowance> allowance;
  double least = 0;
  double surcharge = 0;
};

double UnitsOf(uint64_t half_units) { return static_cast<double>(half_units) / 2; }

template <class Items>
void MarkThrottledItems(const Items& items, api::Throttled& throttled) {
  for (const auto& item : items) {
    throttled.add_items(throttled.budget() == api::Throttled::KEY ||
                        item.table() == throttled.table());
  }
}

api::Reply RefusalOfCopy(const api::Request& request, const std::string& table) {
  api::Reply reply;
  reply.set_code(api::OVERLOADED);
  reply.set_message("throttled: a budget has refused an earlier copy of this request");
  api::Throttled& throttled = *reply.mutable_throttled();
  throttled.set_budget(api::Throttled::PROVISIONED);
  throttled.set_table(table);
  throttled.set_write(true);
  MarkThrottledItems(request.transact_write().items(), throttled);
  return reply;
}

// A transaction that its token repeats writes nothing, and reports no capacity although it was
// asked for. The gateway then reads its items, and that read pays.
bool RepeatsToken(const api::Reply& reply) {
  return reply.code() == api::OK && reply.transact_write().capacity().empty();
}

}  // namespace

Throttle::Throttle(Clock* clock, Budgets* budgets, std::function<void()> report_soon)
    : clock_(clock), budgets_(budgets), report_soon_(std::move(report_soon)) {}

Throttle::Verdict Throttle::Admit(const Arrival& arrival, ReplyDone& done) {
  Bill bill = BillOf(arrival);
  if (bill.lines.empty()) return Verdict::kServe;  // The replica will refuse it.
  const bool limited = bill.limited();
  // The copy of a throttled try must not run, also if its budget is gone.
  const auto has_throttled = [](const Line& line) {
    return line.meters->writes.throttled_by_table + line.meters->writes.throttled_by_key != 0;
  };
  const bool may_be_copy =
      IsSdkWrite(arrival.request) && std::ranges::any_of(bill.lines, has_throttled);
  if ((limited || may_be_copy) && !Prepay(arrival, bill)) {
    WithdrawUnlessThrottled(done);
    return Verdict::kThrottled;
  }
  bill.hides_capacity = limited && !TellsCost(arrival.request);
  const Verdict verdict = bill.hides_capacity ? Verdict::kServeWithCapacity : Verdict::kServe;
  const api::Request& request = arrival.request;
  const bool shows_repeat =
      request.transact_write().return_capacity() && !request.transact_write().token().empty();
  done = [bill = std::move(bill), shows_repeat,
          answer = std::move(done)](api::Reply& reply) mutable {
    if (shows_repeat && RepeatsToken(reply)) {
      api::Reply unserved;  // It costs nothing.
      unserved.set_code(api::NOT_READY);
      bill.Settle(unserved);
    } else {
      bill.Settle(reply);
    }
    std::move(answer)(reply);
  };
  // A search cannot be shortened.
  const bool page = (request.has_query() && !request.query().has_nearest()) || request.has_scan() ||
                    request.has_export_();
  return limited && page ? Verdict::kServeShortPage : verdict;
}

double Throttle::ReadUnitsFor(const api::Request& request, const std::string& key) {
  const auto rate = [](const std::shared_ptr<Allowance>& allowance) {
    return allowance == nullptr ? HUGE_VAL : allowance->units_per_second();
  };
  return std::min(
      rate(budgets_->FindOrAdd(LeastCharges(request, {}).front().table)->reads.allowance),
      rate(budgets_->OfKey(key, /*write=*/false)));
}

Throttle::Bill Throttle::BillOf(const Arrival& arrival) {
  Bill bill;
  bill.pricing = PricingOf(arrival.request);
  const bool write = bill.pricing.write;
  if (budgets_->limits_keys()) bill.of_key = budgets_->OfKey(arrival.key, write);
  for (const Charge& charge : LeastCharges(arrival.request, bill.pricing)) {
    if (arrival.machine.FindTable(charge.table) == nullptr) continue;
    Line& line = bill.lines.emplace_back();
    line.meters = budgets_->FindOrAdd(charge.table);
    const bool upkeep =
        charge.projects || IsUpkeep(arrival.request, write, charge.table, arrival.permit);
    if (!upkeep) line.allowance = line.meters->of(write).allowance;
    line.least_half_units = charge.half_units;
  }
  if (bill.limited()) bill.kind = {arrival.key, arrival.op};
  return bill;
}

bool Throttle::Prepay(const Arrival& arrival, Bill& bill) {
  const Micros now = clock_->Monotonic();
  using Past = SdkTries::Past;
  const Past past = bill.pricing.write ? sdk_tries_.PastOf(arrival.request, now) : Past::kClear;
  const bool in_doubt = past == Past::kInDoubt;
  const auto extra = static_cast<double>(in_doubt ? kRetryOverdraftUnits : kPageOverdraftUnits);
  const auto admits = [&](Allowance& allowance) {
    const bool may_overdraw =
        in_doubt || bill.pricing.continues || arrival.request.caller().follow_up();
    return allowance.Admits(now, may_overdraw ? allowance.units_per_second() + extra : 0);
  };
  absl::InlinedVector<Payment, 2> payments;
  Payment total{bill.of_key};
  for (const Line& line : bill.lines) {
    Payment payment{line.allowance, UnitsOf(line.least_half_units), bill.SurchargeOf(line)};
    total.least += payment.least;
    total.surcharge += payment.surcharge;
    if (line.allowance != nullptr) payments.push_back(std::move(payment));
  }
  if (bill.of_key != nullptr) payments.push_back(std::move(total));
  if (past == Past::kEnded && payments.empty()) {
    refusal_ = RefusalOfCopy(arrival.request, bill.lines.front().meters->name);
    return false;
  }
  for (const auto& [allowance, least, surcharge] : payments) {
    if (past != Past::kEnded && admits(*allowance)) continue;
    allowance->NoteRefused(least + surcharge);
    AskIfNeeded(*allowance, now);
    refusal_ = Refusal(arrival, bill, *allowance);
    if (in_doubt) {
      refusal_.set_code(api::UNKNOWN);  // The client asks again until the budget admits the retry.
    } else if (past == Past::kClear) {
      refusal_.mutable_throttled()->set_receipt(sdk_tries_.NoteThrottled(arrival.request, now));
    }
    return false;
  }
  for (const auto& [allowance, least, surcharge] : payments) {
    allowance->Spend(least);
    if (surcharge >= 0.5) bill.reservations.emplace_back(allowance, std::lround(surcharge));
    AskIfNeeded(*allowance, now);
  }
  sdk_tries_.NoteAdmitted(arrival.request);
  return true;
}

// The replica looks for an earlier answer first, and may lose its leadership meanwhile.
void Throttle::WithdrawUnlessThrottled(ReplyDone& done) {
  const uint64_t receipt = refusal_.throttled().receipt();
  if (receipt == 0) return;
  done = lifetime_.Guard([this, receipt, answer = std::move(done)](api::Reply& reply) mutable {
    if (!reply.has_throttled()) sdk_tries_.Withdraw(receipt);
    std::move(answer)(reply);
  });
}

api::Reply Throttle::Refusal(const Arrival& arrival, const Bill& bill, const Allowance& exhausted) {
  const bool write = bill.pricing.write;
  const auto line = std::find_if(bill.lines.begin(), bill.lines.end(), [&](const Line& each) {
    return each.allowance.get() == &exhausted;
  });
  const bool by_key = line == bill.lines.end();
  TableMeters& meters = *(by_key ? bill.lines.front() : *line).meters;
  ++(by_key ? meters.of(write).throttled_by_key : meters.of(write).throttled_by_table);
  api::Reply reply;
  reply.set_code(api::OVERLOADED);
  reply.set_message(absl::StrCat("throttled: ", by_key ? "access key " : "table ",
                                 by_key ? arrival.key : meters.name, " is over its budget of ",
                                 exhausted.units_per_second(), write ? " write" : " read",
                                 " units a second"));
  api::Throttled& throttled = *reply.mutable_throttled();
  throttled.set_budget(by_key               ? api::Throttled::KEY
                       : meters.provisioned ? api::Throttled::PROVISIONED
                                            : api::Throttled::MAXIMUM);
  throttled.set_table(meters.name);
  throttled.set_write(write);
  MarkThrottledItems(arrival.request.transact_write().items(), throttled);
  MarkThrottledItems(arrival.request.transact_get().items(), throttled);
  return reply;
}

void Throttle::AskIfNeeded(const Allowance& allowance, Micros now) {
  if (now < next_early_report_ || !allowance.NeedsGrant()) return;
  next_early_report_ = now + kEarlyReportPause_us;
  report_soon_();
}

bool Throttle::Bill::limited() const {
  return of_key != nullptr || std::any_of(lines.begin(), lines.end(), [](const Line& line) {
           return line.allowance != nullptr;
         });
}

double Throttle::Bill::SurchargeOf(const Line& line) const {
  const auto found = line.meters->surcharges.find(kind);
  return pricing.continues || found == line.meters->surcharges.end() ? 0 : found->second;
}

void Throttle::Bill::Settle(api::Reply& reply) {
  reservations.clear();
  for (const Line& line : lines) {
    TableMeters& meters = *line.meters;
    const uint64_t cost = CostOf(reply, pricing, meters.name, line.least_half_units);
    meters.of(pricing.write).consumed_half_units += cost;
    const double rest = UnitsOf(cost) - UnitsOf(line.least_half_units);
    if (line.allowance != nullptr) line.allowance->Spend(rest);
    if (of_key != nullptr) of_key->Spend(rest);
    if (cost == 0 || pricing.continues || !limited()) continue;
    if (meters.surcharges.size() >= kSurchargesLimit) meters.surcharges.clear();
    double& surcharge = meters.surcharges[kind];
    surcharge += kSurchargeWeight * (std::max(rest, 0.0) - surcharge);
  }
  if (hides_capacity) HideCapacity(reply);
}

}  // namespace fastpath::node
