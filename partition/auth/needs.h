// The rights that each request of the native protocol needs (cluster/KEYS.md "Rights"). The node
// that serves a request asks here, also for requests of gateways. Pure and thread-safe.
#pragma once

#include <string>

#include "partition/api.pb.h"
#include "partition/auth/permit.h"

namespace fastpath::auth {

// Empty if the request is allowed. A request without a rule needs an administrator.
std::string WhyDenied(const Permit& permit, const api::Request& request);

// Removes the partition keys of tables that the caller may not read.
void HideUnreadable(const Permit& permit, api::HotResult& hot);

}  // namespace fastpath::auth
