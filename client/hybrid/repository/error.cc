#include "client/hybrid/repository/error.h"

#include <array>

#include "client/hybrid/postgres/postgres.h"
#include "client/result.h"

namespace fastpath::hybrid {
namespace {

// By appendix A of PostgreSQL's manual.
ErrorClass ClassOfSqlState(const std::string& state) {
  const std::string group = state.substr(0, 2);
  if (group == "22" || group == "23" || group == "54" || group == "P0") return ErrorClass::kInvalid;
  if (state == "25006") return ErrorClass::kReadOnly;
  if (group == "53") return ErrorClass::kOverloaded;
  const bool passes =
      group == "08" || group == "40" || group == "57" || state == "55P03" || state == "25P03";
  return passes ? ErrorClass::kUnavailable : ErrorClass::kInternal;
}

ErrorClass ClassOfCode(api::Code code) {
  switch (code) {
    case api::INVALID:
    case api::TOO_LARGE:
      return ErrorClass::kInvalid;
    case api::CONDITION_FAILED:
    case api::TOO_OLD:
      return ErrorClass::kConflict;
    case api::NO_ROW:
      return ErrorClass::kNotFound;
    case api::READ_ONLY:
      return ErrorClass::kReadOnly;
    case api::OVERLOADED:
    case api::SESSION_LIMIT:
    case api::BACKLOG_FULL:
      return ErrorClass::kOverloaded;
    case api::DEADLINE:
      return ErrorClass::kDeadline;
    case api::TABLE_NOT_FOUND:
    case api::UNIMPLEMENTED:
    case api::UNAUTHENTICATED:
    case api::ACCESS_DENIED:
    case api::INTERNAL:
      return ErrorClass::kInternal;
    default:
      return ErrorClass::kUnavailable;
  }
}

}  // namespace

const char* ErrorName(ErrorClass kind) {
  constexpr std::array kNames = {"invalid",     "not_found", "conflict", "read_only", "overloaded",
                                 "unavailable", "deadline",  "unknown",  "internal"};
  static_assert(kNames.size() == kErrorClasses);
  return kNames[static_cast<size_t>(kind)];
}

Error ErrorOf(const absl::Status& status) {
  const std::string state = SqlState(status);
  const ErrorClass kind = absl::IsInvalidArgument(status)     ? ErrorClass::kInvalid
                          : absl::IsUnavailable(status)       ? ErrorClass::kUnavailable
                          : absl::IsDeadlineExceeded(status)  ? ErrorClass::kDeadline
                          : absl::IsResourceExhausted(status) ? ErrorClass::kOverloaded
                                                              : ClassOfSqlState(state);
  return {kind, std::string(status.message()), state};
}

Error ErrorOfRead(const client::Failure& failure) {
  return {ClassOfCode(failure.code), "Fastpath: " + failure.message};
}

Error ErrorOfWrite(const client::Failure& failure) {
  Error error = ErrorOfRead(failure);
  if (failure.outcome == client::Outcome::kUnknown) error.kind = ErrorClass::kUnknown;
  return error;
}

}  // namespace fastpath::hybrid
