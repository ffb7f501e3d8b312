// A TCP socket with or without TLS, for the client and for every port of a node. Without TLS each
// method is one call of asio.
//
// Handlers never run inside the call, and must keep the socket alive. Do not move a socket while a
// handler waits. Threads: its io_context's.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/internal/io/ports.h"
#include "client/internal/io/tls/session.h"

namespace fastpath::client::internal {

class Socket {
 public:
  using Pieces = std::vector<asio::const_buffer>;
  using Transferred = std::function<void(const asio::error_code&, size_t bytes)>;
  using Secured = std::function<void(const asio::error_code&)>;

  explicit Socket(asio::io_context& io) : tcp_(io) {}
  explicit Socket(asio::ip::tcp::socket tcp) : tcp_(std::move(tcp)) {}

  // Runs the handshake on the connected socket. The caller limits its time, by Close.
  void Secure(std::shared_ptr<TlsContext> context, TlsDemand demand, Secured done);

  // For a non-blocking socket. After would_block, WriteSome must be offered the same bytes first.
  size_t ReadSome(asio::mutable_buffer into, asio::error_code& error);
  size_t WriteSome(const Pieces& pieces, asio::error_code& error);
  template <class Handler>
  void WhenReadable(Handler handler) {
    if (tls_ == nullptr || !tls_->has_input()) {
      return tcp_.async_wait(asio::socket_base::wait_read, std::move(handler));
    }
    asio::post(tcp_.get_executor(), [handler = std::move(handler)] { handler({}); });
  }
  template <class Handler>
  void WhenWritable(Handler handler) {
    tcp_.async_wait(asio::socket_base::wait_write, std::move(handler));
  }

  // Reads at least one byte. The handler is a Transferred.
  template <class Handler>
  void Read(asio::mutable_buffer into, Handler handler) {
    if (tls_ != nullptr) return ReadTls(into, std::move(handler));
    tcp_.async_read_some(into, std::move(handler));
  }
  // Writes all pieces. The handler is a Transferred.
  template <class Handler>
  void Write(const Pieces& pieces, Handler handler) {
    if (tls_ != nullptr) return WriteTls(pieces, 0, std::move(handler));
    asio::async_write(tcp_, pieces, std::move(handler));
  }

  void EndWriting();
  void Close();

  std::string Explain(const asio::error_code& error) const;  // An error of this socket, in words.
  std::string exporter() const { return tls_ == nullptr ? "" : tls_->exporter(); }
  std::string node_key() const { return tls_ == nullptr ? "" : tls_->node_key(); }
  asio::ip::tcp::socket& tcp() { return tcp_; }

 private:
  void ContinueHandshake(asio::socket_base::wait_type wait, Secured done);
  void ReadTls(asio::mutable_buffer into, Transferred done);
  void WriteTls(Pieces pieces, size_t written, Transferred done);

  asio::ip::tcp::socket tcp_;
  std::unique_ptr<TlsSession> tls_;
};

}  // namespace fastpath::client::internal
