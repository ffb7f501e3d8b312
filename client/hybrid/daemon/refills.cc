#include "client/hybrid/daemon/refills.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <utility>

#include "client/hybrid/postgres/give_way.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/snapshot.h"
#include "client/hybrid/verify/rows.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kRefillEvery{500};
constexpr std::chrono::seconds kRefillSnapshotLimit{30};  // Open transactions must end first.

}  // namespace

Refills::Refills(const PostgresOptions& postgres, client::Client& client, const std::string& pair,
                 Mappings& mappings, uint32_t generation)
    : postgres_(postgres),
      client_(client),
      records_(client, pair),
      requests_(client, pair),
      mappings_(mappings),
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
absl::StatusOr<std::vector<RowKey>> Refills::StillMissing(
    const BindingPtr& binding, const std::vector<std::string>& requests) {
  const Mapping& mapping = binding->mapping.mapping();
  const KeyReader reader(binding);
  std::vector<RowKey> missing;
  for (const std::string& request : requests) {
    const std::optional<client::Key> key = KeyOfMapped(mapping, request);
    if (!key || worker_.token().stop_requested()) continue;
    client::Item named = client::MakeItem({{mapping.key[0].attribute, key->partition}});
    if (key->sort) named.Set(mapping.key[1].attribute, *key->sort);
    std::optional<RowKey> row = reader.Read(named);
    if (!row) continue;
    const auto got = client_.Get(*key).Wait();
    if (!got.ok()) return ToStatus(got.failure(), "read an item");
    if (!got->item || !HasRow(binding->mapping, *got->item)) missing.push_back(*std::move(row));
  }
  return missing;
}

absl::Status Refills::Serve(const BindingPtr& binding, const std::vector<std::string>& requests) {
  absl::StatusOr<std::vector<RowKey>> keys = StillMissing(binding, requests);
  if (!keys.ok() || keys->empty()) return keys.status();
  absl::StatusOr<SlotSnapshot> snapshot = OpenSlotSnapshot(postgres_, kRefillSnapshotLimit);
  if (!snapshot.ok()) return snapshot.status();
  const GiveWay give_way(postgres_, snapshot->postgres);
  const Position position{generation_, snapshot->position, 0};
  if (absl::Status status = records_.NoteSnapshot(position); !status.ok()) return status;
  const KeyReader reader(binding);
  while (!keys->empty() && !worker_.token().stop_requested()) {
    const auto first =
        keys->end() - std::min<std::ptrdiff_t>(std::ssize(*keys), client::kBatchGetLimit);
    std::vector<RowKey> piece(first, keys->end());
    keys->erase(first, keys->end());
    absl::StatusOr<FoundRows> rows = RowReader(binding, reader).Find(snapshot->postgres, piece);
    if (!rows.ok()) return rows.status();
    for (auto& [bytes, row] : *rows) {
      if (!row.fits) continue;
      row.item.position = position.Encode();
      const auto made = client_.Project(row.item).Wait();
      if (!made.ok() && made.code() != api::TOO_LARGE) return ToStatus(made.failure(), "refill");
    }
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
