#include "client/hybrid/repository/internal/passed_row.h"

#include <chrono>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/wait/request.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr std::chrono::milliseconds kPassedRowPause{20};

Expected<std::vector<Rows>> AskBeforePublish(const Request& request, Transaction* pin,
                                             const Statement& statement) {
  if (pin != nullptr) return pin->Run({statement});
  return Await(request.stores.row_gets, [&] {
    return request.stores.pool.Read({statement}, "compare a row with the pair's position",
                                    request.until);
  });
}

// A fresh read tells it soonest, but may fail for other reasons. So it gets half of the time.
bool PassesFreshRead(const Request& request) {
  if (!request.type.mapping.fresh) return false;
  const Instant now = SteadyNow();
  client::GetOptions options;
  options.Fresh().Deadline(TimeLeft(now + (request.until - now) / 2));
  return Await(request.stores.item_gets, ErrorOfRead,
               request.stores.fastpath.Get(request.key, options))
      .ok();
}

Expected<client::GetAnswer> GetPairRecord(Request request) {
  request.key = client::Key(kPairTable, request.stores.config.postgres.slot);
  return request.GetItem(request.until);
}

bool PairKnowsRowsOf(const Request& request, uint32_t transaction) {
  const Expected<client::GetAnswer> got = GetPairRecord(request);
  if (!got.ok() || !got->item) return false;
  const client::Value* const known = got->item->Find("known_before");
  if (known == nullptr || !known->is(model::Type::kMap)) return false;
  const auto before =
      static_cast<uint32_t>(NumberAt(known->map(), request.type.mapping.name.c_str()));
  return before != 0 && static_cast<int32_t>(before - transaction) > 0;
}

}  // namespace

Expected<RowProof> ProveRow(const Request& request, const RowSql& sql, Transaction* pin) {
  if (request.type.origins_denied) return RowProof();
  const auto rows = AskBeforePublish(request, pin, sql.Origin(request.stores.config.postgres.slot));
  if (!rows.ok()) {
    if (pin != nullptr || rows.error().sql_state != kInsufficientPrivilege) return rows.error();
    request.type.origins_denied = true;  // A right to some columns does not cover xmin.
    return RowProof();
  }
  const Rows& row = rows->front();
  if (row.size() == 0) return RowProof{"0", true};  // No row has this xmin.
  return RowProof{std::string(row.text(0, 0)),
                  row.truth(0, 2) || PairKnowsRowsOf(request, NumberOf<uint32_t>(row.text(0, 1)))};
}

Done AwaitPairOfRow(const Request& request, Transaction* pin) {
  if (PassesFreshRead(request)) return client::Nothing();
  // The stream reads only the flushed log, and this message's commit flushes it. A row is pinned
  // only if it is busy, and then its next commit does that.
  const auto flushed = AskBeforePublish(
      request, pin, Statement{"SELECT pg_catalog.pg_logical_emit_message(true, 'fastpath', '')"});
  if (!flushed.ok()) return flushed.error();
  const absl::StatusOr<Lsn> position = ParseLsn(flushed->front().text(0, 0));
  if (!position.ok()) return ErrorOf(position.status());
  const std::string& name = request.type.mapping.name;
  for (; SteadyNow() + kPassedRowPause < request.until; SleepFor(kPassedRowPause)) {
    const Expected<client::GetAnswer> got = GetPairRecord(request);
    if (!got.ok()) return got.error();
    if (!got->item) continue;
    PairRecord record;
    record.confirmed = ParseLsn(TextAt(*got->item, "confirmed")).value_or(0);
    record.ahead = {NumberAt(*got->item, "ahead"), TextsAt(*got->item, "except")};
    if (Covers(record.ServedFor(name), *position)) return client::Nothing();
  }
  return Error{ErrorClass::kDeadline,
               absl::StrCat("cannot publish ", name,
                            ": the pair has not read the row's latest commit, so the draft may be "
                            "that of a deleted row. See `fastpath-pair status`")};
}

}  // namespace fastpath::hybrid::repository
