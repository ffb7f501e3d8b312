#include "client/hybrid/mapping/secrets.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/values.h"

namespace fastpath::hybrid {
namespace {

// "apiKey2" and "API_KEY" both give "_api_key_".
std::string WordsOfName(const std::string& name) {
  std::string words = "_";
  for (size_t i = 0; i < name.size(); ++i) {
    const bool letter = absl::ascii_isalpha(name[i]);
    const bool hump = i > 0 && absl::ascii_isupper(name[i]) && absl::ascii_islower(name[i - 1]);
    if ((hump || !letter) && words.back() != '_') words += '_';
    if (letter) words += absl::ascii_tolower(name[i]);
  }
  return words.back() == '_' ? words : words + "_";
}

}  // namespace

bool IsNamedLikeSecret(const std::string& name) {
  const std::string words = WordsOfName(name);
  for (const char* const part : {"password", "passwd", "passphrase"}) {
    if (absl::StrContains(words, part)) return true;
  }
  for (const char* const word :
       {"pass", "pwd", "secret", "token", "hash", "hashes", "hashed", "salt", "credential", "otp",
        "totp", "apikey", "api_key", "access_key", "private_key"}) {
    if (absl::StrContains(words, absl::StrCat("_", word, "_")) ||
        absl::StrContains(words, absl::StrCat("_", word, "s_")))
      return true;
  }
  return false;
}

// Flags, times and numbers hold no secret, whatever their name: password_changed_at, token_count.
bool LooksSecret(const Column& column, const TypeTable& types) {
  if (column.type == oid::kBool || !IsNamedLikeSecret(column.name)) return false;
  const absl::StatusOr<ValueReader> reader =
      ValueReader::Of(types, column.type, column.modifier, Form::kNatural);
  return !(reader.ok() && reader->KeyType() == model::Type::kNumber) &&
         !ValueReader::Of(types, column.type, column.modifier, Form::kEpoch).ok();
}

// By default a query gets the columns that it names.
bool IsLeftAsSecret(const Mapping& mapping, const Column& column, const TypeTable& types) {
  const auto in_key = [&](const KeyRule& rule) {
    return std::ranges::count(rule.columns.columns(), column.name) > 0;
  };
  const bool named = std::ranges::any_of(mapping.key, in_key) ||
                     std::ranges::count(mapping.as, column.name, &AttributeRule::column) > 0 ||
                     (mapping.ttl && mapping.ttl->attribute == column.name) ||
                     (mapping.query && !mapping.leave_secrets.has_value() &&
                      !mapping.query->MayComeFromStar(column.name));
  return mapping.leave_secrets.value_or(true) && !named && LooksSecret(column, types);
}

}  // namespace fastpath::hybrid
