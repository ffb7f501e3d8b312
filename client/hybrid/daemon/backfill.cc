#include "client/hybrid/daemon/backfill.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/query_rows.h"
#include "client/hybrid/projector/sweep.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::minutes kSessionLimit{10};
constexpr int kCopyPageRows = 2000;
constexpr std::chrono::seconds kCopyPauseLimit{30};  // Longest pause after failures.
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
  std::optional<Postgres> postgres;
  SourceTable table;
  BindingPtr binding;
  std::shared_ptr<const JoinPlan> plan;  // Null: there is no query.
  Position position;
  Clock::time_point begun = Clock::now();
  uint64_t rows = 0;
  std::vector<std::string> last;  // The key after which to read on.
  bool finished = false;          // All rows were read.
};

struct Backfill::Page {
  int rows = 0;
  std::vector<std::string> last;
  uint64_t mark = 0;  // Projector::Mark after all rows were submitted.
  // Set if Fastpath refuses rows of this snapshot as too old.
  std::shared_ptr<std::atomic<bool>> too_old = std::make_shared<std::atomic<bool>>(false);
};

Backfill::Backfill(BackfillOptions options, client::Client& client, Mappings& mappings,
                   Projector& projector, Counters& counters)
    : options_([&] {
        options.postgres.stop = &stop_;
        return std::move(options);
      }()),
      client_(client),
      mappings_(mappings),
      projector_(projector),
      counters_(counters),
      thread_([this] { Run(); }) {}

Backfill::~Backfill() {
  stop_ = true;
  thread_.join();
}

void Backfill::Run() {
  std::chrono::milliseconds pause{0};
  while (!stop_) {
    std::optional<Mappings::Job> job = mappings_.NextJob(kSlice);
    if (!job) {
      RaiseFloors();
      continue;
    }
    const std::string name = job->name();
    const absl::Status status = Do(*std::move(job));
    if (status.ok() || absl::IsAborted(status)) {
      pause = {};
      continue;
    }
    if (stop_) return;
    spdlog::error("backfill_waits mapping={} reason=\"{}\"", name, Words(status));
    pause =
        std::min<std::chrono::milliseconds>(pause * 2 + std::chrono::seconds(1), kCopyPauseLimit);
    for (auto left = pause; left.count() > 0 && !stop_; left -= kSlice) {
      std::this_thread::sleep_for(kSlice);
    }
  }
}

absl::Status Backfill::Do(Mappings::Job job) {
  bool finished = job.record.state == MappingRecord::State::kLive;
  while (!finished) {
    if (absl::Status status = Copy(job, finished); !status.ok()) return status;
  }
  if (job.record.sweep) {
    spdlog::info("removes_old_items mapping={}", job.name());
    absl::Status status =
        Sweep(client_, projector_, job.binding->mapping, *job.record.sweep, counters_, stop_);
    if (!status.ok()) return status;
  } else {
    const Position begun{options_.generation, job.record.begun, 0};
    absl::Status status = DropNotes(projector_, job.name(), begun, stop_);
    if (!status.ok()) return status;
  }
  absl::Status status = mappings_.Finish(job.name(), job.record);
  if (status.ok()) {
    spdlog::info("mapping_live mapping={} rows={}", job.name(), job.record.rows);
  }
  return status;
}

// --------------------------------------------------------------------- copying

absl::Status Backfill::Open(Mappings::Job& job, Session& session) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options_.postgres, Link::kReplication);
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<Rows> begun =
      postgres->Query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", "begin a snapshot");
  if (!begun.ok()) return begun.status();
  const absl::StatusOr<Lsn> position = MakeSlot(
      options_.postgres, *postgres, absl::StrCat("fastpath_copy_", getpid(), "_", ++sessions_),
      SlotKind::kSnapshot, patience_.limit());
  patience_.Note(position.status());
  if (!position.ok()) return position.status();
  const Mapping& mapping = job.binding->mapping.mapping();
  absl::StatusOr<MappingSource> source = ReadSource(*postgres, mapping);
  if (!source.ok()) return source.status();
  absl::StatusOr<BindingPtr> binding = mappings_.Bind(job.name(), source->rows.relation);
  if (!binding.ok()) return binding.status();
  if (absl::Status status = ReadInOrder(*postgres); !status.ok()) return status;
  session.plan = source->plan;
  if (session.plan) {
    if (absl::Status status = ExpectFailingRows(*postgres); !status.ok()) return status;
  }
  session.position = {options_.generation, *position, 0};
  session.binding = *std::move(binding);
  session.table = std::move(source->rows);
  session.postgres = *std::move(postgres);

  MappingRecord& record = job.record;
  const std::string shape = Shape(mapping, session.table.relation);
  if (record.begun != 0 && record.shape != shape) {  // The table changed: begin again.
    record.shape = shape;
    record.shape_at = *position;
    record.sweep = std::max(record.sweep, {session.position});
    absl::Status status = mappings_.Begin(job.name(), record);
    return status.ok() ? absl::AbortedError("the table changed") : status;
  }
  record.expected = std::max(session.table.rows, record.rows);
  if (record.begun != 0) return absl::OkStatus();
  record.partitions = FilesOf(session.table.partitions);
  record.labels = session.table.labels;
  record.begun = record.shape_at = *position;
  record.shape = shape;
  if (record.sweep) record.sweep = std::max(record.sweep, {session.position});
  return mappings_.Save(job.name(), record);
}

absl::Status Backfill::Copy(Mappings::Job& job, bool& finished) {
  Session session;
  if (absl::Status status = Open(job, session); !status.ok()) return status;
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
      if (*sent->too_old) return absl::OkStatus();  // The next snapshot is young enough.
      Say(job, session);
      Throttle(session);
    }
    if (!next) break;
    sent = std::move(next);
  }
  finished = session.finished;
  return absl::OkStatus();
}

absl::Status Backfill::SavePage(Mappings::Job& job, Page& page) {
  absl::Status status = WaitForAll(projector_, page.mark, stop_);
  if (!status.ok() || *page.too_old) return status;
  job.record.rows += static_cast<uint64_t>(page.rows);
  if (!page.last.empty()) job.record.last = std::move(page.last);
  return mappings_.Save(job.name(), job.record);
}

absl::Status Backfill::CopyPage(Session& session, Page& page) {
  Postgres& postgres = *session.postgres;
  const SourceTable& table = session.table;
  std::string sql =
      absl::StrCat("SELECT ", QuotedColumns(table.relation), " FROM ", QuotedTable(table.relation));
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
    Row values = RowOf(**row, 0);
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
  return {projector_, session.binding, session.position, stop_,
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

// --------------------------------------------------------------------- waiting

void Backfill::Throttle(const Session& session) const {
  if (options_.rows_per_second == 0) return;
  const auto due = session.begun +
                   std::chrono::microseconds(1'000'000 * session.rows / options_.rows_per_second);
  while (!stop_ && Clock::now() < due) std::this_thread::sleep_for(kSlice);
}

void Backfill::Say(const Mappings::Job& job, const Session& session) {
  const auto now = Clock::now();
  if (now - said_ < kLogCopyEvery) return;
  said_ = now;
  const MappingRecord& record = job.record;
  const double seconds = std::chrono::duration<double>(now - session.begun).count();
  const double rate = static_cast<double>(session.rows) / std::max(seconds, 0.001);
  const uint64_t expected = std::max(record.expected, record.rows);
  spdlog::info("backfill mapping={} rows={} of~{} ({}%) rows_per_second={:.0f} seconds_left~{:.0f}",
               job.name(), record.rows, expected,
               expected == 0 ? 100 : 100 * record.rows / expected, rate,
               static_cast<double>(expected - record.rows) / std::max(rate, 1.0));
}

}  // namespace fastpath::hybrid
