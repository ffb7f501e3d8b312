#include <netinet/tcp.h>

#include <chrono>
#include <deque>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/internal/io/ports.h"
#include "client/internal/io/socket.h"
#include "partition/protocol/frame.h"
#include "partition/protocol/host_port.h"

namespace fastpath::client::internal {
namespace {

using asio::ip::tcp;

constexpr size_t kReadBytes = 64u << 10;
// Frames below this are copied together; larger ones are written where they lie.
constexpr size_t kGatherBytes = 8u << 10;
// For connecting, and again for TLS. The kernel would try for two minutes, with ever longer pauses.
constexpr std::chrono::seconds kHandshakeTimeout{10};

// A connection's state, kept alive by its outstanding asio handlers.
class Stream : public std::enable_shared_from_this<Stream> {
 public:
  explicit Stream(Socket socket)
      : socket_(std::move(socket)), decoder_("", kClientFrameLimitBytes), read_(kReadBytes, '\0') {
    gathered_.emplace_back(kClientPreface);
  }

  void Start(Channel::Handlers handlers) {
    handlers_ = std::move(handlers);
    Read();
    FlushLater();
  }

  void Send(std::string frame) {
    if (closed_) return;
    std::string header = FrameHeader(frame.size());
    unsent_ += header.size() + frame.size();
    if (frame.size() >= kGatherBytes) {
      Tail().append(header);
      gathered_.push_back(std::move(frame));
      gathered_.emplace_back();
    } else {
      Tail().append(header).append(frame);
    }
    FlushLater();
  }

  size_t unsent() const { return unsent_; }
  std::string exporter() const { return socket_.exporter(); }

  void Close() {
    closed_ = true;
    handlers_ = {};
    socket_.Close();
  }

 private:
  std::string& Tail() {
    if (gathered_.empty()) gathered_.emplace_back();
    return gathered_.back();
  }

  // Once per turn of the loop, however many frames the turn sends.
  void FlushLater() {
    if (flush_due_ || writing_) return;
    flush_due_ = true;
    asio::post(socket_.tcp().get_executor(), [self = shared_from_this()] {
      self->flush_due_ = false;
      self->Flush();
    });
  }

  void Flush() {
    if (closed_ || writing_ || gathered_.empty()) return;
    writing_ = true;
    writing_bytes_ = unsent_;
    leaving_ = std::exchange(gathered_, {});
    std::vector<asio::const_buffer> buffers;
    for (const std::string& piece : leaving_) {
      if (!piece.empty()) buffers.emplace_back(asio::buffer(piece));
    }
    socket_.Write(buffers, [self = shared_from_this()](const asio::error_code& error, size_t) {
      self->writing_ = false;
      self->unsent_ -= self->writing_bytes_;
      if (error) {
        self->Fail(self->socket_.Explain(error));
      } else {
        self->Flush();
      }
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
      if (!frame->has_value()) return true;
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
  FrameDecoder decoder_;
  Channel::Handlers handlers_;
  std::string read_;
  std::vector<std::string> gathered_;  // To be written next.
  std::vector<std::string> leaving_;   // Being written.
  size_t unsent_ = 0;                  // Bytes of both.
  size_t writing_bytes_ = 0;           // Bytes of `leaving_`.
  bool flush_due_ = false;
  bool writing_ = false;
  bool closed_ = false;
};

class TcpChannel : public Channel {
 public:
  explicit TcpChannel(Socket socket) : stream_(std::make_shared<Stream>(std::move(socket))) {}
  ~TcpChannel() override { stream_->Close(); }
  void Start(Handlers handlers) override { stream_->Start(std::move(handlers)); }
  void Send(std::string frame) override { stream_->Send(std::move(frame)); }
  size_t unsent() const override { return stream_->unsent(); }
  std::string exporter() const override { return stream_->exporter(); }

 private:
  std::shared_ptr<Stream> stream_;
};

// An attempt to connect, kept alive by its handlers.
struct Dialing : std::enable_shared_from_this<Dialing> {
  explicit Dialing(asio::io_context& io) : resolver(io), socket(io), timeout(io) {}
  tcp::resolver resolver;
  Socket socket;
  asio::steady_timer timeout;
  std::shared_ptr<TlsContext> tls;
  std::string host;
  std::function<void(absl::StatusOr<std::unique_ptr<Channel>>)> done;

  void LimitTime() {
    timeout.expires_after(kHandshakeTimeout);
    timeout.async_wait([self = shared_from_this()](const asio::error_code& cancelled) {
      if (!cancelled) self->End(asio::error::timed_out);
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
    if (error) {
      const std::string why = socket.Explain(error);
      socket.Close();
      ended(absl::UnavailableError(why));
      return;
    }
    asio::error_code ignored;
    socket.tcp().set_option(tcp::no_delay(true), ignored);
    // Notices in seconds that the peer is gone; by default the kernel takes fifteen minutes.
    const int patience_ms = 10'000;
    ::setsockopt(socket.tcp().native_handle(), IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_ms,
                 sizeof patience_ms);
    ended(std::make_unique<TcpChannel>(std::move(socket)));
  }
};

}  // namespace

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
  const std::string& host = parts->host;
  const std::string& port = parts->port;
  dialing->tls = tls_;
  dialing->host = host;
  // asio resolves names one at a time, so an IP address must not wait behind a name that hangs.
  asio::error_code no_ip;
  const auto ip = asio::ip::make_address(host, no_ip);
  uint32_t number = 0;
  if (!no_ip && absl::SimpleAtoi(port, &number) && number <= UINT16_MAX) {
    dialing->LimitTime();
    dialing->socket.tcp().async_connect(
        tcp::endpoint(ip, static_cast<uint16_t>(number)),
        [dialing](const asio::error_code& error) { dialing->Connected(error); });
    return;
  }
  dialing->resolver.async_resolve(
      host, port, [dialing](const asio::error_code& error, tcp::resolver::results_type found) {
        if (error) {
          dialing->End(error);
          return;
        }
        dialing->LimitTime();
        asio::async_connect(dialing->socket.tcp(), found,
                            [dialing](const asio::error_code& error, const tcp::endpoint&) {
                              dialing->Connected(error);
                            });
      });
}

}  // namespace fastpath::client::internal
