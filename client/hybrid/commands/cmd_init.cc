#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/server_option.h"
#include "client/hybrid/postgres/catalog.h"
#include "client/hybrid/setup/table_infos.h"
#include "client/hybrid/setup/write_mappings.h"

namespace fastpath::hybrid {
namespace {

struct InitCommand {
  ServerOption server;
  std::vector<std::string> tables;
};

Exit RunInit(const InitCommand& command) {
  absl::StatusOr<Postgres> postgres = command.server.Connect();
  if (!postgres.ok()) return Refused(postgres.status());
  const absl::StatusOr<std::vector<TableInfo>> tables = ReadTableInfos(*postgres, command.tables);
  if (!tables.ok()) return Refused(tables.status());
  const absl::StatusOr<TypeTable> types = ReadTypes(*postgres);
  if (!types.ok()) return Refused(types.status());
  const std::string text =
      absl::StrCat("[postgres]\nurl = ", TomlText(command.server.url()), "\n\n[fastpath]\n",
                   "endpoints = [\"127.0.0.1:7400\"]\n\n", WriteMappings(*tables, *types));
  std::fwrite(text.data(), 1, text.size(), stdout);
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
  added->callback([command, &exit] { exit = RunInit(*command); });
}

}  // namespace fastpath::hybrid
