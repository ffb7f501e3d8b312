#include "node/replica/item_queue.h"

#include <algorithm>
#include <optional>

namespace fastpath::node {
namespace {

constexpr Micros kQueueLook_us = 10'000;
constexpr Micros kAskHolderEvery_us = 50'000;

// By use: whether it lets an older waiter of each stage go first. A write takes nothing from those
// that wait, so it passes them.
constexpr bool kYieldsTo[3][4] = {
    {false, false, false, true},  // kWrite
    {true, false, true, false},   // kRead
    {true, true, true, true},     // kLock
};

}  // namespace

// ------------------------------------------------------------------- who may go

const partition::Lock* ItemQueue::LockOn(const std::string& item) const {
  const partition::Lock* lock = hooks_.locks().Find(item);
  return lock == nullptr || releasing_.contains(lock->id) ? nullptr : lock;
}

bool ItemQueue::HeldByOther(const std::string& item, const Request& request) const {
  const partition::Lock* lock = LockOn(item);
  return lock != nullptr ? lock->id != request.rank.id : claims_.contains(item);
}

bool ItemQueue::IsBeingRead(const std::string& item) const {
  const auto line = lines_.find(item);
  return line != lines_.end() && !line->second.ranks[kReading].empty();
}

// A repeated step only fetches its recorded answer. It must not wait for those that wait for it.
bool ItemQueue::HoldsAlready(const Request& request) const {
  return hooks_.locks().KeysOf(request.rank.id) != nullptr && !releasing_.contains(request.rank.id);
}

bool ItemQueue::MayGo(Waiter& waiter) const {
  const Request& request = waiter.request;
  if (request.items.empty() || HoldsAlready(request)) return true;
  const auto blocked = [&](const std::string& item) {
    if (HeldByOther(item, request)) return true;
    const auto line = lines_.find(item);
    for (size_t stage = 0; line != lines_.end() && stage <= kReading; ++stage) {
      const std::set<Rank>& ranks = line->second.ranks[stage];
      const bool yields = kYieldsTo[static_cast<size_t>(request.use)][stage];
      if (yields && !ranks.empty() && *ranks.begin() < request.rank) return true;
    }
    return false;
  };
  if (blocked(request.items[waiter.blocked_at])) return false;  // Spares a look at all others.
  const auto first = std::ranges::find_if(request.items, blocked);
  if (first == request.items.end()) return true;
  waiter.blocked_at = static_cast<size_t>(first - request.items.begin());
  return false;
}

// ---------------------------------------------------------------- coming and going

void ItemQueue::Enter(Request request, Go go) {
  Ready ready;
  const auto stage = static_cast<size_t>(request.use);
  Waiter waiter{.request = std::move(request), .go = std::move(go), .stage = stage};
  if (const auto same = waiters_.find(waiter.request.rank.id); same != waiters_.end()) {
    Waiter earlier = Leave(same);
    if (earlier.stage != kReading) {
      waiter.request.until = std::min(waiter.request.until, earlier.request.until);
      waiter.entered = earlier.entered;
      ready.emplace_back(std::move(earlier.go), Turn::kRepeated);
    }
  }
  const bool full = waiters_.size() >= kWaitersLimit ||
                    waiting_bytes_ + waiter.request.bytes > kWaitersLimitBytes;
  const bool takes_room = waiter.request.use == Use::kRead;
  if (MayGo(waiter) && !(full && takes_room)) {
    Grant(std::move(waiter), ready);
  } else if (const Micros now = clock_->Monotonic(); full || now >= waiter.request.until) {
    waiter.entered = 0;
    Miss(std::move(waiter), ready);
  } else {
    if (waiter.entered == 0) waiter.entered = now;
    Join(std::move(waiter));
  }
  Run(std::move(ready));
}

void ItemQueue::Join(Waiter waiter) {
  for (const std::string& item : waiter.request.items) {
    lines_[item].ranks[waiter.stage].insert(waiter.request.rank);
    Touch(item);
  }
  waiting_bytes_ += waiter.request.bytes;
  std::string id = waiter.request.rank.id;
  waiters_.emplace(std::move(id), std::move(waiter));
  LookLater();
}

ItemQueue::Waiter ItemQueue::Leave(Waiters::iterator place) {
  Waiter waiter = std::move(waiters_.extract(place).mapped());
  waiting_bytes_ -= waiter.request.bytes;
  for (const std::string& item : waiter.request.items) {
    const auto line = lines_.find(item);
    if (line == lines_.end()) continue;
    line->second.ranks[waiter.stage].erase(waiter.request.rank);
    if (std::ranges::all_of(line->second.ranks, &std::set<Rank>::empty)) lines_.erase(line);
    Touch(item);
  }
  return waiter;
}

void ItemQueue::Grant(Waiter waiter, Ready& ready) {
  Count(waiter);
  Request& request = waiter.request;
  if (request.use == Use::kRead) {
    Go read = [this, go = std::move(waiter.go)](Turn) mutable {
      const raft::Index last = hooks_.last_index();
      if (last <= applied_) return go(Turn::kCome);
      after_apply_.emplace_back(last, [go = std::move(go)]() mutable { go(Turn::kCome); });
    };
    ready.emplace_back(std::move(read), Turn::kCome);
    waiter.stage = kReading;
    request.until = clock_->Monotonic() + request.read_us;
    return Join(std::move(waiter));
  }
  for (size_t i = 0; request.use == Use::kLock && i < request.items.size(); ++i) {
    ++claims_[request.items[i]];
  }
  ready.emplace_back(std::move(waiter.go), Turn::kCome);
}

// A step that waited only for other waiters will get its locks, so it must claim them.
void ItemQueue::Miss(Waiter waiter, Ready& ready) {
  if (waiter.stage == kReading) return;
  const Request& request = waiter.request;
  const auto held = [&](const std::string& item) { return HeldByOther(item, request); };
  if (request.use != Use::kRead && std::ranges::none_of(request.items, held)) {
    return Grant(std::move(waiter), ready);
  }
  Count(waiter);
  ++metrics_->item_waits_missed;
  ready.emplace_back(std::move(waiter.go), Turn::kMissed);
}

void ItemQueue::Count(const Waiter& waiter) {
  if (waiter.entered == 0 || waiter.request.items.empty()) return;
  const Micros took = clock_->Monotonic() - waiter.entered;
  metrics_->item_waits.Observe(took);
  hooks_.waited(waiter.request.items[waiter.blocked_at], took);
}

void ItemQueue::Unclaim(std::vector<std::string> items, bool applied) {
  if (applied) return applying_.push_back(std::move(items));
  for (const std::string& item : items) {
    const auto claim = claims_.find(item);
    if (--claim->second == 0) claims_.erase(claim);
    Touch(item);
  }
}

void ItemQueue::EndRead(const std::string& id) {
  const auto found = waiters_.find(id);
  if (found != waiters_.end() && found->second.stage == kReading) Leave(found);
}

void ItemQueue::Withdraw(const std::string& id) {
  const auto found = waiters_.find(id);
  if (found == waiters_.end() || found->second.request.use == Use::kRead) return;
  Waiter waiter = Leave(found);
  Count(waiter);
  waiter.go(Turn::kWithdrawn);
}

void ItemQueue::Close() {
  Ready ready;
  for (auto& [id, waiter] : std::exchange(waiters_, {})) {
    if (waiter.stage != kReading) ready.emplace_back(std::move(waiter.go), Turn::kMissed);
  }
  waiting_bytes_ = 0;
  lines_.clear();
  for (auto& [index, task] : std::exchange(after_apply_, {})) task();
  Run(std::move(ready));
}

// -------------------------------------------------------------------- the log

void ItemQueue::Releasing(const std::string& id) {
  const raft::Index index = hooks_.last_index();
  releasing_[id] = index;
  after_apply_.emplace_back(index, [this, id, index] {
    const auto found = releasing_.find(id);
    if (found != releasing_.end() && found->second == index) releasing_.erase(found);
  });
  if (lines_.empty()) return;
  if (const auto* items = hooks_.locks().KeysOf(id)) {
    for (const std::string& item : *items) Touch(item);
  }
}

void ItemQueue::Applied(raft::Index index) {
  applied_ = index;
  for (std::vector<std::string>& items : applying_) Unclaim(std::move(items), /*applied=*/false);
  applying_.clear();
  while (!after_apply_.empty() && after_apply_.front().first <= index) {
    Task task = std::move(after_apply_.front().second);
    after_apply_.pop_front();
    task();
  }
}

// ------------------------------------------------------------------- advancing

void ItemQueue::Touch(const std::string& item) {
  if (!lines_.contains(item)) return;
  if (touched_.empty()) hooks_.dirty();
  touched_.insert(item);
}

void ItemQueue::Advance() {
  while (!touched_.empty()) {
    Ready ready;
    const std::string item = std::move(touched_.extract(touched_.begin()).value());
    AdvanceLine(item, ready);
    Run(std::move(ready));
    AskHolder(item);
  }
}

void ItemQueue::AdvanceLine(const std::string& item, Ready& ready) {
  if (const partition::Lock* lock = LockOn(item)) {
    const auto own = waiters_.find(lock->id);
    if (own != waiters_.end()) Grant(Leave(own), ready);
    return;
  }
  for (size_t stage = 0; stage < kReading && !claims_.contains(item); ++stage) {
    std::optional<Rank> last;
    for (auto line = lines_.find(item); line != lines_.end(); line = lines_.find(item)) {
      const std::set<Rank>& ranks = line->second.ranks[stage];
      const auto next = last ? ranks.upper_bound(*last) : ranks.begin();
      if (next == ranks.end()) break;
      last = *next;
      const auto waiter = waiters_.find(next->id);
      const bool locks = waiter->second.request.use == Use::kLock;
      if (MayGo(waiter->second)) Grant(Leave(waiter), ready);
      if (locks) break;  // The others are behind it in either case.
    }
  }
}

// Only about applied locks. The home group may not know a transaction whose Begin is only proposed,
// and would have its locks dropped.
void ItemQueue::AskHolder(const std::string& item) {
  const auto found = lines_.find(item);
  const partition::Lock* lock = found == lines_.end() ? nullptr : LockOn(item);
  if (lock == nullptr) return;
  Line& line = found->second;
  const Rank* oldest = nullptr;
  for (size_t stage = 0; stage < kReading; ++stage) {
    const std::set<Rank>& ranks = line.ranks[stage];
    if (!ranks.empty() && (oldest == nullptr || *ranks.begin() < *oldest)) oldest = &*ranks.begin();
  }
  if (oldest == nullptr) return;
  const Micros now = clock_->Monotonic();
  if (line.holder == lock->id && now < line.ask_at && line.asked_for <= *oldest) return;
  line.holder = lock->id;
  line.asked_for = *oldest;
  line.ask_at = now + kAskHolderEvery_us;
  hooks_.ask(*lock, line.asked_for);
}

void ItemQueue::LookLater() {
  if (std::exchange(looks_, true)) return;
  executor_->At(clock_->Monotonic() + kQueueLook_us, lifetime_.Guard([this] { Look(); }));
}

// Ends overdue waits, and asks again about the holders that stay.
void ItemQueue::Look() {
  looks_ = false;
  const Micros now = clock_->Monotonic();
  Ready ready;
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    const auto waiter = next++;
    if (waiter->second.request.until <= now) Miss(Leave(waiter), ready);
  }
  Run(std::move(ready));
  for (const auto& [id, waiter] : waiters_) {
    if (waiter.stage != kReading) Touch(waiter.request.items[waiter.blocked_at]);
  }
  if (!waiters_.empty()) LookLater();
}

void ItemQueue::Run(Ready ready) {
  for (auto& [go, turn] : ready) go(turn);
}

}  // namespace fastpath::node
