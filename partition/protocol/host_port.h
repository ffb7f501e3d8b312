// Splits the addresses "host:port" and "[v6]:port" for nodes, clients and tools. The functions are
// pure and thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace fastpath {

struct HostPort {
  std::string host;  // An IPv6 address has no brackets here.
  std::string port;
};

// Cuts an address at its last colon and checks neither part. Returns nullopt if it has no colon.
std::optional<HostPort> CutHostPort(std::string_view address);

// Splits an address of a node's configuration. It must have a host, brackets around an IPv6
// address, and a port from 0 to 65535. Returns nullopt otherwise.
std::optional<HostPort> SplitHostPort(std::string_view address);

// Tells whether the address has a host and a port from 1 to 65535. The brackets around an IPv6
// address are optional here.
bool HasHostAndPort(std::string_view address);

// Returns the address with another port. The host keeps its spelling.
std::string WithPort(std::string_view address, uint16_t port);

// Reads lists of "ADVERTISED=HOST:PORT", with commas or white space between the pairs.
// InvalidArgument names a pair that is malformed, or that contradicts another.
absl::StatusOr<std::map<std::string, std::string>> ParseAddressPairs(
    const std::vector<std::string>& lists);

}  // namespace fastpath
