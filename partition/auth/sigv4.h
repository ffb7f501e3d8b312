// The arithmetic of AWS Signature Version 4: canonical request, string to sign, signing
// key, times. Follows "Create a signed AWS API request" (IAM User Guide). The gateway
// checks signatures with it, and backups sign their requests to S3.
//
// Pure. Threads: any.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace fastpath::auth {

inline constexpr char kAlgorithm[] = "AWS4-HMAC-SHA256";
inline constexpr char kScopeEnd[] = "aws4_request";

using Digest = std::array<unsigned char, 32>;

Digest Sha256(std::string_view bytes);
std::string Hex(const Digest& digest);  // In lower case.

// A key for HMAC-SHA256 (RFC 2104), ready to be used often.
class HmacKey {
 public:
  explicit HmacKey(std::string_view secret);
  ~HmacKey();
  HmacKey(HmacKey&&) noexcept;
  HmacKey& operator=(HmacKey&&) noexcept;

  Digest Sign(std::string_view bytes) const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

// Encodes every byte but letters, digits and "-._~".
std::string UriEncoded(std::string_view text);
std::string UriDecoded(std::string_view text);  // A percent sign that begins no code stays.

using Parameters = std::vector<std::pair<std::string, std::string>>;
// The decoded parameters of a target's query, in order; one without "=" has an empty value.
Parameters ParseQuery(std::string_view target);

// It refers to the caller's strings.
struct SignedRequest {
  std::string_view method;
  std::string_view target;    // As sent: path and query, not decoded.
  const Parameters& headers;  // Names in lower case.
  // S3 signs the path as it is sent. Other services normalise it and encode it once more.
  bool of_s3 = false;
};

// `headers` are the signed ones' names, sorted, in lower case. X-Amz-Signature is left out
// of the query: it cannot sign itself.
std::string CanonicalRequest(const SignedRequest& request, const Parameters& query,
                             const std::vector<std::string_view>& headers,
                             std::string_view body_hash);

struct CredentialScope {
  std::string_view date;  // "20150830"
  std::string_view region;
  std::string_view service;
};

// `time` as "20150830T123600Z", `request_hash` in hexadecimal.
std::string StringToSign(std::string_view time, const CredentialScope& scope,
                         std::string_view request_hash);

// Of a secret access key.
HmacKey SigningKey(std::string_view secret, const CredentialScope& scope);

// Seconds since the Unix epoch, of "20150830T123600Z", or of a Date header's
// "Sun, 30 Aug 2015 12:36:00 GMT".
std::optional<int64_t> ParseBasicTime(std::string_view text);
std::optional<int64_t> ParseHttpDate(std::string_view text);
std::string BasicTime(int64_t seconds);
std::string HttpDate(int64_t seconds);

}  // namespace fastpath::auth
