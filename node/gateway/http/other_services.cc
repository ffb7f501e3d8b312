#include "node/gateway/http/other_services.h"

#include <algorithm>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/gateway/http/error.h"

namespace fastpath::node::gateway {
namespace {

constexpr std::string_view kCredential = "Credential=";
constexpr int kServicePlace = 3;  // ID/date/region/service/aws4_request
constexpr size_t kServiceBytes = 64;

bool IsName(std::string_view text) {
  return !text.empty() && text.size() <= kServiceBytes &&
         std::all_of(text.begin(), text.end(), [](char c) {
           return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-';
         });
}

}  // namespace

std::string_view SignedService(const HttpRequest& request) {
  const std::string* authorization = FindHeader(request.headers, "authorization");
  if (authorization == nullptr) return {};
  std::string_view rest = *authorization;
  const size_t credential = rest.find(kCredential);
  if (credential == std::string_view::npos) return {};
  rest.remove_prefix(credential + kCredential.size());
  rest = rest.substr(0, rest.find(','));
  for (int part = 0; part < kServicePlace; ++part) {
    const size_t slash = rest.find('/');
    if (slash == std::string_view::npos) return {};
    rest.remove_prefix(slash + 1);
  }
  rest = rest.substr(0, rest.find('/'));
  return IsName(rest) ? rest : std::string_view();
}

std::optional<HttpResponse> RefuseOtherService(const HttpRequest& request) {
  // Services that name their operation there speak as DynamoDB does, and are answered as it.
  if (FindHeader(request.headers, "x-amz-target") != nullptr) return std::nullopt;
  const std::string service(SignedService(request));
  if (service.empty() || service == "dynamodb") return std::nullopt;
  Error error = UnknownOperation();
  error.message =
      absl::StrCat("Fastpath serves DynamoDB's API, and this request is for ", service, ".");
  HttpResponse response = Render(error);
  const std::string* type = FindHeader(request.headers, "content-type");
  if (type != nullptr && type->find("json") != std::string::npos) return response;
  response.content_type = "text/xml";
  response.body =
      absl::StrCat("<ErrorResponse><Error><Type>Sender</Type><Code>", response.exception,
                   "</Code><Message>", error.message, "</Message></Error></ErrorResponse>");
  return response;
}

}  // namespace fastpath::node::gateway
