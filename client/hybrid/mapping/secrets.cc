#include "client/hybrid/mapping/secrets.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/hybrid/postgres/values.h"

namespace fastpath::hybrid {
namespace {

constexpr const char* kEndsOfCodes[] = {
    "cardnumber",       "cardnum",   "cardno",        "ccnumber",          "ccnum",
    "securitycode",     "authcode",  "codeverifier",  "authorizationcode", "logincode",
    "verificationcode", "resetcode", "backupcode",    "backupcodes",       "mfacode",
    "recoverycode",     "passcode",  "activationcode"};
constexpr const char* kWordsOfCodes[] = {"_cvv_", "_cvc_"};

// "apiKey2" and "API_KEY" both give "_api_key_". With `acronyms`, so does "APIKey".
std::string WordsOfName(const std::string& name, bool acronyms) {
  std::string words = "_";
  for (size_t i = 0; i < name.size(); ++i) {
    const bool letter = absl::ascii_isalpha(name[i]);
    const bool hump = i > 0 && absl::ascii_isupper(name[i]) &&
                      (absl::ascii_islower(name[i - 1]) ||
                       (acronyms && i + 1 < name.size() && absl::ascii_islower(name[i + 1])));
    if ((hump || !letter) && words.back() != '_') words += '_';
    if (letter) words += absl::ascii_tolower(name[i]);
  }
  return words.back() == '_' ? words : words + "_";
}

bool HasWordOfSecret(const std::string& words) {
  for (const char* const part : {"password", "passwd", "passphrase"}) {
    if (absl::StrContains(words, part)) return true;
  }
  // Those without a leading "_" may also end a word, since PostgreSQL folds accessToken.
  for (const char* const word :
       {"_pass",      "_pwd",         "secret",        "token",         "_hash",
        "_hashes",    "_hashed",      "_salt",         "credential",    "_otp",
        "_totp",      "apikey",       "_api_key",      "accesskey",     "_access_key",
        "privatekey", "_private_key", "secretkey",     "encryptionkey", "_encryption_key",
        "signingkey", "_signing_key", "_recovery_code"}) {
    if (absl::StrContains(words, absl::StrCat(word, "_")) ||
        absl::StrContains(words, absl::StrCat(word, "s_")))
      return true;
  }
  return false;
}

}  // namespace

// "OTPCode" has two words, but "OTPs" has one.
bool IsNamedLikeSecret(const std::string& name) {
  return HasWordOfSecret(WordsOfName(name, /*acronyms=*/true)) ||
         HasWordOfSecret(WordsOfName(name, /*acronyms=*/false));
}

// Flags, times and numbers hold no secret, whatever their name: password_changed_at, token_count.
bool LooksSecret(const Column& column, const TypeTable& types) {
  if (column.type == oid::kBool || !IsNamedLikeSecret(column.name)) return false;
  const absl::StatusOr<ValueReader> reader =
      ValueReader::Of(types, column.type, column.modifier, Form::kNatural);
  return !(reader.ok() && reader->KeyType() == model::Type::kNumber) &&
         !ValueReader::Of(types, column.type, column.modifier, Form::kEpoch).ok();
}

// Such numbers and codes may be stored as numbers.
bool NewFileLeavesOut(const Column& column, const TypeTable& types) {
  const std::string words = WordsOfName(column.name, /*acronyms=*/true);
  const std::string joined = absl::StrReplaceAll(words, {{"_", ""}});
  const auto ends_it = [&](const char* name) { return absl::EndsWith(joined, name); };
  const auto is_word = [&](const char* word) { return absl::StrContains(words, word); };
  if (column.type == oid::kBool ||
      ValueReader::Of(types, column.type, column.modifier, Form::kEpoch).ok())
    return false;
  return LooksSecret(column, types) || std::ranges::any_of(kEndsOfCodes, ends_it) ||
         std::ranges::any_of(kWordsOfCodes, is_word);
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

bool EmbedsRowsOf(const Query& query, const std::string& schema, const std::string& table) {
  return std::ranges::any_of(query.tables, [&](const QueryTable& each) {
    const auto is_row = [&](const ColumnName& name) {
      return name == ColumnName{each.alias, "*"} || name == ColumnName{"", each.alias};
    };
    return each.schema == schema && each.name == table &&
           std::ranges::any_of(query.outputs, [&](const Expression& output) {
             return !output.all && std::ranges::any_of(output.columns, is_row);
           });
  });
}

}  // namespace fastpath::hybrid
