#include "client/hybrid/daemon/pair_status.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "client/hybrid/modes/move.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/health.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/rows/choices.h"
#include "client/hybrid/setup/admission.h"
#include "client/hybrid/setup/shared_tables.h"
#include "client/hybrid/state/definition.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/end_drafts.h"
#include "partition/model/json.h"

namespace fastpath::hybrid {
namespace {

constexpr int64_t kBulletinAgeLimitS = 20;
constexpr std::chrono::seconds kNextBulletinLimit{1};
constexpr size_t kRefusedRowsShown = 10;  // For each table.
constexpr char kFinished[] =
    "all entities have left PostgreSQL. Unless you have done so, end the daemons, and run "
    "`fastpath-pair drop` to free the slot";

std::string StateOf(const std::optional<MappingRecord>& record) {
  if (!record) return "new";
  if (record->state == MappingRecord::State::kStopped) return "stopped";
  if (record->state == MappingRecord::State::kLive) return record->sweep ? "copying" : "live";
  return record->repair.empty() ? "copying" : "repairing";
}

std::string ReasonOf(const MappingStatus& mapping) {
  if (mapping.state == "stopped") return mapping.record.reason;
  return mapping.state == "repairing" ? mapping.record.repair : "";
}

// Only a live mapping is as late as the stream.
bool HasLag(const PairStatus& status, const MappingStatus& mapping) {
  return status.bulletin.following && mapping.state == "live";
}

std::string TimeOf(int64_t unix_s) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", absl::FromUnixSeconds(unix_s),
                          absl::UTCTimeZone());
}

absl::Status ReadDaemon(client::Client& client, Records& records, PairStatus& status) {
  absl::StatusOr<std::string> active = records.ReadActive();
  if (!active.ok()) return active.status();
  status.active = *std::move(active);
  absl::StatusOr<std::optional<Bulletin>> read = ReadBulletin(client, status.pair);
  if (!read.ok()) return read.status();
  Bulletin& bulletin = status.bulletin = read->value_or(Bulletin());
  if (!status.active.empty() && bulletin.daemon != status.active) bulletin = {};
  if (status.active.empty() || NowS() - bulletin.at_s > kBulletinAgeLimitS) {
    bulletin.following = false;
    bulletin.health = status.active.empty() ? "no daemon is active" : "has not reported its state";
  }
  if (!status.active.empty()) return absl::OkStatus();
  const absl::StatusOr<Bulletin> awaiting = ReadAwaiting(client, status.pair);
  if (awaiting.ok() && NowS() - awaiting->at_s <= kBulletinAgeLimitS)
    bulletin.health = awaiting->health;
  return awaiting.status();
}

// A daemon that has just taken over may follow already, and say so only in its next bulletin.
absl::Status AwaitDaemon(client::Client& client, Records& records, PairStatus& status) {
  const auto until = std::chrono::steady_clock::now() + kNextBulletinLimit;
  for (;; SleepFor(kSlice)) {
    if (absl::Status read = ReadDaemon(client, records, status); !read.ok()) return read;
    if (status.active.empty() || status.bulletin.following ||
        std::chrono::steady_clock::now() >= until)
      return absl::OkStatus();
  }
}

// These do not depend on an active daemon.
absl::Status AddSavedWarnings(Records& records, std::vector<std::string>& warnings) {
  const absl::StatusOr<PairDefinition> definition = ReadDefinition(records);
  if (!definition.ok()) return definition.status();
  for (std::string& warning : definition->Warnings()) warnings.push_back(std::move(warning));
  return absl::OkStatus();
}

absl::Status AddFileWarnings(Records& records, const PairConfig& config, const std::string& file,
                             std::vector<std::string>& warnings) {
  const absl::StatusOr<std::string> why = Admission(records, config, file).WhyKeptOut();
  if (!why.ok()) return why.status();
  if (!why->empty()) warnings.push_back(*why);
  const PostgresOptions postgres{config.postgres.url, config.postgres.password_file};
  for (const Choice& choice : OpenChoices(records.client(), postgres, config).value_or(Choices()))
    warnings.push_back(choice.Summary());
  const absl::StatusOr<SharedTables> shared = SharedTables::Read(records);
  if (!shared.ok()) return shared.status();
  const auto clashes = shared->Warnings(records.client(), config.mappings);
  if (clashes.ok()) warnings.insert(warnings.end(), clashes->begin(), clashes->end());
  return clashes.status();
}

absl::StatusOr<Names> UnfinishedMoves(client::Client& client, const PairConfig& config,
                                      const Modes& modes) {
  Names warnings;
  for (const Mapping& mapping : config.mappings) {
    const EntityMode entity = modes.Of(mapping.name);
    if (entity.next) warnings.push_back(UnfinishedMove(mapping.name, entity));
    if (!modes.HasLeft(mapping.name)) continue;
    const client::Result<api::Table> table = client.DescribeTable(mapping.into).Wait();
    if (table.code() == api::TABLE_NOT_FOUND) continue;
    if (!table.ok()) return ToStatus(table.failure(), "look at the table " + mapping.into);
    if (table->left_pair()) continue;
    warnings.push_back(absl::StrCat("the table ", mapping.into, " has not left the pair yet: run ",
                                    "`fastpath-pair mode ", mapping.name, " fastpath-only`"));
  }
  return warnings;
}

// PostgreSQL has no useful estimate for a table that was never analysed.
std::string ProgressOf(const MappingRecord& record) {
  if (record.expected <= record.rows) return absl::StrCat(record.rows, " rows");
  return absl::StrCat(record.rows, " of about ", record.expected, " rows (",
                      100 * record.rows / record.expected, " %)");
}

std::string DetailsOf(const PairStatus& status, const MappingStatus& mapping) {
  const MappingRecord& record = mapping.record;
  if (mapping.state == "stopped") return absl::StrCat("(", record.cause, ") ", record.reason);
  if (mapping.state == "repairing") return absl::StrCat(ProgressOf(record), "; ", record.repair);
  if (mapping.state == "copying") {
    return record.state == MappingRecord::State::kLive ? "removes truncated rows"
                                                       : ProgressOf(record);
  }
  if (mapping.state != "live") return "";
  return absl::StrCat(
      HasLag(status, mapping) ? absl::StrCat("lag ", status.bulletin.LagMsOf(mapping.name), " ms")
                              : "lag unknown",
      record.verified_s == 0 ? ", not verified yet"
                             : ", verified " + TimeOf(static_cast<int64_t>(record.verified_s)),
      record.differences == 0 ? "" : absl::StrCat(", differences: ", record.differences));
}

std::string ErrorLine(const Notices::Error& error) {
  return absl::StrCat("last error, ", TimeOf(error.at_s), ": ", error.text, "\n");
}

void AddNumber(model::JsonWriter& json, const char* name, bool known, uint64_t number) {
  json.Name(name);
  known ? json.Number(number) : json.Raw("null");
}

void AddError(model::JsonWriter& json, const std::optional<Notices::Error>& error) {
  json.Name("last_error");
  if (!error) return static_cast<void>(json.Raw("null"));
  json.BeginObject().Name("at").Number(static_cast<uint64_t>(error->at_s));
  json.Name("text").String(error->text).EndObject();
}

std::optional<Notices::Error> ErrorOf(const Bulletin& bulletin, const std::string& mapping) {
  const auto found = bulletin.errors.find(mapping);
  return found == bulletin.errors.end() ? std::nullopt : std::optional(found->second);
}

// It stops asking at the first failure, since each table could take a whole deadline.
absl::Status ReadOwing(client::Client& client, const PairConfig& config, PairStatus& status) {
  const absl::StatusOr<std::vector<api::Table>> tables = TablesThatMayOwe(client, config.mappings);
  if (!tables.ok()) return tables.status();
  absl::Status failure;
  for (const api::Table& table : *tables) {
    OwingTable& owing = status.owing.emplace_back(OwingTable{table});
    owing.error = ErrorOf(status.bulletin, WriteBehindTopic(table.name()));
    if (!failure.ok()) continue;
    const auto backlog = SampleRefused(client, table.name(), kRefusedRowsShown, owing.refused);
    if (backlog.ok()) owing.backlog = *backlog;
    failure = backlog.status();
  }
  if (!failure.ok()) return failure;
  const absl::Status stranded = CheckNothingStranded(client, config);
  if (!absl::IsFailedPrecondition(stranded)) return stranded;
  status.bulletin.warnings.push_back(Words(stranded));
  return absl::OkStatus();
}

// The daemon counts them too, for a caller that cannot reach PostgreSQL.
void ReadEndedDrafts(const PairConfig& config, PairStatus& status) {
  if (!HasDrafts(config.mappings)) return;
  absl::StatusOr<Postgres> postgres =
      Postgres::Connect({config.postgres.url, config.postgres.password_file});
  if (!postgres.ok()) return;
  const absl::StatusOr<EndedCounts> counts = CountEnded(*postgres, config.mappings);
  if (!counts.ok()) return;
  status.ended = *counts;
  std::vector<std::string>& warnings = status.bulletin.warnings;
  std::erase_if(warnings, [](const std::string& each) { return each.starts_with(kHeldWarning); });
  if (counts->held > 0) warnings.push_back(HeldWarning(counts->held));
}

client::Item NamedKeyOf(const api::Table& table, const client::Key& key) {
  client::Item item;
  item.Set(table.partition_key().name(), key.partition);
  if (key.sort) item.Set(table.sort_key().name(), *key.sort);
  return item;
}

std::string OwingLines(const OwingTable& owing) {
  const uint64_t refused = owing.backlog ? owing.backlog->aside : 0;
  if (refused == 0 && owing.refused.empty() && !owing.error) return "";
  std::string text = absl::StrCat("\nwrite-behind of ", owing.table.name(), ":");
  if (owing.backlog) {
    absl::StrAppend(&text, " ", owing.backlog->waiting, " waiting, ", refused,
                    " refused by PostgreSQL");
  }
  text += "\n";
  for (const RefusedRow& row : owing.refused) {
    model::JsonWriter key;
    key.Item(NamedKeyOf(owing.table, row.key), model::Dialect::kPlain);
    absl::StrAppend(&text, "  ", key.Take(), " is refused: ", Printable(row.reason), "\n");
  }
  if (refused > owing.refused.size()) {
    absl::StrAppend(&text, "  and ", refused - owing.refused.size(),
                    " more; `fastpath-pair owed` lists all\n");
  }
  if (owing.error) absl::StrAppend(&text, "  ", ErrorLine(*owing.error));
  return text;
}

void AddOwing(model::JsonWriter& json, const OwingTable& owing) {
  const Backlog backlog = owing.backlog.value_or(Backlog());
  json.BeginObject().Name("table").String(owing.table.name());
  AddNumber(json, "waiting", owing.backlog.has_value(), backlog.waiting);
  AddNumber(json, "refused", owing.backlog.has_value(), backlog.aside);
  json.Name("refused_rows").BeginArray();
  for (const RefusedRow& row : owing.refused) {
    json.BeginObject().Name("key").Item(NamedKeyOf(owing.table, row.key), model::Dialect::kTyped);
    json.Name("refusal").String(row.reason).EndObject();
  }
  json.EndArray();
  AddError(json, owing.error);
  json.EndObject();
}

}  // namespace

bool PairStatus::healthy() const {
  if (sql && (only_sql || !sql->healthy())) return sql->healthy();
  if (finished) return bulletin.warnings.empty();
  const auto refuses = [](const OwingTable& each) {
    return each.backlog && each.backlog->aside > 0;
  };
  return bulletin.following && bulletin.warnings.empty() && std::ranges::none_of(owing, refuses) &&
         !bulletin.write_behind_fails && bulletin.lag_ms < kFarBehindUs / 1000 &&
         std::ranges::none_of(mappings, [](const MappingStatus& mapping) {
           return mapping.state == "stopped" || mapping.state == "repairing" ||
                  mapping.set_aside > 0 ||
                  (mapping.state == "live" && mapping.record.differences > 0);
         });
}

absl::StatusOr<PairStatus> ReadPairStatus(client::Client& client, const PairConfig& config,
                                          const std::string& file) {
  Records records(client, config.postgres.slot);
  PairStatus status{records.pair()};
  if (config.sql.present) status.sql = ReadSqlReport(client, config.sql);
  status.only_sql = config.OnlySql();
  if (status.only_sql) return status;
  const absl::StatusOr<Modes> modes = ReadModes(client, config);
  if (!modes.ok()) return modes.status();
  status.finished = std::ranges::all_of(
      config.mappings, [&](const Mapping& mapping) { return modes->HasLeft(mapping.name); });
  const absl::StatusOr<Names> unfinished = UnfinishedMoves(client, config, *modes);
  if (!unfinished.ok()) return unfinished.status();
  if (status.finished) {
    status.bulletin.health = kFinished;
    status.bulletin.warnings = *unfinished;
    for (const Mapping& mapping : config.mappings)
      status.mappings.push_back({mapping.name, "led_by_fastpath"});
    return status;
  }
  if (absl::Status read = AwaitDaemon(client, records, status); !read.ok()) return read;
  for (const std::string& move : *unfinished) status.bulletin.warnings.push_back(move);
  if (absl::Status read = AddSavedWarnings(records, status.bulletin.warnings); !read.ok())
    return read;
  if (absl::Status read = AddFileWarnings(records, config, file, status.bulletin.warnings);
      !read.ok())
    return read;
  std::vector<std::string> names;
  for (const Mapping& mapping : config.mappings) names.push_back(mapping.name);
  const auto saved = records.ReadMappings(names);
  if (!saved.ok()) return saved.status();
  absl::StatusOr<std::map<std::string, uint64_t>> aside = CountNotes(client, status.pair);
  if (!aside.ok()) return aside.status();
  for (size_t i = 0; i < names.size(); ++i) {
    const bool led = FastpathLeads(modes->Of(names[i]).mode);
    status.mappings.push_back({names[i], led ? "led_by_fastpath" : StateOf((*saved)[i]),
                               (*saved)[i].value_or(MappingRecord()), (*aside)[names[i]],
                               ErrorOf(status.bulletin, names[i]),
                               config.mappings[i].atomic && !led});
  }
  ReadEndedDrafts(config, status);
  status.owing_unread = Words(ReadOwing(client, config, status));
  return status;
}

std::string TextOf(const PairStatus& status) {
  if (status.only_sql) return TextOf(*status.sql);
  const Bulletin& bulletin = status.bulletin;
  std::string text = absl::StrCat("pair ", status.pair, ": ", status.active,
                                  status.active.empty() ? "" : ": ", bulletin.health, "\n");
  if (const auto error = ErrorOf(bulletin, "")) text += ErrorLine(*error);
  for (const std::string& warning : bulletin.warnings)
    absl::StrAppend(&text, "WARNING ", warning, "\n");
  if (bulletin.write_behind_fails) text += "WARNING write-behind fails; see its last error\n";
  text += "\n";
  int width = 0;
  for (const MappingStatus& mapping : status.mappings) {
    width = std::max(width, static_cast<int>(mapping.name.size()));
  }
  for (const MappingStatus& mapping : status.mappings) {
    absl::StrAppendFormat(&text, "%-*s  %-9s  %s", width, mapping.name, mapping.state,
                          DetailsOf(status, mapping));
    if (mapping.atomic && !mapping.record.whole) text += "; NOT ATOMIC until it is live";
    if (mapping.set_aside > 0) absl::StrAppend(&text, ", rows set aside: ", mapping.set_aside);
    text += "\n";
    if (mapping.error)
      absl::StrAppendFormat(&text, "%*s  %s", width, "", ErrorLine(*mapping.error));
  }
  for (const OwingTable& owing : status.owing) text += OwingLines(owing);
  if (status.ended && status.ended->all > 0) {
    absl::StrAppend(&text, "\nended drafts: ", status.ended->all,
                    "; `fastpath-pair owed --ended` prints them\n");
  }
  if (!status.owing_unread.empty()) {
    absl::StrAppend(
        &text, "\nit is unknown whether PostgreSQL has refused rows: ", status.owing_unread, "\n");
  }
  return status.sql ? text + "\n" + TextOf(*status.sql) : text;
}

std::string JsonOf(const PairStatus& status) {
  const Bulletin& bulletin = status.bulletin;
  model::JsonWriter json;
  json.BeginObject().Name("pair").String(status.pair).Name("healthy").Bool(status.healthy());
  json.Name("active").String(status.active).Name("following").Bool(bulletin.following);
  json.Name("health").String(bulletin.health);
  AddError(json, ErrorOf(bulletin, ""));
  json.Name("warnings").BeginArray();
  for (const std::string& warning : bulletin.warnings) json.String(warning);
  json.EndArray().Name("mappings").BeginArray();
  for (const MappingStatus& mapping : status.mappings) {
    const MappingRecord& record = mapping.record;
    json.BeginObject().Name("name").String(mapping.name).Name("state").String(mapping.state);
    json.Name("cause").String(mapping.state == "stopped" ? record.cause : "");
    json.Name("reason").String(ReasonOf(mapping)).Name("copy").String(record.run);
    json.Name("rows_copied").Number(record.rows);
    AddNumber(json, "rows_expected", record.expected > record.rows, record.expected);
    AddNumber(json, "lag_ms", HasLag(status, mapping), bulletin.LagMsOf(mapping.name));
    json.Name("atomic").Bool(mapping.atomic && record.whole);
    AddNumber(json, "verified_at", record.verified_s != 0, record.verified_s);
    json.Name("differences").Number(record.differences).Name("set_aside").Number(mapping.set_aside);
    AddError(json, mapping.error);
    json.EndObject();
  }
  json.EndArray().Name("write_behind").BeginArray();
  for (const OwingTable& owing : status.owing) AddOwing(json, owing);
  json.EndArray().Name("write_behind_unread").String(status.owing_unread);
  AddNumber(json, "ended_drafts", status.ended.has_value(),
            status.ended.value_or(EndedCounts()).all);
  if (status.sql) AddSqlReport(json.Name("sql"), *status.sql);
  return json.EndObject().Take() + "\n";
}

}  // namespace fastpath::hybrid
