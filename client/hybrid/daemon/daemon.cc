#include "client/hybrid/daemon/daemon.h"

#include <spdlog/spdlog.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/daemon/backfill.h"
#include "client/hybrid/daemon/background_verifier.h"
#include "client/hybrid/daemon/cluster_change.h"
#include "client/hybrid/daemon/fills.h"
#include "client/hybrid/daemon/follower.h"
#include "client/hybrid/daemon/guard_keeper.h"
#include "client/hybrid/daemon/held_watch.h"
#include "client/hybrid/daemon/leftovers.h"
#include "client/hybrid/daemon/mappings.h"
#include "client/hybrid/daemon/missing_rows.h"
#include "client/hybrid/daemon/mode_keeper.h"
#include "client/hybrid/daemon/monitor.h"
#include "client/hybrid/daemon/refills.h"
#include "client/hybrid/daemon/status_page.h"
#include "client/hybrid/daemon/wait_flush.h"
#include "client/hybrid/daemon/wait_watch.h"
#include "client/hybrid/modes/draft_guards.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/bulletin.h"
#include "client/hybrid/projector/health.h"
#include "client/hybrid/projector/join_reader.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/projector/proof.h"
#include "client/hybrid/projector/slot.h"
#include "client/hybrid/projector/sweep.h"
#include "client/hybrid/rows/choices.h"
#include "client/hybrid/sql/copier.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/write_behind/consolidator.h"
#include "client/hybrid/write_behind/ended_table.h"
#include "partition/protocol/backoff.h"

namespace fastpath::hybrid {
namespace {

constexpr Backoff<std::chrono::milliseconds> kDaemonPauses{std::chrono::milliseconds(200),
                                                           std::chrono::milliseconds(5000)};
constexpr std::chrono::seconds kSayEvery{60};
constexpr std::chrono::seconds kCompareWithPairEvery{2};
constexpr std::chrono::milliseconds kLookForTablesEvery{500};
constexpr char kUndefinedObject[] = "42704";

std::vector<std::string> NamesOf(const std::vector<Mapping>& mappings) {
  std::vector<std::string> names;
  for (const Mapping& mapping : mappings) names.push_back(mapping.name);
  return names;
}

std::string WhoAmI() { return absl::StrCat(HostName(), " process ", getpid()); }

// Returns the tables that the mappings lack, or none if some mapping has all of its own.
absl::StatusOr<Names> AwaitedTables(const PostgresOptions& options,
                                    const std::vector<Mapping>& mappings) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(options);
  if (!postgres.ok()) return postgres.status();
  const absl::StatusOr<Rows> rows = postgres->Query(
      absl::StrCat("SELECT n.nspname, c.relname FROM pg_class c JOIN pg_namespace n ",
                   "ON n.oid = c.relnamespace WHERE ", WishFor(*postgres, "", mappings).tables),
      "look for the mapped tables");
  if (!rows.ok()) return rows.status();
  std::set<TableName> present;
  for (int row = 0; row < rows->size(); ++row)
    present.emplace(rows->text(row, 0), rows->text(row, 1));
  std::set<std::string> missing;
  for (const Mapping& mapping : mappings) {
    std::vector<TableName> tables = TablesOf(mapping);
    std::erase_if(tables, [&](const TableName& table) { return present.contains(table); });
    if (tables.empty()) return Names();
    for (const auto& [schema, name] : tables) missing.insert(absl::StrCat(schema, ".", name));
  }
  return Names(missing.begin(), missing.end());
}

void BeginInNewCluster(Start& start) {
  const PairRecord& saved = start.record;
  if (start.new_start.empty()) {
    start.record = {saved.system, saved.timeline, NextGeneration(saved.generation, NowS()),
                    start.slot};
  }
  start.new_start =
      "Fastpath's cluster was recovered or restored, or runs on older disks, so it may have lost "
      "rows";
}

// A note of an earlier release may lack a part of its row's key, and then fails the fresh reads of
// other rows. Its name does not tell the key for sure, so this asks for a copy, as `backfill` does.
absl::Status RenewKeylessNotes(const Mapping& mapping, Projector& projector, Records& records) {
  const auto keyless = [&](const Aside& note) {
    return !note.key.partition || (mapping.key.size() > 1 && !note.key.sort);
  };
  if (!mapping.fresh ||
      std::ranges::none_of(projector.NotesBefore(mapping.name, Position{UINT32_MAX}), keyless)) {
    return absl::OkStatus();
  }
  absl::StatusOr<std::optional<MappingRecord>> saved = records.ReadMapping(mapping.name);
  if (!saved.ok() || !*saved) return saved.status();
  MappingRecord& record = **saved;
  if (record.state != MappingRecord::State::kLive) return absl::OkStatus();
  if (!record.sweep) record.sweep = Position{record.generation};
  spdlog::warn("backfill_needed mapping={} reason=\"{}\"", mapping.name,
               "an earlier release has set a row aside without its key");
  return records.Begin(mapping.name, record);
}

}  // namespace

Daemon::Daemon(DaemonOptions options, client::Client client, SqlCopier& copier,
               const std::stop_token& stop)
    : options_(std::move(options)),
      name_(WhoAmI()),
      stop_(stop),
      copier_(copier),
      postgres_{.url = options_.config.postgres.url,
                .password_file = options_.config.postgres.password_file,
                .stop_token = stop,
                .leaves_read_only_server = true},
      waiting_(counters_, NamesOf(options_.config.mappings), options_.history_holds),
      client_(std::move(client)),
      records_(*client_, options_.config.postgres.slot),
      rereader_(postgres_, std::bind_front(&WaitRoom::LookedAhead, &waiting_)),
      births_(*client_, options_.config.postgres.slot, counters_.notices),
      projector_(*client_, records_, rereader_, counters_, &births_),
      rounds_(postgres_, options_.config.postgres.slot, *client_, waiting_, asked_, projector_,
              counters_),
      admission_(records_, options_.config, options_.file, stop, options_.rollback_after_s),
      file_(options_.file, options_.text, options_.config, counters_.notices,
            std::bind_front(&Daemon::WhyUnchosen, this)) {}

// The client's thread calls the projector, so the client has to end before the projector.
Daemon::~Daemon() {
  housekeeping_.Stop();
  fitness_.Stop();
  rounds_.Stop();
  consolidator_.reset();
  holder_.reset();
  admission_.Leave();
  projector_.Close();
  rereader_.Stop();
  births_.Stop();
  client_.reset();
}

absl::Status Daemon::Run() {
  const absl::StatusOr<std::unique_ptr<monitoring::HttpServer>> page =
      ServeStatusPage({options_.config.http.listen, counters_, waiting_, owed_, copier_, fitness_});
  if (!page.ok()) return page.status();
  housekeeping_.Start([this](const std::stop_token& stop) { KeepHouse(stop); });
  rounds_.Use(options_.config.mappings);
  std::chrono::milliseconds pause = kDaemonPauses.first;
  while (!stop_.stop_requested()) {
    const auto begun = std::chrono::steady_clock::now();
    absl::Status status = WaitForLease();
    if (status.ok() && !stop_.stop_requested()) status = Follow();
    counters_.streaming = false;
    SetActive(!stop_.stop_requested() && holder_ != nullptr && holder_->held());
    if (stop_.stop_requested()) break;
    if (status.ok()) pause = kDaemonPauses.first;
    if (!status.ok()) status = OnBroken(status);
    if (!status.ok()) return status;
    if (std::chrono::steady_clock::now() - begun > kDaemonPauses.limit) pause = kDaemonPauses.first;
    SleepFor(pause, stop_);
    pause = kDaemonPauses.After(pause);
  }
  return absl::OkStatus();
}

void Daemon::SetActive(bool active) {
  if (active && !counters_.active) counters_.heard_us = NowUs();
  counters_.active = active;
}

void Daemon::KeepHouse(const std::stop_token& stop) {
  const std::string pair = records_.pair();
  for (; !stop.stop_requested(); SleepFor(ConfigWatch::kPollEvery, stop)) {
    file_.Poll();
    // The stream tells it if Fastpath does not answer.
    if (!counters_.active || stop_.stop_requested()) continue;
    WriteBulletin(*client_, pair, name_, counters_, copier_.News(), owed_.News(NowUs()))
        .IgnoreError();
  }
}

bool Daemon::TakeChangedFile() {
  std::optional<PairConfig> config = file_.Take();
  if (!config) return false;
  claimed_ = false;
  options_.config = *std::move(config);
  spdlog::info("file_taken file={} mappings={}", options_.file, options_.config.mappings.size());
  waiting_.SetMappings(NamesOf(options_.config.mappings));
  rounds_.Use(options_.config.mappings);
  copier_.Use(options_.config.sql);
  fitness_.Use(options_.config);
  if (consolidator_ != nullptr) StartConsolidator();
  return true;
}

void Daemon::StartConsolidator() {
  consolidator_.reset();
  consolidator_ = std::make_unique<Consolidator>(
      options_.config, *client_, owed_, [this] { return claimed_ && holder_->held(); },
      &counters_.notices);
}

// Ok: try again.
absl::Status Daemon::OnBroken(const absl::Status& status) {
  if (absl::IsAborted(status)) {
    spdlog::warn("stands_by reason=\"{}\"", Words(status));
    return absl::OkStatus();
  }
  const bool may_pass = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
  if (!followed_ && !awaited_ && !may_pass) return status;
  spdlog::error("stream_broken reason=\"{}\"", Words(status));
  counters_.notices.Fail("", Words(status));
  if (SqlState(status) != kUndefinedObject) return absl::OkStatus();
  // The slot is older than the publication, and will never find it. The next start makes a new
  // slot.
  absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
  if (!postgres.ok()) return absl::OkStatus();
  const absl::StatusOr<bool> dropped = DropSlot(*postgres, options_.config.postgres.slot);
  if (!dropped.ok()) spdlog::error("slot_not_dropped reason=\"{}\"", Words(dropped.status()));
  return absl::OkStatus();
}

absl::StatusOr<std::string> Daemon::WhyUnchosen(const PairConfig& config) {
  const absl::StatusOr<Choices> open = OpenChoices(*client_, postgres_, config);
  if (!open.ok()) return open.status();
  if (!open->empty()) return open->front().Summary();
  if (absl::Status ready = CheckReadyForRowIds(*client_, postgres_, config); !ready.ok())
    return ready;
  return std::string();
}

// Another daemon may have changed the pair since a standby has started.
absl::StatusOr<Admission::Verdict> Daemon::AskAdmission(bool claim) {
  if (claim || !chosen_) {
    const absl::StatusOr<Choices> open = OpenChoices(*client_, postgres_, options_.config);
    if (!open.ok()) return open.status();
    const absl::Status ready = open->empty()
                                   ? CheckReadyForRowIds(*client_, postgres_, options_.config)
                                   : RefusalOf(*open);
    chosen_ = ready.ok();
    if (!chosen_ && (!followed_ || (open->empty() && !absl::IsFailedPrecondition(ready))))
      return ready;
    if (!chosen_) {
      return Admission::Verdict{
          false, "does not take over: " + (open->empty() ? Words(ready) : open->front().Summary())};
    }
  }
  return claim ? admission_.Claim() : admission_.Look();
}

absl::Status Daemon::Obey(const absl::StatusOr<Admission::Verdict>& verdict) {
  if (!verdict.ok()) return verdict.status();
  holder_->Seek(verdict->admitted);
  counters_.outdated = !verdict->admitted && !verdict->stands_by;
  if (verdict->stands_by) fitness_.NoteStandby();
  counters_.notices.Warn(
      "definition", verdict->warning.empty() ? Names() : Names{"this daemon " + verdict->warning});
  return absl::OkStatus();
}

absl::Status Daemon::WaitForTables() {
  const absl::Cleanup end = [this] {
    if (awaited_) WriteAwaiting(*client_, records_.pair(), "").IgnoreError();
  };
  do {
    TakeChangedFile();
    const absl::StatusOr<std::optional<PairRecord>> saved = records_.ReadPair();
    if (!saved.ok() || *saved) return saved.status();
    // The later steps tell of PostgreSQL's errors.
    const Names missing = AwaitedTables(postgres_, options_.config.mappings).value_or(Names());
    if (missing.empty()) break;
    awaited_ = true;
    const std::string why = absl::StrCat("waits for a migration: there is no table ",
                                         Printable(absl::StrJoin(missing, ", ")));
    fitness_.NoteAwaited(why);
    WriteAwaiting(*client_, records_.pair(), absl::StrCat(name_, " ", why)).IgnoreError();
  } while (SleepFor(kLookForTablesEvery, stop_));
  return absl::OkStatus();
}

// It asks only Fastpath, since PostgreSQL may be off for good.
void Daemon::NoteWhetherFinished() {
  const PairConfig& config = options_.config;
  const absl::StatusOr<Modes> modes = ReadModes(*client_, config);
  if (!modes.ok()) return;
  counters_.finished =
      !config.mappings.empty() && std::ranges::all_of(config.mappings, [&](const Mapping& mapping) {
        return modes->HasLeft(mapping.name);
      });
}

absl::Status Daemon::WaitForLease() {
  NoteWhetherFinished();
  if (holder_ == nullptr) {
    if (absl::Status status = records_.Open(); !status.ok()) return status;
    if (absl::Status status = WaitForTables(); !status.ok()) return status;
    holder_ = std::make_unique<Holder>(*client_, records_.LeaseName(), name_);
    StartConsolidator();
  }
  std::chrono::steady_clock::time_point said{};
  std::chrono::steady_clock::time_point look_due{};
  bool failing = false;  // The last verdict holds meanwhile, since Follow asks again.
  for (; !stop_.stop_requested() && !holder_->held(); holder_->WaitUntilHeld(kSlice, stop_)) {
    SetActive(false);
    claimed_ = false;
    if (TakeChangedFile() || std::chrono::steady_clock::now() >= look_due) {
      absl::Status status = Obey(AskAdmission(/*claim=*/false));
      if (absl::IsFailedPrecondition(status)) return status;
      if (!status.ok() && !failing) spdlog::warn("waits_for_fastpath reason=\"{}\"", Words(status));
      failing = !status.ok();
      look_due = std::chrono::steady_clock::now() + kCompareWithPairEvery;
    }
    const auto now = std::chrono::steady_clock::now();
    const std::string other = holder_->other();
    if (!other.empty() && other != name_) fitness_.NoteStandby();
    if (other.empty() || now - said < kSayEvery) continue;
    said = now;
    spdlog::info("stands_by pair={} active=\"{}\"", records_.pair(), other);
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> Daemon::CheckServer(Postgres& postgres) {
  const absl::StatusOr<std::optional<PairRecord>> saved = records_.ReadPair();
  if (!saved.ok()) return saved.status();
  const bool known = saved->has_value();
  absl::Status status = CheckSlotIsOurs(postgres, options_.config.postgres.slot, known);
  if (!status.ok()) return status;
  const absl::StatusOr<Hazards> hazards = WatchServer(postgres, counters_);
  if (!hazards.ok()) return hazards.status();
  if (known || hazards->empty()) return !known;
  return absl::FailedPreconditionError(
      absl::StrCat("PostgreSQL at ", postgres.where(), ": ", hazards->front().Text()));
}

absl::StatusOr<Start> Daemon::Prepare(Mappings& mappings) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(postgres_);
  if (!postgres.ok()) return postgres.status();
  server_started_ = postgres->server_started();
  counters_.server = MarkOfServer(server_started_);
  const absl::StatusOr<bool> new_pair = CheckServer(*postgres);
  if (!new_pair.ok()) return new_pair.status();
  absl::Status status = mappings.Publish(*new_pair);
  if (status.ok() && HasDrafts(options_.config.mappings)) status = PrepareForDrafts(*postgres);
  if (!status.ok()) return status;
  const absl::StatusOr<std::optional<PairRecord>> record = records_.TakePair(holder_->token());
  if (!record.ok()) return record.status();
  const absl::StatusOr<PairCluster> cluster = ReadPairCluster(records_);
  if (!cluster.ok()) return cluster.status();
  absl::StatusOr<Start> start = PrepareSlot(postgres_, *postgres, options_.config.postgres, *record,
                                            {patience_.limit(), set_back_});
  patience_.Note(start.status());
  if (!start.ok()) return start;
  if (cluster->changed) BeginInNewCluster(*start);
  const PairRecord& now = start->record;
  counters_.generation = now.generation;
  const bool failed_over = *record && (*record)->timeline != now.timeline;
  if (!*record) {
    spdlog::info("pair_begins generation={}", now.generation);
  } else if (!start->new_start.empty()) {
    spdlog::warn("all_rows_are_copied_again generation={} reason=\"{}\"", now.generation,
                 start->new_start);
  } else if (failed_over) {
    spdlog::info("slot_survived_failover timeline={}", now.timeline);
  }
  const bool rewrites = !start->new_start.empty() || failed_over;
  if (rewrites) status = records_.SavePair(now, holder_->token());
  if (status.ok() && (rewrites || !cluster->named))
    status = SavePairCluster(records_, cluster->id, holder_->token());
  if (!status.ok()) return status;
  set_back_ = false;
  status = mappings.Begin(now, *new_pair);
  if (!status.ok()) return status;
  return start;
}

absl::Status Daemon::Follow() {
  SetActive(true);
  TakeChangedFile();
  rounds_.BeginPolls();
  if (absl::Status status = Obey(AskAdmission(/*claim=*/true)); !status.ok()) return status;
  claimed_ = !counters_.outdated;
  if (!claimed_) return absl::OkStatus();
  const PairConfig& config = options_.config;
  const absl::StatusOr<Modes> modes = ReadModes(*client_, config);
  if (!modes.ok()) return modes.status();
  Mappings mappings(config, *modes, postgres_, *client_, records_, waiting_, counters_);
  const absl::StatusOr<Start> start = Prepare(mappings);
  if (!start.ok()) return start.status();
  const GuardKeeper guards(postgres_, config, counters_.notices);
  if (absl::Status status = RewriteOldNotes(records_, config.mappings); !status.ok()) return status;
  projector_.DropAll();  // This stream and its copies repeat the open changes of the last one.
  if (absl::Status status = projector_.Open(); !status.ok()) return status;
  for (const std::string& name : mappings.left()) {
    if (absl::Status status = DropAllNotes(projector_, name, stop_); !status.ok()) return status;
  }
  for (const Mapping& mapping : config.mappings) {
    if (absl::Status status = RenewKeylessNotes(mapping, projector_, records_); !status.ok())
      return status;
    births_.CheckRight(mapping);
  }
  followed_ = true;
  fitness_.NoteStream();
  counters_.heard_us = NowUs();
  const uint32_t generation = start->record.generation;
  const Monitor monitor(postgres_, config.postgres.slot, server_started_, file_, mappings, waiting_,
                        counters_);
  const ModeKeeper keeper(
      {postgres_, config, *modes, holder_->token(), [&] { return mappings.EnforcesModes(); }},
      *client_, records_, counters_);
  const AnyStop end_of_stream({stop_, holder_->lost(), file_.changed(), keeper.changed(),
                               mappings.absent_is_back(), monitor.moved()});
  const WaitFlush flush(postgres_, waiting_, counters_);
  const WaitWatch watch(postgres_, waiting_);
  const BackfillOptions copying{postgres_,
                                generation,
                                options_.backfill_rows_per_second,
                                options_.parallel_copies,
                                config.postgres.publication,
                                &waiting_};
  const Backfill backfill(copying, *client_, mappings, projector_, records_, counters_);
  const bool barriers = std::ranges::any_of(config.mappings, &Mapping::HasBarriers);
  std::optional<Fills> fills;
  if (barriers) fills.emplace(copying, mappings, projector_, records_, counters_, asked_);
  const auto open = std::make_shared<StreamKeys>(std::bind_front(&WaitRoom::Recheck, &waiting_));
  JoinReader joins(postgres_, projector_, counters_, open,
                   std::bind_front(&WaitRoom::LookedAhead, &waiting_));
  const BackgroundVerifier verifier(postgres_, config, *modes, *client_, records_, counters_);
  Refills refills(postgres_, *client_, records_.pair(), mappings, projector_, generation);
  std::optional<MissingRows> missing;
  if (HasDrafts(config.mappings))
    rounds_.UseMissingRows(&missing.emplace(postgres_, *client_, mappings, projector_, refills));
  const absl::Cleanup unuse = [this] { rounds_.UseMissingRows(nullptr); };
  const Leftovers leftovers(mappings, records_);
  const HeldWatch held(postgres_, config.mappings, owed_, counters_);
  Follower follower({postgres_, config.postgres.slot, config.postgres.publication, *start,
                     holder_->token(), end_of_stream.token(), &waiting_, barriers, open, &births_},
                    mappings, projector_, joins, records_, counters_);
  absl::Status status = follower.Run();
  if (!status.ok()) NoteBrokenStream(counters_, NowUs());
  set_back_ = follower.set_back();
  mappings.Close();
  return status;
}

}  // namespace fastpath::hybrid
