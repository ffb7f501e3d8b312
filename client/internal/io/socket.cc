#include "client/internal/io/socket.h"

#include <algorithm>
#include <array>

namespace fastpath::client::internal {
namespace {

constexpr size_t kPiecesPerWrite = 64;

asio::error_code ErrorOf(TlsSession::Step step) {
  if (step == TlsSession::kDone) return {};
  if (step == TlsSession::kEnded) return asio::error::eof;
  return step == TlsSession::kFailed ? asio::error::connection_aborted : asio::error::would_block;
}

void RemovePrefix(Socket::Pieces& pieces, size_t bytes) {
  auto first = pieces.begin();
  for (; first != pieces.end() && first->size() <= bytes; ++first) bytes -= first->size();
  if (first != pieces.end()) *first += bytes;
  pieces.erase(pieces.begin(), first);
}

}  // namespace

void Socket::Secure(std::shared_ptr<TlsContext> context, TlsDemand demand, Secured done) {
  asio::error_code ignored;
  tcp_.set_option(asio::ip::tcp::no_delay(true), ignored);
  tls_ = std::make_unique<TlsSession>(std::move(context), std::move(demand), tcp_.native_handle());
  ContinueHandshake(asio::socket_base::wait_write, std::move(done));
}

void Socket::ContinueHandshake(asio::socket_base::wait_type wait, Secured done) {
  tcp_.async_wait(wait, [this, done = std::move(done)](const asio::error_code& error) {
    if (!tcp_.is_open()) return done(asio::error::timed_out);
    if (error) return done(error);
    const TlsSession::Step step = tls_->Handshake();
    if (ErrorOf(step) != asio::error::would_block) return done(ErrorOf(step));
    const bool reads = step == TlsSession::kWantsRead;
    ContinueHandshake(reads ? asio::socket_base::wait_read : asio::socket_base::wait_write, done);
  });
}

// A closed socket's descriptor may be another connection's by now, so asio reports that error.
size_t Socket::ReadSome(asio::mutable_buffer into, asio::error_code& error) {
  if (tls_ == nullptr || !tcp_.is_open()) return tcp_.read_some(into, error);
  const TlsSession::Moved moved = tls_->Read({static_cast<char*>(into.data()), into.size()});
  error = ErrorOf(moved.step);
  return moved.bytes;
}

size_t Socket::WriteSome(const Pieces& pieces, asio::error_code& error) {
  if (tls_ == nullptr || !tcp_.is_open()) {
    // asio sends a single buffer by send, which costs the kernel less than sendmsg.
    return pieces.size() == 1 ? tcp_.write_some(pieces[0], error) : tcp_.write_some(pieces, error);
  }
  std::array<std::string_view, kPiecesPerWrite> views;
  const size_t count = std::min(pieces.size(), views.size());
  for (size_t i = 0; i < count; ++i) {
    views[i] = {static_cast<const char*>(pieces[i].data()), pieces[i].size()};
  }
  const TlsSession::Moved moved = tls_->Write({views.data(), count});
  error = ErrorOf(moved.step);
  return moved.bytes;
}

void Socket::ReadTls(asio::mutable_buffer into, Transferred done) {
  WhenReadable([this, into, done = std::move(done)](asio::error_code error) {
    const size_t got = error ? 0 : ReadSome(into, error);
    if (error == asio::error::would_block) return ReadTls(into, done);
    done(error, got);
  });
}

void Socket::WriteTls(Pieces pieces, size_t written, Transferred done) {
  asio::error_code error;
  while (!error && !pieces.empty()) {
    const size_t sent = WriteSome(pieces, error);
    RemovePrefix(pieces, sent);
    written += sent;
  }
  if (error != asio::error::would_block) {
    return asio::post(tcp_.get_executor(),
                      [error, written, done = std::move(done)] { done(error, written); });
  }
  WhenWritable([this, pieces = std::move(pieces), written,
                done = std::move(done)](const asio::error_code& failed) mutable {
    if (failed) return done(failed, written);
    WriteTls(std::move(pieces), written, std::move(done));
  });
}

void Socket::EndWriting() {
  if (tls_ != nullptr && tcp_.is_open()) tls_->EndWriting();
  asio::error_code ignored;
  tcp_.shutdown(asio::socket_base::shutdown_send, ignored);
}

void Socket::Close() {
  EndWriting();
  asio::error_code ignored;
  tcp_.close(ignored);
}

std::string Socket::Explain(const asio::error_code& error) const {
  return tls_ == nullptr || tls_->failure().empty() ? error.message() : tls_->failure();
}

}  // namespace fastpath::client::internal
