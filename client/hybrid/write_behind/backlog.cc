#include "client/hybrid/write_behind/backlog.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/refusals.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/rows/receipts.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/worker.h"
#include "client/internal/walk/blocking_walk.h"

namespace fastpath::hybrid {
namespace {

constexpr int kSamplePagesLimit = 100;  // Beyond the first page of each group.

}  // namespace

api::WriteBehind WriteBehindOf(const BoundMapping& mapping, Led led) {
  std::vector<std::string> names = mapping.mapping().drafts_of_table;
  if (led == Led::kRows) {
    for (const BoundMapping::BoundAttribute& attribute : mapping.attributes())
      names.push_back(attribute.name);
    std::sort(names.begin(), names.end());
  }
  api::WriteBehind settings;
  settings.mutable_attributes()->Assign(names.begin(), names.end());
  settings.set_items(led == Led::kRows);
  settings.set_row_ids(led == Led::kDrafts && !names.empty());
  settings.set_limit_bytes(mapping.mapping().owed_limit_bytes);
  return settings;
}

void Backlog::Add(const client::OwedPage& group) {
  waiting += group.waiting;
  aside += group.aside;
  bytes += group.bytes;
  if (group.limit_bytes == 0) return;
  fullest =
      std::max(fullest, static_cast<double>(group.bytes) / static_cast<double>(group.limit_bytes));
}

absl::StatusOr<std::vector<api::Table>> TablesThatMayOwe(client::Client& client,
                                                         const std::vector<Mapping>& mappings) {
  client::Result<std::vector<api::Table>> tables = client.ListTables().Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  std::erase_if(*tables, [&](const api::Table& table) {
    return !table.has_write_behind() ||
           std::none_of(mappings.begin(), mappings.end(),
                        [&](const Mapping& mapping) { return mapping.into == table.name(); });
  });
  return std::move(*tables);
}

absl::StatusOr<Backlog> ReadBacklog(
    client::Client& client, const std::string& table, api::ReadOwedRequest::Rows rows,
    absl::FunctionRef<absl::Status(uint32_t group, const client::OwedPage&)> visit) {
  Backlog backlog;
  client::BlockingWalk walk(client);
  while (const std::optional<WalkStep> step = walk.Next()) {
    const uint32_t group = step->range.group;
    const client::Result<client::OwedPage> page =
        client
            .ReadOwed(table, group,
                      client::OwedOptions().Rows(rows).After(step->after).FollowSplits())
            .Wait();
    if (!walk.Advance(*step, page)) continue;
    if (absl::Status status = visit(group, *page); !status.ok()) return status;
    if (page->after.empty()) backlog.Add(*page);
  }
  if (walk.failure()) return ToStatus(*walk.failure(), absl::StrCat("read what ", table, " owes"));
  return backlog;
}

absl::StatusOr<Backlog> CountBacklog(client::Client& client, const std::string& table) {
  return ReadBacklog(client, table, api::ReadOwedRequest::COUNT_ONLY,
                     [](uint32_t, const client::OwedPage&) { return absl::OkStatus(); });
}

std::string ShownReason(const client::OwedRow& row) {
  return WithoutOldMessage(row.refusal).value_or(row.refusal);
}

absl::Status RewriteOldReasons(client::Client& client, const std::string& table,
                               std::chrono::milliseconds limit, const std::stop_token& stop) {
  const auto rewrite = [&](uint32_t, const client::OwedPage& page) {
    if (stop.stop_requested()) return StoppedError();
    std::vector<client::Receipt> receipts;
    for (const client::OwedRow& row : page.rows) {
      if (auto reason = WithoutOldMessage(row.refusal))
        receipts.push_back({row.key, row.version, *std::move(reason)});
    }
    const client::Result<client::Nothing> sent = SendReceipts(client, std::move(receipts), limit);
    return sent.ok() ? absl::OkStatus() : ToStatus(sent.failure(), "rewrite reasons");
  };
  return ReadBacklog(client, table, api::ReadOwedRequest::ASIDE, rewrite).status();
}

absl::StatusOr<Backlog> SampleRefused(client::Client& client, const std::string& table,
                                      size_t limit, std::vector<RefusedRow>& rows) {
  Backlog backlog;
  int pages_left = kSamplePagesLimit;
  client::BlockingWalk walk(client);
  while (const std::optional<WalkStep> step = walk.Next()) {
    client::OwedOptions options;
    options.Rows(rows.size() < limit ? api::ReadOwedRequest::ASIDE
                                     : api::ReadOwedRequest::COUNT_ONLY);
    client::Result<client::OwedPage> page =
        client.ReadOwed(table, step->range.group, options.After(step->after).FollowSplits()).Wait();
    if (page.ok() && !page->after.empty() &&
        (rows.size() + page->rows.size() >= limit || --pages_left < 0)) {
      page->after.clear();
    }
    if (!walk.Advance(*step, page)) continue;
    for (const client::OwedRow& row : page->rows) {
      if (rows.size() < limit) rows.push_back({row.key, ShownReason(row)});
    }
    if (page->after.empty()) backlog.Add(*page);
  }
  if (walk.failure()) return ToStatus(*walk.failure(), absl::StrCat("read what ", table, " owes"));
  return backlog;
}

absl::StatusOr<Backlog> DrainBacklog(client::Client& client, const std::string& table,
                                     std::chrono::milliseconds limit, const std::stop_token& stop) {
  const auto until = std::chrono::steady_clock::now() + limit;
  // Each group's log time at the first look. A half of a split gets a later time, which is safe.
  std::map<uint32_t, uint64_t> begun;
  const auto settled = [&](uint32_t group, const client::OwedPage& page) {
    const uint64_t mark = begun.emplace(group, page.now).first->second;
    const bool old = std::any_of(page.rows.begin(), page.rows.end(),
                                 [&](const client::OwedRow& row) { return row.since <= mark; });
    if (!old) return absl::OkStatus();
    return absl::UnavailableError(
        absl::StrCat(page.waiting, " rows still wait in group ", group,
                     ". Is `fastpath-pair run` active? Its log tells why it cannot write"));
  };
  // Notes the times of all groups at once. After a failure the loop notes the others.
  ReadBacklog(client, table, api::ReadOwedRequest::COUNT_ONLY, settled).IgnoreError();
  while (!stop.stop_requested()) {
    absl::StatusOr<Backlog> backlog =
        ReadBacklog(client, table, api::ReadOwedRequest::WAITING, settled);
    if (!absl::IsUnavailable(backlog.status())) return backlog;
    if (std::chrono::steady_clock::now() >= until) {
      return absl::DeadlineExceededError(
          absl::StrCat("the changes of ", table,
                       " did not reach PostgreSQL in time: ", backlog.status().message()));
    }
    SleepFor(kSlice, stop);
  }
  return StoppedError();
}

}  // namespace fastpath::hybrid
