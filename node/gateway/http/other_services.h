// Refuses calls for AWS services other than DynamoDB. They come here because AWS_ENDPOINT_URL
// is used for every service, so that none of them is sent to AWS by mistake. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "node/gateway/http/http.h"

namespace fastpath::node::gateway {

// The service that a request is signed for, from its Authorization header; empty: unknown.
// A view into the request.
std::string_view SignedService(const HttpRequest& request);

// A refusal that the service's own clients can read; nothing: the request may be DynamoDB's.
std::optional<HttpResponse> RefuseOtherService(const HttpRequest& request);

}  // namespace fastpath::node::gateway
