// What a token does at apply, since command version 6: at its home, the group of its hash, and
// where the transaction is one entry that claimed it (partition/README.md "Tokens").
#include <utility>

#include "partition/machine.h"
#include "partition/model/key.h"
#include "partition/write.h"

namespace fastpath::partition {

namespace {

using command::Transact;

storage::Bucket HomeOf(const std::string& token) {
  return storage::BucketOf(model::TokenHash(token));
}

// A claim that another transaction has to look after.
void Tell(const TokenRow& row, uint64_t fingerprint, command::KnownToken& known) {
  known.set_code(api::IN_PROGRESS);
  if (row.kind == TokenRow::Kind::kClaimed) {
    known.set_claim(row.claim);
    known.set_place(row.place);
    known.set_same(row.fingerprint == fingerprint);
  }
}

}  // namespace

// Which rows the step may ask for. A Begin with a claim asks for none: its home has judged it.
void Machine::LocateToken(const Transact& transact, Stamp stamp) {
  TokenRows& tokens = work_->chunk.tokens;
  if (transact.has_claim()) {
    for (const Transact::Claim::Token& token : transact.claim().tokens()) {
      tokens.Ask(HomeOf(token.token()), token.token(), stamp);
    }
  } else if (transact.has_revoke()) {
    tokens.Ask(static_cast<storage::Bucket>(transact.place()), transact.revoke().token(), stamp);
  } else if (transact.has_begin() && transact.begin().claim() == 0 &&
             !transact.begin().token().empty()) {
    tokens.Ask(static_cast<storage::Bucket>(transact.place()), transact.begin().token(), stamp);
  } else if (transact.has_decide() && !transact.decide().commit()) {
    // One that begins in this chunk has asked.
    const TransactRecord* record = transactions_.Find(transact.id());
    if (record != nullptr && !record->token.empty()) {
      tokens.AskOne(record->place, record->token, record->stamp);
    }
  }
}

bool Machine::IsPending(const TokenRow& row) const {
  const TransactRecord* record =
      row.kind == TokenRow::Kind::kBegun ? transactions_.Find(row.id) : nullptr;
  return record != nullptr && record->state == command::PENDING;
}

// At its home. Nothing: it is free, also where the claim on it was revoked.
absl::StatusOr<std::optional<TokenRow>> Machine::TakenBy(storage::Bucket home,
                                                         const std::string& token, Stamp replaces,
                                                         Stamp stamp) const {
  if (const TransactToken* old = transactions_.FindToken(token, stamp); old != nullptr) {
    return std::optional(TokenRow{.kind = TokenRow::Kind::kBegun,
                                  .expires = old->expires,
                                  .fingerprint = old->fingerprint,
                                  .id = old->id});
  }
  absl::StatusOr<std::optional<TokenRow>> row = work_->chunk.tokens.Find(home, token, stamp);
  if (row.ok() && row->has_value() && (*row)->kind == TokenRow::Kind::kClaimed &&
      (*row)->claim == replaces) {
    return std::optional<TokenRow>();
  }
  return row;
}

// Also answers what its token has done already.
absl::StatusOr<bool> Machine::RefuseByTokenRow(Step& step) {
  const Transact& transact = step.command->transact();
  const Transact::Begin& begin = transact.begin();
  const auto place = static_cast<storage::Bucket>(transact.place());
  const Stamp stamp = step.command->stamp();
  if (begin.token().empty()) {
    return false;
  }
  if (begin.claim() != 0) {
    const bool late = transactions_.Revoked(place, begin.token(), begin.claim(), stamp);
    if (late) {
      Refuse(*step.outcome, api::IN_PROGRESS, "the claim on the token was revoked");
      step.outcome->add_known()->set_claim(begin.claim());
    }
    return late || RefuseForRoom(step);
  }
  absl::StatusOr<std::optional<TokenRow>> taken =
      TakenBy(place, begin.token(), begin.replaces(), stamp);
  if (!taken.ok()) {
    return taken.status();
  }
  if (!taken->has_value()) {
    return RefuseForRoom(step);
  }
  const TokenRow& row = **taken;
  if (row.kind == TokenRow::Kind::kClaimed) {
    Refuse(*step.outcome, api::IN_PROGRESS, "the token is claimed");
    Tell(row, begin.fingerprint(), *step.outcome->add_known());
  } else if (row.fingerprint != begin.fingerprint()) {
    Refuse(*step.outcome, api::TOKEN_MISMATCH, kTokenMismatchMessage);
  } else if (IsPending(row)) {
    Refuse(*step.outcome, api::IN_PROGRESS, "the token's transaction is under way");
  } else {
    // Recorded: a repeat of this one, too, must execute nothing when the token has expired.
    step.outcome->set_state(command::COMMITTED);
    if (!row.id.empty()) {
      step.outcome->add_known()->set_id(row.id);
    }
    RecordOutcome(step, begin.session(), place);
  }
  return true;
}

bool Machine::RefuseForRoom(Step& step) {
  const bool full = token_count_.Full(step.command->stamp());
  if (full) {
    Refuse(*step.outcome, api::SESSION_LIMIT, "the group remembers its limit of tokens");
  }
  return full;
}

void Machine::PutToken(const Step& step) {
  const Transact& transact = step.command->transact();
  const Transact::Begin& begin = transact.begin();
  const Stamp stamp = step.command->stamp();
  const bool pending = step.outcome->state() == command::PENDING;
  work_->chunk.tokens.Put(static_cast<storage::Bucket>(transact.place()), begin.token(), stamp,
                          {.kind = pending ? TokenRow::Kind::kBegun : TokenRow::Kind::kDone,
                           .expires = stamp + kTokenLife,
                           .fingerprint = begin.fingerprint(),
                           .id = pending ? transact.id() : std::string()},
                          work_->chunk.rows);
  token_count_.Note(catalog_.group(), begin.token(), stamp, work_->chunk.rows);
}

// Of a transaction that is aborted, if it is still its own.
absl::Status Machine::DropToken(const Transact& transact) {
  const TransactRecord* record = transactions_.Find(transact.id());
  if (record->token.empty()) {
    return absl::OkStatus();
  }
  return work_->chunk.tokens.DropBegun(record->place, record->token, record->stamp, transact.id(),
                                       work_->chunk.rows);
}

absl::Status Machine::ClaimTokens(Step& step) {
  const auto& tokens = step.command->transact().claim().tokens();
  const Stamp stamp = step.command->stamp();
  for (const Transact::Claim::Token& token : tokens) {
    if (!catalog_.Owns(HomeOf(token.token()))) {
      Refuse(*step.outcome, api::WRONG_GROUP, "not the home of all tokens");
      return absl::OkStatus();
    }
  }
  for (int i = 0; i < tokens.size(); ++i) {
    const Transact::Claim::Token& token = tokens[i];
    const storage::Bucket home = HomeOf(token.token());
    absl::StatusOr<std::optional<TokenRow>> taken =
        TakenBy(home, token.token(), token.replaces(), stamp);
    if (!taken.ok()) {
      return taken.status();
    }
    if (taken->has_value() || token_count_.Full(stamp)) {
      command::KnownToken& known = *step.outcome->add_known();
      known.set_index(static_cast<uint32_t>(i));
      known.set_code(api::SESSION_LIMIT);
      if (taken->has_value()) {
        Tell(**taken, token.fingerprint(), known);
      }
      continue;
    }
    work_->chunk.tokens.Put(home, token.token(), stamp,
                            {.kind = TokenRow::Kind::kClaimed,
                             .expires = stamp + kClaimKept,
                             .fingerprint = token.fingerprint(),
                             .place = static_cast<storage::Bucket>(token.place()),
                             .claim = stamp,
                             .id = {}},
                            work_->chunk.rows);
    token_count_.Note(catalog_.group(), token.token(), stamp, work_->chunk.rows);
  }
  return absl::OkStatus();
}

// COMMITTED, with the answer if this session was given one; or NO_TRANSACTION, for good.
absl::Status Machine::RevokeClaim(Step& step) {
  const Transact& transact = step.command->transact();
  const Transact::Revoke& revoke = transact.revoke();
  const auto place = static_cast<storage::Bucket>(transact.place());
  const Stamp stamp = step.command->stamp();
  if (!catalog_.Owns(place)) {
    Refuse(*step.outcome, api::WRONG_GROUP, "not the place of the claim's transaction");
    return absl::OkStatus();
  }
  if (sessions_.RecordKey(revoke.session()).has_value()) {
    return AnswerRecorded(step, revoke.session());
  }
  absl::StatusOr<std::optional<TokenRow>> row =
      work_->chunk.tokens.Find(place, revoke.token(), stamp);
  if (!row.ok()) {
    return row.status();
  }
  if (row->has_value() && (*row)->kind == TokenRow::Kind::kDone) {
    step.outcome->set_state(command::COMMITTED);
  } else if (!transactions_.Revoke(place, revoke.token(), revoke.claim(), stamp,
                                   work_->chunk.rows)) {
    Refuse(*step.outcome, api::OVERLOADED, "the group remembers its limit of revoked claims");
  }
  return absl::OkStatus();
}

bool Machine::IsNew(const api::Session& session) const {
  const SessionTable::Verdict verdict = sessions_.Judge(session, applied_.stamp);
  return verdict == SessionTable::Verdict::kExecute || verdict == SessionTable::Verdict::kFull;
}

// Tokens of two generations ago have all expired: their rows make room for the next's.
void Machine::EndGenerations(Stamp stamp) {
  const uint64_t before = std::exchange(token_generation_, GenerationOf(stamp));
  if (before == token_generation_ || catalog_.version() < kTokenVersion ||
      catalog_.buckets().empty) {
    return;
  }
  const auto end = [this](uint64_t generation) {
    work_->chunk.rows.DeleteRange(
        storage::BucketedRange(storage::KindOfTokens(generation), catalog_.buckets()));
  };
  end(token_generation_);
  if (token_generation_ > before + 1) {
    end(token_generation_ + 1);
  }
}

}  // namespace fastpath::partition
