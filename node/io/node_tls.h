// TLS of a server process: gives each port its settings, tells the node about its certificate, and
// logs changes and risks. Threads: the node's executor.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "node/config/config.h"
#include "node/io/port_tls.h"
#include "partition/api.pb.h"

namespace fastpath::node {

class Node;

// As "client=0.0.0.0:7400".
std::vector<std::string> PortsBeyondLoopback(const Config& config);

class NodeTls {
 public:
  explicit NodeTls(const Config& config);  // Requires Validate(config).

  // InvalidArgument: the files cannot be used.
  absl::Status Check() const;

  PortTls ForClients() const;
  PortTls ForPeers() const;
  PortTls ForHttp(const std::string& name) const;
  // For a client inside this node.
  client::TlsFiles DiallingFiles() const;

  // Call it before the node starts, and then every second.
  void Inform(Node& node);
  // As of the last Inform. Null: TLS is off.
  std::shared_ptr<const client::internal::TlsCredentials> in_use() const { return in_use_; }
  // Logs the ports beyond loopback that lack TLS or keys. Keys are known once the node is ready.
  void WarnOfPlainPorts() const;
  void WarnOfMissingKeys(const Node& node) const;

 private:
  bool dials() const { return status_.mode() == "send" || status_.mode() == "require"; }
  PortTls ForPort(const std::string& name) const;

  const client::TlsFiles files_;
  const bool require_client_certificate_;
  const std::shared_ptr<TlsCounters> counters_ = std::make_shared<TlsCounters>();
  std::shared_ptr<client::internal::TlsContext> context_;  // Null: TLS is off.
  std::shared_ptr<const client::internal::TlsCredentials> in_use_;
  api::TlsStatus status_;
};

}  // namespace fastpath::node
