#include "partition/protocol/host_port.h"

#include <charconv>

#include "absl/strings/numbers.h"

namespace fastpath {
namespace {

// Returns the text before the last colon, or all of it if there is no colon.
std::string_view HostAsWritten(std::string_view address) {
  return address.substr(0, address.rfind(':'));
}

bool IsBracketedHost(std::string_view host) { return host.starts_with('[') && host.ends_with(']'); }

}  // namespace

std::optional<HostPort> CutHostPort(std::string_view address) {
  std::string_view host = HostAsWritten(address);
  if (host.size() == address.size()) return std::nullopt;
  const std::string_view port = address.substr(host.size() + 1);
  if (IsBracketedHost(host)) host = host.substr(1, host.size() - 2);
  return HostPort{std::string(host), std::string(port)};
}

std::optional<HostPort> SplitHostPort(std::string_view address) {
  std::optional<HostPort> parts = CutHostPort(address);
  if (!parts || parts->host.empty()) return std::nullopt;
  if (address.find_first_of(" \t\r\n,/") != std::string_view::npos) return std::nullopt;
  const bool is_v6 = parts->host.find(':') != std::string::npos;
  if (is_v6 && !IsBracketedHost(HostAsWritten(address))) return std::nullopt;
  const char* const port_end = parts->port.data() + parts->port.size();
  uint16_t number = 0;
  const auto [end, error] = std::from_chars(parts->port.data(), port_end, number);
  if (error != std::errc() || end != port_end) return std::nullopt;
  return parts;
}

bool HasHostAndPort(std::string_view address) {
  const std::optional<HostPort> parts = CutHostPort(address);
  uint32_t port = 0;
  return parts && !parts->host.empty() && absl::SimpleAtoi(parts->port, &port) && port > 0 &&
         port <= UINT16_MAX;
}

std::string WithPort(std::string_view address, uint16_t port) {
  return std::string(HostAsWritten(address)) + ":" + std::to_string(port);
}

}  // namespace fastpath
