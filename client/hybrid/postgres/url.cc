#include "client/hybrid/postgres/url.h"

#include <libpq-fe.h>

#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace fastpath::hybrid {

UrlFault FaultOf(const std::string& url) {
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> options(
      PQconninfoParse(url.c_str(), nullptr), PQconninfoFree);
  if (options == nullptr || url.find('\0') != std::string::npos) return UrlFault::kUnreadable;
  for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
    if (absl::EndsWith(option->keyword, "password") && option->val != nullptr) {
      return UrlFault::kPassword;
    }
  }
  return UrlFault::kNone;
}

// Only the name in libpq's message is taken, and only from behind the user and the password.
std::string UnknownParameterOf(const std::string& url) {
  char* error = nullptr;
  PQconninfoFree(PQconninfoParse(url.c_str(), &error));
  const std::unique_ptr<char, decltype(&PQfreemem)> message(error, PQfreemem);
  absl::string_view name = error == nullptr ? "" : error;
  if (!absl::ConsumePrefix(&name, "invalid URI query parameter: \"")) return "";
  name = name.substr(0, name.find('"'));
  const size_t user_end = url.rfind('@');
  const size_t place = url.find(absl::StrCat(name, "="));
  if (absl::StrContains(url, "password=") || (user_end != url.npos && place < user_end)) return "";
  return std::string(name);
}

std::string WithoutPassword(const std::string& url) {
  if (FaultOf(url) != UrlFault::kPassword) return url;
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> options(
      PQconninfoParse(url.c_str(), nullptr), PQconninfoFree);
  std::string rest;
  for (const PQconninfoOption* option = options.get(); option->keyword != nullptr; ++option) {
    if (option->val == nullptr || absl::EndsWith(option->keyword, "password")) continue;
    absl::StrAppend(&rest, option->keyword, "=", option->val, " ");
  }
  return rest;
}

}  // namespace fastpath::hybrid
