#include <cstdio>
#include <memory>
#include <optional>
#include <string>

#include "client/hybrid/commands/commands.h"
#include "client/hybrid/daemon/pair_status.h"
#include "client/hybrid/postgres/print.h"

namespace fastpath::hybrid {
namespace {

struct StatusCommand {
  std::string config;
  bool json = false;
};

Exit RunStatus(const StatusCommand& command) {
  Exit exit = kOk;
  const std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  absl::StatusOr<client::Client> client = client::Client::Connect(config->fastpath);
  if (!client.ok()) return Refused(client.status());
  const absl::StatusOr<PairStatus> status = ReadPairStatus(*client, *config, command.config);
  if (!status.ok()) return Refused(status.status());
  const std::string text = command.json ? JsonOf(*status) : TextOf(*status);
  PrintText(stdout, text);
  return status->healthy() ? kOk : kRefused;
}

}  // namespace

void AddStatus(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<StatusCommand>();
  CLI::App* const added = app.add_subcommand(
      "status",
      "Show the state, lag and last error of each mapping and each table in SQL, and the rows that "
      "PostgreSQL refused");
  AddConfigOption(*added, command->config);
  added->add_flag("--json", command->json, "Print one JSON object");
  added->footer(
      "Exit codes: 0 the items follow their rows; 1 items may be wrong, a table in SQL is not "
      "current, PostgreSQL has refused rows, or there is a warning; 2 usage");
  added->callback([command, &exit] { exit = RunStatus(*command); });
}

}  // namespace fastpath::hybrid
