// A small HTTP server for operators: one request, one answer, connection closed. Only the console
// gets more than GET of a path. Limits: connections, kHeadLimitBytes, kBodyBytes, kTimeout.
// Past the limit of connections the oldest is closed, so idle and slow ones cannot keep probes out.
// Threads: the executor's, without its lock. A handler that touches the logic must call Hold.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/gateway/http/http.h"
#include "node/io/executor.h"
#include "node/io/port_tls.h"

namespace fastpath::node {

struct HttpAnswer {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
};

class HttpServer {
 public:
  using Handler = std::function<HttpAnswer(const std::string& path)>;
  HttpServer(AsioExecutor* executor, Handler handler, PortTls tls = {});
  ~HttpServer();
  absl::StatusOr<std::string> Listen(const std::string& address);
  // The two steps of Listen. Connections that arrive between them wait.
  absl::StatusOr<std::string> Bind(const std::string& address);
  void Accept();

  // From now on, a server on loopback checks Host (partition/auth/host_check.h).
  void CheckHosts(std::vector<std::string> own_addresses);

  // Sees each request first. A text refuses it with 403.
  using Guard = std::function<const char*(const gateway::Headers&)>;
  void SetGuard(Guard guard);

  // Gets the requests for the console's paths. It may answer on any thread.
  using Console =
      std::function<void(gateway::HttpRequest, absl::AnyInvocable<void(gateway::HttpResponse)>)>;
  void SetConsole(Console console);

 private:
  struct Core;
  struct Session;
  std::shared_ptr<Core> core_;
};

}  // namespace fastpath::node
