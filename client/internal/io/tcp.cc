#include <netinet/tcp.h>

#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/io/connect.h"
#include "client/internal/io/ports.h"
#include "client/internal/io/socket.h"
#include "partition/protocol/frame.h"
#include "partition/protocol/host_port.h"

namespace fastpath::client::internal {
namespace {

using asio::ip::tcp;

constexpr size_t kReadBytes = 64u << 10;
// A larger buffer of unsent frames is freed when it is empty.
constexpr size_t kKeptSendBytes = 256u << 10;
// For connecting, and again for TLS. The kernel would try for two minutes, with ever longer pauses.
constexpr std::chrono::seconds kHandshakeTimeout{10};

constexpr size_t kCountedNamesLimit = 4096;

class Stream;

}  // namespace

// The streams that have new frames. Each writes them once per turn of the loop or per Batch,
// however many there are.
class Outbox : public std::enable_shared_from_this<Outbox> {
 public:
  explicit Outbox(asio::io_context& io) : io_(io) {}

  void Add(std::weak_ptr<Stream> stream) {
    due_.push_back(std::move(stream));
    if (held_ || std::exchange(posted_, true)) return;
    asio::post(io_, [self = shared_from_this()] {
      self->posted_ = false;
      self->Flush();
    });
  }
  void Hold() { held_ = true; }
  void Flush();  // It also ends a Hold.

 private:
  asio::io_context& io_;
  std::vector<std::weak_ptr<Stream>> due_;
  std::vector<std::weak_ptr<Stream>> flushing_;  // It is kept for its memory.
  bool held_ = false;
  bool posted_ = false;
};

namespace {

// A connection's state, kept alive by its outstanding asio handlers.
class Stream : public std::enable_shared_from_this<Stream> {
 public:
  Stream(Socket socket, std::shared_ptr<Outbox> outbox)
      : socket_(std::move(socket)),
        outbox_(std::move(outbox)),
        decoder_("", kClientFrameLimitBytes),
        read_(kReadBytes, '\0'),
        out_(kClientPreface) {}

  void Start(Channel::Handlers handlers) {
    handlers_ = std::move(handlers);
    Read();
    FlushLater();
  }

  void Send(std::string_view frame) {
    if (closed_) return;
    out_.append(FrameHeader(frame.size())).append(frame);
    FlushLater();
  }

  // Writes what the socket takes now, and waits for it to take the rest.
  void Flush() {
    while (!closed_ && unsent() > 0) {
      asio::error_code error;
      pieces_.assign(1, asio::buffer(out_) + sent_);
      sent_ += socket_.WriteSome(pieces_, error);
      if (error == asio::error::would_block) return WaitWritable();
      if (error) return Fail(socket_.Explain(error));
    }
    flush_due_ = false;
    sent_ = 0;
    out_.clear();
    if (out_.capacity() > kKeptSendBytes) out_.shrink_to_fit();
  }

  size_t unsent() const { return out_.size() - sent_; }
  std::string exporter() const { return socket_.exporter(); }

  void Close() {
    closed_ = true;
    handlers_ = {};
    socket_.Close();
  }

 private:
  void FlushLater() {
    if (!std::exchange(flush_due_, true)) outbox_->Add(weak_from_this());
  }

  void WaitWritable() {
    // The rest moves only when half is sent, so each byte moves a bounded number of times.
    if (sent_ >= out_.size() / 2) out_.erase(0, std::exchange(sent_, 0));
    socket_.WhenWritable([self = shared_from_this()](const asio::error_code& error) {
      error ? self->Fail(self->socket_.Explain(error)) : self->Flush();
    });
  }

  void Read() {
    socket_.Read(asio::buffer(read_),
                 [self = shared_from_this()](const asio::error_code& error, size_t bytes) {
                   if (error) {
                     self->Fail(error == asio::error::eof ? "closed by the server"
                                                          : self->socket_.Explain(error));
                   } else if (self->Deliver(std::string_view(self->read_.data(), bytes))) {
                     self->Read();
                   }
                 });
  }

  // False once the connection is over.
  bool Deliver(std::string_view bytes) {
    decoder_.Feed(bytes);
    while (!closed_) {
      absl::StatusOr<std::optional<std::string_view>> frame = decoder_.Next();
      if (!frame.ok()) {
        Fail(std::string(frame.status().message()));
        return false;
      }
      if (!frame->has_value()) {
        if (decoder_.buffered_bytes() > 0 && handlers_.on_part) handlers_.on_part();
        return true;
      }
      handlers_.on_frame(**frame);
    }
    return false;
  }

  void Fail(std::string why) {
    if (closed_) return;
    closed_ = true;
    auto on_close = std::move(handlers_.on_close);
    if (on_close) on_close(absl::UnavailableError(why));
  }

  Socket socket_;
  std::shared_ptr<Outbox> outbox_;
  FrameDecoder decoder_;
  Channel::Handlers handlers_;
  std::string read_;
  std::string out_;
  size_t sent_ = 0;  // The socket has taken these first bytes of `out_`.
  Socket::Pieces pieces_;
  bool flush_due_ = false;  // The stream is in the outbox, or waits for its socket.
  bool closed_ = false;
};

class TcpChannel : public Channel {
 public:
  TcpChannel(Socket socket, std::shared_ptr<Outbox> outbox)
      : stream_(std::make_shared<Stream>(std::move(socket), std::move(outbox))) {}
  ~TcpChannel() override { stream_->Close(); }
  void Start(Handlers handlers) override { stream_->Start(std::move(handlers)); }
  void Send(std::string_view frame) override { stream_->Send(frame); }
  size_t unsent() const override { return stream_->unsent(); }
  std::string exporter() const override { return stream_->exporter(); }

 private:
  std::shared_ptr<Stream> stream_;
};

// An attempt to connect, kept alive by its handlers.
struct Dialing : std::enable_shared_from_this<Dialing> {
  explicit Dialing(asio::io_context& io)
      : connector(std::make_shared<Connector>(io)), socket(io), timeout(io) {}
  std::shared_ptr<Connector> connector;
  Socket socket;
  asio::steady_timer timeout;
  std::shared_ptr<TlsContext> tls;
  std::shared_ptr<Outbox> outbox;
  std::string host;
  std::function<void(absl::StatusOr<std::unique_ptr<Channel>>)> done;

  void LimitTime() {
    timeout.expires_after(kHandshakeTimeout);
    timeout.async_wait([self = shared_from_this()](const asio::error_code& cancelled) {
      if (!cancelled) self->End(asio::error::timed_out);
    });
  }

  // The timer's handler keeps this object alive meanwhile.
  void Connect(const HostPort& target, size_t turn) {
    LimitTime();
    connector->Start(target, turn, [this](const asio::error_code& error, tcp::socket made) {
      socket.tcp() = std::move(made);
      Connected(error);
    });
  }

  void Connected(const asio::error_code& error) {
    if (error || !done || tls == nullptr) return End(error);
    LimitTime();
    socket.Secure(
        tls, {TlsDemand::kNodeAtHost, host},
        [self = shared_from_this()](const asio::error_code& failed) { self->End(failed); });
  }

  // Only the first call counts.
  void End(const asio::error_code& error) {
    const auto ended = std::exchange(done, nullptr);
    if (!ended) return;
    timeout.cancel();
    connector->Cancel();
    if (error) {
      const std::string why = connector->Explain(socket.Explain(error));
      socket.Close();
      ended(absl::UnavailableError(why));
      return;
    }
    asio::error_code ignored;
    socket.tcp().non_blocking(true, ignored);
    socket.tcp().set_option(tcp::no_delay(true), ignored);
    // Notices in seconds that the peer is gone; by default the kernel takes fifteen minutes.
    const int patience_ms = 10'000;
    ::setsockopt(socket.tcp().native_handle(), IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_ms,
                 sizeof patience_ms);
    ended(std::make_unique<TcpChannel>(std::move(socket), outbox));
  }
};

}  // namespace

// A stream that fails may cause frames on others. They leave in the next turn.
void Outbox::Flush() {
  held_ = false;
  flushing_.swap(due_);
  for (const std::weak_ptr<Stream>& each : flushing_) {
    if (const std::shared_ptr<Stream> stream = each.lock()) stream->Flush();
  }
  flushing_.clear();
}

TcpDialer::TcpDialer(asio::io_context& io, std::shared_ptr<TlsContext> tls,
                     const std::map<std::string, std::string>& addresses)
    : io_(io), tls_(std::move(tls)), outbox_(std::make_shared<Outbox>(io)) {
  for (const auto& [advertised, dialled] : addresses) {
    if (const auto parts = CutHostPort(advertised)) advertised_hosts_[dialled] = parts->host;
  }
}

TcpDialer::Batch::Batch(TcpDialer& dialer) : outbox_(*dialer.outbox_) { outbox_.Hold(); }
TcpDialer::Batch::~Batch() { outbox_.Flush(); }

void TcpDialer::Dial(const std::string& address,
                     std::function<void(absl::StatusOr<std::unique_ptr<Channel>>)> done) {
  auto dialing = std::make_shared<Dialing>(io_);
  dialing->done = std::move(done);
  const std::optional<HostPort> parts = CutHostPort(address);
  if (!parts) {
    asio::post(io_, [dialing, address] {
      dialing->done(absl::InvalidArgumentError(absl::StrCat("no port in \"", address, "\"")));
    });
    return;
  }
  dialing->tls = tls_;
  dialing->outbox = outbox_;
  dialing->host = advertised_hosts_.contains(address) ? advertised_hosts_[address] : parts->host;
  // Each dial begins with another address, since a frozen or foreign node accepts connections too.
  if (dials_.size() >= kCountedNamesLimit) dials_.clear();
  dialing->Connect(*parts, dials_[address]++);
}

}  // namespace fastpath::client::internal
