#include "client/internal/io/connect.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <utility>

namespace fastpath::client::internal {
namespace {

constexpr std::chrono::milliseconds kNextAddressPause{200};

// asio's own sockets would stay open in the programs that the process starts.
asio::error_code OpenClosedOnExec(asio::ip::tcp::socket& socket, const asio::ip::tcp& protocol) {
  const int descriptor = ::socket(protocol.family(), SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return {errno, asio::error::get_system_category()};
  asio::error_code error;
  socket.assign(protocol, descriptor, error);
  if (error) ::close(descriptor);
  return error;
}

}  // namespace

void Connector::Start(std::vector<asio::ip::tcp::endpoint> addresses, Done done) {
  addresses_ = std::move(addresses);
  done_ = std::move(done);
  TryNext();
}

void Connector::Cancel() {
  done_ = nullptr;
  pause_.cancel();
  asio::error_code ignored;
  for (asio::ip::tcp::socket& socket : sockets_) socket.close(ignored);
}

void Connector::TryNext() {
  if (!done_ || sockets_.size() == addresses_.size()) return;
  const asio::ip::tcp::endpoint& address = addresses_[sockets_.size()];
  asio::ip::tcp::socket& socket = sockets_.emplace_back(io_);
  const auto ended = [self = shared_from_this(), &socket](const asio::error_code& error) {
    self->Ended(socket, error);
  };
  if (const asio::error_code error = OpenClosedOnExec(socket, address.protocol())) {
    asio::post(io_, [ended, error] { ended(error); });
    return;
  }
  socket.async_connect(address, ended);
  if (sockets_.size() == addresses_.size()) return;
  pause_.expires_after(kNextAddressPause);
  pause_.async_wait([self = shared_from_this()](const asio::error_code& cancelled) {
    if (!cancelled) self->TryNext();
  });
}

void Connector::Ended(asio::ip::tcp::socket& socket, const asio::error_code& error) {
  if (!done_) return;
  if (error && ++failures_ < addresses_.size()) return TryNext();
  asio::ip::tcp::socket taken = std::move(socket);
  const Done done = std::move(done_);
  Cancel();
  done(error, std::move(taken));
}

}  // namespace fastpath::client::internal
