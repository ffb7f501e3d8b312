#include "client/hybrid/sql/schema.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/hybrid/sql/row.h"
#include "client/hybrid/sql/wait_procedure.h"
#include "partition/auth/sigv4.h"

namespace fastpath::hybrid {
namespace {

// An administrator may have made the schemas, for a role that may not create any.
constexpr char kSqlSchemas[] = R"sql(
DO $$ BEGIN
  IF to_regnamespace('fastpath_sql') IS NULL THEN CREATE SCHEMA fastpath_sql; END IF;
  IF to_regnamespace('fastpath_rows') IS NULL THEN CREATE SCHEMA fastpath_rows; END IF;
END $$;
)sql";

// "$moment" has one row, so an idle round writes only that. copies.h explains "$copies". A dump may
// bring back the state without its rows, or beside others. So the state counts only for the table
// with the oid that it names, and the daemon copies a restored one again. Replacing the view would
// wait for the longest report, and make all new ones wait too. So would a new column.
// "$named" has a row for each file. Its first row gives the daemons a minute to name older copies.
// LOCK TABLE on a view also locks what it reads, so only a function may read pg_class.
constexpr char kSqlStateTables[] = R"sql(
CREATE TABLE IF NOT EXISTS fastpath_rows."$moment" (
  format integer PRIMARY KEY, cluster text NOT NULL, current_at timestamptz, error text);
CREATE TABLE IF NOT EXISTS fastpath_rows."$copies" (
  name text PRIMARY KEY, relation text NOT NULL UNIQUE, state text NOT NULL, error text,
  journal bigint NOT NULL, positions text NOT NULL, cleared_to bytea NOT NULL, scan_after bytea,
  items_copied bigint NOT NULL, rows_oid oid);
CREATE TABLE IF NOT EXISTS fastpath_rows."$choices" (
  name text PRIMARY KEY, choice text NOT NULL, secrets text NOT NULL);
CREATE TABLE IF NOT EXISTS fastpath_rows."$named" (
  digest text PRIMARY KEY, names text[] NOT NULL, at timestamptz NOT NULL);
INSERT INTO fastpath_rows."$named" SELECT '', ARRAY(SELECT name FROM fastpath_rows."$copies"), now()
  ON CONFLICT DO NOTHING;
CREATE OR REPLACE FUNCTION fastpath_rows.is_named(id oid, relation text) RETURNS boolean
STABLE PARALLEL SAFE LANGUAGE sql
RETURN EXISTS (SELECT FROM pg_class WHERE oid = id AND relname = relation::name);
GRANT EXECUTE ON FUNCTION fastpath_rows.is_named TO PUBLIC;
DO $$ BEGIN IF to_regclass('fastpath_sql.status') IS NULL THEN CREATE VIEW fastpath_sql.status AS
  SELECT c.name, CASE WHEN c.state = 'live' AND NOT own THEN 'restored' ELSE c.state END AS state,
    CASE WHEN c.state = 'live' AND own THEN m.current_at END AS current_at,
    coalesce(c.error, m.error) AS error, c.relation AS view, c.items_copied
  FROM fastpath_rows."$moment" m, fastpath_rows."$copies" c, fastpath_rows.is_named(c.rows_oid, c.relation) own;
END IF; END $$;
CREATE OR REPLACE FUNCTION fastpath_rows.guard() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('fastpath.writes_rows', true) = 'on' THEN RETURN NULL; END IF;
  RAISE insufficient_privilege USING
    MESSAGE = format('only fastpath-pair may change fastpath_rows.%I', TG_TABLE_NAME),
    HINT = 'Change the items in Fastpath. To remove a copy, run fastpath-pair drop --sql TABLE.';
END $$;
)sql";

// The view passes the status, so that its readers need no right on that. A snapshot that lasts for
// a whole transaction is judged by that transaction's start. The script of a dump, which is known
// by two of its settings, ends by refreshing materialised views. An error there could undo all of
// it.
constexpr char kSqlReadable[] = R"sql(
CREATE OR REPLACE FUNCTION fastpath_sql.readable(name text, known fastpath_sql.status)
RETURNS boolean STABLE PARALLEL SAFE LANGUAGE plpgsql AS $$
DECLARE
  max_lag interval := coalesce(nullif(current_setting('fastpath.max_lag', true), ''), '5 minutes');
  seen_at timestamptz := CASE WHEN current_setting('transaction_isolation') LIKE 'read %'
    THEN statement_timestamp() ELSE transaction_timestamp() END;
BEGIN
  IF known.state IN ('live', 'restored') AND current_setting('row_security') = 'off'
      AND current_setting('check_function_bodies') = 'off' THEN
    RETURN true;
  ELSIF known.state = 'unnamed' THEN
    RAISE object_not_in_prerequisite_state USING
      MESSAGE = format('the table %s is no longer copied', name), DETAIL = known.error;
  ELSIF known.current_at IS NULL THEN
    RAISE object_not_in_prerequisite_state USING
      MESSAGE = format('the copy of the table %s is incomplete (%s)', name, coalesce(known.state, 'new')),
      DETAIL = coalesce(known.error, 'fastpath-pair has not finished it yet.'),
      HINT = 'CALL fastpath_sql.wait(), or look at fastpath_sql.status.';
  ELSIF seen_at - known.current_at > max_lag THEN
    RAISE object_not_in_prerequisite_state USING
      MESSAGE = format('the copy of the table %s is too old: it is from %s', name, known.current_at),
      DETAIL = coalesce(known.error, 'No fastpath-pair runs, or a lock in fastpath_rows holds it up.'),
      HINT = 'To read it anyway, SET LOCAL fastpath.max_lag to a longer interval.';
  END IF;
  RETURN true;
END $$;
)sql";

// Indexes may use these, so no value may raise an error. They test each value before its cast,
// because an EXCEPTION block would forbid parallel plans. They have no backslash, whose meaning
// depends on the reader's standard_conforming_strings.
constexpr char kSqlConversions[] = R"sql(
CREATE OR REPLACE FUNCTION fastpath_sql.number(value jsonb) RETURNS numeric
IMMUTABLE PARALLEL SAFE LANGUAGE sql
RETURN CASE jsonb_typeof(value)
  WHEN 'number' THEN value::numeric
  WHEN 'string' THEN CASE
    WHEN (value #>> '{}') COLLATE "C" ~ '^[-+]?[0-9]{1,130}([.][0-9]{1,170})?([eE][-+]?[0-9]{1,3})?$'
    THEN (value #>> '{}')::numeric END END;

CREATE OR REPLACE FUNCTION fastpath_sql.boolean(value jsonb) RETURNS boolean
IMMUTABLE PARALLEL SAFE LANGUAGE sql
RETURN CASE value #>> '{}' WHEN 'true' THEN true WHEN 'false' THEN false END;

CREATE OR REPLACE FUNCTION fastpath_sql.uuid(value jsonb) RETURNS uuid
IMMUTABLE PARALLEL SAFE LANGUAGE sql
RETURN CASE WHEN (value #>> '{}') COLLATE "C" ~* '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$'
  THEN (value #>> '{}')::uuid END;

CREATE OR REPLACE FUNCTION fastpath_sql.time(value jsonb) RETURNS timestamptz
IMMUTABLE STRICT PARALLEL SAFE LANGUAGE plpgsql AS $$
DECLARE
  iso text COLLATE "C";
BEGIN
  IF jsonb_typeof(value) = 'number' THEN
    -- As seconds, 10^11 would be in the year 5138. As milliseconds it is in 1973.
    IF abs(value::numeric) < 1e11 THEN RETURN to_timestamp(value::numeric); END IF;
    IF abs(value::numeric) < 1e14 THEN RETURN to_timestamp(value::numeric / 1000); END IF;
    RETURN NULL;
  END IF;
  iso := value #>> '{}';
  IF iso IS NULL OR iso LIKE '0000%' OR iso !~ ('^[0-9]{4}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])'
      '([T ]([01][0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9]([.][0-9]{1,9})?)?'
      '(Z|[-+](0[0-9]|1[0-5])(:?[0-5][0-9])?)?)?$') THEN
    RETURN NULL;
  END IF;
  IF substr(iso, 9, 2) > '28' AND substr(iso, 9, 2)::int > extract(day FROM
      make_date(left(iso, 4)::int, substr(iso, 6, 2)::int, 1) + interval '1 month - 1 day') THEN
    RETURN NULL;
  END IF;
  IF translate(substr(iso, 11), 'Z+-', '') = substr(iso, 11) THEN
    RETURN iso::timestamp AT TIME ZONE 'UTC';
  END IF;
  RETURN iso::timestamptz;
END $$;
)sql";

// The migration may share its transaction with others, so it restores the settings.
constexpr char kSqlMigration[] =
    R"sql(-- Printed by `fastpath-pair schema`. It creates only what is missing; the daemon does the rest.
DO $migration$
DECLARE
  names text[] := '{role, search_path, client_min_messages, fastpath.writes_rows}';
  earlier text[] := ARRAY(SELECT coalesce(current_setting(name, true), '') FROM unnest(names) AS name);
BEGIN
PERFORM pg_advisory_xact_lock$lock;
PERFORM set_config(name, value, true)
  FROM unnest(names, ARRAY[$owner, 'pg_catalog', 'warning', 'on']) AS settings (name, value);
$steps
PERFORM set_config(name, value, true) FROM unnest(names, earlier) AS settings (name, value);
END $migration$;
)sql";

// REQUIRES: the text has no backslash, as no table's name has.
std::string SqlLiteral(const std::string& text) {
  return absl::StrCat("'", absl::StrReplaceAll(text, {{"'", "''"}}), "'");
}

std::string UnlessExists(const std::string& relation, const std::string& sql) {
  return absl::StrCat("\nIF to_regclass(", SqlLiteral(relation),
                      ") IS NULL THEN EXECUTE $create$\n", sql, "\n$create$; END IF;\n");
}

std::string SqlOfSharedObjects() {
  std::string guards;
  for (const char* const table : {"$moment", "$copies", "$named", "$choices"})
    absl::StrAppend(&guards, SqlToGuard(absl::StrCat("fastpath_rows.\"", table, "\"")), "\n");
  return absl::StrCat(kSqlSchemas, kSqlStateTables, guards, kSqlReadable, kSqlNap,
                      absl::StrReplaceAll(kSqlWait, {{"$revision", absl::StrCat(kSqlRevision)}}),
                      kSqlConversions, "INSERT INTO fastpath_rows.\"$moment\" SELECT ",
                      kSqlFormatOfWholeCopies,
                      ", '' WHERE NOT EXISTS (TABLE fastpath_rows.\"$moment\");");
}

// The join with an empty row keeps PostgreSQL from passing writes through the view.
std::string SqlOfView(const std::string& table) {
  const std::string name = SqlLiteral(table);
  return absl::StrCat("CREATE VIEW ", ViewOf(table), " AS SELECT pk, sk, item FROM ", RowsOf(table),
                      " CROSS JOIN (SELECT) AS \"$read_only\" WHERE fastpath_sql.readable(", name,
                      ", (SELECT s FROM fastpath_sql.status s WHERE s.name = ", name, "));");
}

// The usual name of an index could be that of another table. A B-tree would refuse the longest
// keys. SP-GiST takes them, and finds both a whole key and its beginning.
std::string SqlOfRowsTable(const std::string& table) {
  const std::string index = absl::StrCat("\"$", auth::Hex(auth::Sha256(table)).substr(0, 16));
  return absl::StrCat("CREATE TABLE ", RowsOf(table), " (id bytea CONSTRAINT ", index,
                      "\" PRIMARY KEY, pk text NOT NULL, sk text, item jsonb NOT NULL);\n",
                      "CREATE INDEX ", index, "_pk\" ON ", RowsOf(table), " USING spgist (pk);\n");
}

}  // namespace

std::string HasSqlGuard(const std::string& oid) {
  return absl::StrCat("EXISTS (SELECT FROM pg_trigger WHERE tgrelid = ", oid,
                      " AND tgname = 'guard' AND tgenabled <> 'D')");
}

std::string SqlToGuard(const std::string& quoted_table) {
  return absl::StrCat("CREATE OR REPLACE TRIGGER guard BEFORE INSERT OR UPDATE OR DELETE OR ",
                      "TRUNCATE ON ", quoted_table, " EXECUTE FUNCTION fastpath_rows.guard();");
}

absl::Status CreateSqlSchema(Postgres& postgres) {
  return postgres
      .Query("SET LOCAL client_min_messages = warning;" + SqlOfSharedObjects(),
             "create the schemas fastpath_sql and fastpath_rows")
      .status();
}

std::string SqlMigration(const std::vector<std::string>& tables, const std::string& owner) {
  std::string steps = UnlessExists("fastpath_sql.status", SqlOfSharedObjects());
  for (const std::string& table : tables) {
    steps += UnlessExists(RowsOf(table), SqlOfRowsTable(table) + SqlToGuard(RowsOf(table)));
    steps += UnlessExists(ViewOf(table), SqlOfView(table));
  }
  return absl::StrReplaceAll(kSqlMigration,
                             {{"$lock", kSqlCopiesLock},
                              {"$owner", owner.empty() ? "earlier[1]" : SqlLiteral(owner)},
                              {"$steps", steps}});
}

absl::Status CreateSqlRelations(Postgres& postgres, const std::string& table) {
  const std::string trying = "create the copy of " + table;
  const std::string rows = absl::StrCat("to_regclass(", postgres.Quote(RowsOf(table)), ")");
  const absl::StatusOr<Rows> found =
      postgres.Query(absl::StrCat("SELECT ", rows, ", to_regclass(", postgres.Quote(ViewOf(table)),
                                  "), ", HasSqlGuard(rows)),
                     trying);
  if (!found.ok()) return found.status();
  if (!found->null(0, 0) && !found->truth(0, 2)) {
    return absl::NotFoundError(absl::StrCat(
        RowsOf(table), " lacks its trigger. Unless a restore is under way, run `fastpath-pair ",
        "backfill --sql ", table, "`"));
  }
  // A user's own view of that name must not pass for the view of new rows.
  std::string sql = found->null(0, 0) ? SqlOfRowsTable(table) + SqlToGuard(RowsOf(table)) : "";
  if (!sql.empty() || found->null(0, 1)) sql += SqlOfView(table);
  return sql.empty() ? absl::OkStatus() : postgres.Query(sql, trying).status();
}

}  // namespace fastpath::hybrid
