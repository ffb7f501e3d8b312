#include "client/hybrid/setup/load.h"

#include <charconv>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/projector/binding.h"
#include "client/hybrid/projector/copy_rows.h"
#include "client/hybrid/projector/query_rows.h"
#include "client/hybrid/projector/sweep.h"
#include "client/hybrid/projector/targets.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kLoadProgressEvery{1};

}  // namespace

struct Loader::Source {
  std::optional<Postgres> postgres;
  BindingPtr binding;
  std::shared_ptr<const JoinPlan> plan;  // Null: there is no query.
  Position position;
  bool again = false;  // The table had items before.
  Loaded loaded;
};

Loader::Loader(const PairConfig& config, client::Client client, const std::atomic<bool>& stop,
               const MakeSeeds& make_seeds)
    : stop_(stop),
      postgres_{.url = config.postgres.url,
                .password_file = config.postgres.password_file,
                .stop = &stop},
      client_(std::move(client)),
      records_(*client_, config.postgres.slot),
      rereader_(postgres_),
      seeds_(make_seeds(*client_)),
      projector_(*client_, records_, rereader_, counters_, seeds_.get()) {}

// The client's thread calls the projector, so the client has to end before the projector.
Loader::~Loader() {
  projector_.Close();
  rereader_.Stop();
  seeds_->Stop();
  client_.reset();
}

absl::StatusOr<Loaded> Loader::Load(const Mapping& mapping,
                                    std::function<void(const Loaded&)> tell) {
  Source source;
  absl::Status status = Open(mapping, source);
  if (status.ok()) status = Copy(source, tell);
  if (status.ok()) status = WaitForAll(projector_, stop_);
  if (status.ok() && source.again) {
    status =
        Sweep(*client_, projector_, source.binding->mapping, source.position, counters_, stop_);
  } else if (status.ok()) {
    status = DropNotes(projector_, mapping.name, source.position, stop_);
  }
  if (!status.ok()) return status;
  source.loaded.set_aside = projector_.NotesBefore(mapping.name, {1}).size();  // Of generation 0.
  return source.loaded;
}

absl::Status Loader::Open(const Mapping& mapping, Source& source) {
  if (absl::Status status = records_.Open(); !status.ok()) return status;
  const auto record = records_.ReadMapping(mapping.name);
  if (!record.ok()) return record.status();
  if (*record) {
    return absl::FailedPreconditionError(
        absl::StrCat("`fastpath-pair run` follows the mapping ", mapping.name,
                     ", and has what is newer; `fastpath-pair backfill ", mapping.name,
                     "` copies its rows again"));
  }
  if (absl::Status status = projector_.Open(); !status.ok()) return status;
  absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
  if (!postgres.ok()) return postgres.status();
  absl::StatusOr<Rows> rows =
      postgres->Query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", "begin a snapshot");
  if (!rows.ok()) return rows.status();
  rows =
      postgres->Query("SELECT (1000000 * extract(epoch FROM pg_catalog.clock_timestamp()))::bigint",
                      "read the server's clock");
  if (!rows.ok()) return rows.status();
  const std::string_view clock = rows->text(0, 0);
  std::from_chars(clock.data(), clock.data() + clock.size(), source.position.commit);

  const absl::StatusOr<MappingSource> read = ReadSource(*postgres, mapping);
  if (!read.ok()) return read.status();
  const SourceTable& table = read->rows;
  const absl::StatusOr<TypeTable> types = ReadTypes(*postgres);
  if (!types.ok()) return types.status();
  absl::StatusOr<BoundMapping> bound = Bind(mapping, table.relation, *types);
  if (!bound.ok()) return bound.status();
  source.binding = std::make_shared<Binding>(Binding{*std::move(bound), table.relation});
  source.loaded.expected = table.rows;
  source.plan = read->plan;
  if (absl::Status status = ExpectFailingRows(*postgres); !status.ok()) return status;
  source.postgres = *std::move(postgres);
  if (absl::Status status = PrepareTarget(*client_, {source.binding}); !status.ok()) return status;
  const absl::StatusOr<bool> again = HasItems(*client_, mapping.into);
  if (again.ok()) source.again = *again;
  return again.status();
}

absl::Status Loader::Copy(Source& source, const std::function<void(const Loaded&)>& tell) {
  const Relation& relation = source.binding->relation;
  absl::Status status = source.postgres->BeginRows(
      absl::StrCat("SELECT ", QuotedColumns(relation), " FROM ", QuotedTable(relation)),
      absl::StrCat("read the rows of ", QuotedTable(relation)));
  const CopyRows rows{projector_, source.binding, source.position, stop_};
  auto told = std::chrono::steady_clock::now();
  while (status.ok()) {
    const absl::StatusOr<std::optional<Rows>> row = source.postgres->NextRow();
    if (!row.ok() && source.plan && RowIsAtFault(row.status())) return CopyPastFailures(source);
    if (!row.ok()) return row.status();
    if (!*row) return absl::OkStatus();
    ++source.loaded.rows;
    status = rows.Submit(RowOf(**row, 0));
    if (std::chrono::steady_clock::now() - told < kLoadProgressEvery) continue;
    told = std::chrono::steady_clock::now();
    tell(source.loaded);
  }
  return status;
}

// The mapping's query has failed for a row. Begins again, because its rows came in no order.
absl::Status Loader::CopyPastFailures(Source& source) {
  const CopyRows rows{projector_, source.binding, source.position, stop_};
  source.loaded.rows = 0;
  Texts last;
  do {
    const auto page = rows.PastFailures(*source.postgres, *source.plan, last);
    if (!page.ok()) return page.status();
    source.loaded.rows += static_cast<uint64_t>(page->rows);
    last = page->last;
  } while (!last.empty());
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
