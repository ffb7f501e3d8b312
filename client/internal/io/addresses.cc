#include "client/internal/io/addresses.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "partition/model/text_list.h"
#include "partition/protocol/host_port.h"

namespace fastpath::client::internal {
namespace {

constexpr size_t kClusterIdDigits = 32;

absl::Status CheckAddress(const char* kind, const std::string& address) {
  if (HasHostAndPort(address) && address.find_first_of(" \t\r\n/=") == std::string::npos) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(kind, " \"", address, "\" is not \"host:port\""));
}

}  // namespace

absl::Status CompleteAddresses(Options& options) {
  options.endpoints = model::SplitList(options.endpoints);
  if (options.endpoints.empty()) return absl::InvalidArgumentError("there is no endpoint");
  const char* text = std::getenv("FASTPATH_ADDRESSES");
  if (text != nullptr && options.addresses.empty()) {
    auto pairs = ParseAddressPairs({text});
    if (!pairs.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("FASTPATH_ADDRESSES: ", pairs.status().message()));
    }
    options.addresses = *std::move(pairs);
  }
  absl::Status status;
  for (const std::string& each : options.endpoints) status.Update(CheckAddress("endpoint", each));
  for (const auto& [advertised, dialled] : options.addresses) {
    status.Update(CheckAddress("the advertised address", advertised));
    status.Update(CheckAddress("the address to dial", dialled));
  }
  const std::string& id = options.cluster_id;
  if (!id.empty() &&
      (id.size() != kClusterIdDigits || !std::ranges::all_of(id, absl::ascii_isxdigit))) {
    return absl::InvalidArgumentError(
        absl::StrCat("the cluster id \"", id, "\" is not 32 hexadecimal digits"));
  }
  return status;
}

}  // namespace fastpath::client::internal
