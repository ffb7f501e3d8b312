#include "client/hybrid/modes/draft_trigger.h"

#include <libpq-fe.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/substitute.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/modes/guards.h"
#include "client/hybrid/postgres/families.h"
#include "client/hybrid/write_behind/versions.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

// Write-behind passes, but the statements of its triggers do not.
//
// Only the function names columns, so they can still be retyped, renamed and dropped. Its inner
// block then fails, and the loop finds the columns as they are now.
//
// Stored bytes are compared, since some types have no equality. ORMs respell JSON and numerics, so
// those are then compared by value. A foreign key's action runs in a trigger, so it is nested.
// Version 1 keeps a migrated row from adopting an item. The id is NULL only while its column is
// being added again in batches.
constexpr char kDraftGuardBody[] = R"(
DECLARE draft record; same boolean;
BEGIN
  IF @current_setting('fastpath.write_behind', true) IN ('drafts', 'rows')
      AND @pg_trigger_depth() = 1 THEN RETURN NEW; END IF;
  BEGIN
    IF TG_OP = 'INSERT' THEN
      NEW.{id} := @gen_random_uuid();
      NEW.{version} := 0;
      RETURN NEW;
    END IF;
    NEW.{id} := COALESCE(OLD.{id}, NEW.{id});
    NEW.{version} := OLD.{version};
    IF {unchanged} THEN RETURN NEW; END IF;
  EXCEPTION WHEN undefined_column OR datatype_mismatch OR undefined_function THEN
    IF TG_OP = 'INSERT' OR 2 > (SELECT @count(*) FROM @pg_attribute
        WHERE attrelid = TG_RELID AND attname IN ({id_names})) THEN RETURN NEW; END IF;
  END;
  FOR draft IN SELECT attname, attnum, ARRAY[t.oid, t.typbasetype, t.typelem] &&
        '{114,1700,3802}'::@oid[] AS respelled
      FROM @pg_attribute JOIN @pg_type t ON t.oid = atttypid
      WHERE attrelid = TG_RELID AND attname IN ({names}) LOOP
    EXECUTE @format('SELECT @record_image_eq(ROW(($1).%1$I), ROW(($2).%1$I))', draft.attname)
      INTO same USING OLD, NEW;
    IF NOT same AND draft.respelled THEN BEGIN
      EXECUTE @format('SELECT @to_jsonb(($1).%1$I) = @to_jsonb(($2).%1$I)', draft.attname)
        INTO same USING OLD, NEW;
    EXCEPTION WHEN data_exception THEN NULL;
    END; END IF;
    CONTINUE WHEN same;
    IF {unprotected} OR @current_setting('fastpath.migration', true) = 'on'
        OR @pg_trigger_depth() > 1 AND EXISTS (SELECT FROM @pg_constraint
          WHERE conrelid = TG_RELID AND draft.attnum = ANY (conkey)
            AND (confupdtype IN ('c', 'n', 'd') OR confdeltype IN ('n', 'd'))) THEN
      NEW.{id} := @gen_random_uuid();
      NEW.{version} := 1;
      RETURN NEW;
    END IF;
    RAISE USING ERRCODE = '55000', SCHEMA = TG_TABLE_SCHEMA, TABLE = TG_TABLE_NAME,
      COLUMN = draft.attname, MESSAGE = 'fastpath-pair: Fastpath leads the drafts of ' ||
        TG_ARGV[1] || ', so SQL cannot change the column ' || draft.attname,
      HINT = 'Write them to Fastpath, and leave the column out of the UPDATE.';
  END LOOP;
  RETURN NEW;
END)";

// It has no WHEN, which PostgreSQL would parse for each statement at more than the function's cost.
// It is not enabled ALWAYS, since a logical replica has to take the rows as they come.
constexpr char kDraftGuardTrigger[] = R"(CREATE OR REPLACE TRIGGER {name}
  BEFORE INSERT OR UPDATE ON {table} FOR EACH ROW
  EXECUTE FUNCTION {function}({arguments});
ALTER TABLE {table} ENABLE TRIGGER {name};)";

constexpr char kSameBytes[] = "pg_catalog.record_image_eq(ROW(OLD.$0), ROW(NEW.$0))";
// It reads no large value that the UPDATE has left in place.
constexpr char kSameChunksOrBytes[] = R"((pg_catalog.pg_column_toast_chunk_id(OLD.$0) =
        pg_catalog.pg_column_toast_chunk_id(NEW.$0) OR
        pg_catalog.record_image_eq(ROW(OLD.$0), ROW(NEW.$0))))";
constexpr int kChunkIdsVersion = 170'000;

std::string DraftGuardBodyOf(const Mapping& mapping, bool has_chunk_ids) {
  Names unchanged, names;
  for (const AttributeRule& rule : mapping.write_behind) {
    const std::string column = Postgres::QuoteName(rule.column);
    unchanged.push_back(has_chunk_ids ? absl::Substitute(kSameChunksOrBytes, column)
                                      : absl::Substitute(kSameBytes, column));
    for (const std::string& name : rule.ColumnNames()) names.push_back(SqlText(name));
  }
  return absl::StrReplaceAll(
      kDraftGuardBody,
      {{"@", "pg_catalog."},
       {"{id}", Postgres::QuoteName(mapping.row_id)},
       {"{version}", Postgres::QuoteName(mapping.draft_version)},
       {"{id_names}", absl::StrCat(SqlText(mapping.row_id), ", ", SqlText(mapping.draft_version))},
       {"{unchanged}", absl::StrJoin(unchanged, "\n      AND ")},
       {"{names}", absl::StrJoin(names, ", ")},
       {"{unprotected}", mapping.protect ? "false" : "true"}});
}

}  // namespace

std::string GuardedTableOf(const Mapping& mapping) {
  return absl::StrCat(Postgres::QuoteName(mapping.schema), ".", Postgres::QuoteName(mapping.table));
}

// A hash, because the names may together be longer than a trigger's name can be.
std::string DraftTriggerName(const Mapping& mapping) {
  return absl::StrCat(kDraftGuardPrefix,
                      absl::Hex(model::XxHash64(mapping.pair + "/" + mapping.name, 0)));
}

// It is not the body's, so that a release can change that without stopping the mappings whose
// tables have another owner.
std::string DraftTriggerDigest(const Mapping& mapping) {
  Names columns = mapping.DraftColumns();
  std::sort(columns.begin(), columns.end() - 2);
  return absl::StrCat(absl::Hex(model::XxHash64(absl::StrJoin(columns, "\n"), mapping.protect)));
}

std::string SqlOfDraftTrigger(Postgres& postgres, const Mapping& mapping) {
  const std::string table = GuardedTableOf(mapping);
  const std::string schema = SchemaOfGuards(postgres, table);
  const std::string function = absl::StrCat(schema, ".", DraftTriggerName(mapping));
  const std::string arguments = absl::StrCat(SqlText(mapping.pair), ", ", SqlText(mapping.name),
                                             ", ", SqlText(DraftTriggerDigest(mapping)));
  const std::string body =
      DraftGuardBodyOf(mapping, PQserverVersion(postgres.raw()) >= kChunkIdsVersion);
  return absl::StrCat(
      schema == "fastpath_pair" ? kMakeSchema : "",
      SqlOfFunction(postgres, function + "()", "trigger", body, table),
      absl::StrReplaceAll(kDraftGuardTrigger, {{"{name}", DraftTriggerName(mapping)},
                                               {"{table}", table},
                                               {"{function}", function},
                                               {"{arguments}", arguments}}));
}

}  // namespace fastpath::hybrid
