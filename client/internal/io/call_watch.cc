#include "client/internal/io/call_watch.h"

#include <algorithm>
#include <utility>

#include "client/call_report.h"
#include "client/fork.h"
#include "client/internal/io/terminate.h"

namespace fastpath::client::internal {

std::unique_ptr<CallWatch> CallWatch::IfNeeded(Loop& loop, const Hook& hook, const char* operation,
                                               const std::string& trace) {
  LimitPtr limit = LimitScope::Current();
  const bool reported = hook && operation != nullptr;
  if (limit == nullptr && !reported) return nullptr;
  auto watch = std::make_unique<CallWatch>();
  watch->loop_ = &loop;
  watch->hook_ = reported ? &hook : nullptr;
  watch->operation_ = operation;
  watch->trace_ = limit != nullptr && !limit->trace.empty() ? limit->trace : trace;
  watch->limit_ = std::move(limit);
  return watch;
}

std::shared_ptr<CallRecord> CallWatch::Begin(Core& core) {
  record_ = std::make_shared<CallRecord>();
  for (const Limit* limit = limit_.get(); limit != nullptr; limit = limit->outer.get()) {
    const auto now = std::chrono::steady_clock::now();
    const auto left =
        std::chrono::ceil<std::chrono::microseconds>(std::max(limit->until, now) - now);
    record_->deadline = std::min(record_->deadline, core.ports().clock->Monotonic() + left.count());
    if (limit->stop.stop_requested()) record_->stopped = true;
    if (record_->stopped || !limit->stop.stop_possible()) continue;
    on_stop_.emplace_front(limit->stop, [loop = loop_, record = record_, process = ProcessMark()] {
      if (process.inherited()) return;
      loop->Submit([record](Core* running, Loop::End end) {
        if (running != nullptr) running->Cancel(*record);
        end();
      });
    });
  }
  return record_;
}

void CallWatch::End() {
  on_stop_.clear();  // It waits for a thread that is inside Submit, so the loop may end afterwards.
  ended_ = *record_;
  if (ended_.wrote) NoteWrite(limit_.get());
}

void CallWatch::Report(Outcome outcome, api::Code code) const noexcept {
  if (hook_ == nullptr) return;
  const LimitScope unlimited(nullptr);
  const auto duration = std::chrono::steady_clock::now() - began_;
  const CallReport report{
      .operation = operation_,
      .table = ended_.table,
      .outcome = outcome,
      .code = code,
      .tries = ended_.tries,
      .node = ended_.node,
      .duration = std::chrono::duration_cast<std::chrono::microseconds>(duration),
      .trace_id = trace_};
  TerminateIfThrows([&] { (*hook_)(report); });
}

}  // namespace fastpath::client::internal
