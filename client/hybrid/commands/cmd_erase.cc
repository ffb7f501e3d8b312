#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "client/common/erase/erasure.h"
#include "client/common/erase/remains.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/erased_keys.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/sql/copies.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

constexpr char kNoRight[] = "42501";
constexpr std::chrono::seconds kAwaitsSqlCopies{5};

struct EraseCommand {
  std::string config;
  std::vector<std::string> keys;
  std::string key_file;
  bool force = false;
  uint32_t wait_s = client::erase::ErasureOptions().patience.count();
};

absl::Status RemoveCopiesOfKeys(const EraseCommand& command, const PairConfig& config,
                                client::Client& client, const std::vector<ErasedKey>& keys) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(
      {.url = config.postgres.url, .password_file = config.postgres.password_file});
  if (!postgres.ok()) return postgres.status();
  for (const ErasedKey& key : keys) {
    absl::Status status =
        command.force ? AwaitListed(client, key) : CheckKeyOfRow(*postgres, client, key);
    if (status.ok() && !command.force) status = AwaitDeleted(client, key);
    if (status.ok()) status = CheckNoRowLeft(*postgres, client, key);
    if (!status.ok()) return status;
  }
  const absl::StatusOr<uint64_t> ended = DeleteEndedOf(*postgres, keys);
  if (!ended.ok()) return ended.status();
  const absl::StatusOr<uint64_t> snapshots = DeleteSnapshotsOf(client, keys);
  if (!snapshots.ok()) return snapshots.status();
  PrintTextLine(stdout,
                absl::StrCat("removed ended drafts: ", *ended, ", snapshots: ", *snapshots));
  return absl::OkStatus();
}

// A copy that no daemon renews keeps the rows of deleted items, whatever their table.
absl::Status CheckSqlCopiesFollow(const PairConfig& config) {
  absl::StatusOr<Postgres> postgres =
      config.sql.present ? ConnectForSql(config.sql)
                         : Postgres::Connect({.url = config.postgres.url,
                                              .password_file = config.postgres.password_file});
  if (!postgres.ok()) return postgres.status();
  for (SqlRenewal renewal;; SleepFor(kSlice)) {
    const absl::StatusOr<SqlCopies> copies = renewal.Read(*postgres);
    // Copies that the role may not see are another pair's.
    if (SqlState(copies.status()) == kNoRight && !config.sql.present) return absl::OkStatus();
    if (!copies.ok()) return copies.status();
    const auto late = std::ranges::find_if(copies->all, [&](const SqlCopy& copy) {
      return copy.has_rows && !(copy.live() && renewal.renewed());
    });
    if (late == copies->all.end()) return absl::OkStatus();
    if (renewal.waited() < kAwaitsSqlCopies) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the SQL copy of ", late->name(), " is not current, so it may keep deleted items, and ",
        "nothing was erased. Let a daemon renew it, or run `fastpath-pair drop --sql ",
        late->name(), "`"));
  }
}

absl::Status EraseInBothStores(const EraseCommand& command, const PairConfig& config,
                               client::Client& client, const std::vector<ErasedKey>& keys) {
  client::erase::Erasure erasure(client::erase::PortsOf(client),
                                 {std::chrono::seconds(command.wait_s),
                                  [](const auto& text) { PrintTextLine(stderr, text); }});
  if (const auto able = erasure.Check(); !able.ok()) return ToStatus(able.failure(), "erase");
  if (absl::Status current = CheckSqlCopiesFollow(config); !current.ok()) return current;
  if (absl::Status removed = RemoveCopiesOfKeys(command, config, client, keys); !removed.ok())
    return removed;
  auto remains = client::erase::FindRemains(client, absl::Now());
  if (!remains.ok()) return ToStatus(remains.failure(), "list what remains");
  remains->push_back({"postgresql", "",
                      "PostgreSQL has values in dead rows until VACUUM FULL, and in its WAL, "
                      "standbys and dumps until those are replaced"});
  const client::Result<client::erase::Erased> erased = erasure.Run();
  if (!erased.ok()) return ToStatus(erased.failure(), "erase");
  for (const std::string& line : client::erase::ReportOf(*erased, *remains))
    PrintTextLine(stdout, line);
  if (erased->missed.empty()) return absl::OkStatus();
  return absl::UnavailableError(
      "some nodes may still have the values; run the command again when they are well");
}

Exit RunErase(const EraseCommand& command) {
  Exit exit = kOk;
  std::optional<PairConfig> config = ReadConfig(command.config, exit);
  if (!config) return exit;
  if (!command.key_file.empty()) config->fastpath.key_file = command.key_file;
  absl::StatusOr<client::Client> client = client::Client::Connect(config->fastpath);
  if (!client.ok()) return Refused(client.status());
  std::vector<ErasedKey> keys;
  for (const std::string& text : command.keys) {
    absl::StatusOr<ErasedKey> key = ParseErasedKey(*client, config->mappings, text);
    if (!key.ok()) {
      PrintError(absl::StrCat(text, ": ", key.status().message()));
      return absl::IsInvalidArgument(key.status()) ? kUsage : kRefused;
    }
    keys.push_back(*std::move(key));
  }
  const absl::Status status = EraseInBothStores(command, *config, *client, keys);
  return status.ok() ? kOk : Refused(status);
}

}  // namespace

void AddErase(CLI::App& app, Exit& exit) {
  const auto command = std::make_shared<EraseCommand>();
  CLI::App* const added = app.add_subcommand(
      "erase",
      "Remove the ended drafts and the snapshots of deleted rows, and then all deleted "
      "values from the nodes' files");
  AddConfigOption(*added, command->config);
  added
      ->add_option("key", command->keys,
                   "The key of a deleted row's item, as proposals=7, or with a sort key as "
                   "'notes=[\"ann\",7]'")
      ->type_name("MAPPING=KEY")
      ->required();
  added
      ->add_option("--key-file", command->key_file,
                   "An access key with the right `admin`; default: the pair's key")
      ->type_name("FILE");
  added->add_flag("--force", command->force,
                  "Also for keys that no row can have, or that have an item now. The item stays, "
                  "but its snapshots go");
  added->add_option("--wait", command->wait_s, "Give up after about so many seconds")
      ->capture_default_str();
  added->callback([command, &exit] { exit = RunErase(*command); });
}

}  // namespace fastpath::hybrid
