#include "client/hybrid/write_behind/consolidator.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/targets.h"
#include "client/hybrid/write_behind/backlog.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kFeedThreads = 6;
constexpr size_t kCommitThreads = 6;
constexpr std::chrono::milliseconds kFindTablesEvery{500};
constexpr std::chrono::milliseconds kPauseAfterError{500};
constexpr std::chrono::milliseconds kPauseForRoom{200};
constexpr std::chrono::seconds kCheckColumnsEvery{5};
constexpr std::chrono::seconds kLogErrorsEvery{10};
// The other groups' next pass must not wait long for a split that meta has not entered.
constexpr int kPassMapsLimit = 20;

}  // namespace

Consolidator::Consolidator(const PairConfig& config, client::Client& client, OwedMetrics& metrics,
                           std::function<bool()> active, Notices* notices)
    : active_(std::move(active)),
      mappings_(config.mappings),
      client_(client),
      metrics_(metrics),
      notices_(notices),
      options_{.url = config.postgres.url,
               .password_file = config.postgres.password_file,
               .stop_token = stop_.get_token(),
               .leaves_read_only_server = true},
      commits_({kCommitThreads, 1}, stop_, std::bind_front(&Consolidator::Commit, this)),
      feeds_({kFeedThreads, 1}, stop_, std::bind_front(&Consolidator::TakeTurn, this)) {
  std::map<std::string, std::chrono::milliseconds> intervals;
  for (const Mapping& mapping : config.mappings) {
    if (mapping.write_behind.empty() && !mapping.drafts_of_table.empty()) continue;
    std::chrono::milliseconds& every =
        intervals.emplace(mapping.into, mapping.write_every).first->second;
    every = std::min(every, mapping.write_every);
  }
  for (const auto& [table, every] : intervals) {
    FeedLinks links{client, metrics, options_, std::bind_front(&Commits::Add, &commits_)};
    tables_.emplace_back(std::move(links), table, config, every);
  }
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
  rewriter_.Start([this](const std::stop_token& stop) { RewriteReasons(stop); });
}

void Consolidator::Run(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const bool active = active_();
    if (active) FindTables();
    SleepFor(active ? kFindTablesEvery : kSlice, stop);
  }
}

// A retry replaces a reason too, but only while PostgreSQL's table can be written.
void Consolidator::RewriteReasons(const std::stop_token& stop) {
  std::vector<Schedule*> left;
  for (Schedule& table : tables_) left.push_back(&table);
  while (!left.empty() && SleepFor(kFindTablesEvery, stop)) {
    std::erase_if(left, [&](const Schedule* table) {
      return table->may_owe && !stop.stop_requested() &&
             RewriteOldReasons(client_, table->feed.table(), kFeedCallLimit, stop).ok();
    });
  }
}

// A table keeps its settings when write-behind is switched off, because rows may still be owed.
void Consolidator::FindTables() {
  const client::Result<api::Map> map = client_.ClusterMap(kFeedCallLimit).Wait();
  if (!map.ok()) return;  // The feeds report that Fastpath does not answer.
  // A node that does not know all groups yet may not know the tables either.
  absl::StatusOr<GroupRanges> groups = DataGroupsOf(*map);
  if (!groups.ok()) return;
  {
    std::lock_guard lock(mutex_);
    groups_ = *std::move(groups);
  }
  for (Schedule& table : tables_) {
    const auto found =
        std::find_if(map->tables().begin(), map->tables().end(), [&](const api::Table& each) {
          return each.has_write_behind() && !each.write_behind().unfed() &&
                 each.name() == table.feed.table();
        });
    const bool exists = found != map->tables().end();
    if (exists && table.own_space != found->space() &&
        CheckOwnDrafts(client_, *found, mappings_).ok())
      table.own_space = found->space();
    table.may_owe = exists && table.own_space == found->space();
    table.led = table.may_owe && found->write_behind().items();
    if (table.may_owe && !table.takes_turns.exchange(true)) feeds_.Add(table.feed.table(), &table);
    if (!table.takes_turns) metrics_.Forget(table.feed.table());
  }
}

FeedPass Consolidator::NewPass(api::ReadOwedRequest::Rows rows) {
  std::lock_guard lock(mutex_);
  return FeedPass(rows, groups_, kPassMapsLimit);
}

void Consolidator::TakeTurn(Connection& connection, Feeds::Turn& turn) {
  Schedule& table = *turn.jobs.front();
  if (!active_() || !table.may_owe) {
    metrics_.Forget(table.feed.table());
    turn.jobs.clear();
    table.takes_turns = false;
    return;
  }
  table.links.postgres.swap(connection.postgres);
  const Clock::time_point due = Serve(table);
  table.links.postgres.swap(connection.postgres);
  turn.due = std::min(due, Clock::now() + kFindTablesEvery);
  turn.failed = Clock::now() < table.paused_until;
}

void Consolidator::Commit(Connection& connection, Commits::Turn& turn) {
  FeedLinks links{client_, metrics_, options_};
  links.postgres.swap(connection.postgres);
  turn.failed = !turn.jobs.front()(links);
  links.postgres.swap(connection.postgres);
  turn.jobs.clear();
}

Consolidator::Clock::time_point Consolidator::Serve(Schedule& table) {
  const Clock::time_point now = Clock::now();
  if (now < table.paused_until) return table.paused_until;
  if (now < table.room_due) return table.room_due;
  if (table.pass.done() && now >= table.pass_due) {
    table.pass = NewPass(api::ReadOwedRequest::WAITING);
    table.pass_due = now + table.every;
    table.pass_failed = false;
  }
  if (!table.pass.done()) {
    Step(table, table.pass);
    if (table.pass.refused > 0) table.retry_pause = kRetryPauses.first;
    if (!table.pass.done()) return now;
  }
  CheckColumns(table);
  if (table.pass_failed) return table.pass_due;
  const absl::Status failure = table.feed.writers().failure();
  Log(table, "write_behind_waits", failure);
  metrics_.NoteFailing(table.feed.table(), table.lacks_columns || !failure.ok());
  Retry(table);
  return table.retry.done() ? table.pass_due : now;
}

// A write to the attribute of a new column owes nothing, so no pass would notice the column.
void Consolidator::CheckColumns(Schedule& table) {
  if (!table.led) table.lacks_columns = false;
  if (!table.led || Clock::now() < table.columns_due) return;
  const absl::Status status = table.feed.writers().CheckColumns();
  table.columns_due = Clock::now() + kCheckColumnsEvery;
  if (!status.ok() && !absl::IsFailedPrecondition(status)) return;
  table.lacks_columns = !status.ok();
  Log(table, "columns_not_written", status);
}

// The cause of a refusal can go away: a missing row or parent is inserted, a constraint is dropped.
void Consolidator::Retry(Schedule& table) {
  if (table.retry.done()) {
    if (!table.pass.saw_aside || Clock::now() < table.retried + table.retry_pause) return;
    table.retry = NewPass(api::ReadOwedRequest::ASIDE);
    table.retry_pause = kRetryPauses.After(table.retry_pause);
  }
  Step(table, table.retry);
  table.retried = Clock::now();
  if (table.retry.written > 0) table.retry_pause = kRetryPauses.first;
}

void Consolidator::Step(Schedule& table, FeedPass& pass) {
  const absl::Status status = table.feed.Step(pass);
  const Clock::time_point now = Clock::now();
  if (std::exchange(pass.lacks_room, false)) table.room_due = now + kPauseForRoom;
  if (status.ok() || stop_.stop_requested()) return;
  table.pass_failed = true;
  table.pass_due = now;
  table.paused_until = now + kPauseAfterError;
  metrics_.NoteFailing(table.feed.table(), true);
  Log(table, "write_behind_waits", status);
}

void Consolidator::Log(Schedule& table, const char* event, const absl::Status& status) const {
  if (status.ok() || stop_.stop_requested() || Clock::now() - table.logged < kLogErrorsEvery)
    return;
  table.logged = Clock::now();
  if (notices_ != nullptr) notices_->Fail(WriteBehindTopic(table.feed.table()), Words(status));
  spdlog::error("{} table={} reason=\"{}\"", event, table.feed.table(), Words(status));
}

}  // namespace fastpath::hybrid
