#include "client/hybrid/repository/internal/passed_row.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/repository/internal/unread_log.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/wait/request.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr std::chrono::milliseconds kPassedRowPause{20};
// A connected daemon gets this time before the log is read.
constexpr std::chrono::seconds kPairBeforeLog{1};

constexpr char kSlotHasReader[] = R"(
SELECT active FROM pg_catalog.pg_get_replication_slots()
WHERE slot_name = $1 AND confirmed_flush_lsn IS NOT NULL AND wal_status <> 'lost')";

Request WithHalfOfTime(Request request, Instant::duration limit = Instant::duration::max()) {
  const Instant now = SteadyNow();
  request.until = now + std::min<Instant::duration>((request.until - now) / 2, limit);
  return request;
}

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
  client::GetOptions options;
  options.Fresh().Deadline(TimeLeft(WithHalfOfTime(request).until));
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

PairRecord PairPositionsIn(const client::Item& item) {
  PairRecord record;
  record.generation = static_cast<uint32_t>(NumberAt(item, "generation"));
  record.confirmed = ParseLsn(TextAt(item, "confirmed")).value_or(0);
  record.ahead = {NumberAt(item, "ahead"), TextsAt(item, "except")};
  return record;
}

Error UnreadCommitError(const std::string& name) {
  return Error{ErrorClass::kDeadline,
               absl::StrCat("cannot publish ", name,
                            ": the pair has not read the row's latest commit, so the draft may be "
                            "that of a deleted row. See `fastpath-pair status`")};
}

// Waits until the pair has read all commits up to now.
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
    if (Covers(PairPositionsIn(*got->item).ServedFor(name), *position)) return client::Nothing();
  }
  return UnreadCommitError(name);
}

Expected<bool> PairOwesDeletion(const Request& request) {
  const Expected<client::GetAnswer> got = GetPairRecord(request);
  if (!got.ok()) return got.error();
  const PairRecord positions = got->item ? PairPositionsIn(*got->item) : PairRecord();
  const Lsn served = positions.ServedFor(request.type.mapping.name);
  Expected<bool> shown = LogShowsDeletion(request, served);
  if (!shown.ok() || *shown) return shown;
  // The pair passes a TRUNCATE before it has ended the drafts.
  Records records(request.stores.fastpath, request.stores.config.postgres.slot);
  const auto record = records.ReadMapping(request.type.mapping.name);
  if (!record.ok()) return ErrorOf(record.status());
  if (!*record) return false;
  return (*record)->sweep.value_or(Position()).ordinal != 0 ||
         (*record)->TruncatedUntilIn(positions.generation) > served;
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

Done ProveByStream(const Request& request, Transaction* pin) {
  const auto slot = AskBeforePublish(
      request, pin, Statement{kSlotHasReader, {request.stores.config.postgres.slot}});
  if (!slot.ok()) return slot.error();
  // Without a slot the stream has a gap, and will show no DELETE.
  if (slot->front().size() == 0) return client::Nothing();
  const bool connected = slot->front().truth(0, 0);
  if (connected && AwaitPairOfRow(WithHalfOfTime(request, kPairBeforeLog), pin).ok())
    return client::Nothing();
  const Expected<bool> deleted = PairOwesDeletion(connected ? WithHalfOfTime(request) : request);
  if (deleted.ok() && !*deleted) return client::Nothing();
  const bool late = SteadyNow() + kPassedRowPause >= request.until;
  Done passed = AwaitPairOfRow(request, pin);
  if (passed.ok() || deleted.ok()) return passed;
  // If the log has used up the time, the wait's own error says nothing about the cause.
  Error error = late ? UnreadCommitError(request.type.mapping.name) : passed.error();
  if (deleted.error().sql_state == kInsufficientPrivilege) {
    error.message += ". Start the daemon, or give the repository's role REPLICATION";
  } else {
    absl::StrAppend(&error.message, "; ", deleted.error().message);
  }
  return error;
}

}  // namespace fastpath::hybrid::repository
