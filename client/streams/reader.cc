#include "client/streams/reader.h"

#include <utility>
#include <vector>

#include "client/streams/feed.h"
#include "client/streams/steps.h"

namespace fastpath::client {

class StreamReader::Impl : public std::enable_shared_from_this<Impl> {
 public:
  Impl(Client& client, std::string table, ReaderOptions options, const LogClockPtr& clock)
      : client(client),
        clock(clock),
        feed(std::make_shared<internal::Feed>(client, std::move(table), options, clock)) {}

  void Start() {
    feed->ListShards().Then(
        [self = shared_from_this()](const Result<std::vector<uint32_t>>& shards) {
          if (!shards.ok()) {
            self->feed->Fail(shards.failure());
            return self->feed->Later(internal::kPauseAfterFailure, [self] { self->Start(); });
          }
          for (const uint32_t shard : *shards) self->feed->Add(shard);
        });
  }

  void Next(Operation<StreamBatch>::Callback done) {
    if (waits_) return done(Failure{Outcome::kRefused, api::INVALID, "another Next is waiting"});
    waits_ = true;
    feed->Done(last_shard_, last_ticket_);
    feed->Next(
        [self = shared_from_this(), done = std::move(done)](Result<StreamBatch> batch) mutable {
          self->waits_ = false;
          if (batch.ok()) {
            self->last_shard_ = batch->shard;
            self->last_ticket_ = batch->ticket;
          }
          done(std::move(batch));
        });
  }

  Client& client;
  const LogClockPtr clock;
  const std::shared_ptr<internal::Feed> feed;

 private:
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
  return internal::OnClientThread<Nothing>(
      impl_->client, [feed = impl_->feed](auto done) { feed->AwaitStart(std::move(done)); });
}

Operation<StreamBatch> StreamReader::Next() {
  return internal::OnClientThread<StreamBatch>(
      impl_->client, [impl = impl_](auto done) { impl->Next(std::move(done)); });
}

void StreamReader::Close() {
  internal::RunAfter(impl_->client.Sleep({}), [feed = impl_->feed] { feed->Close(); });
}

int64_t StreamReader::CaughtUpAt() const { return impl_->feed->CaughtUpAt(); }

std::chrono::microseconds StreamReader::Lag() const {
  const int64_t caught_up_at = CaughtUpAt();
  return std::chrono::microseconds(impl_->clock->Monotonic() - caught_up_at);
}

}  // namespace fastpath::client
