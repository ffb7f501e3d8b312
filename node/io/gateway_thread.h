// One thread of the gateway's server (gateway_server.h). It moves bytes between its sockets and
// their HttpStreams, watches limits and time, and runs its service and its slicer.
//
// Threads: any, except where noted. The owner must not stop or destroy it on its own thread.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "client/internal/io/socket.h"
#include "node/io/gateway_server.h"

namespace fastpath::node {

// The state of a server that all its threads use. It outlives them.
struct GatewayCommon {
  const GatewayServerOptions options;
  GatewayCounters counters = {};
  std::atomic<size_t> held_bytes = 0;  // By all connections.
};

class GatewayThread {
 public:
  explicit GatewayThread(GatewayCommon* common);
  ~GatewayThread();

  // Only the owner calls these two.
  void Start(const char* name);
  void Stop();  // Closes the connections, destroys the service, and waits for the thread.

  asio::io_context& io();
  // The open connections of Take. Each counts from that call on.
  size_t connections() const;
  // Both require a socket of io().
  void Take(client::internal::Socket socket);
  // Only on its own thread: takes a connection over the server's limit, which may only ask for
  // health. It closes the oldest of them if there are `limit` already.
  void TakeSpare(client::internal::Socket socket, size_t limit);

  // As in GatewayServer. A thread that only takes spares needs no `make`.
  void Serve(GatewayServer::MakeService make);
  void Refuse(std::string why);
  void Pass(gateway::HttpRequest request, HttpService::Done done);
  // Ends each connection after its answers, and then runs `done`. No Take may follow.
  void Drain(std::function<void()> done);

 private:
  struct Core;
  std::unique_ptr<Core> core_;
};

}  // namespace fastpath::node
