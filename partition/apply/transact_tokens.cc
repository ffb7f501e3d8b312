#include "partition/apply/transact_tokens.h"

#include <utility>

#include "partition/apply/once.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/model/key.h"

namespace fastpath::partition {

namespace {

using command::Transact;

storage::Bucket HomeOf(const std::string& token) {
  return storage::BucketOf(model::TokenHash(token));
}

// Reports a token that is taken. If a claim took it, the asking transaction must revoke that.
void ReportTaken(const TokenRow& row, uint64_t fingerprint, command::KnownToken& known) {
  known.set_code(api::IN_PROGRESS);
  if (row.kind == TokenRow::Kind::kClaimed) {
    known.set_claim(row.claim);
    known.set_place(row.place);
    known.set_same(row.fingerprint == fingerprint);
  }
}

bool IsPending(const GroupState& state, const TokenRow& row) {
  const TransactRecord* record =
      row.kind == TokenRow::Kind::kBegun ? state.transactions.Find(row.id) : nullptr;
  return record != nullptr && record->state == command::PENDING;
}

// Looks a token up in its home group. Nullopt: it is free, or has only the revoked claim
// `replaces`.
absl::StatusOr<std::optional<TokenRow>> TakenBy(const GroupState& state, const Chunk& chunk,
                                                storage::Bucket home, const std::string& token,
                                                Stamp replaces, Stamp stamp) {
  if (const TransactToken* old = state.transactions.FindToken(token, stamp); old != nullptr) {
    return std::optional(TokenRow{.kind = TokenRow::Kind::kBegun,
                                  .expires = old->expires,
                                  .fingerprint = old->fingerprint,
                                  .id = old->id});
  }
  absl::StatusOr<std::optional<TokenRow>> row = chunk.tokens.Find(home, token, stamp);
  if (row.ok() && row->has_value() && (*row)->kind == TokenRow::Kind::kClaimed &&
      (*row)->claim == replaces) {
    return std::optional<TokenRow>();
  }
  return row;
}

bool RefuseForRoom(const GroupState& state, ChunkStep& step) {
  const bool full = state.token_count.Full(step.command->stamp(), step.version,
                                           state.catalog.ShareAt(step.version));
  if (full) {
    Refuse(*step.outcome, api::SESSION_LIMIT, "the group remembers its limit of tokens");
  }
  return full;
}

// AnswerByToken before command version 6.
bool AnswerByTokenTable(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const Transact::Begin& begin = step.command->transact().begin();
  const TransactToken* known = state.transactions.FindToken(begin.token(), step.command->stamp());
  if (known == nullptr) {
    const bool full = state.transactions.tokens() >= kTokenLimit;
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
    // Recorded, so that a repeat of this Begin executes nothing even after the token has expired.
    step.outcome->set_state(command::COMMITTED);
    RecordOutcome(state, chunk, step, begin.session(),
                  static_cast<storage::Bucket>(step.command->transact().place()));
  }
  return true;
}

absl::StatusOr<bool> AnswerByTokenRow(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const Transact& transact = step.command->transact();
  const Transact::Begin& begin = transact.begin();
  const auto place = static_cast<storage::Bucket>(transact.place());
  const Stamp stamp = step.command->stamp();
  if (begin.claim() != 0) {
    const bool late = state.transactions.Revoked(place, begin.token(), begin.claim(), stamp);
    if (late) {
      Refuse(*step.outcome, api::IN_PROGRESS, "the claim on the token was revoked");
      step.outcome->add_known()->set_claim(begin.claim());
    }
    return late || RefuseForRoom(state, step);
  }
  absl::StatusOr<std::optional<TokenRow>> taken =
      TakenBy(state, chunk, place, begin.token(), begin.replaces(), stamp);
  if (!taken.ok()) {
    return taken.status();
  }
  if (!taken->has_value()) {
    return RefuseForRoom(state, step);
  }
  const TokenRow& row = **taken;
  if (row.kind == TokenRow::Kind::kClaimed) {
    Refuse(*step.outcome, api::IN_PROGRESS, "the token is claimed");
    ReportTaken(row, begin.fingerprint(), *step.outcome->add_known());
  } else if (row.fingerprint != begin.fingerprint()) {
    Refuse(*step.outcome, api::TOKEN_MISMATCH, kTokenMismatchMessage);
  } else if (IsPending(state, row)) {
    Refuse(*step.outcome, api::IN_PROGRESS, "the token's transaction is under way");
  } else {
    // Recorded, so that a repeat of this Begin executes nothing even after the token has expired.
    step.outcome->set_state(command::COMMITTED);
    if (!row.id.empty()) {
      step.outcome->add_known()->set_id(row.id);
    }
    RecordOutcome(state, chunk, step, begin.session(), place);
  }
  return true;
}

}  // namespace

// A Begin with a claim needs no row: the token's home has checked it.
void LocateToken(const GroupState& state, Chunk& chunk, const ChunkStep& step) {
  if (step.command->version() < kTokenVersion) {
    return;
  }
  const Transact& transact = step.command->transact();
  const Stamp stamp = step.stamp;
  TokenRows& tokens = chunk.tokens;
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
    // If the transaction begins in this chunk, its Begin has asked for the row.
    const TransactRecord* record = state.transactions.Find(transact.id());
    if (record != nullptr && !record->token.empty()) {
      tokens.AskOne(record->place, record->token, record->stamp);
    }
  }
}

absl::StatusOr<bool> AnswerByToken(GroupState& state, Chunk& chunk, ChunkStep& step) {
  if (step.command->transact().begin().token().empty()) {
    return false;
  }
  if (step.command->version() < kTokenVersion) {
    return AnswerByTokenTable(state, chunk, step);
  }
  return AnswerByTokenRow(state, chunk, step);
}

void RememberToken(GroupState& state, Chunk& chunk, const ChunkStep& step) {
  const Transact& transact = step.command->transact();
  const Transact::Begin& begin = transact.begin();
  const Stamp stamp = step.command->stamp();
  const auto place = static_cast<storage::Bucket>(transact.place());
  if (begin.token().empty()) {
    return;
  }
  if (step.command->version() < kTokenVersion) {
    return state.transactions.PutToken(begin.token(),
                                       {.place = place,
                                        .state = step.outcome->state(),
                                        .expires = stamp + kTokenLife,
                                        .id = transact.id(),
                                        .fingerprint = begin.fingerprint()},
                                       chunk.rows);
  }
  const bool locks = step.outcome->state() == command::PENDING || begin.has_commit();
  chunk.tokens.Put(place, begin.token(), stamp,
                   {.kind = locks ? TokenRow::Kind::kBegun : TokenRow::Kind::kDone,
                    .expires = stamp + kTokenLife,
                    .fingerprint = begin.fingerprint(),
                    .id = locks ? transact.id() : std::string()},
                   chunk.rows);
  state.token_count.Note(state.catalog.group(), begin.token(), stamp, chunk.rows);
}

absl::Status DecideToken(GroupState& state, Chunk& chunk, const ChunkStep& step,
                         const TransactRecord& record) {
  const Transact& transact = step.command->transact();
  const bool commit = transact.decide().commit();
  const TransactToken* in_table = state.transactions.FindToken(record.token, 0);
  if (in_table != nullptr && in_table->id == transact.id()) {
    if (commit) {
      TransactToken decided = *in_table;
      decided.state = command::COMMITTED;
      state.transactions.PutToken(record.token, std::move(decided), chunk.rows);
    } else {
      state.transactions.DropToken(record.token, chunk.rows);
    }
    return absl::OkStatus();
  }
  if (commit || record.token.empty() || step.command->version() < kTokenVersion) {
    return absl::OkStatus();
  }
  return chunk.tokens.DropBegun(record.place, record.token, record.stamp, transact.id(),
                                chunk.rows);
}

absl::Status ClaimTokens(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const auto& tokens = step.command->transact().claim().tokens();
  const Stamp stamp = step.command->stamp();
  for (const Transact::Claim::Token& token : tokens) {
    if (!state.catalog.Owns(HomeOf(token.token()))) {
      Refuse(*step.outcome, api::WRONG_GROUP, "not the home of all tokens");
      return absl::OkStatus();
    }
  }
  for (int i = 0; i < tokens.size(); ++i) {
    const Transact::Claim::Token& token = tokens[i];
    const storage::Bucket home = HomeOf(token.token());
    absl::StatusOr<std::optional<TokenRow>> taken =
        TakenBy(state, chunk, home, token.token(), token.replaces(), stamp);
    if (!taken.ok()) {
      return taken.status();
    }
    if (taken->has_value() ||
        state.token_count.Full(stamp, step.version, state.catalog.ShareAt(step.version))) {
      command::KnownToken& known = *step.outcome->add_known();
      known.set_index(static_cast<uint32_t>(i));
      known.set_code(api::SESSION_LIMIT);
      if (taken->has_value()) {
        ReportTaken(**taken, token.fingerprint(), known);
      }
      continue;
    }
    chunk.tokens.Put(home, token.token(), stamp,
                     {.kind = TokenRow::Kind::kClaimed,
                      .expires = stamp + kClaimKept,
                      .fingerprint = token.fingerprint(),
                      .place = static_cast<storage::Bucket>(token.place()),
                      .claim = stamp,
                      .id = {}},
                     chunk.rows);
    state.token_count.Note(state.catalog.group(), token.token(), stamp, chunk.rows);
  }
  return absl::OkStatus();
}

absl::Status RevokeClaim(GroupState& state, Chunk& chunk, ChunkStep& step) {
  const Transact& transact = step.command->transact();
  const Transact::Revoke& revoke = transact.revoke();
  const auto place = static_cast<storage::Bucket>(transact.place());
  const Stamp stamp = step.command->stamp();
  if (!state.catalog.Owns(place)) {
    Refuse(*step.outcome, api::WRONG_GROUP, "not the place of the claim's transaction");
    return absl::OkStatus();
  }
  if (HasRecord(state, revoke.session())) {
    return AnswerRecorded(state, chunk, step, revoke.session());
  }
  absl::StatusOr<std::optional<TokenRow>> row = chunk.tokens.Find(place, revoke.token(), stamp);
  if (!row.ok()) {
    return row.status();
  }
  if (row->has_value() && (*row)->kind == TokenRow::Kind::kDone) {
    step.outcome->set_state(command::COMMITTED);
  } else if (row->has_value() && (*row)->kind == TokenRow::Kind::kBegun &&
             step.version >= kCommitVersion) {
    // Only a Commit leaves such a row outside the token's own bucket.
    const TransactRecord* record = state.transactions.Find((*row)->id);
    step.outcome->set_state(command::COMMITTED);
    step.outcome->set_restore_time(record == nullptr ? 0 : record->restore_time);
    step.outcome->add_known()->set_id((*row)->id);
  } else if (!state.transactions.Revoke(place, revoke.token(), revoke.claim(), stamp,
                                        state.catalog.ShareAt(step.version), chunk.rows)) {
    Refuse(*step.outcome, api::OVERLOADED, "the group remembers its limit of revoked claims");
  }
  return absl::OkStatus();
}

void EndTokenGenerations(GroupState& state, Chunk& chunk, Stamp stamp) {
  const uint64_t before = std::exchange(state.token_generation, GenerationOf(stamp));
  if (before == state.token_generation || state.catalog.version() < kTokenVersion ||
      state.catalog.buckets().empty) {
    return;
  }
  const auto end = [&](uint64_t generation) {
    chunk.rows.DeleteRange(
        storage::BucketedRange(storage::KindOfTokens(generation), state.catalog.buckets()));
  };
  end(state.token_generation);
  if (state.token_generation > before + 1) {
    end(state.token_generation + 1);
  }
}

}  // namespace fastpath::partition
