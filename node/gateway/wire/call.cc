#include "node/gateway/wire/call.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/gateway/wire/arns.h"
#include "node/gateway/wire/throttling.h"
#include "node/gateway/wire/values.h"
#include "partition/auth/needs.h"
#include "partition/commands/limits.h"
#include "partition/requests/fresh.h"

namespace fastpath::node::gateway {
namespace {

// With the item that failed its condition, if it was asked for.
Error ConditionFailed(const Answer& answer) {
  Error error = ServiceError("ConditionalCheckFailedException", answer.reply.message());
  if (!answer.reply.write().item().empty()) {
    model::JsonWriter json;
    WriteItem(json, answer.reply.write().item());
    error.members = absl::StrCat("\"Item\":", json.text());
  }
  return error;
}

}  // namespace

absl::Status Call::Require(auth::Right right, std::string_view table) const {
  if (sender.caller.permit.MayInPart(right, table)) return absl::OkStatus();
  return absl::PermissionDeniedError(auth::Lacks(right, table));
}

absl::Status Call::Require(const api::Request& request) const {
  const auth::Verdict verdict =
      auth::Judge(sender.caller.permit, request,
                  [this](std::string_view name) { return core.FindTable(name); });
  return verdict.code == api::ACCESS_DENIED ? absl::PermissionDeniedError(verdict.message)
                                            : absl::OkStatus();
}

absl::StatusOr<const api::Table*> Call::Table(std::string_view name, auth::Right right) {
  if (absl::Status denied = Require(right, name); !denied.ok()) return denied;
  tables_.emplace(name);
  const api::Table* table = core.FindTable(name);
  if (table == nullptr || table->state() == api::CREATING || table->state() == api::DELETING) {
    return absl::NotFoundError("Requested resource not found");
  }
  return table;
}

void Call::Identify(api::Session& session, uint64_t place) const {
  if (sender.identity.empty()) return;
  session.set_client(sender.identity);
  session.set_sequence(place);
  session.set_not_after(kRememberFor_us);  // From now; the core converts it to log time.
}

void Call::Send(api::Request request, Target target, Respond respond) {
  core.Call(std::move(request), target, 0,
            [respond = std::move(respond), end = std::move(end_)](Answer&& answer) mutable {
              end(respond(std::move(answer)));
            });
}

std::string RegionOf(const Call& call) {
  const std::string& region = call.sender.caller.region;
  return region.empty() ? kDefaultRegion : region;
}

std::string ArnOf(const Call& call, const std::string& table) {
  return ArnInRegion(call.sender.caller.region, table);
}

absl::Status GrowingRequest::Add(const google::protobuf::MessageLite& item) {
  ++items_;
  bytes_ += item.ByteSizeLong();
  if (bytes_ <= limit_bytes_) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the request's first ", items_, " items are over ", limit_bytes_, " bytes"));
}

Error ErrorOf(const absl::Status& status) {
  const std::string message(status.message());
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kFailedPrecondition:
      return ValidationError(message);
    case absl::StatusCode::kOutOfRange:
      return SerializationError(message);
    case absl::StatusCode::kPermissionDenied:
      return AccessDenied(message);
    case absl::StatusCode::kNotFound:
      return ServiceError("ResourceNotFoundException", message);
    default:
      return InternalError(message);
  }
}

Error ErrorOf(const Answer& answer) {
  const std::string& message = answer.reply.message();
  // An earlier try may have been executed, whatever the answer to the last one says.
  const bool unknown = answer.outcome == Outcome::kUnknown;
  if (unknown && answer.reply.code() != api::IN_PROGRESS) return InternalError(message);
  if (answer.reply.has_throttled()) return ThrottledError(answer.reply.throttled(), message);
  switch (answer.reply.code()) {
    case api::INVALID:
    case api::TOO_LARGE:
    case api::UNIMPLEMENTED:
    case api::NO_ROW:
      return ValidationError(message);
    case api::ACCESS_DENIED:
      return AccessDenied(message);
    case api::CONDITION_FAILED:
      return ConditionFailed(answer);
    case api::TABLE_NOT_FOUND:
      return ServiceError("ResourceNotFoundException", "Requested resource not found");
    case api::STREAM_NOT_FOUND:
    case api::OTHER_HISTORY:
      return ServiceError("ResourceNotFoundException", "Requested resource not found: " + message);
    case api::TRIMMED:
      return ServiceError("TrimmedDataAccessException", message);
    case api::TABLE_EXISTS:
    case api::TABLE_BUSY:
      return ServiceError("ResourceInUseException", message);
    case api::OVERLOADED:
    case api::SESSION_LIMIT:
    case api::READ_ONLY:
    case api::BACKLOG_FULL:
      return ServiceError("ThrottlingException", message);
    case api::CONFLICT:
      return ServiceError("TransactionConflictException", "Transaction is ongoing for the item");
    case api::TOKEN_MISMATCH:
      return ServiceError("IdempotentParameterMismatchException", message);
    case api::IN_PROGRESS:
      return ServiceError("TransactionInProgressException", message);
    case api::NOT_FRESH: {
      Error error = ServiceError("NotFreshException", message);
      error.not_fresh = requests::ReasonName(answer.reply.not_fresh().reason());
      return error;
    }
    default: {
      Error error = InternalError(message);
      error.status = 503;  // Certainly no effect.
      return error;
    }
  }
}

HttpResponse Json(std::string body) { return {.body = std::move(body)}; }

}  // namespace fastpath::node::gateway
