// The client port, with a shortcut through memory for the gateway of the same process
// (node/gateway/DESIGN.md "The own node"). The gateway connects by TCP like any client. Its
// operations and their replies then bypass the socket.
//
// Threads: the node's executor, except for NewDialer. A dialer's thread may borrow that executor to
// call `on_frames` with gets. The network outlives its dialers' threads.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "client/internal/ports.h"
#include "node/io/executor.h"
#include "raft/ports.h"

namespace fastpath::node {

class ShortcutNetwork final : public Network {
 public:
  ShortcutNetwork(AsioExecutor* executor, Network* tcp) : executor_(executor), tcp_(tcp) {}

  // The owner of an accepted connection must set `on_frames`.
  absl::StatusOr<std::string> Listen(const std::string& address, OnAccept on_accept) override;
  void Connect(const std::string& address,
               std::function<void(absl::StatusOr<std::unique_ptr<Connection>>)> done) override;

  // Wraps the dialer of `ports`, whose executor must take posts from any thread. A channel to
  // `own_address` gets the shortcut if it really leads to this network.
  std::unique_ptr<client::internal::Dialer> NewDialer(client::internal::Ports ports,
                                                      std::string own_address);

 private:
  struct Pipe;
  class NodeEnd;
  class GatewayEnd;
  class OwnDialer;

  // Returns a secret frame. The connection that begins with it can claim the pipe, once.
  std::string Offer(const std::shared_ptr<Pipe>& pipe);
  std::shared_ptr<Pipe> Claim(std::string_view frame);  // Null: the frame is no offer.

  AsioExecutor* const executor_;
  Network* const tcp_;
  std::mutex mutex_;
  std::map<std::string, std::weak_ptr<Pipe>, std::less<>> offers_;  // Guarded by mutex_.
};

}  // namespace fastpath::node
