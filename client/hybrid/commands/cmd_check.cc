#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/server_option.h"
#include "client/hybrid/setup/check.h"

namespace fastpath::hybrid {
namespace {

struct CheckCommand {
  ServerOption server;
  CheckOptions options;
  bool script = false;
};

Exit RunCheck(const CheckCommand& command) {
  absl::StatusOr<Postgres> postgres = command.server.Connect();
  if (!postgres.ok()) return Refused(postgres.status());
  const absl::StatusOr<Readiness> readiness = CheckServer(*postgres, command.options);
  if (!readiness.ok()) return Refused(readiness.status());
  const std::string text = command.script ? Script(*readiness) : Describe(*readiness);
  std::fwrite(text.data(), 1, text.size(), stdout);
  if (readiness->lacks.empty()) {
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
  added->add_option("--publication", command->options.publication, "The publication's name")
      ->capture_default_str();
  added->add_flag("--script", command->script, "Print the SQL that fixes the problems, for psql");
  added->callback([command, &exit] { exit = RunCheck(*command); });
}

}  // namespace fastpath::hybrid
