#include "client/internal/io/variables.h"

#include <cstdlib>
#include <vector>

#include "absl/strings/str_cat.h"
#include "partition/model/text_list.h"

namespace fastpath::client::internal {
namespace {

struct VariableUse {
  const char* name;
  bool counts;  // No option replaces it.
};

std::vector<VariableUse> UsesOfVariables(const Options& options) {
  const bool keyless =
      options.access_key.empty() && options.key_file.empty() && !options.key_source;
  return {{"FASTPATH_ENDPOINTS", model::SplitList(options.endpoints).empty()},
          {"FASTPATH_ADDRESSES", options.addresses.empty()},
          {"FASTPATH_CLUSTER_ID", options.cluster_id.empty()},
          {"FASTPATH_TLS_CA", options.tls.ca_file.empty()},
          {"FASTPATH_TLS_CERT", options.tls.cert_file.empty()},
          {"FASTPATH_TLS_KEY", options.tls.key_file.empty()},
          {"FASTPATH_TLS_CRL", options.tls.crl_file.empty()},
          {"FASTPATH_KEY", keyless},
          {"FASTPATH_KEY_FILE", keyless && std::getenv("FASTPATH_KEY") == nullptr}};
}

bool IsEmptyVariable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr && model::SplitList({value}).empty();
}

}  // namespace

absl::Status RefuseEmptyVariables(const Options& options) {
  for (const VariableUse& use : UsesOfVariables(options)) {
    if (!use.counts || !IsEmptyVariable(use.name)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(use.name, " is empty. Give it a value, or unset it"));
  }
  return absl::OkStatus();
}

void UnsetEmptyVariables() {
  for (const VariableUse& use : UsesOfVariables({})) {
    if (IsEmptyVariable(use.name)) unsetenv(use.name);
  }
}

}  // namespace fastpath::client::internal
