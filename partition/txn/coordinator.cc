#include "partition/txn/coordinator.h"

#include <algorithm>
#include <utility>

#include "partition/commands/known_fields.h"
#include "partition/commands/limits.h"
#include "partition/txn/reasons.h"

namespace fastpath::partition {

using Action = TransactCoordinator::Action;

TransactCoordinator::TransactCoordinator(Items own, std::vector<Items> parts)
    : own_(std::move(own)), parts_(std::move(parts)) {}

TransactCoordinator TransactCoordinator::Adopt(command::TransactState state, size_t parts) {
  TransactCoordinator adopted({}, std::vector<Items>(parts));
  adopted.adopted_ = true;
  adopted.recorded_ = true;
  adopted.commit_ = state == command::COMMITTED;
  adopted.stage_ = state == command::PENDING ? Stage::kDeciding : Stage::kResolving;
  return adopted;
}

TransactCoordinator TransactCoordinator::Attempt(Items own, std::vector<Items> parts) {
  TransactCoordinator attempt(std::move(own), std::move(parts));
  attempt.commits_last_ = true;
  return attempt;
}

TransactCoordinator TransactCoordinator::Repeat(api::TransactWriteResult result, size_t parts) {
  TransactCoordinator repeat({}, std::vector<Items>(parts));
  repeat.result_ = std::move(result);
  repeat.stage_ = Stage::kResolving;
  return repeat;
}

TransactCoordinator::Actions TransactCoordinator::Start() {
  if (stage_ == Stage::kResolving) {
    return Finish(commit_ ? command::COMMITTED : command::ABORTED);
  }
  if (stage_ == Stage::kDeciding) {
    SetCode();
    return {{Do::kDecide}};
  }
  if (commits_last_) {
    return PrepareAll();
  }
  stage_ = Stage::kBeginning;
  return {{Do::kBegin}};
}

TransactCoordinator::Actions TransactCoordinator::Begun(const command::Outcome& outcome) {
  if (stage_ != Stage::kBeginning) {
    return {};
  }
  Take(own_, outcome);
  if (outcome.code() != api::OK || outcome.state() != command::PENDING || outcome.repeated()) {
    return End(outcome);
  }
  recorded_ = true;
  return PrepareAll();
}

TransactCoordinator::Actions TransactCoordinator::PrepareAll() {
  stage_ = Stage::kPreparing;
  waiting_.assign(parts_.size(), true);
  missing_ = parts_.size();
  if (expired_) {
    return Expired();
  }
  Actions actions;
  for (size_t part = 0; part < parts_.size(); ++part) {
    actions.push_back({Do::kPrepare, part});
  }
  return actions;
}

// Ends a transaction that needs no Prepare after its Begin.
TransactCoordinator::Actions TransactCoordinator::End(const command::Outcome& outcome) {
  code_ = outcome.code();
  message_ = outcome.message();
  // A recorded answer usually covers the whole transaction. After a conflict at the Begin it covers
  // only the home group's items, and Take has already copied those.
  const int recorded = outcome.transact().reasons_size();
  if (outcome.repeated() && (recorded == 0 || recorded == result_.reasons_size())) {
    result_ = outcome.transact();
  } else if (outcome.repeated() && recorded != static_cast<int>(own_.size())) {
    result_.clear_reasons();  // The home group has split since, so they fit other items.
  }
  if (outcome.code() == api::OK && outcome.state() == command::PENDING) {
    code_ = api::NOT_READY;
    message_ = "the transaction is being finished";
    result_.clear_capacity();
    result_.clear_projected();
  }
  if (code_ != api::TRANSACTION_CANCELLED) {
    result_.clear_reasons();
  }
  // An earlier attempt committed it. Resolve again, so that all its writes can be read.
  if (code_ == api::OK && !parts_.empty()) {
    return Finish(command::COMMITTED);
  }
  stage_ = Stage::kDone;
  return {{Do::kAnswer}};
}

TransactCoordinator::Actions TransactCoordinator::Prepared(size_t part,
                                                           const command::Outcome& outcome) {
  if (stage_ != Stage::kPreparing || !waiting_[part]) {
    return {};
  }
  waiting_[part] = false;
  --missing_;
  // A refused Prepare is not recorded. So a recorded refusal is the answer of an earlier try that
  // this group has decided. Its client may have heard it, so this try must not start again instead.
  if (outcome.repeated() && outcome.code() != api::OK) {
    result_ = outcome.transact();
    commit_ = false;
    again_ = false;
    answered_before_ = true;
    missing_ = 0;
  } else if (outcome.code() == api::WRONG_GROUP ||
             (outcome.repeated() && outcome.state() != command::PENDING)) {
    commit_ = false;
    again_ = true;
  } else {
    Take(parts_[part], outcome);
    prepared_time_ = std::max(prepared_time_, outcome.restore_time());
  }
  return DecideIfReady();
}

TransactCoordinator::Actions TransactCoordinator::DecideIfReady() {
  if (missing_ > 0) {
    return {};
  }
  if (commits_last_) {
    stage_ = Stage::kCommitting;
    return {{Do::kCommit}};
  }
  stage_ = Stage::kDeciding;
  SetCode();
  return {{Do::kDecide}};
}

command::Transact::Commit TransactCoordinator::TakeCommit() {
  command::Transact::Commit commit;
  if (!again_) {
    commit.set_possible(commit_);
    commit.set_restore_time(prepared_time_);
    if (!answered_before_) {
      commit.mutable_items()->Add(own_.begin(), own_.end());
    }
    BoundItems(*result_.mutable_reasons());
    commit.mutable_result()->Swap(&result_);
    // The other groups may have a newer version.
    if (!FullyKnown(commit)) commit.DiscardUnknownFields();
  }
  result_.Clear();
  return commit;
}

TransactCoordinator::Actions TransactCoordinator::Committed(const command::Outcome& outcome) {
  recorded_ = outcome.state() == command::COMMITTED && !outcome.repeated();
  return Finish(recorded_ ? command::COMMITTED : command::ABORTED);
}

TransactCoordinator::Actions TransactCoordinator::CommitRefused() {
  if (!withdrawing_ || again_ || answered_before_) {
    return Finish(command::ABORTED);
  }
  commit_ = false;
  again_ = true;
  gave_way_ = true;
  return {{Do::kCommit}};
}

// The Commit may be in the log already, so only its outcome or its refusal ends this stage.
TransactCoordinator::Actions TransactCoordinator::WithdrawCommit() {
  return std::exchange(withdrawing_, true) ? Actions() : Actions{{Do::kWithdraw}};
}

TransactCoordinator::Actions TransactCoordinator::Expired() {
  if (stage_ == Stage::kCommitting) {
    return WithdrawCommit();
  }
  expired_ = true;
  command::Outcome late;
  late.set_code(api::OVERLOADED);
  late.set_message("the item's group did not answer in time");
  Actions actions;
  for (size_t part = 0; part < parts_.size() && stage_ == Stage::kPreparing; ++part) {
    Actions next = Prepared(part, late);
    actions.insert(actions.end(), next.begin(), next.end());
  }
  return actions;
}

TransactCoordinator::Actions TransactCoordinator::GiveWay() {
  if (stage_ == Stage::kCommitting) {
    return WithdrawCommit();
  }
  if (stage_ != Stage::kPreparing) {
    return {};
  }
  commit_ = false;
  again_ = true;
  gave_way_ = true;
  missing_ = 0;
  return DecideIfReady();
}

TransactCoordinator::Actions TransactCoordinator::Decided(command::TransactState state) {
  if (stage_ != Stage::kDeciding) {
    return {};
  }
  // Another request ended the transaction.
  if (commit_ && state != command::COMMITTED) {
    commit_ = false;
    command::Outcome ended;
    ended.set_code(api::CONFLICT);
    ended.set_message("the transaction was ended by a request that met it");
    Take(own_, ended);
    for (const Items& part : parts_) {
      Take(part, ended);
    }
    SetCode();
  }
  if (state == command::NO_TRANSACTION && !adopted_) {
    // The record is already forgotten, and it may have been committed.
    code_ = api::UNKNOWN;
    message_ = "the transaction was ended by others, it is not known how";
    result_.clear_reasons();
  }
  return Finish(state);
}

// Resolves it in every group. The client need not wait for that if nothing is written.
TransactCoordinator::Actions TransactCoordinator::Finish(command::TransactState state) {
  commit_ = state == command::COMMITTED;
  stage_ = Stage::kResolving;
  waiting_.assign(parts_.size(), true);
  missing_ = parts_.size();
  Actions actions;
  if (!commit_ && !adopted_) {
    actions.push_back({Do::kAnswer});
  }
  for (size_t part = 0; part < parts_.size(); ++part) {
    actions.push_back({Do::kResolve, part});
  }
  return actions;
}

TransactCoordinator::Actions TransactCoordinator::Resolved(size_t part,
                                                           const api::GroupStamp& stamp) {
  if (stage_ != Stage::kResolving || !waiting_[part]) {
    return {};
  }
  waiting_[part] = false;
  *result_.add_stamps() = stamp;
  if (--missing_ > 0) {
    return {};
  }
  stage_ = Stage::kDone;
  Actions actions;
  if (commit_ && !adopted_) {
    actions.push_back({Do::kAnswer});
  }
  if (recorded_) {
    actions.push_back({Do::kForget});
  }
  return actions;
}

// Merges one group's outcome into the result: the reasons of a refusal, and the capacity.
void TransactCoordinator::Take(const Items& items, const command::Outcome& outcome) {
  size_t total = own_.size();
  for (const Items& part : parts_) {
    total += part.size();
  }
  while (result_.reasons_size() < static_cast<int>(total)) {
    result_.add_reasons();
  }
  commit_ = MergeOutcome(items, outcome, result_) && commit_;
}

void TransactCoordinator::SetCode() {
  code_ = commit_ ? api::OK : api::TRANSACTION_CANCELLED;
  message_ = commit_ ? std::string() : std::string(kCancelledMessage);
  if (commit_) {
    result_.clear_reasons();
  } else {
    result_.clear_capacity();
    result_.clear_projected();
    if (again_) {
      result_.clear_reasons();
    }
    BoundItems(*result_.mutable_reasons());
  }
}

}  // namespace fastpath::partition
