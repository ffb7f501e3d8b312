// Requests for a table's changes: stream records and owed rows.
#include <utility>

#include "node/replica/refusal.h"
#include "node/replica/replica.h"

namespace fastpath::node {

// Leadership is confirmed once, before the wait. A record that is applied is final on any replica.
void Replica::ReadStream(const api::ReadStreamRequest& request, Micros wait, ReplyDone done) {
  const Micros until = wait > 0 ? env_.clock->Monotonic() + wait : 0;
  if (request.eventual()) return PollStream(request, until, std::move(done));
  Confirm([this, request, until, done = std::move(done)](api::Reply& confirmed) mutable {
    if (confirmed.code() != api::OK) return std::move(done)(confirmed);
    PollStream(request, until, std::move(done));
  });
}

void Replica::PollStream(const api::ReadStreamRequest& request, Micros until, ReplyDone done) {
  if (Unusable(done) || RefusedForPages(done)) return;
  auto answered = [this, again = request, until, buckets = machine_->buckets(),
                   done = std::move(done),
                   slot = std::make_unique<PageSlot>(*env_.metrics)](auto answer) mutable {
    slot.reset();
    if (!answer.ok()) return ReadFailed(answer.status(), done);
    if (answer->refusal) return RefuseByState(*this, *answer->refusal, std::move(done));
    api::ReadStreamResult& page = answer->result;
    if (page.after() > page.last()) {
      // Only the leader knows whether this replica is behind, or the position is wrong.
      again.set_eventual(false);
      return ReadStream(again, until - env_.clock->Monotonic(), std::move(done));
    }
    if (until == 0 || !page.records().empty() || page.closed()) {
      for (api::StreamRecord& record : *page.mutable_records()) {
        record.set_shift_s(machine_->shifts().SecondsAt(record.stamp()));
      }
      api::Reply reply;
      *reply.mutable_read_stream() = std::move(page);
      SetCovered(buckets, reply);
      return Reply(reply, done);
    }
    if (stream_waits_.full()) return Refuse(api::OVERLOADED, "too many readers wait", done);
    again.set_space(page.space());
    again.set_from(api::ReadStreamRequest::AFTER);
    again.set_after(page.after());
    stream_waits_.Add(page.space(), page.last(), until,
                      [this, again = std::move(again), done = std::move(done)]() mutable {
                        PollStream(again, 0, std::move(done));
                      });
  };
  machine_->ReadStream(request, lifetime_.Guard(std::move(answered)));
}

void Replica::ReadOwed(const api::ReadOwedRequest& request, ReplyDone done) {
  Confirm([this, request, done = std::move(done)](api::Reply& confirmed) mutable {
    if (confirmed.code() != api::OK) return std::move(done)(confirmed);
    if (Unusable(done) || RefusedForPages(done)) return;
    machine_->ReadOwed(request,
                       AnswerInto(&api::Reply::mutable_read_owed, Covering(std::move(done)),
                                  std::make_unique<PageSlot>(*env_.metrics)));
  });
}

}  // namespace fastpath::node
