// A small coroutine type for programs that have none of their own. It runs at once until its
// first co_await; its result can be awaited or waited for. T may be void. Other coroutine types
// can await operations too; asio's needs client/asio.h.
//
//   Task<int> Total(Client& client) {
//     auto a = co_await client.Get(Key("stock", "a"));
//     ...
//     co_return n;
//   }
//   int n = Total(client).Wait();
//
// Threads: take the result once, by Wait() or by co_await, on any thread. An exception that
// leaves the coroutine aborts the process.
#pragma once

#include <condition_variable>
#include <coroutine>
#include <exception>
#include <memory>
#include <mutex>
#include <optional>
#include <type_traits>
#include <utility>

#include "client/fork.h"
#include "client/operation.h"

namespace fastpath::client {

template <class T>
class [[nodiscard]] Task {
  using Stored = std::conditional_t<std::is_void_v<T>, bool, T>;

  // Shared by the coroutine and the Task: either may end first.
  struct State {
    std::mutex mutex;
    std::condition_variable arrived;
    std::optional<Stored> value;
    std::coroutine_handle<> waiting;
    internal::ProcessMark process;  // A child of fork() has no thread that could end the coroutine.
  };

  struct Promise {
    std::shared_ptr<State> state = std::make_shared<State>();
    Task get_return_object() { return Task(state); }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void unhandled_exception() { std::terminate(); }
    void End(Stored value) {
      std::coroutine_handle<> waiting;
      {
        std::lock_guard lock(state->mutex);
        state->value = std::move(value);
        waiting = state->waiting;
        state->arrived.notify_one();
      }
      if (waiting) waiting.resume();
    }
  };

  struct ValuePromise : Promise {
    void return_value(Stored value) { this->End(std::move(value)); }
  };
  struct VoidPromise : Promise {
    void return_void() { this->End(true); }
  };

 public:
  using promise_type = std::conditional_t<std::is_void_v<T>, VoidPromise, ValuePromise>;

  T Wait() && {
    internal::CheckMayBlock();
    std::unique_lock lock(state_->mutex);
    if (!state_->value) state_->process.AbortIfInherited();
    state_->arrived.wait(lock, [&] { return state_->value.has_value(); });
    if constexpr (!std::is_void_v<T>) return *std::move(state_->value);
  }

  bool await_ready() { return false; }
  bool await_suspend(std::coroutine_handle<> waiting) {
    std::lock_guard lock(state_->mutex);
    if (state_->value) return false;
    state_->process.AbortIfInherited();
    state_->waiting = waiting;
    return true;
  }
  T await_resume() {
    std::lock_guard lock(state_->mutex);
    if constexpr (!std::is_void_v<T>) return *std::move(state_->value);
  }

 private:
  explicit Task(std::shared_ptr<State> state) : state_(std::move(state)) {}
  std::shared_ptr<State> state_;
};

}  // namespace fastpath::client
