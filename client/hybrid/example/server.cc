#include "client/hybrid/example/server.h"

#include <httplib.h>
#include <openssl/sha.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <cstdio>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/hybrid/example/connections.h"
#include "client/hybrid/example/proposals.h"
#include "client/trace.h"
#include "partition/auth/host_check.h"
#include "partition/model/json.h"

namespace fastpath::example {
namespace {

constexpr size_t kBodyLimitBytes = 512u << 10;
constexpr size_t kNameLimitBytes = 60;

using Server = httplib::Server;
enum class Guarded { kNot, kByRate, kByRateAndKey };

struct Route {
  Server& (Server::*method)(const std::string&, Server::Handler);
  std::string path;
  Reply (Proposals::*serve)(const Call&);
  Guarded guarded = Guarded::kNot;
  Needs needs = {};
};

std::vector<Route> Routes() {
  const std::string all = "/api/proposals";
  const std::string one = all + "/([-.\\w]{1,128})";
  constexpr Guarded kOnce = Guarded::kByRateAndKey;
  return {
      {&Server::Get, all, &Proposals::List},
      {&Server::Get, one, &Proposals::Fetch},
      {&Server::Get, one + "/snapshots", &Proposals::Snapshots},
      {&Server::Get, "/api/audit", &Proposals::Audit},
      {&Server::Put,
       one + "/draft",
       &Proposals::Autosave,
       Guarded::kByRate,
       {.draft = true, .draft_tag = true}},
      {&Server::Post, "/api/ping", &Proposals::Ping, Guarded::kByRate},
      {&Server::Post, all, &Proposals::Add, kOnce, {.title = true}},
      {&Server::Patch, one, &Proposals::Rename, kOnce, {.title = true, .version = true}},
      {&Server::Post,
       one + "/publish",
       &Proposals::Publish,
       kOnce,
       {.draft_tag = true, .version = true}},
      {&Server::Post, one + "/snapshots", &Proposals::TakeSnapshot, kOnce, {.draft_tag = true}},
      {&Server::Delete, one, &Proposals::Delete, kOnce, {.draft_tag = true, .version = true}},
  };
}

bool IsName(const std::string& text) {
  return !text.empty() && text.size() <= kNameLimitBytes &&
         std::all_of(text.begin(), text.end(), [](unsigned char c) {
           return absl::ascii_isalnum(c) || c == '-' || c == '_';
         });
}

Reply NoName(const char* header) {
  return Refusal(400, absl::StrCat("The header ", header, " needs 1 to ", kNameLimitBytes,
                                   " letters, digits, '-' or '_'."));
}

// Fills `call`, or returns a refusal.
std::optional<Reply> ReadCall(const httplib::Request& request, const Route& route, Call& call) {
  call.user = request.get_header_value("X-User");
  if (!IsName(call.user)) return NoName("X-User");
  const std::string key = route.guarded == Guarded::kByRateAndKey
                              ? request.get_header_value("Idempotency-Key")
                              : client::NewToken();
  if (!IsName(key)) return NoName("Idempotency-Key");
  call.trace = absl::StrCat(call.user, ".", key);
  call.id = request.matches[1];

  const std::string after = request.get_header_value("X-After");
  call.read.latest = after == kLatestToken;
  const auto token = hybrid::WriteToken::Parse(call.read.latest ? "" : after);
  if (!token.ok()) return Refusal(400, "The header X-After: " + token.error().message);
  call.read.after = *token;
  return ReadBody(request.body, route.needs, call);
}

std::string HashOf(const httplib::Request& request) {
  const std::string text = absl::StrCat(request.method, " ", request.path, " ", request.body);
  unsigned char hash[SHA256_DIGEST_LENGTH];
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), hash);
  return {std::begin(hash), std::end(hash)};
}

void WriteReply(const Reply& reply, httplib::Response& response) {
  response.status = reply.status;
  if (reply.status == 200) response.set_header("X-Store", hybrid::StoreName(reply.store));
  if (reply.replayed) response.set_header("Idempotent-Replayed", "true");
  if (reply.retry_after_s > 0)
    response.set_header("Retry-After", absl::StrCat(reply.retry_after_s));
  // With a charset the library does not compress it, which would take longer than the request.
  response.set_content(model::JsonWriter().Item(reply.body, model::Dialect::kPlain).Take() + "\n",
                       "application/json; charset=utf-8");
}

Server::Handler HandlerOf(const Route& route, Guards& guards, Proposals& proposals) {
  return [route, &guards, &proposals](const httplib::Request& request,
                                      httplib::Response& response) {
    const hybrid::Instant begun = hybrid::SteadyNow();
    Call call;
    if (const auto refusal = ReadCall(request, route, call)) return WriteReply(*refusal, response);
    const client::TraceScope scope(call.trace);
    const auto serve = [&] { return (proposals.*route.serve)(call); };
    const auto write = [&] {
      return route.guarded == Guarded::kByRate ? serve()
                                               : guards.Once(call, HashOf(request), serve);
    };
    WriteReply(route.guarded == Guarded::kNot ? serve() : guards.WithinRate(call, write), response);
    const std::chrono::duration<double, std::milli> took = hybrid::SteadyNow() - begun;
    response.set_header("Server-Timing", absl::StrFormat("total;dur=%.2f", took.count()));
    response.set_header("X-Trace-Id", call.trace);
  };
}

Server::HandlerResponse RefuseForeignHost(const httplib::Request& request,
                                          httplib::Response& response) {
  if (auth::PassesHostCheck({request.path, request.get_header_value("Host"),
                             request.get_header_value("Accept-Encoding")})) {
    return Server::HandlerResponse::Unhandled;
  }
  WriteReply(Refusal(403, "The header Host must be localhost or an IP address."), response);
  return Server::HandlerResponse::Handled;
}

void Configure(Server& server) {
  server.set_pre_routing_handler(RefuseForeignHost);
  server.set_payload_max_length(kBodyLimitBytes).set_tcp_nodelay(true);
  // The library's default, SO_REUSEPORT, would let two services share a port unnoticed.
  server.set_socket_options([](int socket) {
    const int on = 1;
    setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  });
  server.set_default_headers({{"Content-Security-Policy", "default-src 'self'; img-src data:"},
                              {"X-Content-Type-Options", "nosniff"},
                              {"Cache-Control", "no-store"}});
  server.set_error_handler([](const httplib::Request&, httplib::Response& response) {
    if (!response.body.empty()) return;
    const char* const message = response.status == 404   ? "There is no such route."
                                : response.status == 413 ? "The body is too large."
                                                         : "The request cannot be served.";
    WriteReply(Refusal(response.status, message), response);
  });
}

}  // namespace

std::string Serve(hybrid::Repository& repository, const ServerOptions& options) {
  const auto table = client::EnsureTable(repository.fastpath(), Guards::kTable).Wait();
  if (!table.ok()) return table.message();
  Guards guards(repository, options.limits);
  Proposals proposals(repository, guards);

  LimitedServer server;
  Configure(server);
  if (!server.set_mount_point("/", options.page)) return options.page + " is not a folder";
  for (const Route& route : Routes()) {
    (server.*route.method)(route.path, HandlerOf(route, guards, proposals));
  }
  server.Get("/metrics", [&](const httplib::Request&, httplib::Response& response) {
    response.set_content(repository.MetricsText(), "text/plain; version=0.0.4; charset=utf-8");
  });
  if (server.bind_to_port("127.0.0.1", options.port)) {
    std::printf("The example serves: http://127.0.0.1:%d/\n", options.port);
    std::fflush(stdout);
    server.Run();
  }
  return absl::StrCat("cannot listen on port ", options.port, "; does another program have it?");
}

}  // namespace fastpath::example
