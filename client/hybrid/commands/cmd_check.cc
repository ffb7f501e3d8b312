#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/server_option.h"
#include "client/hybrid/modes/draft_guards.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/rows/choices.h"
#include "client/hybrid/rows/entity_table.h"
#include "client/hybrid/rows/unfit_indexes.h"
#include "client/hybrid/setup/admission.h"
#include "client/hybrid/setup/check.h"
#include "client/hybrid/setup/check_claims.h"
#include "client/hybrid/setup/id_migration.h"
#include "client/hybrid/setup/shared_tables.h"
#include "client/hybrid/sql/check_sql.h"
#include "client/hybrid/state/left_columns.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/state/renamed_secrets.h"
#include "client/hybrid/write_behind/check_drafts.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kCheckAwaitsFastpath{3};
constexpr std::chrono::milliseconds kCheckAwaitsModes{1000};

struct CheckCommand {
  ServerOption server;
  CheckOptions options;
  std::string config;
  bool script = false;
  std::optional<PairConfig> file;  // With the server of the command line.
};

Exit CompleteCheck(CheckCommand& command) {
  const char* const usual = std::getenv("FASTPATH_PAIR_CONFIG");
  const bool names_nothing =
      command.config.empty() && command.server.url().empty() && command.options.tables.empty();
  if (names_nothing && usual != nullptr) command.config = usual;
  if (command.config.empty()) {
    if (!command.server.url().empty()) return kOk;
    PrintError("the server's url or --config is required");
    return kUsage;
  }
  Exit exit = kOk;
  const std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  command.server.Complete(config->postgres);
  command.options.pair = config->postgres;
  command.options.mappings = config->mappings;
  command.file = config;
  command.file->postgres.url = command.server.url();
  command.file->postgres.password_file = command.server.password_file();
  PairConfig::Sql& sql = command.file->sql;
  if (sql.url == config->postgres.url && command.server.url() != sql.url) {
    sql.url = command.server.url();
    sql.password_file = command.server.password_file();
  }
  return kOk;
}

absl::Status CompareWithPairs(client::Client& client, const PairConfig& config,
                              const std::string& file, Readiness& found) {
  Records records(client, config.postgres.slot);
  Admission admission(records, config, file);
  absl::StatusOr<std::string> why = admission.WhyOtherDatabase(/*may_be_next=*/true);
  if (!why.ok()) return why.status();
  if (!why->empty()) {
    found.lacks.push_back({.what = *why, .remedy = "every pair needs a slot of its own"});
    return absl::OkStatus();
  }
  why = admission.WhyKeptOut();
  if (!why.ok()) return why.status();
  if (!why->empty())
    found.lacks.push_back({.what = *why, .remedy = "give all daemons the same file"});
  const absl::StatusOr<SharedTables> shared = SharedTables::Read(records);
  if (!shared.ok()) return shared.status();
  for (const Mapping& mapping : config.mappings) {
    absl::Status clash = shared->CheckNewcomer(mapping);
    if (const api::Table* table = shared->TableOf(mapping))
      clash.Update(CheckShareable(client, *table, mapping));
    if (clash.ok()) continue;
    if (!absl::IsFailedPrecondition(clash)) return clash;
    found.lacks.push_back({.what = Words(clash), .remedy = "every pair needs items of its own"});
  }
  return absl::OkStatus();
}

absl::Status CompareWithItems(Postgres& postgres, client::Client& client, const PairConfig& config,
                              Readiness& found) {
  Records records(client, config.postgres.slot);
  const auto refused = CheckClaims(postgres, records, config);
  if (!refused.ok()) return refused.status();
  for (const auto& [claimant, why] : *refused) {
    std::erase(found.fine, "mapping " + claimant.binding->name() + " fits");
    found.lacks.push_back({.what = why.what, .remedy = why.remedy});
  }
  return absl::OkStatus();
}

// Fastpath need not run before the pair does.
absl::Status ReportChoices(Postgres& postgres, client::Client* client, const PairConfig& config,
                           Readiness& found) {
  const PostgresOptions options{.url = config.postgres.url,
                                .password_file = config.postgres.password_file};
  absl::StatusOr<Choices> open = absl::UnavailableError("Fastpath does not answer");
  if (client != nullptr) open = OpenChoices(*client, options, config);
  if (!open.ok()) {
    const absl::StatusOr<Rows> slot = postgres.Query(
        absl::StrCat("SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = ",
                     postgres.Quote(config.postgres.slot)),
        "look for the pair's slot");
    if (!slot.ok()) return slot.status();
    if (slot->size() > 0) {
      found.lacks.push_back(
          {.what = "it is unknown whether a default would switch a running mapping: " +
                   Words(open.status()),
           .remedy = "repeat the check when Fastpath answers"});
      return absl::OkStatus();
    }
    open = ChoicesOfNewPair(options, config);
  }
  if (!open.ok()) return open.status();
  for (const Choice& choice : *open)
    found.lacks.push_back(
        {.what = choice.what, .remedy = absl::StrJoin(choice.lines, "\n         ")});
  return absl::OkStatus();
}

// Other checks report a mapping that does not fit its table.
void CheckIndexes(Postgres& postgres, client::Client& client, const Mapping& mapping,
                  Readiness& found) {
  const client::Result<api::Table> target = client.DescribeTable(mapping.into).Wait();
  if (!target.ok() || target->indexes().empty() || target->left_pair()) return;
  const absl::StatusOr<EntityTable> table = EntityTable::Read(postgres, client, mapping);
  if (!table.ok()) return;
  for (std::string& what : UnfitIndexes(table->binding().mapping, table->relation(), *target))
    found.lacks.push_back({.what = std::move(what), .remedy = "change the index or the mapping"});
}

// Fastpath need not run yet.
absl::Status CheckFastpath(Postgres& postgres, PairConfig config, const std::string& file,
                           Readiness& found) {
  config.fastpath.deadline = kCheckAwaitsFastpath;
  absl::StatusOr<client::Client> client = client::Client::Connect(config.fastpath);
  absl::Status asked =
      client.ok() ? CompareWithPairs(*client, config, file, found) : client.status();
  if (!asked.ok())
    found.notes.push_back("it is unknown whether another pair has this `slot`: " + Words(asked));
  const bool answers = client.ok() && !absl::IsUnavailable(asked);
  std::optional<Records> records;
  if (answers) records.emplace(*client, config.postgres.slot);
  CheckDraftGuards(postgres, records ? &*records : nullptr, config, found);
  if (answers) asked = CompareWithItems(postgres, *client, config, found);
  if (!asked.ok()) {
    found.notes.push_back(
        "it is unknown whether a mapping would overwrite values that programs wrote: " +
        Words(asked));
  }
  for (const Mapping& mapping : config.mappings) {
    if (!answers) break;
    const absl::Status secret = CheckNoRenamedSecret(postgres, *client, mapping);
    if (absl::IsFailedPrecondition(secret))
      found.lacks.push_back({.what = Words(secret), .remedy = "correct the mapping"});
    CheckIndexes(postgres, *client, mapping, found);
  }
  return ReportChoices(postgres, answers ? &*client : nullptr, config, found);
}

// Returns notes. Without Fastpath no column is excused.
Names ExcuseDroppedColumns(Postgres& postgres, client::Options options,
                           std::vector<Mapping>& mappings) {
  Names notes;
  options.deadline = kCheckAwaitsFastpath;
  absl::StatusOr<client::Client> client = client::Client::Connect(options);
  if (!client.ok()) return notes;
  for (Mapping& mapping : mappings) {
    const absl::StatusOr<Mapping> excused = WithDroppedColumns(postgres, *client, mapping);
    if (!excused.ok())
      return {"it is unknown whether a column of `leave` was dropped: " + Words(excused.status())};
    mapping = *excused;
    for (const auto& [name, number] : mapping.dropped) {
      notes.push_back("the column " + InQuotes(name) + " of mapping " + mapping.name +
                      " was dropped. Take it out of `leave` before this file serves a new pair or "
                      "a recreated table");
    }
  }
  return notes;
}

absl::StatusOr<Readiness> CheckMappings(CheckCommand& command) {
  absl::StatusOr<Postgres> postgres = command.server.Connect();
  if (!postgres.ok()) return postgres.status();
  Names dropped;
  if (command.file)
    dropped = ExcuseDroppedColumns(*postgres, command.file->fastpath, command.options.mappings);
  absl::StatusOr<Readiness> readiness = CheckServer(*postgres, command.options);
  if (!readiness.ok()) return readiness;
  readiness->notes.insert(readiness->notes.end(), dropped.begin(), dropped.end());
  if (absl::Status drafts = CheckDrafts(*postgres, command.options.mappings, *readiness);
      !drafts.ok()) {
    return drafts;
  }
  for (const Mapping& mapping : command.options.mappings) {
    if (!mapping.has_drafts()) continue;
    const auto migration = ReadIdMigration(*postgres, mapping, command.options.pair.publication);
    for (const std::string& note : migration.value_or(IdMigration()).Notes(/*batches=*/true))
      readiness->notes.push_back("for the row ids of mapping " + mapping.name + ", " + note);
  }
  if (!command.file) return readiness;
  const absl::Status asked = CheckFastpath(*postgres, *command.file, command.config, *readiness);
  if (!asked.ok()) return asked;
  return readiness;
}

// Removes the mappings of entities that have left PostgreSQL, as far as Fastpath tells at once.
// Returns whether there were any.
bool SkipLeftEntities(CheckCommand& command) {
  if (!command.file || command.file->mappings.empty()) return false;
  absl::StatusOr<client::Client> client = client::Client::Connect(command.file->fastpath);
  if (!client.ok()) return false;
  const Modes modes = ReadModes(*client, *command.file, {kCheckAwaitsModes}).value_or(Modes());
  return 0 < std::erase_if(command.options.mappings,
                           [&](const Mapping& mapping) { return modes.HasLeft(mapping.name); });
}

Exit RunCheck(CheckCommand& command) {
  if (const Exit exit = CompleteCheck(command); exit != kOk) return exit;
  const bool all_left = SkipLeftEntities(command) && command.options.mappings.empty();
  if (all_left && !command.file->sql.present) {
    std::fputs("All entities have left PostgreSQL, so there is nothing to check.\n", stderr);
    return kOk;
  }
  const bool only_sql = all_left || (command.file && command.file->OnlySql());
  absl::StatusOr<Readiness> readiness = only_sql ? Readiness() : CheckMappings(command);
  if (!readiness.ok()) return Refused(readiness.status());
  if (command.file && command.file->sql.present) {
    if (absl::Status sql = CheckSqlCopies(*command.file, *readiness); !sql.ok())
      return Refused(sql);
  }
  const std::string text = command.script ? Script(*readiness) : Describe(*readiness);
  PrintText(stdout, text);
  if (readiness->ready() && only_sql) {
    std::fputs("\nThis server can take the tables.\n", stderr);
    return kOk;
  }
  if (readiness->ready()) {
    // Shows what a pooler or pg_hba.conf would refuse later. It reads nothing.
    if (absl::Status link = command.server.TryReplication(); !link.ok()) return Refused(link);
    std::fputs("\nThis server can be followed.\n", stderr);
    return kOk;
  }
  if (!command.script) std::fputs("\nAll of this as one script for psql: add --script.\n", stderr);
  return kRefused;
}

}  // namespace

void AddCheck(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<CheckCommand>();
  CLI::App* const added = app.add_subcommand(
      "check", "Check whether a PostgreSQL server can be followed; changes nothing");
  command->server.AddTo(*added);
  added
      ->add_option("--tables", command->options.tables,
                   "Only these: orders, public.*, shop.order_? (default: all)")
      ->delimiter(',');
  added->add_option("--publication", command->options.pair.publication, "The publication's name")
      ->capture_default_str();
  added->get_option("url")->required(false);
  added
      ->add_option("--config", command->config,
                   "Check the server, the tables and the drafts of this mapping file")
      ->type_name("FILE")
      ->excludes("--tables", "--publication");
  added->add_flag("--script", command->script, "Print the SQL that fixes the problems, for psql");
  added->callback([command, &exit] { exit = RunCheck(*command); });
}

}  // namespace fastpath::hybrid
