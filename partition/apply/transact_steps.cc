// The steps of a transaction at apply (DESIGN 5 "Transactions"): what of it lies in
// one group. Who takes them there, and when, is txn/coordinator.h's.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/admission.h"
#include "partition/limits.h"
#include "partition/machine.h"
#include "partition/model/capacity.h"
#include "partition/model/codec.h"
#include "partition/require.h"
#include "partition/txn/reasons.h"
#include "partition/write.h"

namespace fastpath::partition {

namespace {

using command::Transact;

// Part of command version 4: what a transaction leaves in one group.
constexpr size_t kIntendedLimitBytes = 4u << 20;

// Whose transaction it is.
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

bool WellFormed(const Transact::Begin& begin, const std::string& id) {
  const auto& elsewhere = begin.elsewhere();
  return IsOf(begin.session(), id) && begin.writes_size() <= kTransactItemLimit &&
         elsewhere.size() <= kTransactItemLimit &&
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

// `after`: what the write leaves of the row.
Intent IntentOf(const Cell& after) { return after.present() ? Intent::kPut : Intent::kDelete; }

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

// Of a Project that could be tried: what it did, if the transaction takes effect. One that is stale
// keeps no transaction from that. True: it is.
bool NoteProjected(int part, command::Outcome& outcome, api::TransactWriteResult& result) {
  const bool nothing = outcome.code() == api::STALE || outcome.code() == api::TOO_OLD;
  if (outcome.code() != api::OK && !nothing) {
    return false;
  }
  api::ProjectResult& projected = *result.add_projected();
  projected.set_item(static_cast<uint32_t>(part));
  projected.set_code(outcome.code());
  *projected.mutable_missing() = outcome.write().missing();
  if (nothing) {
    outcome.Clear();
  }
  return nothing;
}

}  // namespace

// ------------------------------------------------------------------- locating

void Machine::LocateTransact(Step& step) {
  const Transact& transact = step.command->transact();
  if (!WellFormed(transact)) {
    return;
  }
  if (step.command->version() >= kTokenVersion) {
    LocateToken(transact, step.stamp);
  }
  switch (transact.step_case()) {
    case Transact::kBegin:
      LocateRecorded(transact.begin().session());
      return LocateParts(step, transact.begin().writes());
    case Transact::kPrepare:
      LocateRecorded(transact.prepare().session());
      return LocateParts(step, transact.prepare().writes());
    case Transact::kDecide:
      LocateRecorded(SessionOf(transact.id()));
      return LocateHeld(transact.id());
    case Transact::kResolve:
      return LocateHeld(transact.id());
    case Transact::kRevoke:
      return LocateRecorded(transact.revoke().session());
    default:
      return;
  }
}

void Machine::LocateParts(Step& step, const Writes& writes) {
  for (const command::Write& write : writes) {
    Part& part = step.parts.emplace_back();
    part.write = &write;
    part.table = catalog_.FindSpace(write.space());
    if (part.table == nullptr) {
      continue;
    }
    absl::StatusOr<model::EncodedKey> key = KeyOfWrite(*part.table, write);
    if (!key.ok()) {
      part.key_error = key.status();
      continue;
    }
    if (!catalog_.Owns(storage::BucketOf(key->hash))) {
      continue;
    }
    Cell* cell =
        Touch(*part.table, storage::DataKey(write.space(), key->hash, key->partition, key->sort));
    if (std::any_of(step.parts.begin(), step.parts.end(),
                    [cell](const Part& other) { return other.cell == cell; })) {
      part.key_error = absl::InvalidArgumentError(kOneItemTwiceMessage);
    } else {
      part.cell = cell;
      part.fence = TouchFence(*part.table, write, *key);
    }
  }
}

Cell* Machine::Touch(const api::Table& table, std::string data_key, bool ask) {
  Cell* cell = work_->chunk.overlay.Touch(std::move(data_key), ask);
  if (table.ttl_change().under_way()) {
    cell->JudgeBy(ExpiryRule(table));
  }
  return cell;
}

// What it holds since before this chunk: the items, and what it will leave of them.
void Machine::LocateHeld(const std::string& id) {
  const absl::btree_set<std::string>* keys = locks_.KeysOf(id);
  if (keys == nullptr) {
    return;
  }
  for (const std::string& key : *keys) {
    if (!work_->chunk.lock_values.try_emplace(key).second) {
      continue;
    }
    work_->chunk.lock_keys.push_back(key);
    const storage::SpaceId space = storage::ParseDataKey(key)->space;
    if (const api::Table* table = catalog_.FindSpace(space); table != nullptr) {
      Touch(*table, key);
    } else if (catalog_.FindFenceSpace(space) != nullptr) {
      work_->chunk.overlay.Touch(key);
    }
  }
}

// ----------------------------------------------------------------- evaluating

absl::Status Machine::EvaluateTransact(Step& step) {
  const Transact& transact = step.command->transact();
  if (!WellFormed(transact)) {
    Refuse(*step.outcome, api::INVALID, "a transaction's step that is malformed");
    return absl::OkStatus();
  }
  switch (transact.step_case()) {
    case Transact::kBegin:
      return Once(step, transact.begin().session(), &Machine::BeginOnce);
    case Transact::kPrepare:
      return Once(step, transact.prepare().session(), &Machine::PrepareOnce);
    case Transact::kDecide:
      return Decide(step);
    case Transact::kResolve:
      return Release(transact.id(), transact.resolve().commit(), step.command->stamp());
    case Transact::kClaim:
      return ClaimTokens(step);
    case Transact::kRevoke:
      return RevokeClaim(step);
    default:
      Forget(transact);
      return absl::OkStatus();
  }
}

absl::Status Machine::BeginOnce(Step& step) {
  const Transact& transact = step.command->transact();
  const Transact::Begin& begin = transact.begin();
  if (RefuseMisplaced(step) || RefuseBegun(step)) {
    return absl::OkStatus();
  }
  absl::StatusOr<bool> refused = step.command->version() >= kTokenVersion
                                     ? RefuseByTokenRow(step)
                                     : absl::StatusOr<bool>(RefuseByToken(step));
  if (!refused.ok() || *refused) {
    return refused.status();
  }
  absl::StatusOr<bool> done = TryParts(step);
  if (!done.ok() || !*done) {
    return done.status();
  }
  Trial trial = *std::exchange(work_->chunk.trial, std::nullopt);
  const bool alone = begin.elsewhere().empty();
  if (!trial.possible && (alone || Conflicts(*step.outcome))) {
    Cancel(*step.outcome);
  } else if (!trial.possible) {
    // Doomed, but the other groups are asked, too: the client is told all that fails.
    step.outcome->set_state(command::PENDING);
    RecordBegun(step);
  } else if (alone) {
    step.outcome->set_state(command::COMMITTED);
    ExecuteParts(step, trial.after);
  } else {
    step.outcome->set_state(command::PENDING);
    LockParts(step, trial.after);
    RecordBegun(step);
  }
  if (step.outcome->state() == command::ABORTED || begin.token().empty()) {
    // Nothing happened: the token may stand for another.
  } else if (step.command->version() >= kTokenVersion) {
    PutToken(step);
  } else {
    transactions_.PutToken(begin.token(),
                           {.place = static_cast<storage::Bucket>(transact.place()),
                            .state = step.outcome->state(),
                            .expires = step.command->stamp() + kTokenLife,
                            .id = transact.id(),
                            .fingerprint = begin.fingerprint()},
                           work_->chunk.rows);
  }
  RecordOutcome(step, begin.session(), static_cast<storage::Bucket>(transact.place()));
  return absl::OkStatus();
}

void Machine::RecordBegun(const Step& step) {
  const Transact& transact = step.command->transact();
  TransactRecord record{.place = static_cast<storage::Bucket>(transact.place()),
                        .state = command::PENDING,
                        .stamp = step.command->stamp(),
                        .token = transact.begin().token()};
  for (const uint32_t bucket : transact.begin().elsewhere()) {
    record.elsewhere.push_back(static_cast<storage::Bucket>(bucket));
  }
  transactions_.Put(transact.id(), std::move(record), work_->chunk.rows);
}

// Its answer is no longer remembered, but it is not forgotten itself.
bool Machine::RefuseBegun(Step& step) {
  const bool begun = transactions_.Find(step.command->transact().id()) != nullptr;
  if (begun) {
    Refuse(*step.outcome, api::SESSION_EXPIRED, "the transaction was begun long ago");
  }
  return begun;
}

// Without effect, and not recorded: it may be tried again, elsewhere or later.
bool Machine::RefuseMisplaced(Step& step) {
  const Transact& transact = step.command->transact();
  // Only the group of its place begins it, and only others prepare it.
  bool here = transact.has_begin() == catalog_.Owns(static_cast<storage::Bucket>(transact.place()));
  for (const Part& part : step.parts) {
    here = here && (part.table == nullptr || part.key_error.has_value() || part.cell != nullptr);
  }
  if (!here) {
    Refuse(*step.outcome, api::WRONG_GROUP,
           absl::StrCat("not all of the transaction is in the range of group ", catalog_.group()));
    return true;
  }
  const bool locks = transact.has_prepare() || !transact.begin().elsewhere().empty();
  const auto fences = std::count_if(step.parts.begin(), step.parts.end(),
                                    [](const Part& part) { return part.fence != nullptr; });
  const bool full =
      lock_changes_.size() + step.parts.size() + static_cast<size_t>(fences) > kLockLimit ||
      (transact.has_begin() && transactions_.records().size() >= kTransactRecordLimit);
  if (locks && full) {
    Refuse(*step.outcome, api::OVERLOADED, "too many transactions are under way in the group");
  }
  return locks && full;
}

// Also answers what its token has done already.
bool Machine::RefuseByToken(Step& step) {
  const Transact::Begin& begin = step.command->transact().begin();
  if (begin.token().empty()) {
    return false;
  }
  const TransactToken* known = transactions_.FindToken(begin.token(), step.command->stamp());
  if (known == nullptr) {
    const bool full = transactions_.tokens() >= kTokenLimit;
    if (full) {
      Refuse(*step.outcome, api::SESSION_LIMIT, "the group remembers its limit of tokens");
    }
    return full;
  }
  if (known->fingerprint != begin.fingerprint()) {
    Refuse(*step.outcome, api::TOKEN_MISMATCH, kTokenMismatchMessage);
  } else if (known->state == command::PENDING) {
    Refuse(*step.outcome, api::IN_PROGRESS, "the token's transaction is under way");
  } else {
    // Recorded: a repeat of this one, too, must execute nothing when the token has expired.
    step.outcome->set_state(command::COMMITTED);
    RecordOutcome(step, begin.session(),
                  static_cast<storage::Bucket>(step.command->transact().place()));
  }
  return true;
}

// Counts once: one that comes late, after the Resolve, would have its writes done again by
// whoever meets its locks and finds the record COMMITTED.
absl::Status Machine::PrepareOnce(Step& step) {
  if (RefuseMisplaced(step)) {
    return absl::OkStatus();
  }
  absl::StatusOr<bool> done = TryParts(step);
  if (!done.ok() || !*done) {
    return done.status();
  }
  Trial trial = *std::exchange(work_->chunk.trial, std::nullopt);
  if (!trial.possible) {
    Cancel(*step.outcome);
    return absl::OkStatus();
  }
  step.outcome->set_state(command::PENDING);
  LockParts(step, trial.after);
  if (!step.parts.empty()) {
    const storage::DataKeyParts first = *storage::ParseDataKey(step.parts.front().cell->key());
    RecordOutcome(step, step.command->transact().prepare().session(),
                  storage::BucketOf(first.hash));
  }
  return absl::OkStatus();
}

// One reason for each write, and what they cost.
absl::StatusOr<bool> Machine::TryParts(Step& step) {
  std::optional<Trial>& trial = work_->chunk.trial;
  if (!trial.has_value()) {
    trial.emplace();
  }
  api::TransactWriteResult& result = *step.outcome->mutable_transact();
  for (; trial->tried < step.parts.size(); ++trial->tried) {
    if (turn_bytes_ >= kTurnLimitBytes) {
      return false;
    }
    const Part& part = step.parts[trial->tried];
    After& after =
        trial->after.emplace_back(part.cell == nullptr ? std::string() : part.cell->key());
    absl::StatusOr<api::Code> code = TryPart(step, part, after, result);
    if (!code.ok()) {
      return code.status();
    }
    trial->possible = trial->possible && *code == api::OK;
    Cell& cell = after.item;
    trial->bytes += cell.present() ? cell.Encoded().size() : 0;
    trial->bytes += after.fence.has_value() ? after.fence->bytes() : 0;
    cell.Compact();
    NoteWork(std::max(part.cell == nullptr ? 0 : part.cell->bytes(), cell.bytes()), part.write);
    if (trial->bytes > kIntendedLimitBytes && trial->possible) {
      trial->possible = false;
      result.mutable_reasons()->rbegin()->set_code(api::TOO_LARGE);
      result.mutable_reasons()->rbegin()->set_message(
          "the items that the transaction leaves are over 4 MB");
    }
    if (!trial->possible) {
      trial->after.clear();  // Nobody asks for them any more; the others' reasons are still due.
    }
  }
  if (trial->possible) {
    result.clear_reasons();
  }
  BoundItems(*result.mutable_reasons());
  return true;
}

absl::StatusOr<api::Code> Machine::TryPart(const Step& step, const Part& part, After& after,
                                           api::TransactWriteResult& result) {
  command::Outcome outcome;
  const Lock* lock = part.cell == nullptr ? nullptr : lock_changes_.Find(part.cell->key());
  if (part.table == nullptr) {
    Refuse(outcome, api::TABLE_NOT_FOUND, "Requested resource not found");
  } else if (part.key_error.has_value()) {
    Refuse(outcome, api::INVALID, ToStd(part.key_error->message()));
  } else if (lock != nullptr && lock->id != step.command->transact().id()) {
    Refuse(outcome, api::CONFLICT, "Transaction is ongoing for the item");
  } else {
    after.item.Borrow(*part.cell);
    if (part.fence != nullptr) {
      after.fence.emplace(part.fence->key()).Borrow(*part.fence);
    }
    absl::Status tried = ExecuteWrite(*part.table, *part.write, *step.command, after.item,
                                      after.fence.has_value() ? &*after.fence : nullptr, outcome);
    if (!tried.ok()) {
      return tried;
    }
    after.nothing =
        part.write->has_project() && NoteProjected(result.reasons_size(), outcome, result);
  }
  api::TransactReason& reason = *result.add_reasons();
  reason.set_code(outcome.code());
  reason.set_message(outcome.message());
  if (outcome.code() == api::CONDITION_FAILED) {
    reason.set_item(outcome.write().item());
  }
  if (outcome.write().has_capacity()) {
    model::AddCapacity(outcome.write().capacity(), *result.mutable_capacity(),
                       model::kTransactCost);
  }
  return outcome.code();
}

void Machine::LockParts(Step& step, std::deque<After>& after) {
  for (size_t i = 0; i < step.parts.size(); ++i) {
    const Part& part = step.parts[i];
    if (after[i].nothing) {
      continue;
    }
    LockRow(step, *part.cell, after[i].item,
            part.write->has_check() ? Intent::kCheck : IntentOf(after[i].item));
    if (part.fence != nullptr) {
      LockRow(step, *part.fence, *after[i].fence, IntentOf(*after[i].fence));
    }
  }
}

// One that the transaction holds already, it held as it is: nobody else could change it.
void Machine::LockRow(const Step& step, Cell& row, Cell& after, Intent intent) {
  if (lock_changes_.Find(row.key()) != nullptr) {
    return;
  }
  const Transact& transact = step.command->transact();
  Lock lock{.id = transact.id(),
            .place = static_cast<storage::Bucket>(transact.place()),
            .stamp = step.command->stamp(),
            .expiry_seconds = row.present() ? row.header().expiry_seconds : 0,
            .intent = intent};
  lock_changes_.Put(row.key(), std::move(lock),
                    intent == Intent::kPut ? after.Encoded() : std::string_view());
}

// What was tried is done.
void Machine::ExecuteParts(Step& step, std::deque<After>& after) {
  for (size_t i = 0; i < step.parts.size(); ++i) {
    const Part& part = step.parts[i];
    if (part.write->has_check() || after[i].nothing) {
      continue;
    }
    ExecuteRow(*part.cell, after[i].item);
    if (part.fence != nullptr) {
      ExecuteRow(*part.fence, *after[i].fence);
    }
  }
}

void Machine::ExecuteRow(Cell& row, Cell& after) {
  if (after.present()) {
    row.Replace(work_->chunk.intended.emplace_back(after.Encoded()), after.header());
  } else if (row.present()) {
    row.Remove();
  }
}

// The first decision stands, whoever asks for another.
absl::Status Machine::Decide(Step& step) {
  const Transact& transact = step.command->transact();
  const TransactRecord* record = transactions_.Find(transact.id());
  if (record == nullptr || record->state != command::PENDING) {
    step.outcome->set_state(record == nullptr ? command::NO_TRANSACTION : record->state);
    return absl::OkStatus();
  }
  const bool commit = transact.decide().commit();
  if (const TransactToken* token = transactions_.FindToken(record->token, 0);
      token != nullptr && token->id == transact.id()) {
    TransactToken decided = *token;
    decided.state = command::COMMITTED;
    const std::string name = record->token;
    if (commit) {
      transactions_.PutToken(name, std::move(decided), work_->chunk.rows);
    } else {
      transactions_.DropToken(name, work_->chunk.rows);
    }
  } else if (!commit && step.command->version() >= kTokenVersion) {
    if (absl::Status dropped = DropToken(transact); !dropped.ok()) {
      return dropped;
    }
  }
  step.outcome->set_state(commit ? command::COMMITTED : command::ABORTED);
  transactions_.SetState(transact.id(), step.outcome->state(), work_->chunk.rows);
  if (absl::Status amended = AmendOutcome(step); !amended.ok()) {
    return amended;
  }
  return Release(transact.id(), commit, step.command->stamp());
}

// What the client is told from now on, if it may still ask.
absl::Status Machine::AmendOutcome(Step& step) {
  const Transact& transact = step.command->transact();
  const api::Session session = SessionOf(transact.id());
  if (!sessions_.RecordKey(session).has_value()) {
    return absl::OkStatus();
  }
  command::Outcome outcome;
  *outcome.mutable_transact() = transact.decide().result();
  if (transact.decide().commit()) {
    outcome.set_state(command::COMMITTED);
  } else {
    Cancel(outcome);
  }
  return sessions_.Amend(session, RecordOf(session), outcome.SerializeAsString(),
                         work_->chunk.session_changes);
}

absl::Status Machine::Release(const std::string& id, bool commit, Stamp stamp) {
  for (const std::string& key : lock_changes_.KeysOf(id)) {
    const std::string* value = lock_changes_.ValueOf(key);
    if (value == nullptr) {
      value = &work_->chunk.lock_values.at(key);
    }
    std::string_view item = *value;
    absl::StatusOr<Lock> lock = TakeLock(item);
    if (!lock.ok()) {
      return lock.status();
    }
    if (commit) {
      Leave(key, *lock, item, stamp);
    }
    lock_changes_.Drop(key);
  }
  return absl::OkStatus();
}

void Machine::Leave(const std::string& data_key, const Lock& lock, std::string_view item,
                    Stamp stamp) {
  const storage::SpaceId space = storage::ParseDataKey(data_key)->space;
  const api::Table* table = catalog_.FindSpace(space);
  if ((table == nullptr && catalog_.FindFenceSpace(space) == nullptr) ||
      lock.intent == Intent::kCheck) {
    return;  // Its table went meanwhile, and all items with it.
  }
  Cell* cell = work_->chunk.overlay.Find(data_key);
  Require(cell != nullptr, "a held item was touched");
  if (lock.intent == Intent::kPut) {
    const std::string& kept = work_->chunk.intended.emplace_back(item);
    // A fence never expires.
    cell->Replace(kept, {stamp, table == nullptr ? 0 : ExpirySeconds(*table, kept, stamp)});
  } else if (cell->present()) {
    cell->Remove();
  }
}

void Machine::Forget(const Transact& transact) {
  for (const std::string& id : transact.forget().ids()) {
    const TransactRecord* record = transactions_.Find(id);
    if (record != nullptr && record->state != command::PENDING) {
      transactions_.Forget(id, work_->chunk.rows);
    }
  }
}

}  // namespace fastpath::partition
