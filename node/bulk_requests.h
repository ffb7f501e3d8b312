// Says which of the clients' requests are background work, and what they cost
// (environment/background_budget.h).
//
// Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>

#include "partition/api.pb.h"

namespace fastpath::node {

inline bool IsBulk(const api::Request& request) {
  constexpr uint32_t kShortScanItems = 32;  // A scan with such a limit costs as little as a query.
  switch (request.op_case()) {
    case api::Request::kWrite:
      return request.background();
    case api::Request::kScan:
      return request.scan().limit() == 0 || request.scan().limit() > kShortScanItems;
    case api::Request::kExport:
    case api::Request::kVerifyIndex:
      return true;
    case api::Request::kReadStates:
      return request.read_states().has_scan();
    case api::Request::kBackup:  // The other steps must not wait: users' writes may wait for them.
      return request.backup().has_read() || request.backup().has_load();
    default:
      return false;
  }
}

// The account that pays for a bulk request.
std::string BulkAccountOf(const api::Request& request);

// The cost has two parts: the rows that the request brings, and those that its reply has read.
int64_t BulkUnitsOf(const api::Request& request, size_t bytes);
int64_t BulkUnitsOf(const api::Reply& reply);

}  // namespace fastpath::node
