// Stands between a listener and its server. A connection's first byte shows whether it uses TLS.
// The gate passes it on after the handshake, or as it is if plain connections are allowed. On a
// port without TLS every connection is passed on at once.
//
// Bounds: a handshake has kHandshakeTime. Past kHandshakes the oldest is closed, so idle sockets
// cannot keep callers out. Threads: the listener's.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "client/internal/io/socket.h"
#include "node/io/port_tls.h"

namespace fastpath::node {

using client::internal::Socket;

class TlsGate {
 public:
  static constexpr size_t kHandshakes = 1024;
  static constexpr std::chrono::seconds kHandshakeTime{10};

  TlsGate(PortTls tls, std::function<void(Socket)> admitted);
  ~TlsGate() { Close(); }

  // The server has `open` connections and allows `limit`. Handshakes count towards that limit.
  void Admit(asio::ip::tcp::socket socket, size_t open, size_t limit);
  void Close();  // Ends all handshakes.

 private:
  class Caller;
  void Refused(const std::string& address, const std::string& why);

  const PortTls tls_;
  const std::function<void(Socket)> admitted_;
  std::map<uint64_t, std::shared_ptr<Caller>> callers_;  // In order of arrival.
  uint64_t last_caller_ = 0;
  std::chrono::steady_clock::time_point log_period_end_;
  int logged_ = 0;  // In this period.
};

}  // namespace fastpath::node
