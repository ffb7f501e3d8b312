// Serves the links of other regions (node/DESIGN.md "Serving other regions").
#include <memory>
#include <utility>

#include "node/replica/refusal.h"
#include "node/replica/replica.h"
#include "partition/read/states.h"

namespace fastpath::node {

// One ReadStates request, from its arrival to its answer. The callback that it waits for owns it.
class StatesRead {
 public:
  using Owned = std::unique_ptr<StatesRead>;

  StatesRead(Replica* replica, const api::ReadStatesRequest& request, Micros until, ReplyDone done)
      : replica_(*replica), request_(request), until_(until), done_(std::move(done)) {}

  // Each look confirms leadership, since the link takes an empty page as proof that it is up to
  // date.
  static void Look(Owned self) {
    Replica& replica = self->replica_;
    replica.Confirm([self = std::move(self)](api::Reply& confirmed) mutable {
      if (confirmed.code() != api::OK) return std::move(self->done_)(confirmed);
      Read(std::move(self));
    });
  }

 private:
  // A peer that only applies the asker's changes looks at its journal at most so often.
  static constexpr Micros kSkipPause_us = 10'000;
  // After so many skipped records the link gets its new position, so a failure repeats few.
  static constexpr uint64_t kSkippedLimit = 20'000;

  static void Read(Owned self) {
    Replica& replica = self->replica_;
    if (replica.Unusable(self->done_) || replica.RefusedForPages(self->done_)) return;
    if (self->RefusedForWitnesses()) return;
    self->covered_ = replica.BucketsOfShard(self->request_.group());
    const api::ReadStatesRequest& request = self->request_;
    replica.machine()->ReadStates(
        request, replica.lifetime_.Guard([self = std::move(self),
                                          slot = std::make_unique<PageSlot>(*replica.env_.metrics)](
                                             auto answer) mutable {
          slot.reset();
          Replica& replica = self->replica_;
          if (replica.Unusable(self->done_)) return;
          if (!answer.ok()) return replica.ReadFailed(answer.status(), self->done_);
          if (answer->refusal) {
            return RefuseByState(replica, *answer->refusal, std::move(self->done_));
          }
          TakePage(std::move(self), answer->result);
        }));
  }

  static void TakePage(Owned self, api::ReadStatesResult& page) {
    Replica& replica = self->replica_;
    const Micros now = replica.env_.clock->Monotonic();
    if (!self->WaitsAfter(page, now)) return self->Answer(page);
    const bool skipped = page.after() != self->request_.follow().after();
    self->skipped_ += skipped ? page.after() - self->request_.follow().after() : 0;
    if (page.read_through() != 0) self->read_through_ = page.read_through();
    self->request_.mutable_follow()->set_after(page.after());
    const Micros until = self->until_;
    const uint64_t last = partition::TallyOf(replica.machine()->tallies(), page.journal()).last();
    if (!skipped && last == page.last() && replica.stream_waits_.full(replica.key_share())) {
      return replica.Refuse(api::OVERLOADED, "too many readers wait", self->done_);
    }
    auto again =
        replica.lifetime_.Guard([self = std::move(self)]() mutable { Look(std::move(self)); });
    if (page.after() < page.last()) {
      replica.env_.executor->Post(std::move(again));
    } else if (skipped || last != page.last()) {
      replica.env_.executor->At(std::min(until, now + kSkipPause_us), std::move(again));
    } else {
      replica.stream_waits_.Add(page.journal(), last, until, std::move(again));
    }
  }

  // Both regions may run on older disks, so the refusal lets the asker check itself.
  bool RefusedForWitnesses() {
    ReplyDone refuse = [this](api::Reply& reply) {
      *reply.mutable_read_states()->mutable_held() =
          partition::WitnessesHeldOfAsker(replica_.machine()->state(), request_);
      std::move(done_)(reply);
    };
    return replica_.RefusedForWitnesses(request_.witnesses(), refuse);
  }

  bool WaitsAfter(const api::ReadStatesResult& page, Micros now) const {
    return request_.follow().journal() != 0 && now < until_ && skipped_ < kSkippedLimit &&
           page.states().empty() && page.moved().empty() && !page.closed();
  }

  void Answer(api::ReadStatesResult& page) {
    if (page.read_through() == 0) page.set_read_through(read_through_);
    // A removal waits until the other regions' marks pass the stamps of all this region's groups.
    if (page.report().leaving() && request_.follow().journal() == 0 && replica_.serving()) {
      replica_.reads().ProposeTime();
    }
    api::Reply reply;
    *reply.mutable_read_states() = std::move(page);
    Replica::SetCovered(covered_, reply);
    replica_.Reply(reply, done_);
  }

  Replica& replica_;
  api::ReadStatesRequest request_;  // Its `after` moves past the skipped records.
  const Micros until_;
  ReplyDone done_;
  storage::BucketRange covered_;
  uint64_t skipped_ = 0;
  uint64_t read_through_ = 0;  // The stamp of the last skipped record.
};

void Replica::ReadStates(const api::ReadStatesRequest& request, Micros wait, ReplyDone done) {
  StatesRead::Look(
      std::make_unique<StatesRead>(this, request, env_.clock->Monotonic() + wait, std::move(done)));
}

}  // namespace fastpath::node
