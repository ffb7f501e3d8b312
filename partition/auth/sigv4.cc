#include "partition/auth/sigv4.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <algorithm>
#include <chrono>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "partition/model/check.h"

namespace fastpath::auth {
namespace {

constexpr std::string_view kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                        "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
constexpr std::string_view kDays[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};

// OpenSSL 3 prefers its EVP functions, but they allocate and wipe a context for every hash. For a
// request's short texts that takes twice as long as the hashing.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
class Sha256State {
 public:
  Sha256State() { FASTPATH_MODEL_CHECK(SHA256_Init(&context_) == 1); }
  Sha256State& Add(std::string_view bytes) {
    FASTPATH_MODEL_CHECK(SHA256_Update(&context_, bytes.data(), bytes.size()) == 1);
    return *this;
  }
  Digest Finish() {
    Digest digest;
    FASTPATH_MODEL_CHECK(SHA256_Final(digest.data(), &context_) == 1);
    return digest;
  }

 private:
  SHA256_CTX context_{};
};
#pragma GCC diagnostic pop

std::string_view BytesOfDigest(const Digest& digest) {
  return {reinterpret_cast<const char*>(digest.data()), digest.size()};
}

absl::string_view Absl(std::string_view text) { return {text.data(), text.size()}; }

bool Unreserved(char c) {
  return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '.' || c == '_' ||
         c == '~';
}

void AppendEncoded(std::string_view text, std::string& out) {
  constexpr char kHex[] = "0123456789ABCDEF";
  for (const char c : text) {
    if (Unreserved(c)) {
      out.push_back(c);
      continue;
    }
    const auto byte = static_cast<unsigned char>(c);
    out.append({'%', kHex[byte >> 4], kHex[byte & 15]});
  }
}

int HexDigit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

// Without empty, "." and ".." segments, each segment encoded.
void AppendCanonicalPath(std::string_view path, std::string& out) {
  if (path == "/") {
    out.push_back('/');
    return;
  }
  std::vector<absl::string_view> kept;
  for (absl::string_view segment : absl::StrSplit(Absl(path), '/')) {
    if (segment.empty() || segment == ".") continue;
    if (segment != "..") {
      kept.push_back(segment);
    } else if (!kept.empty()) {
      kept.pop_back();
    }
  }
  for (absl::string_view segment : kept) {
    out.push_back('/');
    AppendEncoded({segment.data(), segment.size()}, out);
  }
  if (kept.empty() || path.ends_with('/')) out.push_back('/');
}

void AppendCanonicalQuery(const Parameters& query, std::string& out) {
  Parameters encoded;
  for (const auto& [name, value] : query) {
    if (name == "X-Amz-Signature") continue;
    auto& parameter = encoded.emplace_back();
    AppendEncoded(name, parameter.first);
    AppendEncoded(value, parameter.second);
  }
  std::sort(encoded.begin(), encoded.end());
  for (size_t i = 0; i < encoded.size(); ++i) {
    if (i > 0) out.push_back('&');
    out.append(encoded[i].first).append("=").append(encoded[i].second);
  }
}

// Removes blanks at both ends, and replaces others by a single one.
void AppendFolded(std::string_view value, std::string& out) {
  if (value.find(' ') == std::string_view::npos && value.find('\t') == std::string_view::npos) {
    out.append(value);
    return;
  }
  bool blank = false;
  const size_t begin = out.size();
  for (const char c : value) {
    if (c == ' ' || c == '\t') {
      blank = out.size() > begin;
      continue;
    }
    if (blank) out.push_back(' ');
    blank = false;
    out.push_back(c);
  }
}

// Digits of a fixed width; nothing if there is anything else.
std::optional<int> Digits(std::string_view text, size_t from, size_t count) {
  int value = 0;
  for (size_t i = from; i < from + count; ++i) {
    if (i >= text.size() || !absl::ascii_isdigit(static_cast<unsigned char>(text[i]))) {
      return std::nullopt;
    }
    value = value * 10 + (text[i] - '0');
  }
  return value;
}

std::optional<int64_t> Seconds(std::optional<int> year, std::optional<int> month,
                               std::optional<int> day, std::optional<int> hour,
                               std::optional<int> minute, std::optional<int> second) {
  if (!year || !month || !day || !hour || !minute || !second) return std::nullopt;
  const std::chrono::year_month_day date(std::chrono::year(*year),
                                         std::chrono::month(static_cast<unsigned>(*month)),
                                         std::chrono::day(static_cast<unsigned>(*day)));
  if (!date.ok() || *hour > 23 || *minute > 59 || *second > 60) return std::nullopt;
  const int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
  return ((days * 24 + *hour) * 60 + *minute) * 60 + *second;
}

absl::Dec TwoDigits(int64_t number) { return absl::Dec(number, absl::kZeroPad2); }

struct Moment {
  std::chrono::year_month_day date;
  unsigned weekday;
  int hour, minute, second;
};

Moment SigningMomentOf(int64_t seconds) {
  const auto since = std::chrono::seconds(seconds);
  const auto days = std::chrono::floor<std::chrono::days>(since);
  const std::chrono::sys_days day(days);
  const auto rest = static_cast<int>((since - days).count());
  return {std::chrono::year_month_day(day), std::chrono::weekday(day).c_encoding(), rest / 3600,
          rest / 60 % 60, rest % 60};
}

}  // namespace

Digest Sha256(std::string_view bytes) { return Sha256State().Add(bytes).Finish(); }

std::string Hex(const Digest& digest) {
  constexpr char kHex[] = "0123456789abcdef";
  std::array<char, 2 * std::tuple_size_v<Digest>> text;
  for (size_t i = 0; i < digest.size(); ++i) {
    text[2 * i] = kHex[digest[i] >> 4];
    text[2 * i + 1] = kHex[digest[i] & 15];
  }
  return {text.data(), text.size()};
}

// Both hashes have taken their block of the padded key.
struct HmacKey::Impl {
  ~Impl() { OPENSSL_cleanse(this, sizeof *this); }
  Sha256State inner, outer;
};

HmacKey::HmacKey(std::string_view secret) : impl_(std::make_unique<Impl>()) {
  std::array<char, SHA256_CBLOCK> block{};
  if (secret.size() > block.size()) {
    std::ranges::copy(Sha256(secret), block.begin());
  } else {
    std::ranges::copy(secret, block.begin());
  }
  constexpr char kInnerPad = 0x36, kOuterPad = 0x5c;
  for (char& byte : block) byte ^= kInnerPad;
  impl_->inner.Add({block.data(), block.size()});
  for (char& byte : block) byte ^= kInnerPad ^ kOuterPad;
  impl_->outer.Add({block.data(), block.size()});
  OPENSSL_cleanse(block.data(), block.size());
}
HmacKey::~HmacKey() = default;
HmacKey::HmacKey(HmacKey&&) noexcept = default;
HmacKey& HmacKey::operator=(HmacKey&&) noexcept = default;

Digest HmacKey::Sign(std::string_view bytes) const {
  const Digest inner = Sha256State(impl_->inner).Add(bytes).Finish();
  return Sha256State(impl_->outer).Add(BytesOfDigest(inner)).Finish();
}

std::string UriEncoded(std::string_view text) {
  std::string out;
  AppendEncoded(text, out);
  return out;
}

std::string UriDecoded(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const int high = text[i] == '%' && i + 2 < text.size() ? HexDigit(text[i + 1]) : -1;
    const int low = high >= 0 ? HexDigit(text[i + 2]) : -1;
    if (low < 0) {
      out.push_back(text[i]);
      continue;
    }
    out.push_back(static_cast<char>(high * 16 + low));
    i += 2;
  }
  return out;
}

Parameters ParseQuery(std::string_view target) {
  Parameters parameters;
  const size_t mark = target.find('?');
  if (mark == std::string_view::npos) return parameters;
  for (absl::string_view part : absl::StrSplit(Absl(target.substr(mark + 1)), '&')) {
    if (part.empty()) continue;
    const std::string_view text(part.data(), part.size());
    const size_t equals = std::min(text.find('='), text.size());
    parameters.emplace_back(UriDecoded(text.substr(0, equals)),
                            equals < text.size() ? UriDecoded(text.substr(equals + 1)) : "");
  }
  return parameters;
}

std::string CanonicalRequest(const SignedRequest& request, const Parameters& query,
                             const std::vector<std::string_view>& headers,
                             std::string_view body_hash) {
  std::string out;
  out.reserve(1024);
  out.append(request.method).push_back('\n');
  const std::string_view path = request.target.substr(0, request.target.find('?'));
  if (request.of_s3) {
    out.append(path);
  } else {
    AppendCanonicalPath(path, out);
  }
  out.push_back('\n');
  AppendCanonicalQuery(query, out);
  out.push_back('\n');
  for (const std::string_view name : headers) {
    out.append(name).push_back(':');
    bool first = true;
    for (const auto& [known, value] : request.headers) {
      if (known != name) continue;
      if (!std::exchange(first, false)) out.push_back(',');
      AppendFolded(value, out);
    }
    out.push_back('\n');
  }
  out.push_back('\n');
  for (size_t i = 0; i < headers.size(); ++i) {
    if (i > 0) out.push_back(';');
    out.append(headers[i]);
  }
  out.push_back('\n');
  out.append(body_hash);
  return out;
}

std::string StringToSign(std::string_view time, const CredentialScope& scope,
                         std::string_view request_hash) {
  return absl::StrCat(kAlgorithm, "\n", Absl(time), "\n", Absl(scope.date), "/", Absl(scope.region),
                      "/", Absl(scope.service), "/", kScopeEnd, "\n", Absl(request_hash));
}

HmacKey SigningKey(std::string_view secret, const CredentialScope& scope) {
  HmacKey key(absl::StrCat("AWS4", Absl(secret)));
  for (const std::string_view step :
       {scope.date, scope.region, scope.service, std::string_view(kScopeEnd)}) {
    key = HmacKey(BytesOfDigest(key.Sign(step)));
  }
  return key;
}

std::optional<int64_t> ParseBasicTime(std::string_view text) {
  if (text.size() != 16 || text[8] != 'T' || text[15] != 'Z') return std::nullopt;
  return Seconds(Digits(text, 0, 4), Digits(text, 4, 2), Digits(text, 6, 2), Digits(text, 9, 2),
                 Digits(text, 11, 2), Digits(text, 13, 2));
}

std::optional<int64_t> ParseHttpDate(std::string_view text) {
  // "Sun, 30 Aug 2015 12:36:00 GMT"
  if (text.size() != 29 || text.substr(3, 2) != ", " || text.substr(25) != " GMT") {
    return std::nullopt;
  }
  const auto* month = std::find(std::begin(kMonths), std::end(kMonths), text.substr(8, 3));
  if (month == std::end(kMonths)) return std::nullopt;
  return Seconds(Digits(text, 12, 4), static_cast<int>(month - std::begin(kMonths)) + 1,
                 Digits(text, 5, 2), Digits(text, 17, 2), Digits(text, 20, 2), Digits(text, 23, 2));
}

std::string BasicTime(int64_t seconds) {
  const Moment m = SigningMomentOf(seconds);
  return absl::StrCat(absl::Dec(static_cast<int>(m.date.year()), absl::kZeroPad4),
                      TwoDigits(static_cast<unsigned>(m.date.month())),
                      TwoDigits(static_cast<unsigned>(m.date.day())), "T", TwoDigits(m.hour),
                      TwoDigits(m.minute), TwoDigits(m.second), "Z");
}

std::string HttpDate(int64_t seconds) {
  const Moment m = SigningMomentOf(seconds);
  return absl::StrCat(Absl(kDays[m.weekday]), ", ", TwoDigits(static_cast<unsigned>(m.date.day())),
                      " ", Absl(kMonths[static_cast<unsigned>(m.date.month()) - 1]), " ",
                      absl::Dec(static_cast<int>(m.date.year()), absl::kZeroPad4), " ",
                      TwoDigits(m.hour), ":", TwoDigits(m.minute), ":", TwoDigits(m.second),
                      " GMT");
}

}  // namespace fastpath::auth
