#include "node/io/gateway_server.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/io/connect.h"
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
bool MoveSocket(tcp::socket& socket, asio::io_context& to) {
  asio::error_code error;
  const tcp protocol = socket.local_endpoint(error).protocol();
  if (error) return false;
  const int descriptor = socket.release(error);
  if (error) return false;
  socket = tcp::socket(to);
  socket.assign(protocol, descriptor, error);
  if (error) close(descriptor);
  return !error;
}

}  // namespace

struct GatewayListener {
  explicit GatewayListener(asio::io_context& io) : acceptor(io), retry(io) {}

  asio::error_code Open(const tcp::endpoint& endpoint) {
    asio::error_code error;
    acceptor.open(endpoint.protocol(), error);
    if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error) acceptor.bind(endpoint, error);
    if (!error) acceptor.listen(kGatewayBacklog, error);
    if (error) Close();
    return error;
  }

  void Close() {
    asio::error_code ignored;
    acceptor.close(ignored);
    retry.cancel();
  }

  tcp::acceptor acceptor;
  asio::steady_timer retry;
};

// Its methods run on the accepting thread.
struct GatewayServer::Core {
  explicit Core(GatewayServerOptions options)
      : common{std::move(options)},
        accepting(&common),
        named(accepting.io()),
        ipv6_loopback(accepting.io()),
        gate(common.options.tls, [this](Socket socket) { Admitted(std::move(socket)); }) {
    for (size_t i = 0; i < common.options.threads; ++i) {
      serving.push_back(std::make_unique<GatewayThread>(&common));
    }
  }

  void ListenOnIpv6Loopback(uint16_t port);
  void Accept(GatewayListener& on);
  void Admitted(Socket socket);
  GatewayThread& LeastLoaded();
  size_t WithinLimit() const;
  void StopAccepting();

  GatewayCommon common;
  const size_t spare_limit = ProbeConnectionLimit();
  GatewayThread accepting;  // It keeps the connections over the limit itself.
  std::vector<std::unique_ptr<GatewayThread>> serving;
  size_t last_chosen = 0;
  GatewayListener named;
  GatewayListener ipv6_loopback;
  TlsGate gate;
};

// Many containers have no such address, which is worth no warning.
void GatewayServer::Core::ListenOnIpv6Loopback(uint16_t port) {
  const asio::error_code error = ipv6_loopback.Open({asio::ip::address_v6::loopback(), port});
  if (!error) return Accept(ipv6_loopback);
  if (error != asio::error::address_in_use) return;
  spdlog::warn(
      "port_is_shared address=[::1]:{} reason=\"calls to localhost may reach another program\"",
      port);
}

void GatewayServer::Core::Accept(GatewayListener& on) {
  on.acceptor.async_accept([this, &on](const asio::error_code& error, tcp::socket socket) {
    if (error == asio::error::operation_aborted || !on.acceptor.is_open()) return;
    if (!error) {
      ++common.counters.accepted;
      gate.Admit(std::move(socket), WithinLimit(), common.options.connections + spare_limit);
      return Accept(on);
    }
    on.retry.expires_after(kGatewayAcceptRetry);  // Out of descriptors: others will close some.
    on.retry.async_wait([this, &on](const asio::error_code& stopped) {
      if (!stopped && on.acceptor.is_open()) Accept(on);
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
  if (MoveSocket(socket.tcp(), thread.io())) thread.Take(std::move(socket));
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
  named.Close();
  ipv6_loopback.Close();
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
  const absl::StatusOr<tcp::endpoint> endpoint = client::internal::EndpointToListenOn(address);
  if (!endpoint.ok()) return endpoint.status();
  asio::error_code error = core_->named.Open(*endpoint);
  if (error) {
    return absl::UnavailableError(
        absl::StrCat("cannot listen on ", address, ": ", error.message()));
  }
  const uint16_t port = core_->named.acceptor.local_endpoint(error).port();
  core_->Accept(core_->named);
  if (core_->common.options.also_ipv6_loopback) core_->ListenOnIpv6Loopback(port);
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
