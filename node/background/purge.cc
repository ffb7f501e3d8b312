#include "node/background/purge.h"

#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "node/environment/background_budget.h"
#include "node/replica/replica.h"
#include "partition/rows/ttl.h"
#include "raft/check.h"

namespace fastpath::node {
namespace {

using partition::kMicrosPerSecond;

// Between passes while something is due. The commands of a pass go to the log
// together: each batch there costs every replica's disk a sync.
constexpr Micros kPass_us = 10'000;
constexpr Micros kLongestSleep_us = 60'000'000;
// Expired items wait this long, so that more of them share a page of the index and a command.
constexpr uint64_t kGather_s = 5;
// Items that expire within this time are kept by name. At 10,000 expiries a second over all
// buckets, a read of one bucket then finds ten items, not one.
constexpr uint64_t kAhead_s = 60;
constexpr size_t kNamesLimitBytes = 16u << 20;  // Of all groups led here.
constexpr size_t kCommandItems = 32;  // Small, so that requests do not wait long for its apply.
constexpr size_t kCommandLimitBytes = 64u << 10;
constexpr size_t kPageRows = 64;       // Read inline, between users' requests.
constexpr size_t kLookBuckets = 4096;  // Most are empty when a new leader reads all.
constexpr int64_t kPageCost = 4;       // Of the budget, for any page.
constexpr size_t kSweepPages = 8;      // For dropped tables, before due items get a turn.
constexpr int64_t kPassLimit = 1000;   // In items and pages: 100,000 items a second.
constexpr int64_t kEarnedLimit = 256;  // So a burst of writes does not cause a burst of purges.
// Every replica reads the item, and removes it and its row of the TTL index.
constexpr int64_t kPurgedRow = 2 * work_units::kWrittenRow;
constexpr char kPurgeAccount[] = "purge";
constexpr Micros kRefusedPause_us = 200'000;
// If a Purge did not find all its items as named, their buckets are read again after this.
constexpr uint64_t kSurvivorPause_s = 60;

// storage/keys.h: ttl := kind bucket:u16 expiry:u64 data
constexpr size_t kBucketAt = 1;
constexpr size_t kExpiryAt = 3;
constexpr size_t kDataAt = 11;

std::string_view DataKeyOf(std::string_view row) {
  FASTPATH_CHECK(row.size() > kDataAt, "a row of the TTL index");
  return row.substr(kDataAt);
}

storage::Bucket BucketOf(std::string_view data_key) {
  const auto parts = storage::ParseDataKey(data_key);
  FASTPATH_CHECK(parts.has_value(), "an expiry is that of an item");
  return storage::BucketOf(parts->hash);
}

ExpirySchedule::Expiry ExpiryOf(std::string_view row) {
  FASTPATH_CHECK(row.size() > kDataAt, "a row of the TTL index");
  return {static_cast<storage::Bucket>(storage::GetBig(row.substr(kBucketAt, 2))),
          storage::GetBig(row.substr(kExpiryAt, 8))};
}

std::string StartOfBucketAfter(storage::Bucket bucket) {
  return bucket == UINT16_MAX ? std::string(1, static_cast<char>(storage::KeyKind::kTransaction))
                              : storage::TtlKey(static_cast<storage::Bucket>(bucket + 1), 0, {});
}

// A bucket is due if its bound is not after this.
uint64_t DueBound(uint64_t now_s) { return now_s - std::min(now_s, kGather_s); }

std::string After(std::string key) {
  key.push_back('\0');
  return key;
}

// For a scan: returns the rows of `buckets` that expire by `until_s`, and the next one of each. It
// skips later rows and other buckets, of which there may be any number.
std::function<std::string(std::string_view)> SkipTo(std::vector<storage::Bucket> buckets,
                                                    uint64_t until_s, std::string end) {
  return [buckets = std::move(buckets), until_s, end = std::move(end)](std::string_view row) {
    const ExpirySchedule::Expiry expiry = ExpiryOf(row);
    auto bucket = std::lower_bound(buckets.begin(), buckets.end(), expiry.bucket);
    if (bucket != buckets.end() && *bucket == expiry.bucket) {
      if (expiry.seconds <= until_s) return std::string();
      ++bucket;
    }
    return bucket == buckets.end() ? end : storage::TtlKey(*bucket, 0, {});
  };
}

}  // namespace

struct Purge::Job {
  struct Answers {
    size_t awaited = 0;
    uint64_t purged = 0;
    bool refused = false;
  };

  Job(raft::GroupId group, uint64_t id, const storage::BucketRange& buckets,
      ExpiryNames::Budget* budget)
      : group(group),
        id(id),
        buckets(buckets),
        schedule(buckets),
        names(budget),
        next(buckets.first) {}

  std::string EndKey() const { return StartOfBucketAfter(buckets.last); }
  std::string StartKey() const { return storage::TtlKey(buckets.first, 0, {}); }
  uint64_t Earliest() const { return std::min(schedule.Earliest(), names.Earliest()); }
  bool Full() const {
    return named.size() >= items_limit || command_bytes >= share.Scale(kCommandLimitBytes);
  }

  const raft::GroupId group;
  const uint64_t id;  // Distinguishes it from a later job of the group.
  const storage::BucketRange buckets;
  ExpirySchedule schedule;
  ExpiryNames names;
  std::vector<storage::SpaceId> spaces;  // Known at the last look at the catalog.
  // Rows of dropped tables are found by reading the whole index, some pages at a time. Where the
  // next read begins:
  std::optional<std::string> sweep;
  std::optional<std::string> sweep_again;  // For tables dropped meanwhile.
  std::string swept_from;                  // Where the last read began,
  size_t swept_pages = 0;                  // and its pages so far.

  bool busy = false;      // A command is being made or under way.
  bool ready = false;     // The command waits for the next pass, to be proposed.
  bool sweeping = false;  // The current read, or the last one, is for `sweep`.
  Micros not_before = 0;
  storage::Bucket next = 0;
  std::optional<std::string> paused;  // The page to read next, once there is budget.
  // Of the read under way: its last bucket, and the rows removed since it began.
  std::optional<storage::Bucket> look_last;
  absl::flat_hash_set<std::pair<uint64_t, std::string>> gone;
  uint64_t now_s = 0;                      // When the command was begun, by log time.
  std::vector<command::Command> commands;  // They are proposed together.
  Answers answers;
  KeyShare share;
  size_t items_limit = kCommandItems;
  size_t command_bytes = 0;
  std::vector<ExpirySchedule::Expiry> named;  // In the commands.
};

Purge::Purge(const Environment& environment, Find find)
    : env_(environment), find_(std::move(find)), names_{kNamesLimitBytes} {}

Purge::~Purge() {
  if (wake_at_ != 0) env_.executor->Cancel(timer_);
}

Purge::Job* Purge::Living(raft::GroupId group, uint64_t id) {
  const auto found = jobs_.find(group);
  return found == jobs_.end() || found->second->id != id ? nullptr : found->second.get();
}

// ------------------------------------------------------------- what to look at

void Purge::Changed(raft::GroupId group) {
  const Replica* replica = find_(group);
  if (replica == nullptr || !replica->serving() || replica->machine()->buckets().empty) {
    jobs_.erase(group);
    return;
  }
  std::unique_ptr<Job>& job = jobs_[group];
  if (job == nullptr || !(job->buckets == replica->machine()->buckets())) {
    job = std::make_unique<Job>(group, ++last_job_, replica->machine()->buckets(), &names_);
  }
  std::vector<storage::SpaceId> spaces;
  for (const api::Table& table : replica->machine()->tables()) spaces.push_back(table.space());
  if (!std::includes(spaces.begin(), spaces.end(), job->spaces.begin(), job->spaces.end())) {
    // A sweep under way has passed rows of this table, or is reading some, as those of a living
    // table: then it must run again.
    const bool reads = job->busy && job->sweeping;
    const bool begun = job->sweep && (reads || job->sweep != job->StartKey());
    (begun ? job->sweep_again : job->sweep) = job->StartKey();
  }
  job->spaces = std::move(spaces);
  Wake(env_.clock->Monotonic() + kPass_us);
}

void Purge::Moved(raft::GroupId group, std::string_view data_key, uint64_t from_s, uint64_t to_s) {
  const auto found = jobs_.find(group);
  if (found == jobs_.end()) return;
  Job& job = *found->second;
  if (from_s != 0) job.names.Remove(from_s, data_key);
  if (job.look_last) {
    job.gone.emplace(from_s, data_key);
    job.gone.erase({to_s, std::string(data_key)});
  }
  if (to_s == 0) return;
  const Replica* replica = find_(group);
  const partition::Stamp now = replica == nullptr ? 0 : replica->LogNow();
  // An expiry that is long past comes from a new TTL attribute, and is part of a backlog.
  if (from_s == 0 && to_s >= DueBound(now / kMicrosPerSecond)) {
    const auto command_items = static_cast<int64_t>(job.share.Scale(kCommandItems));
    if (earned_ < std::max(kEarnedLimit, command_items)) ++earned_;
  }
  const bool soon = to_s <= now / kMicrosPerSecond + kAhead_s;
  if (!soon || !job.names.Add(to_s, data_key)) job.schedule.Note({BucketOf(data_key), to_s});
  const uint64_t at = (to_s + kGather_s) * kMicrosPerSecond;
  const Micros wait = at <= now ? 0 : static_cast<Micros>(at - now);
  if (wait < kLongestSleep_us) Wake(env_.clock->Monotonic() + std::max(wait, kPass_us));
}

void Purge::Wake(Micros at) {
  if (wake_at_ != 0 && wake_at_ <= at) return;
  if (wake_at_ != 0) env_.executor->Cancel(timer_);
  wake_at_ = at;
  timer_ = env_.executor->At(at, lifetime_.Guard([this] {
    wake_at_ = 0;
    Pass();
  }));
}

// ------------------------------------------------------------------- the pace

// Each item that has got an expiry pays for the purge of another. So purges keep up with any rate
// of writes, and the node's budget has to pay only for a backlog.
void Purge::Spend(int64_t cost) {
  budget_ -= cost;
  const int64_t earned = std::clamp<int64_t>(cost, 0, earned_);
  earned_ -= earned;
  env_.background->Charge(kPurgeAccount, (cost - earned) * kPurgedRow);
}

bool Purge::MaySpend() {
  return budget_ > 0 &&
         (std::cmp_greater_equal(earned_, kCommandItems) || env_.background->Allows(kPurgeAccount));
}

// Beside users, a large group purges only about as many items as are paid for. That takes two
// passes, so it may use the units of four: only work that waits for the budget makes its rate grow.
size_t Purge::ItemsAtOnce(KeyShare share) const {
  const size_t most = share.Scale(kCommandItems);
  if (!env_.background->limited()) return most;
  const int64_t units =
      env_.background->rate() * 4 * kPass_us / static_cast<int64_t>(kMicrosPerSecond);
  return std::clamp(static_cast<size_t>(earned_ + units / kPurgedRow), kCommandItems, most);
}

void Purge::Pass() {
  budget_ = std::min(budget_, int64_t{0}) + kPassLimit;
  const Micros now = env_.clock->Monotonic();
  for (const auto& [group, job] : jobs_) {
    if (job->ready) Propose(*job);
  }
  for (const raft::GroupId group : InTurn(jobs_, next_group_)) {
    next_group_ = group;
    if (!MaySpend()) break;
    Job& job = *jobs_.at(group);
    if (job.paused) {
      PostLook(job, *std::exchange(job.paused, std::nullopt));
    } else if (!job.busy && now >= job.not_before) {
      Begin(job);
    }
  }
  Rearm();
}

// Sets the timer: soon while something is due, otherwise to the earliest expiry.
void Purge::Rearm() {
  const Micros now = env_.clock->Monotonic();
  Micros wake = now + kLongestSleep_us;
  uint64_t oldest_s = 0;
  for (auto it = jobs_.begin(); it != jobs_.end();) {
    const Job& job = *it->second;
    const Replica* replica = find_(job.group);
    if (replica == nullptr || !replica->serving()) {
      it = jobs_.erase(it);
      continue;
    }
    ++it;
    const partition::Stamp log_now = replica->LogNow();
    const uint64_t earliest = job.Earliest();
    if (earliest != 0 && earliest < log_now / kMicrosPerSecond) {
      oldest_s = std::max(oldest_s, log_now / kMicrosPerSecond - earliest);
    }
    Micros due = now + kPass_us;
    if (job.ready || job.paused) wake = due;
    if (!job.sweep && earliest > partition::kMaxExpirySeconds) continue;
    const uint64_t gathered = (earliest + kGather_s) * kMicrosPerSecond;
    if (!job.sweep && earliest != 0 && gathered > log_now) {
      due = now + static_cast<Micros>(gathered - log_now);
    }
    wake = std::min(wake, std::max({due, job.not_before, now + kPass_us}));
  }
  env_.metrics->purge_backlog_s = oldest_s;
  if (!jobs_.empty()) Wake(wake);
}

// ------------------------------------------------------- one group's command

void Purge::Begin(Job& job) {
  const Replica* replica = find_(job.group);
  if (replica == nullptr || !replica->serving()) return;
  job.now_s = replica->LogNow() / kMicrosPerSecond;
  const bool due = job.Earliest() <= DueBound(job.now_s);
  if (!job.sweep && !due) return;
  job.commands.clear();
  job.share = replica->key_share();
  job.items_limit = ItemsAtOnce(job.share);
  job.command_bytes = 0;
  job.named.clear();
  job.paused.reset();
  // Sweeps and due items take turns: if tables are created and dropped all the time, there is
  // always something to sweep.
  job.sweeping = job.sweep.has_value() && !(due && job.sweeping);
  if (job.sweeping) job.swept_from = *job.sweep;
  job.swept_pages = 0;
  job.busy = true;
  budget_ -= static_cast<int64_t>(job.items_limit);  // Until the command's size is known.
  GoOn(job);
}

// Posted, so that other work runs before every page.
void Purge::PostLook(Job& job, std::string from) {
  job.busy = true;
  Spend(kPageCost * static_cast<int64_t>(job.items_limit / kCommandItems));
  env_.executor->Post(
      lifetime_.Guard([this, group = job.group, id = job.id, from = std::move(from)] {
        if (Job* living = Living(group, id)) Look(*living, from);
      }));
}

void Purge::Look(Job& job, std::string from) {
  ++env_.metrics->purge_pages;
  storage::ScanOptions options;
  // A bucket is always read from its start, so one page must be able to fill all commands.
  options.limit_rows = kPageRows * job.items_limit / kCommandItems;
  options.limit_bytes = job.share.Scale(options.limit_bytes);
  if (!job.sweeping) {
    job.next =
        static_cast<storage::Bucket>(storage::GetBig(std::string_view(from).substr(kBucketAt, 2)));
    std::vector<storage::Bucket> due =
        job.schedule.Due(job.next, DueBound(job.now_s), kLookBuckets);
    if (due.empty() || due.front() != job.next) due.insert(due.begin(), job.next);
    job.look_last = due.back();
    job.gone.clear();
    job.schedule.Looking(due);
    options.skip_to =
        SkipTo(std::move(due), job.now_s + (names_.full() ? 0 : kAhead_s), job.EndKey());
  }
  env_.engine->Scan({std::move(from), job.EndKey()}, options,
                    lifetime_.Guard([this, group = job.group,
                                     id = job.id](absl::StatusOr<storage::ScanResult> page) {
                      Job* living = Living(group, id);
                      if (living == nullptr) return;
                      if (!page.ok()) {
                        env_.failing->Failed(kPurgeAccount, group, page.status().message());
                        if (Replica* replica = find_(group)) replica->FoundDamaged(page.status());
                        return Retry(*living, kRefusedPause_us);
                      }
                      env_.metrics->purge_rows += page->rows.size();
                      Looked(*living, *page);
                    }));
}

void Purge::Looked(Job& job, const storage::ScanResult& page) {
  if (job.sweeping) {
    TakeOrphans(job, page);
  } else {
    TakeDue(job, page);
  }
  GoOn(job);
}

void Purge::Doom(Job& job, uint64_t expiry_s, std::string data_key) {
  if (job.named.size() % kCommandItems == 0) job.commands.emplace_back();
  job.named.push_back({BucketOf(data_key), expiry_s});
  job.command_bytes += data_key.size();
  command::Purge::Item* item = job.commands.back().mutable_purge()->add_items();
  item->set_expiry(expiry_s);
  item->set_key(std::move(data_key));
}

void Purge::TakeNamed(Job& job) {
  while (!job.Full()) {
    std::optional<ExpiryNames::Name> name = job.names.TakeDue(job.now_s);
    if (!name) return;
    Doom(job, name->seconds, std::move(name->data_key));
  }
}

// Takes the due items of a page. The last bucket may stay due, for the rows after the page.
void Purge::TakeDue(Job& job, const storage::ScanResult& page) {
  std::vector<ExpirySchedule::Expiry> found;
  storage::Bucket last = *std::exchange(job.look_last, std::nullopt);
  for (size_t i = 0; i < page.rows.size(); ++i) {
    const std::string& row = page.rows[i].first;
    const ExpirySchedule::Expiry expiry = ExpiryOf(row);
    const bool end_of_page = i + 1 == page.rows.size() && page.more;
    if (end_of_page) last = expiry.bucket;
    const bool due = expiry.seconds <= job.now_s;
    const bool named = expiry.seconds <= job.now_s + kAhead_s &&
                       job.names.Add(expiry.seconds, DataKeyOf(row), due);
    if (!named || end_of_page) found.push_back(expiry);
  }
  for (const auto& [seconds, data_key] : job.gone) job.names.Remove(seconds, data_key);
  job.schedule.Looked(last, found);
  job.next = last == job.buckets.last ? job.buckets.first : static_cast<storage::Bucket>(last + 1);
}

void Purge::TakeOrphans(Job& job, const storage::ScanResult& page) {
  ++job.swept_pages;
  for (const storage::KeyValue& row : page.rows) {
    const auto parts = storage::ParseDataKey(DataKeyOf(row.first));
    FASTPATH_CHECK(parts.has_value(), "a row of the TTL index names an item");
    if (std::binary_search(job.spaces.begin(), job.spaces.end(), parts->space)) continue;
    const uint64_t expiry_s = ExpiryOf(row.first).seconds;
    job.names.Remove(expiry_s, DataKeyOf(row.first));
    Doom(job, expiry_s, std::string(DataKeyOf(row.first)));
    if (job.Full()) {
      job.sweep = After(row.first);
      return;
    }
  }
  if (page.more) {
    job.sweep = After(page.rows.back().first);
  } else {
    job.sweep = std::exchange(job.sweep_again, std::nullopt);
  }
}

// Reads pages, while there is budget, until enough due items are known by name for a command or no
// bucket is due. Only then are names taken out: until the command is applied, a read would find
// their rows again. The next pass proposes the command.
void Purge::GoOn(Job& job) {
  std::optional<std::string> from;
  if (!job.Full() && job.sweeping) {
    if (job.swept_pages < kSweepPages) from = job.sweep;
  } else if (!job.sweeping && !job.names.HaveDue(job.now_s, job.items_limit)) {
    const auto due = job.schedule.NextDue(job.next, DueBound(job.now_s));
    if (due) from = storage::TtlKey(*due, 0, {});
  }
  if (!from) {
    TakeNamed(job);
    budget_ += static_cast<int64_t>(job.items_limit);
    Spend(std::ssize(job.named));
    job.ready = !job.named.empty();
    job.busy = job.ready;
  } else if (MaySpend()) {
    return PostLook(job, *std::move(from));
  } else {
    job.paused = std::move(from);
  }
  Wake(env_.clock->Monotonic() + kPass_us);
}

void Purge::Propose(Job& job) {
  job.ready = false;
  Replica* replica = find_(job.group);
  if (replica == nullptr) return;
  std::vector<command::Command> commands = std::exchange(job.commands, {});
  job.answers = {.awaited = commands.size()};
  for (command::Command& each : commands) {
    ++env_.metrics->purge_commands;
    replica->Propose(
        &each, lifetime_.Guard([this, group = job.group, id = job.id](const Proposed& proposed) {
          if (Job* living = Living(group, id)) Answered(*living, proposed);
        }));
  }
}

void Purge::Answered(Job& job, const Proposed& proposed) {
  env_.failing->NoteProposal(kPurgeAccount, job.group, proposed.code, proposed.message);
  if (proposed.code == api::OK) {
    env_.metrics->purged_items += proposed.outcome->purged();
    job.answers.purged += proposed.outcome->purged();
  } else {
    job.answers.refused = true;
  }
  if (--job.answers.awaited > 0) return;
  if (job.answers.refused) return Retry(job, kRefusedPause_us);
  job.busy = false;
  if (job.answers.purged == job.named.size()) return;
  for (const ExpirySchedule::Expiry& expiry : job.named) {
    job.schedule.Note({expiry.bucket, job.now_s + kSurvivorPause_s});
  }
}

void Purge::Retry(Job& job, Micros pause) {
  for (const ExpirySchedule::Expiry& expiry : job.named) job.schedule.Note(expiry);
  if (job.sweeping) job.sweep = std::min(job.sweep.value_or(job.swept_from), job.swept_from);
  job.look_last.reset();
  job.busy = false;
  job.not_before = env_.clock->Monotonic() + pause;
}

}  // namespace fastpath::node
