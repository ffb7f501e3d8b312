#include "node/gateway/http/error.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/gateway/http/messages.h"
#include "partition/model/json.h"

namespace fastpath::node::gateway {
namespace {

constexpr char kCoral[] = "com.amazon.coral.service#";
constexpr char kValidate[] = "com.amazon.coral.validate#";
constexpr char kService[] = "com.amazonaws.dynamodb.v20120810#";

// The servers' messages for these exceptions name groups, positions and claims.
constexpr std::pair<std::string_view, std::string_view> kFixedMessages[] = {
    {"TransactionInProgressException",
     "The transaction with the given request token is already in progress"},
    {"TrimmedDataAccessException",
     "The operation attempted to read past the oldest stream record in a shard"}};

// A message may repeat megabytes of the request. Its reason is at its start or at its end.
std::string WithoutMiddle(std::string_view message) {
  constexpr size_t kEndBytes = 8u << 10;
  if (message.size() <= 2 * kEndBytes) return std::string(message);
  const auto character_at = [&](size_t at) {
    while (at > 0 && (message[at] & 0xc0) == 0x80) --at;
    return at;
  };
  return std::string(message.substr(0, character_at(kEndBytes)))
      .append("...")
      .append(message.substr(character_at(message.size() - kEndBytes)));
}

Error Make(const char* space, std::string_view name, std::string_view message, int status = 400) {
  return {status, std::string(space).append(name), WithoutMiddle(message), ""};
}

}  // namespace

Error SerializationError(std::string_view message) {
  return Make(kCoral, "SerializationException", message);
}
Error ValidationError(std::string_view message) {
  return Make(kValidate, "ValidationException", MistakeForSdk(message));
}
Error UnknownOperation() { return Make(kCoral, "UnknownOperationException", ""); }
Error MissingAuthenticationToken() {
  return Make(kCoral, "MissingAuthenticationTokenException",
              "Request must contain either a valid (registered) AWS access key ID or X.509 "
              "certificate.");
}
Error IncompleteSignature(std::string_view message) {
  return Make(kCoral, "IncompleteSignatureException", message);
}
Error InvalidSignature(std::string_view message) {
  return Make(kCoral, "InvalidSignatureException", message);
}
Error UnrecognizedClient() {
  return Make(kCoral, "UnrecognizedClientException",
              "The security token included in the request is invalid.");
}
Error AccessDenied(std::string_view message) {
  return Make(kCoral, "AccessDeniedException", message);
}
Error InternalError(std::string_view message) {
  return Make(kService, "InternalServerError", FailureForSdk(message), 500);
}
Error ServiceError(std::string_view name, std::string_view message) {
  if (name == "ThrottlingException") return Make(kService, name, FailureForSdk(message));
  for (const auto& [exception, words] : kFixedMessages) {
    if (name == exception) return Make(kService, name, words);
  }
  return Make(kService, name, message);
}

HttpResponse Render(const Error& error) {
  model::JsonWriter json;
  json.BeginObject().Name("__type").String(error.type);
  // The exceptions whose message the service spells with a capital letter.
  const bool capital = error.type.ends_with("#TransactionCanceledException") ||
                       error.type.ends_with("#TransactionInProgressException") ||
                       error.type.ends_with("#IdempotentParameterMismatchException") ||
                       error.type.ends_with("#SerializationException");
  if (!error.message.empty()) json.Name(capital ? "Message" : "message").String(error.message);
  json.EndObject();
  std::string body = json.Take();
  if (!error.members.empty()) {
    body.pop_back();
    body.append(",").append(error.members).append("}");
  }
  return {.status = error.status,
          .body = std::move(body),
          .exception = error.type.substr(error.type.find('#') + 1),
          .not_fresh = error.not_fresh};
}

}  // namespace fastpath::node::gateway
