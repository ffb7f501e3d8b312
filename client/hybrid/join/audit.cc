#include "client/hybrid/join/audit.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/join/inputs.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/postgres/texts.h"

namespace fastpath::hybrid {
namespace {

constexpr char kNeverUtc[] = "<+0545>-05:45";
constexpr char kReadingDefaults[] = "read the default settings";
constexpr char kRoleSettings[] =
    "pg_catalog.pg_db_role_setting, pg_catalog.unnest(setconfig) entry WHERE setdatabase IN "
    "(0, (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()))";

const char* RemedyFor(const std::string& setting) {
  if (setting == "search_path") return "write the schema before the name";
  if (setting == "datestyle") return "write dates as '2024-01-31', and print them with to_char";
  if (setting == "intervalstyle") {
    return "write intervals as 'P1DT2H', and print them with to_char or extract(epoch FROM ...)";
  }
  if (setting == "extra_float_digits") return "cast the value to numeric first";
  if (setting == "bytea_output") return "print the value with encode(..., 'hex')";
  if (setting == "standard_conforming_strings") return "write the text as E'...'";
  return "avoid this part, or give all roles the same setting and restart the daemon";
}

class SettingsJudge {
 public:
  SettingsJudge(Postgres& postgres, QueryAudit& audit) : postgres_(postgres), audit_(audit) {}

  absl::Status Judge(const SettingProbe& probe, const std::string& part) {
    const absl::StatusOr<Rows> own = postgres_.Query("SHOW " + probe.setting, kReadingDefaults);
    if (!own.ok()) return own.status();
    const std::string ours(own->text(0, 0));
    const absl::StatusOr<std::string> expected = Evaluate(probe, ours, ours);
    if (!expected.ok()) return expected.status();
    const bool zone = probe.setting == "timezone";
    if (!zone) absl::StrAppend(&audit_.meaning, ",", *expected);
    if (reported_.contains(probe.setting)) return absl::OkStatus();
    const absl::StatusOr<Defaults> others = zone ? Defaults{{kNeverUtc, ""}} : Read(probe.setting);
    if (!others.ok()) return others.status();
    for (const auto& [value, whose] : *others) {
      const absl::StatusOr<std::string> got =
          value == ours ? expected : Evaluate(probe, value, ours);
      if (!got.ok()) return got.status();
      if (*got == *expected) continue;
      reported_.insert(probe.setting);
      if (zone) return AskForZone(part);
      audit_.hazards.push_back(
          {.what = absl::StrCat(part, " depends on ", probe.setting, ", which is ", SqlText(value),
                                " for ", whose, " and ", SqlText(ours), " for the pair"),
           .remedy = RemedyFor(probe.setting)});
      break;
    }
    return absl::OkStatus();
  }

 private:
  using Defaults = std::map<std::string, std::string>;  // Each value, and who gets it.

  // PostgreSQL computes the expression under `value`, and prints the result under `ours`.
  absl::StatusOr<std::string> Evaluate(const SettingProbe& probe, const std::string& value,
                                       const std::string& ours) {
    const auto set = [&](const std::string& to) {
      return absl::StrCat("pg_catalog.set_config('", probe.setting, "', ", SqlText(to), ", true)");
    };
    const absl::StatusOr<Rows> rows = postgres_.Query(
        absl::StrCat("SELECT ", set(value), "; SELECT ", probe.expression, ", ", set(ours)),
        "try a setting");
    if (rows.ok()) return std::string(rows->text(0, 0));
    if (SqlState(rows.status()).starts_with("22")) return "invalid";
    return rows.status();
  }

  // The pair's own settings hide the server's, so this needs another connection.
  absl::StatusOr<std::string> ReadPlain(const std::string& setting) {
    if (!plain_) plain_ = postgres_.ConnectPlainly();
    if (!plain_->ok()) return absl::FailedPreconditionError(plain_->status().message());
    const absl::StatusOr<Rows> rows = (*plain_)->Query("SHOW " + setting, kReadingDefaults);
    if (!rows.ok()) return rows.status();
    return std::string(rows->text(0, 0));
  }

  absl::StatusOr<Defaults> Read(const std::string& setting) {
    const absl::StatusOr<std::string> plain = ReadPlain(setting);
    if (!plain.ok()) return plain.status();
    const absl::StatusOr<Rows> rows = postgres_.Query(
        absl::StrCat("SELECT pg_catalog.substr(entry, ", setting.size() + 2, "), CASE setrole ",
                     "WHEN 0 THEN 'the database' ELSE 'the role ' || setrole::regrole END FROM ",
                     kRoleSettings, " AND entry ILIKE '", setting, "=%' COLLATE \"C\" ORDER BY 2"),
        kReadingDefaults);
    if (!rows.ok()) return rows.status();
    Defaults defaults = {{*plain, "a plain connection"}};
    for (int i = 0; i < rows->size(); ++i) defaults.emplace(rows->text(i, 0), rows->text(i, 1));
    return defaults;
  }

  absl::Status AskForZone(const std::string& part) {
    const absl::StatusOr<std::string> zone = ReadPlain("timezone");
    if (!zone.ok()) return zone.status();
    audit_.hazards.push_back(
        {.what = part + " depends on the time zone, and the mapping names none",
         .remedy = absl::StrCat("add the zone of the application's connections to the mapping. ",
                                "The database's default is time_zone = ", InQuotes(*zone))});
    return absl::OkStatus();
  }

  Postgres& postgres_;
  QueryAudit& audit_;
  std::optional<absl::StatusOr<Postgres>> plain_;
  std::set<std::string> reported_;
};

absl::Status AuditInputs(Postgres& postgres, const Mapping& mapping, QueryAudit& audit) {
  const absl::StatusOr<QueryInputs> inputs = ReadInputs(postgres, *mapping.query);
  if (!inputs.ok()) return inputs.status();
  audit.columns = inputs->columns;
  audit.versions.insert(inputs->versions.begin(), inputs->versions.end());
  audit.labels = inputs->labels;
  AuditVersions meant = inputs->versions;
  for (const uint32_t id : inputs->enums) meant.erase(id);
  audit.meaning = absl::StrJoin(meant, ",", absl::PairFormatter(":"));
  for (const auto& [part, remedy] : inputs->changing) {
    audit.hazards.push_back(
        {.what = part + " may change without a change of a row", .remedy = remedy});
  }
  SettingsJudge judge(postgres, audit);
  absl::Status status;  // After a refusal the other probes still add to the meaning.
  for (const auto& [probe, part] : inputs->settings) {
    if (probe.setting == "timezone" && !mapping.time_zone.empty()) continue;
    const absl::Status judged = judge.Judge(probe, part);
    if (!judged.ok() && !absl::IsFailedPrecondition(judged)) return judged;
    status.Update(judged);
  }
  return status;
}

}  // namespace

bool QueryAudit::HoldsAt(const AuditVersions& now) const {
  return std::ranges::all_of(versions, [&](const auto& version) {
    const auto found = now.find(version.first);
    return found != now.end() && found->second == version.second;
  });
}

absl::StatusOr<QueryAudit> AuditQuery(Postgres& postgres, const Mapping& mapping) {
  absl::StatusOr<AuditVersions> settings = ReadAuditVersions(postgres, {{0, ""}});
  if (!settings.ok()) return settings.status();
  QueryAudit audit{.versions = *std::move(settings)};
  const absl::Status status = AuditInputs(postgres, mapping, audit);
  audit.complete = status.ok();
  if (status.ok()) return audit;
  if (!absl::IsFailedPrecondition(status) || SqlState(status) == "55P03") return status;
  audit.hazards.push_back({.what = "the query could not be checked: " + Words(status)});
  return audit;
}

absl::StatusOr<AuditVersions> ReadAuditVersions(Postgres& postgres, const AuditVersions& wanted) {
  AuditVersions now;
  if (wanted.empty()) return now;
  const auto id = [](std::string* out, const auto& each) { absl::StrAppend(out, each.first); };
  const absl::StatusOr<Rows> rows = postgres.Query(
      absl::StrCat(SqlOfVersions(absl::StrJoin(wanted, ",", id)), " UNION ALL SELECT 0, ",
                   "pg_catalog.concat(pg_catalog.pg_conf_load_time(), ' ', ",
                   "ARRAY(SELECT oid FROM pg_catalog.pg_cast WHERE oid >= 16384 ORDER BY 1), ",
                   "pg_catalog.sum(pg_catalog.hashtextextended(entry, setrole::bigint))) FROM ",
                   kRoleSettings),
      kReadingDefaults);
  if (!rows.ok()) return rows.status();
  for (int i = 0; i < rows->size(); ++i)
    now[NumberOf<uint32_t>(rows->text(i, 0))] = rows->text(i, 1);
  return now;
}

}  // namespace fastpath::hybrid
