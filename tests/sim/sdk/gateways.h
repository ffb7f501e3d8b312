// Gives each node of a simulated cluster the real gateway, and sends it the requests of SDKs.
//
// Threads: one. Ownership: the cluster outlives it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/gateway/gateway.h"
#include "node/gateway/http/http.h"
#include "tests/sim/sim_cluster.h"

namespace fastpath::sim {

struct SdkTry {
  std::string operation;
  std::string body;
  uint64_t invocation = 0;
  int attempt = 1;   // 0: the SDK does not count.
  int signed_s = 0;  // The second in which a single request is signed.
};

// These add 1 to the attribute n. The payment does so for `key` and for `key` + "'". It is
// cancelled unless the item `needed` exists.
SdkTry SdkIncrement(const std::string& table, const std::string& key, uint64_t invocation);
SdkTry SdkPayment(const std::string& table, const std::string& key, const std::string& needed,
                  uint64_t invocation);

class SimGateways {
 public:
  // It stays empty if the node is down, or dies.
  using Response = std::shared_ptr<std::optional<node::gateway::HttpResponse>>;

  SimGateways(SimCluster* cluster, node::gateway::RepeatedIds repeated_ids);
  ~SimGateways() { cluster_->Accompany(nullptr); }
  SimGateways(const SimGateways&) = delete;
  SimGateways& operator=(const SimGateways&) = delete;

  // A paused node reads the request when it wakes.
  Response Send(size_t node, const SdkTry& sent);
  // Likewise in one bundle, with a response for each try. Only the first `cut_bytes` of the answer
  // arrive. Requires tries that count their attempts.
  std::vector<Response> SendBundle(size_t node, const std::vector<SdkTry>& tries,
                                   size_t cut_bytes = SIZE_MAX);

 private:
  struct OfNode;

  SimCluster* const cluster_;
  std::map<size_t, std::weak_ptr<OfNode>> nodes_;
};

}  // namespace fastpath::sim
