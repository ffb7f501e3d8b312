#include "node/io/node_tls.h"

#include <spdlog/spdlog.h>

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/config/loopback.h"
#include "node/node.h"
#include "partition/protocol/frame.h"
#include "partition/protocol/host_port.h"

namespace fastpath::node {
namespace {

using client::internal::TlsContext;
using client::internal::TlsDemand;

std::string AdvertisedHost(const std::string& advertise, const std::string& listen) {
  return SplitHostPort(advertise.empty() ? listen : advertise)->host;
}

}  // namespace

std::vector<std::string> PortsBeyondLoopback(const Config& config) {
  const std::pair<const char*, const std::string&> ports[] = {{"client", config.node.client_listen},
                                                              {"peer", config.node.peer_listen},
                                                              {"http", config.http_listen},
                                                              {"gateway", config.gateway.listen}};
  std::vector<std::string> exposed;
  for (const auto& [name, address] : ports) {
    if (!address.empty() && !IsLoopback(address))
      exposed.push_back(absl::StrCat(name, "=", address));
  }
  return exposed;
}

NodeTls::NodeTls(const Config& config)
    : files_{config.tls.ca_file, config.tls.cert_file, config.tls.key_file, config.tls.crl_file},
      require_client_certificate_(config.tls.require_client_certificate) {
  const NodeOptions& node = config.node;
  for (const std::string& port : PortsBeyondLoopback(config)) status_.add_exposed(port);
  status_.set_mode("off");
  if (files_.cert_file.empty()) return;
  status_.set_mode(config.tls.mode.empty() ? "require" : config.tls.mode);
  context_ = std::make_shared<TlsContext>(
      files_, std::vector{AdvertisedHost(node.client_advertise, node.client_listen),
                          AdvertisedHost(node.peer_advertise, node.peer_listen)});
}

absl::Status NodeTls::Check() const {
  return context_ == nullptr ? absl::OkStatus() : context_->Current().problem;
}

PortTls NodeTls::ForPort(const std::string& name) const {
  return {.accepting = context_,
          .dialling = dials() ? context_ : nullptr,
          .required = status_.mode() == "require",
          .name = name,
          .counters = counters_};
}

PortTls NodeTls::ForClients() const {
  PortTls port = ForPort("client");
  if (require_client_certificate_) port.demand.kind = TlsDemand::kAnyCaller;
  api::Reply reply;
  reply.set_code(api::INVALID);
  reply.set_message("this node requires TLS: name its authority by --tls-ca or FASTPATH_TLS_CA");
  port.plain_refusal = FrameHeader(reply.ByteSizeLong()) + reply.SerializeAsString();
  return port;
}

// A plain caller gets no HelloReply. A new node would take one without a node id as proof that this
// seed is in no cluster, and might create a second one.
PortTls NodeTls::ForPeers() const {
  PortTls port = ForPort("peer");
  port.demand.kind = TlsDemand::kNodeCaller;
  return port;
}

PortTls NodeTls::ForHttp(const std::string& name) const {
  PortTls port = ForPort(name);
  const std::string body = "this port requires TLS: use https://\n";
  port.plain_refusal =
      absl::StrCat("HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n",
                   "Content-Length: ", body.size(), "\r\n\r\n", body);
  return port;
}

client::TlsFiles NodeTls::DiallingFiles() const { return dials() ? files_ : client::TlsFiles(); }

void NodeTls::Inform(Node& node) {
  if (context_ == nullptr) return node.SetTls(status_, "");
  const TlsContext::State now = context_->Current();
  const std::string problem(now.problem.message());
  if (!problem.empty() && problem != status_.problem()) {
    spdlog::error("tls_files_not_used reason=\"{}\"", problem);
  }
  const auto& own = now.credentials->own();
  const auto before = std::exchange(in_use_, now.credentials);
  if (before != nullptr && before != in_use_) {
    spdlog::warn("tls_files_reloaded key={} expires_s={}", Hex(own.node_key), own.expires_s);
  }
  status_.set_problem(problem);
  status_.set_expires_s(own.expires_s);
  status_.set_refused(counters_->refused);
  status_.set_plain(counters_->plain);
  node.SetTls(status_, own.node_key);
  if (before != nullptr && !in_use_->HasCertificateOf(*before)) node.NoteNewCertificate();
}

void NodeTls::WarnOfPlainPorts() const {
  if (status_.exposed().empty() || status_.mode() == "require") return;
  spdlog::warn("exposed {} reason=\"these ports are beyond loopback, and do not require TLS\"",
               absl::StrJoin(status_.exposed(), " "));
}

void NodeTls::WarnOfMissingKeys(const Node& node) const {
  api::StatusResult status;
  node.FillStatus(&status);
  for (const std::string& port : status_.exposed()) {
    if (status.keys_required() || !port.starts_with("client=")) continue;
    spdlog::warn("exposed {} reason=\"this port is beyond loopback, and requires no access key\"",
                 port);
  }
}

}  // namespace fastpath::node
