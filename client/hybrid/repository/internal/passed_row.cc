#include "client/hybrid/repository/internal/passed_row.h"

#include <chrono>

#include "absl/strings/str_cat.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/wait/request.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr std::chrono::milliseconds kPassedRowPause{20};

Expected<std::vector<Rows>> AskBeforePublish(const Request& request, const Statement& statement) {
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

Done AwaitSavedPosition(Request request) {
  // The stream reads only the flushed log, and this message's commit flushes it.
  const auto flushed = AskBeforePublish(
      request, Statement{"SELECT pg_catalog.pg_logical_emit_message(true, 'fastpath', '')"});
  if (!flushed.ok()) return flushed.error();
  const absl::StatusOr<Lsn> position = ParseLsn(flushed->front().text(0, 0));
  if (!position.ok()) return ErrorOf(position.status());
  const std::string& name = request.type.mapping.name;
  request.key = client::Key(kPairTable, request.stores.config.postgres.slot);
  for (; SteadyNow() + kPassedRowPause < request.until; SleepFor(kPassedRowPause)) {
    const Expected<client::GetAnswer> got = request.GetItem(request.until);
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

}  // namespace

Expected<std::string> AwaitPassedRow(const Request& request, const RowSql& sql) {
  const auto rows = AskBeforePublish(request, sql.Writer(request.stores.config.postgres.slot));
  // A right to some columns does not cover xmin.
  if (!rows.ok() && rows.error().sql_state != "42501") return rows.error();
  std::string writer;
  if (rows.ok()) {
    if (rows->front().size() == 0) return std::string("0");  // No row has this xmin.
    writer = rows->front().text(0, 0);
    if (rows->front().truth(0, 1)) return writer;
  }
  if (PassesFreshRead(request)) return writer;
  if (const Done passed = AwaitSavedPosition(request); !passed.ok()) return passed.error();
  return writer;
}

}  // namespace fastpath::hybrid::repository
