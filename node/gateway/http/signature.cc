#include "node/gateway/http/signature.h"

#include <openssl/crypto.h>

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/gateway/http/views.h"
#include "partition/auth/keys.h"
#include "partition/auth/sigv4.h"

namespace fastpath::node::gateway {
namespace {

constexpr int64_t kSkewSeconds = 15 * 60;
constexpr int64_t kMostExpirySeconds = 7 * 24 * 3600;
constexpr size_t kCachedKeys = 1024;  // Past it the cache is emptied.
constexpr size_t kUsualSignedHeaders = 16;

const std::string* FindParameter(const auth::Parameters& query, std::string_view name) {
  for (const auto& [known, value] : query) {
    if (known == name) return &value;
  }
  return nullptr;
}

// The signature fields of a request; views into the request or its query.
struct Claim {
  std::string_view credential;
  std::string_view signed_headers;
  std::string_view signature;
  std::string_view time;                 // As sent.
  int64_t valid_seconds = kSkewSeconds;  // From the time of signing on.
};

using Claimed = std::variant<Claim, Error>;

std::string_view HeaderOr(const HttpRequest& request, std::string_view name,
                          std::string_view otherwise) {
  const std::string* value = FindHeader(request.headers, name);
  return value == nullptr ? otherwise : std::string_view(*value);
}

// Reads Credential=..., SignedHeaders=..., Signature=... as far as they are there.
// Returns the first part that is no pair.
std::string_view ReadPairs(std::string_view text, Claim& claim) {
  for (absl::string_view part : absl::StrSplit(Absl(text), ',')) {
    part = absl::StripAsciiWhitespace(part);
    if (part.empty()) continue;
    const size_t equals = part.find('=');
    if (equals == absl::string_view::npos) return Std(part);
    const std::string_view name = Std(part.substr(0, equals));
    const std::string_view value = Std(part.substr(equals + 1));
    if (name == "Credential") claim.credential = value;
    if (name == "SignedHeaders") claim.signed_headers = value;
    if (name == "Signature") claim.signature = value;
  }
  return {};
}

Claimed ReadHeader(const HttpRequest& request, const std::string& authorization) {
  if (!absl::StartsWith(authorization, "AWS4-")) return MissingAuthenticationToken();
  const size_t blank = std::min(authorization.find(' '), authorization.size());
  const auto algorithm = std::string_view(authorization).substr(0, blank);
  if (algorithm != auth::kAlgorithm) {
    return IncompleteSignature(
        absl::StrCat("Unsupported AWS 'algorithm': '", Absl(algorithm), "'."));
  }
  Claim claim;
  const std::string_view odd = ReadPairs(std::string_view(authorization).substr(blank), claim);
  if (!odd.empty()) {
    return IncompleteSignature(
        absl::StrCat("'", Absl(odd),
                     "' not a valid key=value pair (missing equal-sign) in Authorization "
                     "header: '",
                     authorization, "'."));
  }
  claim.time = HeaderOr(request, "x-amz-date", HeaderOr(request, "date", ""));
  std::string missing;
  for (const auto& [name, value] :
       {std::pair("Credential", claim.credential), std::pair("Signature", claim.signature),
        std::pair("SignedHeaders", claim.signed_headers)}) {
    if (!value.empty()) continue;
    absl::StrAppend(&missing, "Authorization header requires '", name, "' parameter. ");
  }
  if (claim.time.empty()) {
    missing.append(
        "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' "
        "header. ");
  }
  if (missing.empty()) return claim;
  return IncompleteSignature(absl::StrCat(missing, "Authorization=", authorization));
}

Claimed ReadQuery(const auth::Parameters& query, const std::string& algorithm) {
  if (algorithm != auth::kAlgorithm) {
    return IncompleteSignature(absl::StrCat("Unsupported AWS 'algorithm': '", algorithm, "'."));
  }
  Claim claim;
  std::string missing;
  const std::pair<const char*, std::string_view*> parts[] = {
      {"X-Amz-Credential", &claim.credential},
      {"X-Amz-Signature", &claim.signature},
      {"X-Amz-SignedHeaders", &claim.signed_headers},
      {"X-Amz-Date", &claim.time}};
  for (const auto& [name, part] : parts) {
    const std::string* value = FindParameter(query, name);
    if (value != nullptr && !value->empty()) {
      *part = *value;
    } else {
      absl::StrAppend(&missing, "AWS query-string parameters must include '", name, "'. ");
    }
  }
  if (!missing.empty()) {
    return IncompleteSignature(missing + "Re-examine the query-string parameters.");
  }
  const std::string* expires = FindParameter(query, "X-Amz-Expires");
  if (expires == nullptr) return claim;
  if (!absl::SimpleAtoi(*expires, &claim.valid_seconds) || claim.valid_seconds < 1 ||
      claim.valid_seconds > kMostExpirySeconds) {
    return InvalidSignature(
        absl::StrCat("X-Amz-Expires must be from 1 to ", kMostExpirySeconds, " seconds (a week)."));
  }
  return claim;
}

struct SigningTime {
  int64_t seconds = 0;  // Since the Unix epoch.
  std::string basic;    // As it is signed.
};

std::optional<SigningTime> ParseTime(std::string_view text) {
  std::optional<int64_t> seconds = auth::ParseBasicTime(text);
  const bool leap_second = text.ends_with("60Z");
  if (seconds && !leap_second) return SigningTime{*seconds, std::string(text)};
  if (!seconds) seconds = auth::ParseHttpDate(text);
  if (!seconds) return std::nullopt;
  return SigningTime{*seconds, auth::BasicTime(*seconds)};
}

struct Credential {
  std::string_view id, date, region, service, terminator;

  auth::CredentialScope scope() const { return {date, region, service}; }
  Caller caller() const { return {std::string(id), std::string(region)}; }
};

std::optional<Credential> Split(std::string_view text) {
  Credential parts;
  for (std::string_view* part : {&parts.id, &parts.date, &parts.region, &parts.service}) {
    const size_t slash = text.find('/');
    if (slash == std::string_view::npos) return std::nullopt;
    *part = text.substr(0, slash);
    text.remove_prefix(slash + 1);
  }
  if (text.find('/') != std::string_view::npos) return std::nullopt;
  parts.terminator = text;
  return parts;
}

// Sorted, as they are signed, and each once, so that no more is hashed than was sent.
std::vector<std::string_view> SignedHeaders(std::string_view text) {
  std::vector<std::string_view> names;
  names.reserve(kUsualSignedHeaders);
  for (absl::string_view name : absl::StrSplit(Absl(text), ';')) names.push_back(Std(name));
  if (std::ranges::adjacent_find(names, std::greater_equal<>()) == names.end()) return names;
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  return names;
}

std::string WrongScope(const Credential& credential, const std::string& service,
                       std::string_view day, std::string_view time) {
  std::string wrong;
  if (credential.region.empty()) wrong.append("Credential should be scoped to a valid region. ");
  if (credential.service != service) {
    absl::StrAppend(&wrong, "Credential should be scoped to correct service: '", service, "'. ");
  }
  if (credential.terminator != auth::kScopeEnd) {
    absl::StrAppend(&wrong, "Credential should be scoped with a valid terminator: '",
                    auth::kScopeEnd, "', not '", Absl(credential.terminator), "'. ");
  }
  if (credential.date != day) {
    absl::StrAppend(&wrong,
                    "Date in Credential scope does not match YYYYMMDD from ISO-8601 "
                    "version of date from HTTP: '",
                    Absl(credential.date), "' != '", Absl(day));
    absl::StrAppend(&wrong, "', from '", Absl(time), "'. ");
  }
  if (!wrong.empty()) wrong.pop_back();
  return wrong;
}

// Empty if `time` is within what the clock allows.
std::string WrongTime(int64_t time, int64_t now, int64_t valid_seconds) {
  if (time + valid_seconds < now) {
    return absl::StrCat("Signature expired: ", auth::BasicTime(time), " is now earlier than ",
                        auth::BasicTime(now - valid_seconds), " (", auth::BasicTime(now), " - ",
                        valid_seconds / 60, " min.)");
  }
  if (time > now + kSkewSeconds) {
    return absl::StrCat("Signature not yet current: ", auth::BasicTime(time),
                        " is still later than ", auth::BasicTime(now + kSkewSeconds), " (",
                        auth::BasicTime(now), " + ", kSkewSeconds / 60, " min.)");
  }
  return "";
}

std::string WrongHeaders(const HttpRequest& request, const std::vector<std::string_view>& names) {
  const auto is_signed = [&](std::string_view name) {
    return std::binary_search(names.begin(), names.end(), name);
  };
  if (!is_signed("host")) {
    return "'Host' or ':authority' must be a 'SignedHeader' in the AWS Authorization.";
  }
  for (const auto& [name, value] : request.headers) {
    if (absl::StartsWith(name, "x-amz-") && !is_signed(name)) {
      return absl::StrCat("'", name, "' must be a 'SignedHeader' in the AWS Authorization.");
    }
  }
  return "";
}

// Some tools send the token of another login. It must be signed like any header and has no effect.
std::string_view SessionTokenOf(const HttpRequest& request, const auth::Parameters& query) {
  const std::string* token = FindHeader(request.headers, "x-amz-security-token");
  if (token == nullptr) token = FindParameter(query, "X-Amz-Security-Token");
  return token != nullptr && auth::IsOurToken(*token) ? std::string_view(*token)
                                                      : std::string_view();
}

Caller WithAllRights(Caller caller) {
  caller.permit = auth::Permit::All();
  caller.forwarded.set_all_rights(true);
  return caller;
}

}  // namespace

struct SignatureVerifier::Impl {
  // The caller that a request names, without proof.
  Caller Believe(const HttpRequest& request);
  std::variant<Caller, Error> Check(const HttpRequest& request, const auth::Parameters& query,
                                    const Claim& claim, int64_t now_us);
  std::variant<Caller, Error> Identify(const Claim& claim, const Credential& credential,
                                       std::string_view token, const std::string& to_sign,
                                       int64_t now_us);
  bool Matches(const Claim& claim, const Credential& credential, const std::string& to_sign,
               const std::string& secret);

  std::optional<AccessKeys> keys;
  std::shared_ptr<const auth::Keys> cluster_keys = std::make_shared<const auth::Keys>();
  std::string service;
  absl::flat_hash_map<std::string, auth::HmacKey> signing_keys;  // By secret and credential.
};

SignatureVerifier::SignatureVerifier(std::optional<AccessKeys> keys, std::string service)
    : impl_(std::make_unique<Impl>()) {
  impl_->keys = std::move(keys);
  impl_->service = std::move(service);
}
SignatureVerifier::~SignatureVerifier() = default;

void SignatureVerifier::UseClusterKeys(std::shared_ptr<const auth::Keys> keys) {
  impl_->cluster_keys = std::move(keys);
}

std::variant<Caller, Error> SignatureVerifier::Verify(const HttpRequest& request, int64_t now) {
  if (!impl_->keys && !impl_->cluster_keys->required())
    return WithAllRights(impl_->Believe(request));
  const auth::Parameters query = auth::ParseQuery(request.target);
  const std::string* algorithm = FindParameter(query, "X-Amz-Algorithm");
  const std::string* authorization = FindHeader(request.headers, "authorization");
  if (authorization == nullptr && algorithm == nullptr) return MissingAuthenticationToken();
  if (authorization != nullptr && algorithm != nullptr) {
    return InvalidSignature(
        "Found both 'X-Amz-Algorithm' as a query-string param and 'Authorization' as HTTP header.");
  }
  const Claimed claimed =
      authorization != nullptr ? ReadHeader(request, *authorization) : ReadQuery(query, *algorithm);
  if (const Error* error = std::get_if<Error>(&claimed)) return *error;
  return impl_->Check(request, query, std::get<Claim>(claimed), now);
}

Caller SignatureVerifier::Impl::Believe(const HttpRequest& request) {
  Claim claim;
  const auth::Parameters query = auth::ParseQuery(request.target);
  if (const std::string* authorization = FindHeader(request.headers, "authorization")) {
    const size_t blank = std::min(authorization->find(' '), authorization->size());
    ReadPairs(std::string_view(*authorization).substr(blank), claim);
  } else if (const std::string* credential = FindParameter(query, "X-Amz-Credential")) {
    claim.credential = *credential;
  }
  const auto credential = Split(claim.credential);
  if (!credential) return {};
  Caller caller = credential->caller();
  if (!auth::CheckId(caller.access_key).ok()) return caller;
  api::Caller& claimed = *caller.forwarded.mutable_claimed();
  claimed.set_key(caller.access_key);
  if (auto temporary = auth::ParseToken(SessionTokenOf(request, query))) {
    *claimed.mutable_temporary() = *std::move(temporary);
  }
  return caller;
}

std::variant<Caller, Error> SignatureVerifier::Impl::Check(const HttpRequest& request,
                                                           const auth::Parameters& query,
                                                           const Claim& claim, int64_t now_us) {
  const auto credential = Split(claim.credential);
  if (!credential) {
    return IncompleteSignature(
        absl::StrCat("Credential must have exactly 5 slash-delimited elements, e.g. "
                     "keyid/date/region/service/term, got '",
                     Absl(claim.credential), "'"));
  }
  const auto time = ParseTime(claim.time);
  if (!time) {
    return IncompleteSignature(absl::StrCat("Date must be in ISO-8601 'basic format'. Got '",
                                            Absl(claim.time),
                                            "'. See http://en.wikipedia.org/wiki/ISO_8601"));
  }
  const std::string& basic = time->basic;
  const std::string_view day = std::string_view(basic).substr(0, 8);
  if (auto wrong = WrongScope(*credential, service, day, basic); !wrong.empty()) {
    return InvalidSignature(wrong);
  }
  if (auto wrong = WrongTime(time->seconds, now_us / 1'000'000, claim.valid_seconds);
      !wrong.empty()) {
    return InvalidSignature(wrong);
  }
  const std::vector<std::string_view> names = SignedHeaders(claim.signed_headers);
  if (auto wrong = WrongHeaders(request, names); !wrong.empty()) return InvalidSignature(wrong);
  const std::string body_hash = auth::Hex(auth::Sha256(request.body));
  // UNSIGNED-PAYLOAD is S3's; here every body is signed.
  if (HeaderOr(request, "x-amz-content-sha256", body_hash) != body_hash) {
    return InvalidSignature(
        "The provided 'x-amz-content-sha256' header does not match what was computed.");
  }
  const std::string request_hash = auth::Hex(auth::Sha256(auth::CanonicalRequest(
      {request.method, request.target, request.headers}, query, names, body_hash)));
  return Identify(claim, *credential, SessionTokenOf(request, query),
                  auth::StringToSign(basic, credential->scope(), request_hash), now_us);
}

// All errors before this step depend on the request alone. For the cluster's keys this step has one
// error, so a sender cannot tell an unknown id from a wrong, expired or revoked secret.
std::variant<Caller, Error> SignatureVerifier::Impl::Identify(const Claim& claim,
                                                              const Credential& credential,
                                                              std::string_view token,
                                                              const std::string& to_sign,
                                                              int64_t now_us) {
  const auto matches = [&](const std::string& secret) {
    return Matches(claim, credential, to_sign, secret);
  };
  Caller caller = credential.caller();
  const std::string& id = caller.access_key;
  if (cluster_keys->required() || cluster_keys->Has(id) || !keys || !keys->contains(id)) {
    auto proven = cluster_keys->Prove(id, token, static_cast<uint64_t>(now_us), matches);
    if (!proven) return UnrecognizedClient();
    caller.permit = std::move(proven->permit);
    caller.forwarded = std::move(proven->caller);
    return caller;
  }
  caller.forwarded.set_key(id);
  if (matches(keys->at(id))) return WithAllRights(std::move(caller));
  return InvalidSignature(
      "The request signature we calculated does not match the signature you provided. Check your "
      "AWS Secret Access Key and signing method. Consult the service documentation for details.");
}

bool SignatureVerifier::Impl::Matches(const Claim& claim, const Credential& credential,
                                      const std::string& to_sign, const std::string& secret) {
  const auto proves = [&](const auth::HmacKey& key) {
    const std::string signature = auth::Hex(key.Sign(to_sign));
    return claim.signature.size() == signature.size() &&
           CRYPTO_memcmp(claim.signature.data(), signature.data(), signature.size()) == 0;
  };
  std::string name = absl::StrCat(secret, " ", Absl(claim.credential));
  if (const auto cached = signing_keys.find(name); cached != signing_keys.end()) {
    return proves(cached->second);
  }
  auth::HmacKey key = auth::SigningKey(secret, credential.scope());
  if (!proves(key)) return false;
  // Only keys that proved a signature are cached, so strangers cannot push them out.
  if (signing_keys.size() >= kCachedKeys) signing_keys.clear();
  signing_keys.emplace(std::move(name), std::move(key));
  return true;
}

}  // namespace fastpath::node::gateway
