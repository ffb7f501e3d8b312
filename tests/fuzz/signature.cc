// Signatures. Arbitrary Authorization headers, targets and dates are refused, and the error reveals
// no secret. The same request with a correct signature is accepted and has the same canonical form.
//
//   input := lines "target", "authorization", "x-amz-date", "date", then the body, which is also
//            a session token
#include "node/gateway/http/signature.h"

#include <string>

#include "partition/auth/keys.h"
#include "partition/auth/sigv4.h"
#include "tests/fuzz/fuzz.h"

namespace {

using namespace fastpath;
using namespace fastpath::node::gateway;

constexpr char kSecret[] = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY";
constexpr int64_t kNow = 1440938160'000'000;  // 20150830T123600Z.

std::string TakeLine(std::string_view& in) {
  const std::string line(fuzz::TakeUpTo(in, std::min(in.find('\n'), in.size())));
  fuzz::TakeByte(in);
  return line;
}

void CheckRefused(SignatureVerifier& verifier, const HttpRequest& request) {
  const auto verified = verifier.Verify(request, kNow);
  FUZZ_CHECK(std::holds_alternative<Error>(verified));
  FUZZ_CHECK(std::get<Error>(verified).status == 400);
  FUZZ_CHECK(std::get<Error>(verified).message.find(kSecret) == std::string::npos);
}

// The same request, signed as a client would.
void CheckSigned(SignatureVerifier& verifier, HttpRequest request) {
  if (!auth::ParseQuery(request.target).empty()) request.target.resize(request.target.find('?'));
  request.headers = {{"host", "h"}, {"x-amz-date", "20150830T123600Z"}};
  const auth::CredentialScope scope{"20150830", "us-east-1", "dynamodb"};
  const std::string canonical =
      auth::CanonicalRequest({request.method, request.target, request.headers}, {},
                             {"host", "x-amz-date"}, auth::Hex(auth::Sha256(request.body)));
  const std::string text =
      auth::StringToSign("20150830T123600Z", scope, auth::Hex(auth::Sha256(canonical)));
  const std::string signature = auth::Hex(auth::SigningKey(kSecret, scope).Sign(text));
  request.headers.emplace_back(
      "authorization",
      "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/dynamodb/aws4_request,"
      "SignedHeaders=host;x-amz-date,Signature=" +
          signature);
  FUZZ_CHECK(std::holds_alternative<Caller>(verifier.Verify(request, kNow)));
  request.body += '.';
  CheckRefused(verifier, request);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static SignatureVerifier verifier(AccessKeys{{"AKIDEXAMPLE", kSecret}});
  static SignatureVerifier open(std::nullopt);
  std::string_view in = fuzz::AsText(data, size);
  if (in.find(kSecret) != std::string_view::npos) return 0;  // The input has the secret itself.
  HttpRequest request{.method = "POST", .target = "/" + TakeLine(in)};
  request.headers.emplace_back("host", "h");
  for (const char* name : {"authorization", "x-amz-date", "date"}) {
    std::string value = TakeLine(in);
    if (!value.empty()) request.headers.emplace_back(name, std::move(value));
  }
  request.body = in;
  CheckRefused(verifier, request);
  FUZZ_CHECK(std::holds_alternative<Caller>(open.Verify(request, kNow)));
  CheckSigned(verifier, request);
  static SignatureVerifier closed(std::nullopt);
  static const auto cluster_keys = std::make_shared<const auth::Keys>(
      command::Keyring(), AccessKeys{{"AKIDEXAMPLE", kSecret}}, /*require=*/true);
  closed.UseClusterKeys(cluster_keys);
  CheckSigned(closed, request);
  request.headers.emplace_back("x-amz-security-token", in);
  CheckRefused(closed, request);
  return 0;
}
