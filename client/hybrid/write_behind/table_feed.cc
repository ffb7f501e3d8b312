#include "client/hybrid/write_behind/table_feed.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/rows/launch.h"
#include "client/hybrid/rows/receipts.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/ended_table.h"
#include "client/internal/walk/blocking_walk.h"
#include "partition/model/changes.h"
#include "partition/protocol/key_share.h"

namespace fastpath::hybrid {
namespace {

// A step waits for Fastpath three times, so few steps keep the delay short. A page has about 1 MiB
// at most.
constexpr size_t kStepGroups = 32;
constexpr uint32_t kStepPageRows = 250;
constexpr uint64_t kOwedPageBytes = 1u << 20;
// Then a step reads no further page. Decoded, long lists take 30 times their size.
constexpr uint64_t kStepBytes = kOwedPageBytes;
// A row that is refused again costs about two transactions, so these steps have one short page.
constexpr uint32_t kRetryPageRows = 32;
constexpr std::chrono::hours kPruneEndedEvery{1};

uint32_t StepPageRowsOf(const GroupRange& range) {
  return std::min(KeyShare(range.first, range.last).Scale(kStepPageRows), model::kChangePageRows);
}

uint64_t LikelyPageBytes(const client::OwedPage& counts, const GroupRange& range) {
  const uint64_t row_bytes = counts.bytes / (counts.waiting + counts.aside);
  return std::min({counts.bytes, row_bytes * StepPageRowsOf(range), kOwedPageBytes});
}

size_t MemoryOfOwed(const client::OwedRow& row) {
  size_t bytes = MemoryOfItem(row.values);
  for (const client::EndedDrafts& ended : row.ended) bytes += MemoryOfItem(ended.values);
  return bytes;
}

// The row stays owed. But PostgreSQL has its ended drafts, which an earlier version covers.
std::optional<client::Receipt> ReceiptOfEnded(const client::OwedRow& row) {
  if (row.ended.empty() || row.ended.back().at >= row.version) return std::nullopt;
  return client::Receipt{row.key, row.ended.back().at, ""};
}

uint64_t OlderOf(uint64_t oldest_us, const client::OwedRow& row) {
  return oldest_us == 0 ? row.since : std::min(oldest_us, row.since);
}

}  // namespace

// If the walk cannot use the groups, it asks for another map. A first map never makes it give up.
FeedPass::FeedPass(api::ReadOwedRequest::Rows rows, const absl::StatusOr<GroupRanges>& groups,
                   int maps_limit)
    : rows(rows), walk(BucketWalk()), maps_left(maps_limit) {
  walk->Plan(groups).IgnoreError();
  TakeSteps();
}

void FeedPass::TakeSteps(uint64_t oldest_us) {
  while (std::optional<WalkStep> step = walk->Next()) {
    cursors.push_back({*std::move(step), oldest_us});
  }
}

TableFeed::TableFeed(FeedLinks& links, std::string table, const std::vector<Mapping>& mappings)
    : links_(links), table_(std::move(table)), writers_(links, table_, mappings) {}

absl::Status TableFeed::PlanRest(FeedPass& pass) {
  if (pass.maps_left-- == 0) {
    pass.walk.reset();
    return absl::UnavailableError("a group of Fastpath has split, but no map shows its halves yet");
  }
  const client::Result<api::Map> map = client::PlanWalk(links_.client, *pass.walk, kFeedCallLimit);
  if (!map.ok()) {
    pass.walk.reset();
    return ToStatus(map.failure(), "list the groups");
  }
  pass.TakeSteps();
  return absl::OkStatus();
}

PendingIfKept<client::OwedPage> TableFeed::StartRead(const FeedPass::Cursor& cursor,
                                                     api::ReadOwedRequest::Rows rows) {
  client::OwedOptions options;
  options.Rows(rows).Deadline(kFeedCallLimit);
  options.FollowSplits();
  options.Limit(rows == api::ReadOwedRequest::ASIDE ? kRetryPageRows
                                                    : StepPageRowsOf(cursor.step.range));
  return Launch(
      links_.client.ReadOwed(table_, cursor.step.range.group, options.After(cursor.step.after)),
      [claim = claim_, group = cursor.step.range.group](const client::OwedPage& page) {
        size_t bytes = 0;
        for (const client::OwedRow& row : page.rows) bytes += MemoryOfOwed(row);
        return claim->AddOrOverdraw(group, bytes);
      });
}

// The groups' counts tell how many pages fit into the step. They are the page of an idle group.
std::vector<TableFeed::GroupRead> TableFeed::StartReads(FeedPass& pass) {
  const bool retry = pass.rows == api::ReadOwedRequest::ASIDE;
  std::vector<GroupRead> asked;
  while (!pass.cursors.empty() && asked.size() < (retry ? 1 : kStepGroups)) {
    const FeedPass::Cursor& cursor = pass.cursors.front();
    asked.push_back(
        {cursor, StartRead(cursor, retry ? pass.rows : api::ReadOwedRequest::COUNT_ONLY)});
    pass.cursors.pop_front();
  }
  if (retry) return asked;
  std::vector<GroupRead> reads;
  std::vector<FeedPass::Cursor> later;
  uint64_t bytes = 0;
  for (GroupRead& read : asked) {
    client::Result<client::OwedPage> counts = read.pending.get().value();  // It has no rows.
    const bool with_aside = pass.rows == api::ReadOwedRequest::ALL;
    if (!counts.ok() || counts->waiting + (with_aside ? counts->aside : 0) == 0) {
      reads.push_back({std::move(read.cursor), {}, std::move(counts)});
    } else if (bytes < kStepBytes) {
      bytes += LikelyPageBytes(*counts, read.cursor.step.range);
      reads.push_back({read.cursor, StartRead(read.cursor, pass.rows)});
    } else {
      later.push_back(std::move(read.cursor));
    }
  }
  pass.cursors.insert(pass.cursors.begin(), later.begin(), later.end());
  return reads;
}

absl::Status TableFeed::Read(FeedPass& pass, std::vector<GroupPage>& pages) {
  const bool retry = pass.rows == api::ReadOwedRequest::ASIDE;
  absl::Status status;
  bool refused = false;
  for (auto& [cursor, pending, known] : StartReads(pass)) {
    if (!known) known = pending.get();
    if (!known) {
      pass.cursors.push_front(std::move(cursor));
      refused = true;
      continue;
    }
    client::Result<client::OwedPage>& page = *known;
    if (page.code() == api::GROUP_SPLIT) {
      pass.walk->Split(cursor.step);
      continue;
    }
    if (!page.ok()) {
      status.Update(ToStatus(
          page.failure(), absl::StrCat("read the owed rows of group ", cursor.step.range.group)));
      continue;
    }
    uint64_t oldest_us = cursor.oldest_us;
    for (const client::OwedRow& row : page->rows) oldest_us = OlderOf(oldest_us, row);
    if (!retry) links_.metrics.NoteGroup(table_, cursor.step.range, *page, oldest_us);
    pass.saw_aside |= page->aside > 0;
    pages.push_back({std::move(cursor), std::move(*page)});
  }
  pass.lacks_room = refused && std::ranges::all_of(pages, [](const GroupPage& read) {
                      return read.page.rows.empty();
                    });
  return status;
}

// It also reports a missing privilege before the first DELETE needs it.
absl::Status TableFeed::Prune() {
  const auto now = std::chrono::steady_clock::now();
  if (now < prune_due_ || !HasDrafts(writers_.mappings())) return absl::OkStatus();
  absl::Status status = links_.Connect();
  if (status.ok()) status = PruneEnded(*links_.postgres, table_);
  if (!status.ok()) return links_.postgres.reset(), status;
  prune_due_ = now + kPruneEndedEvery;
  return status;
}

absl::Status TableFeed::NoteHistory(const std::vector<GroupPage>& pages) {
  if (!links_.postgres || !writers_.leads_rows()) return absl::OkStatus();
  std::vector<const client::OwedPage*> read;
  read.reserve(pages.size());
  for (const GroupPage& each : pages) read.push_back(&each.page);
  return history_.Note(links_.client, *links_.postgres, read);
}

absl::StatusOr<std::vector<client::Receipt>> TableFeed::Write(std::vector<GroupPage>& pages,
                                                              FeedPass& pass) {
  std::vector<client::Receipt> late;
  const bool idle = std::all_of(pages.begin(), pages.end(),
                                [](const GroupPage& read) { return read.page.rows.empty(); });
  // Without rows the check only warns early, so its failure is no error.
  if (idle && !NoteHistory(pages).ok()) links_.postgres.reset();
  if (idle && writers_.calm()) return late;
  absl::Status status = writers_.Prepare();
  if (status.ok() && !idle) status = NoteHistory(pages);
  if (!status.ok()) return status;
  OwedBatch rows;
  std::vector<std::pair<GroupPage*, size_t>> places;
  for (GroupPage& read : pages) {
    const RowTimes times{read.page.now, history_.LostBefore(read.page)};
    for (client::OwedRow& row : read.page.rows) {
      client::Item values = std::exchange(row.values, {});  // The page needs them no more.
      rows.entries.push_back({row, times, row.since - read.page.shift_us, places.size()});
      rows.entries.back().row.values = std::move(values);
      places.emplace_back(&read, read.waits.size());
      read.waits.push_back(true);
    }
  }
  const absl::StatusOr<std::vector<OwedBatch>> ended =
      writers_.Write(std::move(rows), pass.steps++, pass.rows == api::ReadOwedRequest::ASIDE);
  if (!ended.ok()) return ended.status();
  if (!writers_.shared() && !writers_.failure().ok()) return writers_.failure();
  for (const OwedBatch& batch : *ended) {
    for (const OwedBatch::Entry& entry : batch.entries) {
      GroupPage* const read = batch.late ? nullptr : places[entry.place].first;
      std::vector<client::Receipt>& receipts = read == nullptr ? late : read->receipts;
      const RowOutcome::Kind kind = entry.outcome.kind;
      if (kind == RowOutcome::Kind::kLocked || kind == RowOutcome::Kind::kUnknownRow) {
        if (const auto receipt = ReceiptOfEnded(entry.row)) receipts.push_back(*receipt);
        continue;
      }
      AddReceipt(entry, pass, receipts);
      if (read != nullptr) read->waits[places[entry.place].second] = false;
    }
  }
  return late;
}

void TableFeed::AddReceipt(const OwedBatch::Entry& entry, FeedPass& pass,
                           std::vector<client::Receipt>& receipts) {
  const client::OwedRow& row = entry.row;
  std::string refusal = Words(entry.outcome.refusal);
  if (entry.outcome.kind == RowOutcome::Kind::kWritten) {
    ++pass.written;
    links_.metrics.NoteWritten(table_, entry.since_us, NowUs());
  } else if (entry.outcome.kind == RowOutcome::Kind::kRefused) {
    if (!row.refusal.empty() && refusal.starts_with(row.refusal)) return;
    if (pass.refused++ == 0) {  // One line for each pass.
      spdlog::warn("owed_row_set_aside table={} key=\"{}\" reason=\"{}\"", table_,
                   absl::Utf8SafeCEscape(KeyValueText(row.key.partition)), refusal);
    }
  }
  receipts.push_back({row.key, row.version, std::move(refusal)});
}

// If a group has split since its page was read, its receipts go to the halves.
absl::Status TableFeed::Settle(const std::vector<GroupPage>& pages,
                               std::vector<client::Receipt> by_key) {
  const client::CallOptions options = client::CallOptions(kFeedCallLimit).FollowSplits();
  std::vector<std::pair<Pending<client::Nothing>, const GroupPage*>> calls;
  for (const GroupPage& read : pages) {
    if (read.receipts.empty()) continue;
    const uint32_t group = read.cursor.step.range.group;
    calls.emplace_back(Launch(links_.client.SettleOwed(table_, group, read.receipts, options)),
                       &read);
  }
  absl::Status status;
  const auto note = [&status](const client::Result<client::Nothing>& settled) {
    if (!settled.ok()) status.Update(ToStatus(settled.failure(), "settle owed rows"));
  };
  for (auto& [call, read] : calls) {
    const client::Result<client::Nothing> settled = call.get();
    if (settled.code() == api::GROUP_SPLIT) {
      by_key.insert(by_key.end(), read->receipts.begin(), read->receipts.end());
    } else {
      note(settled);
    }
  }
  while (status.ok() && !by_key.empty()) {  // No group gets more than a page has.
    const auto first = by_key.end() - std::min<ptrdiff_t>(std::ssize(by_key), kStepPageRows);
    note(SendReceipts(links_.client, {first, by_key.end()}, kFeedCallLimit));
    by_key.erase(first, by_key.end());
  }
  return status;
}

absl::Status TableFeed::Advance(const GroupPage& read, FeedPass& pass) {
  const WalkStep& step = read.cursor.step;
  uint64_t oldest_us = read.cursor.oldest_us;
  for (size_t i = 0; i < read.waits.size(); ++i) {
    if (read.waits[i]) oldest_us = OlderOf(oldest_us, read.page.rows[i]);
  }
  if (read.page.after.empty() && pass.rows == api::ReadOwedRequest::WAITING) {
    links_.metrics.NoteGroup(table_, step.range, read.page, oldest_us);
  }
  absl::Status status = pass.walk->Advance(step, read.page.covered, read.page.after);
  pass.TakeSteps(oldest_us);
  return status;
}

absl::Status TableFeed::Step(FeedPass& pass) {
  if (pass.cursors.empty()) return PlanRest(pass);
  claim_ = std::make_shared<MemoryClaim>();
  const absl::Cleanup release = [this] { claim_.reset(); };
  std::vector<GroupPage> pages;
  absl::Status status = Read(pass, pages);
  absl::StatusOr<std::vector<client::Receipt>> late = Write(pages, pass);
  if (!late.ok()) return links_.postgres.reset(), late.status();
  status.Update(Settle(pages, *std::move(late)));
  for (const GroupPage& read : pages) status.Update(Advance(read, pass));
  if (pass.done()) status.Update(Prune());
  return status;
}

}  // namespace fastpath::hybrid
