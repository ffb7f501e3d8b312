#include "node/io/shortcut.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <array>
#include <asio/post.hpp>
#include <atomic>
#include <span>
#include <utility>
#include <vector>

#include "node/io/clock.h"
#include "node/io/frame_queue.h"
#include "node/io/tcp_connection.h"
#include "partition/api.pb.h"

namespace fastpath::node {
namespace {

// Lower ids belong to the link itself: its sign-in, greeting and probes (client/internal/op.h).
constexpr uint64_t kFirstOperationFrame = 256;
constexpr uint64_t kOfferFrame = kFirstOperationFrame - 1;
constexpr size_t kShortcutFramesTogether = 16;
constexpr Micros kUnreadRepliesPause_us = 1'000;

// A request or reply begins with its id, unless that is 0.
uint64_t IdOfFrame(std::string_view frame) {
  constexpr uint32_t kIdTag = 1 << 3;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(frame.data()),
                                            static_cast<int>(frame.size()));
  uint64_t id = 0;
  return in.ReadTag() == kIdTag && in.ReadVarint64(&id) ? id : 0;
}

bool FrameIsGet(std::string_view frame) {
  using Wire = google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(frame.data()),
                                            static_cast<int>(frame.size()));
  while (const uint32_t tag = in.ReadTag()) {
    if (Wire::GetTagFieldNumber(tag) == api::Request::kGetFieldNumber) return true;
    if (!Wire::SkipField(&in, tag)) break;
  }
  return false;
}

}  // namespace

// The state of a shortcut. Posted work keeps it alive after its ends are gone.
struct ShortcutNetwork::Pipe : std::enable_shared_from_this<Pipe> {
  explicit Pipe(AsioExecutor* executor) : logic(executor) {}

  // Runs on the node's thread. A gateway that takes no replies is not served, as with TCP.
  void ServeTurn() {
    const auto held = logic->Hold();
    if (!node_open) return;
    if (replies.bytes() <= kPauseReadBytes) return Serve(requests.Take());
    logic->At(SystemClock().Monotonic() + kUnreadRepliesPause_us,
              [self = shared_from_this()] { self->ServeTurn(); });
  }

  void Serve(const std::vector<std::string>& frames) {
    std::array<std::string_view, kShortcutFramesTogether> views;
    serving = true;
    for (size_t first = 0; first < frames.size() && node_open; first += views.size()) {
      const size_t count = std::min(views.size(), frames.size() - first);
      for (size_t i = 0; i < count; ++i) views[i] = frames[first + i];
      on_requests(std::span<const std::string_view>(views.data(), count));
    }
    serving = false;
    replies.Publish();
  }

  // Runs on the gateway's thread. Operations never pass a sign-in. They also wait behind a probe,
  // so their replies cannot hide a blocked client port.
  void SendRequests() {
    const std::vector<std::string>& added = requests.added();
    if (!gateway_open || unanswered != 0 || added.empty()) return;
    if (added.size() <= kShortcutFramesTogether && std::ranges::all_of(added, FrameIsGet)) {
      logic->Borrow([this] {
        if (replies.bytes() <= kPauseReadBytes) Serve(requests.TakeBack());
      });
    }
    requests.Publish();
  }

  // Runs on the gateway's thread. False: there were none.
  bool HearReplies() {
    const std::vector<std::string> frames = replies.Take();
    for (const std::string& frame : frames) {
      if (gateway_open) on_reply(frame);
    }
    return !frames.empty();
  }

  AsioExecutor* const logic;
  FrameQueue requests;
  FrameQueue replies;
  std::atomic<bool> claimed = false;

  // These belong to the thread that holds the node's logic.
  std::function<void(std::span<const std::string_view>)> on_requests;
  bool node_open = true;
  bool serving = false;

  // These belong to the gateway's thread.
  std::function<void(std::string_view)> on_reply;
  bool gateway_open = true;
  int64_t unanswered = 0;  // It counts the link's own requests.
};

// Any accepted connection. It has a pipe only if its first frame was an offer.
class ShortcutNetwork::NodeEnd final : public Connection {
 public:
  NodeEnd(ShortcutNetwork* network, std::unique_ptr<Connection> socket)
      : network_(network), socket_(std::move(socket)) {}
  ~NodeEnd() override { Detach(); }

  void Start(Handlers handlers) override {
    Handlers outer = handlers;
    const auto take = [this, serve = handlers.on_frames](std::span<const std::string_view> frames) {
      if (!std::exchange(begun_, true) && Attach(frames.front(), serve)) frames = frames.subspan(1);
      if (!frames.empty()) serve(frames);
    };
    outer.on_frames = take;
    outer.on_frame = [take](std::string_view frame) {
      take(std::span<const std::string_view>(&frame, 1));
    };
    outer.on_close = [this, closed = handlers.on_close](absl::Status why) {
      Detach();
      closed(std::move(why));
    };
    socket_->Start(std::move(outer));
  }

  void Send(absl::Cord frame) override {
    if (pipe_ == nullptr) return socket_->Send(std::move(frame));
    const auto flat = frame.Flatten();
    SendCopy(std::string_view(flat.data(), flat.size()));
  }

  void SendCopy(std::string_view frame) override {
    if (pipe_ == nullptr || IdOfFrame(frame) < kFirstOperationFrame)
      return socket_->SendCopy(frame);
    if (!pipe_->replies.Add(frame) || pipe_->serving) return;
    pipe_->logic->Post([kept = pipe_] { kept->replies.Publish(); });
  }

  size_t buffered_bytes() const override {
    return socket_->buffered_bytes() + (pipe_ == nullptr ? 0 : pipe_->replies.bytes());
  }
  std::string peer_address() const override { return socket_->peer_address(); }
  std::string exporter() const override { return socket_->exporter(); }
  std::string node_key() const override { return socket_->node_key(); }

 private:
  bool Attach(std::string_view frame,
              const std::function<void(std::span<const std::string_view>)>& serve) {
    pipe_ = network_->Claim(frame);
    if (pipe_ == nullptr) return false;
    pipe_->on_requests = serve;
    // The executor's Post would run several turns before it looks at sockets and timers.
    pipe_->requests.SetWake(
        [kept = pipe_] { asio::post(kept->logic->context(), [kept] { kept->ServeTurn(); }); });
    pipe_->claimed = true;
    return true;
  }

  void Detach() {
    if (pipe_ == nullptr) return;
    pipe_->node_open = false;
    pipe_->requests.SetWake(nullptr);
    pipe_->replies.Publish();
    pipe_.reset();
  }

  ShortcutNetwork* const network_;
  const std::unique_ptr<Connection> socket_;
  std::shared_ptr<Pipe> pipe_;
  bool begun_ = false;
};

// The client's core sends no operation before its greeting is answered, and so before the claim.
class ShortcutNetwork::GatewayEnd final : public client::internal::Channel {
 public:
  GatewayEnd(ShortcutNetwork* network, client::internal::Executor* home,
             std::unique_ptr<client::internal::Channel> socket)
      : network_(network),
        home_(home),
        socket_(std::move(socket)),
        pipe_(std::make_shared<Pipe>(network->executor_)) {}
  ~GatewayEnd() override {
    pipe_->gateway_open = false;
    pipe_->replies.SetWake(nullptr);
  }

  void Start(Handlers handlers) override {
    pipe_->on_reply = handlers.on_frame;
    pipe_->replies.SetWake(
        [home = home_, kept = pipe_] { home->Post([kept] { kept->HearReplies(); }); });
    Handlers outer = handlers;
    outer.on_frame = [kept = pipe_](std::string_view frame) {
      if (const uint64_t id = IdOfFrame(frame); id != 0 && id < kOfferFrame) --kept->unanswered;
      kept->SendRequests();
      kept->on_reply(frame);
    };
    outer.on_close = [kept = pipe_, closed = handlers.on_close](absl::Status why) {
      while (kept->HearReplies()) {
      }
      kept->gateway_open = false;
      closed(std::move(why));
    };
    socket_->Start(std::move(outer));
    socket_->Send(network_->Offer(pipe_));
  }

  void Send(std::string_view frame) override {
    const bool of_link = IdOfFrame(frame) < kFirstOperationFrame;
    if (of_link) ++pipe_->unanswered;
    if (of_link || !pipe_->claimed) return socket_->Send(frame);
    if (pipe_->requests.Add(frame)) home_->Post([kept = pipe_] { kept->SendRequests(); });
  }

  size_t unsent() const override { return socket_->unsent() + pipe_->requests.bytes(); }
  std::string exporter() const override { return socket_->exporter(); }

 private:
  ShortcutNetwork* const network_;
  client::internal::Executor* const home_;
  const std::unique_ptr<client::internal::Channel> socket_;
  const std::shared_ptr<Pipe> pipe_;
};

class ShortcutNetwork::OwnDialer final : public client::internal::Dialer {
 public:
  using Made = absl::StatusOr<std::unique_ptr<client::internal::Channel>>;

  OwnDialer(ShortcutNetwork* network, client::internal::Ports ports, std::string own_address)
      : network_(network), ports_(ports), own_address_(std::move(own_address)) {}

  void Dial(const std::string& address, std::function<void(Made)> done) override {
    if (address != own_address_) return ports_.dialer->Dial(address, std::move(done));
    ports_.dialer->Dial(address, [network = network_, home = ports_.executor, done](Made made) {
      if (!made.ok()) return done(made.status());
      done(std::unique_ptr<client::internal::Channel>(
          std::make_unique<GatewayEnd>(network, home, *std::move(made))));
    });
  }

 private:
  ShortcutNetwork* const network_;
  const client::internal::Ports ports_;
  const std::string own_address_;
};

absl::StatusOr<std::string> ShortcutNetwork::Listen(const std::string& address,
                                                    OnAccept on_accept) {
  return tcp_->Listen(address, [this, on_accept](std::unique_ptr<Connection> made) {
    on_accept(std::make_unique<NodeEnd>(this, std::move(made)));
  });
}

void ShortcutNetwork::Connect(
    const std::string& address,
    std::function<void(absl::StatusOr<std::unique_ptr<Connection>>)> done) {
  tcp_->Connect(address, std::move(done));
}

std::unique_ptr<client::internal::Dialer> ShortcutNetwork::NewDialer(client::internal::Ports ports,
                                                                     std::string own_address) {
  return std::make_unique<OwnDialer>(this, ports, std::move(own_address));
}

// Any other process takes the frame for a probe, and ignores the two fields with the secret.
std::string ShortcutNetwork::Offer(const std::shared_ptr<Pipe>& pipe) {
  SecretRandom secrets;
  api::Request request;
  request.set_id(kOfferFrame);
  request.set_epoch(secrets.Next());
  request.set_table_space(secrets.Next());
  request.mutable_map()->set_newer_than(UINT64_MAX);
  const std::lock_guard lock(mutex_);
  std::erase_if(offers_, [](const auto& offer) { return offer.second.expired(); });
  return offers_.emplace(request.SerializeAsString(), pipe).first->first;
}

std::shared_ptr<ShortcutNetwork::Pipe> ShortcutNetwork::Claim(std::string_view frame) {
  const std::lock_guard lock(mutex_);
  const auto found = offers_.find(frame);
  if (found == offers_.end()) return nullptr;
  return offers_.extract(found).mapped().lock();
}

}  // namespace fastpath::node
