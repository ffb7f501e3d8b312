// The console's side of the operators' port: serves the page, and decides which of its calls go on
// to the gateway. The gateway checks their signatures and rights.
//
// Thread-safe: no state.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "node/gateway/http/http.h"

namespace fastpath::node::gateway::console {

enum class Api { kSigned, kOpen, kOff };  // The state of this node's gateway.

inline bool Owns(std::string_view path) { return path == "/" || path.starts_with("/console/"); }

// Requires Owns(its path). Nothing: the gateway is to answer.
std::optional<HttpResponse> OwnAnswer(const HttpRequest& request, Api api, int64_t wall_us);

// Adds the headers that forbid a browser to cache or frame an answer, and to load or run anything
// but the page's own files.
HttpResponse Confined(HttpResponse response);

}  // namespace fastpath::node::gateway::console
