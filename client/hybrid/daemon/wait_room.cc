#include "client/hybrid/daemon/wait_room.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

// How late the end of a request's time, of a hold or of the lease may be noticed.
constexpr std::chrono::milliseconds kRoomSlice{20};
constexpr std::chrono::milliseconds kHopeForLook{1000};
// If a request lacks only the catalogue, it gets this long for watches, even past its limit.
constexpr std::chrono::milliseconds kTimeForWatches{250};

HttpAnswer RoomIsFull() {
  return WaitAnswer(503, std::nullopt, absl::StrCat(WaitRoom::kLimit, " requests wait already"));
}

}  // namespace

WaitRoom::WaitRoom(const Counters& counters, std::vector<std::string> mappings,
                   std::function<bool()> history_holds)
    : counters_(counters),
      history_holds_(std::move(history_holds)),
      mappings_(std::move(mappings)),
      worker_([this](const std::stop_token& stop) { Run(stop); }) {}

WaitRoom::~WaitRoom() {
  worker_.Stop();
  for (const auto& [position, waiter] : waiting_) {
    waiter.reply->Send(WaitAnswer(503, std::nullopt, "this daemon is shutting down"));
  }
}

void WaitRoom::Open(Sender sender, Hurry hurry, Keys keys) {
  std::lock_guard outer(mutex_);
  ++streams_;
  sender_ = std::move(sender);
  hurry_ = std::move(hurry);
  keys_ = std::move(keys);
  flushed_ = 0;
  look_aheads_ = {};
  std::lock_guard lock(limits_mutex_);
  limits_.clear();
  served_ = 0;
  open_ = true;
}

void WaitRoom::Close() {
  std::lock_guard lock(mutex_);
  open_ = false;
  hurry_ = nullptr;
  keys_ = {};
  hurried_.clear();
}

void WaitRoom::Reach(Lsn served) {
  if (!open_) return;
  served_ = served;
  // Take writes `first_` before it reads `served_`, and this function does the reverse. So at least
  // one of them sees the other's value.
  if (Covers(served, first_)) Recheck();
}

void WaitRoom::Behind(const std::string& mapping, std::optional<Lsn> served) {
  {
    std::lock_guard lock(limits_mutex_);
    Limit& limit = limits_[mapping];
    limit.served = served.value_or(kNobody);
    if (limit.wanted == kNobody || (served && !Covers(*served, limit.wanted))) return;
    limit.wanted = kNobody;
  }
  Recheck();
}

std::optional<Lsn> WaitRoom::Served(const std::string& mapping, Lsn wanted) {
  std::lock_guard lock(limits_mutex_);
  if (!open_) return std::nullopt;
  Limit& limit = limits_[mapping];
  const Lsn served = std::min(served_.load(), limit.served);
  if (!Covers(served, wanted)) limit.wanted = std::min(limit.wanted, wanted);
  return served;
}

bool WaitRoom::HasServed(const std::string& mapping, Lsn position) {
  const std::optional<Lsn> served = Served(mapping, position);
  return served && Covers(*served, position);
}

void WaitRoom::LookedAhead(const std::string& mapping, const LookAhead& search) {
  std::lock_guard lock(mutex_);
  look_aheads_.Note(mapping, search);
}

const std::string* WaitRoom::FindLateLocked(std::span<const std::string> mappings, Lsn& position,
                                            size_t& raises, bool by_key) {
  const auto named = [&](const std::string& mapping) {
    return by_key && Covers(served_, position) && !keys_.open->AwaitsNames(mapping, position);
  };
  while (true) {
    Lsn needed = position;
    for (const std::string& mapping : mappings) {
      if (!HasServed(mapping, position) && !named(mapping)) return &mapping;
      needed = std::max(needed, look_aheads_.Raise(mapping, position, raises));
    }
    if (needed == position) return nullptr;
    position = needed;
    ++raises;
    first_ = std::min(first_.load(), needed);  // Before `served_` is read.
  }
}

void WaitRoom::Recheck() {
  {
    std::lock_guard lock(mutex_);
    recheck_ = true;
  }
  changed_.notify_one();
}

void WaitRoom::Hold(const std::string& mapping, std::string why, uint64_t copy, uint32_t space) {
  std::lock_guard lock(mutex_);
  HoldUpLocked(mapping, std::move(why), /*refuse=*/false);
  hold_ups_[mapping].copy = copy;
  if (copy != 0) spaces_[mapping] = space;
}

void WaitRoom::Refuse(const std::string& mapping, std::string why) {
  std::lock_guard lock(mutex_);
  HoldUpLocked(mapping, std::move(why), /*refuse=*/true);
}

void WaitRoom::HoldUpLocked(const std::string& mapping, std::string why, bool refuse) {
  HoldUp& hold_up = hold_ups_[mapping];
  hold_up.why = std::move(why);
  hold_up.refuse = refuse;
  hold_up.copy = 0;
}

void WaitRoom::Release(const std::string& mapping, uint32_t space) {
  std::lock_guard lock(mutex_);
  spaces_[mapping] = space;
  hold_ups_.erase(mapping);
}

void WaitRoom::SetMappings(std::vector<std::string> mappings) {
  std::lock_guard lock(mutex_);
  mappings_ = std::move(mappings);
  const auto left = [&](const auto& each) {
    return std::ranges::count(mappings_, each.first) == 0;
  };
  std::erase_if(hold_ups_, left);
  std::erase_if(spaces_, left);
  std::erase_if(watching_, left);
}

void WaitRoom::Looked(Clock::time_point begun) {
  std::lock_guard lock(mutex_);
  looked_ = std::max(looked_, begun);
  AnswerLocked();
}

bool WaitRoom::LacksLookLocked(const Waiter& waiter, Clock::time_point now) const {
  if (waiter.exact || now < waiter.hope_until) return looked_ < waiter.came;
  return looked_ < waiter.came - kLookAge ||
         MayMissChangeLocked(MappingsOfLocked(waiter), waiter.came);
}

bool WaitRoom::WantsLook(std::chrono::milliseconds limit, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  return look_wanted_.wait_for(lock, stop, limit, [&] {
    const auto now = Clock::now();
    if (std::ranges::any_of(barriers_, [&](const Barrier& each) { return LacksLookLocked(each); }))
      return true;
    return std::ranges::any_of(waiting_,
                               [&](const auto& each) { return LacksLookLocked(each.second, now); });
  });
}

bool WaitRoom::WantsExactLook() {
  std::lock_guard lock(mutex_);
  return std::ranges::any_of(
      waiting_, [&](const auto& each) { return each.second.exact && looked_ < each.second.came; });
}

std::optional<Lsn> WaitRoom::first() const {
  const Lsn first = first_;
  return first == kNobody ? std::nullopt : std::optional(first);
}

void WaitRoom::AwaitFirst(Lsn known, std::chrono::milliseconds limit, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  first_changed_.wait_for(lock, stop, limit, [&] { return first_ != kNobody && first_ != known; });
}

absl::StatusOr<WaitRequest> WaitRoom::ReadLocked(std::string_view target) const {
  absl::StatusOr<WaitRequest> request = ParseWaitRequest(target);
  if (!request.ok() || request->mapping.empty()) return request;
  if (std::find(mappings_.begin(), mappings_.end(), request->mapping) != mappings_.end()) {
    return request;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("there is no mapping \"", request->mapping, "\" in the pair's file"));
}

void WaitRoom::Take(std::unique_ptr<monitoring::HttpReply> reply, std::string_view target) {
  std::lock_guard lock(mutex_);
  const absl::StatusOr<WaitRequest> request = ReadLocked(target);
  if (!request.ok()) {
    return reply->Send(WaitAnswer(400, std::nullopt, std::string(request.status().message())));
  }
  if (waiting_.size() >= kLimit) MakeRoomLocked(request->mapping);
  if (waiting_.size() >= kLimit) return reply->Send(RoomIsFull());
  const auto now = Clock::now();
  Waiter waiter{std::move(reply),   request->mapping, now + request->limit, now, now,
                request->catalogue, request->position};
  if (eager_) waiter.hope_until += std::min(request->limit, kHopeForLook);
  if (LacksLookLocked(waiter, now)) look_wanted_.notify_one();
  waiting_.emplace(request->position, std::move(waiter));
  first_ = std::min(first_.load(), request->position);
  AnswerLocked();
  recheck_ = true;
  changed_.notify_one();
}

void WaitRoom::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  const auto recheck = [&] { return recheck_; };
  while (!stop.stop_requested()) {
    recheck_ = false;
    AnswerLocked();
    if (waiting_.empty() && barriers_.empty()) {
      changed_.wait(lock, stop, recheck);
    } else {
      changed_.wait_for(lock, stop, kRoomSlice, recheck);
    }
  }
}

void WaitRoom::AnswerLocked() {
  const auto now = Clock::now();
  Lsn first = AnswerBarriersLocked(now);
  for (auto each = waiting_.begin(); each != waiting_.end();) {
    Waiter& waiter = each->second;
    const Lsn served = served_;
    const std::optional<HttpAnswer> answer = JudgeLocked(waiter, now);
    if (!answer) {
      // The stream cannot end the wait of a request that a mapping holds up.
      if (!Covers(served, waiter.position)) first = std::min(first, waiter.position);
      ++each;
      continue;
    }
    waiter.reply->Send(*answer);
    each = waiting_.erase(each);
  }
  first_ = first;
  if (first != kNobody) first_changed_.notify_one();
}

std::optional<HttpAnswer> WaitRoom::JudgeLocked(Waiter& waiter, Clock::time_point now) {
  if (!counters_.active) {
    return WaitAnswer(503, std::nullopt, "this daemon does not follow PostgreSQL now");
  }
  const bool reached = !FindLateLocked({&waiter.mapping, 1}, waiter.position, waiter.raises);
  const std::optional<Lsn> served = Served(waiter.mapping, waiter.position);
  const auto hold_up = FindHoldUpLocked(waiter.mapping);
  const bool free = hold_up == hold_ups_.end();
  const bool watched = UnwatchedLocked(waiter, now).empty();
  if (!watched) watch_wanted_.notify_one();
  const bool looked = watched && !LacksLookLocked(waiter, now);
  const bool kept = !history_holds_ || history_holds_();
  if (reached && free && looked && kept) return WaitAnswer(200, served, "");
  const std::string why =
      free ? "" : absl::StrCat("mapping ", hold_up->first, " ", hold_up->second.why);
  // The next look may find that the mapping can go on.
  const bool last_word = looked || (!served && !waiter.exact) || now >= waiter.until;
  if (!free && hold_up->second.refuse && last_word) return WaitAnswer(409, served, why);
  if (now < waiter.until) return std::nullopt;
  if (reached && free && kept && now < waiter.hope_until + kTimeForWatches) return std::nullopt;
  if (!served) {
    return WaitAnswer(504, served, "the stream of PostgreSQL is broken: look at the log");
  }
  if (!reached) return WaitAnswer(504, served, "timed out");
  if (!kept) return WaitAnswer(504, served, "Fastpath does not confirm that it still has the rows");
  return WaitAnswer(504, served,
                    free ? "the pair has not read PostgreSQL's catalogue in time" : why);
}

WaitRoom::HoldUps::const_iterator WaitRoom::FindHoldUpLocked(const std::string& mapping) const {
  if (!mapping.empty()) return hold_ups_.find(mapping);
  const auto refused = std::find_if(hold_ups_.begin(), hold_ups_.end(),
                                    [](const auto& each) { return each.second.refuse; });
  return refused == hold_ups_.end() ? hold_ups_.begin() : refused;
}

// The requests of a late mapping must not take the places of all others.
void WaitRoom::MakeRoomLocked(const std::string& mapping) {
  std::erase_if(waiting_, [](const auto& each) { return each.second.reply->ClientHasClosed(); });
  if (waiting_.size() < kLimit) return;
  std::map<std::string, size_t> counts;
  auto most = waiting_.begin();
  for (auto each = waiting_.begin(); each != waiting_.end(); ++each) {
    const size_t count = ++counts[each->second.mapping];
    if (count >= counts[most->second.mapping]) most = each;
  }
  if (counts[most->second.mapping] <= counts[mapping] + 1) return;
  most->second.reply->Send(RoomIsFull());
  waiting_.erase(most);
}

}  // namespace fastpath::hybrid
