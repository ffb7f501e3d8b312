// Reads that any replica answers at once, and the replies to all reads.
#include <algorithm>
#include <utility>

#include "node/replica/refusal.h"
#include "node/replica/replica.h"
#include "partition/state/group_state.h"

namespace fastpath::node {

// The state cannot change during this call. So a strong read takes effect at `now`, and the lease
// need not be checked again afterwards.
bool Replica::GetAtOnce(const api::GetRequest& request, const std::string& row_key, Micros now,
                        api::Reply& reply) {
  if (stopped() || machine_ == nullptr || replacing_ || shunned_) return false;
  if (request.eventual()) {
    if (machine_->applied().stamp < request.min_stamp()) return false;
  } else {
    const auto commit = leader() ? raft().LeaseRead(now) : std::nullopt;
    if (!commit || group_.applied() < *commit) return false;
  }
  const partition::Stamp log_now = clock_.At(now);
  if (!machine_->GetAtOnce(request, row_key, {.now = log_now}, *reply.mutable_get())) return false;
  SetTimes(log_now, reply);
  return true;
}

void Replica::Reply(api::Reply& reply, ReplyDone& done) const {
  SetTimes(LogNow(), reply);
  std::move(done)(reply);
}

void Replica::SetTimes(partition::Stamp log_now, api::Reply& reply) const {
  reply.set_stamp(machine_->applied().stamp);
  reply.set_log_time(log_now);
  reply.set_shift_s(machine_->shifts().seconds());
}

ReplyDone Replica::Covering(ReplyDone done) const {
  return [buckets = machine_->buckets(), done = std::move(done)](api::Reply& reply) mutable {
    if (reply.code() == api::OK) SetCovered(buckets, reply);
    std::move(done)(reply);
  };
}

void Replica::SetCovered(storage::BucketRange buckets, api::Reply& reply) {
  reply.mutable_covered()->set_first(buckets.empty ? 1 : buckets.first);
  reply.mutable_covered()->set_last(buckets.empty ? 0 : buckets.last);
}

void Replica::AdvanceIdleTime() {
  if (!serving()) return;
  partition::Stamp due = machine_->answers_expiry();
  if (machine_->state().catalog.has_journals()) {
    const auto every = static_cast<partition::Stamp>(env_.options->journal_time_every);
    due = std::min(due, machine_->applied().stamp + every);
  }
  if (LogNow() >= due) reads_.ProposeTime();
}

bool Replica::RefusedForPages(ReplyDone& done) const {
  const bool full = *env_.metrics->pages_under_way >= env_.options->limits.pages;
  if (full) Refuse(api::OVERLOADED, "too many pages are being read", done);
  return full;
}

void Replica::Export(const api::ExportRequest& request, ReplyDone done) {
  if (Unusable(done) || RefusedForPages(done)) return;
  machine_->Export(request, {.now = LogNow()},
                   AnswerInto(&api::Reply::mutable_export_, Covering(std::move(done)),
                              std::make_unique<PageSlot>(*env_.metrics)));
}

void Replica::TableSize(const api::TableSizeRequest& request, ReplyDone done) {
  if (Unusable(done)) return;
  machine_->TableSize(request, {.now = LogNow()},
                      AnswerInto(&api::Reply::mutable_table_size, Covering(std::move(done))));
}

void Replica::VerifyIndex(const api::VerifyIndexRequest& request,
                          const partition::IndexReach& reach, ReplyDone done) {
  if (Unusable(done) || RefusedForPages(done)) return;
  if (replacing_) return NotLeader(done);  // The engine's rows may not be those of this catalog.
  machine_->VerifyIndex(request,
                        AnswerInto(&api::Reply::mutable_verify_index, Covering(std::move(done)),
                                   std::make_unique<PageSlot>(*env_.metrics)),
                        &reach);
}

}  // namespace fastpath::node
