#include "node/io/network.h"

#include <asio/ip/tcp.hpp>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/internal/io/connect.h"
#include "node/io/tcp_connection.h"
#include "partition/protocol/host_port.h"

namespace fastpath::node {
namespace {

using asio::ip::tcp;

constexpr int kBacklog = 1024;
constexpr auto kAcceptRetry = std::chrono::milliseconds(100);
constexpr auto kConnectTimeout = std::chrono::seconds(3);

absl::Status NetworkError(const std::string& what, const asio::error_code& error) {
  return absl::UnavailableError(absl::StrCat(what, ": ", error.message()));
}

}  // namespace

struct TcpNetwork::Shared {
  AsioExecutor* executor = nullptr;
  Options options;
  std::shared_ptr<TcpShared> connections = std::make_shared<TcpShared>();
};

struct TcpNetwork::Listener : std::enable_shared_from_this<Listener> {
  Listener(std::shared_ptr<Shared> shared_in, OnAccept on_accept_in)
      : shared(std::move(shared_in)),
        acceptor(shared->executor->context()),
        retry(shared->executor->context()),
        on_accept(std::move(on_accept_in)),
        gate(shared->options.tls, [this](Socket socket) { Accepted(std::move(socket)); }) {}

  void Accept() {
    acceptor.async_accept(
        [self = shared_from_this()](const asio::error_code& error, tcp::socket socket) {
          if (error == asio::error::operation_aborted || self->closed) return;
          if (error) return self->RetryLater();  // Out of descriptors: others will close some.
          const auto held = self->shared->executor->Hold();
          self->gate.Admit(std::move(socket), self->shared->connections->accepted,
                           self->shared->options.connection_limit);
          self->Accept();
        });
  }

  void Accepted(Socket socket) {
    const auto held = shared->executor->Hold();
    on_accept(std::make_unique<TcpConnection>(shared->connections, std::move(socket),
                                              shared->options.preface, "",
                                              shared->options.frame_limit_bytes, true));
  }

  void RetryLater() {
    retry.expires_after(kAcceptRetry);
    retry.async_wait([self = shared_from_this()](const asio::error_code& error) {
      if (!error && !self->closed) self->Accept();
    });
  }

  std::shared_ptr<Shared> shared;
  tcp::acceptor acceptor;
  asio::steady_timer retry;
  OnAccept on_accept;
  TlsGate gate;
  bool closed = false;
};

TcpNetwork::TcpNetwork(AsioExecutor* executor, Options options)
    : shared_(std::make_shared<Shared>()) {
  shared_->executor = executor;
  shared_->options = std::move(options);
  shared_->connections->executor = executor;
  shared_->connections->unsent_limit_bytes = shared_->options.unsent_limit_bytes;
  shared_->connections->partial_limit_bytes = shared_->options.partial_limit_bytes;
}

TcpNetwork::~TcpNetwork() {
  for (const auto& listener : listeners_) {
    asio::error_code ignored;
    listener->closed = true;
    listener->acceptor.close(ignored);
    listener->retry.cancel();
    listener->gate.Close();
  }
}

absl::StatusOr<std::string> TcpNetwork::Listen(const std::string& address, OnAccept on_accept) {
  auto endpoint = client::internal::EndpointToListenOn(address);
  if (!endpoint.ok()) return endpoint.status();
  auto listener = std::make_shared<Listener>(shared_, std::move(on_accept));
  asio::error_code error;
  tcp::acceptor& acceptor = listener->acceptor;
  acceptor.open(endpoint->protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor.bind(*endpoint, error);
  if (!error) acceptor.listen(kBacklog, error);
  if (error) return NetworkError(absl::StrCat("cannot listen on ", address), error);
  const uint16_t port = acceptor.local_endpoint(error).port();
  const std::string& advertised = shared_->options.advertised;
  client::internal::NoteOwnListener(advertised.empty() ? WithPort(address, port) : advertised,
                                    {endpoint->address(), port});
  listeners_.push_back(listener);
  listener->Accept();
  return WithPort(address, port);
}

namespace {

// One attempt: resolve, connect, secure, give up after the timeout.
struct Attempt : std::enable_shared_from_this<Attempt> {
  explicit Attempt(asio::io_context& context)
      : connector(std::make_shared<client::internal::Connector>(context)),
        socket(context),
        timeout(context) {}

  void Start(const HostPort& target) {
    host = target.host;
    timeout.expires_after(kConnectTimeout);
    timeout.async_wait([self = shared_from_this()](const asio::error_code& error) {
      if (!error) self->Finish(asio::error::timed_out);
    });
    // The timer's handler keeps this object alive meanwhile.
    connector->Start(target, /*turn=*/0, [this](const asio::error_code& error, tcp::socket made) {
      socket.tcp() = std::move(made);
      Connected(error);
    });
  }

  void Connected(const asio::error_code& error) {
    if (error || !done || tls == nullptr) return Finish(error);
    socket.Secure(
        tls, {client::internal::TlsDemand::kNodeAtHost, host},
        [self = shared_from_this()](const asio::error_code& failed) { self->Finish(failed); });
  }

  void Finish(const asio::error_code& error) {
    if (!done) return;
    auto callback = std::exchange(done, nullptr);
    timeout.cancel();
    connector->Cancel();
    if (!error) return callback(std::move(socket));
    socket.Close();
    callback(absl::UnavailableError(connector->Explain(socket.Explain(error))));
  }

  std::shared_ptr<client::internal::Connector> connector;
  Socket socket;
  std::shared_ptr<client::internal::TlsContext> tls;
  std::string host;
  asio::steady_timer timeout;
  std::function<void(absl::StatusOr<Socket>)> done;
};

}  // namespace

void TcpNetwork::Connect(const std::string& address,
                         std::function<void(absl::StatusOr<std::unique_ptr<Connection>>)> done) {
  const auto target = SplitHostPort(address);
  if (!target) {
    shared_->executor->Post([address, done = std::move(done)] {
      done(absl::InvalidArgumentError(absl::StrCat(address, " is not host:port")));
    });
    return;
  }
  auto attempt = std::make_shared<Attempt>(shared_->executor->context());
  attempt->tls = shared_->options.tls.dialling;
  attempt->done = [shared = shared_, address,
                   done = std::move(done)](absl::StatusOr<Socket> socket) {
    const auto held = shared->executor->Hold();
    if (!socket.ok()) {
      return done(absl::UnavailableError(
          absl::StrCat("cannot connect to ", address, ": ", socket.status().message())));
    }
    done(std::unique_ptr<Connection>(std::make_unique<TcpConnection>(
        shared->connections, *std::move(socket), "", shared->options.preface,
        shared->options.frame_limit_bytes, false)));
  };
  // The caller may be a borrower, and the attempt's handlers take no lock.
  shared_->executor->Post([attempt, to = *target] { attempt->Start(to); });
}

}  // namespace fastpath::node
