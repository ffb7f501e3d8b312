#include "node/io/open_ports.h"

#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/config/loopback.h"
#include "node/environment/identity.h"
#include "node/io/node_tls.h"
#include "storage/read_only.h"

namespace fastpath::node {
namespace {

// A store that cannot be read may be a member's, for example while its node runs.
bool IsCertainlyNoMember(const std::string& data) {
  std::error_code unknown;
  if (!std::filesystem::exists(data + "/engine/CURRENT", unknown)) return !unknown;
  const auto engine = storage::OpenReadOnlyEngine(data + "/engine");
  if (!engine.ok()) return false;
  bool outside = false;
  LoadIdentity(engine->get(), [&](const absl::StatusOr<std::optional<Identity>>& found) {
    outside = found.ok() && !found->value_or(Identity()).member();
  });
  return outside;
}

}  // namespace

absl::Status CheckPortsOfNewCluster(const Config& config) {
  if (config.allow_open_ports) return absl::OkStatus();
  std::vector<std::string> faults;
  const bool only_tls =
      !config.tls.cert_file.empty() && (config.tls.mode.empty() || config.tls.mode == "require");
  if (const auto exposed = PortsBeyondLoopback(config); !only_tls && !exposed.empty()) {
    faults.push_back(absl::StrCat("without TLS at ", absl::StrJoin(exposed, " "),
                                  " (set [tls], with the mode require)"));
  }
  if (!IsLoopback(config.node.client_listen) && !config.node.require_keys) {
    faults.push_back(absl::StrCat("without an access key at client=", config.node.client_listen,
                                  " (set access.admin_key_file and access.require_keys)"));
  }
  if (faults.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "this node would create a cluster that other machines can use ",
      absl::StrJoin(faults, ", and "),
      ". If you trust everybody who reaches these ports, set allow_open_ports = true, or pass "
      "--allow-open-ports"));
}

absl::Status CheckPortsUnlessMember(const Config& config) {
  absl::Status status = CheckPortsOfNewCluster(config);
  return status.ok() || IsCertainlyNoMember(config.data) ? status : absl::OkStatus();
}

}  // namespace fastpath::node
