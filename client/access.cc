#include "client/access.h"

#include <algorithm>
#include <utility>

#include "client/internal/answers.h"
#include "client/internal/impl.h"
#include "client/internal/io/key_watch.h"
#include "client/internal/io/variables.h"
#include "client/stream.h"
#include "partition/auth/credentials.h"
#include "partition/model/codec.h"

namespace fastpath::client {
namespace {

// Keys with the same use of a table share an entry, because the size of rights is limited.
api::PartitionRight& PartitionRightFor(api::Rights& rights, ItemUse use, const std::string& table) {
  const bool read = use != ItemUse::kWrite;
  const bool write = use != ItemUse::kRead;
  for (api::PartitionRight& right : *rights.mutable_partitions()) {
    const bool same_use = right.read() == read && right.write() == write;
    if (same_use && right.table() == table && right.sort_prefix().empty()) return right;
  }
  api::PartitionRight& right = *rights.add_partitions();
  right.set_table(table);
  right.set_read(read);
  right.set_write(write);
  return right;
}

}  // namespace

absl::StatusOr<std::string> AccessKeyOf(const Options& options) {
  if (absl::Status set = internal::RefuseEmptyVariables(options); !set.ok()) return set;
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

void AllowPartition(api::Rights& rights, ItemUse use, const std::string& table,
                    const Literal& value) {
  PartitionRightFor(rights, use, table).add_values(model::EncodeValue(value.value()));
}

void AllowPrefix(api::Rights& rights, ItemUse use, const std::string& table,
                 const Literal& prefix) {
  PartitionRightFor(rights, use, table).add_prefixes(model::EncodeValue(prefix.value()));
}

// client/streams/group_rows.h has the keys of a group's items.
void AllowConsumerGroup(api::Rights& rights, const std::string& table, const std::string& group) {
  if (std::count(rights.read().begin(), rights.read().end(), table) == 0) rights.add_read(table);
  api::PartitionRight& right = *rights.add_partitions();
  right.set_table(kConsumerTable);
  right.set_read(true);
  right.set_write(true);
  right.add_values(model::EncodeValue(Value::String(table)));
  right.set_sort_prefix(model::EncodeValue(Value::String(group + "/")));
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
