// The base of an operation that makes several calls under one deadline. `Self` is the derived
// class. Create it with std::make_shared; its pending calls keep it alive.
//
// Threads: the core's.
#pragma once

#include <memory>
#include <utility>

#include "client/internal/core.h"

namespace fastpath::client::internal {

template <class Self>
class MultiCall : public std::enable_shared_from_this<Self> {
 protected:
  // `timeout` is as for Core::Call, and covers all calls together.
  MultiCall(Core& core, Micros timeout) : core_(core), deadline_(core.DeadlineAfter(timeout)) {}

  // Sends the request after `pause`, and passes its answer to `next`.
  void Call(api::Request request, Target target, void (Self::*next)(Answer), Micros pause = 0) {
    core_.Call(
        std::move(request), target, TimeLeft(),
        [self = this->shared_from_this(), next](Answer answer) {
          (self.get()->*next)(std::move(answer));
        },
        pause, began_);
  }

  Micros TimeLeft() const { return core_.TimeoutUntil(deadline_); }
  // Whether the deadline has passed, or will have after `pause`.
  bool Overdue(Micros pause = 0) const {
    return core_.ports().clock->Monotonic() + pause >= deadline_;
  }

  Core& core_;

 private:
  const Micros deadline_;
  const uint64_t began_ = core_.Moment();  // So the calls of a fresh read share one barrier.
};

}  // namespace fastpath::client::internal
