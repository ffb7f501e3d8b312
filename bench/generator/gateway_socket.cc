#include "bench/generator/gateway_socket.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "bench/generator/program.h"

namespace fastpath::bench {

GatewayAddress::GatewayAddress(uint16_t gateway_port, const std::string& ca_file)
    : port(gateway_port) {
  if (ca_file.empty()) return;
  tls.reset(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  if (SSL_CTX_load_verify_file(tls.get(), ca_file.c_str()) != 1) {
    Die("there is no certificate in " + ca_file);
  }
  SSL_CTX_set_verify(tls.get(), SSL_VERIFY_PEER, nullptr);
  SSL_CTX_clear_mode(tls.get(), SSL_MODE_AUTO_RETRY);  // Or a read would block after a ticket.
  std::signal(SIGPIPE, SIG_IGN);                       // OpenSSL writes without MSG_NOSIGNAL.
}

void GatewaySocket::Send(const std::string& request) {
  if (socket_ < 0) Open();
  const ssize_t sent = session_ != nullptr
                           ? SSL_write(session_, request.data(), static_cast<int>(request.size()))
                           : send(socket_, request.data(), request.size(), MSG_NOSIGNAL);
  if (sent != std::ssize(request)) shutdown(socket_, SHUT_RDWR);
}

bool GatewaySocket::Receive(std::string& answer) {
  char buffer[SSL3_RT_MAX_PLAIN_LENGTH];  // A whole record, since epoll cannot see a rest.
  const int bytes = session_ != nullptr ? SSL_read(session_, buffer, sizeof buffer)
                                        : static_cast<int>(recv(socket_, buffer, sizeof buffer, 0));
  if (bytes > 0) {
    answer.append(buffer, static_cast<size_t>(bytes));
  } else if (session_ == nullptr || SSL_get_error(session_, bytes) != SSL_ERROR_WANT_READ) {
    Close();
  }
  return socket_ >= 0;
}

void GatewaySocket::Open() {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(address_.port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socket_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    Die(absl::StrCat("cannot connect to the gateway on port ", address_.port));
  }
  const int on = 1;
  setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  epoll_.Add(socket_, EPOLLIN, this);
  if (address_.tls == nullptr) return;
  session_ = SSL_new(address_.tls.get());
  if (SSL_set_fd(session_, socket_) != 1 || SSL_connect(session_) != 1) {
    Die(absl::StrCat("no TLS with the gateway on port ", address_.port, ": ",
                     ERR_error_string(ERR_get_error(), nullptr)));
  }
}

void GatewaySocket::Close() {
  SSL_free(std::exchange(session_, nullptr));
  ERR_clear_error();
  if (socket_ >= 0) close(std::exchange(socket_, -1));
}

}  // namespace fastpath::bench
