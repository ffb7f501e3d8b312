#include "partition/auth/credentials.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "partition/auth/permit.h"
#include "partition/model/check.h"

namespace fastpath::auth {
namespace {

constexpr size_t kIdLimitBytes = 128;  // The same limit as in AWS.
constexpr size_t kSecretLimitBytes = 256;
constexpr size_t kHolderLimitBytes = 64;
constexpr std::string_view kTokenPrefix = "fp1.";

std::string Hmac(std::string_view secret, const std::string& message) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  FASTPATH_MODEL_CHECK(HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
                            reinterpret_cast<const unsigned char*>(message.data()), message.size(),
                            reinterpret_cast<unsigned char*>(digest.data()), nullptr) != nullptr);
  return digest;
}

bool IsVisible(std::string_view text) {
  return std::all_of(text.begin(), text.end(), absl::ascii_isgraph);
}

absl::Status CheckTemporary(const api::Temporary& limits) {
  if (limits.expires() == 0) return absl::InvalidArgumentError("temporary credentials need an end");
  // An administrator could make a key that outlives them.
  if (limits.rights().cluster() == api::Rights::ADMIN) {
    return absl::InvalidArgumentError("temporary credentials cannot have \"cluster admin\"");
  }
  if (limits.holder().size() > kHolderLimitBytes || !IsVisible(limits.holder())) {
    return absl::InvalidArgumentError("a holder's name has up to 64 visible ASCII characters");
  }
  return CheckRights(limits.rights());
}

}  // namespace

absl::Status CheckId(std::string_view id) {
  const auto word = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_'; };
  if (!id.empty() && id.size() <= kIdLimitBytes && std::all_of(id.begin(), id.end(), word)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("an access key's id must have 1 to 128 letters, digits and _");
}

absl::Status CheckSecret(std::string_view secret) {
  if (!secret.empty() && secret.size() <= kSecretLimitBytes && IsVisible(secret)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("an access key's secret must have 1 to 256 visible characters");
}

std::string SecretFrom(std::string_view random_bytes) {
  return absl::WebSafeBase64Escape(std::string(random_bytes));
}

absl::StatusOr<Credentials> ParseCredentials(std::string_view text) {
  for (const absl::string_view line :
       absl::StrSplit(absl::string_view(text.data(), text.size()), '\n')) {
    std::vector<std::string> words =
        absl::StrSplit(line, absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
    if (words.empty() || words[0].starts_with('#')) continue;
    if (words.size() != 2 && words.size() != 3) break;
    words.resize(3);
    absl::Status valid = words[0] == kNodeKey ? absl::OkStatus() : CheckId(words[0]);
    valid.Update(CheckSecret(words[1]));
    if (!valid.ok()) return valid;
    if (!words[2].empty() && !ParseToken(words[2])) {
      return absl::InvalidArgumentError("the third word is not a token of temporary credentials");
    }
    return Credentials{words[0], words[1], words[2]};
  }
  return absl::InvalidArgumentError("an access key is a line \"ID SECRET\" or \"ID SECRET TOKEN\"");
}

std::string LineOf(const Credentials& credentials) {
  return absl::StrCat(credentials.id, " ", credentials.secret, credentials.token.empty() ? "" : " ",
                      credentials.token);
}

absl::StatusOr<Credentials> MakeTemporary(const Credentials& key, const api::Temporary& limits) {
  if (!key.token.empty()) {
    return absl::InvalidArgumentError("temporary credentials cannot make further ones");
  }
  if (absl::Status valid = CheckTemporary(limits); !valid.ok()) return valid;
  const std::string token =
      std::string(kTokenPrefix) + absl::WebSafeBase64Escape(limits.SerializeAsString());
  return Credentials{key.id, TemporarySecret(key.secret, token), token};
}

bool IsOurToken(std::string_view token) { return token.starts_with(kTokenPrefix); }

std::optional<api::Temporary> ParseToken(std::string_view token) {
  if (!IsOurToken(token) || token.size() > kTokenLimitBytes) return std::nullopt;
  std::string bytes;
  api::Temporary limits;
  if (!absl::WebSafeBase64Unescape(std::string(token.substr(kTokenPrefix.size())), &bytes) ||
      !limits.ParseFromString(bytes)) {
    return std::nullopt;
  }
  // An unknown field may be a limit that this program would not enforce.
  const size_t whole_bytes = limits.ByteSizeLong();
  limits.DiscardUnknownFields();
  if (limits.ByteSizeLong() != whole_bytes || !CheckTemporary(limits).ok()) return std::nullopt;
  return limits;
}

std::string TemporarySecret(std::string_view secret, std::string_view token) {
  return SecretFrom(Hmac(secret, std::string("fastpath temporary\n").append(token)));
}

std::string Proof(std::string_view secret, std::string_view challenge, std::string_view exporter) {
  return Hmac(secret, std::string("fastpath sign-in\n").append(challenge).append(exporter));
}

bool SameSecret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace fastpath::auth
