#include "client/hybrid/wait.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "client/hybrid/wait/http.h"
#include "client/hybrid/wait/request.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds kAskAgainPause{50};  // Before the addresses are asked again.
constexpr milliseconds kOnTheWay{500};      // Extra time for the answer to arrive.

// The text of a member of the answer's object, which has texts only.
std::string Member(const std::string& body, std::string_view name) {
  const std::string begin = absl::StrCat("\"", std::string(name), "\":\"");
  const size_t found = body.find(begin);
  if (found == std::string::npos) return "";
  std::string text;
  for (size_t at = found + begin.size(); at < body.size() && body[at] != '"'; ++at) {
    if (body[at] == '\\' && at + 1 < body.size()) ++at;
    text.push_back(body[at]);
  }
  return text;
}

std::string Target(Lsn position, milliseconds limit, const std::string& mapping) {
  std::string target =
      absl::StrCat("/wait?position=", LsnText(position), "&timeout_ms=", limit.count());
  if (mapping.empty()) return target;
  target += "&mapping=";
  for (const char c : mapping)
    absl::StrAppend(&target, "%", absl::Hex(uint8_t(c), absl::kZeroPad2));
  return target;
}

// Nothing: another daemon, or the same one later, may know.
std::optional<absl::StatusOr<Lsn>> Read(const HttpAnswer& answer, Lsn position) {
  const std::string served = Member(answer.body, "served");
  const std::string error = Member(answer.body, "error");
  switch (answer.status) {
    case 200:
      return ParseLsn(served);
    case 400:
      return absl::InvalidArgumentError(error);
    case 409:
      return absl::FailedPreconditionError(error);
    case 504:
      return absl::DeadlineExceededError(
          absl::StrCat("the pair has not served ", LsnText(position), " in time: it is at ",
                       served.empty() ? "no position" : served, " (", error, ")"));
    default:
      return std::nullopt;
  }
}

}  // namespace

absl::StatusOr<Lsn> PairWaiter::Wait(std::string_view position, milliseconds limit,
                                     const std::string& mapping) const {
  return Ask(position, limit, mapping, "");
}

absl::StatusOr<Lsn> PairWaiter::WaitAfterMigration(std::string_view position, milliseconds limit,
                                                   const std::string& mapping) const {
  return Ask(position, limit, mapping, "&catalogue=1");
}

absl::StatusOr<Lsn> PairWaiter::Ask(std::string_view text, milliseconds limit,
                                    const std::string& mapping, const char* more) const {
  const absl::StatusOr<Lsn> position = ParseLsn(text);
  if (!position.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat("\"", std::string(text), "\" is ", std::string(position.status().message())));
  }
  const auto until = Clock::now() + limit;
  std::string problem = "there is no address to ask";
  do {
    for (const std::string& address : addresses_) {
      const auto left =
          std::clamp<milliseconds>(std::chrono::duration_cast<milliseconds>(until - Clock::now()),
                                   milliseconds(0), kWaitLimit);
      const absl::StatusOr<HttpAnswer> answer = HttpGet(
          address, Target(*position, left, mapping) + more, Clock::now() + left + kOnTheWay);
      if (!answer.ok()) {
        problem = std::string(answer.status().message());
        continue;
      }
      if (std::optional<absl::StatusOr<Lsn>> end = Read(*answer, *position)) return *std::move(end);
      problem = absl::StrCat(address, ": ", Member(answer->body, "error"));
    }
    SleepFor(std::min<Clock::duration>(kAskAgainPause, until - Clock::now()));
  } while (Clock::now() < until);
  return absl::UnavailableError(absl::StrCat("no daemon answered in time; ", problem));
}

}  // namespace fastpath::hybrid
