// The rights that an operation needs before its handler runs. The requests that the handler sends
// are judged again by the nodes that serve them (partition/auth/needs.h). Pure and thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "partition/auth/permit.h"

namespace fastpath::node::gateway {

// Empty if the handler may run. An operation without a rule needs an administrator.
std::string WhyDenied(const auth::Permit& permit, std::string_view operation);

}  // namespace fastpath::node::gateway
