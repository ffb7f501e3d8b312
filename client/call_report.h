// Describes a call that has ended, for Options::on_call. Plain values; the texts are valid only
// while the hook runs.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "client/result.h"

namespace fastpath::client {

struct CallReport {
  std::string_view operation;  // The method of Client, such as "Put" or "TransactWrite".
  // The call's first table. Empty if it has none, or if the client found its arguments invalid.
  std::string_view table;
  Outcome outcome = Outcome::kOk;
  api::Code code = api::OK;
  // The requests that were sent, with redirects and retries. A batch has one for each item.
  int tries = 0;
  uint32_t node = 0;  // The node that got the last of them. 0: none, or not known.
  std::chrono::microseconds duration{0};  // It includes all waiting in the client.
  std::string_view trace_id;              // See TraceScope and Operation::Traced.
};

}  // namespace fastpath::client
