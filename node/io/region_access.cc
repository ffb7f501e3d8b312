#include "node/io/region_access.h"

#include <sys/stat.h>

#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/io/ports.h"
#include "client/internal/io/tls/context.h"
#include "node/config/region.h"

namespace fastpath::node {
namespace {

client::TlsFiles TlsFilesOfPeer(const RegionPeer& peer) {
  return {peer.ca_file, peer.cert_file, peer.key_file, peer.crl_file};
}

// The peer's map names the addresses to dial, so the check of the configuration is not enough to
// keep plain connections on loopback.
class RegionDialer final : public client::internal::Dialer {
 public:
  RegionDialer(const RegionPeer& peer, AsioExecutor& executor,
               std::shared_ptr<client::internal::TlsContext> tls)
      : peer_(peer), executor_(executor), tcp_(executor.context(), std::move(tls)) {}

  void Dial(const std::string& address,
            std::function<void(absl::StatusOr<std::unique_ptr<client::internal::Channel>>)> done)
      override {
    const absl::StatusOr<std::string> dialled = AddressToDial(peer_, address);
    if (dialled.ok()) return tcp_.Dial(*dialled, std::move(done));
    executor_.Post([why = dialled.status(), done = std::move(done)] { done(why); });
  }

 private:
  const RegionPeer& peer_;
  AsioExecutor& executor_;
  client::internal::TcpDialer tcp_;
};

}  // namespace

absl::Status CheckRegionFiles(const RegionOptions& region) {
  for (const auto& [name, peer] : region.peers) {
    if (peer.ca_file.empty()) continue;
    const absl::Status read =
        client::internal::TlsCredentials::Read(TlsFilesOfPeer(peer), {}).status();
    if (read.ok()) continue;
    return absl::InvalidArgumentError(absl::StrCat("region.peers.", name, ": ", read.message()));
  }
  return absl::OkStatus();
}

std::unique_ptr<client::internal::Dialer> TcpRegionAccess::NewDialer(const std::string& peer) {
  const RegionPeer& options = region_.peers.at(peer);
  if (!options.ca_file.empty()) {
    tls_[peer] = std::make_shared<client::internal::TlsContext>(TlsFilesOfPeer(options));
  }
  return std::make_unique<RegionDialer>(options, executor_, tls_[peer]);
}

absl::Status TcpRegionAccess::CheckTls(const std::string& peer) {
  return tls_[peer] == nullptr ? absl::OkStatus() : tls_[peer]->Current().problem;
}

absl::StatusOr<std::string> TcpRegionAccess::ReadKey(const std::string& peer) {
  const std::string& file = region_.peers.at(peer).access_key_file;
  // A second read of a pipe would block the node.
  struct stat info {};
  if (file.empty() || (stat(file.c_str(), &info) == 0 && !S_ISREG(info.st_mode))) return "";
  return ReadPeerKey(file);
}

}  // namespace fastpath::node
