// BatchExecuteStatement: independent statements on one item each, sent all at once.
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/gateway/items/results.h"
#include "node/gateway/partiql/operations.h"
#include "node/gateway/partiql/statements.h"
#include "node/gateway/wire/list_answer.h"
#include "node/gateway/wire/values.h"
#include "partition/model/capacity.h"

namespace fastpath::node::gateway::partiql {
namespace {

constexpr int64_t kBatchStatementsLimit = 25;

struct BatchEntry {
  std::string table;  // Empty: the statement did not parse.
  Statement::Kind kind = Statement::Kind::kSelect;
  api::Key key;
  Selection selection;
  api::Request request;  // Until it is sent.
  Answer answer;
  std::optional<Error> error;
  bool sent = false;
};

struct StatementBatch {
  std::vector<BatchEntry> entries;
  size_t pending = 0;
  bool writes = false;
  bool counts_once = false;  // It writes, and the SDK's next try will be recognised.
  WantsCapacity wants = WantsCapacity::kNone;
  Slicer* slicer = nullptr;
  Call::End end;
};

absl::Status ReadEntry(Call& call, const dom::object& asked, uint64_t place, BatchEntry& entry) {
  auto statement = ReadStatement(asked, /*in_transaction=*/false);
  if (!statement.ok()) return statement.status();
  entry.table = statement->table;
  entry.kind = statement->kind;
  auto plan = PlanItemOf(call, asked, *std::move(statement));
  if (!plan.ok()) return plan.status();
  entry.key = plan->key;
  if (entry.kind != Statement::Kind::kSelect) {
    entry.request = WriteRequestOf(call, std::move(plan->action), place);
    return absl::OkStatus();
  }
  entry.selection = std::move(plan->selection);
  api::GetRequest& get = *entry.request.mutable_get();
  get.set_table(entry.table);
  *get.mutable_key() = entry.key;
  *get.mutable_projection() = entry.selection.Projection();
  SetConsistent(FlagOf(asked, "ConsistentRead"), get);
  get.set_return_capacity(WantsCapacityOf(call) != WantsCapacity::kNone);
  return absl::OkStatus();
}

// Returns only the errors of the whole call.
absl::Status ReadBatch(Call& call, StatementBatch& batch) {
  bool reads = false, writes = false;
  absl::Status suspect;
  std::set<std::tuple<std::string, std::string, std::string>> items;
  for (const dom::element json : ArrayOf(*Find(call.parameters, "Statements"))) {
    BatchEntry& entry = batch.entries.emplace_back();
    absl::Status status = ReadEntry(call, ObjectOf(json), batch.entries.size(), entry);
    if (absl::IsOutOfRange(status)) return status;
    if (absl::IsNotFound(status) || absl::IsFailedPrecondition(status)) suspect = status;
    if (!entry.table.empty()) (entry.kind == Statement::Kind::kSelect ? reads : writes) = true;
    if (reads && writes) {
      return absl::InvalidArgumentError("Read and write statements cannot be mixed in one batch");
    }
    if (!status.ok()) {
      entry.error = ErrorOf(status);
    } else if (!items.emplace(entry.table, entry.key.partition(), entry.key.sort()).second) {
      return absl::FailedPreconditionError("Provided list of item keys contains duplicates");
    }
  }
  batch.writes = writes;
  batch.counts_once = writes && !call.sender.identity.empty();
  // An error that an old schema may have caused stands only after the call has started again.
  return call.restart ? suspect : absl::OkStatus();
}

struct BatchCode {
  std::string_view exception, name;
  bool transient = false;  // It does not tell what an earlier try of the call did.
};

BatchCode BatchCodeOf(const Error& error) {
  static constexpr BatchCode kCodes[] = {
      {"#ConditionalCheckFailedException", "ConditionalCheckFailed"},
      {"#AccessDeniedException", "AccessDenied"},
      {"#DuplicateItemException", "DuplicateItem"},
      {"#ResourceNotFoundException", "ResourceNotFound"},
      {"#ValidationException", "ValidationError"},
      {"#ProvisionedThroughputExceededException", "ProvisionedThroughputExceeded"},
      {"#ThrottlingException", "ThrottlingError", true},
      {"#NotFreshException", "ThrottlingError", true},
      {"#TransactionConflictException", "TransactionConflict", true}};
  for (const BatchCode& code : kCodes) {
    if (error.type.ends_with(code.exception)) return code;
  }
  return {.name = "InternalServerError", .transient = true};
}

void WriteEntry(model::JsonWriter& json, const BatchEntry& entry) {
  json.BeginObject();
  if (entry.sent) json.Name("TableName").String(entry.table);
  if (entry.error) {
    json.Name("Error").BeginObject().Name("Code").String(BatchCodeOf(*entry.error).name);
    json.Name("Message").String(entry.error->message);
  }
  // The item of RETURNING or, inside the error, the one that failed the condition.
  const api::Reply& reply = entry.answer.reply;
  if (!reply.write().item().empty()) WriteItem(json.Name("Item"), reply.write().item());
  if (entry.error) json.EndObject();
  WriteSelected(json, reply.get(), entry.selection);
  json.EndObject();
}

// The statements' results, for AnswerWithList.
struct StatementList {
  size_t bytes() const {
    size_t sum = 0;
    for (const BatchEntry& entry : entries) {
      sum += entry.answer.reply.get().item().size() + entry.answer.reply.write().item().size();
    }
    return sum;
  }
  size_t size() const { return entries.size(); }
  static void Begin(model::JsonWriter& json) { json.Name("Responses").BeginArray(); }
  void Write(model::JsonWriter& json, size_t i) const { WriteEntry(json, entries[i]); }
  void End(model::JsonWriter& json) const {
    std::vector<std::string> tables;
    Capacities capacities;
    for (const BatchEntry& entry : entries) {
      tables.push_back(entry.table);
      const api::Reply& reply = entry.answer.reply;
      if (reply.get().has_capacity()) model::AddCapacity(reply.get().capacity(), capacities);
      if (reply.write().has_capacity()) model::AddCapacity(reply.write().capacity(), capacities);
    }
    WriteCapacities(json.EndArray(), InOrderOf(tables, std::move(capacities)), wants, false);
  }

  std::vector<BatchEntry> entries;
  WantsCapacity wants = WantsCapacity::kNone;
};

void AnswerStatements(StatementBatch& batch) {
  for (size_t i = 0; i < batch.entries.size(); ++i) {
    const BatchEntry& entry = batch.entries[i];
    // SDKs know no such code for one statement. But the other writes of a batch may have run.
    if (entry.error && entry.error->not_fresh != nullptr) {
      if (!batch.writes) return batch.end(Render(*entry.error));
      if (entry.answer.outcome == Outcome::kRefused) continue;
    }
    // The SDK's retry counts once. A program that sent the statement again could execute it twice.
    // A node throttles a statement only if no earlier try can have executed it.
    const bool throttled =
        entry.answer.outcome == Outcome::kRefused && entry.answer.reply.has_throttled();
    if (batch.counts_once && entry.error && BatchCodeOf(*entry.error).transient && !throttled) {
      return batch.end(
          Render(InternalError(absl::StrCat("Statements[", i, "]: ", entry.error->message))));
    }
  }
  AnswerWithList(batch.slicer, StatementList{std::move(batch.entries), batch.wants},
                 std::move(batch.end));
}

}  // namespace

const Shape& BatchExecuteStatementShape() {
  static const Shape shape =
      Structure({{"Statements", ListOf(StatementShape({{"ConsistentRead", Boolean()}}))
                                    .Required()
                                    .Between(1, kBatchStatementsLimit)},
                 {"ReturnConsumedCapacity", CapacityShape()}});
  return shape;
}

absl::Status BatchExecuteStatement(Call& call) {
  const auto batch = std::make_shared<StatementBatch>();
  if (absl::Status bad = ReadBatch(call, *batch); !bad.ok()) return bad;
  batch->wants = WantsCapacityOf(call);
  batch->slicer = call.slicer;
  batch->end = call.TakeEnd();
  for (BatchEntry& entry : batch->entries) {
    if (entry.error) continue;
    entry.sent = true;
    ++batch->pending;
    call.core.Call(std::move(entry.request), Target::Key(), 0, [batch, &entry](Answer answer) {
      if (answer.outcome != Outcome::kOk) {
        entry.error = StatementError(answer, entry.kind == Statement::Kind::kInsert);
      }
      entry.answer = std::move(answer);
      if (--batch->pending == 0) AnswerStatements(*batch);
    });
  }
  if (batch->pending == 0) AnswerStatements(*batch);
  return absl::OkStatus();
}

}  // namespace fastpath::node::gateway::partiql
