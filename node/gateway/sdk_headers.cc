#include "node/gateway/sdk_headers.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "partition/model/key.h"

namespace fastpath::node::gateway {
namespace {

constexpr size_t kTraceIdDigits = 32;
constexpr size_t kRootLimitBytes = 64;

// The value after `prefix` in a header of the form "a=1; b=2".
absl::string_view HeaderField(const HttpRequest& request, std::string_view header,
                              absl::string_view prefix) {
  const std::string* value = FindHeader(request.headers, header);
  if (value == nullptr) return {};
  for (absl::string_view field : absl::StrSplit(*value, ';')) {
    field = absl::StripAsciiWhitespace(field);
    if (absl::ConsumePrefix(&field, prefix)) return field;
  }
  return {};
}

bool IsTraceId(absl::string_view text) {
  return text.find_first_not_of("0123456789abcdefABCDEF-") == absl::string_view::npos &&
         text.find_first_not_of('0') != absl::string_view::npos;
}

}  // namespace

std::string IdentityOf(const HttpRequest& request, const Caller& caller) {
  const std::string* invocation = FindHeader(request.headers, "amz-sdk-invocation-id");
  if (invocation == nullptr || invocation->empty()) return "";
  std::string identity;
  for (uint64_t seed = 1; seed <= 2; ++seed) {
    uint64_t hash = model::XxHash64(caller.access_key, seed);
    hash = model::XxHash64(*invocation, hash);
    hash = model::XxHash64(request.body, hash);
    for (int byte = 0; byte < 8; ++byte) identity.push_back(static_cast<char>(hash >> (8 * byte)));
  }
  return identity;
}

int EarlierTriesOf(const HttpRequest& request) {
  int attempt = 0;
  if (!absl::SimpleAtoi(HeaderField(request, "amz-sdk-request", "attempt="), &attempt)) return 0;
  return std::clamp(attempt, 1, kEarlierTriesLimit + 1) - 1;
}

std::string TraceOf(const HttpRequest& request) {
  if (const std::string* parent = FindHeader(request.headers, "traceparent")) {
    // Version, trace id, parent id, flags.
    const std::vector<absl::string_view> parts = absl::StrSplit(*parent, absl::MaxSplits('-', 3));
    if (parts.size() == 4 && parts[1].size() == kTraceIdDigits && IsTraceId(parts[1])) {
      return std::string(parts[1]);
    }
  }
  const absl::string_view root = HeaderField(request, "x-amzn-trace-id", "Root=");
  return root.size() <= kRootLimitBytes && IsTraceId(root) ? std::string(root) : "";
}

}  // namespace fastpath::node::gateway
