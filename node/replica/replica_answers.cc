// Looks for the recorded answer of an SDK's write, without a log entry.
#include <algorithm>
#include <utility>

#include "node/replica/refusal.h"
#include "node/replica/replica.h"
#include "partition/state/admission.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

// The rows that may have the session's answer. Usually the filters leave none.
std::vector<std::string> KeysOfAnswer(const partition::GroupState& state,
                                      const partition::SessionParts& session,
                                      storage::Bucket bucket) {
  partition::AskedRows asked;
  const auto ask = [&](const partition::SessionParts& under) {
    state.answers.Ask(under, bucket, state.applied.stamp, partition::Answers::Purpose::kOnlyFind,
                      asked);
  };
  if (!partition::MayHaveAnswer(session)) return {};
  ask(session);
  if (session.alias.has_value()) ask(session.Aliased());
  std::vector<std::string> keys;
  for (const partition::AskedRows::Row& row : asked.rows()) keys.push_back(row.key);
  return keys;
}

}  // namespace

void Replica::RefuseUnlessAnswered(const api::WriteRequest& request, const auth::SessionIds& ids,
                                   api::Reply refusal, ReplyDone done) {
  if (RefusedUnlessServing(done)) return;
  command::Write write;
  if (auto invalid = machine_->Admit(request, &write)) {
    return RefuseByState(*this, *invalid, std::move(done));
  }
  const api::Table& table = *machine_->FindTable(request.table());
  const storage::Bucket bucket = storage::BucketOf(partition::KeyOfWrite(table, write)->hash);
  auth::Bind(ids, *write.mutable_session());
  Confirm([this, session = write.session(), bucket, refusal = std::move(refusal),
           done = std::move(done)](api::Reply& confirmed) mutable {
    if (confirmed.code() != api::OK) return std::move(done)(confirmed);
    LookForAnswer(session, bucket, std::move(refusal), std::move(done));
  });
}

void Replica::LookForAnswer(const api::Session& session, storage::Bucket bucket, api::Reply refusal,
                            ReplyDone done) {
  using Rows = std::vector<std::optional<std::string>>;
  auto answer = [this, bucket, is_new = machine_->IsNew(session), refusal = std::move(refusal),
                 done = std::move(done)](const absl::StatusOr<Rows>& rows) mutable {
    FoundDamaged(rows.status());
    if (Unusable(done)) return;
    const auto stored = [](const auto& row) { return row.has_value(); };
    // After a split, the answer is with the other half.
    const bool unanswered = is_new && rows.ok() && std::ranges::none_of(*rows, stored) &&
                            machine_->state().catalog.Owns(bucket);
    if (!unanswered) refusal.set_code(api::UNKNOWN);
    std::move(done)(refusal);
  };
  std::vector<std::string> keys = KeysOfAnswer(machine_->state(), session, bucket);
  if (keys.empty()) return answer(Rows());
  env_.engine->MultiGet(std::move(keys), lifetime_.Guard(std::move(answer)));
}

}  // namespace fastpath::node
