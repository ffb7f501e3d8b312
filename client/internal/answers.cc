#include "client/internal/answers.h"

#include <bit>

#include "absl/strings/str_cat.h"
#include "client/internal/micros.h"
#include "partition/model/capacity.h"
#include "partition/model/codec.h"
#include "partition/protocol/bucket_walk.h"

namespace fastpath::client::internal {
namespace {

// The server executed the request, but its answer cannot be read.
Failure Unreadable(Outcome outcome, const absl::Status& why) {
  return Failure{outcome, api::INTERNAL,
                 absl::StrCat("the answer holds a malformed item: ", why.message()), std::nullopt};
}

const Value* Follow(const Value* value, const api::Step& step) {
  if (step.has_name()) {
    return value->is(model::Type::kMap) ? value->map().Find(step.name()) : nullptr;
  }
  if (!value->is(model::Type::kList) || value->list().empty()) return nullptr;
  // For a list, the answer holds only the elements that changed.
  const std::vector<Value>& list = value->list();
  return &list[std::min<size_t>(step.index(), list.size() - 1)];
}

void AddReasons(const api::TransactWriteResult& result, Failure& failure) {
  std::string names;
  for (const api::TransactReason& reason : result.reasons()) {
    CancellationReason& out = failure.reasons.emplace_back();
    out.code = reason.code();
    out.message = reason.message();
    absl::StrAppend(&names, names.empty() ? "" : ", ", ReasonName(reason.code()));
    if (reason.item().empty()) continue;
    absl::StatusOr<Item> decoded = model::DecodeItem(reason.item());
    if (decoded.ok()) out.item = *std::move(decoded);
  }
  if (names.empty()) return;
  failure.message = absl::StrCat(
      "Transaction cancelled, please refer cancellation reasons for specific reasons [", names,
      "]");
}

}  // namespace

Failure FailureOf(const Answer& answer) {
  Failure failure{answer.outcome, answer.reply.code(), answer.reply.message(), std::nullopt};
  const std::string& item = answer.reply.write().item();
  if (!item.empty()) {
    absl::StatusOr<Item> decoded = model::DecodeItem(item);
    if (decoded.ok()) failure.item = *std::move(decoded);
  }
  if (answer.reply.write().has_capacity()) failure.capacity = answer.reply.write().capacity();
  if (answer.reply.has_throttled()) failure.throttled = answer.reply.throttled();
  if (answer.reply.has_not_fresh()) failure.not_fresh = answer.reply.not_fresh();
  AddReasons(answer.reply.transact_write(), failure);
  return failure;
}

Result<WriteAnswer> WriteAnswerOf(const Answer& answer) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  WriteAnswer result{.version = answer.reply.write().version(),
                     .shift_us = answer.reply.shift_s() * kSecond_us};
  if (answer.reply.write().has_capacity()) result.capacity = answer.reply.write().capacity();
  if (const std::string& item = answer.reply.write().item(); !item.empty()) {
    absl::StatusOr<Item> decoded = model::DecodeItem(item);
    if (!decoded.ok()) return Unreadable(Outcome::kUnknown, decoded.status());
    result.item = *std::move(decoded);
  }
  return result;
}

Result<ProjectAnswer> ProjectAnswerOf(Answer answer) {
  const bool stale = answer.outcome == Outcome::kRefused && answer.reply.code() == api::STALE;
  if (answer.outcome != Outcome::kOk && !stale) return FailureOf(answer);
  const auto& missing = answer.reply.write().missing();
  return ProjectAnswer{.version = answer.reply.write().version(),
                       .stale = stale,
                       .missing = {missing.begin(), missing.end()},
                       .cut = answer.reply.write().cut()};
}

Result<GetAnswer> GetAnswerOf(const Answer& answer) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  const api::GetResult& got = answer.reply.get();
  GetAnswer result;
  if (got.has_capacity()) result.capacity = got.capacity();
  if (!got.found()) return result;
  absl::StatusOr<Item> decoded = model::DecodeItem(got.item());
  if (!decoded.ok()) return Unreadable(Outcome::kRefused, decoded.status());
  result.item = *std::move(decoded);
  result.version = got.version();
  return result;
}

namespace {

absl::StatusOr<Key> KeyOf(const api::Key& proto, const std::string& table) {
  absl::StatusOr<Value> partition = model::DecodeValue(proto.partition());
  if (!partition.ok()) return partition.status();
  if (proto.sort().empty()) return Key(table, *std::move(partition));
  absl::StatusOr<Value> sort = model::DecodeValue(proto.sort());
  if (!sort.ok()) return sort.status();
  return Key(table, *std::move(partition), *std::move(sort));
}

absl::Status DecodeImage(const std::string& encoded, std::optional<Item>& image) {
  if (encoded.empty()) return absl::OkStatus();
  absl::StatusOr<Item> decoded = model::DecodeItem(encoded);
  if (!decoded.ok()) return decoded.status();
  image = *std::move(decoded);
  return absl::OkStatus();
}

}  // namespace

Result<Page> PageOf(Answer answer, const std::string& table) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  const api::PageResult& got = answer.reply.page();
  Page page;
  page.items.reserve(static_cast<size_t>(got.items_size()));
  for (const std::string& item : got.items()) {
    absl::StatusOr<Item> decoded = model::DecodeItem(item);
    if (!decoded.ok()) return Unreadable(Outcome::kRefused, decoded.status());
    page.items.push_back(*std::move(decoded));
  }
  page.count = got.count();
  page.scanned_count = got.scanned_count();
  if (got.has_last_key()) {
    absl::StatusOr<Key> key = KeyOf(got.last_key(), table);
    if (!key.ok()) return Unreadable(Outcome::kRefused, key.status());
    page.last_key = *std::move(key);
    if (got.has_last_index_key()) page.last_key->in_index = got.last_index_key();
  }
  if (got.has_capacity()) page.capacity = got.capacity();
  return page;
}

Result<SearchAnswer> SearchAnswerOf(const Answer& answer) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  const api::PageResult& got = answer.reply.page();
  SearchAnswer found;
  for (int i = 0; i < got.items_size(); ++i) {
    absl::StatusOr<Item> decoded = model::DecodeItem(got.items(i));
    if (!decoded.ok()) return Unreadable(Outcome::kRefused, decoded.status());
    found.matches.push_back({*std::move(decoded), std::bit_cast<double>(got.scores(i))});
  }
  if (got.has_capacity()) found.capacity = got.capacity();
  return found;
}

Result<IndexCheck> IndexCheckOf(Answer answer, const std::string& table) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  const api::VerifyIndexResult& got = answer.reply.verify_index();
  IndexCheck check{.items = got.items(),
                   .rows = got.rows(),
                   .after = got.after(),
                   .covered = CoveredBy(answer.reply)};
  for (const auto& [from, to] :
       {std::pair(&got.missing(), &check.missing), std::pair(&got.wrong(), &check.wrong),
        std::pair(&got.stray(), &check.stray)}) {
    for (const api::Key& proto : *from) {
      absl::StatusOr<Key> key = KeyOf(proto, table);
      if (!key.ok()) return Unreadable(Outcome::kRefused, key.status());
      to->push_back(*std::move(key));
    }
  }
  return check;
}

Result<api::RegionResult> RegionResultOf(Answer answer) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  return std::move(*answer.reply.mutable_region());
}

Result<RegionCheck> RegionCheckOf(const Answer& answer, const std::string& table) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  const api::RegionResult::Verified& got = answer.reply.region().verified();
  RegionCheck check{.keys = got.states(),
                    .unsettled = got.unsettled(),
                    .settings = {got.settings().begin(), got.settings().end()},
                    .after = got.after()};
  for (const auto& difference : got.differences()) {
    absl::StatusOr<Key> key = KeyOf(difference.key(), table);
    if (!key.ok()) return Unreadable(Outcome::kRefused, key.status());
    check.differences.push_back({*std::move(key), difference.region(), difference.problem()});
  }
  return check;
}

Result<ExportPage> ExportPageOf(Answer answer) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  ExportPage page;
  for (const std::string& item : answer.reply.export_().items()) {
    absl::StatusOr<Item> decoded = model::DecodeItem(item);
    if (!decoded.ok()) return Unreadable(Outcome::kRefused, decoded.status());
    page.items.push_back(*std::move(decoded));
  }
  page.after = answer.reply.export_().after();
  page.covered = CoveredBy(answer.reply);
  return page;
}

Result<StreamPage> StreamPageOf(const Answer& answer, const std::string& table) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  const api::ReadStreamResult& got = answer.reply.read_stream();
  StreamPage page{{}, got.space(), got.after(), got.last(), got.trimmed(), got.closed()};
  page.covered = CoveredBy(answer.reply);
  page.successors.assign(got.successors().begin(), got.successors().end());
  page.parent = got.parent();
  page.before_stream = got.before_stream();
  page.bound = got.bound();
  page.locked = got.locked();
  page.other_spaces.assign(got.other_spaces().begin(), got.other_spaces().end());
  page.other_lasts.assign(got.other_lasts().begin(), got.other_lasts().end());
  page.log_time = answer.reply.log_time();
  page.replaced_by = got.replaced_by();
  page.witness = got.witness();
  page.records.reserve(static_cast<size_t>(got.records_size()));
  for (const api::StreamRecord& proto : got.records()) {
    absl::StatusOr<Key> key = KeyOf(proto.key(), table);
    if (!key.ok()) return Unreadable(Outcome::kRefused, key.status());
    page.records.push_back({.sequence = proto.sequence(),
                            .stamp = proto.stamp(),
                            .kind = proto.kind(),
                            .key = *std::move(key),
                            .cause = proto.cause(),
                            .transaction = proto.transaction(),
                            .source = proto.source(),
                            .shift_us = proto.shift_s() * kSecond_us,
                            .restore_time = proto.restore_time(),
                            .written = proto.written()});
    absl::Status decoded = DecodeImage(proto.old_item(), page.records.back().old_item);
    decoded.Update(DecodeImage(proto.new_item(), page.records.back().new_item));
    if (!decoded.ok()) return Unreadable(Outcome::kRefused, decoded);
  }
  return page;
}

Result<OwedPage> OwedPageOf(const Answer& answer, const std::string& table) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  const api::ReadOwedResult& got = answer.reply.read_owed();
  OwedPage page{.after = got.after(),
                .waiting = got.waiting(),
                .aside = got.aside(),
                .bytes = got.bytes(),
                .limit_bytes = got.limit_bytes(),
                .now = answer.reply.log_time(),
                .shift_us = answer.reply.shift_s() * kSecond_us,
                .covered = CoveredBy(answer.reply),
                .witness = got.witness()};
  for (const api::Owed& proto : got.rows()) {
    absl::StatusOr<Key> key = KeyOf(proto.key(), table);
    if (!key.ok()) return Unreadable(Outcome::kRefused, key.status());
    absl::StatusOr<Item> values = model::DecodeItem(proto.values());
    if (!values.ok()) return Unreadable(Outcome::kRefused, values.status());
    page.rows.push_back({.key = *std::move(key),
                         .version = proto.version(),
                         .since = proto.since(),
                         .values = *std::move(values),
                         .removed = {proto.removed().begin(), proto.removed().end()},
                         .deleted = proto.deleted(),
                         .refusal = proto.refusal(),
                         .row = proto.row(),
                         .saved = proto.saved()});
    for (const api::Owed::Older& draft : proto.older())
      page.rows.back().older[draft.name()] = draft.saved();
    for (const api::Owed::Ended& ended : proto.ended()) {
      values = model::DecodeItem(ended.values());
      if (!values.ok()) return Unreadable(Outcome::kRefused, values.status());
      page.rows.back().ended.push_back({ended.at(),
                                        ended.row(),
                                        *std::move(values),
                                        {ended.removed().begin(), ended.removed().end()},
                                        ended.pending(),
                                        ended.by_copy()});
    }
  }
  return page;
}

Result<Nothing> NothingOf(const Answer& answer) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  return Nothing{};
}

Result<model::Number> Incremented(const Answer& answer, const api::Path& path,
                                  const model::Number& delta) {
  Result<WriteAnswer> written = WriteAnswerOf(answer);
  if (!written.ok()) return written.failure();
  const Value* value = nullptr;
  if (written->item && path.steps_size() > 0) value = written->item->Find(path.steps(0).name());
  for (int i = 1; i < path.steps_size() && value != nullptr; ++i) {
    value = Follow(value, path.steps(i));
  }
  // An index past the list's end appends, so the path does not lead to the new element.
  if (value == nullptr && path.steps().rbegin()->has_index()) return delta;
  if (value == nullptr || !value->is(model::Type::kNumber)) {
    return Failure{Outcome::kUnknown, api::INTERNAL, "the answer lacks the new value",
                   std::nullopt};
  }
  return value->number();
}

Result<api::Table> TableOf(Answer answer) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  return std::move(*answer.reply.mutable_table());
}

namespace {

// If nothing of the batch was done, the whole call fails with the first refusal.
std::optional<Failure> NothingDone(const BatchEnd& end, const std::vector<BatchLeft>& refused) {
  if (end.refusal.outcome != Outcome::kOk) return FailureOf(end.refusal);
  if (refused.empty() || refused.size() < end.answers.size()) return std::nullopt;
  return refused.front().why;
}

}  // namespace

Result<BatchGetAnswer> BatchGetAnswerOf(const BatchEnd& end) {
  BatchGetAnswer result;
  result.items.resize(end.answers.size());
  google::protobuf::RepeatedPtrField<api::Capacity> capacity;
  for (size_t i = 0; i < end.answers.size(); ++i) {
    Result<GetAnswer> got = GetAnswerOf(end.answers[i]);
    if (!got.ok()) {
      result.unprocessed.push_back({i, got.failure()});
      continue;
    }
    if (got->capacity) model::AddCapacity(*got->capacity, capacity);
    result.items[i] = {std::move(got->item), got->version};
  }
  if (auto failure = NothingDone(end, result.unprocessed)) return *std::move(failure);
  result.capacity.assign(capacity.begin(), capacity.end());
  return result;
}

Result<BatchWriteAnswer> BatchWriteAnswerOf(BatchEnd end) {
  BatchWriteAnswer result;
  google::protobuf::RepeatedPtrField<api::Capacity> capacity;
  for (size_t i = 0; i < end.answers.size(); ++i) {
    const Answer& answer = end.answers[i];
    if (answer.reply.write().has_capacity()) {
      model::AddCapacity(answer.reply.write().capacity(), capacity);
    }
    if (answer.outcome == Outcome::kOk) continue;
    auto& left = answer.outcome == Outcome::kRefused ? result.unprocessed : result.unknown;
    left.push_back({i, FailureOf(answer)});
  }
  if (auto failure = NothingDone(end, result.unprocessed)) return *std::move(failure);
  result.capacity.assign(capacity.begin(), capacity.end());
  return result;
}

Result<TransactWriteAnswer> TransactWriteAnswerOf(Answer answer) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  TransactWriteAnswer result;
  const auto& capacity = answer.reply.transact_write().capacity();
  result.capacity.assign(capacity.begin(), capacity.end());
  for (const api::ProjectResult& told : answer.reply.transact_write().projected()) {
    result.projected[told.item()] = {.stale = told.code() == api::STALE,
                                     .missing = {told.missing().begin(), told.missing().end()},
                                     .too_old = told.code() == api::TOO_OLD};
  }
  return result;
}

Result<TransactGetAnswer> TransactGetAnswerOf(Answer answer, int asked) {
  if (answer.outcome != Outcome::kOk) return FailureOf(answer);
  const api::TransactGetResult& got = answer.reply.transact_get();
  if (got.items_size() != asked) {
    return Failure{Outcome::kRefused, api::INTERNAL, "the answer lacks items", std::nullopt};
  }
  TransactGetAnswer result;
  for (const api::GetResult& item : got.items()) {
    TransactGetAnswer::Read& read = result.items.emplace_back();
    if (!item.found()) continue;
    absl::StatusOr<Item> decoded = model::DecodeItem(item.item());
    if (!decoded.ok()) return Unreadable(Outcome::kRefused, decoded.status());
    read.item = *std::move(decoded);
    read.version = item.version();
  }
  result.capacity.assign(got.capacity().begin(), got.capacity().end());
  return result;
}

}  // namespace fastpath::client::internal
