#include "partition/protocol/host_port.h"

#include <charconv>

#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "partition/model/text_list.h"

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

absl::StatusOr<std::map<std::string, std::string>> ParseAddressPairs(
    const std::vector<std::string>& lists) {
  std::map<std::string, std::string> pairs;
  for (const std::string& list : lists) {
    const std::string tight = absl::StrReplaceAll(list, {{" = ", "="}, {" =", "="}, {"= ", "="}});
    for (const std::string& pair : model::SplitWords(tight)) {
      const size_t equals = pair.find('=');
      const std::string advertised = pair.substr(0, equals);
      const std::string dialled = equals == std::string::npos ? "" : pair.substr(equals + 1);
      if (!HasHostAndPort(advertised) || !HasHostAndPort(dialled)) {
        return absl::InvalidArgumentError(
            "\"" + pair + "\" is not ADVERTISED=HOST:PORT, such as db1:7400=127.0.0.1:17400");
      }
      if (pairs.emplace(advertised, dialled).first->second != dialled) {
        return absl::InvalidArgumentError(advertised + " has two addresses to dial");
      }
    }
  }
  return pairs;
}

}  // namespace fastpath
