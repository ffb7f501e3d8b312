// Decides when a change runs. It waits for earlier changes of its item, and then for room in its
// mapping's window. Other mappings' writes queue behind that window in the nodes, so it is narrow
// while they have changes.
#include <algorithm>
#include <optional>
#include <utility>

#include "client/hybrid/projector/projector.h"
#include "client/hybrid/projector/work.h"
#include "client/hybrid/rows/memory.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kWeightBytes = 16u << 10;
constexpr size_t kWideWindow = 2048;
constexpr size_t kNarrowWindow = 128;
constexpr size_t kShortQueue = 64;
constexpr size_t kLeastWindow = 32;
constexpr size_t kAllWindows = 3072;  // Below the client's limit of operations in flight.
// Large rows of all mappings share this much. Each mapping may still have a little.
constexpr size_t kAllExcess = MemoryClaim::kAllLimitBytes / kWeightBytes;
constexpr size_t kFreeExcess = MemoryClaim::kFreeBytes / kWeightBytes;
constexpr std::chrono::seconds kHurryFor{1};
constexpr std::chrono::seconds kBusyFor{5};
constexpr std::chrono::milliseconds kUnansweredAfter{200};
constexpr std::chrono::seconds kRefusedFor{15};  // The client itself repeats a write for 10 s.

size_t WeightOf(const Change& change) {
  const size_t drafts = change.row.drafts ? MemoryOfItem(change.row.drafts->values) : 0;
  return 1 + (MemoryOfItem(change.row.values) + drafts) / kWeightBytes;
}

bool LiesInTheTable(const client::Failure& failure) {
  switch (failure.code) {
    case api::TABLE_NOT_FOUND:
    case api::TABLE_BUSY:
    case api::BACKLOG_FULL:
    case api::ACCESS_DENIED:
    case api::CONFLICT:
    case api::TRANSACTION_CANCELLED:
      return true;
    case api::OVERLOADED:  // The backlog of an async index, unless it is the key's budget.
      return !failure.throttled;
    default:
      return false;
  }
}

}  // namespace

// Waiting work and its share own each other.
Projector::~Projector() {
  for (const auto& [mapping, share] : shares_) share->ready.clear();
}

const Projector::SharePtr& Projector::ShareLocked(const std::string& mapping) {
  SharePtr& share = shares_[mapping];
  if (share == nullptr) (share = std::make_shared<Share>())->mapping = mapping;
  return share;
}

// ---------------------------------------------------------------------- waiting

bool Projector::WaitForRoom(const std::string& mapping, std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  const size_t room =
      Clock::now() < ShareLocked(mapping)->short_queue_until ? kShortQueue : kWideWindow;
  const auto is_below = [&](size_t weight) {
    const Share& share = *ShareLocked(mapping);
    return share.weight < weight && (share.excess < kFreeExcess || excess_ < kAllExcess);
  };
  // Once full, waits for more room than one row needs, so that the next rows leave together.
  return is_below(room) || changed_.wait_for(lock, limit, [&] { return is_below(room / 4 * 3); });
}

void Projector::KeepQueueShort(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  ShareLocked(mapping)->short_queue_until = Clock::now() + kBusyFor;
}

uint64_t Projector::ended() {
  std::lock_guard lock(mutex_);
  return ended_;
}

uint64_t Projector::Mark() {
  std::lock_guard lock(mutex_);
  return next_;
}

bool Projector::WaitForAll(const std::string& mapping, uint64_t mark,
                           std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, limit, [&] {
    const auto& open = ShareLocked(mapping)->open;
    return open.empty() || *open.begin() >= mark;
  });
}

// --------------------------------------------------------------------- dropping

void Projector::Drop(const std::string& mapping) {
  std::deque<WorkPtr> ready;
  {
    std::lock_guard lock(mutex_);
    dropped_.insert(mapping);
    const auto share = shares_.extract(mapping);
    if (share.empty()) return;
    share.mapped()->drop.request_stop();
    ready.swap(share.mapped()->ready);
  }
  changed_.notify_all();
  for (const WorkPtr& work : ready) Run(work);
}

void Projector::DropAll() {
  std::unique_lock lock(mutex_);
  const auto shares = shares_;
  // All at once, so that no part of an atomic transaction is written alone.
  for (const auto& [mapping, share] : shares) share->drop.request_stop();
  lock.unlock();
  for (const auto& [mapping, share] : shares) Drop(mapping);
  lock.lock();
  dropped_.clear();
}

bool Projector::HasDropped(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  return dropped_.contains(mapping);
}

void Projector::BeginCopy(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  dropped_.erase(mapping);
}

void Projector::RefuseSnapshotsBefore(const std::string& mapping, const Position& position) {
  std::lock_guard lock(mutex_);
  std::string& oldest = ShareLocked(mapping)->oldest_snapshot;
  oldest = std::max(oldest, position.Encode());
}

bool Projector::RefusesSnapshot(const std::string& mapping, const Position& position) {
  std::lock_guard lock(mutex_);
  return position.Encode() < ShareLocked(mapping)->oldest_snapshot;
}

// ------------------------------------------------------- the state of a mapping

bool Projector::HasBusyNeighbour(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  return HasBusyNeighbourLocked(mapping);
}

bool Projector::HasBusyNeighbourLocked(const std::string& mapping) const {
  return Clock::now() < (mapping == busy_ ? other_busy_until_ : busy_until_);
}

void Projector::Hurry(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  ShareLocked(mapping)->hurry_until = Clock::now() + kHurryFor;
}

bool Projector::AwaitsFastpath(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  const auto awaits = [now = Clock::now()](const SharePtr& share) {
    return share->writing > 0 && now - share->answered > kUnansweredAfter &&
           now - share->refused > kRefusedFor;
  };
  if (!mapping.empty()) return awaits(ShareLocked(mapping));
  return std::ranges::any_of(shares_, [&](const auto& each) { return awaits(each.second); });
}

void Projector::BeginWrite(const Work& work, size_t index) {
  std::lock_guard lock(mutex_);
  if (Share& share = *work.shares[index]; share.writing++ == 0) share.answered = Clock::now();
}

void Projector::EndWrite(const Work& work, size_t index) {
  std::lock_guard lock(mutex_);
  --work.shares[index]->writing;
  work.shares[index]->answered = Clock::now();
}

void Projector::NoteFailure(const Work& work, size_t index, const client::Failure& failure) {
  if (!LiesInTheTable(failure)) return;
  counters_.notices.Fail(work.shares[index]->mapping, failure.message);
  std::lock_guard lock(mutex_);
  work.shares[index]->refused = Clock::now();
}

// ------------------------------------------------------------ beginning and end

void Projector::AddWeightLocked(const Work& work) {
  work.shares[0]->weight += work.weight;
  work.shares[0]->excess += work.excess();
  excess_ += work.excess();
}

void Projector::RemoveWeightLocked(const Work& work) {
  work.shares[0]->weight -= work.weight;
  work.shares[0]->excess -= work.excess();
  excess_ -= work.excess();
}

void Projector::AddLocked(const WorkPtr& work) {
  work->unit = next_++;
  work->left = work->rows = work->shares.size();
  work->unanswered = work->changes.size();
  for (const SharePtr& share : work->shares) share->open.insert(work->unit);
  AddWeightLocked(*work);
  counters_.in_flight += work->rows;
}

Projector::WorkPtr Projector::AddAlone(const std::string& mapping, Done done) {
  const auto work = std::make_shared<Work>();
  work->done.push_back(std::move(done));
  work->weight = 1;
  std::lock_guard lock(mutex_);
  work->shares.push_back(ShareLocked(mapping));
  AddLocked(work);
  return work;
}

void Projector::Submit(std::vector<Change> changes, Done done) {
  const auto work = std::make_shared<Work>();
  std::vector<std::string> lanes;
  for (const Change& change : changes) {
    lanes.push_back(LaneOf(change.row));
    work->weight += WeightOf(change);
  }
  Works begun;
  {
    std::unique_lock lock(mutex_);
    if (const Change& first = changes[0]; first.in_turn) {
      if (first.row.source != busy_) other_busy_until_ = busy_until_;
      busy_ = first.row.source;
      busy_until_ = Clock::now() + kBusyFor;
    } else if (first.row.position < ShareLocked(first.row.source)->oldest_snapshot) {
      lock.unlock();
      return done(End::kTooOld);
    }
    if (lanes.size() == 1 && JoinLocked(lanes[0], changes[0], done)) return;
    for (const Change& change : changes) work->shares.push_back(ShareLocked(change.row.source));
    work->changes = std::move(changes);
    work->done.push_back(std::move(done));
    AddLocked(work);
    if (lanes_.Add(work->unit, std::move(lanes))) {
      work->shares[0]->ready.push_back(work);
      FillWindowLocked(*work->shares[0], begun);
    } else {
      waiting_.emplace(work->unit, work);
    }
  }
  for (const WorkPtr& each : begun) Run(each);
}

bool Projector::JoinLocked(const std::string& lane, Change& change, Done& done) {
  const std::optional<Lanes::Unit> last = lanes_.Last(lane);
  const auto found = last ? waiting_.find(*last) : waiting_.end();
  if (found == waiting_.end() || found->second->changes.size() != 1) return false;
  Work& work = *found->second;
  Change& older = work.changes[0];
  const bool next = older.in_turn && change.in_turn && older.row.position < change.row.position;
  if (!next || work.dropped(0) || !Join(older, change)) return false;
  older = std::move(change);
  work.done.push_back(std::move(done));
  ++work.rows;
  ++counters_.in_flight;
  RemoveWeightLocked(work);
  work.weight = WeightOf(older);
  AddWeightLocked(work);
  return true;
}

void Projector::FillWindowLocked(Share& share, Works& begun) {
  if (share.ready.empty()) return;
  const bool narrow = HasBusyNeighbourLocked(share.mapping) && Clock::now() > share.hurry_until;
  const size_t window = narrow ? kNarrowWindow : kWideWindow;
  while (!share.ready.empty() && (share.running < kLeastWindow || share.drop.stop_requested() ||
                                  (share.running < window && running_ < kAllWindows))) {
    Work& work = *begun.emplace_back(std::move(share.ready.front()));
    share.ready.pop_front();
    work.running = work.weight;
    share.running += work.running;
    running_ += work.running;
  }
}

void Projector::Release(const WorkPtr& work) {
  Works begun;
  {
    std::lock_guard lock(mutex_);
    if (--work->unanswered > 0) return;
    work->shares[0]->running -= work->running;
    running_ -= work->running;
    for (const Lanes::Unit unit : lanes_.End(work->unit)) {
      const WorkPtr next = std::move(waiting_.extract(unit).mapped());
      next->shares[0]->ready.push_back(next);
      FillWindowLocked(*next->shares[0], begun);
    }
    FillWindowLocked(*work->shares[0], begun);
  }
  for (const WorkPtr& each : begun) Run(each);
}

void Projector::EndOne(const WorkPtr& work) {
  {
    std::lock_guard lock(mutex_);
    if (retries_.closed() || --work->left > 0) return;
  }
  for (Done& done : work->done) done(work->end);  // Before WaitForAll returns.
  {
    std::lock_guard lock(mutex_);
    for (const SharePtr& share : work->shares) share->open.erase(work->unit);
    RemoveWeightLocked(*work);
    ++ended_;
    counters_.in_flight -= work->rows;
  }
  if (!work->changes.empty() && !work->dropped(0)) counters_.rows += work->rows;
  changed_.notify_all();
}

}  // namespace fastpath::hybrid
