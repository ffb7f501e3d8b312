#include "client/hybrid/projector/join_reader.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/gathering.h"
#include "client/hybrid/projector/join_work.h"
#include "client/hybrid/projector/reread.h"
#include "client/hybrid/workers/stop.h"
#include "partition/protocol/backoff.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kQueryThreads = 5;
// Searches and urgent keys wait for the present turn, so it reads fewer keys beside readers.
constexpr size_t kKeysBesideReaders = 64;
constexpr std::chrono::seconds kReadersStay{1};
// The stream brings a commit a moment before queries see it; long before, if PostgreSQL waits for a
// synchronous standby.
constexpr Backoff<std::chrono::milliseconds> kUnseenPauses{std::chrono::milliseconds(1),
                                                           std::chrono::milliseconds(50)};
// Without an index PostgreSQL may need long to find the rows that a change belongs to.
constexpr std::chrono::minutes kQueryLimit{10};
constexpr std::chrono::milliseconds kQuickBatch{100};
constexpr std::chrono::seconds kLogQueryErrorsEvery{10};

PostgresOptions Options(PostgresOptions options, const std::stop_token& stop) {
  options.stop_token = stop;
  options.statement_limit = kQueryLimit;
  return options;
}

// Whether the table's links have the very texts of the root's key, so that its items need no
// search.
bool NamesItsRoot(const JoinPlan& plan, size_t index) {
  constexpr uint32_t kTypesWithOneText[] = {20, 21, 23, 2950};  // The integers, and uuid.
  const auto type_of = [](const JoinPlan::Table& table, const std::string& name) -> uint32_t {
    const auto column = std::ranges::find(table.relation.columns, name, &Column::name);
    return column == table.relation.columns.end() ? 0 : column->type;
  };
  const JoinPlan::Table& table = plan.tables[index];
  return table.parent == 0 &&
         std::ranges::equal(table.links, plan.key, [&](const auto& link, const std::string& key) {
           const uint32_t type = type_of(table, link.column);
           return link.parents == key && type == type_of(plan.tables[0], key) &&
                  std::ranges::count(kTypesWithOneText, type) > 0;
         });
}

}  // namespace

JoinReader::JoinReader(const PostgresOptions& postgres, Projector& projector, Counters& counters,
                       std::shared_ptr<StreamKeys> open, LookedAhead looked_ahead)
    : options_(Options(postgres, stop_.get_token())),
      projector_(projector),
      counters_(counters),
      open_(std::move(open)),
      looked_ahead_(std::move(looked_ahead)),
      turns_({kQueryThreads, /*jobs=*/1}, stop_, std::bind_front(&JoinReader::Serve, this)) {}

JoinReader::~JoinReader() = default;

// ------------------------------------------------------------------ what is added

JoinReader::Work& JoinReader::WorkLocked(const std::string& mapping) {
  std::unique_ptr<Work>& work = work_[mapping];
  if (work == nullptr) work = std::make_unique<Work>();
  return *work;
}

void JoinReader::WakeLocked(const std::string& mapping, Work& work) {
  if (!work.added.empty()) work.urgent_before = work.added.back().position.commit + 1;
  if (work.has_job) turns_.Hurry(mapping, [](std::monostate) { return true; });
}

void JoinReader::Add(Change change) {
  const Binding& binding = *change.binding;
  const std::string& mapping = binding.name();
  const Lsn commit = change.position.commit;
  const auto ending = std::make_shared<Ending>();
  ending->Add(std::move(change.done));
  Work::Added added{change.binding, change.position, change.transaction, {}};
  bool searches = false;
  for (Seek& seek : change.seeks) {
    // A search would make fresh reads wait for another turn.
    if (binding.mapping.mapping().fresh && NamesItsRoot(*binding.plan, seek.table)) seek.table = 0;
    searches |= seek.table != 0;
    const auto hashes = seek.table == 0 ? HashesOfRoot(binding, seek.texts) : std::nullopt;
    Cause cause{ending->Sent(), open_->Open(mapping, commit, hashes), commit};
    added.seeks.push_back({std::move(seek), hashes, std::move(cause)});
  }
  ending->End();
  std::unique_lock lock(mutex_);
  Work& work = WorkLocked(mapping);
  if (commit < work.dropped) {
    lock.unlock();
    std::vector<Cause> causes;
    for (Sought& sought : added.seeks) causes.push_back(std::move(sought.cause));
    return End(*open_, mapping, std::move(causes));
  }
  work.added.push_back(std::move(added));
  if (!std::exchange(work.has_job, true)) turns_.Add(mapping, {});
  if (commit < work.wishes.all_before ||
      (searches && Clock::now() < work.wishes.asked + kReadersStay)) {
    WakeLocked(mapping, work);
  }
}

void JoinReader::Hurry(const std::string& mapping, Lsn before) {
  std::lock_guard lock(mutex_);
  Work& work = WorkLocked(mapping);
  work.wishes.all_before = before;
  WakeLocked(mapping, work);
}

void JoinReader::Ask(const std::string& mapping, std::span<const uint64_t> hashes) {
  const auto now = Clock::now();
  std::lock_guard lock(mutex_);
  Work& work = WorkLocked(mapping);
  const bool first = now >= std::exchange(work.wishes.asked, now) + kReadersStay;
  if (!work.has_job || (hashes.empty() && !first)) return;
  work.wishes.hashes.insert(hashes.begin(), hashes.end());
  if (!hashes.empty()) work.wishes.awaited = now;
  WakeLocked(mapping, work);
}

void JoinReader::Drop(const std::string& mapping, Lsn before) {
  std::vector<Cause> causes;
  std::unique_lock lock(mutex_);
  Work& work = WorkLocked(mapping);
  work.dropped = std::max(work.dropped, before);
  for (; !work.added.empty() && work.added[0].position.commit < before; work.added.pop_front()) {
    for (Sought& sought : work.added[0].seeks) causes.push_back(std::move(sought.cause));
  }
  lock.unlock();
  End(*open_, mapping, std::move(causes));
}

void JoinReader::End(StreamKeys& open, const std::string& mapping, std::vector<Cause> causes) {
  for (const Cause& cause : causes) open.Close(mapping, cause.mark);
  for (Cause& cause : causes) cause.done(Projector::End::kDone);
}

// ------------------------------------------------------------------------- turns

void JoinReader::Session::Rest() {
  rows.give_way.reset();
  keys.give_way.reset();
}

void JoinReader::Serve(Session& session, Jobs::Turn& turn) {
  std::unique_lock lock(mutex_);
  const Batch batch{session, turn, WorkLocked(turn.mapping)};
  turns_.Hurry(turn.mapping, nullptr);
  lock.unlock();
  RemoveDropped(batch);
  const absl::Status status = Advance(batch);
  turn.failed = !status.ok();
  if (turn.failed && !stop_.stop_requested()) OnFailure(batch, status);
  CountQueue(batch.work);
  PlanNextTurn(batch);
}

void JoinReader::RemoveDropped(const Batch& batch) {
  Work& work = batch.work;
  std::unique_lock lock(mutex_);
  if (std::exchange(work.removed, work.dropped) == work.dropped) return;
  lock.unlock();
  const auto dropped = [&](const Cause& cause) { return cause.latest < work.removed; };
  std::vector<Cause> causes = work.keys.RemoveCauses(dropped);
  for (; !work.searches.empty() && dropped(work.searches[0].cause); work.searches.pop_front())
    causes.push_back(std::move(work.searches[0].cause));
  End(*open_, batch.turn.mapping, std::move(causes));
}

absl::Status JoinReader::Advance(const Batch& batch) {
  absl::Status status = TakeVisible(batch);
  if (!status.ok() || batch.work.drained()) return status;
  status = Connect(batch.session.rows, batch.turn);
  if (status.ok() && !batch.work.searches.empty()) status = Search(batch);
  return status.ok() ? ReadWanted(batch) : status;
}

// A change with another plan waits until the work for the present plan has ended.
absl::Status JoinReader::TakeVisible(const Batch& batch) {
  Work& work = batch.work;
  const auto pause = std::exchange(work.unseen_pause, {});
  std::unique_lock lock(mutex_);
  if (work.added.empty()) return absl::OkStatus();
  const auto plan = (work.drained() ? work.added[0].binding : work.binding)->plan;
  if (work.added[0].binding->plan != plan) {
    work.gather_until = {};
    return absl::OkStatus();
  }
  lock.unlock();
  if (absl::Status status = Connect(batch.session.rows, batch.turn); !status.ok()) return status;
  const absl::StatusOr<Rows> snapshot = batch.session.rows.postgres->Query(
      "SELECT pg_catalog.pg_current_snapshot()", "see what has been committed");
  if (!snapshot.ok()) return snapshot.status();
  std::vector<Work::Added> seen;
  lock.lock();
  for (; !work.added.empty() && work.added[0].binding->plan == plan; work.added.pop_front()) {
    if (seen.empty() || seen.back().transaction != work.added[0].transaction) {
      if (!Sees(snapshot->text(0, 0), work.added[0].transaction)) break;
      ++work.transactions;
    }
    seen.push_back(std::move(work.added[0]));
  }
  lock.unlock();
  if (seen.empty()) work.unseen_pause = kUnseenPauses.After(pause);
  batch.session.prepared.NoteChanges(seen.size());
  for (Work::Added& change : seen) {
    work.binding = std::move(change.binding);
    work.position = change.position;
    for (Sought& each : change.seeks)
      each.seek.table == 0 ? work.Queue(std::move(each)) : work.searches.push_back(std::move(each));
  }
  return absl::OkStatus();
}

absl::Status JoinReader::ReadWanted(const Batch& batch) {
  Work& work = batch.work;
  std::unique_lock lock(mutex_);
  const Work::Wishes wishes = work.wishes;
  work.wishes.hashes.clear();
  lock.unlock();
  for (const uint64_t hash : wishes.hashes) work.keys.Ask(hash);
  const auto now = Clock::now();
  const bool due = now >= work.gather_until || work.oldest < wishes.all_before;
  const size_t limit = now < wishes.asked + kReadersStay ? kKeysBesideReaders : kKeysAtOnce;
  const bool all = due && work.keys.size() <= limit;
  // Otherwise the next urgent write would wait behind thousands.
  if (work.keys.size() > kKeysAtOnce && now < wishes.awaited + kReadersStay)
    projector_.KeepQueueShort(batch.turn.mapping);
  absl::Status status;
  if (work.keys.has_urgent() && !all)
    status = ReadKeys(batch.Another(), work.keys.Urgent(kKeysAtOnce));
  if (status.ok() && due && !work.keys.empty())
    status = ReadKeys(batch.Another(), work.keys.Oldest(limit));
  if (due) work.gather_until = {};
  if (!due || !work.drained()) return status;
  work.oldest = UINT64_MAX;
  work.gather_until = batch.begun + GatherTime(std::exchange(work.transactions, 0));
  return status;
}

void JoinReader::PlanNextTurn(const Batch& batch) {
  Work& work = batch.work;
  Jobs::Turn& turn = batch.turn;
  const Clock::time_point look_again = batch.begun + work.unseen_pause;
  if (work.drained()) turn.due = look_again;
  if (work.searches.empty() && !work.keys.has_urgent()) turn.gather_until = work.gather_until;
  std::lock_guard lock(mutex_);
  if (!work.added.empty() && work.added[0].position.commit < work.urgent_before)
    turn.gather_until = std::min(turn.gather_until, look_again);
  work.has_job = !work.added.empty() || !work.drained();
  if (work.has_job) return;
  turn.jobs.clear();
  work.wishes.hashes.clear();
}

void JoinReader::OnFailure(const Batch& batch, const absl::Status& status) {
  Session& session = batch.session;
  const Jobs::Turn& turn = batch.turn;
  session.keys.postgres.reset();  // It may be in the middle of a result.
  session.keys.give_way.reset();
  if (absl::IsAborted(status)) return;
  if (SqlState(status).empty()) {
    session.rows.postgres.reset();
    session.prepared = {};
  }
  if (!turn.slow) return;  // A short lock is not worth a word.
  counters_.notices.Fail(turn.mapping, Words(status));
  std::lock_guard lock(mutex_);
  const auto now = Clock::now();
  if (now - logged_ < kLogQueryErrorsEvery) return;
  logged_ = now;
  spdlog::warn("query_waits mapping={} reason={}", turn.mapping, InQuotes(Words(status)));
}

absl::Status JoinReader::GoOnForLong(const Batch& batch) {
  if (stop_.stop_requested()) return StoppedError();
  std::unique_lock lock(mutex_);
  const bool dropped = batch.work.removed != batch.work.dropped;
  lock.unlock();
  const bool quick = Clock::now() - batch.begun < kQuickBatch;
  const bool goes_on = !dropped && (quick || turns_.MayTakeLong(batch.turn));
  return goes_on ? absl::OkStatus() : absl::AbortedError("the query's turn has ended");
}

}  // namespace fastpath::hybrid
