#include "client/hybrid/modes/guards.h"

#include <algorithm>
#include <array>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/modes/trigger_conditions.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/versions.h"

namespace fastpath::hybrid {
namespace {

// New writers queue behind a waiting lock, so each attempt is short. The longest exceeds the usual
// deadlock_timeout, after which autovacuum gives way.
constexpr int kFirstLockWaitMs = 250;
constexpr int kLockWaitLimitMs = 4000;

struct GuardRule {
  const char* name;
  const char* state;
  const char*
      setting;  // A transaction passes if this setting has one of the `passes`. May be null.
  const char* passes;
  const char* message;  // $0 is the entity.
  const char* hint;
};
constexpr std::array<GuardRule, 3> kGuardRules = {{
    {"read_only", "25006", "fastpath.migration", "'on'", "the pair is in read-only mode",
     "Try again later."},
    {"pause", "25006", nullptr, nullptr, "writes to $0 are paused while its leader changes",
     "Try again later."},
    {"rows", "55000", "fastpath.write_behind", "'rows'", "Fastpath leads $0",
     "Write it to Fastpath."},
}};
const GuardRule& RuleOf(Guard guard) { return kGuardRules[static_cast<size_t>(guard)]; }

constexpr char kRefuseFunction[] = R"(DO $do$ BEGIN
IF pg_catalog.to_regprocedure('fastpath_pair.refuse()') IS NULL THEN
  CREATE FUNCTION fastpath_pair.refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    RAISE USING ERRCODE = TG_ARGV[0], MESSAGE = TG_ARGV[1], HINT = TG_ARGV[2],
                SCHEMA = TG_TABLE_SCHEMA, TABLE = TG_TABLE_NAME;
  END $$;
END IF; END $do$)";

// The function, $0, belongs to the owner of its table, $1, who can then replace it.
constexpr char kOwnedFunction[] = R"(DECLARE heir pg_catalog.regrole := (
  SELECT relowner FROM pg_catalog.pg_class WHERE oid = $1::pg_catalog.regclass); BEGIN
  CREATE OR REPLACE FUNCTION $0 RETURNS $4 LANGUAGE plpgsql AS $2;
  GRANT EXECUTE ON FUNCTION $0 TO PUBLIC;
  BEGIN
    EXECUTE pg_catalog.format('ALTER FUNCTION %s OWNER TO %s', $3, heir);
  EXCEPTION WHEN insufficient_privilege THEN NULL;
  END;
END)";

// The table's schema, if its owner may create a function there.
constexpr char kSchemaOfGuardQuery[] = R"(
SELECT pg_catalog.quote_ident(nspname)
FROM pg_catalog.pg_class JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
WHERE pg_catalog.format('"%s"."%s"', pg_catalog.replace(nspname, '"', '""'),
    pg_catalog.replace(relname, '"', '""')) = $0
  AND pg_catalog.has_schema_privilege(relowner, n.oid, 'CREATE'))";

std::string UnlessPassed(const GuardRule& rule) {
  if (rule.setting == nullptr) return "true";
  return absl::Substitute("COALESCE(pg_catalog.current_setting('$0', true), '') NOT IN ($1)",
                          rule.setting, rule.passes);
}

// ALWAYS: also with session_replication_role = replica, which tools for bulk loads set.
std::string SqlOfTrigger(const std::string& name, const char* event, const std::string& table,
                         const char* each, const std::string& when, const std::string& action) {
  return absl::Substitute(
      "CREATE OR REPLACE TRIGGER $0 $1 ON $2 FOR EACH $3 WHEN ($4) EXECUTE FUNCTION $5; ALTER "
      "TABLE $2 ENABLE ALWAYS TRIGGER $0;",
      name, event, table, each, when, action);
}

// Compares the stored bytes, since some types, such as json, have no equality.
std::string AnyChanges(const std::vector<std::string>& columns) {
  const auto row = [&](const char* which) {
    return absl::StrJoin(columns, ", ", [&](std::string* out, const std::string& column) {
      absl::StrAppend(out, which, Postgres::QuoteName(column));
    });
  };
  return absl::StrCat("pg_catalog.record_image_ne(ROW(", row("OLD."), "), ROW(", row("NEW."), "))");
}

// Between dollars, with a tag that the text does not have.
std::string AsBlock(const std::string& text) {
  std::string tag = "$sql$";
  while (absl::StrContains(text, tag)) tag.insert(1, "_");
  return absl::StrCat(tag, text, tag);
}

// A query for the table and all its partitions.
std::string WithPartitions(const Postgres& postgres, const std::string& table) {
  return absl::Substitute(
      "SELECT $0::pg_catalog.regclass UNION SELECT relid FROM pg_catalog.pg_partition_tree($0)",
      postgres.Quote(table));
}

}  // namespace

std::string SchemaOfGuards(Postgres& postgres, const std::string& table) {
  const absl::StatusOr<Rows> own = postgres.Query(
      absl::Substitute(kSchemaOfGuardQuery, postgres.Quote(table)), "find the schema of a table");
  return std::string(own.ok() && own->size() > 0 ? own->text(0, 0) : "fastpath_pair");
}

std::string SqlOfFunction(const Postgres& postgres, const std::string& signature,
                          const char* result, const std::string& body, const std::string& table) {
  const std::string make = absl::Substitute(kOwnedFunction, signature, postgres.Quote(table),
                                            AsBlock(body), postgres.Quote(signature), result);
  return absl::StrCat("DO ", AsBlock(make), ";\n");
}

bool MetLock(const absl::Status& status) {
  return SqlState(status) == "55P03" || SqlState(status) == "40P01";
}

std::string Guards::Prefix(Guard guard) const {
  return GuardPrefix(RuleOf(guard).name, pair_, entity_);
}

// Beside its table if possible, so that the table's writers may call it.
std::string Guards::FunctionOf(Guard guard, const std::string& table) const {
  return absl::StrCat(SchemaOfGuards(postgres_, table), ".", Prefix(guard), "refuse");
}

absl::Status Guards::Prepare(const std::string& table) {
  const absl::StatusOr<Rows> foreign = postgres_.Query(
      absl::StrCat("SELECT pg_catalog.format('GRANT %s TO %I', relowner::pg_catalog.regrole, "
                   "current_user) FROM pg_catalog.pg_class ",
                   "WHERE NOT pg_catalog.pg_has_role(relowner, 'USAGE') AND oid IN (",
                   WithPartitions(postgres_, table), ")"),
      absl::StrCat("find the owner of ", table));
  if (!foreign.ok()) return foreign.status();
  if (foreign->size() > 0) {
    return absl::FailedPreconditionError(absl::StrCat(
        "only the owner of ", table,
        " can set its triggers. An administrator can run: ", std::string(foreign->text(0, 0))));
  }
  if (absl::Status status = kVersionsTable.Ensure(postgres_); !status.ok())
    return status;  // The schema.
  return postgres_.Query(kRefuseFunction, "make the function of the triggers").status();
}

absl::Status Guards::Set(Guard guard, const std::string& table,
                         const std::vector<std::string>& columns) {
  const GuardRule& rule = RuleOf(guard);
  const std::string applies = UnlessPassed(rule);
  TriggerRefusal refusal{FunctionOf(guard, table), "", rule.state,
                         "fastpath-pair: " + absl::Substitute(rule.message, entity_), rule.hint};
  // Applications may lack the right to call a function of the pair's schema by its name.
  const bool by_name = !refusal.function.starts_with("fastpath_pair.");
  const std::string action = by_name ? absl::StrCat(kIdleAction, "()")
                                     : absl::StrCat("fastpath_pair.refuse('", rule.state, "', ",
                                                    postgres_.Quote(refusal.message), ", ",
                                                    postgres_.Quote(rule.hint), ")");
  std::string sql = by_name ? SqlOfFunction(postgres_, refusal.function + kRefuseArguments,
                                            "boolean", kRefuseBody, table)
                            : "";
  const auto add = [&](const char* name, const char* event, const std::string& on, const char* each,
                       std::string when) {
    refusal.table = postgres_.Quote(on) + "::pg_catalog.regclass::oid";
    if (by_name)
      when = absl::StrCat("CASE WHEN ", when, " THEN ", ConditionOf(postgres_, refusal), " END");
    sql += SqlOfTrigger(Prefix(guard) + name, event, on, each, when, action);
  };
  // AFTER: it sees what other triggers have made of the row.
  if (!columns.empty())
    add("update", "AFTER UPDATE", table, "ROW", applies + " AND " + AnyChanges(columns));
  add("write", columns.empty() ? "BEFORE INSERT OR UPDATE OR DELETE" : "BEFORE INSERT OR DELETE",
      table, "ROW", applies);
  // Partitions inherit only row triggers.
  const absl::StatusOr<Rows> all = postgres_.Query(WithPartitions(postgres_, table),
                                                   absl::StrCat("list the partitions of ", table));
  if (!all.ok()) return all.status();
  for (int i = 0; i < all->size(); ++i)
    add("truncate", "BEFORE TRUNCATE", std::string(all->text(i, 0)), "STATEMENT", applies);
  return AlterTriggers(postgres_, table, sql, limit_);
}

absl::Status Guards::Remove(Guard guard) {
  constexpr char kFind[] = R"(SELECT t,
  pg_catalog.string_agg(pg_catalog.format('DROP TRIGGER %I ON %s;', tgname, t), ' '),
  pg_catalog.string_agg(pg_catalog.format('ALTER TABLE %s DISABLE TRIGGER %I;', t, tgname), ' '),
  (SELECT pg_catalog.string_agg('DROP FUNCTION IF EXISTS ' || oid::pg_catalog.regprocedure, ';')
    FROM pg_catalog.pg_proc
    WHERE pg_catalog.starts_with(proname, $0) AND pg_catalog.pg_has_role(proowner, 'USAGE'))
FROM pg_catalog.pg_trigger, CAST(tgrelid AS pg_catalog.regclass) t
WHERE tgparentid = 0 AND pg_catalog.starts_with(tgname, $0) GROUP BY t)";
  const absl::StatusOr<Rows> found =
      postgres_.Query(absl::Substitute(kFind, postgres_.Quote(Prefix(guard))), "look for triggers");
  if (!found.ok()) return found.status();
  for (int i = 0; i < found->size(); ++i) {
    const std::string drop = absl::StrCat("SET LOCAL lock_timeout = ", kFirstLockWaitMs, "; ",
                                          std::string(found->text(i, 1)));
    if (postgres_.Query(drop, "drop triggers").ok()) continue;
    // Dropping waits for readers, such as a backup. Disabling does not.
    absl::Status status = AlterTriggers(postgres_, std::string(found->text(i, 0)),
                                        std::string(found->text(i, 2)), limit_);
    if (!status.ok()) return status;
  }
  if (found->size() == 0 || found->null(0, 3)) return absl::OkStatus();
  return postgres_.Query(std::string(found->text(0, 3)), "drop the triggers' function").status();
}

absl::Status AlterTriggers(Postgres& postgres, const std::string& table, const std::string& sql,
                           std::chrono::seconds limit) {
  const auto until = std::chrono::steady_clock::now() + limit;
  int wait_ms = kFirstLockWaitMs;
  do {
    absl::Status status = postgres
                              .Query(absl::StrCat("SET LOCAL lock_timeout = ", wait_ms, "; ", sql),
                                     absl::StrCat("change the triggers of ", table))
                              .status();
    if (!MetLock(status)) return status;
    wait_ms = std::min(2 * wait_ms, kLockWaitLimitMs);
    SleepFor(kSlice);
  } while (std::chrono::steady_clock::now() < until);
  const absl::StatusOr<Rows> holders = postgres.Query(
      absl::StrCat(
          "SELECT pg_catalog.string_agg(DISTINCT COALESCE('process ' || pid, 'a prepared "
          "transaction'), ', ') FROM pg_catalog.pg_locks ",
          "WHERE granted AND mode NOT IN ('AccessShareLock', 'RowShareLock') AND relation IN (",
          WithPartitions(postgres, table), ")"),
      absl::StrCat("find the writers of ", table));
  if (!holders.ok()) return holders.status();
  const std::string after = absl::StrCat("after ", limit.count(), " s: transactions that ");
  if (holders->null(0, 0))
    return absl::DeadlineExceededError(absl::StrCat(after, "use ", table, " are still open"));
  return absl::DeadlineExceededError(
      absl::StrCat(after, "write ", table, " are still open: ", std::string(holders->text(0, 0))));
}

}  // namespace fastpath::hybrid
