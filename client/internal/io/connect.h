// Connects to whichever of a name's addresses answers, for clients and nodes. It begins with the
// first, and adds the next after each failure and each pause without an answer (RFC 8305).
//
// Threads: its io_context's. Ownership: create it with std::make_shared; its handlers keep it
// alive.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <vector>

#include "client/internal/io/ports.h"

namespace fastpath::client::internal {

class Connector : public std::enable_shared_from_this<Connector> {
 public:
  using Done = std::function<void(const asio::error_code&, asio::ip::tcp::socket)>;

  explicit Connector(asio::io_context& io) : io_(io), pause_(io) {}

  // `addresses` is not empty. `done` runs once, later, unless Cancel comes first. The caller limits
  // the time.
  void Start(std::vector<asio::ip::tcp::endpoint> addresses, Done done);
  void Cancel();

 private:
  void TryNext();
  void Ended(asio::ip::tcp::socket& socket, const asio::error_code& error);

  asio::io_context& io_;
  asio::steady_timer pause_;
  std::vector<asio::ip::tcp::endpoint> addresses_;
  std::list<asio::ip::tcp::socket> sockets_;  // One for each address that was tried.
  size_t failures_ = 0;
  Done done_;
};

}  // namespace fastpath::client::internal
