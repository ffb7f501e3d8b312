#include "client/hybrid/commands/sql_commands.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/postgres/progress_lines.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/sql/comparison.h"
#include "client/hybrid/sql/copies.h"
#include "client/hybrid/sql/upkeep.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/json.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kSqlDifferencesShown = 20;
constexpr double kSqlSegmentsLimit = 1'000'000;

absl::Status CopyAgainAndWait(Postgres& postgres, client::Client& client, const std::string& table,
                              bool adopt, const std::stop_token& stop) {
  if (absl::Status asked = RestartSqlCopy(postgres, client, table, adopt); !asked.ok())
    return asked;
  return AwaitSqlCopy(postgres, table, stop);
}

void AddKeyOfDifference(model::JsonWriter& json, const client::Key& key) {
  json.BeginArray().Value(key.partition, model::Dialect::kPlain);
  if (key.sort) json.Value(*key.sort, model::Dialect::kPlain);
  json.EndArray();
}

std::string JsonOfComparison(const std::string& table, const SqlComparison& found, bool repaired) {
  model::JsonWriter json;
  json.BeginObject().Name("sql").String(table).Name("items").Number(found.items);
  json.Name("unsettled").Number(found.unsettled).Name("repaired").Bool(repaired);
  json.Name("differing").BeginArray();
  for (const client::Key& key : found.differing) AddKeyOfDifference(json, key);
  return json.EndArray().EndObject().Take();
}

std::string TextOfComparison(const std::string& table, const SqlComparison& found, bool repaired) {
  std::string text;
  const size_t count = found.differing.size();
  for (size_t i = 0; i < std::min(count, kSqlDifferencesShown); ++i) {
    model::JsonWriter key;
    AddKeyOfDifference(key, found.differing[i]);
    absl::StrAppend(&text, table, " in SQL: the row of ", key.Take(), " differs from its item\n");
  }
  absl::StrAppend(&text, table, " in SQL: ", found.items, " items, ",
                  count >= kSqlDifferencesLimit ? "at least " : "", count, " differences");
  if (found.unsettled > 0) absl::StrAppend(&text, ", ", found.unsettled, " kept changing");
  if (count == 0) return text;
  return text + (repaired ? "; it was copied again"
                          : "; --repair deletes all rows of the copy, and copies the items again");
}

}  // namespace

CLI::Validator NamesATable() {
  return {[](const std::string& name) { return name.empty() ? "the name is empty" : ""; }, ""};
}

// It does not call the procedure, which does not exist before the daemon's first round.
Exit WaitForSqlCopies(const PairConfig& config, double timeout_s) {
  SqlRenewal renewal;
  absl::StatusOr<Postgres> postgres = ConnectForSql(config.sql);
  if (!postgres.ok()) return Refused(postgres.status());
  for (;; SleepFor(kSlice)) {
    absl::StatusOr<SqlCopies> copies = renewal.Read(*postgres);
    if (!copies.ok()) return Refused(copies.status());
    const auto late = std::ranges::find_if(config.sql.tables, [&](const std::string& table) {
      const SqlCopy* const copy = copies->Find(table);
      return copy == nullptr || !copy->live() || !copy->Follows(config.sql) || !renewal.renewed();
    });
    if (late == config.sql.tables.end()) return kOk;
    if (renewal.waited() < std::chrono::duration<double>(timeout_s)) continue;
    PrintError(
        absl::StrCat("the SQL copy of ", *late, " is not current: see `fastpath-pair status`"));
    return kRefused;
  }
}

// A repair of single rows would tear transactions, so it copies the whole table.
bool VerifyTableInSql(const PairConfig::Sql& config, client::Client& client,
                      const std::string& table, const VerifyOptions& options, bool json) {
  const std::stop_token& stop = options.postgres.stop_token;
  const auto segments = static_cast<uint32_t>(std::min(1 / options.sample.part, kSqlSegmentsLimit));
  const SqlComparisonOptions part{static_cast<uint32_t>(options.sample.seed % segments), segments,
                                  options.rows_per_second, stop};
  absl::StatusOr<Postgres> postgres = ConnectForSql(config, stop);
  const absl::StatusOr<SqlComparison> found =
      postgres.ok() ? CompareSqlCopy(*postgres, client, table, part) : postgres.status();
  absl::Status status = found.status();
  const bool repairs = found.ok() && !found->differing.empty() && options.repair;
  if (repairs) status = CopyAgainAndWait(*postgres, client, table, /*adopt=*/false, stop);
  if (found.ok()) {
    PrintTextLine(stdout, (json ? JsonOfComparison : TextOfComparison)(table, *found,
                                                                       repairs && status.ok()));
    std::fflush(stdout);
  }
  if (!status.ok() && !stop.stop_requested()) PrintError(std::string(status.message()));
  return status.ok() && (repairs || found->differing.empty());
}

Exit CopyTableToSqlAgain(const PairConfig& config, const std::string& table, bool adopt,
                         bool wait) {
  absl::StatusOr<client::Client> client = client::Client::Connect(config.fastpath);
  if (!client.ok()) return Refused(client.status());
  absl::StatusOr<Postgres> postgres = ConnectForSql(config.sql);
  if (!postgres.ok()) return Refused(postgres.status());
  ProgressLines progress;
  const absl::Status status = wait ? CopyAgainAndWait(*postgres, *client, table, adopt, {})
                                   : RestartSqlCopy(*postgres, *client, table, adopt);
  return status.ok() ? kOk : Refused(status);
}

Exit DropTableInSql(const PairConfig& config, const std::string& table) {
  if (std::ranges::count(config.sql.tables, table) > 0) {
    PrintError(absl::StrCat("take ", table, " out of `tables` in the files of all daemons first, ",
                            "or they would copy it again"));
    return kRefused;
  }
  absl::StatusOr<client::Client> client = client::Client::Connect(config.fastpath);
  if (!client.ok()) return Refused(client.status());
  absl::StatusOr<Postgres> postgres = ConnectForSql(config.sql);
  if (!postgres.ok()) return Refused(postgres.status());
  const absl::StatusOr<std::string> done = DropSqlCopy(*postgres, *client, table);
  if (!done.ok()) return Refused(done.status());
  PrintText(stdout, *done);
  return kOk;
}

}  // namespace fastpath::hybrid
