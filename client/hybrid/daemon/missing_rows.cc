#include "client/hybrid/daemon/missing_rows.h"

#include <algorithm>
#include <map>

#include "client/hybrid/daemon/asked_keys.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/fetch_rows.h"
#include "client/hybrid/projector/sweep.h"
#include "client/hybrid/rows/key.h"
#include "client/hybrid/rows/launch.h"
#include "client/hybrid/rows/row_ids.h"
#include "partition/requests/fresh.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::microseconds kRowAskLasts{requests::kRelayWait_us};
constexpr std::chrono::milliseconds kFindRowsLimit{500};

bool HasExpired(const Mapping& mapping, const client::Projection& row) {
  const client::Value* const expiry = row.values.Find(mapping.ttl_attribute());
  return expiry != nullptr && expiry->is(model::Type::kNumber) &&
         expiry->number() <= model::Number::FromInt(NowS());
}

absl::StatusOr<FetchedRows> FetchNow(Postgres& postgres, const BindingPtr& binding,
                                     const std::vector<client::Key>& keys) {
  absl::Status status = postgres.Query("BEGIN READ ONLY", "look for rows").status();
  if (status.ok()) status = PrepareToFetch(postgres, kFindRowsLimit);
  if (!status.ok()) return status;
  absl::StatusOr<FetchedRows> fetched = FetchRows(postgres, binding, keys);
  if (!fetched.ok()) return fetched;
  status = postgres.Query("ROLLBACK", "look for rows").status();
  for (const absl::Status& outcome : fetched->outcomes) status.Update(outcome);
  if (!status.ok()) return status;
  return fetched;
}

}  // namespace

MissingRows::MissingRows(PostgresOptions postgres, client::Client& client, Mappings& mappings,
                         Projector& projector, Refills& refills)
    : options_(std::move(postgres)),
      client_(client),
      mappings_(mappings),
      projector_(projector),
      refills_(refills) {
  options_.stop_token = stop_.get_token();
  searcher_.Start([this](const std::stop_token& stop) { Search(stop); });
  refiller_.Start([this](const std::stop_token& stop) { Refill(stop); });
}

void MissingRows::Add(Ask ask) { Queue(asked_, {std::move(ask)}); }

// The relay limits the barriers that wait, so dropping the ended ones limits the queue.
void MissingRows::Queue(std::deque<Job>& queue, Job job) {
  std::lock_guard lock(mutex_);
  while (!queue.empty() && job.came - queue.front().came > kRowAskLasts) queue.pop_front();
  queue.push_back(std::move(job));
  added_.notify_all();
}

std::deque<MissingRows::Job> MissingRows::Take(std::deque<Job>& queue,
                                               const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  if (!WaitForWork(added_, lock, stop, [&] { return !queue.empty(); })) return {};
  return std::exchange(queue, {});
}

void MissingRows::Search(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    std::deque<Job> jobs = Take(asked_, stop);
    const std::vector<BindingPtr> bindings = mappings_.WithDrafts();
    for (Job& job : jobs) {
      if (std::chrono::steady_clock::now() - job.came > kRowAskLasts) continue;
      const absl::Status status = FindExpired(bindings, job);
      if (status.ok() && !job.expired.empty()) {
        Queue(expired_, std::move(job));
      } else {
        job.ask.done(status);
      }
    }
  }
}

absl::Status MissingRows::FindExpired(const std::vector<BindingPtr>& bindings, Job& job) {
  absl::Status status = absl::UnavailableError("no mapping with drafts runs");
  for (const BindingPtr& binding : bindings) {
    if (binding->mapping.mapping().into != job.ask.table) continue;
    std::vector<client::Key> asked;
    for (const api::Key& each : job.ask.keys) {
      const auto key = AskedKey(binding->mapping.Definition(), each, /*whole=*/false);
      if (key && HasConstantsOf(binding->mapping.mapping(), *key)) asked.push_back(*key);
    }
    absl::StatusOr<std::vector<client::Key>> keys = WithoutId(asked);
    if (keys.ok() && !keys->empty()) keys = WithRow(binding, *keys);
    if (status = keys.status(); !status.ok()) return status;
    if (keys->empty()) continue;
    if (binding->mapping.draft_copy().copy)
      return absl::UnavailableError("mapping " + binding->name() + " is being copied");
    job.expired.push_back({binding, *std::move(keys)});
  }
  return status;
}

absl::StatusOr<std::vector<client::Key>> MissingRows::WithoutId(
    const std::vector<client::Key>& keys) {
  client::GetOptions options;
  options.NoFresh().Projection({client::Path(model::kRowAttribute)}).Deadline(kFindRowsLimit);
  std::vector<Pending<client::GetAnswer>> reads;
  for (const client::Key& key : keys) reads.push_back(Launch(client_.Get(key, options)));
  std::vector<client::Key> lacking;
  for (size_t i = 0; i < keys.size(); ++i) {
    const client::Result<client::GetAnswer> got = reads[i].get();
    if (!got.ok()) return ToStatus(got.failure(), "read an item");
    if (!got->item || RowIdIn(*got->item).row.empty()) lacking.push_back(keys[i]);
  }
  return lacking;
}

absl::StatusOr<std::vector<client::Key>> MissingRows::WithRow(
    const BindingPtr& binding, const std::vector<client::Key>& keys) {
  if (!postgres_) {
    absl::StatusOr<Postgres> made = Postgres::Connect(options_);
    if (!made.ok()) return made.status();
    postgres_ = *std::move(made);
  }
  absl::StatusOr<FetchedRows> fetched = FetchNow(*postgres_, binding, keys);
  if (!fetched.ok()) return postgres_.reset(), fetched.status();
  std::vector<client::Key> found;
  for (Row& row : fetched->rows) {
    const auto items = binding->mapping.Projections({.now = std::move(row)}, Position());
    if (!items.ok())  // Its words may quote the row.
      return absl::UnavailableError("no item can hold the row. See `fastpath-pair set-aside`");
    const std::string key = KeyBytes(items->front().key);
    if (std::ranges::count(keys, key, KeyBytes) > 0 &&
        !HasExpired(binding->mapping.mapping(), items->front()))
      found.push_back(items->front().key);
  }
  return found;
}

// All jobs of a mapping share one snapshot.
void MissingRows::Refill(const std::stop_token& stop) {
  while (!stop.stop_requested()) {
    const std::deque<Job> jobs = Take(expired_, stop);
    std::map<std::string, Lacking> all;
    for (const Job& job : jobs) {
      for (const auto& [binding, keys] : job.expired) {
        Lacking& lacking = all[binding->name()];
        lacking.binding = binding;
        lacking.keys.insert(lacking.keys.end(), keys.begin(), keys.end());
      }
    }
    absl::Status refilled;
    for (const auto& [name, lacking] : all) {
      refilled.Update(refills_.Refill(lacking.binding, lacking.keys, stop));
      refilled.Update(WaitForAll(projector_, name, stop));
    }
    refilled.Update(absl::UnavailableError("the row has changed while its item was refilled"));
    for (const Job& job : jobs) {
      const bool has_ids = std::ranges::all_of(job.expired, [&](const Lacking& each) {
        const auto left = WithoutId(each.keys);
        return left.ok() && left->empty();
      });
      job.ask.done(has_ids ? absl::OkStatus() : refilled);
    }
  }
}

}  // namespace fastpath::hybrid
