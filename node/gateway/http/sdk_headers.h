// Reads the headers by which SDKs describe a call: its identity, its try and its trace. A header
// that is malformed counts as absent. Pure; thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/gateway/http/http.h"

namespace fastpath::node::gateway {

inline constexpr int kEarlierTriesLimit = 100;

// One try of a call, which came as a request or as a line of a bundle. Its texts last as long as
// the request.
struct SdkCall {
  std::string_view target;      // As in X-Amz-Target.
  std::string_view invocation;  // The same in all tries; or empty.
  // How often the SDK has sent this call before, by its own count; at most kEarlierTriesLimit.
  // Nothing: it does not count.
  std::optional<int> earlier_tries;
  std::string_view trace;  // The trace id; or empty.
  std::string_view body;   // As it was sent.
};

// The trace id is that of `traceparent`, or else the Root of `X-Amzn-Trace-Id`.
SdkCall SdkCallOf(const HttpRequest& request);
// 16 bytes that are the same for all tries of one call by an SDK, and for nothing else. Empty if
// the caller sends no invocation id.
std::string IdentityOf(const SdkCall& call, std::string_view access_key);
// The same for a request and a proxy's copy of it, but not for one that was signed in another
// second.
uint64_t HashOfSigningTime(const HttpRequest& request);
bool IsTraceId(std::string_view text);

}  // namespace fastpath::node::gateway
