// Gives a trace id to the operations that this thread creates while the scope lives. Nodes write it
// into their log: for slow and failed requests, and at the level `debug` for all.
//
//   const TraceScope scope("4bf92f3577b34da6a3ce929d0e0e4736");
//
// Threads: a scope ends on the thread that made it, so it must not span a co_await. Coroutines use
// Operation::Traced.
#pragma once

#include <string>
#include <utility>

namespace fastpath::client {

class TraceScope {
 public:
  explicit TraceScope(std::string id) : outer_(std::exchange(Slot(), std::move(id))) {}
  ~TraceScope() { Slot().swap(outer_); }
  TraceScope(const TraceScope&) = delete;
  TraceScope& operator=(const TraceScope&) = delete;

  static const std::string& Current() { return Slot(); }  // Empty outside of any scope.

 private:
  static std::string& Slot();

  std::string outer_;
};

}  // namespace fastpath::client
