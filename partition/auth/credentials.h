// The credentials that a client holds, and the arithmetic that clients and nodes share.
//
//   line   := id " " secret [" " token]
//   token  := "fp1." base64url(api.Temporary)
//   secret of temporary credentials := base64url(HMAC(key's secret, "fastpath temporary\n" token))
//   proof  := HMAC(secret, "fastpath sign-in\n" challenge exporter)
//
// Never-change. HMAC is HMAC-SHA256. No message contains a secret. Pure and thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "partition/api.pb.h"

namespace fastpath::auth {

inline constexpr size_t kChallengeBytes = 32;
inline constexpr size_t kSecretBytes = 30;  // Random bytes in a new secret.
inline constexpr size_t kTokenLimitBytes = 4096;
// Gateways sign in with this key, to act for their callers. No user knows its secret.
inline constexpr char kNodeKey[] = "fastpath.nodes";

struct Credentials {
  std::string id;
  std::string secret;
  std::string token;  // Empty unless they are temporary.

  bool operator==(const Credentials&) const = default;
};

absl::Status CheckId(std::string_view id);
absl::Status CheckSecret(std::string_view secret);
std::string SecretFrom(std::string_view random_bytes);

// Reads the first line that is neither empty nor a comment (#).
absl::StatusOr<Credentials> ParseCredentials(std::string_view text);
std::string LineOf(const Credentials& credentials);

// Needs no cluster. The secret depends on the token, so its holder cannot change the token.
absl::StatusOr<Credentials> MakeTemporary(const Credentials& key, const api::Temporary& limits);
bool IsOurToken(std::string_view token);
std::optional<api::Temporary> ParseToken(std::string_view token);
std::string TemporarySecret(std::string_view secret, std::string_view token);

// `exporter`: of the TLS connection; empty without TLS.
std::string Proof(std::string_view secret, std::string_view challenge, std::string_view exporter);
// Takes the same time wherever they differ.
bool SameSecret(std::string_view a, std::string_view b);

}  // namespace fastpath::auth
