#include "client/hybrid/setup/load.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/audit.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/join/whole_rows.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/copy_rows.h"
#include "client/hybrid/projector/give_way.h"
#include "client/hybrid/projector/query_rows.h"
#include "client/hybrid/projector/sweep.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/setup/foreign_values.h"
#include "client/hybrid/state/adoptions.h"
#include "client/hybrid/state/left_columns.h"
#include "client/hybrid/state/renamed_secrets.h"
#include "client/hybrid/verify/pages.h"
#include "client/hybrid/verify/view.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kLoadProgressEvery{1};
constexpr int kFruitlessLoadsLimit = 20;  // Attempts in a row that get no further.

absl::StatusOr<uint64_t> ReadClockUs(Postgres& postgres) {
  const absl::StatusOr<Rows> rows =
      postgres.Query("SELECT (1000000 * extract(epoch FROM pg_catalog.clock_timestamp()))::bigint",
                     "read the server's clock");
  if (!rows.ok()) return rows.status();
  return NumberOf<uint64_t>(rows->text(0, 0));
}

// The load itself reports a server or query that does not work.
void WarnOfDoubts(const PostgresOptions& options, const Mapping& mapping) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok() || !postgres->Query("SET lock_timeout = 500", "connect").ok()) return;
  const absl::StatusOr<QueryAudit> audit = AuditQuery(*postgres, mapping);
  if (!audit.ok() || !audit->complete) return;
  for (const Hazard& hazard : audit->hazards) {
    spdlog::warn("mapping {}: {}", mapping.name, Printable(hazard.Text()));
  }
}

}  // namespace

struct Loader::Source {
  SourceTable table;
  BindingPtr binding;
  std::shared_ptr<const JoinPlan> plan;  // Null: there is no query.
  std::string kind;                      // The copy can go on as long as this is the same.
  std::vector<std::string> last;         // As TablePages::last.
  Position position;
  bool again = false;  // The table had items before.
  Loaded loaded;
};

Loader::Loader(const PairConfig& config, client::Client client)
    : postgres_{.url = config.postgres.url, .password_file = config.postgres.password_file},
      client_(std::move(client)),
      records_(*client_, config.postgres.slot),
      rereader_(postgres_),
      projector_(*client_, records_, rereader_, counters_) {}

// The client's thread calls the projector, so the client has to end before the projector.
Loader::~Loader() {
  projector_.Close();
  rereader_.Stop();
  client_.reset();
}

absl::StatusOr<Loaded> Loader::Load(const Mapping& mapping,
                                    std::function<void(const Loaded&)> tell) {
  Source source;
  absl::Status status = Open(mapping);
  if (!status.ok()) return status;
  if (mapping.query) WarnOfDoubts(postgres_, mapping);
  uint64_t furthest = 0;
  int fruitless = 0;
  while (absl::IsAborted(status = Attempt(mapping, source, tell))) {
    fruitless = source.loaded.rows > furthest ? 0 : fruitless + 1;
    furthest = std::max(furthest, source.loaded.rows);
    if (fruitless < kFruitlessLoadsLimit) continue;
    return absl::UnavailableError(
        absl::StrCat("the tables of mapping ", mapping.name,
                     " are locked or altered again and again: load it later"));
  }
  if (status.ok()) status = WaitForAll(projector_, mapping.name, stop_);
  if (status.ok() && source.again) {
    status = Sweep(records_, projector_, source.binding, source.position, counters_, stop_);
  } else if (status.ok()) {
    status = DropNotes(projector_, mapping.name, source.position, stop_);
  }
  if (!status.ok()) return status;
  source.loaded.set_aside = projector_.NotesBefore(mapping.name, {1}).size();  // Of generation 0.
  return source.loaded;
}

absl::Status Loader::Open(const Mapping& mapping) {
  if (absl::Status status = records_.Open(); !status.ok()) return status;
  const auto record = records_.ReadMapping(mapping.name);
  if (!record.ok()) return record.status();
  if (*record) {
    return absl::FailedPreconditionError(
        absl::StrCat("`fastpath-pair run` follows the mapping ", mapping.name,
                     ", and has what is newer; `fastpath-pair backfill ", mapping.name,
                     "` copies its rows again"));
  }
  return projector_.Open();
}

// The note tells a later `run` which attributes are the mapping's.
absl::Status Loader::Prepare(const BindingPtr& binding) {
  absl::StatusOr<Claimant> claimant = ReadClaimant(records_, binding);
  if (!claimant.ok()) return claimant.status();
  const auto found = SearchForeignValues(postgres_, records_, {*claimant});
  if (!found.ok()) return found.status();
  const Clearance& clearance = found->front();
  if (clearance.refusal) return absl::FailedPreconditionError(clearance.refusal->Text());
  absl::Status status;
  if (clearance.restored) status = NoteAdoption(records_, binding->name(), {.restored = true});
  if (status.ok()) status = PrepareLoadedTarget(*client_, binding);
  if (!status.ok()) return status;
  claimant = ReadClaimant(records_, binding);  // The table may be new.
  if (!claimant.ok()) return claimant.status();
  Consent note = ConsentFor(*claimant);
  note.given = clearance.consent && clearance.consent->given;
  return SaveConsent(records_, binding->name(), note);
}

absl::Status Loader::Attempt(const Mapping& mapping, Source& source, const Tell& tell) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
  if (!postgres.ok()) return postgres.status();
  const GiveWay give_way(postgres_, *postgres);
  const absl::StatusOr<TableView> view = ReadView(*postgres, mapping);
  if (!view.ok()) return view.status();
  absl::Status status =
      postgres->Query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", "begin a snapshot")
          .status();
  if (status.ok()) status = BindIn(*postgres, mapping, view->files, source);
  if (status.ok()) status = Copy(*postgres, source, tell);
  if (status.ok() || !SqlState(status).empty()) {  // A change of the table may explain the error.
    absl::Status same = postgres->Query("ROLLBACK", "end a snapshot").status();
    if (same.ok()) same = CheckView(*postgres, mapping, *view);
    if (status.ok() || absl::IsAborted(same)) status = same;
  }
  return !status.ok() && give_way.gave_way() ? absl::AbortedError("it gave way") : status;
}

absl::Status Loader::BindIn(Postgres& postgres, const Mapping& mapping, const std::string& files,
                            Source& source) {
  const absl::StatusOr<uint64_t> clock = ReadClockUs(postgres);
  if (!clock.ok()) return clock.status();
  absl::StatusOr<MappingSource> read = ReadSource(postgres, mapping);
  if (!read.ok()) return read.status();
  if (absl::Status secret = CheckNoEmbeddedSecret(postgres, mapping, *read); !secret.ok())
    return secret;
  const SourceTable& table = source.table = std::move(read->rows);
  const absl::StatusOr<TypeTable> types = ReadTypes(postgres);
  if (!types.ok()) return types.status();
  if (absl::Status secret = CheckNoRenamedSecret(postgres, *client_, mapping); !secret.ok())
    return secret;
  const absl::StatusOr<Mapping> excused = WithDroppedColumns(postgres, *client_, mapping);
  if (!excused.ok()) return excused.status();
  absl::StatusOr<BoundMapping> bound = Bind(*excused, table.relation, *types);
  if (!bound.ok()) return bound.status();
  bound->SetDraftCopy({.copy = true});
  source.binding = std::make_shared<Binding>(Binding{*std::move(bound), table.relation});
  if (absl::Status status = ReadInOrder(postgres); !status.ok()) return status;
  source.plan = read->plan;
  if (absl::Status status = ExpectFailingRows(postgres); !status.ok()) return status;
  std::string kind =
      absl::StrCat(Shape(mapping, table.relation), files, SqlColumns(table.relation, table.key));
  if (kind == source.kind && !table.key.empty()) return absl::OkStatus();

  // The newer position replaces the rows of an earlier attempt, and the sweep removes the others.
  absl::Status status = WaitForAll(projector_, mapping.name, stop_);
  if (status.ok()) status = Prepare(source.binding);
  if (!status.ok()) return status;
  const absl::StatusOr<bool> again = HasItems(*client_, mapping.into);
  if (!again.ok()) return again.status();
  source.again = *again;
  source.kind = std::move(kind);
  source.last.clear();
  source.position.commit = *clock;
  source.loaded = {.expected = table.rows};
  return absl::OkStatus();
}

absl::Status Loader::Copy(Postgres& postgres, Source& source, const Tell& tell) {
  const KeyReader keys(source.binding);
  const RowReader reader(source.binding, keys);
  TablePages pages(postgres, source.table, reader, source.last);
  const CopyRows rows{projector_, source.binding, source.position, stop_};
  auto told = std::chrono::steady_clock::now();
  while (!pages.done()) {
    const absl::StatusOr<std::optional<Rows>> row = pages.Next();
    if (!row.ok() && source.plan && RowIsAtFault(row.status()))
      return CopyPastFailures(postgres, source);
    if (!row.ok()) return row.status();
    if (!*row) continue;
    absl::Status status = rows.Submit(RowForItem(**row, 0, RowReader::kVersionColumns));
    if (!status.ok()) return status;
    ++source.loaded.rows;
    source.last = pages.last();
    if (std::chrono::steady_clock::now() - told < kLoadProgressEvery) continue;
    told = std::chrono::steady_clock::now();
    tell(source.loaded);
  }
  return absl::OkStatus();
}

// The mapping's query has failed for a row after the last one.
absl::Status Loader::CopyPastFailures(Postgres& postgres, Source& source) {
  const CopyRows rows{projector_, source.binding, source.position, stop_};
  while (true) {
    const auto page = rows.PastFailures(postgres, *source.plan, source.last);
    if (!page.ok()) return page.status();
    source.loaded.rows += static_cast<uint64_t>(page->rows);
    if (page->last.empty()) return absl::OkStatus();
    source.last = page->last;
  }
}

}  // namespace fastpath::hybrid
