#include "client/hybrid/mapping/variables.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/url.h"

namespace fastpath::hybrid {
namespace {

// Without `from_environment`, each variable gives its default, or else "x".
absl::StatusOr<std::string> FillVariables(std::string_view text, bool from_environment) {
  std::string filled;
  for (size_t begin = text.find("${"); begin != text.npos; begin = text.find("${")) {
    const size_t end = text.find('}', begin);
    const std::string_view inner = text.substr(begin + 2, end - begin - 2);
    const size_t colon = inner.find(":-");
    const std::string name(inner.substr(0, colon));
    const auto fits = [](char each) { return absl::ascii_isalnum(each) || each == '_'; };
    if (end == text.npos || name.empty() || !std::ranges::all_of(name, fits) ||
        inner.find("${") != inner.npos) {
      return absl::InvalidArgumentError("a variable is written ${NAME} or ${NAME:-default}");
    }
    const char* const value = from_environment ? std::getenv(name.c_str()) : nullptr;
    if (from_environment && (value == nullptr ? colon == inner.npos : *value == '\0')) {
      return absl::InvalidArgumentError(
          absl::StrCat("the variable ", name, value == nullptr ? " is not set" : " is empty"));
    }
    filled += text.substr(0, begin);
    filled += value != nullptr ? value : colon == inner.npos ? "x" : inner.substr(colon + 2);
    text.remove_prefix(end + 1);
  }
  return filled.append(text);
}

}  // namespace

absl::StatusOr<std::string> ExpandVariables(std::string_view text) {
  return FillVariables(text, /*from_environment=*/true);
}

absl::StatusOr<std::string> ExpandUrl(std::string_view text, const char* remedy) {
  const absl::StatusOr<std::string> url = ExpandVariables(text);
  if (!url.ok()) return url;
  if (const std::string name = UnknownParameterOf(*url); !name.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("libpq does not know the parameter \"", name, "\": remove it from this url"));
  }
  if (FaultOf(*url) == UrlFault::kUnreadable) {
    return absl::InvalidArgumentError(
        absl::StrCat("libpq cannot read this url; one that it reads is \"", kUrlExample, "\""));
  }
  const bool one_variable = text.starts_with("${") && text.find('}') == text.size() - 1;
  if (FaultOf(one_variable ? *FillVariables(text, false) : *url) != UrlFault::kPassword) return url;
  return absl::InvalidArgumentError(absl::StrCat("the url holds a password, which ", remedy));
}

}  // namespace fastpath::hybrid
