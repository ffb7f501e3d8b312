#include "client/hybrid/modes/draft_guards.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/modes/draft_trigger.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/id_columns.h"
#include "client/hybrid/projector/proof.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/state/mode.h"

namespace fastpath::hybrid {
namespace {

// The fields of StrayGuard, for each trigger of a pair. The function of an earlier release's
// trigger has only a similar name.
constexpr char kDraftGuardsQuery[] = R"(
SELECT argument[2], pg_catalog.format('"%s"."%s"', pg_catalog.replace(nspname, '"', '""'),
    pg_catalog.replace(relname, '"', '""')), pg_catalog.quote_ident(tgname),
  (SELECT p.oid::pg_catalog.regprocedure FROM pg_catalog.pg_proc p
    WHERE proname = pg_catalog.replace(tgname, '_update', '_refuse')::name
    ORDER BY p.oid = tgfoid DESC LIMIT 1),
  CASE WHEN NOT pg_catalog.pg_has_role(relowner, 'USAGE')
    THEN pg_catalog.pg_get_userbyid(relowner) END
FROM pg_catalog.pg_trigger
  JOIN pg_catalog.pg_class c ON c.oid = tgrelid JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace,
  pg_catalog.string_to_array(pg_catalog.encode(tgargs, 'escape'), E'\\000') argument
WHERE tgname ~ '^(zz_)?fastpath_drafts_' AND tgparentid = 0 AND tgenabled <> 'D'
  AND argument[1] = $0)";

// The triggers of drafts name their pair. Those of a leader or a pause only have a hash of it, so
// $2 and $3 are this entity's prefixes. Those of release 0.5 begin with a SQLSTATE instead.
constexpr char kOtherWritersQuery[] = R"(
SELECT pg_catalog.string_agg(pg_catalog.format('DROP TRIGGER %I ON %s;', tgname, t), ' ')
FROM pg_catalog.pg_trigger, CAST(tgrelid AS pg_catalog.regclass) t
WHERE tgrelid = pg_catalog.to_regclass($0) AND tgenabled <> 'D'
  AND (tgname ~ '^fastpath_(rows|pause)_'
    AND NOT pg_catalog.starts_with(tgname, $2) AND NOT pg_catalog.starts_with(tgname, $3)
  OR tgname ~ '^(zz_)?fastpath_drafts_'
    AND pg_catalog.split_part(pg_catalog.encode(tgargs, 'escape'), E'\\000', 1)
      NOT IN ($1, '55000')))";

// The table's owner, unless the role can guard the table.
constexpr char kGuardOwnerQuery[] = R"(
SELECT CASE WHEN NOT pg_catalog.pg_has_role(relowner, 'USAGE')
  OR NOT pg_catalog.has_schema_privilege(relowner, n.oid, 'CREATE') AND NOT coalesce((
    SELECT pg_catalog.has_schema_privilege(own.oid, 'CREATE')
    FROM pg_catalog.pg_namespace own WHERE own.nspname = 'fastpath_pair'),
    pg_catalog.has_database_privilege(pg_catalog.current_database(), 'CREATE'))
  THEN pg_catalog.pg_get_userbyid(relowner) END
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = $0)";

// Nothing: the table does not exist.
absl::StatusOr<std::optional<Family>> ReadFamilyOf(Postgres& postgres, const Mapping& mapping) {
  const absl::StatusOr<Catalogue> read = ReadCatalogue(postgres, WishFor(postgres, "", {mapping}));
  if (!read.ok()) return read.status();
  const Family* const family = read->Find(mapping.schema, mapping.table);
  return family == nullptr ? std::nullopt : std::optional(*family);
}

absl::StatusOr<bool> NeedsOwnersHelp(Postgres& postgres, const Mapping& mapping,
                                     const Family& family) {
  if (IsGuarded(mapping, family)) return false;
  const absl::StatusOr<Rows> owner = postgres.Query(
      absl::Substitute(kGuardOwnerQuery, family.table().id), "find the owner of a table");
  if (!owner.ok()) return owner.status();
  return owner->size() > 0 && !owner->null(0, 0);
}

// Empty: no other pair writes the table.
absl::StatusOr<std::string> SqlAgainstOtherWriters(Postgres& postgres, const Mapping& mapping) {
  const Guards own(postgres, mapping.pair, mapping.name, {});
  const absl::StatusOr<Rows> found = postgres.Query(
      absl::Substitute(kOtherWritersQuery, postgres.Quote(GuardedTableOf(mapping)),
                       postgres.Quote(mapping.pair), postgres.Quote(own.Prefix(Guard::kRows)),
                       postgres.Quote(own.Prefix(Guard::kPause))),
      "look for the triggers of other pairs");
  if (!found.ok()) return found.status();
  return std::string(found->text(0, 0));
}

std::string UnguardedWords(const Mapping& mapping) {
  return absl::StrCat("the drafts of mapping ", mapping.name, " need a trigger on ", mapping.schema,
                      ".", mapping.table, ", which the pair's role may not make");
}

absl::Status CheckTableForRowIds(Postgres& postgres, const Mapping& mapping, bool needs_guard) {
  const absl::StatusOr<std::optional<Family>> family = ReadFamilyOf(postgres, mapping);
  if (!family.ok() || !*family) return family.status();
  if (const Hazards hazards = IdHazards(mapping, **family); !hazards.empty())
    return absl::FailedPreconditionError(hazards.front().Text());
  const absl::StatusOr<bool> helpless =
      needs_guard ? NeedsOwnersHelp(postgres, mapping, **family) : false;
  if (!helpless.value_or(false)) return helpless.status();
  return absl::FailedPreconditionError(UnguardedWords(mapping) +
                                       ": `fastpath-pair check` prints its SQL");
}

absl::Status AddGuardLacks(Postgres& postgres, Records* records, const PairConfig& config,
                           Readiness& found) {
  const absl::StatusOr<Modes> modes =
      records == nullptr ? Modes() : ReadModes(records->client(), config);
  if (!modes.ok()) return modes.status();
  for (const Mapping& mapping : ProjectedPart(config, *modes).mappings) {
    if (!mapping.has_drafts()) continue;
    const absl::Status only = CheckOnlyWritingPair(postgres, mapping);
    if (!only.ok()) {
      if (!absl::IsFailedPrecondition(only)) return only;
      found.lacks.push_back({.what = Words(only), .remedy = "keep `write_behind` in one pair"});
      continue;
    }
    const absl::StatusOr<std::optional<Family>> family = ReadFamilyOf(postgres, mapping);
    if (!family.ok()) return family.status();
    const absl::StatusOr<bool> helpless =
        *family ? NeedsOwnersHelp(postgres, mapping, **family) : false;
    if (!helpless.ok()) return helpless.status();
    if (!*helpless) continue;
    found.lacks.push_back(
        {.what = UnguardedWords(mapping), .sql = SqlOfDraftTrigger(postgres, mapping)});
  }
  const auto strays = FindStrayGuards(postgres, config.postgres.slot, config.mappings);
  for (const StrayGuard& stray : strays.value_or(std::vector<StrayGuard>())) {
    if (stray.owner.empty()) continue;
    found.lacks.push_back({.what = absl::StrCat(stray.table, " has a trigger that mapping ",
                                                stray.mapping, " no longer needs"),
                           .sql = stray.Sql(),
                           .optional = true});
  }
  return strays.status();
}

}  // namespace

bool IsGuarded(const Mapping& mapping, const Family& family) {
  const std::string digest = DraftTriggerDigest(mapping);
  const auto fits = [&](const Family::Guard& guard) {
    return guard.pair == mapping.pair && guard.mapping == mapping.name && guard.digest == digest &&
           guard.fires;
  };
  return std::ranges::count_if(family.guards, fits) == std::ssize(family.members);
}

absl::Status CheckOnlyWritingPair(Postgres& postgres, const Mapping& mapping) {
  const absl::StatusOr<std::string> sql = SqlAgainstOtherWriters(postgres, mapping);
  if (!sql.ok() || sql->empty()) return sql.status();
  return absl::FailedPreconditionError(absl::StrCat(
      "mapping ", mapping.name, " cannot write to ", GuardedTableOf(mapping),
      ": another pair writes there, and each would overwrite the other's changes. If that pair is "
      "gone for good, or this database is a clone, use `fastpath-pair mode --take-over`, or run: ",
      *sql));
}

absl::Status RemoveOtherWriters(Postgres& postgres, const Mapping& mapping,
                                std::chrono::seconds limit) {
  const absl::StatusOr<std::string> sql = SqlAgainstOtherWriters(postgres, mapping);
  if (!sql.ok() || sql->empty()) return sql.status();
  return AlterTriggers(postgres, GuardedTableOf(mapping), *sql, limit);
}

// The first check spares the table's writers the lock.
absl::Status SetDraftGuard(Postgres& postgres, const Mapping& mapping, int lock_limit_ms) {
  if (absl::Status only = CheckOnlyWritingPair(postgres, mapping); !only.ok()) return only;
  const std::string trying = "make the trigger on " + GuardedTableOf(mapping);
  const std::string sql =
      absl::StrCat("BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = ", lock_limit_ms,
                   "; ", SqlOfDraftTrigger(postgres, mapping));
  absl::Status status = postgres.Query(sql, trying).status();
  if (status.ok()) status = CheckOnlyWritingPair(postgres, mapping);
  status.Update(postgres.Query(status.ok() ? "COMMIT" : "ROLLBACK", trying).status());
  return status;
}

std::string StrayGuard::Sql() const {
  return absl::StrCat("DROP TRIGGER IF EXISTS ", trigger, " ON ", table, ";");
}

absl::StatusOr<std::vector<StrayGuard>> FindStrayGuards(Postgres& postgres, const std::string& pair,
                                                        const std::vector<Mapping>& mappings) {
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::Substitute(kDraftGuardsQuery, postgres.Quote(pair)), "look for the triggers of drafts");
  if (!rows.ok()) return rows.status();
  std::vector<StrayGuard> strays;
  for (int i = 0; i < rows->size(); ++i) {
    const auto text = [&](int column) { return std::string(rows->text(i, column)); };
    const StrayGuard found{text(0), text(1), text(2), text(3), text(4)};
    const auto needs = [&](const Mapping& mapping) {
      return mapping.has_drafts() && DraftTriggerName(mapping) == found.trigger &&
             GuardedTableOf(mapping) == found.table;
    };
    if (std::ranges::none_of(mappings, needs)) strays.push_back(found);
  }
  return strays;
}

absl::Status RemoveStrayGuard(Postgres& postgres, const StrayGuard& stray,
                              std::chrono::seconds limit) {
  if (!AlterTriggers(postgres, stray.table, stray.Sql(), {}).ok()) {
    // Dropping waits for readers, such as a backup. Disabling does not.
    return AlterTriggers(
        postgres, stray.table,
        absl::StrCat("ALTER TABLE ", stray.table, " DISABLE TRIGGER ", stray.trigger), limit);
  }
  if (!stray.function.empty())  // The trigger of another table may still need it.
    postgres.Query("DROP FUNCTION " + stray.function, "drop a function").IgnoreError();
  return absl::OkStatus();
}

absl::Status CheckReadyForRowIds(client::Client& client, const PostgresOptions& options,
                                 const PairConfig& config) {
  if (!HasDrafts(config.mappings)) return absl::OkStatus();
  Records records(client, config.postgres.slot);
  const absl::StatusOr<Modes> modes = ReadModes(client, config);
  if (!modes.ok()) return modes.status();
  const std::vector<Mapping> projected = ProjectedPart(config, *modes).mappings;
  std::optional<Postgres> postgres;
  for (const Mapping& mapping : config.mappings) {
    if (!mapping.has_drafts() || modes->Of(mapping.name).mode == Mode::kFastpathOnly) continue;
    const absl::StatusOr<std::optional<MappingRecord>> record = records.ReadMapping(mapping.name);
    if (!record.ok()) return record.status();
    if (*record && !(*record)->drafts.names.empty()) continue;
    if (!postgres) {
      if (absl::Status nodes = CheckNodesTakeRowIds(client, mapping); !nodes.ok()) return nodes;
      absl::StatusOr<Postgres> made = Postgres::Connect(options);
      if (!made.ok()) return made.status();
      postgres = *std::move(made);
    }
    const auto own = std::ranges::find(projected, mapping.name, &Mapping::name);
    const bool runs = own != projected.end();
    if (absl::Status status = CheckTableForRowIds(*postgres, runs ? *own : mapping, runs);
        !status.ok())
      return status;
  }
  return absl::OkStatus();
}

void CheckDraftGuards(Postgres& postgres, Records* records, const PairConfig& config,
                      Readiness& found) {
  const absl::Status status = AddGuardLacks(postgres, records, config, found);
  if (!status.ok())
    found.notes.push_back("it is unknown whether the drafts have their triggers: " + Words(status));
}

}  // namespace fastpath::hybrid
