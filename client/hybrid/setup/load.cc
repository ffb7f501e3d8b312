#include "client/hybrid/setup/load.h"

#include <charconv>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/projector/binding.h"
#include "client/hybrid/projector/sweep.h"
#include "client/hybrid/projector/targets.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kLoadProgressEvery{1};

}  // namespace

struct Loader::Source {
  std::optional<Postgres> postgres;
  BindingPtr binding;
  Position position;
  bool again = false;  // The table had items before.
  Loaded loaded;
};

Loader::Loader(const PairConfig& config, client::Client client, const std::atomic<bool>& stop)
    : stop_(stop),
      postgres_{.url = config.postgres.url,
                .password_file = config.postgres.password_file,
                .stop = &stop},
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
  const uint64_t before = counters_.set_aside;
  absl::Status status = Open(mapping, source);
  if (status.ok()) status = Copy(source, tell);
  if (status.ok()) status = WaitForAll(projector_, stop_);
  if (status.ok() && source.again) {
    status =
        Sweep(*client_, projector_, source.binding->mapping, source.position, counters_, stop_);
  }
  if (!status.ok()) return status;
  source.loaded.set_aside = counters_.set_aside - before;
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
  auto told = std::chrono::steady_clock::now();
  while (status.ok()) {
    const absl::StatusOr<std::optional<Rows>> row = source.postgres->NextRow();
    if (!row.ok()) return row.status();
    if (!*row) return absl::OkStatus();
    ++source.loaded.rows;
    status = Submit(source, RowOf(**row, 0));
    if (std::chrono::steady_clock::now() - told < kLoadProgressEvery) continue;
    told = std::chrono::steady_clock::now();
    tell(source.loaded);
  }
  return status;
}

absl::Status Loader::Submit(const Source& source, Row row) {
  if (absl::Status status = WaitForRoom(projector_, stop_); !status.ok()) return status;
  RowChange change;
  change.relation = source.binding->relation.id;
  change.now = std::move(row);
  const BoundMapping& mapping = source.binding->mapping;
  std::vector<std::string> names = mapping.RowNames(change);
  absl::StatusOr<std::vector<client::Projection>> rows =
      mapping.Projections(change, source.position);
  if (absl::IsInvalidArgument(rows.status())) {
    projector_.SetAside({source.binding->name(), names.front(), source.position,
                         std::string(rows.status().message())},
                        [](Projector::End) {});
    return absl::OkStatus();
  }
  if (!rows.ok()) return rows.status();
  for (client::Projection& each : *rows) {
    projector_.Submit({{.row = std::move(each), .names = names}}, [](Projector::End) {});
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
