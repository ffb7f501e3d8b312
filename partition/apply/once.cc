#include "partition/apply/once.h"

#include <utility>

#include "partition/limits.h"
#include "partition/require.h"

namespace fastpath::partition {

void LocateRecorded(const GroupState& state, Chunk& chunk, const SessionParts& session) {
  if (std::optional<std::string> recorded = state.sessions.RecordKey(session)) {
    chunk.record_keys.push_back(*std::move(recorded));
  }
}

absl::Status Once(GroupState& state, Chunk& chunk, ChunkStep& step, const SessionParts& session,
                  ExecuteStep execute) {
  switch (state.sessions.Judge(session, step.stamp)) {
    case SessionTable::Verdict::kExecute:
      return execute(state, chunk, step);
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
    case SessionTable::Verdict::kFull:
      Refuse(*step.outcome, api::SESSION_LIMIT, "the group remembers its limit of answers");
      break;
  }
  return absl::OkStatus();
}

void RecordOutcome(GroupState& state, Chunk& chunk, ChunkStep& step, const SessionParts& session,
                   storage::Bucket bucket) {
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

absl::Status AnswerRecorded(const GroupState& state, const Chunk& chunk, ChunkStep& step,
                            const SessionParts& session) {
  absl::StatusOr<std::string_view> outcome = RecordedOutcome(RecordOf(state, chunk, session));
  if (!outcome.ok()) {
    return outcome.status();
  }
  if (!step.outcome->ParseFromArray(outcome->data(), static_cast<int>(outcome->size()))) {
    return absl::DataLossError("a recorded answer does not parse");
  }
  step.outcome->set_repeated(step.command != nullptr && step.command->has_transact());
  return absl::OkStatus();
}

}  // namespace fastpath::partition
