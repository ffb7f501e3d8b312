// The rules of fresh reads that clients, nodes and the pair share (client/hybrid/DESIGN.md "Fresh
// reads").
//
// Thread-safe: no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "partition/api.pb.h"

namespace fastpath::requests {

// The daemon gives up first and the reader last, because the daemon knows the reason best.
inline constexpr int64_t kDaemonWait_us = 750'000;
inline constexpr int64_t kRelayWait_us = 850'000;
inline constexpr int64_t kFreshWait_us = 950'000;
inline constexpr size_t kAsideHashesLimit = 100;
inline constexpr size_t kBarrierKeysLimit = 100;
inline constexpr size_t kNotFreshLimitBytes = 1000;  // The longest message of a daemon.

// FRESH_NO for eventual reads and all other requests.
api::Fresh FreshOf(const api::Request& request);
// The tables of a request that FreshOf accepts, each once. The views point into it.
absl::InlinedVector<std::string_view, 1> TablesRead(const api::Request& request);

// No commit of PostgreSQL reaches a table that Fastpath leads.
inline bool NeedsBarrier(const api::Table& table) {
  return !table.fresh_pair().empty() && !table.write_behind().items() &&
         !table.write_behind().unfed();
}

// Takes an api::WriteRequest or an api::TransactItem. Null: it has no condition.
template <class Write>
const api::Condition* ConditionOf(const Write& write) {
  if constexpr (requires { write.check(); }) {
    if (write.has_check()) return &write.check().condition();
  }
  if (write.update().has_condition()) return &write.update().condition();
  if (write.put().has_condition()) return &write.put().condition();
  return write.delete_().has_condition() ? &write.delete_().condition() : nullptr;
}
bool HasCondition(const api::Request& request);
// Whether the condition of a write must wait for the table's barrier. An invalid one need not.
bool NeedsBarrier(const api::Table& table, const api::Condition& condition, bool is_check);

// The label of the metrics, such as "no_daemon". Never change it.
const char* ReasonName(api::NotFresh::Reason reason);
// `why` completes "... is not fresh (no_daemon): ".
api::Reply NotFreshReply(std::string_view table, api::NotFresh::Reason reason,
                         std::string_view why);

}  // namespace fastpath::requests
