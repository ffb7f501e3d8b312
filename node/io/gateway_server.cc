#include "node/io/gateway_server.h"

#include <unistd.h>

#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/io/gateway_thread.h"
#include "node/io/resources.h"
#include "node/io/tls_gate.h"
#include "partition/protocol/host_port.h"

namespace fastpath::node {
namespace {

using asio::ip::tcp;

constexpr int kGatewayBacklog = 1024;
constexpr auto kGatewayAcceptRetry = std::chrono::milliseconds(100);

// Moves a socket on which no operation waits into another loop. False: it is closed instead.
bool MoveSocket(tcp::socket& socket, const tcp& protocol, asio::io_context& to) {
  asio::error_code error;
  const int descriptor = socket.release(error);
  if (error) return false;
  socket = tcp::socket(to);
  socket.assign(protocol, descriptor, error);
  if (error) close(descriptor);
  return !error;
}

}  // namespace

// Its methods run on the accepting thread.
struct GatewayServer::Core {
  explicit Core(GatewayServerOptions options)
      : common{std::move(options)},
        accepting(&common),
        acceptor(accepting.io()),
        retry(accepting.io()),
        gate(common.options.tls, [this](Socket socket) { Admitted(std::move(socket)); }) {
    for (size_t i = 0; i < common.options.threads; ++i) {
      serving.push_back(std::make_unique<GatewayThread>(&common));
    }
  }

  void Accept();
  void Admitted(Socket socket);
  GatewayThread& LeastLoaded();
  size_t WithinLimit() const;
  void StopAccepting();

  GatewayCommon common;
  const size_t spare_limit = ProbeConnectionLimit();
  GatewayThread accepting;  // It keeps the connections over the limit itself.
  std::vector<std::unique_ptr<GatewayThread>> serving;
  size_t last_chosen = 0;
  tcp protocol = tcp::v4();
  tcp::acceptor acceptor;
  asio::steady_timer retry;
  TlsGate gate;
};

void GatewayServer::Core::Accept() {
  acceptor.async_accept([this](const asio::error_code& error, tcp::socket socket) {
    if (error == asio::error::operation_aborted || !acceptor.is_open()) return;
    if (!error) {
      ++common.counters.accepted;
      gate.Admit(std::move(socket), WithinLimit(), common.options.connections + spare_limit);
      return Accept();
    }
    retry.expires_after(kGatewayAcceptRetry);  // Out of descriptors: others will close some.
    retry.async_wait([this](const asio::error_code& stopped) {
      if (!stopped && acceptor.is_open()) Accept();
    });
  });
}

// Only this thread raises the counts, so the limit is never exceeded.
void GatewayServer::Core::Admitted(Socket socket) {
  if (WithinLimit() >= common.options.connections) {
    ++common.counters.refused;
    return accepting.TakeSpare(std::move(socket), spare_limit);
  }
  GatewayThread& thread = LeastLoaded();
  if (MoveSocket(socket.tcp(), protocol, thread.io())) thread.Take(std::move(socket));
}

// Equally loaded threads take turns, so that short connections are spread too.
GatewayThread& GatewayServer::Core::LeastLoaded() {
  const size_t first = last_chosen + 1;
  size_t fewest = SIZE_MAX;
  for (size_t i = 0; i < serving.size(); ++i) {
    const size_t place = (first + i) % serving.size();
    const size_t connections = serving[place]->connections();
    if (connections >= fewest) continue;
    fewest = connections;
    last_chosen = place;
  }
  return *serving[last_chosen];
}

size_t GatewayServer::Core::WithinLimit() const {
  size_t connections = 0;
  for (const auto& thread : serving) connections += thread->connections();
  return connections;
}

void GatewayServer::Core::StopAccepting() {
  asio::error_code ignored;
  acceptor.close(ignored);
  retry.cancel();
  gate.Close();
}

GatewayServer::GatewayServer(GatewayServerOptions options)
    : core_(std::make_unique<Core>(std::move(options))) {}

// The accepting thread ends first, so that no other gets a connection while it ends.
GatewayServer::~GatewayServer() {
  asio::post(core_->accepting.io(), [core = core_.get()] { core->StopAccepting(); });
  core_->accepting.Stop();
  for (const auto& thread : core_->serving) thread->Stop();
}

absl::StatusOr<std::string> GatewayServer::Listen(const std::string& address) {
  const auto parts = SplitHostPort(address);
  if (!parts) return absl::InvalidArgumentError(absl::StrCat(address, " is not host:port"));
  tcp::acceptor& acceptor = core_->acceptor;
  asio::error_code error;
  const auto found = tcp::resolver(core_->accepting.io())
                         .resolve(parts->host, parts->port, tcp::resolver::numeric_service, error);
  tcp::endpoint endpoint;
  if (!error) endpoint = found.begin()->endpoint();
  if (!error) acceptor.open(endpoint.protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor.bind(endpoint, error);
  if (!error) acceptor.listen(kGatewayBacklog, error);
  if (error) {
    return absl::UnavailableError(
        absl::StrCat("cannot listen on ", address, ": ", error.message()));
  }
  const uint16_t port = acceptor.local_endpoint(error).port();
  core_->protocol = endpoint.protocol();
  core_->Accept();
  for (const auto& thread : core_->serving) thread->Start("gateway");
  core_->accepting.Start("accept");
  return WithPort(address, port);
}

void GatewayServer::Serve(const MakeService& make) {
  for (const auto& thread : core_->serving) thread->Serve(make);
  core_->accepting.Serve(nullptr);
}

void GatewayServer::Refuse(const std::string& why) {
  for (const auto& thread : core_->serving) thread->Refuse(why);
}

void GatewayServer::Pass(gateway::HttpRequest request, HttpService::Done done) {
  core_->serving.front()->Pass(std::move(request), std::move(done));
}

// The accepting thread gives the order, so it reaches each thread after its last connection.
void GatewayServer::Shutdown(std::function<void()> done) {
  const auto left = std::make_shared<std::atomic<size_t>>(core_->serving.size() + 1);
  const auto drained = [left, done = std::move(done)] {
    if (--*left == 0) done();
  };
  asio::post(core_->accepting.io(), [core = core_.get(), drained] {
    core->StopAccepting();
    core->accepting.Drain(drained);
    for (const auto& thread : core->serving) thread->Drain(drained);
  });
}

const GatewayCounters& GatewayServer::counters() const { return core_->common.counters; }

}  // namespace fastpath::node
