#include <spdlog/spdlog.h>

#include <chrono>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/kept_drafts.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/rows/receipts.h"
#include "client/hybrid/rows/row_ids.h"
#include "client/hybrid/setup/admission.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/worker.h"
#include "client/hybrid/write_behind/backlog.h"
#include "client/hybrid/write_behind/end_drafts.h"
#include "client/hybrid/write_behind/ended_table.h"
#include "client/hybrid/write_behind/table_feed.h"
#include "client/hybrid/write_behind/write_drafts.h"
#include "partition/model/json.h"
#include "partition/protocol/map.h"

namespace fastpath::hybrid {
namespace {

struct OwedCommand {
  std::string config;
  std::vector<std::string> mappings;
  bool all = false;
  bool json = false;
  bool wait = false;
  bool write = false;
  bool discard = false;
  bool ended = false;
  bool force = false;
  std::vector<uint64_t> ids;
  std::vector<std::string> attributes;
  uint32_t timeout_s = 60;
};

std::string OwedRowLine(const api::Table& table, const client::OwedRow& row, bool json) {
  client::Item key;
  key.Set(table.partition_key().name(), row.key.partition);
  if (row.key.sort) key.Set(table.sort_key().name(), *row.key.sort);
  model::JsonWriter out;
  if (!json) {
    return absl::StrCat(table.name(), " ", out.Item(key, model::Dialect::kPlain).text(),
                        row.refusal.empty() ? " waits" : " is set aside: ", ShownReason(row));
  }
  out.BeginObject()
      .Name("table")
      .String(table.name())
      .Name("key")
      .Item(key, model::Dialect::kTyped);
  out.Name("version").Number(row.version).Name("values").Item(row.values, model::Dialect::kTyped);
  out.Name("removed").BeginArray();
  for (const std::string& name : row.removed) out.String(name);
  out.EndArray().Name("deleted").Bool(row.deleted).Name("refusal").String(ShownReason(row));
  return out.EndObject().Take();
}

std::string BacklogLine(const std::string& table, const Backlog& backlog, bool json) {
  if (!json) {
    return absl::StrFormat("%s: %d waiting, %d set aside, %d bytes, %.0f %% full", table,
                           backlog.waiting, backlog.aside, backlog.bytes, backlog.fullest * 100);
  }
  model::JsonWriter out;
  out.BeginObject().Name("table").String(table).Name("waiting").Number(backlog.waiting);
  out.Name("aside").Number(backlog.aside).Name("bytes").Number(backlog.bytes);
  return out.Name("fullness").Raw(absl::StrCat(backlog.fullest)).EndObject().Take();
}

absl::Status WriteOwedNow(client::Client& client, const PairConfig& config,
                          const std::string& table) {
  spdlog::set_level(spdlog::level::off);  // The report has the refused rows.
  const client::Result<api::Map> map = client.ClusterMap().Wait();
  if (!map.ok()) return ToStatus(map.failure(), "list the groups");
  OwedMetrics metrics;
  FeedLinks links{client,
                  metrics,
                  {.url = config.postgres.url, .password_file = config.postgres.password_file}};
  TableFeed feed(links, table, config.mappings);
  absl::Status failure;
  for (FeedPass pass(api::ReadOwedRequest::ALL, DataGroupsOf(*map)); !pass.done();) {
    if (absl::Status status = feed.Step(pass); !status.ok()) return status;
    failure.Update(feed.writers().failure());
  }
  return failure;
}

// The item takes its columns at once, since a save of another draft may come before the daemon has
// seen the row. The row then gets the item's version, or the item would owe them again.
// Returns false if the item has a newer save.
absl::StatusOr<bool> ResetItem(client::Client& client, Postgres& postgres, const EntityTable& table,
                               client::OwedRow& row) {
  const auto update = UpdateToColumns(postgres, table, row);
  if (!update.ok()) return update.status();
  if (!*update) return true;
  client::UpdateOptions same(client::Attr(model::kSavedAttribute) == row.saved);
  const auto reset = client.Update(row.key, **update, same.Return(api::ALL_NEW)).Wait();
  if (!reset.ok() && reset.code() != api::CONDITION_FAILED && reset.code() != api::READ_ONLY &&
      reset.code() != api::BACKLOG_FULL) {
    return ToStatus(reset.failure(), "reset an item");
  }
  const auto owed = client.GetOwed(row.key).Wait();
  if (!owed.ok()) return ToStatus(owed.failure(), "read an owed row");
  const uint64_t saved = reset.ok() && reset->item ? RowIdIn(*reset->item).saved : row.saved;
  if (!*owed || (*owed)->saved != saved) return false;
  row.saved = saved;
  row.version = (*owed)->version;
  const absl::Status overtaken = OvertakeDraft(postgres, table, row, /*equals_columns=*/reset.ok());
  if (!overtaken.ok()) return overtaken;
  return true;
}

// Leaves only the rows that may get their receipts.
absl::Status ResetItems(client::Client& client, const PairConfig& config,
                        std::vector<client::OwedRow>& rows) {
  const std::string into = rows.front().key.table;
  for (const Mapping& mapping : config.mappings) {
    if (!mapping.has_drafts() || mapping.into != into) continue;
    absl::StatusOr<Postgres> postgres = Postgres::Connect(
        {.url = config.postgres.url, .password_file = config.postgres.password_file});
    if (!postgres.ok()) return postgres.status();
    const absl::StatusOr<EntityTable> table = EntityTable::Read(*postgres, client, mapping);
    if (!table.ok()) return table.status();
    for (client::OwedRow& row : std::exchange(rows, {})) {
      absl::StatusOr<bool> goes = true;
      if (!row.row.empty() && table->KeyTexts(row.key).ok())
        goes = ResetItem(client, *postgres, *table, row);
      if (!goes.ok()) return goes.status();
      if (*goes) rows.push_back(std::move(row));
    }
  }
  return absl::OkStatus();
}

absl::Status DiscardPrinted(client::Client& client, const PairConfig& config,
                            const client::OwedPage& page) {
  // The output may be the only copy.
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) {
    return absl::FailedPreconditionError("cannot print the rows, so they are not discarded");
  }
  std::vector<client::OwedRow> rows = page.rows;
  if (absl::Status reset = ResetItems(client, config, rows); !reset.ok()) return reset;
  std::vector<client::Receipt> receipts;
  for (const client::OwedRow& row : rows) receipts.push_back({row.key, row.version, ""});
  const client::Result<client::Nothing> settled =
      SendReceipts(client, std::move(receipts), config.fastpath.deadline);
  return settled.ok() ? absl::OkStatus() : ToStatus(settled.failure(), "discard rows");
}

absl::StatusOr<Backlog> ServeOwed(const OwedCommand& command, client::Client& client,
                                  const PairConfig& config, const api::Table& table) {
  const std::string& name = table.name();
  absl::Status status;
  if (command.write || command.discard) status = CheckOwnDrafts(client, table, config.mappings);
  if (status.ok() && command.write) status = WriteOwedNow(client, config, name);
  if (status.ok() && command.wait)
    status = DrainBacklog(client, name, std::chrono::seconds(command.timeout_s)).status();
  if (!status.ok()) return status;
  const auto print = [&](uint32_t, const client::OwedPage& page) {
    for (const client::OwedRow& row : page.rows)
      PrintTextLine(stdout, OwedRowLine(table, row, command.json || command.discard));
    if (!command.discard || page.rows.empty()) return absl::OkStatus();
    return DiscardPrinted(client, config, page);
  };
  absl::StatusOr<Backlog> backlog = ReadBacklog(
      client, name, command.all ? api::ReadOwedRequest::ALL : api::ReadOwedRequest::ASIDE, print);
  return backlog.ok() && command.discard ? CountBacklog(client, name) : backlog;
}

Exit RunOwed(const OwedCommand& command) {
  if (command.ended && command.write && (command.ids.empty() || command.discard)) {
    PrintError("--ended --write needs --id, and excludes --discard");
    return kUsage;
  }
  if (!command.ended && (!command.ids.empty() || !command.attributes.empty() || command.force)) {
    PrintError("--id, --only and --force need --ended");
    return kUsage;
  }
  Exit exit = kOk;
  const std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  const std::optional<std::vector<Mapping>> chosen = ChooseMappings(*config, command.mappings);
  if (!chosen) return kUsage;
  absl::StatusOr<client::Client> client = client::Client::Connect(config->fastpath);
  if (!client.ok()) return Refused(client.status());
  if (command.write) {
    if (absl::Status own = CheckMayApply(*client, *config, command.config); !own.ok())
      return Refused(own);
  }
  if (command.ended) {
    const absl::Status status =
        ServeKept(*client, *config, *chosen,
                  {command.write, command.discard, command.force, command.ids, command.attributes});
    return status.ok() ? kOk : Refused(status);
  }
  const absl::StatusOr<std::vector<api::Table>> tables = TablesThatMayOwe(*client, *chosen);
  if (!tables.ok()) return Refused(tables.status());
  if (tables->empty()) std::fputs("No table of these mappings is written behind.\n", stderr);
  for (const api::Table& table : *tables) {
    const absl::StatusOr<Backlog> backlog = ServeOwed(command, *client, *config, table);
    if (!backlog.ok()) {
      exit = Refused(backlog.status());
      continue;
    }
    std::puts(BacklogLine(table.name(), *backlog, command.json || command.discard).c_str());
    if (backlog->aside > 0 || (command.write && backlog->waiting > 0)) exit = kRefused;
  }
  if (!command.mappings.empty()) return exit;
  const absl::Status stranded = CheckNothingStranded(*client, *config);
  return stranded.ok() ? exit : Refused(stranded);
}

}  // namespace

void AddOwed(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<OwedCommand>();
  CLI::App* const added = app.add_subcommand(
      "owed", "Show the drafts that PostgreSQL does not have yet; exit code 1 if it refused some");
  AddConfigOption(*added, command->config);
  CLI::Option* const named = added->add_option("mapping", command->mappings,
                                               "Only the tables of these mappings; default: all");
  CLI::Option* const all = added->add_flag("--all", command->all, "List the waiting rows, too");
  added->add_flag("--json", command->json,
                  "A JSON object for each row, with its values, and for each table");
  CLI::Option* const wait = added->add_flag(
      "--wait", command->wait, "First wait until the daemon has written all drafts saved by now");
  added->add_option("--timeout", command->timeout_s, "Seconds for --wait, for each table")
      ->needs(wait)
      ->capture_default_str();
  added
      ->add_flag("--write", command->write,
                 "First write all rows, also those set aside; needs no daemon")
      ->excludes(wait);
  added
      ->add_flag("--discard", command->discard,
                 "Give up the rows that are set aside, and print them as JSON")
      ->needs(named)
      ->excludes(all);
  added
      ->add_flag("--ended,--held", command->ended,
                 "Print as JSON the drafts that have ended with their rows; --write and --discard "
                 "then apply to these, and take them from the list")
      ->excludes("--all", "--wait");
  added->add_flag("--force", command->force, "Write ended drafts also over newer saves")
      ->needs("--write");
  added->add_option("--id", command->ids, "Only these ended drafts")
      ->delimiter(',')
      ->allow_extra_args(false);
  added
      ->add_option("--only", command->attributes,
                   "Write only these attributes; the others of an ended draft are discarded")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->needs("--write");
  added->callback([command, &exit] { exit = RunOwed(*command); });
}

}  // namespace fastpath::hybrid
