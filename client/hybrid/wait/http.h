// One HTTP request, with a limit in time: GET, and the whole answer.
//
// Threads: any; blocks.
#pragma once

#include <chrono>
#include <string>

#include "absl/status/statusor.h"

namespace fastpath::hybrid {

struct HttpAnswer {
  int status = 0;
  std::string body;
};
// `address`: "host:port". Unavailable: there is no answer, or it is not HTTP.
absl::StatusOr<HttpAnswer> HttpGet(const std::string& address, const std::string& target,
                                   std::chrono::steady_clock::time_point until);

}  // namespace fastpath::hybrid
