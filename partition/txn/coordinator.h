// Coordinates one transaction over several groups (partition/DESIGN.md "Transactions"):
//
//   Begin at its place (the record is PENDING, that group's items are held)
//     -> Prepare in every other group, in parallel
//     -> Decide at the place: COMMITTED if all are prepared, else ABORTED
//     -> Resolve in every other group -> the client's answer -> Forget at the place
//
// A pure state machine: events in, actions out. The driver proposes each step in its group. It
// repeats a Prepare or Resolve whose answer is lost; applying them twice is safe. It gives up when
// it no longer leads the home group, and the next leader adopts the record. Value type, without
// clocks, threads or messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "partition/api.pb.h"
#include "partition/command.pb.h"

namespace fastpath::partition {

class TransactCoordinator {
 public:
  enum class Do { kBegin, kPrepare, kDecide, kResolve, kAnswer, kForget };
  struct Action {
    Do what = Do::kBegin;
    size_t part = 0;  // For kPrepare and kResolve: which group.
    bool operator==(const Action&) const = default;
  };
  using Actions = std::vector<Action>;

  // `own`: the request's indexes of the items in the home group. `parts`: the same for each other
  // group; there is at least one.
  TransactCoordinator(std::vector<int> own, std::vector<std::vector<int>> parts);
  // Takes over a transaction whose driver is gone, to abort or finish it.
  static TransactCoordinator Adopt(command::TransactState state, size_t parts);

  Actions Start();
  // The Begin was applied with this outcome.
  Actions Begun(const command::Outcome& outcome);
  // The outcome of a part's Prepare, or OVERLOADED if its group cannot be reached in time. After
  // WRONG_GROUP the transaction is cancelled without reasons, which makes clients try again.
  Actions Prepared(size_t part, const command::Outcome& outcome);
  // The deadline has passed. An undecided transaction is aborted as soon as it has begun.
  Actions Expired();
  // An older request waits for its items. If it is still preparing, it is cancelled without
  // reasons.
  Actions GiveWay();
  // `state`: the record's state after the Decide.
  Actions Decided(command::TransactState state);
  // The part's group has applied its Resolve.
  Actions Resolved(size_t part, const api::GroupStamp& stamp);

  // For kDecide and kResolve.
  bool commit() const { return commit_; }
  // For kDecide: the highest restore time of the Prepares.
  uint64_t prepared_time() const { return prepared_time_; }
  // For kDecide and kAnswer: the answer for the client.
  api::Code code() const { return code_; }
  const std::string& message() const { return message_; }
  const api::TransactWriteResult& result() const { return result_; }
  // Frees the result, which may be large, once the client has been answered.
  void Told() { result_ = {}; }
  // It is committed, but some groups have not resolved their locks yet.
  bool committed() const { return stage_ == Stage::kResolving && commit_; }
  bool done() const { return stage_ == Stage::kDone; }

 private:
  enum class Stage { kNew, kBeginning, kPreparing, kDeciding, kResolving, kDone };

  Actions End(const command::Outcome& outcome);
  Actions Finish(command::TransactState state);
  Actions DecideIfReady();
  void Take(const std::vector<int>& items, const command::Outcome& outcome);
  void SetCode();

  std::vector<int> own_;
  std::vector<std::vector<int>> parts_;
  Stage stage_ = Stage::kNew;
  bool adopted_ = false;
  bool recorded_ = false;  // A record exists and needs a Forget.
  bool expired_ = false;
  bool again_ = false;  // A part's group has split, or it gave way: the client should try again.
  bool commit_ = true;
  uint64_t prepared_time_ = 0;
  api::Code code_ = api::OK;
  std::string message_;
  api::TransactWriteResult result_;
  std::vector<bool> waiting_;  // Per part: its answer in this stage is still due.
  size_t missing_ = 0;
};

}  // namespace fastpath::partition
