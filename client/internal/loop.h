// Runs a core, and owns the client's thread. client/internal/io implements it on real ports, tests
// on simulated ones.
//
// Threads: Submit and Await on any. One thread at a time runs the core: the client's, or one that
// is inside Await.
#pragma once

#include <functional>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "client/internal/core.h"
#include "client/options.h"

namespace fastpath::client::internal {

class Loop {
 public:
  class Caller;  // A thread inside Await.
  // A job begins one operation. It calls this when the operation has ended, after its callback if
  // it was submitted.
  struct End {
    void operator()() const {
      if (loop != nullptr) loop->Ended(caller);
    }
    Loop* loop = nullptr;
    Caller* caller = nullptr;  // Null: nobody waits.
  };
  using Job = absl::AnyInvocable<void(Core*, End)>;

  virtual ~Loop() = default;
  // Runs `job` with the core, in order of submission. The job and its operation's callback run on
  // the client's thread, which is woken once per batch. After Stop, a job runs at once, on the
  // caller's thread, without a core.
  virtual void Submit(Job job) = 0;
  // The same, but it returns when the operation has ended. The job and the callback may run on any
  // thread inside Await, so they must not run a program's code.
  virtual void Await(Job job) = 0;
  // Stops the core, runs the work that this posts, and ends the thread. Call it on another thread.
  virtual void Stop() = 0;

 private:
  virtual void Ended(Caller* /*caller*/) {}
};

std::unique_ptr<Loop> StartLoop(Options options);
// Whether the calling thread is a client's own.
bool OnLoopThread();

}  // namespace fastpath::client::internal
