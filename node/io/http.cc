#include "node/io/http.h"

#include <algorithm>
#include <array>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/internal/io/connect.h"
#include "client/monitoring/http_port.h"
#include "node/gateway/console/console.h"
#include "node/io/resources.h"
#include "node/io/tls_gate.h"
#include "partition/auth/host_check.h"
#include "partition/protocol/host_port.h"

namespace fastpath::node {
namespace {

using asio::ip::tcp;
namespace http = boost::beast::http;

constexpr int kHttpBacklog = 1024;
constexpr uint32_t kHeaderBytes = 8 << 10;
// An edit in the console sends an item's old and new values. Few bodies at once may be that large.
constexpr uint32_t kBodyBytes = 4 << 20;
constexpr uint32_t kSmallBodyBytes = 64 << 10;
constexpr size_t kLargeBodiesLimit = 4;
constexpr auto kTimeout = std::chrono::seconds(5);
constexpr auto kConsoleTimeout = std::chrono::seconds(15);  // Above the gateway's deadline.
constexpr auto kHttpAcceptRetry = std::chrono::milliseconds(200);
constexpr const char* kProxyHeaders[] = {"Forwarded", "X-Forwarded-For", "X-Forwarded-Host",
                                         "X-Forwarded-Proto", "X-Real-IP"};

}  // namespace

struct HttpServer::Core : std::enable_shared_from_this<Core> {
  Core(asio::io_context& context, Handler handler_in, PortTls tls)
      : port(std::make_shared<monitoring::HttpPort>(
            context, monitoring::HttpPort::Options{kHttpBacklog, limit, kHttpAcceptRetry})),
        handler(std::move(handler_in)),
        gate(std::move(tls), [this](Socket socket) { Accepted(std::move(socket)); }) {}

  void Accepted(Socket socket);

  const size_t limit = ProbeConnectionLimit();
  const std::shared_ptr<monitoring::HttpPort> port;
  Handler handler;
  TlsGate gate;
  size_t console_calls = 0;  // Without an answer yet. At most half of `limit`.
  size_t large_bodies = 0;   // Sessions with a body over kSmallBodyBytes.
  std::optional<std::vector<std::string>> own_addresses;  // Nothing: Host is not checked.
  Guard guard;
  Console console;
};

struct HttpServer::Session : monitoring::HttpPort::Connection {
  Session(std::shared_ptr<Core> core_in, Socket socket_in)
      : monitoring::HttpPort::Connection(core_in->port),
        core(std::move(core_in)),
        socket(std::move(socket_in)) {
    parser.header_limit(kHeaderBytes);
    parser.body_limit(kBodyBytes);
  }
  ~Session() override {
    if (large) --core->large_bodies;
  }

  void Start() {
    CloseAfter(kTimeout);
    Read();
  }

  std::shared_ptr<Session> Self() { return std::static_pointer_cast<Session>(shared_from_this()); }

  void Read() {
    socket.Read(asio::buffer(bytes.data() + filled, bytes.size() - filled),
                [self = Self()](const asio::error_code& error, size_t got) {
                  if (error) return self->Close();
                  self->Take(got);
                });
  }

  void Take(size_t got) {
    filled += got;
    boost::system::error_code error;
    const size_t used = parser.put(boost::asio::const_buffer(bytes.data(), filled), error);
    std::copy(bytes.begin() + used, bytes.begin() + filled, bytes.begin());
    filled -= used;
    if (parser.is_header_done() && !ForConsole()) return Serve();
    if (error == http::error::body_limit) return Answer({413, "text/plain", "too large\n"});
    if (parser.is_header_done() && !FindRoomForBody()) {
      return Answer({503, "text/plain", "too many large calls of the console\n"});
    }
    if (!error && parser.is_done()) return ServeConsole();
    if (!error && filled > 0 && !parser.eager()) {  // The body has come with the headers.
      parser.eager(true);
      return Take(0);
    }
    if (error == http::error::header_limit) return Answer({431, "text/plain", "too large\n"});
    if (error && error != http::error::need_more) {
      return Answer({400, "text/plain", "not an HTTP request\n"});
    }
    if (filled == bytes.size()) return Answer({431, "text/plain", "too large\n"});
    Read();
  }

  // A body in chunks has no announced length, so it becomes large while it arrives.
  bool FindRoomForBody() {
    const uint64_t length = parser.content_length().value_or(parser.get().body().size());
    if (large || length <= kSmallBodyBytes) return true;
    if (core->large_bodies == kLargeBodiesLimit) return false;
    ++core->large_bodies;
    large = true;
    return true;
  }

  std::string Path() const {
    const auto target = parser.get().target();
    return std::string(target.substr(0, target.find('?')));
  }

  std::string Header(const char* name) const { return std::string(parser.get()[name]); }

  gateway::Headers AllHeaders() const {
    gateway::Headers headers;
    for (const auto& field : parser.get()) {
      headers.emplace_back(absl::AsciiStrToLower(std::string(field.name_string())),
                           std::string(field.value()));
    }
    return headers;
  }

  // True: the guard has refused the request, and it is answered.
  bool AnswerStranger() {
    const char* why = core->guard ? core->guard(AllHeaders()) : nullptr;
    if (why != nullptr) Answer({403, "text/plain", absl::StrCat(why, "\n")});
    return why != nullptr;
  }

  // With TLS, a browser has compared the name with the node's certificate.
  bool HasForeignHost() const {
    if (!core->port->on_loopback() || !core->own_addresses || !socket.exporter().empty())
      return false;
    return !auth::PassesHostCheck({Path(), Header("Host"), Header("Accept-Encoding")},
                                  *core->own_addresses);
  }

  // A reverse proxy must pass on the console's Host, because the page signs it. A foreign script
  // could send these headers too. It would get only the page's public files, since the console
  // takes no unsigned call under a foreign name.
  bool CameByProxy() const {
    return std::ranges::any_of(kProxyHeaders,
                               [this](const char* name) { return !Header(name).empty(); });
  }

  void RefuseHost() { Answer({403, "text/plain", absl::StrCat(auth::kForeignHost, "\n")}); }

  bool ForConsole() const {
    return core->console && !core->port->stopped() && gateway::console::Owns(Path());
  }

  void ServeConsole() {
    auto& parsed = parser.get();
    head = parsed.method() == http::verb::head;
    if (AnswerStranger()) return;
    if (HasForeignHost() && !CameByProxy()) return RefuseHost();
    if (core->console_calls >= core->limit / 2) {
      return Answer({503, "text/plain", "too many calls of the console\n"});
    }
    gateway::HttpRequest request{.method = std::string(parsed.method_string()),
                                 .target = std::string(parsed.target()),
                                 .headers = AllHeaders(),
                                 .body = std::move(parsed.body())};
    CloseAfter(kConsoleTimeout);
    SetPinned(true);
    ++core->console_calls;
    core->console(std::move(request), [self = Self(), home = socket.tcp().get_executor()](
                                          gateway::HttpResponse response) mutable {
      asio::post(
          home, [self = std::move(self), sent = gateway::console::Confined(std::move(response))] {
            self->SetPinned(false);
            --self->core->console_calls;
            self->Answer({sent.status, std::string(sent.content_type), sent.body}, sent.headers);
          });
    });
  }

  void Serve() {
    const http::verb verb = parser.get().method();
    head = verb == http::verb::head;
    if (AnswerStranger()) return;
    if (verb != http::verb::get && !head) {
      return Answer({405, "text/plain", "only GET is served\n"});
    }
    if (HasForeignHost()) return RefuseHost();
    Answer(core->port->stopped() ? HttpAnswer{503, "text/plain", "closing\n"}
                                 : core->handler(Path()));
  }

  void Answer(const HttpAnswer& answer, const gateway::Headers& headers = {}) {
    out =
        monitoring::RenderHttpHead(answer.status, answer.content_type, answer.body.size(), headers);
    if (!head) out += answer.body;
    socket.Write({asio::buffer(out)},
                 [self = Self()](const asio::error_code&, size_t) { self->Close(); });
  }

  void CloseSocket() override { socket.Close(); }

  std::shared_ptr<Core> core;
  Socket socket;
  http::request_parser<http::string_body> parser;
  std::array<char, kHeaderBytes + 1024> bytes;
  size_t filled = 0;
  bool head = false;
  bool large = false;  // It counts in `large_bodies`.
  std::string out;
};

void HttpServer::Core::Accepted(Socket socket) {
  std::make_shared<Session>(shared_from_this(), std::move(socket))->Start();
}

HttpServer::HttpServer(AsioExecutor* executor, Handler handler, PortTls tls)
    : core_(std::make_shared<Core>(executor->context(), std::move(handler), std::move(tls))) {}

HttpServer::~HttpServer() {
  core_->port->StopAccepting();
  core_->gate.Close();
}

void HttpServer::CheckHosts(std::vector<std::string> own_addresses) {
  core_->own_addresses = std::move(own_addresses);
}

void HttpServer::SetGuard(Guard guard) { core_->guard = std::move(guard); }

void HttpServer::SetConsole(Console console) { core_->console = std::move(console); }

absl::StatusOr<std::string> HttpServer::Listen(const std::string& address) {
  absl::StatusOr<std::string> bound = Bind(address);
  if (bound.ok()) Accept();
  return bound;
}

void HttpServer::Accept() {
  core_->port->Accept(
      [core = core_](tcp::socket socket) { core->gate.Admit(std::move(socket), 0, core->limit); });
}

absl::StatusOr<std::string> HttpServer::Bind(const std::string& address) {
  const absl::StatusOr<tcp::endpoint> found = client::internal::EndpointToListenOn(address);
  if (!found.ok()) return found.status();
  if (const asio::error_code error = core_->port->Bind(*found)) {
    return absl::UnavailableError(
        absl::StrCat("cannot listen on ", address, ": ", error.message()));
  }
  return WithPort(address, core_->port->endpoint().port());
}

}  // namespace fastpath::node
