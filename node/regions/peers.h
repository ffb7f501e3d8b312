// The clients through which this node calls other regions: two Cores for each peer of the
// configuration. They run on the node's executor, and are made at their first use.
//
// Threads: the shard's executor. The environment and the ports outlive it. Destroying it drops
// unfinished calls without running their callbacks.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "node/environment/environment.h"

namespace fastpath::client::internal {
class Core;
class Dialer;
}  // namespace fastpath::client::internal

namespace fastpath::node {

// The port to other regions. `peer` is a name in RegionOptions::peers. All methods run on the
// node's executor.
class RegionAccess {
 public:
  virtual ~RegionAccess() = default;
  // The dialer's callbacks run on the node's executor too.
  virtual std::unique_ptr<client::internal::Dialer> NewDialer(const std::string& peer) = 0;
  // The line that the peer's file of an access key has now. Empty: it has no file to read again.
  virtual absl::StatusOr<std::string> ReadKey(const std::string& peer) = 0;
  // An error says why the peer's dialer still uses its earlier TLS files.
  virtual absl::Status CheckTls(const std::string& peer) = 0;
};

class RegionPeers {
 public:
  // Without `access`, the cores dial over `network` and keep the keys of the options.
  RegionPeers(const Environment& environment, Network* network, RegionAccess* access);
  ~RegionPeers();

  // Null: the configuration has no such peer. The core lives as long as this object. It follows
  // whichever cluster answers at the peer's addresses, so callers must check the cluster's id.
  client::internal::Core* Find(const std::string& name);
  // The same for probes and other small calls, which must not wait behind pages. Requires a
  // configured peer.
  client::internal::Core& ForProbes(const std::string& name);

  void Tick();  // Takes up access keys that were replaced.

 private:
  struct Client;

  void ReadFiles(const std::string& name, Client& client);

  const Environment env_;
  Network* const network_;
  RegionAccess* const access_;
  std::map<std::string, std::unique_ptr<Client>> clients_;
  Micros next_key_look_ = 0;
};

}  // namespace fastpath::node
