#include "client/hybrid/daemon/backfill.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/daemon/parked_drafts.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/give_way.h"
#include "client/hybrid/projector/query_rows.h"
#include "client/hybrid/projector/snapshot.h"
#include "client/hybrid/projector/sweep.h"
#include "client/hybrid/workers/stop.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::minutes kSessionLimit{10};
constexpr std::chrono::milliseconds kAwaitStreamPause{10};
constexpr std::chrono::seconds kSpareThreadAfter{2};
constexpr int kCopyPageRows = 2000;
constexpr std::chrono::milliseconds kCopyBurst{100};
constexpr std::chrono::seconds kLogCopyEvery{10};
// Rare, because each raise makes Fastpath read all its fences.
constexpr std::chrono::minutes kRaiseEvery{60};

// ("id", "line") > ('7', '2'): PostgreSQL reads the texts as the columns' types.
std::string After(const Postgres& postgres, const SourceTable& table,
                  const std::vector<std::string>& last) {
  std::string names;
  std::string values;
  for (size_t i = 0; i < table.key.size(); ++i) {
    const char* const comma = i == 0 ? "" : ", ";
    absl::StrAppend(&names, comma, Postgres::QuoteName(table.relation.columns[table.key[i]].name));
    if (i < last.size()) absl::StrAppend(&values, comma, postgres.Quote(last[i]));
  }
  const std::string where =
      last.empty() ? "" : absl::StrCat(" WHERE (", names, ") > (", values, ")");
  return absl::StrCat(where, " ORDER BY ", names, " LIMIT ", kCopyPageRows);
}

}  // namespace

struct Backfill::Session {
  std::stop_token stop;
  std::optional<Postgres> postgres;
  std::optional<GiveWay> give_way;
  SourceTable table;
  BindingPtr binding;
  std::shared_ptr<const JoinPlan> plan;  // Null: there is no query.
  Position position;
  Clock::time_point begun = Clock::now();
  Clock::time_point said{};
  uint64_t rows = 0;
  std::vector<std::string> last;  // The key after which to read on.
  bool finished = false;          // All rows were read.
  bool too_old = false;           // Fastpath has refused some of them.
};

struct Backfill::Page {
  int rows = 0;
  std::vector<std::string> last;
  uint64_t mark = 0;  // Projector::Mark after all rows were submitted.
  // Set if Fastpath refuses rows of this snapshot as too old.
  std::shared_ptr<std::atomic<bool>> too_old = std::make_shared<std::atomic<bool>>(false);
};

Backfill::Backfill(BackfillOptions options, client::Client& client, Mappings& mappings,
                   Projector& projector, Records& records, Counters& counters)
    : options_([&] {
        options.postgres.stop_token = stop_.get_token();
        return std::move(options);
      }()),
      client_(client),
      mappings_(mappings),
      projector_(projector),
      records_(records),
      counters_(counters),
      throttle_(options_.rows_per_second, kCopyBurst) {
  for (size_t i = 0; i <= options_.tables; ++i) {
    workers_.emplace_back(stop_).Start(
        [this, i](const std::stop_token& stop) { Run(i == 0, stop); });
  }
  workers_.emplace_back(stop_).Start([this](const std::stop_token& stop) { RunSpare(stop); });
}

void Backfill::Run(bool only_sweeps, const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    std::vector<Mappings::Job> jobs = mappings_.NextJobs(only_sweeps, kSlice, stop);
    if (!only_sweeps) free_at_ = Clock::now();
    if (!jobs.empty()) {
      Do(std::move(jobs), stop);
    } else if (only_sweeps) {
      RaiseFloors();
    }
  }
}

// Only these jobs are ever interrupted, so the other threads end even the longest ones.
void Backfill::RunSpare(const std::stop_token& stop) {
  while (SleepFor(kSlice, stop)) {
    const auto begun = Clock::now();
    if (begun - free_at_.load() < kSpareThreadAfter) continue;
    const std::vector<Mappings::Job> jobs = mappings_.NextSpareJob();
    if (jobs.empty()) continue;
    const AnyStop turn({stop});
    Worker worker(turn.source());
    worker.Start([&](const std::stop_token& token) {
      Do(jobs, token);
      worker.RequestStop();
    });
    while (SleepFor(kSlice, turn.token())) {
      if (mappings_.GivesUpSpareJob(jobs.front().name(), Clock::now() - begun)) break;
    }
  }
}

void Backfill::Do(std::vector<Mappings::Job> jobs, const std::stop_token& stop) {
  for (Mappings::Job& job : jobs) {
    job.stop = stop;
    projector_.BeginCopy(job.name());
  }
  Mappings::Job& job = jobs.front();
  if (job.copied) return SweepAndEnd(jobs);
  absl::Status status;
  while (status.ok() && !job.copied) status = Copy(job, job.copied);
  if (status.ok() && job.record.drafts.may_be_parked)
    status = ListParkedDrafts(client_, options_.postgres, job.binding->mapping.mapping(), stop);
  if (status.ok() && job.record.sweep && !mappings_.PutOffSweep(job)) return SweepAndEnd(jobs);
  if (status.ok() && !job.record.sweep) {
    status = DropNotes(projector_, job.name(), {options_.generation, job.record.begun, 0}, stop);
    if (status.ok()) status = Finish(job);
  }
  End(job, status);
}

void Backfill::SweepAndEnd(const std::vector<Mappings::Job>& jobs) {
  std::vector<SweepTask> tasks;
  for (const Mappings::Job& job : jobs) {
    spdlog::info("removes_old_items mapping={}", job.name());
    const auto done = [this, &job](const absl::Status& status) {
      if (absl::IsResourceExhausted(status))
        return mappings_.EndJob(job, Mappings::JobEnd::kFellBehind);
      End(job, status.ok() ? Finish(job) : status);
    };
    tasks.push_back({job.binding, *job.record.sweep, job.record.prefixes, done});
  }
  SweepTogether(records_, projector_, tasks, counters_, jobs.front().stop);
}

void Backfill::End(const Mappings::Job& job, const absl::Status& status) {
  using enum Mappings::JobEnd;
  if (status.ok() || job.stop.stop_requested()) return mappings_.EndJob(job, kNormal);
  if (absl::IsAborted(status)) return mappings_.EndJob(job, kAborted);
  mappings_.EndJob(job, kFailed);
  spdlog::error("backfill_waits mapping={} reason=\"{}\"", job.name(), Words(status));
  counters_.notices.Fail(job.name(), Words(status));
}

absl::Status Backfill::Finish(const Mappings::Job& job) {
  absl::Status status = mappings_.Finish(job);
  if (status.ok()) {
    spdlog::info("mapping_live mapping={} rows={}", job.name(), job.record.rows);
  }
  return status;
}

// --------------------------------------------------------------------- copying

// A snapshot that is older than a table's rewrite sees the table empty, and one that is older than
// a new name reads another table. So the tables are locked, and then compared with the snapshot.
absl::Status Backfill::LockTables(Mappings::Job& job, Postgres& postgres) {
  for (const Family& family : job.proof->catalogue.families) {
    const absl::StatusOr<Rows> locked =
        postgres.Query(absl::StrCat("SELECT FROM ", family.table().Quoted(), " LIMIT 0"),
                       absl::StrCat("read the rows of ", family.table().Shown()));
    if (!locked.ok()) return locked.status();
  }
  const absl::StatusOr<Catalogue> seen = ReadCatalogueInSnapshot(
      postgres, WishFor(postgres, options_.publication, {job.binding->mapping.mapping()}));
  return seen.ok() ? mappings_.Confirm(job, *seen) : seen.status();
}

absl::Status Backfill::Open(Mappings::Job& job, Session& session) {
  std::unique_lock lock(mutex_);
  const std::chrono::milliseconds limit = patience_.limit();
  lock.unlock();
  PostgresOptions options = options_.postgres;
  options.stop_token = job.stop;
  absl::StatusOr<SlotSnapshot> snapshot = OpenSlotSnapshot(options, limit);
  lock.lock();
  patience_.Note(snapshot.status());
  lock.unlock();
  if (!snapshot.ok()) return snapshot.status();
  Postgres& postgres = session.postgres.emplace(std::move(snapshot->postgres));
  session.give_way.emplace(options_.postgres, postgres);
  session.position = {options_.generation, snapshot->position, 0};
  absl::Status status = LockTables(job, postgres);
  if (status.ok()) status = ReadInOrder(postgres);
  session.plan = job.proof->source.plan;
  if (status.ok() && session.plan) status = ExpectFailingRows(postgres);
  if (status.ok()) status = records_.NoteSnapshot(session.position);
  if (!status.ok()) return status;
  session.binding = job.binding;
  session.table = job.proof->source.rows;

  MappingRecord& record = job.record;
  const Mapping& mapping = job.binding->mapping.mapping();
  const absl::StatusOr<SourceTable> table = ReadTable(postgres, mapping.schema, mapping.table);
  if (!table.ok()) return table.status();
  record.expected = table->rows;
  if (record.begun != 0) return absl::OkStatus();
  record.begun = snapshot->position;
  if (record.sweep) record.sweep = std::max(record.sweep, {session.position});
  return mappings_.Save(job);
}

absl::Status Backfill::AwaitStream(const std::string& mapping, const Session& session,
                                   Lsn position) const {
  while (!options_.waiting->HasServed(mapping, position)) {
    if (!SleepFor(kAwaitStreamPause, session.stop)) return StoppedError();
    if (Clock::now() - session.begun > kSessionLimit / 2) {
      return absl::UnavailableError("the stream has not reached the copy's snapshot");
    }
  }
  return absl::OkStatus();
}

absl::Status Backfill::Copy(Mappings::Job& job, bool& finished) {
  Session session;
  session.stop = job.stop;
  const Mapping mapping = job.binding->mapping.mapping();  // Open replaces the binding.
  absl::Status status = Open(job, session);
  // A copy writes row by row. Ahead of the stream, it would show parts of transactions. It would
  // also adopt the items of deleted rows, and list their drafts as if a DELETE had been missed.
  if (status.ok() && (mapping.atomic || mapping.has_drafts()))
    status = AwaitStream(job.name(), session, session.position.commit);
  if (status.ok()) status = CopyPages(job, session);
  if (!status.ok() && session.give_way && session.give_way->gave_way()) {
    spdlog::info("backfill_gives_way mapping={}", job.name());
    return absl::AbortedError("another session has waited for the table");
  }
  finished = session.finished && !session.too_old;
  // A partition can be attached during the copy, but not detached.
  return status.ok() ? mappings_.Look() : status;
}

absl::Status Backfill::CopyPages(Mappings::Job& job, Session& session) {
  session.last = job.record.last;
  std::optional<Page> sent;  // Its rows are in flight while the next page is read.
  while (true) {
    std::optional<Page> next;
    if (!session.finished && Clock::now() - session.begun < kSessionLimit) {
      absl::Status status = CopyPage(session, next.emplace());
      if (!status.ok()) return status;
    }
    if (sent) {
      if (absl::Status status = SavePage(job, *sent); !status.ok()) return status;
      session.too_old = *sent->too_old;
      if (session.too_old) return absl::OkStatus();  // The next snapshot is young enough.
      Say(job, session);
      SleepUntil(throttle_.Charge(static_cast<uint64_t>(sent->rows)), job.stop);
    }
    if (!next) break;
    sent = std::move(next);
  }
  return absl::OkStatus();
}

absl::Status Backfill::SavePage(Mappings::Job& job, Page& page) {
  absl::Status status = WaitForAll(projector_, job.name(), page.mark, job.stop);
  if (!status.ok() || *page.too_old) return status;
  job.record.rows += static_cast<uint64_t>(page.rows);
  if (!page.last.empty()) job.record.last = std::move(page.last);
  return mappings_.Save(job);
}

absl::Status Backfill::CopyPage(Session& session, Page& page) {
  Postgres& postgres = *session.postgres;
  const SourceTable& table = session.table;
  std::string sql =
      absl::StrCat(InZone(table.relation.time_zone), "SELECT ", ColumnsForItem(table.relation),
                   " FROM ", QuotedTable(table.relation));
  if (!table.key.empty()) absl::StrAppend(&sql, After(postgres, table, session.last));
  absl::Status status =
      postgres.BeginRows(sql, absl::StrCat("read the rows of ", table.QuotedName()));
  const CopyRows rows = RowsOf(session, page);
  while (status.ok()) {
    const absl::StatusOr<std::optional<Rows>> row = postgres.NextRow();
    if (!row.ok() && session.plan && RowIsAtFault(row.status()))
      return CopyPastFailures(session, page);
    if (!row.ok()) return row.status();
    if (!*row) break;
    ++page.rows;
    ++session.rows;
    ++counters_.copied;
    Row values = RowForItem(**row, 0);
    page.last.clear();
    for (const size_t place : table.key) page.last.push_back(values[place].text);
    status = rows.Submit(std::move(values));
  }
  page.mark = projector_.Mark();
  session.finished = table.key.empty() || page.rows < kCopyPageRows;
  if (!page.last.empty()) session.last = page.last;
  return status;
}

CopyRows Backfill::RowsOf(const Session& session, const Page& page) {
  return {projector_, session.binding, session.position, session.stop,
          [too_old = page.too_old](Projector::End end) {
            if (end == Projector::End::kTooOld) *too_old = true;
          }};
}

// The mapping's query has failed for a row of this page.
absl::Status Backfill::CopyPastFailures(Session& session, Page& page) {
  const absl::StatusOr<CopyRows::Page> read =
      RowsOf(session, page).PastFailures(*session.postgres, *session.plan, session.last);
  if (!read.ok()) return read.status();
  page.rows = read->rows;
  page.mark = projector_.Mark();
  session.last = page.last = read->last;
  session.finished = read->last.empty();
  return absl::OkStatus();
}

// ------------------------------------------------------------------ forgetting

// Fastpath has every change up to the confirmed position. PostgreSQL may send some of them again
// after a crash. A row whose deletion is forgotten by then is refused: the change is older.
void Backfill::RaiseFloors() {
  const auto now = Clock::now();
  const Lsn confirmed = counters_.confirmed;
  if (now - raised_ < kRaiseEvery || confirmed == 0) return;
  raised_ = now;
  const Position floor{options_.generation, confirmed, 0};
  for (const BindingPtr& binding : mappings_.Live()) {
    const auto raised =
        client_.RaiseFloor(binding->mapping.mapping().into, binding->name(), floor.Encode()).Wait();
    if (!raised.ok()) {
      spdlog::warn("deleted_rows_not_forgotten mapping={} reason=\"{}\"", binding->name(),
                   raised.message());
    }
  }
}

// --------------------------------------------------------------------- logging

void Backfill::Say(const Mappings::Job& job, Session& session) {
  const auto now = Clock::now();
  if (now - session.said < kLogCopyEvery) return;
  session.said = now;
  const MappingRecord& record = job.record;
  const double seconds = std::chrono::duration<double>(now - session.begun).count();
  const double rate = static_cast<double>(session.rows) / std::max(seconds, 0.001);
  if (record.expected <= record.rows) {  // The table was never analysed, or has grown since.
    spdlog::info("backfill mapping={} rows={} rows_per_second={:.0f}", job.name(), record.rows,
                 rate);
    return;
  }
  spdlog::info("backfill mapping={} rows={} of~{} ({}%) rows_per_second={:.0f} seconds_left~{:.0f}",
               job.name(), record.rows, record.expected, 100 * record.rows / record.expected, rate,
               static_cast<double>(record.expected - record.rows) / std::max(rate, 1.0));
}

}  // namespace fastpath::hybrid
