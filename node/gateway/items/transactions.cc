// TransactWriteItems and TransactGetItems.
#include "node/gateway/items/transactions.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/internal/transact.h"
#include "client/transaction.h"
#include "node/gateway/items/expressions.h"
#include "node/gateway/items/item_collections.h"
#include "node/gateway/items/operations.h"
#include "node/gateway/items/results.h"
#include "node/gateway/items/write_checks.h"
#include "node/gateway/wire/list_answer.h"
#include "node/gateway/wire/values.h"
#include "partition/commands/limits.h"
#include "partition/expression/evaluate.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"
#include "partition/protocol/frame.h"

namespace fastpath::node::gateway {
namespace {

constexpr int64_t kItemsLimit = partition::kTransactItemLimit;
constexpr int64_t kTokenLimit = partition::kTokenLimitBytes;
constexpr Micros kRepeatReadTimeout_us = 1'000'000;  // The write is done, and its answer waits.

absl::Status Wrong(absl::string_view what) { return absl::InvalidArgumentError(what); }

Shape PartShape(std::vector<Member> own, Shape condition = Text()) {
  std::vector<Member> members = {
      {"TableName", TableName()},
      {"ConditionExpression", std::move(condition)},
      {"ExpressionAttributeNames", NamesShape()},
      {"ExpressionAttributeValues", AttributeMapShape()},
      {"ReturnValuesOnConditionCheckFailure", OneOf({"ALL_OLD", "NONE"})}};
  std::move(own.begin(), own.end(), std::back_inserter(members));
  return Structure(std::move(members));
}

Shape KeyMember() { return AttributeMapShape().Required(); }

// The one action of an item.
absl::StatusOr<std::pair<std::string_view, dom::object>> ActionOf(const dom::element& item) {
  static constexpr std::string_view kActions[] = {"Put", "Update", "Delete", "ConditionCheck"};
  const dom::object actions = ObjectOf(item);
  std::optional<std::pair<std::string_view, dom::object>> found;
  for (const std::string_view name : kActions) {
    const auto action = Find(actions, name);
    if (!action) continue;
    if (found) {
      return Wrong("TransactItems can only contain one of Check, Put, Update or Delete");
    }
    found = {name, ObjectOf(*action)};
  }
  if (!found) {
    return Wrong(
        "Invalid Request: TransactWriteRequest should contain Delete or Put or Update request");
  }
  return *found;
}

// ---------------------------------------------------------------------- writes

template <class Write>
absl::Status ReadCommon(const dom::object& action, Expressions& expressions, Write& write) {
  if (absl::Status bad = expressions.Condition("ConditionExpression", write); !bad.ok()) return bad;
  write.set_return_item_on_failure(TextOf(action, "ReturnValuesOnConditionCheckFailure") ==
                                   "ALL_OLD");
  return absl::OkStatus();
}

// FailedPrecondition: the key does not match the table's schema, or a value is empty or too long.
template <class Write>
absl::Status ReadKeyOf(const dom::object& action, const api::Table& table, Write& write,
                       Mismatch& mismatch) {
  auto attributes = ReadItem(*Find(action, "Key"));
  if (!attributes.ok()) return attributes.status();
  auto key = KeyOf(*attributes, table);
  if (!key.ok()) {
    mismatch = Mismatch::kKey;
    return key.status();
  }
  write.mutable_key()->Swap(&*key);
  const absl::Status bad = model::EncodeKey(table, write.key()).status();
  if (!bad.ok()) mismatch = MismatchOf(write.key());
  return Suspect(bad);
}

// Everything that needs no table.
absl::Status ReadAction(std::string_view kind, const dom::object& action, Expressions& expressions,
                        api::TransactItem& to) {
  absl::Status status;
  if (kind == "Put") {
    auto item = ReadEncodedItem(*Find(action, "Item"));
    if (!item.ok()) return item.status();
    to.mutable_put()->set_item(*std::move(item));
    status = ReadCommon(action, expressions, *to.mutable_put());
  } else if (kind == "Update") {
    status = expressions.Update("UpdateExpression", *to.mutable_update()->mutable_update());
    if (status.ok()) status = ReadCommon(action, expressions, *to.mutable_update());
  } else if (kind == "Delete") {
    status = ReadCommon(action, expressions, *to.mutable_delete_());
  } else {
    status = ReadCommon(action, expressions, *to.mutable_check());
  }
  return status.ok() ? expressions.Close() : status;
}

absl::Status ReadByTable(const dom::object& action, const api::Table& table, api::TransactItem& to,
                         Mismatch& mismatch) {
  if (to.has_delete_()) return ReadKeyOf(action, table, *to.mutable_delete_(), mismatch);
  if (to.has_check()) return ReadKeyOf(action, table, *to.mutable_check(), mismatch);
  if (to.has_update()) {
    absl::Status bad = ReadKeyOf(action, table, *to.mutable_update(), mismatch);
    if (bad.ok()) bad = Suspect(expression::ValidateUpdate(table, to.update().update()));
    if (!bad.ok()) return bad;
  }
  absl::Status bad = to.has_put() ? CheckKeyOf(to.put().item(), table)
                                  : CheckUpdateOf(to.update().update(), table);
  if (absl::IsFailedPrecondition(bad)) mismatch = MismatchOf(to, table);
  return bad;
}

absl::Status ReadWrite(Call& call, const dom::element& json, api::TransactItem& to,
                       Mismatch& mismatch) {
  auto action = ActionOf(json);
  if (!action.ok()) return action.status();
  const auto& [kind, parameters] = *action;
  to.set_table(std::string(TextOf(parameters, "TableName")));
  auto expressions =
      Expressions::OpenAction(parameters, {"UpdateExpression", "ConditionExpression"});
  if (!expressions.ok()) return expressions.status();
  absl::Status bad = ReadAction(kind, parameters, *expressions, to);
  if (!bad.ok()) return bad;
  auto table = call.Table(to.table());
  return table.ok() ? ReadByTable(parameters, **table, to, mismatch) : table.status();
}

// Reads the items into `request`. Any mistake but a mismatch is an error of the whole call.
template <class Request, class Item>
absl::Status ReadItems(Call& call, Request& request, Mismatches& mismatches,
                       absl::Status (*read)(Call&, const dom::element&, Item&, Mismatch&)) {
  GrowingRequest growing(kClientFrameLimitBytes);
  for (const dom::element json : ArrayOf(*Find(call.parameters, "TransactItems"))) {
    Item& item = *request.add_items();
    Mismatch mismatch = Mismatch::kNone;
    absl::Status bad = read(call, json, item, mismatch);
    bad = mismatches.Note(call, request.items_size() - 1, mismatch, std::move(bad));
    if (bad.ok()) bad = growing.Add(item);
    if (!bad.ok()) return bad;
  }
  return absl::OkStatus();
}

// A read of the transaction's items that returns little besides its capacity.
api::TransactGetRequest CapacityReadOf(Core& core, const api::TransactWriteRequest& write) {
  api::TransactGetRequest read;
  read.set_return_capacity(true);
  for (const api::TransactItem& item : write.items()) {
    const api::Table& table = *core.FindTable(item.table());
    api::TransactGetItem& get = *read.add_items();
    get.set_table(item.table());
    *get.mutable_key() = KeyOfAction(item, table);
    get.add_projection()->add_steps()->set_name(table.partition_key().name());
  }
  return read;
}

// Only the answer to a repeated transaction lacks the capacity that was asked for.
Core::Done WithCapacityOfRepeat(const Call& call, api::TransactGetRequest read, Core::Done done) {
  api::Caller caller = call.sender.caller.forwarded;
  caller.set_follow_up(true);
  return [&core = call.core, caller = std::move(caller), read = std::move(read),
          done = std::move(done)](Answer written) mutable {
    if (written.outcome != Outcome::kOk || written.reply.transact_write().capacity_size() > 0) {
      return done(std::move(written));
    }
    const Core::Acting acting(core, &caller);
    client::internal::RunTransactGet(
        core, std::move(read), kRepeatReadTimeout_us,
        [written = std::move(written), done = std::move(done)](const Answer& got) mutable {
          *written.reply.mutable_transact_write()->mutable_capacity() =
              got.reply.transact_get().capacity();
          done(std::move(written));
        });
  };
}

HttpResponse TransactWritten(const Answer& answer, WantsCapacity wants, int items) {
  if (answer.reply.code() == api::TRANSACTION_CANCELLED) {
    const Reasons& reasons = answer.reply.transact_write().reasons();
    // Without reasons, its coordinators were lost again and again.
    return Render(reasons.empty() ? CancelledByConflicts(items) : Cancelled(reasons));
  }
  if (answer.outcome != Outcome::kOk) return Render(ErrorOf(answer));
  model::JsonWriter json;
  json.BeginObject();
  WriteCapacities(json, answer.reply.transact_write().capacity(), wants, true);
  return Json(json.EndObject().Take());
}

// ------------------------------------------------------------------------ reads

absl::Status ReadGet(Call& call, const dom::element& json, api::TransactGetItem& to,
                     Mismatch& mismatch) {
  const dom::object get = ObjectOf(*Find(ObjectOf(json), "Get"));
  to.set_table(std::string(TextOf(get, "TableName")));
  auto expressions = Expressions::OpenAction(get, {"ProjectionExpression"});
  if (!expressions.ok()) return expressions.status();
  absl::Status bad = expressions->Projection(*to.mutable_projection());
  if (bad.ok()) bad = expressions->Close();
  if (!bad.ok()) return bad;
  auto table = call.Table(to.table());
  return table.ok() ? ReadKeyOf(get, **table, to, mismatch) : table.status();
}

// The items of a transactional read, for AnswerWithList.
struct TransactGetList {
  size_t bytes() const { return result.ByteSizeLong(); }
  size_t size() const { return static_cast<size_t>(result.items_size()); }
  static void Begin(model::JsonWriter& json) { json.Name("Responses").BeginArray(); }
  void Write(model::JsonWriter& json, size_t i) const {
    const api::GetResult& item = result.items(static_cast<int>(i));
    json.BeginObject();
    // Unlike GetItem, it gives no empty item if the projection selects nothing.
    if (!item.item().empty()) AppendAnswerItem(json.Name("Item").ForRaw(), item.item(), plain);
    json.EndObject();
  }
  void End(model::JsonWriter& json) const {
    WriteCapacities(json.EndArray(), result.capacity(), wants, true);
  }

  api::TransactGetResult result;
  WantsCapacity wants = WantsCapacity::kNone;
  bool plain = false;
};

}  // namespace

Error Cancelled(const Reasons& reasons) {
  // SDKs do not retry a TransactionCanceledException.
  if (const auto* throttled = client::internal::OnlyReason(reasons, api::OVERLOADED)) {
    return ServiceError("ThrottlingException", "Transaction cancelled: " + throttled->message());
  }
  std::vector<std::string> codes;
  model::JsonWriter json;
  json.BeginArray();
  for (const api::TransactReason& reason : reasons) {
    codes.push_back(client::ReasonName(reason.code()));
    json.BeginObject().Name("Code").String(codes.back());
    if (!reason.message().empty()) json.Name("Message").String(reason.message());
    if (!reason.item().empty()) {
      json.Name("Item");
      WriteItem(json, reason.item());
    }
    json.EndObject();
  }
  json.EndArray();
  Error error = ServiceError("TransactionCanceledException",
                             absl::StrCat(std::string(partition::kCancelledMessage), " [",
                                          absl::StrJoin(codes, ", "), "]"));
  error.members = absl::StrCat("\"CancellationReasons\":", json.text());
  return error;
}

Error CancelledByConflicts(int items) {
  Reasons reasons;
  for (int i = 0; i < items; ++i) reasons.Add()->set_code(api::CONFLICT);
  return Cancelled(reasons);
}

absl::Status Mismatches::Note(const Call& call, int place, Mismatch mismatch,
                              absl::Status checked) {
  if (mismatch == Mismatch::kNone || call.restart) return checked;
  messages_.emplace_back(place, ErrorOf(checked).message);
  if (mismatch == Mismatch::kKey) lacks_key_ = true;
  return absl::OkStatus();
}

bool Mismatches::CancelledHere(Call& call, int items, bool writes) const {
  if (!lacks_key_) return false;
  Reasons reasons;
  while (reasons.size() < items) reasons.Add();
  WriteTo(reasons);
  const Error cancelled = Cancelled(reasons), refused = ErrorOf(Wrong(messages_.front().second));
  const std::string_view token = call.Text("ClientRequestToken");
  if (!writes || token.empty()) {
    call.TakeEnd()(Render(writes && call.sender.earlier_tries > 0 ? refused : cancelled));
    return true;
  }
  api::Request look_up;
  look_up.mutable_transact_write()->set_token(std::string(token));
  call.Send(std::move(look_up), Target::Key(), [=](const Answer& answer) {
    const api::Code code = answer.reply.code();
    if (code == api::INVALID && answer.reply.has_transact_write()) return Render(cancelled);
    return Render(code == api::TOKEN_MISMATCH ? refused : ErrorOf(answer));
  });
  return true;
}

Core::Done Mismatches::Reporting(Core::Done done) const {
  if (messages_.empty()) return done;
  return [all = *this, done = std::move(done)](Answer answer) mutable {
    if (answer.reply.code() == api::TRANSACTION_CANCELLED) {
      all.WriteTo(*answer.reply.mutable_transact_write()->mutable_reasons());
    }
    done(std::move(answer));
  };
}

void Mismatches::WriteTo(Reasons& reasons) const {
  // A later try of the call may still run, so the answer must stay a throttle.
  if (client::internal::OnlyReason(reasons, api::OVERLOADED) != nullptr) return;
  for (const auto& [place, message] : messages_) {
    if (place >= reasons.size()) continue;
    reasons[place].set_code(api::INVALID);
    reasons[place].set_message(message);
    reasons[place].clear_item();
  }
}

void SendTransactWrite(Call& call, api::TransactWriteRequest request, Core::Done done) {
  request.set_return_capacity(WantsCapacityOf(call) != WantsCapacity::kNone);
  request.set_token(std::string(call.Text("ClientRequestToken")));
  call.Identify(*request.mutable_session());
  if (request.return_capacity() && !request.token().empty()) {
    done = WithCapacityOfRepeat(call, CapacityReadOf(call.core, request), std::move(done));
  }
  client::internal::RunTransactWrite(call.core, std::move(request), false, 0, std::move(done),
                                     call.sender.earlier_tries);
}

const Shape& TransactWriteItemsShape() {
  static const Shape shape = Structure(
      {{"TransactItems",
        ListOf(
            Structure({{"Put", PartShape({{"Item", KeyMember()}})},
                       {"Update",
                        PartShape({{"Key", KeyMember()}, {"UpdateExpression", Text().Required()}})},
                       {"Delete", PartShape({{"Key", KeyMember()}})},
                       {"ConditionCheck", PartShape({{"Key", KeyMember()}}, Text().Required())}}))
            .Required()
            .Between(1, kItemsLimit)},
       {"ClientRequestToken", Text().Between(1, kTokenLimit)},
       {"ReturnConsumedCapacity", CapacityShape()},
       {"ReturnItemCollectionMetrics", OneOf({"SIZE", "NONE"})}});
  return shape;
}

const Shape& TransactGetItemsShape() {
  static const Shape shape =
      Structure({{"TransactItems",
                  ListOf(Structure({{"Get", Structure({{"TableName", TableName()},
                                                       {"Key", KeyMember()},
                                                       {"ProjectionExpression", Text()},
                                                       {"ExpressionAttributeNames", NamesShape()}})
                                                .Required()}}))
                      .Required()
                      .Between(1, kItemsLimit)},
                 {"ReturnConsumedCapacity", CapacityShape()}});
  return shape;
}

absl::Status TransactWriteItems(Call& call) {
  api::TransactWriteRequest request;
  const WantsCapacity wants = WantsCapacityOf(call);
  Mismatches mismatches;
  if (absl::Status bad = ReadItems(call, request, mismatches, ReadWrite); !bad.ok()) return bad;
  const int items = request.items_size();
  if (mismatches.CancelledHere(call, items, /*writes=*/true)) return absl::OkStatus();
  ItemCollections collections(call, ItemCollections::Form::kByTable);
  for (const api::TransactItem& item : request.items()) collections.Add(item);
  SendTransactWrite(
      call, std::move(request),
      mismatches.Reporting([wants, items, end = collections.TakeEnd()](Answer answer) mutable {
        end(TransactWritten(answer, wants, items));
      }));
  return absl::OkStatus();
}

absl::Status TransactGetItems(Call& call) {
  api::TransactGetRequest request;
  request.set_fresh(api::FRESH_IF_SET);
  const WantsCapacity wants = WantsCapacityOf(call);
  request.set_return_capacity(wants != WantsCapacity::kNone);
  Mismatches mismatches;
  if (absl::Status bad = ReadItems(call, request, mismatches, ReadGet); !bad.ok()) return bad;
  const int items = request.items_size();
  if (mismatches.CancelledHere(call, items, /*writes=*/false)) return absl::OkStatus();
  client::internal::RunTransactGet(
      call.core, std::move(request), 0,
      [wants, items, plain = call.sender.plain_items, slicer = call.slicer,
       end = call.TakeEnd()](Answer answer) mutable {
        // A conflict until the deadline. Any of the items may be the one that other writes kept
        // changing.
        if (answer.reply.code() == api::CONFLICT) return end(Render(CancelledByConflicts(items)));
        if (answer.outcome != Outcome::kOk) return end(Render(ErrorOf(answer)));
        AnswerWithList(
            slicer, TransactGetList{std::move(*answer.reply.mutable_transact_get()), wants, plain},
            std::move(end));
      });
  return absl::OkStatus();
}

}  // namespace fastpath::node::gateway
