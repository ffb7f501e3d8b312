#include "node/io/tcp_connection.h"

#include <netinet/tcp.h>
#include <sys/uio.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace fastpath::node {
namespace {

using asio::ip::tcp;

constexpr size_t kGatherPieces = 64;
constexpr int kReadsPerWake = 4;  // Then others get their turn.
constexpr size_t kFramesTogether = 16;
constexpr size_t kCopiedLimitBytes = 128u << 10;

}  // namespace

// Outlives the facade while an asio operation holds it.
struct TcpConnection::Core : std::enable_shared_from_this<Core> {
  Core(std::shared_ptr<TcpShared> shared_in, Socket socket_in, std::string_view expect,
       size_t limit, bool accepted_in)
      : shared(std::move(shared_in)),
        socket(std::move(socket_in)),
        decoder(expect, limit),
        accepted(accepted_in) {
    if (accepted) ++shared->accepted;
  }
  ~Core() {
    const auto held = shared->executor->Hold();
    if (accepted) --shared->accepted;
    Account(0, 0);
  }

  size_t unsent() const { return out.size() + copied.size(); }
  // Updates this connection's part of the shared counts.
  void Account() { Account(unsent(), decoder.buffered_bytes()); }
  void Account(size_t waiting, size_t partial) {
    shared->executor->RequireLock();
    shared->unsent_bytes += waiting - unsent_counted;
    shared->partial_bytes += partial - partial_counted;
    unsent_counted = waiting;
    partial_counted = partial;
  }
  size_t PauseAt() const {
    return shared->unsent_bytes > shared->unsent_limit_bytes ? kPauseReadEarlyBytes
                                                             : kPauseReadBytes;
  }

  void WaitReadable() {
    if (reading || closed) return;
    reading = true;
    socket.WhenReadable([self = shared_from_this()](const asio::error_code& error) {
      const auto held = self->shared->executor->Hold();
      self->reading = false;
      if (error) return self->Fail(error.message());
      self->Readable();
    });
  }

  void Readable() {
    for (int i = 0; i < kReadsPerWake && !closed; ++i) {
      asio::error_code error;
      const size_t got = socket.ReadSome(asio::buffer(shared->receive), error);
      if (error == asio::error::would_block) break;
      if (error) return Fail(error == asio::error::eof ? "closed by peer" : socket.Explain(error));
      decoder.Feed(std::string_view(shared->receive.data(), got));
      if (!DeliverAndFlush()) return;
      decoder.Trim();
      Account();
      if (partial_counted > kPartialAllowedBytes &&
          shared->partial_bytes > shared->partial_limit_bytes) {
        return Fail(absl::ResourceExhaustedError("unfinished frames use too much memory"));
      }
      if (partial_counted > 0 && handlers.on_part) handlers.on_part();
      if (got < shared->receive.size()) break;
    }
    if (closed) return;
    if (unsent() > PauseAt()) {
      paused = true;
    } else {
      WaitReadable();
    }
  }

  // Answers that are ready leave at once: a posted task would wait for the loop's next turn, and so
  // for two system calls. False if the connection ended.
  bool DeliverAndFlush() {
    const bool scheduled = std::exchange(flush_scheduled, true);
    const size_t before = unsent();
    Deliver();
    flush_scheduled = scheduled;
    if (unsent() > before) Flush();
    return !closed;
  }

  void Deliver() {
    std::array<std::string_view, kFramesTogether> frames;
    const size_t limit = handlers.on_frames ? frames.size() : 1;
    for (size_t count = limit; count == limit && !closed;) {
      absl::Status broken;
      for (count = 0; count < limit; ++count) {
        const auto frame = decoder.Next();
        if (!frame.ok()) broken = frame.status();
        if (!frame.ok() || !frame->has_value()) break;
        frames[count] = **frame;
      }
      if (count == 1) handlers.on_frame(frames[0]);
      if (count > 1) handlers.on_frames({frames.data(), count});
      if (!broken.ok()) return Fail(broken);
    }
  }

  void Copy(std::string_view frame) {
    if (copied.empty()) copied.swap(shared->spare);
    copied.append(FrameHeader(frame.size())).append(frame);
    if (copied.size() >= kCopiedLimitBytes) QueueCopied();
  }

  // Moves the copied frames to `out`, without their first `sent` bytes.
  void QueueCopied(size_t sent = 0) {
    if (copied.empty()) return;
    out.Append(absl::string_view(copied).substr(sent));
    copied.clear();
    if (copied.capacity() > shared->spare.capacity()) copied.swap(shared->spare);
    std::string().swap(copied);
  }

  // The socket usually takes all copied frames, so they never enter the cord.
  void WriteCopied() {
    size_t sent = 0;
    if (out.empty() && !writing) {
      pieces.assign(1, asio::buffer(copied));
      asio::error_code error;
      sent = socket.WriteSome(pieces, error);
      if (error && error != asio::error::would_block) return Fail(socket.Explain(error));
    }
    QueueCopied(sent);
    Account();
  }

  void ScheduleFlush() {
    if (flush_scheduled || closed || !started) return;
    flush_scheduled = true;
    shared->executor->Post([self = shared_from_this()] {
      self->flush_scheduled = false;
      self->Flush();
    });
  }

  // Writes what the socket takes now; waits for it to take more.
  void Flush() {
    if (!closed && !copied.empty()) WriteCopied();
    while (!closed && !out.empty() && !writing) {
      asio::error_code error;
      const size_t sent = WriteSome(error);
      if (error == asio::error::would_block) {
        WaitWritable();
        return;
      }
      if (error) return Fail(socket.Explain(error));
      out.RemovePrefix(sent);
      Account();
    }
    if (paused && !closed && out.size() < std::min(kResumeReadBytes, PauseAt())) {
      paused = false;
      WaitReadable();
    }
  }

  size_t WriteSome(asio::error_code& error) {
    pieces.clear();
    for (absl::string_view chunk : out.Chunks()) {
      pieces.emplace_back(chunk.data(), chunk.size());
      if (pieces.size() == kGatherPieces) break;
    }
    return socket.WriteSome(pieces, error);
  }

  void WaitWritable() {
    writing = true;
    socket.WhenWritable([self = shared_from_this()](const asio::error_code& error) {
      const auto held = self->shared->executor->Hold();
      self->writing = false;
      if (error) return self->Fail(error.message());
      self->Flush();
    });
  }

  void Fail(const std::string& why) { Fail(absl::UnavailableError(why)); }
  void Fail(absl::Status why) {
    if (closed) return;
    CloseSocket();
    if (!abandoned && handlers.on_close) handlers.on_close(std::move(why));
  }

  void CloseSocket() {
    closed = true;
    socket.Close();
    out.Clear();
    copied.clear();
    Account(0, 0);
  }

  std::shared_ptr<TcpShared> shared;
  Socket socket;
  FrameDecoder decoder;
  const bool accepted;
  Handlers handlers;
  absl::Cord out;
  std::string copied;  // Small frames, which follow those in `out`.
  std::vector<asio::const_buffer> pieces;
  std::string peer;
  bool started = false;
  bool closed = false;
  bool abandoned = false;  // By its owner: no more callbacks.
  bool reading = false;
  bool writing = false;
  bool paused = false;
  bool flush_scheduled = false;
  size_t unsent_counted = 0;
  size_t partial_counted = 0;
};

namespace {

// Notices a peer that vanished without closing: within seconds while data is sent to it, where the
// kernel would take fifteen minutes; and in about a minute on an idle connection, since the number
// of connections is limited.
void NoticeVanishedPeers(tcp::socket& socket) {
  const auto set = [&socket](int option, int value) {
    ::setsockopt(socket.native_handle(), IPPROTO_TCP, option, &value, sizeof value);
  };
  set(TCP_USER_TIMEOUT, 10'000);  // ms
  asio::error_code ignored;
  socket.set_option(asio::socket_base::keep_alive(true), ignored);
  set(TCP_KEEPIDLE, 60);  // s
  set(TCP_KEEPINTVL, 5);
}

}  // namespace

TcpConnection::TcpConnection(std::shared_ptr<TcpShared> shared, Socket socket,
                             std::string_view expect, std::string_view send,
                             size_t frame_limit_bytes, bool accepted)
    : core_(std::make_shared<Core>(std::move(shared), std::move(socket), expect, frame_limit_bytes,
                                   accepted)) {
  asio::error_code ignored;
  core_->socket.tcp().non_blocking(true, ignored);
  core_->socket.tcp().set_option(tcp::no_delay(true), ignored);
  NoticeVanishedPeers(core_->socket.tcp());
  const auto endpoint = core_->socket.tcp().remote_endpoint(ignored);
  core_->peer = absl::StrCat(endpoint.address().to_string(), ":", endpoint.port());
  core_->out.Append(absl::string_view(send.data(), send.size()));
}

TcpConnection::~TcpConnection() {
  core_->shared->executor->RequireLock();
  core_->abandoned = true;
  if (core_->closed) return;
  core_->Flush();  // For a last reply, such as the reason of a refusal; never blocks.
  if (core_->closed) return;
  core_->CloseSocket();
  // The destructor may run inside a handler: let that one finish before it dies.
  core_->shared->executor->Post([core = core_] { core->handlers = {}; });
}

void TcpConnection::Start(Handlers handlers) {
  core_->shared->executor->RequireLock();
  core_->handlers = std::move(handlers);
  core_->started = true;
  if (core_->unsent() > 0) core_->ScheduleFlush();
  core_->WaitReadable();
}

void TcpConnection::Send(absl::Cord frame) {
  if (core_->closed) return;
  core_->QueueCopied();
  const std::string header = FrameHeader(frame.size());
  core_->out.Append(absl::string_view(header.data(), header.size()));
  core_->out.Append(std::move(frame));
  core_->Account();
  core_->ScheduleFlush();
}

void TcpConnection::SendCopy(std::string_view frame) {
  if (core_->closed) return;
  core_->Copy(frame);
  core_->Account();
  core_->ScheduleFlush();
}

size_t TcpConnection::buffered_bytes() const { return core_->unsent(); }
std::string TcpConnection::peer_address() const { return core_->peer; }
std::string TcpConnection::exporter() const { return core_->socket.exporter(); }
std::string TcpConnection::node_key() const { return core_->socket.node_key(); }

}  // namespace fastpath::node
