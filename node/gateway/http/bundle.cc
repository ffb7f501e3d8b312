#include "node/gateway/http/bundle.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/gateway/http/views.h"

namespace fastpath::node::gateway {
namespace {

constexpr size_t kAttemptDigits = 9;
constexpr size_t kCopiedResultBytes = 16u << 10;  // A larger result is a piece of its own.

// Batches, scans and statements are absent: one of them can already be much work.
constexpr std::string_view kBundledTargets[] = {"DynamoDB_20120810.GetItem",
                                                "DynamoDB_20120810.PutItem",
                                                "DynamoDB_20120810.UpdateItem",
                                                "DynamoDB_20120810.DeleteItem",
                                                "DynamoDB_20120810.Query",
                                                "DynamoDB_20120810.TransactGetItems",
                                                "DynamoDB_20120810.TransactWriteItems"};

Error InvalidBundle(int status, std::string_view why) {
  Error error = ServiceError("InvalidBundleException", why);
  error.status = status;
  return error;
}

// Empty if a bundle cannot have this operation.
std::string_view BundledTarget(std::string_view operation) {
  constexpr size_t kServiceBytes = kBundleTarget.find('.') + 1;
  for (const std::string_view target : kBundledTargets) {
    if (target.substr(kServiceBytes) == operation) return target;
  }
  return {};
}

bool IsBundledId(std::string_view id) {
  return !id.empty() && id.size() <= kBundleIdLimitBytes &&
         std::all_of(id.begin(), id.end(), [](char c) { return absl::ascii_isgraph(c); });
}

// Returns the line's mistake, or null. No message repeats the line, which may have any bytes.
const char* ReadBundledCall(std::string_view line, SdkCall& call) {
  std::string_view fields[4];
  for (std::string_view& field : fields) {
    const size_t space = line.find(' ');
    if (space == std::string_view::npos) {
      return "it needs five fields: operation, invocation, attempt, trace and parameters";
    }
    field = line.substr(0, space);
    line.remove_prefix(space + 1);
  }
  const auto [operation, invocation, attempt, trace] = fields;
  call.target = BundledTarget(operation);
  if (call.target.empty()) {
    return "the operation must be GetItem, PutItem, UpdateItem, DeleteItem, Query, "
           "TransactGetItems or TransactWriteItems";
  }
  if (!IsBundledId(invocation)) return "the invocation must have 1 to 64 visible ASCII characters";
  int tries = 0;
  if (attempt.size() > kAttemptDigits ||
      !std::all_of(attempt.begin(), attempt.end(), absl::ascii_isdigit) ||
      !absl::SimpleAtoi(Absl(attempt), &tries) || tries == 0) {
    return "the attempt must be a number from 1 to 999999999";
  }
  if (!IsBundledId(trace)) return "the trace must have 1 to 64 visible ASCII characters";
  if (invocation != "-") call.invocation = invocation;
  call.earlier_tries = std::min(tries - 1, kEarlierTriesLimit);
  if (trace != "-" && IsTraceId(trace)) call.trace = trace;
  call.body = line;
  return nullptr;
}

}  // namespace

std::variant<Bundle, Error> ParseBundle(const HttpRequest& request) {
  for (const auto& [name, value] : request.headers) {
    if (name == "content-encoding" && !value.empty() &&
        !absl::EqualsIgnoreCase(value, "identity")) {
      return InvalidBundle(400, "A bundle cannot have a Content-Encoding.");
    }
  }
  std::string_view rest = request.body;
  if (rest.empty()) return InvalidBundle(400, "The bundle has no call.");
  if (rest.size() > kBundleLimitBytes) {
    return InvalidBundle(413, absl::StrCat("The bundle has ", rest.size(),
                                           " bytes, and the limit is ", kBundleLimitBytes, "."));
  }
  Bundle calls;
  while (!rest.empty()) {
    if (calls.size() == kBundleLimitCalls) {
      return InvalidBundle(413, absl::StrCat("The bundle has over ", kBundleLimitCalls, " calls."));
    }
    SdkCall& call = calls.emplace_back();
    const size_t end = rest.find('\n');
    const char* mistake = end == std::string_view::npos
                              ? "it must end with a line feed"
                              : ReadBundledCall(rest.substr(0, end), call);
    if (mistake != nullptr) {
      return InvalidBundle(400,
                           absl::StrCat("Line ", calls.size(), " of the bundle: ", mistake, "."));
    }
    rest.remove_prefix(end + 1);
  }
  return calls;
}

void BundleLines::Add(size_t place, std::string_view request_id, uint32_t crc32,
                      HttpResponse response) {
  if (pieces_.empty()) pieces_.emplace_back();
  std::string& last = pieces_.back();
  const size_t before = last.size();
  absl::StrAppend(&last, place, " ", response.status, " ", Absl(request_id), " ", crc32, " ");
  bytes_ += last.size() - before + response.body.size() + 1;
  if (response.body.size() <= kCopiedResultBytes) return last.append(response.body).push_back('\n');
  pieces_.push_back(std::move(response.body));
  pieces_.emplace_back("\n");
}

std::vector<std::string> BundleLines::Take() {
  bytes_ = 0;
  return std::exchange(pieces_, {});
}

}  // namespace fastpath::node::gateway
