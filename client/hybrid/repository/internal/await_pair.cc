#include "client/hybrid/repository/internal/await_pair.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/wait/request.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr std::chrono::milliseconds kAwaitPairPause{20};
constexpr std::chrono::milliseconds kFreshReadPatience{500};

// A fresh read tells it soonest, but may fail for other reasons.
bool PassesFreshRead(const Request& request) {
  if (!request.type.mapping.fresh) return false;
  client::GetOptions options;
  options.Fresh().Deadline(std::min(TimeLeft(request.until) / 2, kFreshReadPatience));
  return Await(request.stores.item_gets, ErrorOfRead,
               request.stores.fastpath.Get(request.key, options))
      .ok();
}

// The stream reads only the flushed log, and this message's commit flushes it.
Expected<Lsn> FlushLog(const Request& request) {
  const auto rows = Await(request.stores.row_gets, [&] {
    return request.stores.pool.Read(
        {Statement{"SELECT pg_catalog.pg_logical_emit_message(true, 'fastpath', '')"}},
        "read the end of the log", request.until);
  });
  if (!rows.ok()) return rows.error();
  const absl::StatusOr<Lsn> position = ParseLsn(rows->front().text(0, 0));
  if (!position.ok()) return ErrorOf(position.status());
  return *position;
}

// Returns "" if the pair has had the mapping's rows up to `position`.
std::string WhyBehind(const EntityType& type, const PairRecord& pair, const MappingRecord& record,
                      Lsn position) {
  if (!Covers(pair.ServedFor(type.mapping.name), position))
    return "the daemon is down or lags: see `fastpath-pair status`";
  if (!type.keys_come_back) return "";
  if (record.state == MappingRecord::State::kStopped) return "the mapping is stopped";
  const bool unbroken = record.generation == pair.generation && record.drafts.doubted_us == 0;
  return unbroken ? "" : "the mapping's repair has not ended";
}

}  // namespace

Done AwaitPairOfKey(const Request& request) {
  if (PassesFreshRead(request)) return client::Nothing();
  const Expected<Lsn> position = FlushLog(request);
  if (!position.ok()) return position.error();
  Records records(request.stores.fastpath, request.stores.config.postgres.slot);
  std::string why = "no daemon has followed the mapping";
  for (; SteadyNow() + kAwaitPairPause < request.until; SleepFor(kAwaitPairPause)) {
    const auto state =
        records.ReadPairAndMapping(request.type.mapping.name, TimeLeft(request.until));
    if (!state.ok()) return ErrorOf(state.status());
    if (*state) why = WhyBehind(request.type, (*state)->first, (*state)->second, *position);
    if (why.empty()) return client::Nothing();
  }
  return Error{ErrorClass::kDeadline, why};
}

}  // namespace fastpath::hybrid::repository
