#include "client/hybrid/daemon/refills.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <utility>

#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/copy_rows.h"
#include "client/hybrid/projector/fetch_rows.h"
#include "client/hybrid/projector/give_way.h"
#include "client/hybrid/projector/snapshot.h"
#include "client/hybrid/rows/key.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kRefillEvery{500};
constexpr std::chrono::seconds kRefillSnapshotLimit{30};  // Open transactions must end first.

}  // namespace

Refills::Refills(const PostgresOptions& postgres, client::Client& client, const std::string& pair,
                 Mappings& mappings, Projector& projector, uint32_t generation)
    : postgres_(postgres),
      client_(client),
      records_(client, pair),
      requests_(client, pair),
      mappings_(mappings),
      projector_(projector),
      generation_(generation) {
  postgres_.stop_token = worker_.token();
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

void Refills::Run(const std::stop_token& stop) {
  do {
    const std::vector<std::string> requests = requests_.Take();
    for (const BindingPtr& binding :
         requests.empty() ? std::vector<BindingPtr>() : mappings_.Live()) {
      const absl::Status status = Serve(binding, requests);
      if (status.ok() || stop.stop_requested()) continue;
      spdlog::warn("not_refilled mapping={} reason=\"{}\"", binding->name(), Words(status));
    }
  } while (SleepFor(kRefillEvery, stop));
}

// Most requests are for new rows, which the stream has brought by now.
absl::StatusOr<std::vector<client::Key>> Refills::StillMissing(
    const BindingPtr& binding, const std::vector<std::string>& requests) {
  const Mapping& mapping = binding->mapping.mapping();
  const KeyReader reader(binding);
  std::vector<client::Key> missing;
  for (const std::string& request : requests) {
    const std::optional<client::Key> key = KeyOfMapped(mapping, request);
    if (!key || worker_.token().stop_requested()) continue;
    client::Item named = client::MakeItem({{mapping.key[0].attribute, key->partition}});
    if (key->sort) named.Set(mapping.key[1].attribute, *key->sort);
    if (!reader.Read(named)) continue;
    const auto got = client_.Get(*key).Wait();
    if (!got.ok()) return ToStatus(got.failure(), "read an item");
    if (!got->item || !HasRow(binding->mapping, *got->item)) missing.push_back(*key);
  }
  return missing;
}

absl::Status Refills::Serve(const BindingPtr& binding, const std::vector<std::string>& requests) {
  absl::StatusOr<std::vector<client::Key>> keys = StillMissing(binding, requests);
  if (!keys.ok() || keys->empty()) return keys.status();
  return Refill(binding, *keys, worker_.token());
}

absl::Status Refills::Refill(const BindingPtr& binding, const std::vector<client::Key>& keys,
                             const std::stop_token& stop) {
  PostgresOptions options = postgres_;
  options.stop_token = stop;
  absl::StatusOr<SlotSnapshot> snapshot = OpenSlotSnapshot(options, kRefillSnapshotLimit);
  if (!snapshot.ok()) return snapshot.status();
  const GiveWay give_way(options, snapshot->postgres);
  const Position position{generation_, snapshot->position, 0};
  if (absl::Status status = records_.NoteSnapshot(position); !status.ok()) return status;
  absl::Status status = PrepareToFetch(snapshot->postgres, kRefillSnapshotLimit);
  absl::Status unread;
  const CopyRows rows{projector_, binding, position, stop};
  for (std::span<const client::Key> left = keys; status.ok() && !left.empty();) {
    const size_t count = std::min(left.size(), kFetchKeysLimit);
    absl::StatusOr<FetchedRows> fetched = FetchRows(snapshot->postgres, binding, left.first(count));
    if (!fetched.ok()) return fetched.status();
    left = left.subspan(count);
    for (Row& row : fetched->rows) status.Update(rows.Submit(std::move(row)));
    for (const absl::Status& outcome : fetched->outcomes) unread.Update(outcome);
  }
  return status.ok() ? unread : status;
}

}  // namespace fastpath::hybrid
