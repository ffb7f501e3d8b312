// Checks a caller's rights by the rule that a request's description names (requests::Access). The
// node that serves a request asks here, also for requests of gateways. Pure and thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "partition/api.pb.h"
#include "partition/auth/permit.h"

namespace fastpath::auth {

struct Verdict {
  api::Code code = api::OK;
  std::string message;
};

// Finds a table as the request will find it; null if there is none. Only some rules call it.
using TableFinder = absl::FunctionRef<const api::Table*(std::string_view name)>;

// OK or ACCESS_DENIED. If the verdict depends on a table or index that was not found, it is
// TABLE_NOT_FOUND or INVALID. A request without a rule needs an administrator.
Verdict Judge(const Permit& permit, const api::Request& request, TableFinder find);

// Removes the partition keys whose items the caller may not read.
void HideUnreadable(const Permit& permit, api::HotResult& hot);

}  // namespace fastpath::auth
