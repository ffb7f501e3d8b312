#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/server_option.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/setup/table_infos.h"
#include "client/hybrid/setup/write_mappings.h"

namespace fastpath::hybrid {
namespace {

struct InitCommand {
  ServerOption server;
  std::vector<std::string> tables;
  std::vector<std::string> sql;
  std::vector<std::string> endpoints = {"127.0.0.1:7400"};
  std::string slot;
  std::string listen;
  std::string add_to;
  std::optional<bool> fresh;
};

std::string TomlList(const std::vector<std::string>& texts) {
  std::vector<std::string> quoted;
  for (const std::string& text : texts) quoted.push_back(TomlText(text));
  return absl::StrCat("[", absl::StrJoin(quoted, ", "), "]");
}

std::string SectionsOfNewFile(const InitCommand& command) {
  std::string text =
      absl::StrCat("[postgres]\nurl = ", TomlText(command.server.written_url()), "\n");
  if (const std::string& file = command.server.password_file(); !file.empty()) {
    std::error_code ignored;
    const std::string path =
        file.starts_with("${") ? file : std::filesystem::absolute(file, ignored).string();
    absl::StrAppend(&text, "password_file = ", TomlText(path), "\n");
  }
  if (!command.slot.empty())
    absl::StrAppend(&text, "slot = ", TomlText(command.slot),
                    "\npublication = ", TomlText(command.slot), "\n");
  absl::StrAppend(&text, "\n[fastpath]\nendpoints = ", TomlList(command.endpoints), "\n\n");
  if (!command.listen.empty())
    absl::StrAppend(&text, "[http]\nlisten = ", TomlText(command.listen), "\n\n");
  if (!command.sql.empty())
    absl::StrAppend(&text, "[sql]\ntables = ", TomlList(command.sql), "\n\n");
  return text;
}

// The file keeps its text, and a running daemon takes the new end.
Exit AppendMappings(const std::string& file, const std::string& text, const std::string& more) {
  const absl::StatusOr<PairConfig> longer = ParsePairConfig(text + more, file);
  if (!longer.ok()) return Refused(longer.status());
  std::ofstream out(file, std::ios::binary | std::ios::app);
  if (!(out << more << std::flush)) {
    std::error_code ignored;
    std::filesystem::resize_file(file, text.size(), ignored);
    PrintError("cannot write the mapping file " + file);
    return kRefused;
  }
  PrintText(stdout, more);
  return kOk;
}

Exit AddToFile(InitCommand& command) {
  Exit exit = kOk;
  std::string text;
  const std::optional<PairConfig> config = ReadConfig(command.add_to, exit, &text);
  if (!config) return exit;
  command.server.Complete(config->postgres);
  absl::StatusOr<Postgres> postgres = command.server.Connect();
  if (!postgres.ok()) return Refused(postgres.status());
  absl::StatusOr<std::vector<TableInfo>> tables = ReadTableInfos(*postgres, command.tables);
  const absl::StatusOr<TypeTable> types = tables.ok() ? ReadTypes(*postgres) : tables.status();
  if (!types.ok()) return Refused(types.status());
  std::erase_if(*tables, [&](const TableInfo& table) {
    return std::ranges::any_of(config->mappings, [&](const Mapping& mapping) {
      return !mapping.query && mapping.schema == table.schema && mapping.table == table.name;
    });
  });
  std::set<std::string> taken(config->sql.tables.begin(), config->sql.tables.end());
  for (const Mapping& mapping : config->mappings) taken.insert({mapping.name, mapping.into});
  std::vector<std::string> warnings;
  const std::string more = WriteMoreMappings(*tables, *types, taken, warnings, command.fresh);
  if (tables->empty()) warnings.emplace_back("the file has these tables already");
  for (const std::string& line : warnings) PrintTextLine(stderr, line);
  if (more.empty()) return tables->empty() ? kOk : kRefused;
  return AppendMappings(command.add_to, text, (text.ends_with('\n') ? "" : "\n") + more);
}

constexpr char kDraftsHint[] =
    "\n# For autosaves, give a mapping a line such as write_behind = { draft = \"draft_body\" }."
    "\n# `fastpath-pair row-ids` then prints the migration that its table needs.\n";

Exit RunInit(InitCommand& command) {
  if (!command.add_to.empty()) return AddToFile(command);
  if (command.server.url().empty()) {
    PrintError("the server's url or --add-to is required");
    return kUsage;
  }
  const std::string head = SectionsOfNewFile(command);
  const absl::StatusOr<PairConfig> read = ParsePairConfig(head, "the new file");
  if (!read.ok()) {
    PrintError(std::string(read.status().message()));
    return kUsage;
  }
  absl::StatusOr<Postgres> postgres =
      Postgres::Connect({.url = read->postgres.url, .password_file = read->postgres.password_file});
  if (!postgres.ok()) return Refused(postgres.status());
  if (!command.sql.empty() && command.tables.empty() && !command.fresh.has_value()) {
    PrintText(stdout, head);
    return kOk;
  }
  const absl::StatusOr<std::vector<TableInfo>> tables = ReadTableInfos(*postgres, command.tables);
  if (!tables.ok()) return Refused(tables.status());
  const absl::StatusOr<TypeTable> types = ReadTypes(*postgres);
  if (!types.ok()) return Refused(types.status());
  std::vector<std::string> warnings;
  const std::string text =
      head + kDraftsHint + WriteMappings(*tables, *types, &warnings, command.fresh);
  PrintText(stdout, text);
  for (const std::string& line : warnings) PrintTextLine(stderr, line);
  return kOk;
}

}  // namespace

void AddInit(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<InitCommand>();
  CLI::App* const added =
      app.add_subcommand("init", "Print a mapping file for the tables of a PostgreSQL database");
  command->server.AddTo(*added);
  added
      ->add_option("--tables", command->tables,
                   "Only these: orders, public.*, shop.order_? (default: all)")
      ->delimiter(',');
  added
      ->add_option("--sql", command->sql,
                   "Tables of Fastpath to query in PostgreSQL. Without --tables, --fresh or "
                   "--no-fresh, the file has no mappings")
      ->delimiter(',');
  added
      ->add_option("--endpoints", command->endpoints,
                   "Nodes of Fastpath, for the file: HOST:PORT,...")
      ->delimiter(',')
      ->capture_default_str();
  CLI::Option* const fresh = added->add_flag_callback(
      "--fresh", [command] { command->fresh = true; },
      "Name the defaults `protect` and `fresh` in each mapping, as a filled table needs");
  added
      ->add_flag_callback(
          "--no-fresh", [command] { command->fresh = false; },
          "Let consistent reads miss the latest commits, and work without the daemon")
      ->excludes(fresh);
  added->add_option(
      "--slot", command->slot,
      "The name of the slot and the publication; each pair of a cluster needs its own");
  added->add_option("--listen", command->listen, "The daemon's address for HTTP, for the file")
      ->type_name("HOST:PORT");
  added->get_option("url")->required(false);
  added
      ->add_option("--add-to", command->add_to,
                   "Append the mappings of --tables to this file instead, unless it has them")
      ->type_name("FILE")
      ->needs("--tables")
      ->excludes("--sql", "--endpoints", "--slot", "--listen");
  added->callback([command, &exit] { exit = RunInit(*command); });
}

}  // namespace fastpath::hybrid
