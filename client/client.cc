#include "client/client.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/answers.h"
#include "client/internal/batch.h"
#include "client/internal/floor.h"
#include "client/internal/impl.h"
#include "client/internal/io/addresses.h"
#include "client/internal/io/key_watch.h"
#include "client/internal/io/tls/context.h"
#include "client/internal/io/variables.h"
#include "client/internal/loop.h"
#include "client/internal/micros.h"
#include "client/internal/query.h"
#include "client/internal/scan.h"
#include "client/internal/tables.h"
#include "client/internal/transact.h"
#include "client/internal/walk/encoded_export.h"
#include "partition/expression/flat.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"
#include "partition/model/project.h"
#include "partition/model/ttl_setting.h"
#include "partition/model/vector.h"
#include "partition/protocol/bucket_walk.h"
#include "partition/protocol/map.h"

namespace fastpath::client {

using internal::Answer;
using internal::Core;
using internal::Target;
using internal::ToTimeout;

namespace internal {

void CheckMayBlock() {
  if (!OnLoopThread()) return;
  std::fputs("fastpath client: waiting on the client's own thread would never end\n", stderr);
  std::abort();
}

}  // namespace internal

namespace {

absl::Status Validate(const Options& options) {
  if (options.deadline <= Milliseconds(0) || options.deadline > kDeadlineLimit) {
    return absl::InvalidArgumentError("the deadline is 1 ms to 9 minutes");
  }
  if (options.try_timeout <= Milliseconds(0)) {
    return absl::InvalidArgumentError("the timeout of a try is at least 1 ms");
  }
  if (options.busy_poll.count() < 0 || options.busy_poll > std::chrono::milliseconds(10)) {
    return absl::InvalidArgumentError("the time of busy polling is 0 to 10 ms");
  }
  if (options.max_in_flight == 0) {
    return absl::InvalidArgumentError("at least one operation must be allowed in flight");
  }
  return absl::OkStatus();
}

template <class Op>
void SetCondition(const Condition& condition, Op& op) {
  if (condition.present()) *op.mutable_condition() = expression::Sendable(condition.proto());
}

// `no_fresh` is the client's option.
template <class Options, class Request>
absl::Status SetFresh(const Options& options, bool no_fresh, Request& request) {
  if (options.fresh && options.no_fresh)
    return absl::InvalidArgumentError("a read cannot have both Fresh() and NoFresh()");
  if (options.fresh) {
    request.set_fresh(api::FRESH_YES);
  } else if (!options.no_fresh && !no_fresh) {
    request.set_fresh(api::FRESH_IF_SET);
  }
  return absl::OkStatus();
}

template <class Options, class Request>
absl::Status SetConsistency(const Options& options, bool no_fresh, Request& request) {
  request.set_eventual(options.eventual);
  if (!options.eventual) return SetFresh(options, no_fresh, request);
  return options.fresh ? absl::InvalidArgumentError("a read cannot be both fresh and eventual")
                       : absl::OkStatus();
}

absl::Status FillGet(const Key& key, const GetOptions& options, bool no_fresh,
                     api::GetRequest& get) {
  get.set_table(key.table);
  *get.mutable_key() = key.ToProto();
  get.set_return_capacity(options.return_capacity);
  for (const Path& path : options.projection) {
    if (!path.status().ok()) return path.status();
    *get.add_projection() = path.proto();
  }
  return SetConsistency(options, no_fresh, get);
}

}  // namespace

absl::StatusOr<Client> Client::Connect(Options options) {
  if (absl::Status status = internal::RefuseEmptyVariables(options); !status.ok()) return status;
  if (absl::Status status = internal::CompleteAddresses(options); !status.ok()) return status;
  if (absl::Status status = Validate(options); !status.ok()) return status;
  if (absl::Status status = internal::CompleteTlsFiles(options.tls); !status.ok()) return status;
  if (absl::Status status = internal::PrepareKey(options); !status.ok()) return status;
  return Client(std::make_shared<Impl>(std::move(options)));
}

Client::Client(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
Client::Client(Client&&) noexcept = default;

Client& Client::operator=(Client&& other) noexcept {
  if (impl_ && impl_ != other.impl_) impl_->Stop();
  impl_ = std::move(other.impl_);
  return *this;
}

Client::~Client() {
  if (impl_) impl_->Stop();
}

// ---------------------------------------------------------------------- items

Operation<WriteAnswer> Client::Put(std::string table, const Item& item, PutOptions options) {
  if (!options.condition.status().ok()) {
    return Impl::Invalid<WriteAnswer>(impl_, options.condition.status());
  }
  api::Request request;
  request.mutable_write()->set_table(std::move(table));
  request.mutable_write()->set_return_capacity(options.return_capacity);
  api::Put& put = *request.mutable_write()->mutable_put();
  *put.mutable_item() = model::EncodeItem(item);
  SetCondition(options.condition, put);
  if (options.no_fresh) request.set_fresh_conditions(false);
  if (options.return_old) put.set_return_values(api::ALL_OLD);
  put.set_return_item_on_failure(options.return_item_on_failure);
  return Impl::Ask<WriteAnswer>(impl_, std::move(request), Target::Key(), options.deadline,
                                internal::WriteAnswerOf);
}

Operation<GetAnswer> Client::Get(const Key& key, GetOptions options) {
  api::Request request;
  const absl::Status status = FillGet(key, options, impl_->no_fresh(), *request.mutable_get());
  if (!status.ok()) return Impl::Invalid<GetAnswer>(impl_, status);
  return Impl::Ask<GetAnswer>(impl_, std::move(request), Target::Key(), options.deadline,
                              internal::GetAnswerOf);
}

Operation<WriteAnswer> Client::Update(const Key& key, const client::Update& update,
                                      UpdateOptions options) {
  for (const absl::Status& status : {update.status(), options.condition.status()}) {
    if (!status.ok()) return Impl::Invalid<WriteAnswer>(impl_, status);
  }
  api::Request request;
  request.mutable_write()->set_table(key.table);
  request.mutable_write()->set_return_capacity(options.return_capacity);
  api::Update& op = *request.mutable_write()->mutable_update();
  *op.mutable_key() = key.ToProto();
  *op.mutable_update() = update.proto();
  SetCondition(options.condition, op);
  if (options.no_fresh) request.set_fresh_conditions(false);
  op.set_return_values(options.return_values);
  op.set_return_item_on_failure(options.return_item_on_failure);
  return Impl::Ask<WriteAnswer>(impl_, std::move(request), Target::Key(), options.deadline,
                                internal::WriteAnswerOf);
}

Operation<WriteAnswer> Client::Delete(const Key& key, DeleteOptions options) {
  if (!options.condition.status().ok()) {
    return Impl::Invalid<WriteAnswer>(impl_, options.condition.status());
  }
  api::Request request;
  request.mutable_write()->set_table(key.table);
  request.mutable_write()->set_return_capacity(options.return_capacity);
  api::Delete& op = *request.mutable_write()->mutable_delete_();
  *op.mutable_key() = key.ToProto();
  SetCondition(options.condition, op);
  if (options.no_fresh) request.set_fresh_conditions(false);
  if (options.return_old) op.set_return_values(api::ALL_OLD);
  op.set_return_item_on_failure(options.return_item_on_failure);
  return Impl::Ask<WriteAnswer>(impl_, std::move(request), Target::Key(), options.deadline,
                                internal::WriteAnswerOf);
}

Operation<BatchGetAnswer> Client::BatchGet(const std::vector<Key>& keys, GetOptions options) {
  std::vector<api::Request> requests;
  for (const Key& key : keys) {
    const absl::Status status =
        FillGet(key, options, impl_->no_fresh(), *requests.emplace_back().mutable_get());
    if (!status.ok()) return Impl::Invalid<BatchGetAnswer>(impl_, status);
  }
  return Impl::Make<BatchGetAnswer>(
      impl_,
      [requests = std::move(requests), options](Core& core, internal::BatchDone done) mutable {
        internal::RunBatch(core, std::move(requests), ToTimeout(options.deadline), std::move(done));
      },
      internal::BatchGetAnswerOf);
}

Operation<BatchWriteAnswer> Client::BatchWrite(const WriteBatch& batch, BatchWriteOptions options) {
  std::vector<api::Request> requests;
  for (const WriteBatch::Write& write : batch.writes()) {
    api::WriteRequest& request = *requests.emplace_back().mutable_write();
    request.set_return_capacity(options.return_capacity);
    if (const auto* put = std::get_if<WriteBatch::PutItem>(&write)) {
      request.set_table(put->table);
      request.mutable_put()->set_item(model::EncodeItem(put->item));
    } else {
      request.set_table(std::get<Key>(write).table);
      *request.mutable_delete_()->mutable_key() = std::get<Key>(write).ToProto();
    }
  }
  return Impl::Make<BatchWriteAnswer>(
      impl_,
      [requests = std::move(requests), options](Core& core, internal::BatchDone done) mutable {
        internal::RunBatch(core, std::move(requests), ToTimeout(options.deadline), std::move(done));
      },
      internal::BatchWriteAnswerOf);
}

Operation<TransactWriteAnswer> Client::TransactWrite(client::TransactWrite transaction,
                                                     TransactOptions options) {
  if (!transaction.status().ok()) {
    return Impl::Invalid<TransactWriteAnswer>(impl_, transaction.status());
  }
  if (options.fresh) {
    return Impl::Invalid<TransactWriteAnswer>(
        impl_, absl::InvalidArgumentError("Fresh() is for reads; conditions are fresh by default"));
  }
  api::TransactWriteRequest request = transaction.proto();
  request.set_return_capacity(options.return_capacity);
  return Impl::Make<TransactWriteAnswer>(
      impl_,
      [request = std::move(request), options](Core& core, Core::Done done) mutable {
        internal::RunTransactWrite(core, std::move(request), options.retry_conflicts,
                                   ToTimeout(options.deadline), std::move(done),
                                   /*earlier_tries=*/0, options.no_fresh);
      },
      internal::TransactWriteAnswerOf);
}

Operation<TransactGetAnswer> Client::TransactGet(client::TransactGet transaction,
                                                 TransactOptions options) {
  if (!transaction.status().ok()) {
    return Impl::Invalid<TransactGetAnswer>(impl_, transaction.status());
  }
  api::TransactGetRequest request = transaction.proto();
  request.set_return_capacity(options.return_capacity);
  if (absl::Status status = SetFresh(options, impl_->no_fresh(), request); !status.ok()) {
    return Impl::Invalid<TransactGetAnswer>(impl_, status);
  }
  const int asked = request.items_size();
  return Impl::Make<TransactGetAnswer>(
      impl_,
      [request = std::move(request), options](Core& core, Core::Done done) mutable {
        internal::RunTransactGet(core, std::move(request), ToTimeout(options.deadline),
                                 std::move(done));
      },
      [asked](Answer answer) { return internal::TransactGetAnswerOf(std::move(answer), asked); });
}

Operation<ProjectAnswer> Client::Project(const Projection& row, CallOptions options) {
  absl::StatusOr<api::Project> project = ToProto(row);
  if (!project.ok()) return Impl::Invalid<ProjectAnswer>(impl_, project.status());
  api::Request request;
  request.mutable_write()->set_table(row.key.table);
  *request.mutable_write()->mutable_project() = *std::move(project);
  return Impl::Ask<ProjectAnswer>(impl_, std::move(request), Target::Key(), options.deadline,
                                  internal::ProjectAnswerOf);
}

Operation<model::Number> Client::Increment(const Key& key, const Path& attribute, Literal delta,
                                           CallOptions options) {
  if (!attribute.status().ok()) return Impl::Invalid<model::Number>(impl_, attribute.status());
  if (!delta.value().is(model::Type::kNumber)) {
    return Impl::Invalid<model::Number>(impl_,
                                        absl::InvalidArgumentError("an increment is a number"));
  }
  api::Request request;
  request.mutable_write()->set_table(key.table);
  api::Update& op = *request.mutable_write()->mutable_update();
  *op.mutable_key() = key.ToProto();
  *op.mutable_update() = client::Update().Add(attribute, delta).proto();
  op.set_return_values(api::UPDATED_NEW);
  return Impl::Ask<model::Number>(
      impl_, std::move(request), Target::Key(), options.deadline,
      [path = attribute.proto(), by = delta.value().number()](const Answer& answer) {
        return internal::Incremented(answer, path, by);
      });
}

// ----------------------------------------------------------------- many items

namespace {

// Fills the fields that all reads of many items share. Fails if the options are invalid.
template <class Options, class Request>
absl::Status FillRead(std::string table, const Options& options, bool no_fresh, Request& request) {
  request.set_table(std::move(table));
  request.set_return_capacity(options.return_capacity);
  if (!options.filter.status().ok()) return options.filter.status();
  if (options.filter.present()) {
    *request.mutable_filter() = expression::Sendable(options.filter.proto());
  }
  for (const Path& path : options.projection) {
    if (!path.status().ok()) return path.status();
    *request.add_projection() = path.proto();
  }
  return SetConsistency(options, no_fresh, request);
}

// The same with the further fields of queries and scans.
template <class Options, class Request>
absl::Status Fill(std::string table, const Options& options, bool no_fresh, Request& request) {
  request.set_limit(options.limit);
  request.set_count_only(options.count_only);
  if (options.start_after) *request.mutable_start_after() = options.start_after->ToProto();
  if (!options.index.empty()) {
    api::IndexRead& index = *request.mutable_index();
    index.set_name(options.index);
    index.set_whole_items(options.whole_items);
    if (options.start_after)
      *index.mutable_start_after() = options.start_after->in_index.value_or(api::Key());
  }
  return FillRead(std::move(table), options, no_fresh, request);
}

// Without a condition of its own, the query asks for equality with the prefix's last value.
void FillSort(const QueryOptions& options, api::SortCondition& sort) {
  for (const Literal& value : options.sort_prefix) {
    const bool last = !options.sort.present() && &value == &options.sort_prefix.back();
    model::EncodeValue(last ? *sort.mutable_equal() : *sort.add_preceding(), value.value());
  }
  sort.MergeFrom(options.sort.proto());
}

}  // namespace

Operation<Page> Client::Query(std::string table, Literal partition, QueryOptions options) {
  api::QueryRequest query;
  if (absl::Status status = Fill(table, options, impl_->no_fresh(), query); !status.ok()) {
    return Impl::Invalid<Page>(impl_, status);
  }
  model::EncodeValue(*query.mutable_partition(), partition.value());
  query.set_reverse(options.reverse);
  if (options.sort.present() || !options.sort_prefix.empty())
    FillSort(options, *query.mutable_sort());
  return Impl::Make<Page>(
      impl_,
      [query = std::move(query), deadline = options.deadline](Core& core, Core::Done done) mutable {
        internal::QueryPage(core, std::move(query), ToTimeout(deadline), std::move(done));
      },
      [table = std::move(table)](Answer answer) {
        return internal::PageOf(std::move(answer), table);
      });
}

Operation<SearchAnswer> Client::Search(std::string table, std::string index,
                                       const std::vector<float>& vector, SearchOptions options) {
  api::QueryRequest query;
  if (absl::Status status = FillRead(std::move(table), options, impl_->no_fresh(), query);
      !status.ok()) {
    return Impl::Invalid<SearchAnswer>(impl_, status);
  }
  query.mutable_index()->set_name(std::move(index));
  if (options.partition) model::EncodeValue(*query.mutable_partition(), options.partition->value());
  query.mutable_nearest()->set_vector(std::string(model::Packed(vector)));
  query.mutable_nearest()->set_top_k(options.top);
  return Impl::Make<SearchAnswer>(
      impl_,
      [query = std::move(query), deadline = options.deadline](Core& core, Core::Done done) mutable {
        internal::QueryPage(core, std::move(query), ToTimeout(deadline), std::move(done));
      },
      [](const Answer& answer) { return internal::SearchAnswerOf(answer); });
}

Operation<Page> Client::Scan(std::string table, ScanOptions options) {
  api::ScanRequest scan;
  if (absl::Status status = Fill(table, options, impl_->no_fresh(), scan); !status.ok()) {
    return Impl::Invalid<Page>(impl_, status);
  }
  scan.set_segment(options.segment);
  scan.set_total_segments(options.total_segments);
  return Impl::Make<Page>(
      impl_,
      [scan = std::move(scan), deadline = options.deadline](Core& core, Core::Done done) mutable {
        internal::ScanPage(core, std::move(scan), ToTimeout(deadline), std::move(done));
      },
      [table = std::move(table)](Answer answer) {
        return internal::PageOf(std::move(answer), table);
      });
}

// --------------------------------------------------------------------- tables

Operation<api::Table> Client::Impl::Change(std::shared_ptr<Impl> impl,
                                           api::UpdateTableRequest change, Milliseconds deadline,
                                           const char* name) {
  return Make<api::Table>(
      std::move(impl),
      [change = std::move(change), deadline](Core& core, Core::Done done) mutable {
        internal::ChangeTable(core, std::move(change), ToTimeout(deadline), std::move(done));
      },
      internal::TableOf, name);
}

Operation<api::Table> Client::CreateTable(api::Table table, CallOptions options) {
  return Impl::Make<api::Table>(
      impl_,
      [table = std::move(table), options](Core& core, Core::Done done) mutable {
        internal::CreateTable(core, std::move(table), ToTimeout(options.deadline), std::move(done));
      },
      internal::TableOf);
}

Operation<api::Table> Client::DeleteTable(std::string name, CallOptions options) {
  return Impl::Make<api::Table>(
      impl_,
      [name = std::move(name), options](Core& core, Core::Done done) mutable {
        internal::DeleteTable(core, std::move(name), ToTimeout(options.deadline), std::move(done));
      },
      internal::TableOf);
}

Operation<api::Table> Client::DescribeTable(std::string name, CallOptions options) {
  api::Request request;
  request.mutable_describe_table()->set_name(std::move(name));
  return Impl::Ask<api::Table>(impl_, std::move(request), Target::Group(0), options.deadline,
                               internal::TableOf);
}

Operation<api::Table> Client::SetTtl(std::string name, std::string attribute, CallOptions options) {
  api::Request request;
  request.mutable_update_table()->set_name(std::move(name));
  request.mutable_update_table()->mutable_ttl()->set_attribute(std::move(attribute));
  return Impl::Ask<api::Table>(impl_, std::move(request), Target::Group(0), options.deadline,
                               internal::TableOf);
}

Operation<api::Table> Client::SetTtlWithGrace(std::string name, std::string attribute,
                                              std::chrono::seconds grace, CallOptions options) {
  if (grace.count() < 0 || grace.count() > model::kTtlGraceLimit_s) {
    return Impl::Invalid<api::Table>(impl_, absl::InvalidArgumentError(model::kTtlGraceRange));
  }
  api::UpdateTableRequest change;
  change.set_name(std::move(name));
  change.mutable_ttl()->set_attribute(std::move(attribute));
  change.mutable_ttl()->set_grace_s(static_cast<uint32_t>(grace.count()));
  return UpdateTable(std::move(change), options);
}

Operation<api::Table> Client::SetProjection(std::string table, std::vector<std::string> protect,
                                            CallOptions options) {
  api::Table names;  // As the table will have them.
  for (std::string& name : protect) names.add_protected_attributes(std::move(name));
  if (absl::Status valid = model::ValidateProtected(names); !valid.ok()) {
    return Impl::Invalid<api::Table>(impl_, valid);
  }
  api::UpdateTableRequest change;
  change.set_name(std::move(table));
  *change.mutable_projection()->mutable_protect() = names.protected_attributes();
  return Impl::Change(impl_, std::move(change), options.deadline);
}

Operation<Nothing> Client::RaiseFloor(std::string table, std::string source, std::string position,
                                      CallOptions options) {
  absl::Status valid = model::ValidateSource(source);
  if (valid.ok()) valid = model::ValidatePosition(position);
  if (!valid.ok()) return Impl::Invalid<Nothing>(impl_, valid);
  api::RaiseFloorRequest raise;
  raise.set_table(std::move(table));
  raise.set_source(std::move(source));
  raise.set_position(std::move(position));
  return Impl::Make<Nothing>(
      impl_,
      [raise = std::move(raise), options](Core& core, Core::Done done) mutable {
        internal::RaiseFloor(core, std::move(raise), ToTimeout(options.deadline), std::move(done));
      },
      internal::NothingOf);
}

Operation<api::Table> Client::SetDeletionProtection(std::string name, bool on,
                                                    CallOptions options) {
  api::Request request;
  request.mutable_update_table()->set_name(std::move(name));
  request.mutable_update_table()->set_deletion_protection(on);
  return Impl::Ask<api::Table>(impl_, std::move(request), Target::Group(0), options.deadline,
                               internal::TableOf);
}

Operation<api::Table> Client::TagTable(std::string name, std::map<std::string, std::string> tags,
                                       CallOptions options) {
  api::Request request;
  request.mutable_update_table()->set_name(std::move(name));
  api::TagList& list = *request.mutable_update_table()->mutable_tag();
  for (const auto& [key, value] : tags) {
    api::Tag& tag = *list.add_tags();
    tag.set_key(key);
    tag.set_value(value);
  }
  return Impl::Ask<api::Table>(impl_, std::move(request), Target::Group(0), options.deadline,
                               internal::TableOf);
}

Operation<api::Table> Client::UntagTable(std::string name, std::vector<std::string> keys,
                                         CallOptions options) {
  api::Request request;
  request.mutable_update_table()->set_name(std::move(name));
  auto& untag = *request.mutable_update_table()->mutable_untag();
  for (std::string& key : keys) untag.add_keys(std::move(key));
  return Impl::Ask<api::Table>(impl_, std::move(request), Target::Group(0), options.deadline,
                               internal::TableOf);
}

Operation<api::Table> Client::WaitUntilActive(std::string name, CallOptions options) {
  return Impl::Make<api::Table>(
      impl_,
      [name = std::move(name), options](Core& core, Core::Done done) mutable {
        internal::WaitForTable(core, std::move(name), internal::Until::kActive,
                               ToTimeout(options.deadline), std::move(done));
      },
      internal::TableOf);
}

Operation<api::Table> Client::WaitUntilGone(std::string name, CallOptions options) {
  return Impl::Make<api::Table>(
      impl_,
      [name = std::move(name), options](Core& core, Core::Done done) mutable {
        internal::WaitForTable(core, std::move(name), internal::Until::kGone,
                               ToTimeout(options.deadline), std::move(done));
      },
      internal::TableOf);
}

Operation<api::TableSizeResult> Client::TableSize(std::string name, CallOptions options) {
  return Impl::Make<api::TableSizeResult>(
      impl_,
      [name = std::move(name), options](Core& core, Core::Done done) mutable {
        internal::TableSize(core, std::move(name), ToTimeout(options.deadline), std::move(done));
      },
      [](Answer answer) -> Result<api::TableSizeResult> {
        if (answer.outcome != Outcome::kOk) return internal::FailureOf(answer);
        return answer.reply.table_size();
      });
}

Operation<api::Table> Client::UpdateTable(api::UpdateTableRequest change, CallOptions options) {
  api::Request request;
  *request.mutable_update_table() = std::move(change);
  return Impl::Ask<api::Table>(impl_, std::move(request), Target::Group(0), options.deadline,
                               internal::TableOf);
}

Operation<api::Table> Client::AddIndex(std::string table, api::Index index, CallOptions options) {
  api::UpdateTableRequest change;
  change.set_name(std::move(table));
  *change.mutable_add_index() = std::move(index);
  return UpdateTable(std::move(change), options);
}

Operation<api::Table> Client::RemoveIndex(std::string table, std::string index,
                                          CallOptions options) {
  api::UpdateTableRequest change;
  change.set_name(std::move(table));
  change.mutable_remove_index()->set_name(std::move(index));
  return UpdateTable(std::move(change), options);
}

Operation<IndexSizeAnswer> Client::IndexSize(std::string table, std::string index,
                                             CallOptions options) {
  if (index.empty()) {
    return Impl::Invalid<IndexSizeAnswer>(impl_,
                                          absl::InvalidArgumentError("the index's name is empty"));
  }
  return Impl::Make<IndexSizeAnswer>(
      impl_,
      [table = std::move(table), index = std::move(index), options](Core& core, Core::Done done) {
        internal::TableSize(core, table, ToTimeout(options.deadline), std::move(done), index);
      },
      [](Answer answer) -> Result<IndexSizeAnswer> {
        if (answer.outcome != Outcome::kOk) return internal::FailureOf(answer);
        const api::TableSizeResult& size = answer.reply.table_size();
        return IndexSizeAnswer{size.items(), size.bytes(), size.exact(),
                               size.filled_buckets() / double{kBuckets}};
      });
}

Operation<IndexCheck> Client::VerifyIndex(std::string table, std::string index, uint32_t group,
                                          std::string after, CallOptions options) {
  api::Request request;
  api::VerifyIndexRequest& verify = *request.mutable_verify_index();
  verify.set_table(table);
  verify.set_index(std::move(index));
  verify.set_group(group);
  verify.set_after(std::move(after));
  request.set_follows_splits(options.follows_splits);
  return Impl::Ask<IndexCheck>(impl_, std::move(request), Target::Group(group), options.deadline,
                               [table = std::move(table)](Answer answer) {
                                 return internal::IndexCheckOf(std::move(answer), table);
                               });
}

Operation<std::vector<api::Table>> Client::ListTables(CallOptions options) {
  api::Request request;
  request.mutable_map()->set_of_leader(true);
  using Tables = std::vector<api::Table>;
  return Impl::Ask<Tables>(impl_, std::move(request), Target::Group(0), options.deadline,
                           [](Answer answer) -> Result<Tables> {
                             if (answer.outcome != Outcome::kOk) return internal::FailureOf(answer);
                             return Tables(answer.reply.map().tables().begin(),
                                           answer.reply.map().tables().end());
                           });
}

// ---------------------------------------------------------------- the cluster

Operation<api::Map> Client::ClusterMap(CallOptions options) {
  api::Request request;
  request.mutable_map();
  return Impl::Ask<api::Map>(impl_, std::move(request), Target::Any(), options.deadline,
                             [](Answer answer) -> Result<api::Map> {
                               if (answer.outcome != Outcome::kOk)
                                 return internal::FailureOf(answer);
                               return std::move(*answer.reply.mutable_map());
                             });
}

Operation<api::StatusResult> Client::NodeStatus(uint32_t node, CallOptions options) {
  api::Request request;
  request.mutable_status();
  return Impl::Ask<api::StatusResult>(impl_, std::move(request), Target::Node(node),
                                      options.deadline,
                                      [](Answer answer) -> Result<api::StatusResult> {
                                        if (answer.outcome != Outcome::kOk) {
                                          return internal::FailureOf(answer);
                                        }
                                        return std::move(*answer.reply.mutable_status());
                                      });
}

Operation<api::DigestResult> Client::AskDigest(api::DigestRequest request, uint32_t node,
                                               CallOptions options) {
  const Target target = request.index() == 0 ? Target::Group(request.group()) : Target::Node(node);
  api::Request whole;
  *whole.mutable_digest() = std::move(request);
  whole.set_follows_splits(options.follows_splits);
  const auto typed = [](Answer answer) -> Result<api::DigestResult> {
    if (answer.outcome != Outcome::kOk) return internal::FailureOf(answer);
    return std::move(*answer.reply.mutable_digest());
  };
  return Impl::Ask<api::DigestResult>(impl_, std::move(whole), target, options.deadline, typed);
}

Operation<api::DigestResult> Client::BeginDigest(uint32_t group, CallOptions options) {
  return ReplicaDigest(group, /*node=*/0, /*index=*/0, options);
}

Operation<api::DigestResult> Client::ReplicaDigest(uint32_t group, uint32_t node, uint64_t index,
                                                   CallOptions options) {
  api::DigestRequest request;
  request.set_group(group);
  request.set_index(index);
  return AskDigest(std::move(request), node, options);
}

Operation<Nothing> Client::TransferLeader(uint32_t group, uint32_t node, CallOptions options) {
  api::Request request;
  request.mutable_transfer()->set_group(group);
  request.mutable_transfer()->set_node(node);
  request.set_follows_splits(options.follows_splits);
  return Impl::Ask<Nothing>(impl_, std::move(request), Target::Group(group), options.deadline,
                            internal::NothingOf);
}

Operation<api::ClusterResult> Client::ManageCluster(api::ClusterRequest request,
                                                    CallOptions options) {
  api::Request whole;
  *whole.mutable_cluster() = std::move(request);
  const auto typed = [](Answer answer) -> Result<api::ClusterResult> {
    if (answer.outcome != Outcome::kOk) return internal::FailureOf(answer);
    return std::move(*answer.reply.mutable_cluster());
  };
  return Impl::Ask<api::ClusterResult>(impl_, std::move(whole), Target::Group(0), options.deadline,
                                       typed);
}

Operation<api::HotResult> Client::HotKeys(uint32_t node, CallOptions options) {
  api::Request request;
  request.mutable_hot();
  const auto typed = [](Answer answer) -> Result<api::HotResult> {
    if (answer.outcome != Outcome::kOk) return internal::FailureOf(answer);
    return std::move(*answer.reply.mutable_hot());
  };
  return Impl::Ask<api::HotResult>(impl_, std::move(request), Target::Node(node), options.deadline,
                                   typed);
}

Operation<Nothing> Client::RestartNode(uint32_t node, uint64_t boot, CallOptions options) {
  api::Request request;
  request.mutable_restart()->set_boot(boot);
  return Impl::Ask<Nothing>(impl_, std::move(request), Target::Node(node), options.deadline,
                            internal::NothingOf);
}

namespace {

api::Request ExportRequestOf(std::string table, uint32_t group, std::string after,
                             const CallOptions& options) {
  constexpr uint32_t kPageBytes = 1u << 20;
  api::Request request;
  api::ExportRequest& page = *request.mutable_export_();
  page.set_table(std::move(table));
  page.set_group(group);
  page.set_after(std::move(after));
  page.set_limit_bytes(kPageBytes);
  request.set_follows_splits(options.follows_splits);
  return request;
}

Result<EncodedPage> EncodedPageOf(Answer answer) {
  if (answer.outcome != Outcome::kOk) return internal::FailureOf(answer);
  api::ExportResult& page = *answer.reply.mutable_export_();
  return EncodedPage{std::move(*page.mutable_items()), page.after(), CoveredBy(answer.reply)};
}

}  // namespace

Operation<ExportPage> Client::Export(std::string table, uint32_t group, std::string after,
                                     CallOptions options) {
  return Impl::Ask<ExportPage>(impl_,
                               ExportRequestOf(std::move(table), group, std::move(after), options),
                               Target::Group(group), options.deadline, internal::ExportPageOf);
}

Operation<EncodedPage> ExportEncoded(const Client& client, std::string table, uint32_t group,
                                     std::string after, CallOptions options) {
  return Client::Impl::Ask<EncodedPage>(
      Client::Impl::Of(client), ExportRequestOf(std::move(table), group, std::move(after), options),
      Target::Group(group), options.deadline, EncodedPageOf);
}

Operation<Nothing> Client::Sleep(Milliseconds time) {
  const auto pause = ToTimeout(std::clamp<Milliseconds>(time, Milliseconds(0), kDeadlineLimit));
  return Impl::Make<Nothing>(
      impl_, [pause](Core& core, Core::Done done) { core.Sleep(pause, std::move(done)); },
      internal::NothingOf, Impl::kUnreported);
}

const api::GroupDescriptor* GroupOf(const api::Map& map, const Key& key) {
  std::string part;
  model::AppendKeyPart(part, key.partition);
  const uint32_t bucket = BucketOfHash(model::KeyHash(part));
  for (const api::GroupDescriptor& group : map.groups()) {
    if (group.first_bucket() <= bucket && bucket <= group.last_bucket()) return &group;
  }
  return nullptr;
}

}  // namespace fastpath::client
