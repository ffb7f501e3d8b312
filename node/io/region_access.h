// Reaches other regions with the client's TCP and TLS, in the node's own loop.
//
// Threads: the node's executor. The options and the executor outlive it and its dialers.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "client/internal/io/tls/context.h"
#include "node/config/options.h"
#include "node/io/executor.h"
#include "node/regions/peers.h"

namespace fastpath::node {

// Checks that each peer's TLS files can be used.
absl::Status CheckRegionFiles(const RegionOptions& region);

class TcpRegionAccess final : public RegionAccess {
 public:
  TcpRegionAccess(const RegionOptions* region, AsioExecutor* executor)
      : region_(*region), executor_(*executor) {}

  std::unique_ptr<client::internal::Dialer> NewDialer(const std::string& peer) override;
  absl::StatusOr<std::string> ReadKey(const std::string& peer) override;
  absl::Status CheckTls(const std::string& peer) override;

 private:
  const RegionOptions& region_;
  AsioExecutor& executor_;
  std::map<std::string, std::shared_ptr<client::internal::TlsContext>> tls_;  // Null: no TLS.
};

}  // namespace fastpath::node
