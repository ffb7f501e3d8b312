// One request and one answer of HTTP, apart from connections: what the gateway
// serves and the server (node/io/gateway_server.h) carries. Plain values.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace fastpath::node::gateway {

using Headers = std::vector<std::pair<std::string, std::string>>;

// The first value of a header; nullptr if there is none. `name` in lower case.
inline const std::string* FindHeader(const Headers& headers, std::string_view name) {
  for (const auto& [known, value] : headers) {
    if (known == name) return &value;
  }
  return nullptr;
}

// As FindHeader; empty if there is none.
inline std::string_view HeaderText(const Headers& headers, std::string_view name) {
  const std::string* value = FindHeader(headers, name);
  return value == nullptr ? std::string_view() : *value;
}

struct HttpRequest {
  std::string method;  // "POST"
  std::string target;  // As sent: path and query, not decoded.
  Headers headers;     // In order; names in lower case, values without outer blanks.
  std::string body;    // As signed: its transfer coding is undone, its Content-Encoding is not.
};

struct HttpResponse {
  int status = 200;
  std::string_view content_type = "application/x-amz-json-1.0";  // A literal.
  std::string body;
  Headers headers;                  // Further ones.
  std::string exception;            // Name of the error in the answer, for metrics; or empty.
  const char* not_fresh = nullptr;  // As in Error.
};

}  // namespace fastpath::node::gateway
