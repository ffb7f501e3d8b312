#include "node/gateway/wire/numbers.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::node::gateway {
namespace {

constexpr size_t kDigits = 38;
constexpr size_t kNumbersStepBytes = 64u << 10;
constexpr uint64_t kMicrosPerSecond = 1'000'000;

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

// Appends the number, short if it has to be.
void Append(std::string_view number, std::string& out) {
  std::string_view digits = number;
  if (digits.starts_with('-')) digits.remove_prefix(1);
  if (digits.size() <= kDigits || !std::all_of(digits.begin(), digits.end(), IsDigit)) {
    out.append(number);
    return;
  }
  out.append(number.substr(0, number.size() - digits.size() + 1));
  const size_t last = digits.find_last_not_of('0');
  if (last > 0) out.append(1, '.').append(digits.substr(1, last));
  out.append("E+").append(std::to_string(digits.size() - 1));
}

}  // namespace

bool NeedsShortNumbers(const HttpRequest& request) {
  const std::string* agent = FindHeader(request.headers, "user-agent");
  return agent != nullptr && agent->find("Boto3/") != std::string::npos;
}

// Only a number or a set of numbers begins so, since quotes inside texts are escaped. Up to the
// next bracket follow numbers in quotes, without escapes.
std::string WithShortNumbers(std::string body) {
  constexpr std::string_view kOne = "{\"N\":\"";
  constexpr std::string_view kSet = "{\"NS\":[\"";
  const std::string_view in = body;
  std::string out;
  size_t taken = 0;
  for (size_t at = in.find("{\"N"); at != std::string_view::npos; at = in.find("{\"N", at + 1)) {
    const std::string_view rest = in.substr(at);
    const bool set = rest.starts_with(kSet);
    if (!set && !rest.starts_with(kOne)) continue;
    const size_t end = in.find(set ? ']' : '}', at);
    for (size_t begin = at + (set ? kSet : kOne).size(); begin < end;) {
      const size_t quote = in.find('"', begin);
      if (quote >= end) break;
      if (quote - begin > kDigits) {
        out.append(in.substr(taken, begin - taken));
        Append(in.substr(begin, quote - begin), out);
        taken = quote;
      }
      begin = quote + std::string_view("\",\"").size();
    }
  }
  if (taken == 0) return body;
  return out.append(in.substr(taken));
}

void AnswerWithShortNumbers(Slicer* slicer, HttpResponse response,
                            absl::AnyInvocable<void(HttpResponse)> done) {
  const size_t bytes = response.body.size();
  if (bytes <= kNumbersStepBytes) {
    response.body = WithShortNumbers(std::move(response.body));
    return done(std::move(response));
  }
  std::string in = std::exchange(response.body, {});
  response.body.reserve(bytes);
  InSlices(slicer, bytes,
           [in = std::move(in), at = size_t{0}, response = std::move(response),
            done = std::move(done)]() mutable {
             // No number and no set of numbers contains a brace.
             const size_t end = std::min(in.find('{', at + kNumbersStepBytes), in.size());
             response.body.append(WithShortNumbers(in.substr(at, end - at)));
             at = end;
             if (at < in.size()) return false;
             done(std::move(response));
             return true;
           });
}

std::string SecondsText(uint64_t micros) {
  const uint64_t millis = micros % kMicrosPerSecond / 1000;
  return absl::StrCat(micros / kMicrosPerSecond, ".", millis / 100, millis / 10 % 10, millis % 10);
}

}  // namespace fastpath::node::gateway
