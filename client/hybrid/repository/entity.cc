#include "client/hybrid/repository/entity.h"

#include <algorithm>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

// A token as text. Never-change: processes of different releases exchange tokens.
//
//   token := ("w" | "d") "." entity:base64url "." version "." item_version "." position
//            ["." copy]

namespace fastpath::hybrid {
namespace {

constexpr size_t kTokenLimitBytes = 16384;

}  // namespace

std::string Entity::Text(std::string_view attribute) const {
  const client::Value* const value = values.Find(attribute);
  return value != nullptr && value->is(model::Type::kString) ? value->text() : "";
}

int64_t Entity::Integer(std::string_view attribute) const {
  const client::Value* const value = values.Find(attribute);
  int64_t number = 0;
  const bool fits =
      value != nullptr && value->is(model::Type::kNumber) && value->number().ToInt64(number);
  return fits ? number : 0;
}

bool WriteToken::SeenIn(const Entity* state) const {
  if (state == nullptr) return deleted || entity.empty();
  return !deleted && state->version >= version && state->item_version >= item_version;
}

void WriteToken::Add(const WriteToken& later) {
  if (later.entity.empty()) return;
  if (later.entity != entity || later.copy != copy || deleted || later.deleted) *this = later;
  version = std::max(version, later.version);
  item_version = std::max(item_version, later.item_version);
  position = std::max(position, later.position);
}

std::string WriteToken::ToString() const {
  if (entity.empty()) return "";
  return absl::StrCat(deleted ? "d." : "w.", absl::WebSafeBase64Escape(entity), ".", version, ".",
                      item_version, ".", position, copy == 0 ? "" : absl::StrCat(".", copy));
}

Expected<WriteToken> WriteToken::Parse(std::string_view text) {
  WriteToken token;
  if (text.empty()) return token;
  const std::vector<std::string> parts =
      absl::StrSplit(std::string(text.substr(0, kTokenLimitBytes)), '.');
  token.deleted = parts[0] == "d";
  if (parts.size() == 6 && !absl::SimpleAtoi(parts[5], &token.copy)) token.copy = 0;
  const bool read = parts.size() >= 5 && absl::WebSafeBase64Unescape(parts[1], &token.entity) &&
                    absl::SimpleAtoi(parts[2], &token.version) &&
                    absl::SimpleAtoi(parts[3], &token.item_version) &&
                    absl::SimpleAtoi(parts[4], &token.position);
  if (read && token.ToString() == text) return token;
  return Error{ErrorClass::kInvalid, "this is not a token: pass the text that a write returned"};
}

}  // namespace fastpath::hybrid
