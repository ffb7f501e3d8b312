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
  RegionDialer(const RegionPeer& peer, AsioExecutor& executor)
      : peer_(peer),
        executor_(executor),
        tcp_(executor.context(),
             peer.ca_file.empty()
                 ? nullptr
                 : std::make_shared<client::internal::TlsContext>(TlsFilesOfPeer(peer))) {}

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
  return std::make_unique<RegionDialer>(region_.peers.at(peer), executor_);
}

std::string TcpRegionAccess::ReadKey(const std::string& peer) {
  const std::string& file = region_.peers.at(peer).access_key_file;
  // A second read of a pipe would block the node.
  struct stat info {};
  if (stat(file.c_str(), &info) != 0 || !S_ISREG(info.st_mode)) return "";
  return ReadPeerKey(file).value_or("");
}

}  // namespace fastpath::node
