#include "client/hybrid/daemon/fill_snapshots.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/source.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/fetch_rows.h"
#include "client/hybrid/workers/stop.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kWatchCopiesEvery{50};
constexpr std::chrono::minutes kFillSnapshotLife{5};  // PostgreSQL cannot vacuum past it.
constexpr size_t kFillSnapshotMappings = 100;         // Each takes locks, and the server has few.
constexpr std::chrono::milliseconds kFillStatementLimit{250};
constexpr std::chrono::seconds kFillStreamPatience{2};
constexpr std::chrono::milliseconds kFillStreamPause{5};
constexpr std::chrono::milliseconds kFillRetryLimit{2000};

// A table that a migration has locked must not hold up the others.
absl::Status LockForFills(Postgres& postgres, const OpenCopy& copy) {
  std::string sql = "SAVEPOINT fastpath_lock; SET LOCAL lock_timeout = 100";
  for (const Family& family : copy.proof->catalogue.families)
    absl::StrAppend(&sql, "; SELECT FROM ", family.table().Quoted(), " LIMIT 0");
  const std::string trying = "lock the tables of mapping " + copy.mapping().name;
  absl::Status status = postgres.Query(sql, trying).status();
  if (!status.ok()) postgres.Query("ROLLBACK TO SAVEPOINT fastpath_lock", trying).IgnoreError();
  return status;
}

}  // namespace

FillSnapshots::FillSnapshots(BackfillOptions options, Mappings& mappings, Projector& projector,
                             Records& records, Counters& counters, AskedKeys& asked)
    : options_(std::move(options)),
      mappings_(mappings),
      projector_(projector),
      records_(records),
      counters_(counters),
      asked_(asked) {
  options_.postgres.stop_token = stop_.get_token();
  watcher_.Start(std::bind_front(&FillSnapshots::Watch, this));
  opener_.Start(std::bind_front(&FillSnapshots::Renew, this));
}

FillSnapshots::~FillSnapshots() {
  watcher_.Stop();
  asked_.SetCopies({});
}

bool FillSnapshots::ServesLocked(uint64_t copy) const {
  return current_ != nullptr && current_->parts.contains(copy) &&
         !current_->spoiled.stop_requested() && !current_->give_way.gave_way();
}

absl::StatusOr<std::shared_ptr<FillSnapshot>> FillSnapshots::Await(uint64_t copy,
                                                                   const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  const auto ended = [&] { return !served_at_.contains(copy); };
  if (!ended()) {
    changed_.wait_until(lock, stop, served_at_[copy] + AskedKeys::kPatience,
                        [&] { return ended() || ServesLocked(copy); });
  }
  if (ended()) return absl::CancelledError();
  if (ServesLocked(copy)) return current_;
  return absl::UnavailableError(
      "there is no snapshot for single keys yet. It awaits PostgreSQL's open transactions");
}

void FillSnapshots::Watch(const std::stop_token& stop) {
  do {
    const Copies copies = mappings_.OpenCopies();
    const auto now = Clock::now();
    std::shared_ptr<FillSnapshot> ended;  // Its connection closes outside the lock.
    std::unique_lock lock(mutex_);
    const auto before = std::exchange(served_at_, {});
    bool useful = false;
    for (const OpenCopyPtr& copy : copies) {
      const bool served = ServesLocked(copy->number);
      const auto known = before.find(copy->number);
      served_at_[copy->number] = served || known == before.end() ? now : known->second;
      useful |= served;
    }
    if (!useful) ended.swap(current_);
    lock.unlock();
    changed_.notify_all();
    asked_.SetCopies(copies);
    for (const OpenCopyPtr& copy : copies) {
      if (asked_.LastAsked(copy->mapping().into) > now - AskedKeys::kPatience)
        projector_.KeepQueueShort(copy->mapping().name);
    }
    if (ended != nullptr) Resume(*ended, copies);
  } while (SleepFor(kWatchCopiesEvery, stop));
}

// After a failure, the copies wait for the next slot.
void FillSnapshots::Resume(const FillSnapshot& ended, Copies copies) {
  std::erase_if(copies,
                [&](const OpenCopyPtr& copy) { return !ended.parts.contains(copy->number); });
  if (copies.empty() || ended.spoiled.stop_requested()) return;
  ReadIn(ended.kept, copies).IgnoreError();
}

// The sweep would take over the deletions of an older snapshot, and its floor refuse the rows.
FillSnapshots::Copies FillSnapshots::CopiesIfDue() {
  std::multimap<Clock::time_point, OpenCopyPtr, std::greater<>> latest_first;
  for (const OpenCopyPtr& copy : mappings_.OpenCopies())
    latest_first.emplace(asked_.LastAsked(copy->mapping().into), copy);
  Copies copies;
  bool due = false;
  std::lock_guard lock(mutex_);
  for (const auto& [asked, copy] : latest_first) {
    if (copies.size() == kFillSnapshotMappings) break;
    copies.push_back(copy);
    due |= !ServesLocked(copy->number) || copy->sweep > current_->kept->position ||
           Clock::now() - current_->kept->made > kFillSnapshotLife;
  }
  return due ? copies : Copies();
}

// The pause grows while snapshots follow each other, since each costs PostgreSQL a slot.
void FillSnapshots::Renew(const std::stop_token& stop) {
  std::string failure;
  for (auto pause = kWatchCopiesEvery; SleepFor(pause, stop);) {
    const Copies copies = CopiesIfDue();
    pause = copies.empty() ? kWatchCopiesEvery : std::min(2 * pause, kFillRetryLimit);
    const absl::Status status = copies.empty() ? absl::OkStatus() : Open(copies);
    const bool news = std::exchange(failure, Words(status)) != Words(status);
    if (news && !status.ok() && !stop.stop_requested())
      spdlog::warn("fills_wait reason=\"{}\"", failure);
  }
}

absl::Status FillSnapshots::Open(const Copies& copies) {
  absl::StatusOr<SlotSnapshot> slot = OpenSlotSnapshot(options_.postgres, patience_.limit());
  patience_.Note(slot.status());
  if (!slot.ok()) return slot.status();
  const absl::StatusOr<std::string> name = ExportSnapshot(slot->postgres);
  if (!name.ok()) return name.status();
  return ReadIn(std::make_shared<KeptSnapshot>(options_, *std::move(slot), *name), copies);
}

// After an error, the snapshot may still serve some of the copies.
absl::Status FillSnapshots::ReadIn(const std::shared_ptr<const KeptSnapshot>& kept,
                                   const Copies& copies) {
  absl::StatusOr<Postgres> reader = JoinSnapshot(options_.postgres, kept->name);
  if (!reader.ok()) return reader.status();
  auto snapshot = std::make_shared<FillSnapshot>(options_.postgres, *std::move(reader), kept);
  absl::Status status;
  Copies locked;
  for (const OpenCopyPtr& copy : copies) {
    const absl::Status taken = LockForFills(snapshot->postgres, *copy);
    if (taken.ok()) locked.push_back(copy);
    status.Update(taken);
  }
  if (!locked.empty()) status.Update(AddParts(*snapshot, locked));
  if (snapshot->parts.empty()) return status;
  absl::Status ready = records_.NoteSnapshot(kept->position);
  if (ready.ok()) ready = ReadInOrder(snapshot->postgres);
  if (ready.ok()) ready = PrepareToFetch(snapshot->postgres, kFillStatementLimit);
  if (!ready.ok()) return ready;
  std::lock_guard lock(mutex_);
  if (current_ == nullptr || current_->kept->made < kept->made) current_.swap(snapshot);
  changed_.notify_all();
  return status;
}

// As in Backfill::LockTables, a look after the locks must find the tables as the snapshot has them.
absl::Status FillSnapshots::AddParts(FillSnapshot& snapshot, const Copies& locked) {
  std::vector<Mapping> mappings;
  for (const OpenCopyPtr& copy : locked) mappings.push_back(copy->mapping());
  const absl::StatusOr<Catalogue> seen = ReadCatalogueInSnapshot(
      snapshot.postgres, WishFor(snapshot.postgres, options_.publication, mappings));
  absl::Status status = seen.ok() ? mappings_.Look() : seen.status();
  if (!status.ok()) return status;
  for (const OpenCopyPtr& copy : mappings_.OpenCopies()) {
    if (std::ranges::count(locked, copy->number, &OpenCopy::number) > 0 &&
        copy->since <= snapshot.kept->position &&
        copy->proof->catalogue == PartOf(*seen, copy->mapping())) {
      status.Update(AddPart(snapshot, copy));
    }
  }
  return status;
}

absl::Status FillSnapshots::AddPart(FillSnapshot& snapshot, const OpenCopyPtr& copy) {
  const Mapping& mapping = copy->mapping();
  // A transaction that has to appear as a whole may have changed other mappings too.
  while (!options_.waiting->HasServed(mapping.atomic ? "" : mapping.name,
                                      snapshot.kept->position.commit)) {
    if (!SleepFor(kFillStreamPause, stop_.get_token())) return StoppedError();
    if (Clock::now() - snapshot.kept->made > kFillStreamPatience)
      return absl::UnavailableError("the stream has not reached the snapshot for " + mapping.name);
  }
  const absl::StatusOr<bool> indexed = HasPartitionIndex(snapshot.postgres, *copy->binding);
  if (!indexed.ok()) return indexed.status();
  FillSnapshot::Part part{copy, *indexed};
  if (copy->sweep) {
    absl::Status status = ShutOutOlderRows(records_.client(), projector_, mapping, copy->since);
    if (!status.ok()) return status;
    absl::StatusOr<SweepOfItems> sweep = PrepareSweepOfItems(
        records_, projector_, {copy->binding, snapshot.kept->position, copy->prefixes}, counters_);
    if (!sweep.ok()) return sweep.status();
    part.sweep = *std::move(sweep);
  }
  snapshot.parts.emplace(copy->number, std::move(part));
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
