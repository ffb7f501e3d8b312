#include "node/gateway/http/sdk_headers.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "node/gateway/http/views.h"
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

// Returns the value of the first of these headers that is not empty.
absl::string_view EitherHeader(const HttpRequest& request, std::string_view usual,
                               std::string_view older) {
  for (const std::string_view name : {usual, older}) {
    const std::string* value = FindHeader(request.headers, name);
    if (value != nullptr && !value->empty()) return *value;
  }
  return {};
}

std::optional<int> EarlierTriesOf(const HttpRequest& request) {
  int tries = 0;
  if (absl::SimpleAtoi(HeaderField(request, "amz-sdk-request", "attempt="), &tries)) {
    return std::clamp(tries, 1, kEarlierTriesLimit + 1) - 1;
  }
  // These begin with the number of retries, as in "2/400".
  const absl::string_view retry = EitherHeader(request, "amz-sdk-retry", "aws-sdk-retry");
  if (!absl::SimpleAtoi(retry.substr(0, retry.find('/')), &tries)) return std::nullopt;
  return std::clamp(tries, 0, kEarlierTriesLimit);
}

std::string_view TraceOf(const HttpRequest& request) {
  if (const std::string* parent = FindHeader(request.headers, "traceparent")) {
    // Version, trace id, parent id, flags.
    const std::vector<absl::string_view> parts = absl::StrSplit(*parent, absl::MaxSplits('-', 3));
    if (parts.size() == 4 && parts[1].size() == kTraceIdDigits && IsTraceId(Std(parts[1]))) {
      return Std(parts[1]);
    }
  }
  const absl::string_view root = HeaderField(request, "x-amzn-trace-id", "Root=");
  return root.size() <= kRootLimitBytes && IsTraceId(Std(root)) ? Std(root) : "";
}

}  // namespace

// The SDKs for PHP and Android begin their headers with "aws", the others with "amz".
SdkCall SdkCallOf(const HttpRequest& request) {
  const absl::string_view invocation =
      EitherHeader(request, "amz-sdk-invocation-id", "aws-sdk-invocation-id");
  return {.target = HeaderText(request.headers, "x-amz-target"),
          .invocation = Std(invocation),
          .earlier_tries = invocation.empty() ? std::nullopt : EarlierTriesOf(request),
          .trace = TraceOf(request),
          .body = request.body};
}

std::string IdentityOf(const SdkCall& call, std::string_view access_key) {
  if (call.invocation.empty()) return "";
  std::string identity;
  for (uint64_t seed = 1; seed <= 2; ++seed) {
    uint64_t hash = model::XxHash64(access_key, seed);
    hash = model::XxHash64(call.invocation, hash);
    hash = model::XxHash64(call.body, hash);
    for (int byte = 0; byte < 8; ++byte) identity.push_back(static_cast<char>(hash >> (8 * byte)));
  }
  return identity;
}

// A presigned request has the time in its target.
uint64_t HashOfSigningTime(const HttpRequest& request) {
  return model::XxHash64(Std(EitherHeader(request, "x-amz-date", "date")),
                         model::XxHash64(request.target, 0));
}

bool IsTraceId(std::string_view text) {
  return text.find_first_not_of("0123456789abcdefABCDEF-") == std::string_view::npos &&
         text.find_first_not_of('0') != std::string_view::npos;
}

}  // namespace fastpath::node::gateway
