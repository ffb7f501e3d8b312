#include "client/hybrid/daemon/fills.h"

#include <spdlog/spdlog.h>

#include <optional>
#include <set>
#include <utility>

#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/rows/memory.h"
#include "client/pages.h"

namespace fastpath::hybrid {
namespace {

constexpr uint64_t kFillRowsPerSecond = 2000;
constexpr std::chrono::milliseconds kFillBurst{500};
constexpr size_t kFillWritesLimit = 2000;  // Above it, no further batch begins.
// Returns the keys of the partition's items. OutOfRange: there are too many.
absl::StatusOr<std::vector<client::Key>> KeysInPartition(client::Client& client,
                                                         const api::Table& table,
                                                         const client::Value& partition) {
  const std::string& sort = table.sort_key().name();
  client::QueryOptions options;
  options.Projection(std::vector{client::Path{client::Path::Step(sort)}})
      .Limit(kFetchRowsLimit + 1);
  std::vector<client::Key> keys;
  for (client::Pages pages(client, table.name(), partition, options); !pages.done();) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), "read a partition's items");
    for (const client::Item& item : page->items) {
      if (const client::Value* value = item.Find(sort))
        keys.emplace_back(table.name(), partition, *value);
    }
    if (keys.size() > kFetchRowsLimit) return absl::OutOfRangeError("too many items");
  }
  return keys;
}

absl::StatusOr<std::vector<client::Projection>> SweepKeys(client::Client& client,
                                                          const SweepOfItems& sweep,
                                                          std::vector<client::Key> keys) {
  std::vector<client::Projection> deletions;
  while (!keys.empty()) {
    std::vector<RowKey> some;
    for (; !keys.empty() && some.size() < client::kBatchGetLimit; keys.pop_back())
      some.push_back({std::move(keys.back())});
    absl::StatusOr<std::vector<client::BatchItem>> read = ReadItems(client, some);
    if (!read.ok()) return read.status();
    std::vector<client::Item> items;
    for (client::BatchItem& each : *read) {
      if (each.item) items.push_back(*std::move(each.item));
    }
    const absl::StatusOr<std::vector<client::Projection>> found = sweep(items);
    if (!found.ok()) return found.status();
    deletions.insert(deletions.end(), found->begin(), found->end());
  }
  return deletions;
}

}  // namespace

// A batch whose rows are on their way to Fastpath.
struct Fills::Writes {
  AskedKeys& asked;
  Batch batch;
  std::vector<absl::Status> outcomes;
  std::stop_source spoiled;  // The snapshot's.
  std::atomic<size_t> open;

  void EndOne(Projector::End end) {
    if (end == Projector::End::kTooOld) spoiled.request_stop();
    if (--open > 0) return;
    for (size_t i = 0; i < outcomes.size(); ++i) {
      if (spoiled.stop_requested()) outcomes[i] = absl::AbortedError("its snapshot has ended");
      asked.End(*batch.copy, batch.keys[i], outcomes[i]);
    }
  }
};

Fills::Fills(const BackfillOptions& options, Mappings& mappings, Projector& projector,
             Records& records, Counters& counters, AskedKeys& asked)
    : client_(records.client()),
      projector_(projector),
      counters_(counters),
      asked_(asked),
      snapshots_(options, mappings, projector, records, counters, asked),
      throttle_(kFillRowsPerSecond, kFillBurst),
      worker_([this](const std::stop_token& stop) { Run(stop); }) {}

void Fills::Run(const std::stop_token& stop) {
  const std::stop_callback end_statements(stop, [this] { snapshots_.RequestStop(); });
  while (const std::optional<Batch> batch = asked_.Take(stop)) {
    if (const absl::Status status = Fill(*batch, stop); !status.ok()) {
      for (const client::Key& key : batch->keys) asked_.End(*batch->copy, key, status);
    }
  }
}

absl::Status Fills::Fill(const Batch& batch, const std::stop_token& stop) {
  const auto due = std::max(throttle_.Charge(0), AskedKeys::Clock::now());
  if (due > batch.came + AskedKeys::kPatience || *writing_ > kFillWritesLimit)
    return AskedKeys::TooManyKeys();
  SleepUntil(due, stop);
  const auto ready = snapshots_.Await(batch.copy->number, stop);
  if (!ready.ok()) return ready.status();
  FillSnapshot& snapshot = **ready;
  const FillSnapshot::Part& part = snapshot.parts.at(batch.copy->number);
  if (batch.partition && !part.has_partition_index) {
    return absl::FailedPreconditionError(
        "no index of PostgreSQL begins with the columns of the partition key");
  }
  counters_.fetched += batch.keys.size();
  absl::StatusOr<FetchedRows> fetched =
      FetchRows(snapshot.postgres, part.copy->binding, batch.keys);
  if (!fetched.ok() && snapshot.give_way.gave_way()) return Fill(batch, stop);
  if (!fetched.ok()) {
    snapshot.spoiled.request_stop();
    spdlog::info("fill_snapshot_ended reason=\"{}\"", Words(fetched.status()));
    return absl::AbortedError("its snapshot has ended");
  }
  throttle_.Charge(fetched->cost);
  absl::StatusOr<std::vector<client::Projection>> deletions = FindDeletions(part, batch, *fetched);
  if (!deletions.ok()) return deletions.status();
  Write(snapshot, batch, *std::move(fetched), *std::move(deletions), stop);
  return absl::OkStatus();
}

absl::StatusOr<std::vector<client::Projection>> Fills::FindDeletions(const FillSnapshot::Part& part,
                                                                     const Batch& batch,
                                                                     FetchedRows& fetched) {
  std::set<std::string> present;
  for (const Row& row : fetched.rows) {
    const absl::StatusOr<client::Key> key = part.copy->binding->mapping.KeyOf(row);
    if (key.ok()) present.insert(KeyBytes(*key));
  }
  const auto has_row = [&](const client::Key& key) { return present.contains(KeyBytes(key)); };
  const bool ambiguous = KeyReader(part.copy->binding).IsAmbiguous();
  std::vector<client::Key> absent;
  for (size_t i = 0; i < batch.keys.size(); ++i) {
    if (!fetched.outcomes[i].ok() || has_row(batch.keys[i])) continue;
    if (ambiguous) {
      fetched.outcomes[i] = absl::FailedPreconditionError("several texts could stand for this key");
    } else {
      absent.push_back(batch.keys[i]);
    }
  }
  if (absent.empty() || part.sweep == nullptr) return std::vector<client::Projection>();
  if (batch.partition) {
    auto all = KeysInPartition(client_, part.copy->table, absent.front().partition);
    if (!all.ok()) return all.status();
    absent = *std::move(all);
    std::erase_if(absent, has_row);
  }
  return SweepKeys(client_, part.sweep, std::move(absent));
}

std::vector<Aside> Fills::FindNotesOfAbsentRows(const FillSnapshot& snapshot, const Batch& batch,
                                                const FetchedRows& fetched) {
  const BindingPtr& binding = snapshot.parts.at(batch.copy->number).copy->binding;
  std::set<std::pair<std::optional<uint64_t>, std::optional<uint64_t>>> filled;
  for (size_t i = 0; i < batch.keys.size(); ++i) {
    const ReadReach reach = ReachOfKey(batch.keys[i]);
    if (fetched.outcomes[i].ok() && projector_.MeetsSetAside({binding->name()}, reach))
      filled.emplace(reach.partition, reach.sort);
  }
  // With an ambiguous key, the fetch may have missed one of the key's rows.
  if (filled.empty() || KeyReader(binding).IsAmbiguous()) return {};
  std::set<std::string> present;
  for (const Row& row : fetched.rows) {
    RowChange change;
    change.relation = binding->relation.id;
    change.now = row;
    present.insert(NotedRow(binding->mapping.RowNames(change).front()));
  }
  std::vector<Aside> notes = projector_.NotesBefore(binding->name(), snapshot.kept->position);
  std::erase_if(notes, [&](const Aside& note) {
    return present.contains(note.row) ||
           !filled.contains({note.key.partition, batch.partition ? std::nullopt : note.key.sort});
  });
  return notes;
}

void Fills::Write(const FillSnapshot& snapshot, const Batch& batch, FetchedRows fetched,
                  std::vector<client::Projection> deletions, const std::stop_token& stop) {
  std::vector<Aside> notes = FindNotesOfAbsentRows(snapshot, batch, fetched);
  const size_t count = fetched.rows.size() + deletions.size() + notes.size() + 1;
  const std::shared_ptr<Writes> writes(
      new Writes{asked_, batch, std::move(fetched.outcomes), snapshot.spoiled, {count}});
  *writing_ += count;
  const auto done = [writes, writing = writing_](Projector::End end) {
    --*writing;
    writes->EndOne(end);
  };
  const OpenCopy& copy = *snapshot.parts.at(batch.copy->number).copy;
  const CopyRows rows{projector_, copy.binding, snapshot.kept->position, stop, done};
  size_t all_bytes = 0;
  for (Row& row : fetched.rows) {
    // Readers wait, so rows pass the copy's queue unless their items take much memory.
    const size_t bytes = MemoryOfRow(row);
    all_bytes += bytes;
    const bool large = bytes > MemoryClaim::kFreeBytes || all_bytes > kBatchMemoryBytes;
    const absl::Status status =
        large ? rows.Submit(std::move(row)) : rows.SubmitNow(std::move(row));
    if (!status.ok()) done(Projector::End::kTooOld);
  }
  for (client::Projection& row : deletions) projector_.Submit({{.row = std::move(row)}}, done);
  for (Aside& note : notes) {
    ++note.position.ordinal;  // A note that is written meanwhile stays.
    projector_.Forget(note.mapping, {note.row}, note.position, done);
  }
  done(Projector::End::kDone);
}

}  // namespace fastpath::hybrid
