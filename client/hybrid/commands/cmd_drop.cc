#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/client.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/sql_commands.h"
#include "client/hybrid/modes/draft_guards.h"
#include "client/hybrid/modes/guards.h"
#include "client/hybrid/modes/move.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/slot.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/setup/admission.h"
#include "client/hybrid/state/pair_cluster.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/backlog.h"
#include "client/hybrid/write_behind/end_drafts.h"
#include "partition/requests/fresh.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kWritersLimit{30};
constexpr char kNotOwner[] = "42501";

struct DropCommand {
  std::string config;
  std::string sql;
  std::string inherited;
  bool forget = false;
  bool slot_only = false;
};

void Say(const std::string& text) { PrintTextLine(stdout, text); }

// Without a slot PostgreSQL keeps no log for the pair.
absl::Status LeaveSlot(Postgres& postgres, const std::string& name) {
  const absl::StatusOr<bool> dropped = DropSlot(postgres, name);
  if (!dropped.ok()) return dropped.status();
  Say(absl::StrCat(*dropped ? "dropped the replication slot " : "there was no replication slot ",
                   name));
  return absl::OkStatus();
}

absl::Status DropPublication(Postgres& postgres, const std::string& name) {
  const std::string sql = absl::StrCat("DROP PUBLICATION IF EXISTS ", Postgres::QuoteName(name));
  const absl::StatusOr<Rows> rows =
      postgres.Query(sql, absl::StrCat("drop the publication ", name));
  if (rows.ok()) {
    Say(absl::StrCat("dropped the publication ", name));
  } else if (SqlState(rows.status()) == kNotOwner) {  // It does no harm without a slot.
    Say(absl::StrCat("the publication ", name, " belongs to another role, who can run: ", sql));
  } else {
    return rows.status();
  }
  return absl::OkStatus();
}

absl::Status UnguardDrafts(Postgres& postgres, const std::string& pair) {
  const auto found = FindStrayGuards(postgres, pair, {});
  if (!found.ok()) return found.status();
  for (const StrayGuard& guard : *found) {
    if (!guard.owner.empty()) {
      Say(absl::StrCat("SQL cannot change the drafts' columns until ", guard.owner,
                       " runs: ", guard.Sql()));
    } else if (absl::Status status = RemoveStrayGuard(postgres, guard, kWritersLimit);
               !status.ok()) {
      return status;
    }
  }
  return absl::OkStatus();
}

// Leaving must not keep writes paused.
absl::Status CheckNotPaused(const absl::StatusOr<Modes>& modes) {
  if (!modes.ok()) return modes.status();
  if (modes->read_only == ReadOnly::kOff) return CheckNoMove(*modes);
  return absl::FailedPreconditionError("run `fastpath-pair read-only off` first");
}

// In a pause the setting stays, so that readers get no old items.
absl::Status TellOfFreshTables(client::Client& client, const std::string& pair) {
  const auto tables = client.ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  for (const api::Table& table : *tables) {
    if (table.fresh_pair() != pair || !requests::NeedsBarrier(table)) continue;
    Say(absl::StrCat("consistent reads of ", table.name(),
                     " fail until the pair runs again, or you run `fastpath table update ",
                     table.name(), " --no-fresh`"));
  }
  return absl::OkStatus();
}

absl::Status LeaveFreshTables(client::Client& client, const std::string& pair) {
  const absl::StatusOr<Names> ended = EndFreshReads(client, pair);
  for (const std::string& table : ended.value_or(Names()))
    Say(absl::StrCat("ended fresh reads of ", table, ": its items no longer follow their rows"));
  return ended.status();
}

// A table that only has the name in the file keeps the drafts of its own pair.
absl::StatusOr<std::vector<Mapping>> OwnMappings(client::Client& client, const PairConfig& config) {
  const absl::StatusOr<std::vector<api::Table>> tables = TablesThatMayOwe(client, config.mappings);
  if (!tables.ok()) return tables.status();
  std::vector<Mapping> own = config.mappings;
  for (const api::Table& table : *tables) {
    const absl::Status status = CheckOwnDrafts(client, table, config.mappings);
    if (status.ok()) continue;
    if (!absl::IsFailedPrecondition(status)) return status;
    Say(absl::StrCat("the table ", table.name(),
                     " has drafts of another pair, and stays as it is"));
    std::erase_if(own, [&](const Mapping& mapping) { return mapping.into == table.name(); });
  }
  return own;
}

absl::Status TellOfProtection(client::Client& client, const std::vector<Mapping>& mappings) {
  const auto tables = client.ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  for (const api::Table& table : *tables) {
    if (table.protected_attributes().empty() ||
        std::ranges::count(mappings, table.name(), &Mapping::into) == 0)
      continue;
    Say(absl::StrCat("programs still cannot write the protected attributes of ", table.name(), " (",
                     Printable(absl::StrJoin(table.protected_attributes(), ", ")),
                     "). To end the protection of them all, run `fastpath table update ",
                     table.name(),
                     " --project`. A later `run` overwrites their changes to the rows' items"));
  }
  return absl::OkStatus();
}

absl::Status Drop(const PairConfig& config, const DropCommand& command) {
  absl::StatusOr<client::Client> client = client::Client::Connect(config.fastpath);
  if (!client.ok()) return client.status();
  if (absl::Status own = CheckOwnDatabase(*client, config, command.config); !own.ok()) return own;
  Records records(*client, config.postgres.slot);
  if (absl::Status paused = CheckNotPaused(ReadModes(*client, records.pair())); !paused.ok())
    return paused;
  const absl::StatusOr<std::string> active = records.ReadActive();
  if (!active.ok()) return active.status();
  if (!active->empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("`fastpath-pair run` still follows the pair: end it first (", *active, ")"));
  }
  absl::StatusOr<Postgres> postgres = Postgres::Connect(
      {.url = config.postgres.url, .password_file = config.postgres.password_file});
  if (!postgres.ok()) return postgres.status();
  if (command.slot_only) {
    const absl::Status left = LeaveSlot(*postgres, config.postgres.slot);
    return left.ok() ? TellOfFreshTables(*client, records.pair()) : left;
  }
  const absl::StatusOr<std::vector<Mapping>> mappings = OwnMappings(*client, config);
  if (!mappings.ok()) return mappings.status();
  const absl::StatusOr<std::vector<std::string>> ended = EndDrafts(*client, config, *mappings);
  if (!ended.ok()) return ended.status();
  for (const std::string& table : *ended) Say(absl::StrCat("ended write-behind of ", table));
  if (!ended->empty()) {
    Say("later saves will not reach PostgreSQL, and a later `run` may replace them. To pause a "
        "pair, use `drop --slot-only`");
  }
  absl::Status status = LeaveSlot(*postgres, config.postgres.slot);
  if (status.ok()) status = DropPublication(*postgres, config.postgres.publication);
  if (status.ok()) status = UnguardDrafts(*postgres, config.postgres.slot);
  if (status.ok()) status = LeaveFreshTables(*client, records.pair());
  if (status.ok()) status = TellOfProtection(*client, *mappings);
  if (!status.ok() || !command.forget) return status;
  status = ForgetVersions(*postgres, *mappings);
  if (status.ok()) status = records.Forget();
  if (status.ok()) Say("deleted the pair's state in Fastpath");
  return status;
}

// A dump brings the pair's triggers along. They stay in a database that has its slot.
absl::Status UnguardClone(const PairConfig& config, const std::string& pair) {
  if (config.mappings.empty()) return absl::OkStatus();
  absl::StatusOr<Postgres> postgres = Postgres::Connect(
      {.url = config.postgres.url, .password_file = config.postgres.password_file});
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<Rows> slot =
      postgres->Query(absl::StrCat("SELECT FROM pg_catalog.pg_replication_slots WHERE database = "
                                   "pg_catalog.current_database() AND slot_name = ",
                                   postgres->Quote(pair)),
                      "look for the other pair's slot");
  if (!slot.ok() || slot->size() > 0) return slot.status();
  absl::Status status = UnguardDrafts(*postgres, pair);
  for (const Mapping& mapping : config.mappings) {
    if (status.ok())
      status = Guards(*postgres, pair, mapping.name, kWritersLimit).Remove(Guard::kRows);
  }
  return status;
}

// That pair may still run elsewhere, also on this file's server. So its slot must stay.
absl::Status DropInherited(const PairConfig& config, const std::string& pair) {
  if (pair == config.postgres.slot)
    return absl::FailedPreconditionError("that is this file's own pair, which goes on by `run`");
  absl::StatusOr<client::Client> client = client::Client::Connect(config.fastpath);
  if (!client.ok()) return client.status();
  Records records(*client, pair);
  const absl::StatusOr<PairCluster> cluster = ReadPairCluster(records);
  if (!cluster.ok()) return cluster.status();
  if (!cluster->inherited) {
    return absl::FailedPreconditionError(
        absl::StrCat(cluster->named ? "the pair " : "no pair ", InQuotes(pair),
                     cluster->named ? " has run in this cluster" : " has come from another cluster",
                     ", so nothing was changed. Check the file's endpoints"));
  }
  absl::Status status = UnguardClone(config, pair);
  if (status.ok()) status = LeaveFreshTables(*client, pair);
  if (status.ok()) status = records.Forget();
  if (status.ok()) Say(absl::StrCat("deleted this cluster's copy of the state of the pair ", pair));
  return status;
}

Exit RunDrop(const PairConfig& config, const DropCommand& command) {
  if (!command.inherited.empty()) {
    const absl::Status status = DropInherited(config, command.inherited);
    return status.ok() ? kOk : Refused(status);
  }
  if (!command.sql.empty()) return DropTableInSql(config, command.sql);
  // The default slot may be that of another file, with mappings.
  if (config.OnlySql()) {
    PrintError("the file has no mappings: name a table's copy by --sql TABLE");
    return kUsage;
  }
  if (const absl::Status status = Drop(config, command); !status.ok()) return Refused(status);
  if (config.sql.present) {
    Say("the tables in SQL and their journals stay: `fastpath-pair drop --sql TABLE` removes one");
  }
  return kOk;
}

}  // namespace

void AddDrop(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<DropCommand>();
  CLI::App* const added = app.add_subcommand(
      "drop", "Leave PostgreSQL: drop the pair's replication slot and publication");
  AddConfigOption(*added, command->config);
  added->add_flag("--forget", command->forget,
                  "Also delete saved positions, mappings, notes of rows set aside, and "
                  "ended drafts; items stay");
  added
      ->add_flag("--slot-only", command->slot_only,
                 "Drop only the slot, as before a major upgrade; saves wait for the next `run`")
      ->excludes("--forget");
  added->add_option("--sql", command->sql, "Drop only this table's copy in PostgreSQL; items stay")
      ->type_name("TABLE")
      ->check(NamesATable())
      ->excludes("--forget", "--slot-only");
  added
      ->add_option("--inherited", command->inherited,
                   "Only delete the state and the triggers of this other pair, which a restore has "
                   "brought along")
      ->type_name("SLOT")
      ->excludes("--forget", "--slot-only", "--sql");
  added->callback([command, &exit] {
    const std::optional<PairConfig> config = ReadConfig(command->config, exit);
    if (!config) return;
    exit = RunDrop(*config, *command);
  });
}

}  // namespace fastpath::hybrid
