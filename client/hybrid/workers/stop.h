// Sources of stop requests other than a worker's owner: signals, and other requests.
//
// Threads: any.
#pragma once

#include <deque>
#include <functional>
#include <initializer_list>
#include <stop_token>

#include "absl/status/status.h"

namespace fastpath::hybrid {

// From the first call on, SIGINT or SIGTERM requests a stop on the returned token, and a second
// signal ends the process at once. Every call returns the same token.
std::stop_token StopOnSignals();

// A source that stops as soon as one of `causes` does. A stop of the source does not reach them.
class AnyStop {
 public:
  explicit AnyStop(std::initializer_list<std::stop_token> causes);
  AnyStop(const AnyStop&) = delete;
  AnyStop& operator=(const AnyStop&) = delete;

  std::stop_source source() const { return source_; }
  std::stop_token token() const { return source_.get_token(); }

 private:
  std::stop_source source_;
  std::deque<std::stop_callback<std::function<void()>>> links_;
};

// A call returns this Cancelled error if a stop has ended it early.
absl::Status StoppedError();

}  // namespace fastpath::hybrid
