#include "client/hybrid/repository/internal/stream_state.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/state/record_fields.h"

namespace fastpath::hybrid::repository {
namespace {

// The daemon reports twice a second. The rest allows for the clock of another machine.
constexpr int64_t kDaemonSilentAfterS = 4;

// Only the role that has logged in may replicate. On RDS it gets that right from another role.
constexpr char kSlotFactsQuery[] = R"(
SELECT active, confirmed_flush_lsn, EXISTS (SELECT FROM pg_catalog.pg_roles
  WHERE rolname = session_user AND (rolsuper OR rolreplication)
    OR rolname = 'rds_replication' AND pg_catalog.pg_has_role(session_user, oid, 'USAGE'))
FROM pg_catalog.pg_get_replication_slots()
WHERE slot_name = $1 AND confirmed_flush_lsn IS NOT NULL AND wal_status <> 'lost')";

// An absent record is empty.
Expected<client::Item> GetRecordOfPair(Request request, const char* suffix) {
  request.key = client::Key(kPairTable, request.stores.config.postgres.slot + suffix);
  Expected<client::GetAnswer> got = request.GetItem(request.until);
  if (!got.ok()) return got.error();
  return std::move(got->item).value_or(client::Item());
}

}  // namespace

Expected<std::vector<Rows>> AskPostgres(const Request& request, Transaction* pin,
                                        std::vector<Statement> statements) {
  if (pin != nullptr) return pin->Run(std::move(statements));
  return Await(request.stores.row_gets, [&] {
    return request.stores.pool.Read(statements, "compare a row with the pair's position",
                                    request.until);
  });
}

Expected<SlotFacts> ReadSlotFacts(const Request& request, Transaction* pin) {
  const auto rows = AskPostgres(
      request, pin, {Statement{kSlotFactsQuery, {request.stores.config.postgres.slot}}});
  if (!rows.ok()) return rows.error();
  const Rows& slot = rows->front();
  if (slot.size() == 0) return SlotFacts();
  return SlotFacts{.usable = true,
                   .has_reader = slot.truth(0, 0),
                   .may_decode = slot.truth(0, 2),
                   .confirmed = ParseLsn(slot.text(0, 1)).value_or(0)};
}

Expected<PairState> ReadPairState(const Request& request) {
  const Expected<client::Item> item = GetRecordOfPair(request, "");
  if (!item.ok()) return item.error();
  PairState state;
  state.positions.generation = static_cast<uint32_t>(NumberAt(*item, "generation"));
  state.positions.confirmed = ParseLsn(TextAt(*item, "confirmed")).value_or(0);
  state.positions.ahead = {NumberAt(*item, "ahead"), TextsAt(*item, "except")};
  const client::Value* const known = item->Find("known_before");
  if (known != nullptr && known->is(model::Type::kMap)) {
    state.known_before =
        static_cast<uint32_t>(NumberAt(known->map(), request.type.mapping.name.c_str()));
  }
  return state;
}

Expected<std::optional<MappingRecord>> ReadMappingState(const Request& request) {
  Records records(request.stores.fastpath, request.stores.config.postgres.slot);
  auto record = records.ReadMapping(request.type.mapping.name);
  if (!record.ok()) return ErrorOf(record.status());
  return *std::move(record);
}

// The pair saves a position before it acknowledges it, so the slot is read first.
Expected<std::string> FindGap(const Request& request, Transaction* pin, uint32_t origin) {
  const Expected<SlotFacts> slot = ReadSlotFacts(request, pin);
  if (!slot.ok()) return slot.error();
  const Expected<PairState> pair = ReadPairState(request);
  if (!pair.ok()) return pair.error();
  if (!slot->usable || slot->confirmed > pair->positions.confirmed) {
    return std::string(
        "its replication slot is gone or was moved, and no daemon has repaired that");
  }
  const Expected<std::optional<MappingRecord>> read = ReadMappingState(request);
  if (!read.ok()) return read.error();
  const MappingRecord record = read->value_or(MappingRecord());
  const bool followed = record.generation == pair->positions.generation;
  if (followed && origin != 0 && Precedes(origin, record.gap.first)) return std::string();
  if (record.state == MappingRecord::State::kStopped) return std::string("the mapping is stopped");
  return std::string(followed && !record.doubts_drafts ? "" : "the mapping's repair has not ended");
}

// projector/bulletin.h describes the daemon's report.
std::string WhyPairIsBehind(const Request& request, Transaction* pin) {
  const Expected<SlotFacts> slot = ReadSlotFacts(request, pin);
  if (!slot.ok()) return slot.error().message;
  if (!slot->has_reader) return "no daemon reads its replication slot";
  const Expected<client::Item> report = GetRecordOfPair(request, "/status");
  if (!report.ok()) return report.error().message;
  const auto reported_s = static_cast<int64_t>(NumberAt(*report, "at"));
  if (const int64_t silent_s = NowS() - reported_s;
      reported_s != 0 && silent_s >= kDaemonSilentAfterS) {
    return absl::StrCat("the daemon is connected, but has not reported for ", silent_s, " s");
  }
  const uint64_t lag_ms = NumberAt(*report, "lag_ms");
  return absl::StrCat("the daemon runs, but lags",
                      lag_ms == 0 ? "" : absl::StrCat(" by ", lag_ms, " ms"));
}

}  // namespace fastpath::hybrid::repository
