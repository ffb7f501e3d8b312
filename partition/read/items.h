// Reads of items by their keys: a Get, and one group's share of a transact-get. They hide expired
// items. The caller makes them linearizable, and settles locks first (holders.h).
//
// Threads: the executor of the group. Ownership: state and engine outlive it. A read that is under
// way when it is destroyed ends with Unavailable.
#pragma once

#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "partition/read/results.h"
#include "partition/state/group_state.h"

namespace fastpath::partition {

// The error of a read whose state machine was destroyed before the engine answered.
inline absl::Status StateReplacedError() {
  return absl::UnavailableError("the state that was read is being replaced");
}

class ItemReads {
 public:
  ItemReads(const GroupState* state, storage::Engine* engine) : state_(*state), engine_(engine) {}

  // As StateMachine's functions of the same names. `now` is log time.
  void Get(const api::GetRequest& request, Stamp now,
           absl::AnyInvocable<void(absl::StatusOr<GetAnswer>)> done);
  std::string RowKeyOf(const api::GetRequest& request) const;
  bool GetAtOnce(const api::GetRequest& request, const std::string& row_key, Stamp now,
                 api::GetResult& result);
  void Observe(const api::TransactGetRequest& request, Stamp now,
               absl::AnyInvocable<void(absl::StatusOr<ObserveAnswer>)> done);

 private:
  const GroupState& state_;
  storage::Engine* const engine_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // For late completions.
};

}  // namespace fastpath::partition
