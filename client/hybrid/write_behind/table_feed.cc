#include "client/hybrid/write_behind/table_feed.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/rows/launch.h"
#include "client/hybrid/rows/receipts.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/commit_rows.h"
#include "client/hybrid/write_behind/ended_table.h"
#include "client/hybrid/write_behind/lost_versions.h"
#include "client/hybrid/write_behind/new_columns.h"
#include "client/walk/blocking_walk.h"

namespace fastpath::hybrid {
namespace {

// A step waits for Fastpath three times, so few steps keep the delay short. A page has about 1 MiB
// at most.
constexpr size_t kStepGroups = 32;
constexpr uint32_t kStepPageRows = 250;
// A row that is refused again costs about two transactions, so these steps have one short page.
constexpr uint32_t kRetryPageRows = 32;
constexpr std::chrono::seconds kCatalogueAgeLimit{10};
constexpr std::chrono::hours kPruneEndedEvery{1};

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
    : links_(links), table_(std::move(table)) {
  for (const Mapping& mapping : mappings) {
    if (mapping.into == table_) mappings_.push_back(mapping);
  }
}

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

absl::Status TableFeed::Read(FeedPass& pass, std::vector<GroupPage>& pages) {
  const bool retry = pass.rows == api::ReadOwedRequest::ASIDE;
  client::OwedOptions options;
  options.Rows(pass.rows).Limit(retry ? kRetryPageRows : kStepPageRows).Deadline(kFeedCallLimit);
  options.FollowSplits();
  std::vector<Pending<client::OwedPage>> reads;
  for (const FeedPass::Cursor& cursor : pass.cursors) {
    reads.push_back(Launch(
        links_.client.ReadOwed(table_, cursor.step.range.group, options.After(cursor.step.after))));
    if (retry || reads.size() == kStepGroups) break;
  }
  absl::Status status;
  for (Pending<client::OwedPage>& read : reads) {
    FeedPass::Cursor cursor = std::move(pass.cursors.front());
    pass.cursors.pop_front();
    client::Result<client::OwedPage> page = read.get();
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
    std::vector<RowOutcome> outcomes(page->rows.size());
    pages.push_back({std::move(cursor), std::move(*page), std::move(outcomes)});
  }
  return status;
}

absl::Status TableFeed::Connect() {
  if (links_.postgres) return absl::OkStatus();
  absl::StatusOr<Postgres> postgres = ConnectForWriting(links_.options);
  if (!postgres.ok()) return postgres.status();
  links_.postgres.emplace(*std::move(postgres));
  return absl::OkStatus();
}

// It also reports a missing privilege before the first DELETE needs it.
absl::Status TableFeed::Prune() {
  const auto now = std::chrono::steady_clock::now();
  if (now < prune_due_ || std::ranges::none_of(mappings_, &Mapping::EndsDrafts)) {
    return absl::OkStatus();
  }
  absl::Status status = Connect();
  if (status.ok()) status = PruneEnded(*links_.postgres, table_);
  if (!status.ok()) return links_.postgres.reset(), status;
  prune_due_ = now + kPruneEndedEvery;
  return status;
}

// Runs after the rows were read. The leader changes only while nothing is owed, so the rows belong
// to the leader that is found here, or they are stale.
absl::Status TableFeed::Prepare() {
  const client::Result<api::Table> table =
      links_.client.DescribeTable(table_, kFeedCallLimit).Wait();
  if (!table.ok()) return ToStatus(table.failure(), absl::StrCat("look at the table ", table_));
  if (absl::Status status = Connect(); !status.ok()) return status;
  const Led led =
      table->write_behind().items() || table->write_behind().unfed() ? Led::kRows : Led::kDrafts;
  const auto now = std::chrono::steady_clock::now();
  const bool same = led == led_ && table->revision() == target_.revision();
  if (prepared_ && same && now - *prepared_ < kCatalogueAgeLimit) return absl::OkStatus();
  writers_.clear();
  for (const Mapping& mapping : mappings_) {
    if (led == Led::kDrafts && mapping.write_behind.empty()) continue;
    absl::StatusOr<EntityTable> writer = EntityTable::Read(*links_.postgres, mapping);
    if (!writer.ok()) return writer.status();
    if (absl::Status bad = CheckWritable(*links_.postgres, *writer, led); !bad.ok()) return bad;
    writers_.push_back(*std::move(writer));
  }
  if (led == Led::kRows && writers_.size() > 1) {
    return absl::FailedPreconditionError(
        "Fastpath leads the table, so it can have only one mapping");
  }
  led_ = led;
  target_ = *table;
  prepared_ = now;
  return absl::OkStatus();
}

absl::Status TableFeed::CheckColumns() {
  prepared_.reset();
  if (absl::Status status = Prepare(); !status.ok()) return links_.postgres.reset(), status;
  for (const EntityTable& writer : writers_) {
    const std::vector<std::string> names = NewAttributes(writer, target_);
    if (names.empty()) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("new columns are not written behind (", absl::StrJoin(names, ", "),
                     "): run `fastpath-pair mode ", writer.mapping().name,
                     " fastpath`, or name them in `leave`"));
  }
  return absl::OkStatus();
}

// At most one mapping fits a key. If none does, the last one refuses the row.
size_t TableFeed::WriterOf(const client::Key& key) const {
  size_t index = 0;
  while (index + 1 < writers_.size() && !writers_[index].KeyTexts(key).ok()) ++index;
  return index;
}

absl::Status TableFeed::NoteHistory(const std::vector<GroupPage>& pages) {
  if (!links_.postgres) return absl::OkStatus();
  std::vector<const client::OwedPage*> read;
  read.reserve(pages.size());
  for (const GroupPage& each : pages) read.push_back(&each.page);
  return history_.Note(links_.client, *links_.postgres, read);
}

absl::Status TableFeed::Write(std::vector<GroupPage>& pages) {
  const bool idle = std::all_of(pages.begin(), pages.end(),
                                [](const GroupPage& read) { return read.page.rows.empty(); });
  // Without rows the check only warns early, so its failure is no error.
  if (idle && !NoteHistory(pages).ok()) links_.postgres.reset();
  // A mapping that cannot be written is reported before its first draft.
  if (idle && (prepared_ || mappings_.front().drafts_of_table.empty())) return absl::OkStatus();
  if (absl::Status status = Prepare(); !status.ok() || idle) return status;
  if (writers_.empty())
    return absl::FailedPreconditionError(
        "rows are owed, but no mapping of the table has write_behind");
  if (absl::Status noted = NoteHistory(pages); !noted.ok()) return noted;
  std::vector<OwedRows> rows(writers_.size());
  std::vector<std::vector<RowOutcome*>> outcomes(writers_.size());
  std::vector<std::vector<RowTimes>> times(writers_.size());
  for (GroupPage& read : pages) {
    const LostStamps lost = history_.LostBefore(read.page);
    for (size_t i = 0; i < read.page.rows.size(); ++i) {
      const size_t writer = WriterOf(read.page.rows[i].key);
      rows[writer].push_back(&read.page.rows[i]);
      outcomes[writer].push_back(&read.outcomes[i]);
      times[writer].push_back({read.page.now, lost});
    }
  }
  for (size_t writer = 0; writer < writers_.size(); ++writer) {
    if (rows[writer].empty()) continue;
    // CommitRows gives up after some waits for locks. Those rows must not always come first.
    const size_t first = random_() % rows[writer].size();
    absl::c_rotate(rows[writer], rows[writer].begin() + first);
    absl::c_rotate(outcomes[writer], outcomes[writer].begin() + first);
    absl::c_rotate(times[writer], times[writer].begin() + first);
    auto committed = CommitOverLostVersions(links_.client, *links_.postgres, writers_[writer], led_,
                                            rows[writer], times[writer]);
    if (!committed.ok()) return committed.status();
    for (size_t i = 0; i < committed->size(); ++i)
      *outcomes[writer][i] = std::move((*committed)[i]);
  }
  return absl::OkStatus();
}

std::vector<client::Receipt> TableFeed::ReceiptsOf(const GroupPage& read, FeedPass& pass) {
  const int64_t now_us = NowUs();
  std::vector<client::Receipt> receipts;
  for (size_t i = 0; i < read.outcomes.size(); ++i) {
    const client::OwedRow& row = read.page.rows[i];
    const RowOutcome& outcome = read.outcomes[i];
    if (outcome.kind == RowOutcome::Kind::kLocked) continue;
    std::string refusal = Words(outcome.refusal);
    if (outcome.kind == RowOutcome::Kind::kWritten) {
      ++pass.written;
      links_.metrics.NoteWritten(table_, row.since - read.page.shift_us, now_us);
    } else if (outcome.kind == RowOutcome::Kind::kRefused) {
      if (!row.refusal.empty() && refusal.starts_with(row.refusal)) continue;
      if (pass.refused++ == 0) {  // One line for each pass.
        spdlog::warn("owed_row_set_aside table={} key=\"{}\" reason=\"{}\"", table_,
                     absl::Utf8SafeCEscape(KeyValueText(row.key.partition)), refusal);
      }
    }
    receipts.push_back({row.key, row.version, std::move(refusal)});
  }
  return receipts;
}

// If a group has split since its page was read, its receipts go to the halves.
absl::Status TableFeed::Settle(const std::vector<GroupPage>& pages, FeedPass& pass) {
  const client::CallOptions options = client::CallOptions(kFeedCallLimit).FollowSplits();
  std::vector<std::pair<Pending<client::Nothing>, std::vector<client::Receipt>>> calls;
  for (const GroupPage& read : pages) {
    std::vector<client::Receipt> receipts = ReceiptsOf(read, pass);
    if (receipts.empty()) continue;
    Pending<client::Nothing> call =
        Launch(links_.client.SettleOwed(table_, read.cursor.step.range.group, receipts, options));
    calls.emplace_back(std::move(call), std::move(receipts));
  }
  absl::Status status;
  const auto note = [&status](const client::Result<client::Nothing>& settled) {
    if (!settled.ok()) status.Update(ToStatus(settled.failure(), "settle owed rows"));
  };
  std::vector<client::Receipt> for_halves;
  for (auto& [call, receipts] : calls) {
    const client::Result<client::Nothing> settled = call.get();
    if (settled.code() == api::GROUP_SPLIT) {
      for_halves.insert(for_halves.end(), receipts.begin(), receipts.end());
    } else {
      note(settled);
    }
  }
  note(SendReceipts(links_.client, std::move(for_halves), kFeedCallLimit));
  return status;
}

absl::Status TableFeed::Advance(const GroupPage& read, FeedPass& pass) {
  const WalkStep& step = read.cursor.step;
  uint64_t oldest_us = read.cursor.oldest_us;
  for (size_t i = 0; i < read.outcomes.size(); ++i) {
    if (read.outcomes[i].kind == RowOutcome::Kind::kLocked)
      oldest_us = OlderOf(oldest_us, read.page.rows[i]);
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
  std::vector<GroupPage> pages;
  absl::Status status = Read(pass, pages);
  if (absl::Status written = Write(pages); !written.ok()) {
    links_.postgres.reset();
    prepared_.reset();
    return written;
  }
  status.Update(Settle(pages, pass));
  for (const GroupPage& read : pages) status.Update(Advance(read, pass));
  if (pass.done()) status.Update(Prune());
  return status;
}

}  // namespace fastpath::hybrid
