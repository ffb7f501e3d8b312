#include "client/streams/reader.h"

#include <atomic>
#include <utility>
#include <vector>

#include "client/streams/feed.h"
#include "client/streams/steps.h"

namespace fastpath::client {

class StreamReader::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(Client& client, std::string table, ReaderOptions options, const LogClockPtr& clock)
      : thread(client),
        clock(clock),
        feed(std::make_shared<internal::Feed>(client, std::move(table), options, clock)),
        from_oldest_(options.from_oldest) {}

  void Start() {
    const internal::LimitScope unlimited(nullptr);
    feed->ListShards().Then([self = shared_from_this()](const Result<api::Map>& map) {
      if (!map.ok()) {
        self->feed->Fail(map.failure());
        return self->feed->Later(internal::kPauseAfterFailure, [self] { self->Start(); });
      }
      for (const uint32_t shard : self->FirstShards(*map)) self->feed->Add(shard);
    });
  }

  void Next(Operation<StreamBatch>::Callback done, internal::LimitPtr limit) {
    if (waits_) return done(Failure{Outcome::kRefused, api::INVALID, "another Next is waiting"});
    waits_ = true;
    next_ = std::move(done);
    next_limit_ = std::move(limit);
    BeginNext();
  }

  // Takes `done` if this thread is in the callback of a batch. That Next then begins as soon as the
  // callback returns. If it waited for the client's next turn, each turn would serve only one of
  // the shards that are ready. Any thread.
  bool FollowBatch(Operation<StreamBatch>::Callback& done) {
    if (in_batch_ != this || waits_ || closing || thread.inherited()) return false;
    if (internal::LimitScope::Current() != nullptr) return false;
    waits_ = true;
    next_ = std::move(done);
    return true;
  }

  const internal::ClientThread thread;
  const LogClockPtr clock;
  const std::shared_ptr<internal::Feed> feed;
  std::atomic<bool> closing = false;  // A Next must not overtake the Close before it.

 private:
  std::vector<uint32_t> FirstShards(const api::Map& map) const {
    if (from_oldest_) return internal::RootShards(map);
    std::vector<uint32_t> open;
    for (const api::GroupDescriptor& group : map.groups()) {
      if (group.group() != kMetaGroup) open.push_back(group.group());
    }
    return open;
  }

  // A ready batch ends a Next at once. The loop keeps the stack flat however many are ready.
  void BeginNext() {
    if (std::exchange(begins_, true)) return;
    while (next_) {
      Operation<StreamBatch>::Callback done = std::exchange(next_, nullptr);
      feed->Done(last_shard_, last_ticket_);
      feed->Next([self = shared_from_this(), done = std::move(done)](
                     Result<StreamBatch> batch) mutable { self->End(done, std::move(batch)); },
                 std::exchange(next_limit_, nullptr));
    }
    begins_ = false;
  }

  void End(Operation<StreamBatch>::Callback& done, Result<StreamBatch> batch) {
    waits_ = false;
    if (!batch.ok()) return done(std::move(batch));
    last_shard_ = batch->shard;
    last_ticket_ = batch->ticket;
    const Impl* const outer = std::exchange(in_batch_, this);
    done(std::move(batch));
    in_batch_ = outer;
    BeginNext();
  }

  static inline thread_local const Impl* in_batch_ = nullptr;
  const bool from_oldest_;
  Operation<StreamBatch>::Callback next_;  // Of a Next that the feed does not have yet.
  internal::LimitPtr next_limit_;
  bool begins_ = false;  // BeginNext is running.
  bool waits_ = false;
  uint32_t last_shard_ = 0;
  uint64_t last_ticket_ = 0;
};

StreamReader::StreamReader(Client& client, std::string table, ReaderOptions options,
                           const LogClockPtr& clock)
    : impl_(std::make_shared<Impl>(client, std::move(table), options, clock)),
      closing_(client.Sleep({})) {
  impl_->Start();
}

StreamReader::~StreamReader() {
  internal::RunAfter(std::move(closing_), [feed = impl_->feed] { feed->Close(); });
}

Operation<Nothing> StreamReader::Started() {
  return impl_->thread.Run<Nothing>([feed = impl_->feed](auto done, auto limit) {
    feed->AwaitStart(std::move(done), std::move(limit));
  });
}

Operation<StreamBatch> StreamReader::Next() {
  Operation<StreamBatch> in_turn = impl_->thread.Run<StreamBatch>(
      [impl = impl_](auto done, auto limit) { impl->Next(std::move(done), std::move(limit)); });
  return Operation<StreamBatch>(
      [impl = impl_, in_turn = std::move(in_turn)](Operation<StreamBatch>::Callback done) mutable {
        if (!impl->FollowBatch(done)) std::move(in_turn).Then(std::move(done));
      });
}

void StreamReader::Close() {
  impl_->closing = true;
  internal::RunAfter(impl_->thread.Enter(), [feed = impl_->feed] { feed->Close(); });
}

int64_t StreamReader::CaughtUpAt() const { return impl_->feed->CaughtUpAt(); }

std::chrono::microseconds StreamReader::Lag() const {
  const int64_t caught_up_at = CaughtUpAt();
  return std::chrono::microseconds(impl_->clock->Monotonic() - caught_up_at);
}

}  // namespace fastpath::client
