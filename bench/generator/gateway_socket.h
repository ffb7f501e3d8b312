// A blocking connection to a gateway on 127.0.0.1, with or without TLS, in an epoll loop. It
// connects when it is needed, also after the gateway has closed it. If it cannot, the program ends.
//
// Threads: the one that polls.
#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "bench/peers/epoll.h"

namespace fastpath::bench {

struct GatewayAddress {
  // An empty `ca_file` means no TLS.
  GatewayAddress(uint16_t gateway_port, const std::string& ca_file);

  uint16_t port;
  std::shared_ptr<SSL_CTX> tls;
};

class GatewaySocket : public Epoll::Handler {
 public:
  GatewaySocket(Epoll& epoll, GatewayAddress address)
      : epoll_(epoll), address_(std::move(address)) {}
  ~GatewaySocket() override { Close(); }
  GatewaySocket(const GatewaySocket&) = delete;
  GatewaySocket& operator=(const GatewaySocket&) = delete;

 protected:
  // Receive reports a failure.
  void Send(const std::string& request);
  // Appends the bytes that have arrived. Returns false if the connection has ended.
  bool Receive(std::string& answer);

 private:
  void Open();
  void Close();

  Epoll& epoll_;
  const GatewayAddress address_;
  int socket_ = -1;
  SSL* session_ = nullptr;
};

}  // namespace fastpath::bench
