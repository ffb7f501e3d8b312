#include "client/hybrid/write_behind/feed_writers.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/projector/prefixes.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/commit_rows.h"
#include "client/hybrid/write_behind/keep_ended.h"
#include "client/hybrid/write_behind/new_columns.h"
#include "client/hybrid/write_behind/own_guard.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kCatalogueAgeLimit{10};
constexpr std::chrono::milliseconds kRereadMissingTableAfter{400};
constexpr std::chrono::milliseconds kQuickCommitLimit{150};

absl::Status CommitBatch(FeedLinks& links, const EntityTable& table, Led led, OwedBatch& batch) {
  OwedRows rows;
  std::vector<RowTimes> times;
  for (const OwedBatch::Entry& entry : batch.entries) {
    rows.push_back(&entry.row);
    times.push_back(entry.times);
  }
  if (rows.empty()) return absl::OkStatus();
  if (std::ranges::any_of(rows, [](const client::OwedRow* row) { return !row->ended.empty(); })) {
    if (absl::Status kept = KeepEnded(*links.postgres, table, rows); !kept.ok()) return kept;
    links.metrics.NoteEnded();
  }
  auto outcomes = led == Led::kRows
                      ? CommitOverLostVersions(links.client, *links.postgres, table, rows, times)
                      : CommitRows(*links.postgres, table, led, rows);
  for (size_t i = 0; outcomes.ok() && i < rows.size(); ++i) {
    batch.entries[i].outcome = std::move((*outcomes)[i]);
  }
  return outcomes.status();
}

}  // namespace

absl::Status FeedLinks::Connect() {
  if (postgres) return absl::OkStatus();
  absl::StatusOr<Postgres> made = ConnectForWriting(options);
  if (!made.ok()) return made.status();
  postgres.emplace(*std::move(made));
  return absl::OkStatus();
}

FeedWriters::FeedWriters(FeedLinks& links, std::string table, const std::vector<Mapping>& mappings)
    : links_(links), table_(std::move(table)) {
  for (const Mapping& mapping : mappings) {
    if (mapping.into == table_) mappings_.push_back(mapping);
  }
}

bool FeedWriters::calm() const {
  if (!led_) return mappings_.front().drafts_of_table.empty();
  return std::ranges::all_of(writers_, [](const Writer& writer) {
    return writer.checked && writer.failure.ok() &&
           std::ranges::none_of(writer.slots,
                                [](const Slot& slot) { return slot.running.valid(); });
  });
}

absl::Status FeedWriters::failure() const {
  absl::Status status;
  for (const Writer& writer : writers_) status.Update(writer.failure);
  return status;
}

// The leader changes only while nothing is owed, so the rows belong to the leader that is found
// here, or they are stale.
absl::Status FeedWriters::Prepare() {
  const client::Result<api::Table> table =
      links_.client.DescribeTable(table_, kFeedCallLimit).Wait();
  if (!table.ok()) return ToStatus(table.failure(), absl::StrCat("look at the table ", table_));
  const Led led =
      table->write_behind().items() || table->write_behind().unfed() ? Led::kRows : Led::kDrafts;
  if (led == Led::kRows && mappings_.size() > 1) {
    return absl::FailedPreconditionError(
        "Fastpath leads the table, so it can have only one mapping");
  }
  if (std::exchange(led_, led) != led) {
    writers_.clear();
    for (const Mapping& mapping : mappings_) {
      if (led == Led::kRows || !mapping.write_behind.empty())
        writers_.push_back({&mapping, PrefixesOf(mapping)});
    }
  }
  if (table->revision() != target_.revision()) {
    for (Writer& writer : writers_) writer.read_due = {};
  }
  target_ = *table;
  const absl::Status status = links_.Connect();
  return status.ok() && led == Led::kRows ? kVersionsTable.Ensure(*links_.postgres) : status;
}

absl::Status FeedWriters::Describe(Writer& writer) {
  if (Clock::now() < writer.read_due) return absl::OkStatus();
  absl::StatusOr<EntityTable> table =
      EntityTable::Read(*links_.postgres, links_.client, *writer.mapping);
  if (!table.ok() && !absl::IsFailedPrecondition(table.status())) return table.status();
  if (!table.ok()) writer.failure = table.status();
  writer.table = table.ok() ? std::make_shared<EntityTable>(*std::move(table)) : nullptr;
  writer.read_due = Clock::now() + (writer.table ? kCatalogueAgeLimit : kRereadMissingTableAfter);
  writer.checked = false;
  return absl::OkStatus();
}

absl::Status FeedWriters::CheckColumns() {
  absl::Status status = Prepare();
  if (status.ok() && led_ != Led::kRows) return status;
  if (status.ok()) {
    writers_.front().read_due = {};
    status = Describe(writers_.front());
  }
  if (!status.ok()) return links_.postgres.reset(), status;
  const Writer& writer = writers_.front();
  if (writer.table == nullptr) return writer.failure;
  if (target_.write_behind().items()) status = CheckOwnGuard(*links_.postgres, *writer.table);
  if (absl::IsFailedPrecondition(status) && !target_.read_only()) {
    api::UpdateTableRequest stop;
    stop.set_name(table_);
    stop.set_if_revision(target_.revision());  // The way back removes the guard after a change.
    stop.set_read_only(true);
    (void)links_.client.UpdateTable(stop, kFeedCallLimit).Wait();  // The next look repeats it.
  }
  if (status.ok() && target_.write_behind().items())
    status = CheckRowsAreOwn(*links_.postgres, *writer.table);
  if (!status.ok()) return links_.postgres.reset(), status;
  const std::vector<std::string> names = NewAttributes(*writer.table, target_);
  if (names.empty()) return CheckNoNewSecret(links_.client, *writer.table);
  return absl::FailedPreconditionError(absl::StrCat(
      "new columns are not written behind (", absl::StrJoin(names, ", "),
      "): run `fastpath-pair mode ", writer.mapping->name, " fastpath`, or name them in `leave`"));
}

// At most one mapping fits a key. If none does, the last one refuses the row.
absl::StatusOr<size_t> FeedWriters::WriterOf(const client::Key& key) {
  if (writers_.empty()) {
    return absl::FailedPreconditionError(
        "rows are owed, but no mapping of the table has write_behind");
  }
  size_t fallback = writers_.size() - 1;
  for (size_t i = 0; shared() && i < writers_.size(); ++i) {
    Writer& writer = writers_[i];
    if (!HasPrefixes(key, writer.prefixes)) continue;
    if (absl::Status status = Describe(writer); !status.ok()) return status;
    if (writer.table == nullptr) {
      fallback = i;  // The row may be its own, and waits.
    } else if (writer.table->KeyTexts(key).ok()) {
      return i;
    }
  }
  return fallback;
}

std::future<FeedWriters::Result> FeedWriters::Begin(Writer& writer, OwedBatch batch) {
  // CommitRows gives up after some waits for locks. Those rows must not always come first.
  if (auto& entries = batch.entries; !entries.empty()) {
    absl::c_rotate(entries, entries.begin() + random_() % entries.size());
  }
  const auto result = std::make_shared<std::promise<Result>>();
  std::future<Result> future = result->get_future();
  FeedLinks::Commit commit = [result, table = writer.table, led = *led_, batch = std::move(batch),
                              checked =
                                  std::exchange(writer.checked, true)](FeedLinks& links) mutable {
    absl::Status status = links.Connect();
    const auto begun = Clock::now();
    if (status.ok() && !checked) status = CheckWritable(*links.postgres, *table, led);
    if (status.ok()) status = CommitBatch(links, *table, led, batch);
    if (!status.ok()) links.postgres.reset();
    result->set_value({std::move(batch), status, Clock::now() - begun > kQuickCommitLimit});
    return status.ok();
  };
  if (shared() && links_.hand_over) {
    links_.hand_over(writer.mapping->name, std::move(commit));
  } else {
    commit(links_);
  }
  return future;
}

void FeedWriters::Collect(Writer& writer, Slot& slot, bool late, std::vector<OwedBatch>& ended) {
  if (!slot.running.valid()) return;
  writer.slow = slot.running.wait_for(Clock::duration()) != std::future_status::ready;
  if (writer.slow) return;
  Result result = slot.running.get();
  writer.slow = result.slow || !result.status.ok();
  if (writer.table != nullptr) writer.failure = result.status;
  if (result.status.ok()) {
    ended.emplace_back(std::move(result.batch)).late = late;
  } else {
    writer.read_due = {};
    writer.checked = false;
  }
}

absl::StatusOr<std::vector<OwedBatch>> FeedWriters::Write(OwedBatch rows, size_t step, bool retry) {
  std::vector<OwedBatch> batches(writers_.size());
  for (OwedBatch::Entry& entry : rows.entries) {
    const absl::StatusOr<size_t> writer = WriterOf(entry.row.key);
    if (!writer.ok()) return writer.status();
    batches[*writer].entries.push_back(std::move(entry));
  }
  std::vector<OwedBatch> ended;
  std::vector<Writer*> begun;
  for (size_t i = 0; i < writers_.size(); ++i) {
    Writer& writer = writers_[i];
    for (Slot& each : writer.slots) Collect(writer, each, /*late=*/true, ended);
    Slot& slot = writer.slots[retry];
    if (step == 0 && !std::exchange(slot.missed, false)) slot.next_step = 0;
    // A mapping that cannot be written is reported before its first draft.
    if (step < slot.next_step || (batches[i].entries.empty() && writer.checked)) continue;
    slot.missed = slot.running.valid();
    if (slot.missed) continue;
    absl::Status status = links_.Connect();
    if (status.ok()) status = Describe(writer);
    if (!status.ok()) return status;
    if (writer.table == nullptr) continue;
    slot.running = Begin(writer, std::move(batches[i]));
    slot.next_step = step + 1;
    begun.push_back(&writer);
  }
  const auto until = Clock::now() + kQuickCommitLimit;
  for (Writer* const writer : begun) {
    if (!writer->slow) writer->slots[retry].running.wait_until(until);
    Collect(*writer, writer->slots[retry], /*late=*/false, ended);
  }
  return ended;
}

}  // namespace fastpath::hybrid
