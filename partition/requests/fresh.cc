#include "partition/requests/fresh.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "partition/expression/evaluate.h"
#include "partition/model/row_id.h"

namespace fastpath::requests {
namespace {

template <class Read>
api::Fresh FreshUnlessEventual(const Read& read) {
  return read.eventual() ? api::FRESH_NO : read.fresh();
}

}  // namespace

api::Fresh FreshOf(const api::Request& request) {
  switch (request.op_case()) {
    case api::Request::kGet:
      return FreshUnlessEventual(request.get());
    case api::Request::kQuery:
      return FreshUnlessEventual(request.query());
    case api::Request::kScan:
      return FreshUnlessEventual(request.scan());
    case api::Request::kTransactGet:
      return request.transact_get().fresh();
    default:
      return api::FRESH_NO;
  }
}

absl::InlinedVector<std::string_view, 1> TablesRead(const api::Request& request) {
  if (request.has_get()) return {request.get().table()};
  if (request.has_query()) return {request.query().table()};
  if (request.has_scan()) return {request.scan().table()};
  absl::InlinedVector<std::string_view, 1> tables;
  for (const api::TransactGetItem& item : request.transact_get().items()) {
    tables.emplace_back(item.table());
  }
  std::sort(tables.begin(), tables.end());
  tables.erase(std::unique(tables.begin(), tables.end()), tables.end());
  return tables;
}

bool HasCondition(const api::Request& request) {
  if (request.has_write()) return ConditionOf(request.write()) != nullptr;
  return std::ranges::any_of(request.transact_write().items(),
                             [](const auto& item) { return ConditionOf(item) != nullptr; });
}

bool NeedsBarrier(const api::Table& table, const api::Condition& condition, bool is_check) {
  if (!table.has_fresh_conditions() || !NeedsBarrier(table)) return false;
  if (is_check) return true;
  if (!expression::ValidateCondition(condition).ok()) return false;
  return std::ranges::any_of(expression::AttributesOf(condition), [&](std::string_view name) {
    const auto& marks = table.fresh_conditions().row_marks();
    const auto& projected = table.protected_attributes();
    return name != model::kRowAttribute && name != model::kSavedAttribute &&
           std::binary_search(projected.begin(), projected.end(), name) &&
           !std::binary_search(marks.begin(), marks.end(), name);
  });
}

const char* ReasonName(api::NotFresh::Reason reason) {
  switch (reason) {
    case api::NotFresh::NO_BARRIER:
      return "no_barrier";
    case api::NotFresh::NO_RELAY:
      return "no_relay";
    case api::NotFresh::NO_DAEMON:
      return "no_daemon";
    case api::NotFresh::POSTGRES:
      return "postgres";
    case api::NotFresh::LAG:
      return "lag";
    case api::NotFresh::COPY:
      return "copy";
    case api::NotFresh::STOPPED:
      return "stopped";
    case api::NotFresh::SET_ASIDE:
      return "set_aside";
    case api::NotFresh::NO_ANSWER:
      return "no_answer";
    default:  // A newer program may know more.
      return "other";
  }
}

api::Reply NotFreshReply(std::string_view table, api::NotFresh::Reason reason,
                         std::string_view why) {
  api::Reply reply;
  reply.set_code(api::NOT_FRESH);
  reply.mutable_not_fresh()->set_reason(reason);
  reply.mutable_not_fresh()->set_table(std::string(table));
  reply.set_message(absl::StrCat("table ", std::string(table), " is not fresh (",
                                 ReasonName(reason), "): ", std::string(why)));
  return reply;
}

}  // namespace fastpath::requests
