#include "bench/generator/delivery_target.h"

#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "bench/generator/keys.h"
#include "bench/generator/program.h"
#include "client/internal/operations.h"
#include "client/streams/consumer_groups.h"
#include "client/streams/subscription.h"

namespace fastpath::bench {
namespace {

class DeliveryTarget : public Target {
 public:
  DeliveryTarget(client::Client client, std::optional<client::Client> remote_writer,
                 std::string table)
      : client_(std::move(client)),
        remote_writer_(std::move(remote_writer)),
        table_(std::move(table)),
        worker_(client_, table_, group_, client::SubscriptionOptions().FromNewest()) {
    if (const auto started = worker_.Started().Wait(); !started.ok()) Die(started.message());
    Pull();
  }
  ~DeliveryTarget() override {
    if (!worker_.Close().Wait().ok() ||
        !client::DeleteConsumerGroup(client_, table_, group_).Wait().ok()) {
      Die("the consumer group " + group_ + " could not be deleted");
    }
  }

  void Listen(Listener* listener) override { listener_ = listener; }
  void Poll(Clock::time_point until) override { std::this_thread::sleep_until(until); }

  void Begin(size_t lane, const Operation& operation) override {
    if (operation.read) Die("--work deliver has no reads");
    // Of two writes of one item, a link may send only the later. So no two lanes share an item.
    std::string key = KeyName(operation.key);
    if (remote_writer_) key += "-" + std::to_string(lane);
    // Each item is new, because a write that changes nothing leaves no record.
    const client::Item item = client::MakeItem({{"k", key},
                                                {"v", client::Binary(std::string(operation.value))},
                                                {"sent", Clock::now().time_since_epoch().count()},
                                                {"run", group_},
                                                {"lane", lane}});
    client::Client& writer = remote_writer_ ? *remote_writer_ : client_;
    writer.Put(table_, item).Then([](const client::Result<client::WriteAnswer>& put) {
      if (!put.ok() && put.code() != api::SHUTTING_DOWN) Die("a write failed: " + put.message());
    });
  }

 private:
  void Pull() {
    worker_.Next().Then([this](const client::Result<client::StreamBatch>& batch) {
      if (batch.code() == api::SHUTTING_DOWN) return;
      if (!batch.ok()) Die("the subscription failed: " + batch.message());
      if (batch->end) Die("the stream is closed");
      for (const client::StreamRecord& record : batch->records) {
        if (!record.new_item) Die("the stream has a record without a new image");
        if (client::internal::TextAt(*record.new_item, "run") != group_) continue;
        listener_->Ended(static_cast<size_t>(client::internal::IntegerAt(*record.new_item, "lane")),
                         Ending::kOk, "");
      }
      worker_.Done(*batch);
      Pull();
    });
  }

  client::Client client_;
  std::optional<client::Client> remote_writer_;  // In another region than `client_`.
  const std::string table_;
  const std::string group_ = "bench-" + client::NewToken().substr(0, 8);
  client::Subscription worker_;
  Listener* listener_ = nullptr;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Target>> MakeDelivery(const FastpathOptions& options,
                                                     const std::vector<std::string>& other_region) {
  auto client = client::Client::Connect({.endpoints = options.endpoints});
  if (!client.ok()) return client.status();
  if (other_region.empty()) {
    return std::make_unique<DeliveryTarget>(*std::move(client), std::nullopt, options.table);
  }
  auto reader = client::Client::Connect({.endpoints = other_region});
  if (!reader.ok()) return reader.status();
  return std::make_unique<DeliveryTarget>(*std::move(reader), *std::move(client), options.table);
}

}  // namespace fastpath::bench
