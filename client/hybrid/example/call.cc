#include "client/hybrid/example/call.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/json.h"
#include "partition/model/encoded.h"

namespace fastpath::example {
namespace {

// As in schema.sql. A draft reaches PostgreSQL after it was acknowledged, so the service has to
// refuse what PostgreSQL would refuse.
constexpr size_t kTextLimitBytes = 64000;
constexpr int kTitleLimitCharacters = 100;

bool ReadText(const client::Value* value, std::string& text) {
  if (value == nullptr || !value->is(model::Type::kString)) return false;
  text = value->text();
  return text.size() <= kTextLimitBytes && model::IsUtf8(text) &&
         text.find('\0') == std::string::npos;
}

Reply NoText(const char* name) {
  return Refusal(400, absl::StrCat("The body needs \"", name, "\": a UTF-8 text of at most ",
                                   kTextLimitBytes, " bytes, none of them zero."));
}

bool FitsTitle(const std::string& text) {
  const auto begins_character = [](char byte) { return (byte & 0xc0) != 0x80; };
  return !absl::StripAsciiWhitespace(text).empty() &&
         std::count_if(text.begin(), text.end(), begins_character) <= kTitleLimitCharacters;
}

// A store's own message names hosts and roles. It goes to the log, and not to the user.
Reply Logged(const hybrid::Error& error, int status, const char* message) {
  std::fprintf(stderr, "refused status=%d reason=\"%s\"\n", status,
               absl::Utf8SafeCEscape(error.message).c_str());
  return Refusal(status, message);
}

bool ReadVersion(const client::Value* value, uint64_t& version) {
  return value != nullptr && value->is(model::Type::kNumber) &&
         absl::SimpleAtoi(value->number().ToString(), &version) && version <= INT64_MAX;
}

}  // namespace

client::Value ProposalOf(const hybrid::Entity& entity) {
  client::Item values = entity.values;
  values.Set("draft_tag", client::Value::String(entity.draft_tag));
  return client::Value::Map(std::move(values));
}

Reply Refusal(int status, const std::string& message) {
  return {.body = client::MakeItem({{"error", message}}),
          .status = status,
          .retry_after_s = status == 503 ? 1 : 0};
}

Reply Refusal(const hybrid::Error& error) {
  using hybrid::ErrorClass;
  if (error.kind == ErrorClass::kInvalid) return Logged(error, 400, "The values were refused.");
  if (error.kind == ErrorClass::kNotFound) return Refusal(404, "There is no such proposal.");
  if (error.kind == ErrorClass::kInternal) return Logged(error, 500, "The service has failed.");
  if (error.kind == ErrorClass::kConflict) {
    Reply reply = Refusal(409, "The proposal was changed meanwhile. Check it, and try again.");
    if (error.current) reply.body.Set("proposal", ProposalOf(*error.current));
    reply.body.Set("token", client::Value::String(error.token));
    return reply;
  }
  Reply reply = Logged(error, 503, "A store is not available. Try again in a moment.");
  reply.unknown = error.kind == ErrorClass::kUnknown;
  return reply;
}

std::optional<Reply> ReadBody(const std::string& json, Needs needs, Call& call) {
  const client::Result<client::Item> body = client::FromJson(json.empty() ? "{}" : json);
  if (!body.ok()) return Refusal(400, "The body is not a JSON object in UTF-8.");
  if (needs.title && !ReadText(body->Find("title"), call.title)) return NoText("title");
  if (needs.title && !FitsTitle(call.title)) {
    return Refusal(400, absl::StrCat("A title has 1 to ", kTitleLimitCharacters,
                                     " characters, and not only blanks."));
  }
  if (needs.draft && !ReadText(body->Find("draft"), call.draft)) return NoText("draft");
  if (needs.draft_tag &&
      (!ReadText(body->Find("draft_tag"), call.draft_tag) || call.draft_tag.empty())) {
    return Refusal(400, "The body needs \"draft_tag\": the tag that you last saw, or \"any\".");
  }
  if (needs.version && !ReadVersion(body->Find("version"), call.version)) {
    return Refusal(400, "The body needs \"version\": the proposal's version as you last saw it.");
  }
  return std::nullopt;
}

}  // namespace fastpath::example
