#include "node/io/http.h"

#include <algorithm>
#include <array>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/internal/io/connect.h"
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

std::string Render(const HttpAnswer& answer, const gateway::Headers& headers, bool head) {
  const auto reason = http::obsolete_reason(static_cast<http::status>(answer.status));
  std::string out =
      absl::StrCat("HTTP/1.1 ", answer.status, " ", std::string(reason),
                   "\r\nContent-Type: ", answer.content_type,
                   "\r\nContent-Length: ", answer.body.size(), "\r\nConnection: close\r\n");
  for (const auto& [name, value] : headers) absl::StrAppend(&out, name, ": ", value, "\r\n");
  out += "\r\n";
  if (!head) out += answer.body;
  return out;
}

}  // namespace

struct HttpServer::Core : std::enable_shared_from_this<Core> {
  Core(asio::io_context& context, Handler handler_in, PortTls tls)
      : acceptor(context),
        retry(context),
        handler(std::move(handler_in)),
        gate(std::move(tls), [this](Socket socket) { Accepted(std::move(socket)); }) {}

  void Accept();
  void Accepted(Socket socket);

  tcp::acceptor acceptor;
  asio::steady_timer retry;
  Handler handler;
  TlsGate gate;
  const size_t limit = ProbeConnectionLimit();
  std::vector<Session*> sessions;  // Open ones, oldest first.
  size_t console_calls = 0;        // Without an answer yet. At most half of `limit`.
  size_t large_bodies = 0;         // Sessions with a body over kSmallBodyBytes.
  std::optional<std::vector<std::string>> own_addresses;  // Nothing: Host is not checked.
  bool on_loopback = false;
  Guard guard;
  Console console;
  bool closed = false;
};

struct HttpServer::Session : std::enable_shared_from_this<Session> {
  Session(std::shared_ptr<Core> core_in, Socket socket_in)
      : core(std::move(core_in)),
        socket(std::move(socket_in)),
        timeout(socket.tcp().get_executor()) {
    core->sessions.push_back(this);
    parser.header_limit(kHeaderBytes);
    parser.body_limit(kBodyBytes);
  }
  ~Session() {
    std::erase(core->sessions, this);
    if (large) --core->large_bodies;
  }

  void Start() {
    CloseAfter(kTimeout);
    Read();
  }

  void CloseAfter(std::chrono::seconds limit) {
    timeout.expires_after(limit);
    timeout.async_wait([self = shared_from_this()](const asio::error_code& error) {
      if (!error) self->Close();
    });
  }

  void Read() {
    socket.Read(asio::buffer(bytes.data() + filled, bytes.size() - filled),
                [self = shared_from_this()](const asio::error_code& error, size_t got) {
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
    if (!core->on_loopback || !core->own_addresses || !socket.exporter().empty()) return false;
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
    return core->console && !core->closed && gateway::console::Owns(Path());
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
    at_console = true;
    ++core->console_calls;
    core->console(std::move(request), [self = shared_from_this(), home = timeout.get_executor()](
                                          gateway::HttpResponse response) mutable {
      asio::post(
          home, [self = std::move(self), sent = gateway::console::Confined(std::move(response))] {
            self->at_console = false;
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
    Answer(core->closed ? HttpAnswer{503, "text/plain", "closing\n"} : core->handler(Path()));
  }

  void Answer(const HttpAnswer& answer, const gateway::Headers& headers = {}) {
    out = Render(answer, headers, head);
    socket.Write({asio::buffer(out)},
                 [self = shared_from_this()](const asio::error_code&, size_t) { self->Close(); });
  }

  void Close() {
    std::erase(core->sessions, this);
    timeout.cancel();
    socket.Close();
  }

  std::shared_ptr<Core> core;
  Socket socket;
  asio::steady_timer timeout;
  http::request_parser<http::string_body> parser;
  std::array<char, kHeaderBytes + 1024> bytes;
  size_t filled = 0;
  bool head = false;
  bool large = false;       // It counts in `large_bodies`.
  bool at_console = false;  // Its request is whole, and the console has not answered yet.
  std::string out;
};

void HttpServer::Core::Accept() {
  acceptor.async_accept(
      [self = shared_from_this()](const asio::error_code& error, tcp::socket socket) {
        if (self->closed || error == asio::error::operation_aborted) return;
        if (error) {  // Out of descriptors: later.
          self->retry.expires_after(kHttpAcceptRetry);
          self->retry.async_wait([self](const asio::error_code& stopped) {
            if (!stopped && !self->closed) self->Accept();
          });
          return;
        }
        self->gate.Admit(std::move(socket), 0, self->limit);
        self->Accept();
      });
}

void HttpServer::Core::Accepted(Socket socket) {
  if (sessions.size() >= limit) {
    const auto may_go = [](const Session* session) { return !session->at_console; };
    (*std::find_if(sessions.begin(), sessions.end(), may_go))->Close();
  }
  std::make_shared<Session>(shared_from_this(), std::move(socket))->Start();
}

HttpServer::HttpServer(AsioExecutor* executor, Handler handler, PortTls tls)
    : core_(std::make_shared<Core>(executor->context(), std::move(handler), std::move(tls))) {}

HttpServer::~HttpServer() {
  asio::error_code ignored;
  core_->closed = true;
  core_->acceptor.close(ignored);
  core_->retry.cancel();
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

void HttpServer::Accept() { core_->Accept(); }

absl::StatusOr<std::string> HttpServer::Bind(const std::string& address) {
  const absl::StatusOr<tcp::endpoint> found = client::internal::EndpointToListenOn(address);
  if (!found.ok()) return found.status();
  const tcp::endpoint& endpoint = *found;
  asio::error_code error;
  core_->acceptor.open(endpoint.protocol(), error);
  if (!error) core_->acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) core_->acceptor.bind(endpoint, error);
  if (!error) core_->acceptor.listen(kHttpBacklog, error);
  if (error) {
    return absl::UnavailableError(
        absl::StrCat("cannot listen on ", address, ": ", error.message()));
  }
  const uint16_t port = core_->acceptor.local_endpoint(error).port();
  core_->on_loopback = endpoint.address().is_loopback();
  return WithPort(address, port);
}

}  // namespace fastpath::node
