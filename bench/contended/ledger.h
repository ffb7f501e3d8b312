// Remembers every write of a run of bench/contention with its ending, and checks a store's contents
// against them. An item is a product or an account; its amount is the stock or the balance.
//
// Threads: any.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "bench/generator/target.h"

namespace fastpath::bench {

// Every item begins with this amount. No run can use it up.
inline constexpr int64_t kFirstAmount = 1'000'000'000;

// The kind of write.
enum class Deal {
  kSale,         // Takes 1 from a product if it is in stock, and puts an order.
  kCheckedSale,  // A sale that also checks another item, the shop.
  kCart,         // A sale of three products. Its order names the first.
  kTransfer,     // Moves 1 to another account if the payer has it.
  kPut,          // Only puts an order.
  kRestock,      // Adds 1 to a product, by a plain update.
};

// The contents of a store.
struct Holdings {
  std::map<std::string, int64_t> amounts;     // By the item's name.
  std::map<std::string, std::string> orders;  // The product's name, by the order's name.
};

class Ledger {
 public:
  // The item with index i has the name KeyName(keys[i]).
  explicit Ledger(std::vector<uint64_t> keys) : keys_(std::move(keys)) {}

  const std::vector<uint64_t>& keys() const { return keys_; }

  // Returns the write's number. Its order, if it has one, has the name KeyName(number). `second`
  // is a transfer's payee, or with `third` the rest of a cart. The ending is unknown until End.
  uint64_t Begin(Deal deal, size_t item, size_t second = 0, size_t third = 0);
  void End(uint64_t number, Ending ending);
  bool HasUnknown() const;

  // DataLoss, with the first mismatch, unless acknowledged writes took effect and refused ones did
  // not. A write with an unknown ending may have done either, but not in part.
  absl::Status Check(const Holdings& holdings) const;

 private:
  struct Write {
    Deal deal;
    size_t item, second, third;
    Ending ending;
  };
  struct Range {
    int64_t low = 0, high = 0;
    void Add(int64_t change, Ending ending);
  };

  absl::Status CheckOrders(const Holdings& holdings) const;
  absl::Status CheckAmounts(const Holdings& holdings) const;

  const std::vector<uint64_t> keys_;
  mutable std::mutex mutex_;
  std::deque<Write> writes_;
};

}  // namespace fastpath::bench
