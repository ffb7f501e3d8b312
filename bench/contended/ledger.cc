#include "bench/contended/ledger.h"

#include <algorithm>
#include <array>
#include <span>

#include "absl/strings/str_cat.h"
#include "bench/generator/keys.h"

namespace fastpath::bench {
namespace {

template <class... Pieces>
absl::Status Mismatch(const Pieces&... pieces) {
  return absl::DataLossError(absl::StrCat(pieces...));
}

}  // namespace

void Ledger::Range::Add(int64_t change, Ending ending) {
  if (ending == Ending::kOk) {
    low += change;
    high += change;
  } else if (ending == Ending::kUnknown) {
    (change < 0 ? low : high) += change;
  }
}

uint64_t Ledger::Begin(Deal deal, size_t item, size_t second, size_t third) {
  std::lock_guard lock(mutex_);
  writes_.push_back({deal, item, second, third, Ending::kUnknown});
  return writes_.size() - 1;
}

void Ledger::End(uint64_t number, Ending ending) {
  std::lock_guard lock(mutex_);
  writes_[number].ending = ending;
}

bool Ledger::HasUnknown() const {
  std::lock_guard lock(mutex_);
  return std::ranges::count(writes_, Ending::kUnknown, &Write::ending) > 0;
}

absl::Status Ledger::Check(const Holdings& holdings) const {
  std::lock_guard lock(mutex_);
  const absl::Status orders = CheckOrders(holdings);
  return orders.ok() ? CheckAmounts(holdings) : orders;
}

absl::Status Ledger::CheckOrders(const Holdings& holdings) const {
  size_t known = 0;
  for (uint64_t number = 0; number < writes_.size(); ++number) {
    const Write& write = writes_[number];
    if (write.deal == Deal::kTransfer || write.deal == Deal::kRestock) continue;
    const std::string name = KeyName(number);
    const auto order = holdings.orders.find(name);
    if (order == holdings.orders.end()) {
      if (write.ending == Ending::kOk)
        return Mismatch("the acknowledged order ", name, " is missing");
      continue;
    }
    ++known;
    if (write.ending != Ending::kOk && write.ending != Ending::kUnknown) {
      return Mismatch("the refused order ", name, " exists");
    }
    if (order->second != KeyName(keys_[write.item])) {
      return Mismatch("the order ", name, " names the wrong product ", order->second);
    }
  }
  if (known == holdings.orders.size()) return absl::OkStatus();
  return Mismatch(holdings.orders.size() - known, " orders were never sent");
}

absl::Status Ledger::CheckAmounts(const Holdings& holdings) const {
  std::vector<Range> changes(keys_.size());
  Range total;  // Transfers leave it alone, whatever their endings.
  for (uint64_t number = 0; number < writes_.size(); ++number) {
    const Write& write = writes_[number];
    if (write.deal == Deal::kTransfer) {
      changes[write.item].Add(-1, write.ending);
      changes[write.second].Add(1, write.ending);
    } else if (write.deal == Deal::kRestock) {
      changes[write.item].Add(1, write.ending);
      total.Add(1, write.ending);
    } else if (write.deal != Deal::kPut && holdings.orders.contains(KeyName(number))) {
      const std::array products{write.item, write.second, write.third};
      for (const size_t product : std::span(products).first(write.deal == Deal::kCart ? 3 : 1)) {
        changes[product].Add(-1, Ending::kOk);  // The order settles an unknown ending.
        total.Add(-1, Ending::kOk);
      }
    }
  }
  const auto check = [](const std::string& what, int64_t change, Range range) {
    if (change >= range.low && change <= range.high) return absl::OkStatus();
    return Mismatch(what, " changed by ", change, ", not by ", range.low,
                    range.low == range.high ? "" : absl::StrCat(" to ", range.high));
  };
  int64_t sum = 0;
  for (size_t item = 0; item < keys_.size(); ++item) {
    const std::string name = KeyName(keys_[item]);
    const auto amount = holdings.amounts.find(name);
    if (amount == holdings.amounts.end()) return Mismatch("the item ", name, " is missing");
    const int64_t change = amount->second - kFirstAmount;
    if (absl::Status status = check("the amount of " + name, change, changes[item]); !status.ok()) {
      return status;
    }
    sum += change;
  }
  return check("the sum of all amounts", sum, total);
}

}  // namespace fastpath::bench
