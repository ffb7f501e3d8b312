#include "client/hybrid/sql/round.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/rows/launch.h"
#include "client/hybrid/sql/schema.h"
#include "client/hybrid/sql/sieve.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/hex.h"
#include "partition/protocol/backoff.h"

namespace fastpath::hybrid {
namespace {

// A round is short, since its transaction delays the snapshots of the mappings' copies.
constexpr std::chrono::milliseconds kFillSlice{500};
constexpr std::chrono::seconds kReplaySlice{3};
// But a live table's view must not fail because of a burst. So its replay may go on until the views
// are nearly too old anyway.
constexpr std::chrono::minutes kLiveReplayUntilAge{4};
constexpr std::chrono::seconds kScanDeadline{2};
constexpr std::chrono::seconds kKeepLockEvery{2};
constexpr std::chrono::seconds kRefusalLasts{5};
constexpr std::chrono::seconds kNoteNamesEvery{5};
constexpr Backoff<std::chrono::milliseconds> kCutPauses{std::chrono::milliseconds(3),
                                                        std::chrono::milliseconds(200)};
constexpr size_t kNewCopiesLimit = 20;     // In one round. Each takes some of PostgreSQL's locks.
constexpr int kClearedRowsLimit = 10'000;  // In one statement.

// It ends the failed transaction, and leaves an empty one for the round to undo.
constexpr char kAddedByUsersQuery[] = R"sql(
ROLLBACK; BEGIN; SELECT string_agg(name, ', ' ORDER BY name) FROM (
  SELECT relname FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE indrelid = to_regclass($rows)
  UNION SELECT conname FROM pg_constraint WHERE conrelid = to_regclass($rows) AND contype <> 'n'
) AS added (name) WHERE name NOT LIKE '$%'
)sql";

// The other classes are about the server or the transaction: connections, conflicts, full disks.
bool IsAboutOneTable(const std::string& sql_state) {
  const std::string kind = sql_state.substr(0, 2);
  constexpr std::array kOfOneTable = {"0A", "21", "22", "23", "2F", "38", "39", "42", "54", "P0"};
  return std::ranges::count(kOfOneTable, kind) > 0;
}

bool CannotBeRead(const client::Result<api::Table>& table) {
  return table.code() == api::TABLE_NOT_FOUND ||
         (table.ok() && (table->state() == api::DELETING || !table->restoring().empty()));
}

// The positions stay, so the copy catches up if a file names it again.
void StopUnnamedCopy(SqlCopy& copy) {
  if (!copy.unnamed() && !copy.started_over) spdlog::info("sql_copy_unnamed table={}", copy.name());
  copy.state = copy_state::kUnnamed;
  copy.error = absl::StrCat(
      "no daemon's file names it. Add it to `tables` in [sql], or remove its rows by "
      "`fastpath-pair drop --sql ",
      copy.name(), "`");
}

}  // namespace

absl::Status SqlRound::Run() {
  if (absl::Status noted = NoteNames(); !noted.ok()) return noted;
  const absl::Status status = ServeIfFree();
  session_.positions = TakeSavedPositions(copies_);
  return status;
}

absl::Status SqlRound::ServeIfFree() {
  const absl::StatusOr<bool> locked = TryLockSqlCopies(postgres_);
  if (!locked.ok()) return locked.status();
  absl::StatusOr<SqlCopies> saved = ReadSqlCopies(postgres_, &session_.positions);
  if (!saved.ok()) return saved.status();
  copies_ = *std::move(saved);
  missed_.Await(copies_, *locked);
  absl::Status status = copies_.CheckCluster(session_.cluster);
  if (status.ok() && *locked) status = Serve();
  if (status.ok() && *locked) return status;
  const absl::Status undone = postgres_.Query("ROLLBACK", "undo a round").status();
  return status.ok() || (absl::IsAborted(status) && !undone.ok()) ? undone : status;
}

absl::Status SqlRound::NoteNames() {
  if (began_ < session_.names_due) return absl::OkStatus();
  const absl::StatusOr<SqlCopies> saved = ReadSqlCopies(postgres_);
  if (!saved.ok() || !saved->has_schema) return saved.status();
  if (absl::Status own = saved->CheckCluster(session_.cluster); !own.ok()) return own;
  session_.names_due = began_ + kNoteNamesEvery;
  return NameSqlCopies(postgres_, config_);
}

absl::Status SqlRound::Serve() {
  std::map<std::string, std::string> before;
  for (const SqlCopy& copy : copies_.all) {
    if (!copy.started_over) before[copy.name()] = SummaryToSave(postgres_, copy);
  }
  if (absl::Status added = AddCopies(); !added.ok()) return added;
  const Clock::time_point until = Clock::now() + kFillSlice;
  std::vector<SqlCopy*> followed;
  for (SqlCopy& copy : copies_.all) {
    const bool own = std::ranges::count(config_.tables, copy.name()) > 0;
    if (!copy.named && !own) {
      StopUnnamedCopy(copy);
      continue;
    }
    if (copy.unnamed()) session_.witnesses_hold = false;  // Earlier checks have left it out.
    if (own) TakeChoice(copy);
    if (IsLeftOut(copy)) continue;
    // Users can make their own views before Fastpath has the table.
    absl::Status status =
        copy.has_view ? absl::OkStatus() : CreateSqlRelations(postgres_, copy.name());
    if (status.ok() && (!copy.begun() || copy.scan_after)) status = Fill(copy, until);
    if (!status.ok()) return Blame(copy, status);
    if (copy.begun()) followed.push_back(&copy);
  }
  // The cut must come after the scans, so that it includes all that they have read.
  const absl::Status status = Follow(followed);
  for (const SqlCopy* const copy : followed) {
    if (copy->journal.denied && !absl::IsAborted(status)) return Blame(*copy, status);
  }
  return status.ok() ? Commit(before) : status;
}

absl::Status SqlRound::AddCopies() {
  if (!copies_.has_schema) {
    if (absl::Status made = CreateSqlSchema(postgres_); !made.ok()) return made;
    if (absl::Status named = NameSqlCopies(postgres_, config_); !named.ok()) return named;
  }
  size_t added = 0;
  for (const std::string& table : config_.tables) {
    if (added == kNewCopiesLimit || copies_.Find(table) != nullptr) continue;
    copies_.all.push_back({.journal = {.table = table}, .choice = config_.ChoiceOf(table)});
    ++added;
  }
  return absl::OkStatus();
}

// Daemons with different files must not copy a table again in turns.
void SqlRound::TakeChoice(SqlCopy& copy) {
  if (copy.Follows(config_) || (copy.choice_named && !insists_)) return;
  const SqlChoice wanted = config_.ChoiceOf(copy.name());
  const bool same_rows = copy.Taken().whole() && wanted.whole();
  copy.choice = wanted;
  if (same_rows) return;
  copy.StartOver("the file chooses other items or attributes");
  spdlog::info("sql_copy_chosen table={}", copy.name());
}

bool SqlRound::IsLeftOut(SqlCopy& copy) {
  const auto found = session_.refused.find(copy.name());
  if (found == session_.refused.end() || Clock::now() >= found->second.until) return false;
  if (found->second.saved && copy.state != copy_state::kFailed && !copy.started_over) return false;
  copy.state = copy_state::kFailed;
  copy.error = found->second.error;
  return true;
}

absl::Status SqlRound::Fill(SqlCopy& copy, Clock::time_point until) {
  if (absl::Status kept = KeepLock(); !kept.ok()) return kept;
  const client::Result<api::Table> table = session_.client.DescribeTable(copy.name()).Wait();
  if (CannotBeRead(table)) {
    copy.Reset(copy_state::kMissing,
               absl::StrCat("Fastpath has no table of this name. To give it up, take it out ",
                            "of the file, and run `fastpath-pair drop --sql ", copy.name(), "`"));
    return absl::OkStatus();
  }
  if (!table.ok()) {
    const absl::Status status = ToStatus(table.failure(), "describe the table " + copy.name());
    return table.code() == api::ACCESS_DENIED ? Refuse(copy, status, Words(status)) : status;
  }
  const std::string misfit = Sieve(copy.Taken(), copy.secrets).Misfit(*table);
  if (!misfit.empty()) return Refuse(copy, absl::FailedPreconditionError(misfit), misfit);
  if (copy.state != copy_state::kCopying) copy.error.clear();
  copy.state = copy_state::kCopying;
  if (copy.begun() && copy.journal.space != table->journal().space()) {
    copy.StartOver("the table has another journal");
  }
  if (!copy.begun() && !table->sql_copy()) return OpenJournal(copy, until);
  // Until all groups have the journal, a transaction may lack its restore time.
  if (!copy.begun() && !table->writes_change()) {
    if (absl::Status begun = Begin(copy, *table, until); !begun.ok()) return begun;
  }
  return copy.begun() ? Scan(copy, *table, until) : absl::OkStatus();
}

absl::Status SqlRound::OpenJournal(SqlCopy& copy, Clock::time_point until) {
  api::UpdateTableRequest change;
  change.set_name(copy.name());
  change.set_sql_copy(true);
  const client::Result<api::Table> changed = session_.client.UpdateTable(change).Wait();
  if (changed.ok() && Clock::now() < until) {  // The groups usually have the journal in a moment.
    has_more_ |= session_.client.WaitUntilActive(copy.name(), kFillSlice).Wait().ok();
  }
  if (changed.ok() || changed.code() == api::TABLE_BUSY) return absl::OkStatus();
  const absl::Status status = ToStatus(changed.failure(), "open the journal of " + copy.name());
  return Refuse(copy, status, Words(status));
}

// TRUNCATE would show an empty table to a statement whose snapshot still has the copy as live.
absl::Status SqlRound::Begin(SqlCopy& copy, const api::Table& table, Clock::time_point until) {
  const std::string rows = RowsOf(copy.name());
  has_more_ = true;
  while (Clock::now() < until) {
    const absl::StatusOr<Rows> last = postgres_.Query(
        absl::StrCat(
            "WITH gone AS (DELETE FROM ", rows, " WHERE id = ANY (ARRAY(SELECT id FROM ", rows,
            " WHERE id > ", ByteaLiteral(copy.cleared_to), " ORDER BY id LIMIT ", kClearedRowsLimit,
            ")) RETURNING id) SELECT encode(id, 'hex') FROM gone ORDER BY id DESC LIMIT 1"),
        "delete the earlier copy of " + copy.name());
    if (!last.ok()) return last.status();
    if (last->size() > 0) {
      copy.cleared_to = model::BytesOfHex(std::string(last->text(0, 0)));
      continue;
    }
    Journal journal{.table = copy.name(), .space = table.journal().space()};
    const absl::Status ends = BeginAtEnds(session_.client, journal, [this] { return KeepLock(); });
    if (!ends.ok() || !journal.lost.empty()) return ends;
    copy.Reset(copy_state::kCopying, copy.error);
    copy.journal = std::move(journal);
    copy.scan_after = "";
    spdlog::info("sql_copy_begins table={}", copy.name());
    break;
  }
  return absl::OkStatus();
}

// Fastpath reads the next page while PostgreSQL writes this one.
absl::Status SqlRound::Scan(SqlCopy& copy, const api::Table& table, Clock::time_point until) {
  has_more_ |= Clock::now() >= until;
  if (Clock::now() >= until) return absl::OkStatus();
  const auto ask = [&] {
    auto from = client::ScanOptions().StartAfter(KeyOfParts(copy.name(), *copy.scan_after));
    from.Deadline(kScanDeadline);
    return Launch(session_.client.Scan(copy.name(), from));
  };
  for (Pending<client::Page> next = ask(); next.valid();) {
    client::Result<client::Page> page = next.get();
    if (!page.ok()) {  // A budget may throttle it. The other tables go on.
      copy.error = Words(ToStatus(page.failure(), "scan the table " + copy.name()));
      return absl::OkStatus();
    }
    copy.scan_after = page->last_key ? std::optional(PartsOfKey(*page->last_key)) : std::nullopt;
    if (copy.scan_after && Clock::now() < until) next = ask();
    has_more_ = true;
    const absl::Status written = WritePage(copy, table, std::move(page->items));
    if (!written.ok()) return written;
  }
  if (copy.scan_after) return absl::OkStatus();
  return postgres_.Query("ANALYZE (SKIP_LOCKED) " + RowsOf(copy.name()), "analyse " + copy.name())
      .status();
}

absl::Status SqlRound::Follow(std::vector<SqlCopy*> copies) {
  const auto journals = [&copies] {
    Journals kept;
    for (SqlCopy* const copy : copies) {
      if (copy->journal.lost.empty()) kept.push_back(&copy->journal);
    }
    return kept;
  };
  for (SqlCopy* const copy : copies) copy->journal.was_whole = copy->live();
  const auto keep = [this] { return KeepLock(); };
  absl::Status status = KeepLock();
  if (status.ok() && !session_.witnesses_hold)
    status = CheckWitnesses(session_.client, journals(), keep);
  if (!status.ok()) return status;
  const absl::StatusOr<bool> quiet =
      std::exchange(session_.busy, false)
          ? false
          : AreQuiet(session_.client, journals(), session_.quiet_stamps, keep);
  if (!quiet.ok()) return quiet.status();
  if (*quiet) {
    for (SqlCopy* const copy : copies) Settle(*copy, /*whole=*/true);
    return absl::OkStatus();
  }
  uint32_t tries = 0;
  const absl::StatusOr<uint64_t> cut = FindCut(session_.client, journals(), keep, [&] {
    return SleepFor(kCutPauses.At(tries++), session_.stop) ? KeepLock() : StoppedError();
  });
  if (!cut.ok()) return cut.status();
  // A table that is far behind must not take the time of the others.
  std::ranges::sort(copies, {}, [](const SqlCopy* copy) { return copy->journal.backlog; });
  const Clock::time_point until = Clock::now() + kReplaySlice;
  const Clock::time_point live_until =
      std::max<Clock::time_point>(until, began_ + kLiveReplayUntilAge - copies_.age);
  for (SqlCopy* const copy : copies) {
    const absl::StatusOr<bool> whole =
        copy->journal.lost.empty() ? Apply(*copy, *cut, copy->live() ? live_until : until) : false;
    if (!whole.ok()) return Blame(*copy, whole.status());
    Settle(*copy, *whole);
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> SqlRound::Apply(SqlCopy& copy, uint64_t cut, Clock::time_point until) {
  if (absl::Status kept = KeepLock(); !kept.ok()) return kept;
  RowBatch batch;
  Sieve sieve(copy.Taken(), copy.secrets);
  absl::StatusOr<bool> whole =
      Replay(session_.client, copy.journal, cut, until, [&](client::StreamRecord& record) {
        session_.busy = true;
        if (!sieve.Takes(record.key)) return KeepLock();
        if (record.new_item) sieve.Strip(*record.new_item);
        batch.Add(record.key, record.new_item ? &*record.new_item : nullptr);
        return batch.full() ? Write(copy, batch) : KeepLock();
      });
  if (!whole.ok()) return whole;
  const absl::Status written = Write(copy, batch);
  return written.ok() ? whole : written;
}

void SqlRound::Settle(SqlCopy& copy, bool whole) {
  if (!copy.journal.lost.empty()) {
    spdlog::warn("sql_copy_begins_again table={} reason={}", copy.name(),
                 InQuotes(copy.journal.lost));
    has_more_ = true;
    return copy.StartOver(copy.journal.lost);
  }
  has_more_ = has_more_ || !whole;
  if (copy.scan_after) return;
  if (whole && !copy.live()) spdlog::info("sql_copy_live table={}", copy.name());
  copy.state = whole ? copy_state::kLive : copy_state::kCatchingUp;
  copy.error.clear();
}

// now() is the transaction's start, so it lies before all of this round's reads.
absl::Status SqlRound::Commit(const std::map<std::string, std::string>& before) {
  std::string sql;
  int format = kSqlFormatOfWholeCopies;
  for (const SqlCopy& copy : copies_.all) {
    if (!copy.Taken().whole()) format = kSqlCopyFormat;
    const auto known = before.find(copy.name());
    if (known == before.end() || known->second != SummaryToSave(postgres_, copy))
      sql += SqlToSave(postgres_, copy);
  }
  const absl::StatusOr<Rows> committed = postgres_.Query(
      absl::StrCat(sql, "UPDATE fastpath_rows.\"$moment\" SET current_at = now(), error = NULL, ",
                   "format = ", format, ", cluster = ", postgres_.Quote(session_.cluster),
                   "; COMMIT"),
      "commit the tables in SQL");
  if (!committed.ok()) return committed.status();
  committed_ = session_.witnesses_hold = true;
  std::erase_if(session_.refused, [this](const auto& each) {
    const SqlCopy* const copy = copies_.Find(each.first);
    return copy == nullptr || copy->state != copy_state::kFailed;
  });
  for (auto& [table, refusal] : session_.refused) refusal.saved = true;
  copies_.age = std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now() - began_);
  copies_.error.clear();
  return absl::OkStatus();
}

absl::Status SqlRound::WritePage(SqlCopy& copy, const api::Table& table,
                                 std::vector<client::Item> items) {
  Sieve(copy.Taken(), copy.secrets).Sift(table, items);
  copy.items_copied += items.size();
  if (const std::optional<PageOfRows> rows = RowsOfPage(table, items)) {
    rows_ += items.size();
    return postgres_.CopyIn(rows->sql, rows->data, "write the copy of " + copy.name());
  }
  RowBatch batch;
  for (const client::Item& item : items) batch.Add(KeyOfScanned(table, item), &item);
  return Write(copy, batch);
}

absl::Status SqlRound::Write(const SqlCopy& copy, RowBatch& batch) {
  if (batch.size() == 0) return absl::OkStatus();
  rows_ += batch.size();
  const std::string sql = std::exchange(batch, {}).Writes(copy.name());
  return postgres_.Query(sql, "write the copy of " + copy.name()).status();
}

// PostgreSQL's message may quote an item, and more roles may read the status than the table.
absl::Status SqlRound::Blame(const SqlCopy& copy, const absl::Status& status) {
  if (absl::IsPermissionDenied(status) || absl::IsNotFound(status))
    return Refuse(copy, status, Words(status));
  const std::string state = SqlState(status);
  if (!IsAboutOneTable(state)) return status;
  const absl::StatusOr<Rows> added = postgres_.Query(
      absl::StrReplaceAll(kAddedByUsersQuery, {{"$rows", postgres_.Quote(RowsOf(copy.name()))}}),
      "read the indexes of the copy of " + copy.name());
  if (!added.ok()) return added.status();
  const std::string suspects =
      added->null(0, 0) ? "" : ". One of these may refuse an item: " + Printable(added->text(0, 0));
  return Refuse(copy, status,
                absl::StrCat("PostgreSQL refuses to create or change ", RowsOf(copy.name()),
                             " or its view (SQLSTATE ", state,
                             "); PostgreSQL's log has its message", suspects));
}

absl::Status SqlRound::Refuse(const SqlCopy& copy, const absl::Status& status,
                              const std::string& error) {
  SqlSession::Refusal& known = session_.refused[copy.name()];
  if (known.error != error) {
    spdlog::error("sql_copy_failed table={} reason={}", copy.name(), InQuotes(Words(status)));
  }
  known = {.error = error, .until = Clock::now() + kRefusalLasts};
  return absl::AbortedError(status.message());
}

absl::Status SqlRound::KeepLock() {
  if (session_.stop.stop_requested()) return StoppedError();
  if (Clock::now() < kept_ + kKeepLockEvery) return absl::OkStatus();
  kept_ = Clock::now();
  return postgres_.Query("SELECT", "keep the lock of the tables in SQL").status();
}

}  // namespace fastpath::hybrid
