#include "client/result.h"

#include <cstdio>
#include <cstdlib>
#include <stdexcept>

#include "absl/strings/str_cat.h"

namespace fastpath::client::internal {
namespace {

struct ThrownFailure : std::runtime_error, Failure {
  explicit ThrownFailure(const Failure& failure)
      : std::runtime_error(FailureText(failure)), Failure(failure) {}
};

}  // namespace

Failure InvalidData(std::string message) {
  return Failure{Outcome::kRefused, api::INVALID, std::move(message)};
}

std::string FailureText(const Failure& failure) {
  return absl::StrCat(std::string(OutcomeName(failure.outcome)), " ", api::Code_Name(failure.code),
                      ": ", failure.message);
}

void ThrowFailure(const Failure& failure) {
#ifdef __cpp_exceptions
  throw ThrownFailure(failure);
#else
  std::fprintf(stderr, "fastpath client: %s\n", FailureText(failure).c_str());
  std::abort();
#endif
}

}  // namespace fastpath::client::internal
