// Checks the section [region] of a node's configuration, and reads the keys for its peers.
//
// Thread-safe: no state. The only I/O is reading the named files.
#pragma once

#include <cstddef>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/config/options.h"

namespace fastpath::node {

inline constexpr size_t kRegionPeersLimit = 16;
inline constexpr size_t kRegionNameLimitBytes = 63;

absl::Status CheckRegion(const RegionOptions& region);

// Returns the line "ID SECRET". The file must hold one key, and pass ReadAccessKeys.
absl::StatusOr<std::string> ReadPeerKey(const std::string& file);
absl::Status ReadPeerKeys(RegionOptions& region);

// The address to dial for one that the peer advertises, or for one of its endpoints.
// InvalidArgument: it is no address, or it is beyond loopback and the peer has no TLS.
absl::StatusOr<std::string> AddressToDial(const RegionPeer& peer, const std::string& address);

}  // namespace fastpath::node
