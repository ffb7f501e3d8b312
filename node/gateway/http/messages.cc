#include "node/gateway/http/messages.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "partition/api.pb.h"

namespace fastpath::node::gateway {
namespace {

constexpr std::string_view kSeparator = ": ";
constexpr std::string_view kInvalidValues = "One or more parameter values were invalid: ";

// Removes the text up to the first separator, and returns it. Without one, returns all.
std::string_view TakePart(std::string_view& text) {
  const std::string_view part = text.substr(0, text.find(kSeparator));
  text.remove_prefix(std::min(text.size(), part.size() + kSeparator.size()));
  return part;
}

bool BeginsWithOneOf(std::string_view text, std::initializer_list<std::string_view> beginnings) {
  return std::any_of(beginnings.begin(), beginnings.end(),
                     [text](std::string_view beginning) { return text.starts_with(beginning); });
}

bool IsNativeField(std::string_view part) {
  return part.find(' ') == std::string_view::npos &&
         BeginsWithOneOf(part, {"condition.", "update.", "projection[", "session.", "index.",
                                "read_stream.", "update_table"});
}

// The offset follows the validator's own words, so it comes before any text of the user.
std::string WithoutOffset(std::string_view text) {
  constexpr std::string_view kAt = " at byte ";
  const size_t at = text.find(kAt);
  if (at == std::string_view::npos) return std::string(text);
  const size_t end = std::min(text.find_first_not_of("0123456789", at + kAt.size()), text.size());
  return std::string(text.substr(0, at)).append(text.substr(end));
}

// Rewrites the words of the validator of encoded items. Other causes get `prefix`.
std::string CauseOfMistake(std::string_view text, std::string_view prefix) {
  constexpr std::string_view kMalformed = "malformed item: ";
  if (text.starts_with("Nesting Levels have exceeded supported limits: over")) {
    return kNestedTooDeep;
  }
  if (text.starts_with(kMalformed)) {
    return std::string(kInvalidValues).append(WithoutOffset(text.substr(kMalformed.size())));
  }
  return std::string(text.starts_with(kInvalidValues) ? "" : prefix).append(text);
}

bool NamesAGroup(std::string_view text) {
  constexpr std::string_view kGroup = "group ";
  constexpr std::string_view kNumber = "number ";
  for (size_t at = text.find(kGroup); at != std::string_view::npos; at = text.find(kGroup, at)) {
    at += kGroup.size();
    if (text.substr(at).starts_with(kNumber)) at += kNumber.size();
    if (at < text.size() && absl::ascii_isdigit(text[at])) return true;
  }
  return false;
}

std::string CauseOfFailure(std::string_view text) {
  if (text.find("cannot read rows") != std::string_view::npos)
    return "a node cannot read some rows from its disk";
  if (NamesAGroup(text)) return "a part of the cluster is not available";
  return absl::StrReplaceAll(std::string(text), {{"transact-gets", "reading transactions"}});
}

// The core describes its last try as "ADDRESS: CODE: cause", or in other ways if no node answered.
std::string CauseOfLastTry(std::string_view text) {
  while (!text.empty()) {
    api::Code code = api::OK;
    if (api::Code_Parse(std::string(TakePart(text)), &code) && !text.empty()) {
      return CauseOfFailure(text);
    }
  }
  return "a node did not serve the request";
}

}  // namespace

std::string MistakeForSdk(std::string_view message) {
  std::string_view rest = message;
  std::string_view part = TakePart(rest);
  std::string place;  // In DynamoDB's words.
  const bool placed = BeginsWithOneOf(part, {"Validation failed in TransactStatements[",
                                             "ExpressionAttributeValues contains invalid value"});
  if (!rest.empty() && (placed || part.starts_with("items["))) {
    if (placed) place = std::string(part).append(kSeparator);
    message = rest;
    part = TakePart(rest);
  }
  const bool at_field = !rest.empty() && IsNativeField(part);
  return place + (at_field ? CauseOfMistake(rest, kInvalidValues) : CauseOfMistake(message, ""));
}

std::string FailureForSdk(std::string_view message) {
  constexpr std::string_view kLast = "; last: ";
  const size_t at = message.find(kLast);
  if (at == std::string_view::npos) return CauseOfFailure(message);
  return CauseOfFailure(message.substr(0, at))
      .append(kSeparator)
      .append(CauseOfLastTry(message.substr(at + kLast.size())));
}

}  // namespace fastpath::node::gateway
