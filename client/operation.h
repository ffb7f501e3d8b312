// A call of the client that has not begun yet. The program begins it once, in one of three
// ways, which are thin wrappers over the same callback:
//
//   client.Get(key).Then([](Result<GetAnswer> r) {...});   // callback
//   Result<GetAnswer> r = client.Get(key).Wait();          // blocking
//   Result<GetAnswer> r = co_await client.Get(key);        // client/task.h, client/asio.h
//
// GCC 12 compiles no braced list of objects inside a co_await expression: build
// items before it.
//
// An operation that is destroyed before it begins does nothing.
//
// Threads: begin it on any thread, also in another operation's callback. Callbacks and
// resumed coroutines run on the client's own thread and must not block it: Wait() aborts
// there. If the client is otherwise idle, Wait() may send and receive on the caller's thread.
// Ownership: an operation may outlive its client; if it begins after that, it is refused.
#pragma once

#include <chrono>
#include <condition_variable>
#include <coroutine>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "client/call_report.h"
#include "client/limit.h"
#include "client/result.h"

namespace fastpath::client {

namespace internal {
// Aborts with a message on a client's own thread: it would wait for itself.
void CheckMayBlock();
// Marks the constructors that only the library uses.
struct Own {};
}  // namespace internal

template <class T>
class [[nodiscard]] Operation {
 public:
  using Callback = absl::AnyInvocable<void(Result<T>)>;
  using Start = absl::AnyInvocable<void(Callback) &&>;
  // With `block` it returns only after the callback has run, which may be on the calling thread.
  using Begin = absl::AnyInvocable<void(Callback, bool block) &&>;
  explicit Operation(Start start) : begin_(BeginOf(std::move(start))) {}
  Operation(internal::Own /*own*/, Begin begin) : begin_(std::move(begin)) {}
  Operation(Operation&&) = default;
  Operation& operator=(Operation&&) = default;

  // `done` runs once, later, on the client's thread.
  void Then(Callback done) && { std::move(begin_)(std::move(done), /*block=*/false); }

  Result<T> Wait() && {
    internal::CheckMayBlock();
    std::optional<Result<T>> result;
    std::move(begin_)([&result](Result<T>&& r) { result.emplace(std::move(r)); }, /*block=*/true);
    return *std::move(result);
  }

  // The same call, which ends with CANCELLED once a stop is requested. A write is then refused if
  // it was not sent, and otherwise unknown. This and the next two also hold for a call's inner
  // steps.
  Operation StopOn(std::stop_token stop) && {
    return std::move(*this).Limited([stop = std::move(stop)] {
      return internal::NewLimit(stop, std::chrono::steady_clock::time_point::max());
    });
  }
  // The same call, which ends at this time unless its own deadline is earlier. If the time has
  // passed, nothing is sent.
  template <class Clock, class Duration>
  Operation Until(std::chrono::time_point<Clock, Duration> deadline) && {
    return std::move(*this).Limited([deadline] {
      const internal::LongSeconds at = deadline.time_since_epoch();
      return internal::NewTimeLimit(at - Clock::now().time_since_epoch());
    });
  }
  // Likewise, with a time that counts from the call's beginning.
  template <class Rep, class Period>
  Operation Within(std::chrono::duration<Rep, Period> time) && {
    return std::move(*this).Limited([time] { return internal::NewTimeLimit(time); });
  }

  // The same call with this trace id, also for its inner steps. Coroutines use it in place of a
  // TraceScope, which belongs to a thread.
  Operation Traced(std::string id) && {
    return std::move(*this).Limited([id = std::move(id)] { return internal::NewTraceLimit(id); });
  }

  // The same call with another result: `convert` takes a Result<T> and returns a Result<U>. It runs
  // on the thread that gets the result.
  template <class Convert>
  auto Map(Convert convert) && {
    using U = std::remove_reference_t<decltype(*convert(std::declval<Result<T>>()))>;
    auto begin = [begin = std::move(begin_), convert = std::move(convert)](
                     typename Operation<U>::Callback done, bool block) mutable {
      auto converted = [convert = std::move(convert), done = std::move(done)](
                           Result<T>&& result) mutable { done(convert(std::move(result))); };
      std::move(begin)(std::move(converted), block);
    };
    return Operation<U>(internal::Own(), std::move(begin));
  }

  class Awaiter {
   public:
    explicit Awaiter(Start start) : begin_(BeginOf(std::move(start))) {}
    Awaiter(internal::Own /*own*/, Begin begin) : begin_(std::move(begin)) {}
    bool await_ready() const noexcept { return false; }
    void await_suspend(std::coroutine_handle<> waiting) {
      // Moved out first: the coroutine may be resumed, and this awaiter
      // destroyed, on the client's thread before the call returns here.
      Begin begin = std::move(begin_);
      const auto resume = [this, waiting](Result<T>&& result) {
        result_ = std::move(result);
        waiting.resume();
      };
      std::move(begin)(resume, /*block=*/false);
    }
    Result<T> await_resume() { return *std::move(result_); }

   private:
    Begin begin_;
    std::optional<Result<T>> result_;
  };
  Awaiter operator co_await() && { return Awaiter(internal::Own(), std::move(begin_)); }

 private:
  template <class MakeLimit>
  Operation Limited(MakeLimit make) && {
    auto limited = [begin = std::move(begin_), make = std::move(make)](Callback done,
                                                                       bool block) mutable {
      const internal::LimitPtr limit = make();
      auto leave = [limit, last = std::move(done)](Result<T>&& result) mutable {
        const internal::LimitScope outside(limit->outer);
        if (result.ok()) return last(std::move(result));
        last(internal::FailureWithin(*limit, result.failure()));
      };
      const internal::LimitScope inside(limit);
      std::move(begin)(std::move(leave), block);
    };
    return Operation(internal::Own(), std::move(limited));
  }

  // A Start may run a program's code in its steps, so the client's thread runs it to its end.
  static Begin BeginOf(Start start) {
    return [start = std::move(start)](Callback done, bool block) mutable {
      if (!block) return std::move(start)(std::move(done));
      std::mutex mutex;
      std::condition_variable arrived;
      bool ended = false;
      std::move(start)([&](Result<T> result) {
        done(std::move(result));
        // Notify under the lock: once it is released, the waiter may return and
        // destroy these variables.
        std::lock_guard lock(mutex);
        ended = true;
        arrived.notify_one();
      });
      std::unique_lock lock(mutex);
      arrived.wait(lock, [&] { return ended; });
    };
  }

  Begin begin_;
};

}  // namespace fastpath::client
