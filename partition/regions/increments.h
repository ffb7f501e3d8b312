// Finds the increments of declared counters in a write, and checks the counters' values.
// Thread-safe: functions without state.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "partition/api.pb.h"
#include "partition/regions/amount.h"

namespace fastpath::partition::regions {

struct Increments {
  struct One {
    std::string name;
    Amount amount = 0;
    bool operator==(const One&) const = default;
  };
  std::vector<One> list;
  // The write does nothing else, so it need not compete with other regions' writes.
  bool only = false;
  bool operator==(const Increments&) const = default;
};

// `before` and `after` are the encoded items, or empty if there is none. `update` is null for a
// put. expression/addend.h has the forms of an increment.
// InvalidArgument: the write gives a counter a value, or an increment, that
// is no count.
absl::StatusOr<Increments> FindIncrements(const api::Table& table, const api::UpdateTree* update,
                                          std::string_view before, std::string_view after);

// A transaction's lock keeps them in this form: u8(only), then an encoded item with a number for
// each counter. It is empty if there are none. Never-change.
std::string EncodeIncrements(const Increments& increments);
// DataLoss: not that form.
absl::StatusOr<Increments> DecodeIncrements(std::string_view bytes);

}  // namespace fastpath::partition::regions
