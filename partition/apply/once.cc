#include "partition/apply/once.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/apply/write.h"
#include "partition/commands/command_version.h"
#include "partition/commands/limits.h"
#include "partition/rows/require.h"

namespace fastpath::partition {

namespace {

// Part of command version 26: replicas must agree on these constants.
constexpr size_t kSmallAnswerBytes = 1024;
constexpr Stamp kSmallAnswersLead = 5 * kMicrosPerSecond;

bool UsesAnswers(const ChunkStep& step, const SessionParts& session) {
  return step.version >= kAnswerVersion && step.answers.has_value() &&
         RecordsAnswer(session, step.stamp);
}

template <typename Write>
bool Returns(const Write& write) {
  return write.return_values() != api::NONE || write.return_item_on_failure();
}

bool MayReturnItem(const ChunkStep& step) {
  if (step.command == nullptr) {
    return false;  // A plain put.
  }
  const command::Write& write = step.command->write();
  return step.command->has_transact() || Returns(write.put()) || Returns(write.update()) ||
         Returns(write.delete_());
}

// An answer's size is known only after the write.
bool LooksSmall(const ChunkStep& step) {
  const command::Write& write = step.command->write();
  if (write.ByteSizeLong() > kSmallAnswerBytes) {
    return false;
  }
  const api::Update& update = write.update();
  const bool only_changes =
      update.return_values() == api::UPDATED_NEW && !update.return_item_on_failure();
  return only_changes || !AsksForItem(*step.table, write) || !step.cell->VisibleAt(step.stamp) ||
         step.cell->SizeBytes() <= kSmallAnswerBytes;
}

bool LacksRoomForAnswer(const GroupState& state, const ChunkStep& step) {
  const auto full = [&](Stamp at) {
    return state.answers.Full(step.table->space(), at, step.version,
                              state.catalog.ShareAt(step.version));
  };
  if (!MayReturnItem(step) || !full(step.stamp)) {
    return false;
  }
  const Stamp left = kAnswerGeneration - 1 - step.stamp % kAnswerGeneration;
  return full(step.stamp + std::min(left, kSmallAnswersLead)) || !LooksSmall(step);
}

absl::Status TakeOutcome(std::string_view encoded, ChunkStep& step) {
  if (!step.outcome->ParseFromArray(encoded.data(), static_cast<int>(encoded.size()))) {
    return absl::DataLossError("a recorded answer does not parse");
  }
  step.outcome->set_repeated(step.command != nullptr && step.command->has_transact());
  return absl::OkStatus();
}

// The step has a recorded answer as its outcome. Decides whether that is the answer of this call
// (partition/sessions/DESIGN.md "Repeated invocation ids").
void JudgeNonce(GroupState& state, Chunk& chunk, ChunkStep& step, const SessionParts& session) {
  command::Outcome& outcome = *step.outcome;
  const auto store = [&] {
    state.answers.Record(*step.answers, step.table->space(), step.stamp, outcome, chunk.rows);
  };
  if (session.nonce == 0) {
    if (!outcome.shared()) {
      return;
    }
    outcome.Clear();
    Refuse(
        outcome, api::UNKNOWN,
        "several calls had this invocation id and body, so the result of this retry is not known");
  } else if (outcome.nonce() == 0) {
    outcome.set_nonce(session.nonce);
    return store();
  } else if (outcome.nonce() == session.nonce) {
    return;
  } else if (session.runs_anew) {
    outcome.set_shared(true);
    store();
    outcome.Clear();
    Refuse(outcome, api::TOKEN_MISMATCH, "another call had this invocation id and body");
  }
  outcome.set_repeated_id(true);
}

// Continues Once for a session that the session table does not know. `room`: it can take a record.
absl::Status OnceWithoutRecord(GroupState& state, Chunk& chunk, ChunkStep& step,
                               const SessionParts& session, ExecuteStep execute, bool room) {
  if (step.answers.has_value()) {
    for (const Answers::Rows& rows : {*step.answers, step.alias_answers}) {
      const auto found = Answers::Find(rows, step.stamp);
      if (found.ok() && !found->has_value()) {
        continue;
      }
      absl::Status taken = found.ok() ? TakeOutcome(**found, step) : found.status();
      if (taken.ok()) {
        JudgeNonce(state, chunk, step, session);
      }
      return taken;
    }
  }
  if (!UsesAnswers(step, session)) {
    if (room) {
      return execute(state, chunk, step);
    }
    Refuse(*step.outcome, api::SESSION_LIMIT, "the group remembers its limit of answers");
  } else if (LacksRoomForAnswer(state, step)) {
    Refuse(*step.outcome, api::SESSION_LIMIT,
           absl::StrCat("writes to table ", step.table->name(),
                        " have returned too many large items; try again in a minute, or without "
                        "return values"));
  } else {
    return execute(state, chunk, step);
  }
  return absl::OkStatus();
}

}  // namespace

void LocateRecorded(const GroupState& state, Chunk& chunk, const SessionParts& session) {
  if (std::optional<std::string> recorded = state.sessions.RecordKey(session)) {
    chunk.record_keys.push_back(*std::move(recorded));
  }
  if (!session.alias.has_value()) {
    return;
  }
  if (std::optional<std::string> recorded = state.sessions.RecordKey(session.Aliased())) {
    chunk.record_keys.push_back(*std::move(recorded));
  }
}

void LocateAnswer(const GroupState& state, Chunk& chunk, ChunkStep& step,
                  const SessionParts& session) {
  if (step.cell == nullptr || !MayHaveAnswer(session)) {
    return;
  }
  step.answers =
      state.answers.Ask(session, step.bucket, step.stamp, Answers::Purpose::kRecord, chunk.asked);
  if (session.alias.has_value()) {
    step.alias_answers = state.answers.Ask(session.Aliased(), step.bucket, step.stamp,
                                           Answers::Purpose::kOnlyFind, chunk.asked);
  }
}

absl::Status Once(GroupState& state, Chunk& chunk, ChunkStep& step, const SessionParts& session,
                  ExecuteStep execute) {
  switch (state.sessions.Judge(session, step.stamp, step.version,
                               state.catalog.ShareAt(step.version))) {
    case SessionTable::Verdict::kExecute:
      return OnceWithoutRecord(state, chunk, step, session, execute, true);
    case SessionTable::Verdict::kNoRoomForItems:
      return OnceWithoutRecord(state, chunk, step, session, execute, !MayReturnItem(step));
    case SessionTable::Verdict::kFull:
      return OnceWithoutRecord(state, chunk, step, session, execute, false);
    case SessionTable::Verdict::kRecorded:
      return AnswerRecorded(state, chunk, step, session);
    case SessionTable::Verdict::kExpired:
      Refuse(*step.outcome, api::SESSION_EXPIRED,
             "the write came after its last moment, or after its client was done with it");
      break;
    case SessionTable::Verdict::kInvalid:
      Refuse(*step.outcome, api::INVALID,
             "session: malformed, or its last moment is more than ten minutes ahead");
      break;
  }
  return absl::OkStatus();
}

void RecordOutcome(GroupState& state, Chunk& chunk, ChunkStep& step, const SessionParts& session,
                   storage::Bucket bucket) {
  if (UsesAnswers(step, session)) {
    step.outcome->set_nonce(session.nonce);
    return state.answers.Record(*step.answers, step.table->space(), step.stamp, *step.outcome,
                                chunk.rows);
  }
  chunk.scratch.clear();
  step.outcome->AppendToString(&chunk.scratch);
  state.sessions.Record(session, bucket, step.stamp, chunk.scratch, chunk.session_changes);
}

std::string_view RecordOf(const GroupState& state, const Chunk& chunk,
                          const SessionParts& session) {
  if (auto value = state.sessions.RecordIn(chunk.session_changes, session)) {
    return *value;
  }
  auto read = chunk.recorded.find(*state.sessions.RecordKey(session));
  Require(read != chunk.recorded.end(), "a record from before the chunk was read");
  return read->second;
}

bool HasRecord(const GroupState& state, const SessionParts& session) {
  return state.sessions.RecordKey(session).has_value() ||
         (session.alias.has_value() && state.sessions.RecordKey(session.Aliased()).has_value());
}

absl::Status AnswerRecorded(const GroupState& state, const Chunk& chunk, ChunkStep& step,
                            const SessionParts& session) {
  const bool own = state.sessions.RecordKey(session).has_value();
  absl::StatusOr<std::string_view> outcome =
      RecordedOutcome(RecordOf(state, chunk, own ? session : session.Aliased()));
  return outcome.ok() ? TakeOutcome(*outcome, step) : outcome.status();
}

}  // namespace fastpath::partition
