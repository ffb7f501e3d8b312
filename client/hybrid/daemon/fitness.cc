#include "client/hybrid/daemon/fitness.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/daemon/mapping_state.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/setup/check.h"
#include "client/hybrid/state/left_columns.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/verify/verify.h"
#include "client/hybrid/write_behind/check_drafts.h"
#include "partition/protocol/backoff.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kFitnessPoll{100};
constexpr Backoff<std::chrono::milliseconds> kFitnessPauses{std::chrono::milliseconds(250),
                                                            std::chrono::milliseconds(5000)};
constexpr std::chrono::milliseconds kFitnessCallLimit{3000};
constexpr char kNotCheckedYet[] = "checks its settings: ask again in a moment";

absl::Status TryReplicationLink(const PostgresOptions& options) {
  absl::StatusOr<Postgres> link = Postgres::Connect(options, Link::kReplication);
  if (!link.ok()) return link.status();
  return link->Query("IDENTIFY_SYSTEM", "use the replication link").status();
}

// Judges the mappings as a takeover would, which goes on in spite of the doubts that it knows.
absl::Status CheckRoleAndTables(Postgres& postgres, Records& records, const PairConfig& config) {
  CheckOptions options{.pair = config.postgres};
  std::vector<MappingState> states;
  for (const Mapping& mapping : config.mappings) {
    const absl::StatusOr<Mapping> excused = WithDroppedColumns(postgres, records.client(), mapping);
    if (!excused.ok()) return excused.status();
    options.mappings.push_back(*excused);
    const absl::StatusOr<std::optional<MappingRecord>> saved = records.ReadMapping(mapping.name);
    if (!saved.ok()) return saved.status();
    states.emplace_back(mapping).OnRecord(saved->value_or(MappingRecord()));
  }
  options.running_pair_tolerates = [&](const Mapping& mapping, const Hazard& hazard) {
    return !hazard.doubt.empty() &&
           std::ranges::find(states, mapping.name, &MappingState::name)->Tolerates(hazard);
  };
  absl::StatusOr<Readiness> found = CheckServer(postgres, options);
  if (!found.ok()) return found.status();
  if (absl::Status status = CheckDrafts(postgres, options.mappings, *found); !status.ok())
    return status;
  const auto lack = std::ranges::find(found->lacks, false, &Lack::optional);
  if (lack == found->lacks.end()) return absl::OkStatus();
  return absl::FailedPreconditionError(lack->what + "; see `fastpath-pair check`");
}

// A node checks the rights first. So a request that it can only refuse still tests them.
template <class T>
absl::Status RightOf(const client::Result<T>& refused, const std::string& trying) {
  if (refused.ok() || refused.code() == api::INVALID || refused.code() == api::TABLE_NOT_FOUND)
    return absl::OkStatus();
  return ToStatus(refused.failure(), trying);
}

// Receipts need the same rights as projections, and no item has an empty key.
absl::Status TryRights(client::Client& client, const std::string& name) {
  const client::Result<api::Map> map = client.ClusterMap(kFitnessCallLimit).Wait();
  if (!map.ok()) return ToStatus(map.failure(), "read the cluster's map");
  uint32_t data_group = 0;
  for (const api::GroupDescriptor& group : map->groups())
    data_group = std::max(data_group, group.group());
  const std::vector<client::Receipt> invalid = {{client::Key(name, "")}};
  const client::CallOptions call = client::CallOptions(kFitnessCallLimit).FollowSplits();
  absl::Status status =
      RightOf(client.SettleOwed(name, data_group, invalid, call).Wait(), "write the table " + name);
  if (!status.ok()) return status;
  const client::ScanOptions one = client::ScanOptions().Eventual().Limit(1).CountOnly();
  return RightOf(client.Scan(name, one).Wait(), "read the table " + name);
}

absl::Status CheckMappedTable(Postgres& postgres, client::Client& client, const Mapping& mapping) {
  const std::string& name = mapping.into;
  if (absl::Status allowed = TryRights(client, name); !allowed.ok()) return allowed;
  const client::Result<api::Table> table = client.DescribeTable(name, kFitnessCallLimit).Wait();
  if (table.code() == api::TABLE_NOT_FOUND) {
    api::Table keyless;
    keyless.set_name(name);
    return RightOf(client.CreateTable(keyless, kFitnessCallLimit).Wait(), "make the table " + name);
  }
  if (!table.ok()) return ToStatus(table.failure(), "look at the table " + name);
  const absl::StatusOr<MappingSource> source = ReadSource(postgres, mapping);
  if (!source.ok()) return source.status();
  const absl::StatusOr<BindingPtr> binding = BindTable(postgres, client, mapping, source->rows);
  return binding.ok() ? CheckKey(**binding, *table) : binding.status();
}

}  // namespace

Fitness::Fitness(const PairConfig& config, client::Client& client, const Counters& counters)
    : client_(client), counters_(counters), config_(config) {
  if (!config.http.listen.empty())
    worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

void Fitness::Use(const PairConfig& config) {
  const std::lock_guard lock(mutex_);
  config_ = config;
}

void Fitness::NoteStandby() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(standby_, true) && !streamed_) why_ = kNotCheckedYet;
}

void Fitness::NoteStream() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(streamed_, true) && !standby_) why_ = kNotCheckedYet;
}

void Fitness::NoteAwaited(std::string why) {
  const std::lock_guard lock(mutex_);
  if (why_ != why) spdlog::warn("waits_for_tables reason={}", InQuotes("this daemon " + why));
  why_ = std::move(why);
}

std::string Fitness::WhyUnready() {
  const std::lock_guard lock(mutex_);
  asked_ = true;
  return why_;
}

std::string Fitness::WhyUntried() const {
  const std::lock_guard lock(mutex_);
  return streamed_ ? "" : why_;
}

void Fitness::Run(const std::stop_token& stop) {
  std::chrono::milliseconds pause{0};
  while (SleepFor(std::max(pause, kFitnessPoll), stop)) {
    std::unique_lock lock(mutex_);
    if (!(streamed_ ? asked_ : standby_)) continue;
    const PairConfig config = config_;
    lock.unlock();
    const absl::Status status = Check(config, stop);
    if (stop.stop_requested()) return;
    const std::string why = status.ok() ? "" : "cannot do the pair's work: " + Words(status);
    lock.lock();
    if (std::exchange(why_, why) != why && !why.empty())
      spdlog::warn("not_ready reason={}", InQuotes("this daemon " + why));
    if (status.ok()) return;
    pause = kFitnessPauses.After(pause);
  }
}

absl::Status Fitness::Check(const PairConfig& config, const std::stop_token& stop) {
  const PostgresOptions options{.url = config.postgres.url,
                                .password_file = config.postgres.password_file,
                                .stop_token = stop};
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return postgres.status();
  Records records(client_, config.postgres.slot);
  const absl::StatusOr<Modes> modes = ReadModes(client_, config);
  if (!modes.ok()) return modes.status();
  const PairConfig projected = ProjectedPart(config, *modes);
  absl::Status status = absl::OkStatus();
  if (!projected.mappings.empty()) status = CheckRoleAndTables(*postgres, records, projected);
  if (status.ok() && !counters_.streaming) status = TryReplicationLink(options);
  for (const Mapping& mapping : projected.mappings) {
    if (status.ok()) status = CheckMappedTable(*postgres, client_, mapping);
  }
  if (!status.ok() || !counters_.active || counters_.mappings_stopped == 0) return status;
  return absl::FailedPreconditionError("a mapping is stopped; see `fastpath-pair status`");
}

}  // namespace fastpath::hybrid
