#include "client/hybrid/daemon/daemon.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/daemon/backfill.h"
#include "client/hybrid/daemon/background_verifier.h"
#include "client/hybrid/daemon/follower.h"
#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/daemon/mode_keeper.h"
#include "client/hybrid/daemon/monitor.h"
#include "client/hybrid/daemon/refills.h"
#include "client/hybrid/daemon/status_page.h"
#include "client/hybrid/postgres/publication.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/join_reader.h"
#include "client/hybrid/projector/slot.h"
#include "client/hybrid/wait/flush.h"
#include "client/hybrid/write_behind/consolidator.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kFirstPause{200};
constexpr std::chrono::seconds kPauseLimit{5};
constexpr std::chrono::seconds kSayEvery{60};
constexpr char kUndefinedObject[] = "42704";

std::vector<std::string> NamesOf(const std::vector<Mapping>& mappings) {
  std::vector<std::string> names;
  for (const Mapping& mapping : mappings) names.push_back(mapping.name);
  return names;
}

std::string WhoAmI() {
  std::array<char, 256> host{};
  gethostname(host.data(), host.size() - 1);
  return absl::StrCat(host.data(), " process ", getpid());
}

// One flag that ends the stream: set once the lease is lost, the tables or modes have changed, or
// the program has to end.
class Watch {
 public:
  Watch(const std::atomic<bool>& stop, const Holder& holder, const Monitor& monitor,
        const ModeKeeper& keeper)
      : thread_([this, &stop, &holder, &monitor, &keeper] {
          while (!done_ && !stop && holder.held() && !monitor.changed() && !keeper.changed()) {
            std::this_thread::sleep_for(kSlice);
          }
          end_ = true;
        }) {}
  ~Watch() {
    done_ = true;
    thread_.join();
  }
  const std::atomic<bool>& end() const { return end_; }

 private:
  std::atomic<bool> done_{false};
  std::atomic<bool> end_{false};
  std::thread thread_;
};

}  // namespace

Daemon::Daemon(DaemonOptions options, client::Client client, const std::atomic<bool>& stop)
    : options_(std::move(options)),
      stop_(stop),
      postgres_{.url = options_.config.postgres.url,
                .password_file = options_.config.postgres.password_file,
                .stop = &stop},
      waiting_(counters_, NamesOf(options_.config.mappings)),
      client_(std::move(client)),
      records_(*client_, options_.config.postgres.slot),
      rereader_(postgres_),
      seeder_(options_.config, *client_),
      projector_(*client_, records_, rereader_, counters_, &seeder_) {}

// The client's thread calls the projector, so the client has to end before the projector.
Daemon::~Daemon() {
  consolidator_.reset();
  holder_.reset();
  projector_.Close();
  rereader_.Stop();
  seeder_.Stop();
  client_.reset();
}

absl::Status Daemon::Run() {
  std::unique_ptr<StatusPage> page;
  if (const std::string& listen = options_.config.http.listen; !listen.empty()) {
    absl::StatusOr<std::unique_ptr<StatusPage>> opened = StatusPage::Open(
        listen, counters_,
        {{"/wait",
          [this](int connection, std::string_view target) { waiting_.Take(connection, target); }}},
        &owed_);
    if (!opened.ok()) return opened.status();
    page = *std::move(opened);
  }
  std::chrono::milliseconds pause = kFirstPause;
  while (!stop_) {
    const auto begun = std::chrono::steady_clock::now();
    absl::Status status = WaitForLease();
    if (status.ok() && !stop_) status = Follow();
    counters_.streaming = false;
    counters_.active = !stop_ && holder_ != nullptr && holder_->held();
    if (stop_) break;
    if (status.ok()) pause = kFirstPause;
    if (!status.ok()) status = OnBroken(status);
    if (!status.ok()) return status;
    if (std::chrono::steady_clock::now() - begun > kPauseLimit) pause = kFirstPause;
    Pause(pause);
    pause = std::min<std::chrono::milliseconds>(pause * 2, kPauseLimit);
  }
  return absl::OkStatus();
}

void Daemon::Pause(std::chrono::milliseconds pause) const {
  for (; pause.count() > 0 && !stop_; pause -= kSlice) std::this_thread::sleep_for(kSlice);
}

// Ok: try again.
absl::Status Daemon::OnBroken(const absl::Status& status) {
  if (absl::IsAborted(status)) {
    spdlog::warn("stands_by reason=\"{}\"", Words(status));
    return absl::OkStatus();
  }
  const bool may_pass = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
  if (!followed_ && !may_pass) return status;
  spdlog::error("stream_broken reason=\"{}\"", Words(status));
  if (SqlState(status) != kUndefinedObject) return absl::OkStatus();
  // The slot is older than the publication, and will never find it. The next start makes a new
  // slot.
  absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
  if (!postgres.ok()) return absl::OkStatus();
  const absl::StatusOr<Rows> dropped =
      postgres->Query(absl::StrCat("SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM ",
                                   "pg_catalog.pg_replication_slots WHERE slot_name = ",
                                   postgres->Quote(options_.config.postgres.slot)),
                      "drop a replication slot that does not know the publication");
  if (!dropped.ok()) spdlog::error("slot_not_dropped reason=\"{}\"", Words(dropped.status()));
  return absl::OkStatus();
}

absl::Status Daemon::WaitForLease() {
  if (holder_ == nullptr) {
    if (absl::Status status = records_.Open(); !status.ok()) return status;
    holder_ = std::make_unique<Holder>(*client_, records_.LeaseName(), WhoAmI());
    consolidator_ = std::make_unique<Consolidator>(options_.config, *client_, owed_,
                                                   [this] { return holder_->held(); });
  }
  auto said = std::chrono::steady_clock::time_point{};
  while (!stop_ && !holder_->WaitUntilHeld(kSlice)) {
    counters_.active = false;
    const auto now = std::chrono::steady_clock::now();
    const std::string other = holder_->other();
    if (other.empty() || now - said < kSayEvery) continue;
    said = now;
    spdlog::info("stands_by pair={} active=\"{}\"", records_.pair(), other);
  }
  return absl::OkStatus();
}

absl::StatusOr<uint32_t> Daemon::Prepare(Postgres& postgres, Mappings& mappings) {
  const absl::StatusOr<Rows> end =
      postgres.Query("SELECT pg_catalog.pg_current_wal_lsn()", "read the end of the server's log");
  if (!end.ok()) return end.status();
  const absl::StatusOr<Lsn> now = ParseLsn(end->text(0, 0));
  if (!now.ok()) return now.status();
  const absl::StatusOr<std::vector<SourceTable>> tables = mappings.ReadTables(postgres);
  if (!tables.ok()) return tables.status();
  const PairConfig::Postgres& config = options_.config.postgres;
  absl::Status status = EnsurePublication(postgres, config.publication, *tables);
  if (status.ok() && HasDrafts(options_.config.mappings)) status = EnsureVersions(postgres);
  if (!status.ok()) return status;
  const absl::StatusOr<std::optional<PairRecord>> record = records_.TakePair(holder_->token());
  if (!record.ok()) return record.status();
  const absl::StatusOr<Start> start =
      PrepareSlot(postgres_, postgres, config, *record, patience_.limit());
  patience_.Note(start.status());
  if (!start.ok()) return start.status();
  const uint32_t generation = start->record.generation;
  counters_.generation = generation;
  if (!start->new_start.empty()) {
    spdlog::warn("all_rows_are_copied_again generation={} reason=\"{}\"", generation,
                 start->new_start);
    status = records_.SavePair(start->record, holder_->token());
    if (!status.ok()) return status;
  }
  status = mappings.Begin(generation, *now);
  if (!status.ok()) return status;
  return generation;
}

absl::Status Daemon::Follow() {
  counters_.active = true;
  absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<Modes> modes = ReadModes(*client_, records_.pair());
  if (!modes.ok()) return modes.status();
  Mappings mappings(options_.config, *modes, postgres_, *client_, records_, waiting_);
  const absl::StatusOr<std::string> tables = ReadTablesState(*postgres, options_.config);
  if (!tables.ok()) return tables.status();
  const absl::StatusOr<uint32_t> generation = Prepare(*postgres, mappings);
  if (!generation.ok()) return generation.status();
  if (absl::Status status = projector_.Open(); !status.ok()) return status;
  followed_ = true;
  const Monitor monitor(postgres_, options_.config, *tables, mappings, counters_);
  const ModeKeeper keeper({postgres_, options_.config, *modes, holder_->token()}, *client_,
                          records_, counters_);
  const Watch watch(stop_, *holder_, monitor, keeper);
  const WaitFlush flush(postgres_, waiting_);
  const Backfill backfill({postgres_, *generation, options_.backfill_rows_per_second}, *client_,
                          mappings, projector_, counters_);
  JoinReader joins(postgres_, projector_, counters_);
  const BackgroundVerifier verifier(postgres_, options_.config, *modes, *client_, records_,
                                    counters_);
  const Refills refills(postgres_, *client_, records_.pair(), mappings, *generation);
  Follower follower({postgres_, options_.config.postgres.slot, options_.config.postgres.publication,
                     *generation, holder_->token(), &watch.end(), &waiting_},
                    mappings, projector_, joins, records_, counters_);
  return follower.Run();
}

}  // namespace fastpath::hybrid
