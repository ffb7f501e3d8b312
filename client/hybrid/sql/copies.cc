#include "client/hybrid/sql/copies.h"

#include <algorithm>
#include <sstream>
#include <string_view>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/hybrid/mapping/sql_choice.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/sql/row.h"
#include "client/hybrid/sql/schema.h"
#include "client/hybrid/state/records.h"
#include "client/witness.h"
#include "partition/auth/sigv4.h"
#include "partition/model/hex.h"

namespace fastpath::hybrid {
namespace {

constexpr char kBeginSqlCopies[] =
    "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL idle_in_transaction_session_timeout = '10s'; "
    "SET CONSTRAINTS ALL IMMEDIATE; ";  // An error at the commit would not name its table.

// One statement, so that it shows one moment also without the lock.
constexpr char kSqlCopiesQuery[] = R"sql(
SELECT m.format, m.cluster, m.error,
  (1000 * extract(epoch FROM clock_timestamp() - m.current_at))::bigint,
  c.name, c.state, c.error, c.journal, $positions, encode(c.cleared_to, 'hex'),
  encode(c.scan_after, 'hex'), c.items_copied,
  r.oid IS NOT NULL, to_regclass('fastpath_sql.' || quote_ident(c.relation)) IS NOT NULL,
  r.oid = c.rows_oid, $has_guard, m.current_at, h.choice, h.secrets, version
FROM fastpath_rows."$moment" m FULL JOIN fastpath_rows."$copies" c ON true
  LEFT JOIN $choice_rows h ON h.name = c.name,
  to_regclass('fastpath_rows.' || quote_ident(c.relation)) AS r (oid),
  concat(c.xmin, ' ', c.name) AS version
ORDER BY c.name
)sql";

constexpr char kKeepsNumbers[] = "\n";  // It begins the list of secrets, unless 0.6 wrote that.
constexpr char kNoChoices[] = "(SELECT '' AS name, '' AS choice, '' AS secrets)";

constexpr char kNamedQuery[] = R"sql(
SELECT unnest(names) FROM fastpath_rows."$named" WHERE at >= now() - interval '45 seconds'
)sql";

constexpr char kSqlSchemaQuery[] = R"sql(
SELECT moment, $has_guard,
  to_regclass('fastpath_sql.status') IS NOT NULL AND to_regclass('fastpath_rows."$named"') IS NOT NULL,
  (SELECT max(substring(prosrc FROM '-- revision ([0-9]+)')) FROM pg_proc
    WHERE proname = 'wait' AND pronamespace = to_regnamespace('fastpath_sql')),
  to_regclass('fastpath_rows."$choices"') IS NOT NULL
FROM to_regclass('fastpath_rows."$moment"') AS moment
)sql";

// Renewing a file's row does not write its names again.
constexpr char kNameSqlCopies[] = R"sql(
INSERT INTO fastpath_rows."$named" VALUES ('$digest', ARRAY[$tables]::text[], now())
  ON CONFLICT (digest) DO UPDATE SET at = excluded.at;
DELETE FROM fastpath_rows."$named" WHERE digest IN (
  SELECT digest FROM fastpath_rows."$named" WHERE at < now() - interval '1 hour' FOR UPDATE SKIP LOCKED)
)sql";

// positions := (shard " " sequence " " witness " ")*
std::string TextOfPositions(const ShardPositions& positions) {
  std::string text;
  for (const auto& [shard, at] : positions) {
    absl::StrAppend(&text, shard, " ", at.after, " ", client::EncodeWitness(at.witness), " ");
  }
  return text;
}

// Returns none if the text is damaged.
ShardPositions PositionsOfText(std::string_view text, uint32_t space) {
  ShardPositions positions;
  std::istringstream words{std::string(text)};
  uint32_t shard = 0;
  uint64_t after = 0;
  for (std::string witness; words >> shard >> after >> witness;) {
    positions[shard] = {space, after, client::DecodeWitness(witness).value_or(api::Witness())};
  }
  return TextOfPositions(positions) == text ? positions : ShardPositions();
}

std::string SqlOfUnknownPositions(const Postgres& postgres, const KnownPositions* known) {
  if (known == nullptr) return "NULL";
  const auto quote = [&](std::string* list, const auto& each) {
    *list += postgres.Quote(each.first);
  };
  return absl::StrCat("CASE WHEN version NOT IN (SELECT unnest(ARRAY[",
                      absl::StrJoin(*known, ",", quote), "]::text[])) THEN c.positions END");
}

absl::StatusOr<SqlCopy> SqlCopyInRow(const Rows& rows, int row, KnownPositions* known) {
  const auto text = [&](int column) { return std::string(rows.text(row, column)); };
  SqlCopy copy{.journal = {.table = text(4), .space = NumberOf<uint32_t>(text(7))},
               .state = text(5),
               .error = text(6),
               .cleared_to = model::BytesOfHex(text(9)),
               .items_copied = NumberOf<uint64_t>(text(11))};
  if (!rows.null(row, 10)) copy.scan_after = model::BytesOfHex(text(10));
  if (known != nullptr) {
    copy.journal.saved_in = text(19);
    copy.journal.positions = rows.null(row, 8) ? std::move((*known)[text(19)])
                                               : PositionsOfText(text(8), copy.journal.space);
    if (copy.begun() && copy.journal.positions.empty()) copy.StartOver("its positions are damaged");
  }
  const bool same_rows = rows.truth(row, 14) && rows.truth(row, 15) && !rows.null(row, 0);
  if (!same_rows && (copy.begun() || !copy.cleared_to.empty())) {
    copy.StartOver("its table in PostgreSQL was restored, dropped, or left without its trigger");
  }
  copy.has_rows = rows.truth(row, 12);
  copy.has_view = rows.truth(row, 13) && rows.truth(row, 15);
  if (rows.null(row, 17)) return copy;
  absl::StatusOr<SqlChoice> choice = SqlChoiceOfText(text(17));
  if (!choice.ok()) return absl::FailedPreconditionError(choice.status().message());
  copy.choice = *std::move(choice);
  if (!copy.started_over && !text(18).empty() && !text(18).starts_with(kKeepsNumbers))
    copy.StartOver("an earlier release has left out numbers beside secrets");
  if (!copy.started_over) copy.secrets = absl::StrSplit(text(18), '\n', absl::SkipEmpty());
  return copy;
}

// No table has a space in its name.
std::string NameWithChoice(const std::string& table, const SqlChoice& choice) {
  return absl::StrCat(table, " ", TextOfSqlChoice(choice));
}

absl::Status ReadNamesOfCopies(Postgres& postgres, SqlCopies& copies) {
  const absl::StatusOr<Rows> rows = postgres.Query(kNamedQuery, "read the tables of all files");
  if (!rows.ok()) return rows.status();
  std::set<std::string_view> names;
  for (int row = 0; row < rows->size(); ++row) names.insert(rows->text(row, 0));
  for (SqlCopy& copy : copies.all) {
    copy.named = names.contains(copy.name());
    copy.choice_named = copy.choice && names.contains(NameWithChoice(copy.name(), *copy.choice));
  }
  return absl::OkStatus();
}

std::string SqlToSaveChoice(const Postgres& postgres, const SqlCopy& copy) {
  if (!copy.choice) return "";
  return absl::StrCat(
      "INSERT INTO fastpath_rows.\"$choices\" AS known VALUES (", postgres.Quote(copy.name()), ", ",
      postgres.Quote(TextOfSqlChoice(*copy.choice)), ", ",
      postgres.Quote(kKeepsNumbers + absl::StrJoin(copy.secrets, "\n")),
      ") ON CONFLICT (name) DO UPDATE SET (choice, secrets) = (excluded.choice, excluded.secrets) "
      "WHERE known <> excluded;");
}

std::string SqlToSaveWith(const Postgres& postgres, const SqlCopy& copy,
                          const std::string& positions) {
  return absl::StrCat(
      "INSERT INTO fastpath_rows.\"$copies\" VALUES (", postgres.Quote(copy.name()), ", ",
      postgres.Quote(RelationOf(copy.name())), ", ", postgres.Quote(copy.state), ", ",
      copy.error.empty() ? "NULL" : postgres.Quote(Printable(copy.error)), ", ", copy.journal.space,
      ", ", postgres.Quote(positions), ", ", ByteaLiteral(copy.cleared_to), ", ",
      copy.scan_after ? ByteaLiteral(*copy.scan_after) : "NULL", ", ", copy.items_copied,
      ", to_regclass(", postgres.Quote(RowsOf(copy.name())),
      ")) ON CONFLICT (name) DO UPDATE SET (state, error, journal, positions, cleared_to, "
      "scan_after, items_copied, rows_oid) = (excluded.state, excluded.error, excluded.journal, "
      "excluded.positions, excluded.cleared_to, excluded.scan_after, excluded.items_copied, "
      "excluded.rows_oid);",
      SqlToSaveChoice(postgres, copy));
}

}  // namespace

bool SqlCopy::Follows(const PairConfig::Sql& config) const {
  return choice ? *choice == config.ChoiceOf(name()) : !config.choices.contains(name());
}

void SqlCopy::Reset(std::string new_state, std::string why) {
  *this = {.journal = {.table = name()},
           .state = std::move(new_state),
           .error = std::move(why),
           .choice = choice};
}

void SqlCopy::StartOver(std::string why) {
  Reset(copy_state::kCopying, "it is copied again: " + std::move(why));
  started_over = true;
}

SqlCopy* SqlCopies::Find(const std::string& name) {
  const auto found = std::ranges::find(all, name, &SqlCopy::name);
  return found == all.end() ? nullptr : &*found;
}

absl::Status SqlCopies::CheckCluster(const std::string& id) const {
  if (all.empty() || cluster.empty() || cluster == id) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the tables in SQL are from the cluster ", cluster, ", but the endpoints lead to ", id,
      ". If that one has taken its place, as after a recovery, run `fastpath-pair backfill --sql "
      "TABLE --adopt`, which replaces the rows of all these tables with its items"));
}

absl::StatusOr<Postgres> ConnectForSql(const PairConfig::Sql& config, const std::stop_token& stop) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect({.url = config.url,
                                                         .password_file = config.password_file,
                                                         .stop_token = stop,
                                                         .leaves_read_only_server = true});
  if (!postgres.ok()) return postgres;
  const absl::StatusOr<Rows> encoding = postgres->Query(
      absl::StrCat(kPassSqlGuards, "SET search_path = pg_catalog; SHOW server_encoding"),
      "read the encoding");
  if (!encoding.ok()) return encoding.status();
  if (encoding->text(0, 0) == "UTF8") return postgres;
  return absl::FailedPreconditionError(absl::StrCat(
      "the database has the encoding ", std::string(encoding->text(0, 0)), " (PostgreSQL at ",
      postgres->where(), "), but items need UTF8: name another database by `url` in [sql]"));
}

absl::StatusOr<std::string> ClusterIdOf(client::Client& client) {
  const auto map = client.ClusterMap().Wait();
  if (!map.ok()) return ToStatus(map.failure(), "read the cluster's id");
  return absl::BytesToHexString(map->cluster_id());
}

absl::StatusOr<bool> TryLockSqlCopies(Postgres& postgres) {
  const absl::StatusOr<Rows> locked = postgres.Query(
      absl::StrCat(kBeginSqlCopies, "SELECT pg_try_advisory_xact_lock", kSqlCopiesLock),
      "lock the tables in SQL");
  if (!locked.ok()) return locked.status();
  return locked->truth(0, 0);
}

absl::Status LockSqlCopies(Postgres& postgres) {
  return postgres
      .Query(absl::StrCat(kBeginSqlCopies, "SELECT pg_advisory_xact_lock", kSqlCopiesLock),
             "lock the tables in SQL")
      .status();
}

absl::StatusOr<SqlCopies> ReadSqlCopies(Postgres& postgres, KnownPositions* known) {
  const std::string trying = "read the state of the tables in SQL";
  const absl::StatusOr<Rows> schema = postgres.Query(
      absl::StrReplaceAll(kSqlSchemaQuery, {{"$has_guard", HasSqlGuard("moment")}}), trying);
  if (!schema.ok()) return schema.status();
  if (schema->null(0, 0)) return SqlCopies();
  if (!schema->truth(0, 1)) {
    return absl::FailedPreconditionError(
        absl::StrCat("the schema fastpath_rows is being restored (PostgreSQL at ", postgres.where(),
                     "). If that has ended, run: ", SqlToGuard("fastpath_rows.\"$moment\"")));
  }
  const bool has_choices = schema->truth(0, 4);
  const bool has_objects =
      has_choices && schema->truth(0, 2) && NumberOf<int>(schema->text(0, 3)) >= kSqlRevision;
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrReplaceAll(
          kSqlCopiesQuery,
          {{"$has_guard", HasSqlGuard("r.oid")},
           {"$positions", SqlOfUnknownPositions(postgres, known)},
           {"$choice_rows", has_choices ? "fastpath_rows.\"$choices\"" : kNoChoices}}),
      trying);
  if (!rows.ok()) return rows.status();
  if (rows->size() == 0) return SqlCopies();  // A dump without data has been restored.
  if (NumberOf<int>(rows->text(0, 0)) > kSqlCopyFormat) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the schema fastpath_rows is from a newer release (PostgreSQL at ", postgres.where(), ")"));
  }
  SqlCopies copies{.has_schema = has_objects && !rows->null(0, 0),
                   .cluster = std::string(rows->text(0, 1)),
                   .error = std::string(rows->text(0, 2)),
                   .age = std::chrono::milliseconds(NumberOf<uint64_t>(rows->text(0, 3))),
                   .current_at = std::string(rows->text(0, 16))};
  for (int row = 0; row < rows->size() && !rows->null(row, 4); ++row) {
    absl::StatusOr<SqlCopy> copy = SqlCopyInRow(*rows, row, known);
    if (!copy.ok()) return copy.status();
    copy->named = !copy->unnamed();
    copies.all.push_back(*std::move(copy));
  }
  if (!has_objects) return copies;
  if (absl::Status named = ReadNamesOfCopies(postgres, copies); !named.ok()) return named;
  return copies;
}

KnownPositions TakeSavedPositions(SqlCopies& copies) {
  KnownPositions known;
  for (SqlCopy& copy : copies.all) {
    if (!copy.journal.saved_in.empty())
      known[copy.journal.saved_in] = std::exchange(copy.journal.positions, {});
  }
  return known;
}

absl::StatusOr<SqlCopies> SqlRenewal::Read(Postgres& postgres) {
  waited_ = Clock::now() - began_;
  absl::StatusOr<SqlCopies> copies = ReadSqlCopies(postgres);
  if (!copies.ok()) return copies;
  if (!first_) first_ = copies->current_at;
  renewed_ = copies->current_at != *first_ && copies->age < waited_;
  return copies;
}

absl::Status NameSqlCopies(Postgres& postgres, const PairConfig::Sql& config) {
  std::string list;
  for (const std::string& table : config.tables) {
    absl::StrAppend(&list, list.empty() ? "" : ",", postgres.Quote(table), ",",
                    postgres.Quote(NameWithChoice(table, config.ChoiceOf(table))));
  }
  const std::string sql = absl::StrReplaceAll(
      kNameSqlCopies, {{"$digest", auth::Hex(auth::Sha256(list))}, {"$tables", list}});
  return postgres.Query(sql, "note the tables of [sql]").status();
}

std::string SqlToSave(const Postgres& postgres, const SqlCopy& copy) {
  return SqlToSaveWith(postgres, copy, TextOfPositions(copy.journal.positions));
}

std::string SummaryToSave(const Postgres& postgres, const SqlCopy& copy) {
  const bool moved = copy.begun() && copy.journal.saved_in.empty();
  return SqlToSaveWith(postgres, copy, moved ? "moved" : "");
}

}  // namespace fastpath::hybrid
