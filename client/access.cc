#include "client/access.h"

#include <utility>

#include "client/internal/answers.h"
#include "client/internal/impl.h"
#include "client/internal/io/key_watch.h"
#include "partition/auth/credentials.h"

namespace fastpath::client {

absl::StatusOr<std::string> AccessKeyOf(const Options& options) {
  Options prepared = options;
  if (absl::Status read = internal::PrepareKey(prepared); !read.ok()) return read;
  return prepared.access_key;
}

absl::StatusOr<std::string> TemporaryKey(std::string_view access_key,
                                         const api::Temporary& limits) {
  auto credentials = auth::ParseCredentials(access_key);
  if (credentials.ok()) credentials = auth::MakeTemporary(*credentials, limits);
  if (!credentials.ok()) return credentials.status();
  return auth::LineOf(*credentials);
}

Operation<api::KeysResult> Client::ManageKeys(api::KeysRequest request, CallOptions options) {
  api::Request whole;
  *whole.mutable_keys() = std::move(request);
  const auto typed = [](internal::Answer answer) -> Result<api::KeysResult> {
    if (answer.outcome != Outcome::kOk) return internal::FailureOf(answer);
    return std::move(*answer.reply.mutable_keys());
  };
  return Impl::Ask<api::KeysResult>(impl_, std::move(whole), internal::Target::Group(0),
                                    options.deadline, typed);
}

Operation<api::AuditResult> Client::AuditLog(uint64_t after, CallOptions options) {
  api::Request request;
  request.mutable_audit()->set_after(after);
  const auto typed = [](internal::Answer answer) -> Result<api::AuditResult> {
    if (answer.outcome != Outcome::kOk) return internal::FailureOf(answer);
    return std::move(*answer.reply.mutable_audit());
  };
  return Impl::Ask<api::AuditResult>(impl_, std::move(request), internal::Target::Group(0),
                                     options.deadline, typed);
}

}  // namespace fastpath::client
