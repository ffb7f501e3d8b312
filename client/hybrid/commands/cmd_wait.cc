#include <chrono>
#include <cmath>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/sql_commands.h"
#include "client/hybrid/postgres/postgres.h"
#include "client/hybrid/wait.h"
#include "client/hybrid/wait/request.h"

namespace fastpath::hybrid {
namespace {

struct WaitCommand {
  std::string config;
  std::string position;
  std::string mapping;
  std::vector<std::string> ask;
  double timeout_s = std::chrono::seconds(kWaitDefault).count();
};

// After every commit so far.
absl::StatusOr<std::string> PositionNow(const PairConfig::Postgres& config) {
  PostgresOptions options;
  options.url = config.url;
  options.password_file = config.password_file;
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<Rows> rows = postgres->Query("SELECT pg_catalog.pg_current_wal_insert_lsn()",
                                                    "read the end of the server's log");
  if (!rows.ok()) return rows.status();
  return std::string(rows->text(0, 0));
}

Exit Fail(const absl::Status& status) {
  PrintError(std::string(status.message()));
  return absl::IsInvalidArgument(status) ? kUsage : kRefused;
}

Exit RunWait(const WaitCommand& command) {
  Exit exit = kOk;
  const std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  if (config->OnlySql()) return WaitForSqlCopies(*config, command.timeout_s);
  std::vector<std::string> addresses = command.ask;
  if (addresses.empty() && !config->http.listen.empty()) addresses.push_back(config->http.listen);
  if (addresses.empty()) {
    PrintError(command.config +
               ": [http] listen is empty, so the daemon cannot be asked: set it to "
               "\"127.0.0.1:7490\", or name another machine's with --ask");
    return kUsage;
  }
  absl::StatusOr<std::string> position = command.position;
  if (position->empty()) position = PositionNow(config->postgres);
  if (!position.ok()) return Fail(position.status());
  const PairWaiter pair(std::move(addresses));
  const auto limit = std::chrono::milliseconds(std::llround(command.timeout_s * 1000));
  // A look at the catalogue needs some time, and a daemon that knows of it.
  absl::StatusOr<Lsn> served = absl::InvalidArgumentError("");
  if (limit >= std::chrono::seconds(1))
    served = pair.WaitAfterMigration(*position, limit, command.mapping);
  if (absl::IsInvalidArgument(served.status()))
    served = pair.Wait(*position, limit, command.mapping);
  if (absl::IsUnavailable(served.status()) && command.ask.empty()) {
    return Refused(
        absl::UnavailableError(std::string(served.status().message()) +
                               ". Only the active daemon answers, which `status` names: run this "
                               "on its machine, or name all daemons with --ask"));
  }
  if (!served.ok()) return Fail(served.status());
  if (config->sql.present && command.mapping.empty() && command.position.empty()) {
    if (exit = WaitForSqlCopies(*config, command.timeout_s); exit != kOk) return exit;
  }
  std::printf("%s\n", LsnText(*served).c_str());
  return kOk;
}

}  // namespace

void AddWait(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<WaitCommand>();
  CLI::App* const added = app.add_subcommand(
      "wait", "Wait until Fastpath has all commits up to a position; print the position reached");
  AddConfigOption(*added, command->config);
  added
      ->add_option(
          "--position", command->position,
          "The result of SELECT pg_current_wal_insert_lsn() after the commit; default: now")
      ->type_name("LSN");
  added->add_option("--timeout", command->timeout_s, "Seconds")
      ->check(CLI::Range(0.0, static_cast<double>(std::chrono::seconds(kWaitLimit).count())))
      ->capture_default_str();
  added->add_option(
      "--mapping", command->mapping,
      "Wait only for this mapping; default: all mappings, and then the tables in SQL");
  added
      ->add_option("--ask", command->ask,
                   "Where daemons of the pair listen for HTTP; default: [http] of the file")
      ->type_name("HOST:PORT");
  added->callback([command, &exit] { exit = RunWait(*command); });
}

}  // namespace fastpath::hybrid
