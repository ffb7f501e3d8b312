#include "node/background/table_walker.h"

#include <algorithm>
#include <string>
#include <utility>

#include "node/environment/background_budget.h"
#include "node/replica/replica.h"

namespace fastpath::node {
namespace {

// Every replica reads the item again, and its index rows travel to other groups.
constexpr int64_t kWalkedRow = 2 * work_units::kWrittenRow;

}  // namespace

struct TableWalker::Job {
  raft::GroupId group = 0;
  uint64_t id = 0;  // Distinguishes it from a later job of the group.
  std::unique_ptr<Walk> walk;
  storage::KeyRange rest;  // Rows not read yet.

  bool busy = false;  // A read or a command is under way, or the walk has ended.
  Micros begun = 0;   // When it last became busy.
  size_t pages = 1;   // So many are joined in its latest read.
  Micros not_before = 0;
  std::string after;  // Where `rest` begins once the command is applied.
  command::Command command;
};

TableWalker::TableWalker(const Environment& environment, Find find, std::string account)
    : env_(environment), find_(std::move(find)), account_(std::move(account)) {}

TableWalker::~TableWalker() {
  if (waking_) env_.executor->Cancel(timer_);
}

TableWalker::Job* TableWalker::Living(raft::GroupId group, uint64_t id) {
  const auto found = jobs_.find(group);
  return found == jobs_.end() || found->second->id != id ? nullptr : found->second.get();
}

void TableWalker::Start(raft::GroupId group, storage::KeyRange range, std::unique_ptr<Walk> walk) {
  jobs_[group] = std::make_unique<Job>(
      Job{.group = group, .id = ++last_job_, .walk = std::move(walk), .rest = std::move(range)});
  Wake();
}

void TableWalker::Stop(raft::GroupId group) { jobs_.erase(group); }

TableWalker::Walk* TableWalker::WalkOf(raft::GroupId group) const {
  const auto found = jobs_.find(group);
  return found == jobs_.end() ? nullptr : found->second->walk.get();
}

void TableWalker::Wake() {
  if (waking_ || jobs_.empty()) return;
  waking_ = true;
  timer_ = env_.executor->At(env_.clock->Monotonic() + kPass_us, lifetime_.Guard([this] {
    waking_ = false;
    Pass();
  }));
}

// At the budget's floor only one page is under way, and more as the rate grows. So the walks slow
// down further when the disk or the processor does, and build no queues.
size_t TableWalker::AllowedPages() {
  BackgroundBudget& budget = *env_.background;
  if (pages_left_ == 0 || !budget.limited()) return pages_left_;
  const Micros now = env_.clock->Monotonic();
  auto room = static_cast<size_t>(budget.rate() / BackgroundBudget::kFloor);
  for (const auto& [group, job] : jobs_) {
    // A group that is stuck does not hold up the others.
    if (job->busy && now < job->begun + kStuck_us) room -= std::min(room, job->pages);
  }
  return room > 0 && budget.Allows(account_) ? std::min(room, pages_left_) : 0;
}

void TableWalker::Pass() {
  const Micros now = env_.clock->Monotonic();
  pages_left_ = kPassLimitPages;
  for (const raft::GroupId group : InTurn(jobs_, next_group_)) {
    next_group_ = group;
    Job& job = *jobs_.at(group);
    if (job.busy || now < job.not_before) continue;
    const size_t allowed = AllowedPages();
    if (allowed == 0) break;
    PostRead(job, allowed);
  }
  Wake();
}

// Posted, so that other work runs before every page.
void TableWalker::PostRead(Job& job, size_t allowed_pages) {
  const Replica* replica = find_(job.group);
  const KeyShare share = replica == nullptr ? KeyShare() : replica->key_share();
  job.pages = std::min(allowed_pages, (share.Scale(kPageRows) + kPageRows - 1) / kPageRows);
  pages_left_ -= job.pages;
  env_.background->Charge(account_, static_cast<int64_t>(job.pages * kPageRows));
  job.busy = true;
  job.begun = env_.clock->Monotonic();
  env_.executor->Post(lifetime_.Guard([this, group = job.group, id = job.id] {
    if (Job* living = Living(group, id)) Read(*living);
  }));
}

void TableWalker::Read(Job& job) {
  storage::ScanOptions options;
  options.limit_rows = job.pages * kPageRows;
  options.limit_bytes = job.pages * kPageLimitBytes;
  env_.engine->Scan(job.rest, options,
                    lifetime_.Guard([this, group = job.group,
                                     id = job.id](absl::StatusOr<storage::ScanResult> page) {
                      Job* living = Living(group, id);
                      if (living == nullptr) return;
                      if (page.ok()) return TakePage(*living, *page);
                      env_.failing->Failed(account_, group, page.status().message());
                      if (Replica* replica = find_(group)) replica->FoundDamaged(page.status());
                      Retry(*living);
                    }));
}

void TableWalker::TakePage(Job& job, const storage::ScanResult& page) {
  job.command.Clear();
  job.after = page.rows.empty() ? job.rest.begin : page.rows.back().first + '\0';
  if (job.walk->MakeCommand(page, job.command)) return Propose(job);
  size_t bytes = 0;
  for (const auto& [key, row] : page.rows) bytes += row.size();
  env_.background->Charge(account_, work_units::OfReadBytes(bytes));
  job.rest.begin = job.after;
  job.busy = false;
  if (!page.more) return;  // At the end of its rows, a walk waits for something.
  if (const size_t allowed = AllowedPages(); allowed > 0) PostRead(job, allowed);
}

void TableWalker::Propose(Job& job) {
  Replica* replica = find_(job.group);
  if (replica == nullptr) return Retry(job);
  // Every command counts as a full page, since pages of large items have few rows.
  env_.background->Charge(account_, static_cast<int64_t>(job.pages * kPageRows) * kWalkedRow);
  job.walk->Proposing();
  replica->Propose(&job.command, lifetime_.Guard([this, group = job.group,
                                                  id = job.id](const Proposed& proposed) {
    Job* living = Living(group, id);
    if (living == nullptr) return;
    env_.failing->NoteProposal(account_, group, proposed.code, proposed.message);
    if (proposed.code != api::OK) return Retry(*living);
    if (!living->walk->Applied(living->command)) return;
    living->rest.begin = living->after;
    living->busy = false;
  }));
}

void TableWalker::Retry(Job& job) {
  job.busy = false;
  job.not_before = env_.clock->Monotonic() + kRetryPause_us;
}

}  // namespace fastpath::node
