// Addresses in text form. Pure and thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace fastpath::node {

struct HostPort {
  std::string host;  // An IPv6 address has no brackets here.
  std::string port;
};

// Splits "host:port" or "[v6]:port". Returns nullopt for anything else.
std::optional<HostPort> SplitHostPort(std::string_view address);

// Whether only this machine can reach the address. Requires a valid address.
bool IsLoopback(const std::string& address);

}  // namespace fastpath::node
