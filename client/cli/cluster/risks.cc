#include "client/cli/cluster/risks.h"

#include <ctime>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace fastpath::client::cli {
namespace {

constexpr int64_t kCertificateDay_s = 86'400;
constexpr int64_t kCertificateNotice_s = 14 * kCertificateDay_s;

void AddRisks(const api::StatusResult& status, std::vector<std::string>& risks) {
  const auto add = [&](const auto&... words) {
    risks.push_back(absl::StrCat("node ", status.node(), words...));
  };
  const api::TlsStatus& tls = status.tls();
  if (!tls.exposed().empty() && tls.mode() != "require") {
    add(" listens beyond loopback and does not require TLS: ", absl::StrJoin(tls.exposed(), " "));
  }
  for (const std::string& port : tls.exposed()) {
    if (status.keys_required() || !port.starts_with("client=")) continue;
    add(" listens beyond loopback and requires no access key: ", port);
  }
  if (!tls.problem().empty()) add(" still uses its earlier TLS files: ", tls.problem());
  if (tls.expires_s() == 0) return;
  const int64_t left_s = tls.expires_s() - std::time(nullptr);
  if (left_s <= 0) {
    add("'s certificate has expired");
  } else if (left_s < kCertificateNotice_s) {
    add("'s certificate expires within ", left_s / kCertificateDay_s + 1, " day(s)");
  }
}

}  // namespace

std::vector<std::string> RisksOf(const ClusterView& view) {
  std::vector<std::string> risks;
  for (const auto& [node, status] : view.nodes) AddRisks(status, risks);
  return risks;
}

std::string TlsModeOf(const api::StatusResult& status) {
  return status.tls().mode().empty() ? "off" : status.tls().mode();
}

}  // namespace fastpath::client::cli
