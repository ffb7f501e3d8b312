// Carries a call's stop token, deadline and trace id to the operations that it consists of
// (client/DESIGN.md "Stopping a call"). Programs do not use it.
//
// Threads: any. A scope ends on the thread that made it.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <stop_token>
#include <string>

#include "client/result.h"

namespace fastpath::client::internal {

struct Limit;
using LimitPtr = std::shared_ptr<Limit>;

struct Limit {
  std::stop_token stop;
  std::chrono::steady_clock::time_point until;
  std::string trace;                // Empty: the operations keep their own.
  LimitPtr outer;                   // It applies too. May be null.
  std::atomic<bool> wrote = false;  // A step has had an effect, or may have.
};

// While it lives, the operations that this thread begins have this limit. Null: they have none.
class LimitScope {
 public:
  explicit LimitScope(LimitPtr limit);
  ~LimitScope();
  LimitScope(const LimitScope&) = delete;
  LimitScope& operator=(const LimitScope&) = delete;

  static LimitPtr Current();

 private:
  const LimitPtr limit_;
  const LimitPtr* const outer_;
};

// Returns a limit inside the current one.
LimitPtr NewLimit(std::stop_token stop, std::chrono::steady_clock::time_point until);
// The same for a time from now. This type holds any duration without an overflow.
using LongSeconds = std::chrono::duration<long double>;
LimitPtr NewTimeLimit(LongSeconds time);
// The same without a stop or a deadline of its own.
LimitPtr NewTraceLimit(std::string trace);
// Sets `wrote` here and in the outer limits. `limit` may be null.
void NoteWrite(Limit* limit);
// A call that was cut short after one of its writes is unknown, although its last step was refused.
Failure FailureWithin(const Limit& limit, Failure failure);

}  // namespace fastpath::client::internal
