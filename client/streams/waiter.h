// The callback of a call that waits for a stream's own work. If the call's limit comes first, the
// callback gets that failure, and the work goes on for later calls.
//
// Threads: the client's.
#pragma once

#include <memory>
#include <stop_token>
#include <utility>

#include "client/client.h"

namespace fastpath::client::internal {

template <class T>
class Waiter {
 public:
  // `limit` may be null.
  Waiter(Client& client, typename Operation<T>::Callback done, LimitPtr limit)
      : state_(std::make_shared<State>(State{std::move(done)})) {
    if (limit == nullptr) return;
    state_->ended = std::stop_source();
    const LimitScope scope(std::move(limit));
    AwaitLimit(client);
  }

  bool ended() const { return state_->done == nullptr; }

  // Only the first result counts.
  void operator()(Result<T> result) const {
    if (ended()) return;
    state_->ended.request_stop();
    const LimitScope unlimited(nullptr);
    std::exchange(state_->done, nullptr)(std::move(result));
  }

 private:
  struct State {
    typename Operation<T>::Callback done;
    std::stop_source ended{std::nostopstate};
  };

  void AwaitLimit(Client& client) const {
    client.Sleep(kDeadlineLimit)
        .StopOn(state_->ended.get_token())
        .Then([self = *this, &client](const Result<Nothing>& slept) {
          slept.ok() ? self.AwaitLimit(client) : self(slept.failure());
        });
  }

  std::shared_ptr<State> state_;
};

}  // namespace fastpath::client::internal
