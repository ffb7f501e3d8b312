// Joins operations into longer ones. Threads: as Operation's.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/fork.h"
#include "client/internal/operations.h"

namespace fastpath::client::internal {

// Ends inside the call that begins it, so use it only as a later step.
template <class T>
Operation<T> Finished(Result<T> result) {
  return Operation<T>([result = std::move(result)](auto done) mutable { done(std::move(result)); });
}

// Runs `first`, and then the operation that `next(result)` returns.
template <class U, class T, class Next>
Operation<U> Chain(Operation<T> first, Next next) {
  return Operation<U>([first = std::move(first), next = std::move(next)](auto done) mutable {
    std::move(first).Then(
        [next = std::move(next), done = std::move(done)](Result<T> result) mutable {
          next(std::move(result)).Then(std::move(done));
        });
  });
}

// Likewise with `next(value)`, but a failure of `first` ends the operation.
template <class U, class T, class Next>
Operation<U> AndThen(Operation<T> first, Next next) {
  return Chain<U>(std::move(first), [next = std::move(next)](Result<T> result) mutable {
    return result.ok() ? next(*std::move(result)) : Finished<U>(result.failure());
  });
}

template <class T>
Result<Nothing> WithoutValue(const Result<T>& result) {
  if (!result.ok()) return result.failure();
  return Nothing{};
}

// Runs the steps at once. Ends when all have ended, with the first failure. Only as a later step.
inline Operation<Nothing> AllOf(std::vector<Operation<Nothing>> steps) {
  struct Joined {
    size_t left;
    Operation<Nothing>::Callback done;
    Result<Nothing> result = Nothing{};
  };
  if (steps.empty()) return Finished<Nothing>(Nothing{});
  return Operation<Nothing>([steps = std::move(steps)](Operation<Nothing>::Callback done) mutable {
    const auto joined = std::make_shared<Joined>(Joined{steps.size(), std::move(done)});
    for (Operation<Nothing>& step : steps) {
      std::move(step).Then([joined](Result<Nothing> result) {
        if (joined->result.ok()) joined->result = std::move(result);
        if (--joined->left == 0) joined->done(std::move(joined->result));
      });
    }
  });
}

// Runs `work` on the client's thread after `sleep`, unless the client is closed first.
inline void RunAfter(Operation<Nothing> sleep, absl::AnyInvocable<void()> work) {
  const LimitScope unlimited(nullptr);
  std::move(sleep).Then([work = std::move(work)](const Result<Nothing>& woken) mutable {
    if (woken.ok()) work();
  });
}

// Leads calls from any thread to the client's thread. In a child of fork() it refuses them, also if
// the Client has been connected anew: the object that they are for acts in the parent's name.
class ClientThread {
 public:
  explicit ClientThread(Client& client) : client_(client) {}

  bool inherited() const { return process_.inherited(); }

  // Ends on the client's thread, or fails.
  Operation<Nothing> Enter() const {
    if (!inherited()) return client_.Sleep({});
    return Finished<Nothing>(Failure{Outcome::kRefused, api::SHUTTING_DOWN, kUsedAfterFork});
  }

  // An operation that calls `begin(done, limit)` on the client's thread. The operations that this
  // begins have no limit, since they also serve later calls.
  template <class T>
  Operation<T> Run(
      absl::AnyInvocable<void(typename Operation<T>::Callback, LimitPtr)> begin) const {
    Operation<T> entered([begin = std::move(begin)](typename Operation<T>::Callback done) mutable {
      const LimitPtr limit = LimitScope::Current();
      const LimitScope unlimited(nullptr);
      auto limited = [limit, done = std::move(done)](Result<T> result) mutable {
        const LimitScope scope(limit);
        done(std::move(result));
      };
      begin(std::move(limited), limit);
    });
    return AndThen<T>(
        Enter(), [entered = std::move(entered)](Nothing) mutable { return std::move(entered); });
  }

 private:
  Client& client_;
  const ProcessMark process_;
};

}  // namespace fastpath::client::internal
