// HTTP over TCP for the gateway, on threads of its own. One accepts, does the handshakes of TLS,
// and gives each connection to the serving thread with the fewest (gateway_thread.h). Each serving
// thread has an HttpService, which interprets the requests.
//
// Limits, for all threads together: connections (more get 503, except for a health check), requests
// of one connection at a time, bytes held for all connections, the time of a request from its first
// byte to its last, of a connection without requests, and of a client that does not read its
// answers. Running out of file descriptors delays accepting, nothing else.
//
// Threads: any, except where noted. The owner must not destroy it on a thread of the server.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "client/internal/ports.h"
#include "node/gateway/http/bundle.h"
#include "node/gateway/http/parser.h"
#include "node/gateway/http/slicer.h"
#include "node/io/port_tls.h"

namespace fastpath::node {

// Runs on one thread of the server.
class HttpService {
 public:
  using Done = absl::AnyInvocable<void(gateway::HttpResponse)>;
  virtual ~HttpService() = default;
  // `request` is read during the call only. `done` runs once, in this call or later.
  virtual void Serve(const gateway::HttpRequest& request, Done done) = 0;
  // Likewise for a bundle. Either `done` runs once for each of the `calls`, or it returns a
  // refusal.
  virtual std::optional<gateway::HttpResponse> ServeBundle(const gateway::HttpRequest& request,
                                                           const gateway::Bundle& calls,
                                                           gateway::BundledCallDone done) = 0;
  // Answers what is under way at once.
  virtual void Stop() = 0;
};

// Written by the server's threads, read by any.
struct GatewayCounters {
  std::atomic<uint64_t> connections{0};  // Now.
  std::atomic<uint64_t> accepted{0};
  std::atomic<uint64_t> refused{0};    // Connections over the limit.
  std::atomic<uint64_t> cut_off{0};    // For silence, slowness or too much held.
  std::atomic<uint64_t> malformed{0};  // Ended for what is no HTTP.
  std::atomic<uint64_t> requests{0};
  std::atomic<uint64_t> bundles{0};  // Those whose calls were started.
  std::atomic<uint64_t> bundled_calls{0};
  std::atomic<uint64_t> invalid_bundles{0};
  std::atomic<uint64_t> bytes_in{0};
  std::atomic<uint64_t> bytes_out{0};
};

struct GatewayServerOptions {
  gateway::HttpLimits http;
  PortTls tls;
  bool cross_origin = true;  // Web pages of other origins may call: the signature decides.
  // If there are any, a request that no SDK has signed must pass auth::IsOwnHost with them.
  std::vector<std::string> own_addresses;
  // Sees each request first, on any thread. A text refuses it with 403. The function may be null.
  std::function<const char*(const gateway::Headers&)> guard;
  bool also_ipv6_loopback = false;  // It listens on its port of ::1 too, if it can.
  size_t threads = 1;               // Those that serve.
  size_t connections = 10000;
  size_t held_bytes = 256u << 20;  // Of all connections' requests and answers.
  // Microseconds.
  int64_t request = 30'000'000;  // From a request's first byte to its last.
  int64_t idle = 60'000'000;     // A connection without requests.
  int64_t stalled = 30'000'000;  // A client that reads none of its answers.
  int64_t linger = 2'000'000;    // How long input of a refused client is still read.
  int64_t drain = 3'000'000;     // At shutdown, for requests under way.
  int64_t gather = 2'000;        // How long the answers of a bundle's calls wait for each other.
  int64_t sweep = 500'000;       // How often timeouts are checked.
  // Asks whether the node is healthy. Any thread may ask; the answer may come from any, or never.
  std::function<void(std::function<void(bool)> answer)> health;
  // These ask in the same way for the problem of /healthz/region and of /readyz. Empty: there is
  // none.
  using AskProblem = std::function<void(std::function<void(std::string)> answer)>;
  AskProblem region_health;
  AskProblem readiness;
};

class GatewayServer {
 public:
  // The ports and the slicer are the thread's, and outlive the service.
  using MakeService =
      std::function<std::unique_ptr<HttpService>(client::internal::Ports, gateway::Slicer*)>;

  explicit GatewayServer(GatewayServerOptions options);
  ~GatewayServer();

  // Once: binds and starts the threads. Until Serve requests are answered with 503.
  absl::StatusOr<std::string> Listen(const std::string& address);
  // Once: a copy of `make` runs on each serving thread, and its service lives there. It may precede
  // Listen.
  void Serve(const MakeService& make);
  // From now on requests are answered with 503 and this message. An empty one ends that.
  void Refuse(const std::string& why);
  // Serves a request that arrived on another port. `done` runs on a thread of the server.
  void Pass(gateway::HttpRequest request, HttpService::Done done);
  // No new connections; requests in flight are answered, with Connection: close. Then
  // `done`, on a thread of the server.
  void Shutdown(std::function<void()> done);

  const GatewayCounters& counters() const;

 private:
  struct Core;
  std::unique_ptr<Core> core_;
};

}  // namespace fastpath::node
