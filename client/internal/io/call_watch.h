// Applies a call's limit to the core, and reports the call to the program's hook.
//
// Threads: Begin and End on the core's; the rest on the thread that has the call at that time.
// Ownership: the loop and the hook outlive it.
#pragma once

#include <chrono>
#include <forward_list>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "client/internal/loop.h"
#include "client/limit.h"

namespace fastpath::client::internal {

class CallWatch {
 public:
  using Hook = decltype(Options::on_call);

  // Call it on the thread that begins the call. Null: the call has no limit, and is not reported.
  // A null `operation` is never reported.
  static std::unique_ptr<CallWatch> IfNeeded(Loop& loop, const Hook& hook, const char* operation,
                                             const std::string& trace);

  // Returns the record for the call's operations. Until End, a stop token can end them.
  std::shared_ptr<CallRecord> Begin(Core& core);
  void End();
  void Report(Outcome outcome, api::Code code) const noexcept;
  const LimitPtr& limit() const { return limit_; }
  const std::string& trace() const { return trace_; }

 private:
  Loop* loop_ = nullptr;
  const Hook* hook_ = nullptr;  // Null: the call is not reported.
  const char* operation_ = nullptr;
  std::string trace_;
  LimitPtr limit_;
  std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  std::shared_ptr<CallRecord> record_;
  CallRecord ended_;  // A copy, since requests that the call no longer needs may go on.
  std::forward_list<std::stop_callback<std::function<void()>>> on_stop_;
};

}  // namespace fastpath::client::internal
