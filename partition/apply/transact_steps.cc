#include "partition/apply/transact_steps.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/apply/once.h"
#include "partition/apply/transact_tokens.h"
#include "partition/apply/transact_trial.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/txn/reasons.h"

namespace fastpath::partition {

namespace {

using command::Transact;

// A transaction's id is the client and sequence of the session that began it.
api::Session SessionOf(const std::string& id) {
  api::Session session;
  session.set_client(id.substr(0, kClientIdBytes));
  session.set_sequence(storage::GetBig(std::string_view(id).substr(kClientIdBytes)));
  return session;
}

bool IsOf(const api::Session& session, const std::string& id) {
  const api::Session own = SessionOf(id);
  return session.client() == own.client() && session.sequence() == own.sequence();
}

// A Commit has a claim for its token, also in the token's home group.
bool HasWellFormedCommit(const Transact::Begin& begin) {
  const Transact::Commit& commit = begin.commit();
  const auto in_request = [&](uint32_t item) {
    return item < static_cast<uint32_t>(commit.result().reasons_size());
  };
  return begin.token().empty() == (begin.claim() == 0) &&
         commit.items_size() == begin.writes_size() &&
         std::ranges::all_of(commit.items(), in_request);
}

bool WellFormed(const Transact::Begin& begin, const std::string& id) {
  const auto& elsewhere = begin.elsewhere();
  return (begin.has_commit() ? HasWellFormedCommit(begin) : IsOf(begin.session(), id)) &&
         begin.writes_size() <= kTransactItemLimit && elsewhere.size() <= kTransactItemLimit &&
         std::all_of(elsewhere.begin(), elsewhere.end(),
                     [](uint32_t bucket) { return bucket <= UINT16_MAX; });
}

bool IsToken(const std::string& token) {
  return !token.empty() && token.size() <= kTokenLimitBytes;
}

bool WellFormed(const Transact::Claim& claim) {
  const auto& tokens = claim.tokens();
  return tokens.size() <= kClaimsLimit &&
         std::all_of(tokens.begin(), tokens.end(), [](const Transact::Claim::Token& token) {
           return IsToken(token.token()) && token.place() <= UINT16_MAX;
         });
}

bool WellFormed(const Transact& transact) {
  if (transact.has_forget()) {
    return true;
  }
  if (transact.has_claim()) {
    return WellFormed(transact.claim());
  }
  if (transact.has_revoke()) {
    return IsToken(transact.revoke().token()) && transact.place() <= UINT16_MAX;
  }
  if (transact.id().size() != kTransactIdBytes || transact.place() > UINT16_MAX) {
    return false;
  }
  switch (transact.step_case()) {
    case Transact::kBegin:
      return WellFormed(transact.begin(), transact.id());
    case Transact::kPrepare:
      return IsOf(transact.prepare().session(), transact.id()) &&
             transact.prepare().writes_size() <= kTransactItemLimit;
    default:
      return transact.step_case() != Transact::STEP_NOT_SET;
  }
}

bool Conflicts(const command::Outcome& outcome) {
  const auto& reasons = outcome.transact().reasons();
  return std::any_of(reasons.begin(), reasons.end(), [](const api::TransactReason& reason) {
    return reason.code() == api::CONFLICT;
  });
}

void Cancel(command::Outcome& outcome) {
  Refuse(outcome, api::TRANSACTION_CANCELLED, kCancelledMessage);
  outcome.set_state(command::ABORTED);
  outcome.mutable_transact()->clear_capacity();
  outcome.mutable_transact()->clear_projected();
}

// 0 before command version 18.
Stamp PresentRestoreTime(const GroupState& state, const ChunkStep& step) {
  return step.version >= kJournalVersion ? state.restore_clock.At(step.stamp) : 0;
}

void RecordBegun(GroupState& state, Chunk& chunk, const ChunkStep& step) {
  const Transact& transact = step.command->transact();
  TransactRecord record{.place = static_cast<storage::Bucket>(transact.place()),
                        .state = step.outcome->state(),
                        .stamp = step.command->stamp(),
                        .token = transact.begin().token(),
                        .restore_time = step.outcome->restore_time()};
  for (const uint32_t bucket : transact.begin().elsewhere()) {
    record.elsewhere.push_back(static_cast<storage::Bucket>(bucket));
  }
  state.transactions.Put(transact.id(), std::move(record), chunk.rows);
}

// Refuses a Begin whose session has been forgotten while its transaction's record is still here.
bool RefuseBegun(const GroupState& state, ChunkStep& step) {
  const bool begun = state.transactions.Find(step.command->transact().id()) != nullptr;
  if (begun) {
    Refuse(*step.outcome, api::SESSION_EXPIRED, "the transaction was begun long ago");
  }
  return begun;
}

// Refuses a step that is in the wrong group, or finds no room. The refusal is not recorded, so the
// step can be tried again elsewhere or later.
bool RefuseMisplaced(const GroupState& state, const Chunk& chunk, ChunkStep& step) {
  const Transact& transact = step.command->transact();
  // A Begin belongs in the group of the transaction's place, a Prepare in any other.
  bool here =
      transact.has_begin() == state.catalog.Owns(static_cast<storage::Bucket>(transact.place()));
  for (const TransactPart& part : step.parts) {
    here = here && (part.table == nullptr || part.key_error.has_value() || part.cell != nullptr);
  }
  if (!here) {
    Refuse(*step.outcome, api::WRONG_GROUP,
           absl::StrCat("not all of the transaction is in the range of group ",
                        state.catalog.group()));
    return true;
  }
  const bool locks = transact.has_prepare() || !transact.begin().elsewhere().empty();
  size_t beside = 0;
  for (const TransactPart& part : step.parts) {
    beside += (part.fence != nullptr ? 1 : 0) + (part.owed != nullptr ? 1 : 0);
  }
  const KeyShare share = state.catalog.ShareAt(step.version);
  const bool full = chunk.locks.size() + step.parts.size() + beside > share.Scale(kLockLimit) ||
                    (transact.has_begin() &&
                     state.transactions.records().size() >= share.Scale(kTransactRecordLimit));
  if (locks && full) {
    Refuse(*step.outcome, api::OVERLOADED, "too many transactions are under way in the group");
  }
  return locks && full;
}

absl::Status BeginFirst(GroupState& state, Chunk& chunk, ChunkStep& step, Trial& trial) {
  const bool alone = step.command->transact().begin().elsewhere().empty();
  if (!trial.possible && (alone || Conflicts(*step.outcome))) {
    Cancel(*step.outcome);
  } else if (!trial.possible) {
    // It will abort, but the other groups are asked first: the client gets all reasons.
    step.outcome->set_state(command::PENDING);
    RecordBegun(state, chunk, step);
  } else if (alone) {
    step.outcome->set_state(command::COMMITTED);
    return ExecuteParts(state, chunk, step, trial);
  } else {
    step.outcome->set_state(command::PENDING);
    LockParts(chunk, step, trial);
    RecordBegun(state, chunk, step);
  }
  return absl::OkStatus();
}

// The outcome becomes that of the whole transaction. It names the attempt, so that a retry can
// resolve the other groups' locks before it answers.
absl::Status CommitLast(GroupState& state, Chunk& chunk, ChunkStep& step, Trial& trial) {
  const Transact& transact = step.command->transact();
  const Transact::Commit& commit = transact.begin().commit();
  command::Outcome& outcome = *step.outcome;
  api::TransactWriteResult result = commit.result();
  MergeOutcome(commit.items(), outcome, result);
  *outcome.mutable_transact() = std::move(result);
  if (!commit.possible() || !trial.possible) {
    BoundItems(*outcome.mutable_transact()->mutable_reasons());
    Cancel(outcome);
    return absl::OkStatus();
  }
  outcome.mutable_transact()->clear_reasons();
  outcome.set_state(command::COMMITTED);
  outcome.add_known()->set_id(transact.id());
  state.restore_clock.Raise(state.catalog.group(), commit.restore_time(), step.stamp, chunk.rows);
  outcome.set_restore_time(PresentRestoreTime(state, step));
  RecordBegun(state, chunk, step);
  return ExecuteParts(state, chunk, step, trial);
}

absl::Status BeginOnce(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const Transact& transact = step.command->transact();
  const Transact::Begin& begin = transact.begin();
  if (RefuseMisplaced(state, chunk, step) || RefuseBegun(state, step)) {
    return absl::OkStatus();
  }
  absl::StatusOr<bool> answered = AnswerByToken(state, chunk, step);
  if (!answered.ok() || *answered) {
    return answered.status();
  }
  absl::StatusOr<bool> done = TryParts(state, chunk, step);
  if (!done.ok() || !*done) {
    return done.status();
  }
  Trial trial = *std::exchange(chunk.trial, std::nullopt);
  if (absl::Status begun =
          (begin.has_commit() ? CommitLast : BeginFirst)(state, chunk, step, trial);
      !begun.ok()) {
    return begun;
  }
  if (step.outcome->state() != command::ABORTED) {
    RememberToken(state, chunk, step);
  }
  RecordOutcome(state, chunk, step, begin.session(),
                static_cast<storage::Bucket>(transact.place()));
  return absl::OkStatus();
}

// An earlier try of the client may have been decided in this group. A later one must get the same
// answer, whichever group decides it.
absl::StatusOr<bool> AnswerAsker(const GroupState& state, const Chunk& chunk, ChunkStep& step) {
  const Transact::Prepare& prepare = step.command->transact().prepare();
  if (!prepare.has_asker()) {
    return false;
  }
  const SessionTable::Verdict verdict = state.sessions.Judge(
      prepare.asker(), step.stamp, step.version, state.catalog.ShareAt(step.version));
  if (verdict == SessionTable::Verdict::kExpired) {
    Refuse(*step.outcome, api::SESSION_EXPIRED, "the client is done with the transaction");
    return true;
  }
  if (verdict != SessionTable::Verdict::kRecorded) {
    return false;
  }
  const absl::Status answered = AnswerRecorded(state, chunk, step, prepare.asker());
  step.outcome->clear_state();  // Nothing is locked for this attempt.
  return answered.ok() ? absl::StatusOr<bool>(true) : answered;
}

// A Prepare must count once. A repeat after the Resolve would lock the items again, and a request
// that found those locks and the COMMITTED record would commit the writes a second time.
absl::Status PrepareOnce(GroupState& state, Chunk& chunk, ChunkStep& step) {
  if (RefuseMisplaced(state, chunk, step)) {
    return absl::OkStatus();
  }
  if (absl::StatusOr<bool> answered = AnswerAsker(state, chunk, step);
      !answered.ok() || *answered) {
    return answered.status();
  }
  absl::StatusOr<bool> done = TryParts(state, chunk, step);
  if (!done.ok() || !*done) {
    return done.status();
  }
  Trial trial = *std::exchange(chunk.trial, std::nullopt);
  if (!trial.possible) {
    Cancel(*step.outcome);
    return absl::OkStatus();
  }
  step.outcome->set_state(command::PENDING);
  step.outcome->set_restore_time(PresentRestoreTime(state, step));
  LockParts(chunk, step, trial);
  if (!step.parts.empty()) {
    const storage::DataKeyParts first = *storage::ParseDataKey(step.parts.front().cell->key());
    RecordOutcome(state, chunk, step, step.command->transact().prepare().session(),
                  storage::BucketOf(first.hash));
  }
  return absl::OkStatus();
}

// Replaces the Begin's recorded answer, if there still is one, with the decision.
absl::Status AmendOutcome(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const Transact& transact = step.command->transact();
  const api::Session session = SessionOf(transact.id());
  if (!state.sessions.RecordKey(session).has_value()) {
    return absl::OkStatus();
  }
  command::Outcome outcome;
  *outcome.mutable_transact() = transact.decide().result();
  if (transact.decide().commit()) {
    outcome.set_state(command::COMMITTED);
  } else {
    Cancel(outcome);
  }
  return state.sessions.Amend(session, RecordOf(state, chunk, session), outcome.SerializeAsString(),
                              chunk.session_changes);
}

// The first decision is final. A later Decide only learns it.
absl::Status Decide(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const Transact& transact = step.command->transact();
  const TransactRecord* record = state.transactions.Find(transact.id());
  if (record == nullptr || record->state != command::PENDING) {
    step.outcome->set_state(record == nullptr ? command::NO_TRANSACTION : record->state);
    step.outcome->set_restore_time(record == nullptr ? 0 : record->restore_time);
    return absl::OkStatus();
  }
  const bool commit = transact.decide().commit();
  if (absl::Status decided = DecideToken(state, chunk, step, *record); !decided.ok()) {
    return decided;
  }
  step.outcome->set_state(commit ? command::COMMITTED : command::ABORTED);
  const Stamp restore_time =
      commit ? std::max(transact.decide().restore_time(), PresentRestoreTime(state, step)) : 0;
  step.outcome->set_restore_time(restore_time);
  state.transactions.Decide(transact.id(), step.outcome->state(), restore_time, chunk.rows);
  if (absl::Status amended = AmendOutcome(state, chunk, step); !amended.ok()) {
    return amended;
  }
  return ReleaseLocks(state, chunk, transact.id(), commit, step.command->stamp(), restore_time);
}

void Forget(GroupState& state, Chunk& chunk, const Transact& transact) {
  for (const std::string& id : transact.forget().ids()) {
    const TransactRecord* record = state.transactions.Find(id);
    if (record != nullptr && record->state != command::PENDING) {
      state.transactions.Forget(id, chunk.rows);
    }
  }
}

}  // namespace

void LocateTransact(const GroupState& state, Chunk& chunk, ChunkStep& step) {
  const Transact& transact = step.command->transact();
  if (!WellFormed(transact)) {
    return;
  }
  LocateToken(state, chunk, step);
  switch (transact.step_case()) {
    case Transact::kBegin:
      LocateRecorded(state, chunk, transact.begin().session());
      return LocateParts(state, chunk, step, transact.begin().writes());
    case Transact::kPrepare:
      LocateRecorded(state, chunk, transact.prepare().session());
      LocateRecorded(state, chunk, transact.prepare().asker());
      return LocateParts(state, chunk, step, transact.prepare().writes());
    case Transact::kDecide:
      LocateRecorded(state, chunk, SessionOf(transact.id()));
      return LocateLocks(state, chunk, transact.id());
    case Transact::kResolve:
      return LocateLocks(state, chunk, transact.id());
    case Transact::kRevoke:
      return LocateRecorded(state, chunk, transact.revoke().session());
    default:
      return;
  }
}

absl::Status EvaluateTransact(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const Transact& transact = step.command->transact();
  if (!WellFormed(transact)) {
    Refuse(*step.outcome, api::INVALID, "a transaction's step that is malformed");
    return absl::OkStatus();
  }
  switch (transact.step_case()) {
    case Transact::kBegin:
      return Once(state, chunk, step, transact.begin().session(), BeginOnce);
    case Transact::kPrepare:
      return Once(state, chunk, step, transact.prepare().session(), PrepareOnce);
    case Transact::kDecide:
      return Decide(state, chunk, step);
    case Transact::kResolve:
      return ReleaseLocks(state, chunk, transact.id(), transact.resolve().commit(),
                          step.command->stamp(), transact.resolve().restore_time());
    case Transact::kClaim:
      return ClaimTokens(state, chunk, step);
    case Transact::kRevoke:
      return RevokeClaim(state, chunk, step);
    default:
      Forget(state, chunk, transact);
      return absl::OkStatus();
  }
}

}  // namespace fastpath::partition
