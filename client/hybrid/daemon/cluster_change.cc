#include "client/hybrid/daemon/cluster_change.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <utility>

#include "absl/strings/escaping.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/write_behind/launch.h"

namespace fastpath::hybrid {
namespace {

constexpr char kClusterAttribute[] = "cluster";
constexpr std::chrono::milliseconds kClusterLookLimit{2000};
constexpr std::chrono::seconds kClusterLookEvery{2};

}  // namespace

absl::StatusOr<PairCluster> ReadPairCluster(Records& records) {
  const auto map = records.client().ClusterMap().Wait();
  if (!map.ok()) return ToStatus(map.failure(), "read the cluster's id");
  const auto got = records.client().Get(client::Key(kPairTable, records.pair())).Wait();
  if (!got.ok()) return ToStatus(got.failure(), "read the pair's state");
  const std::string id = absl::BytesToHexString(map->cluster_id());
  const std::string saved = got->item ? TextAt(*got->item, kClusterAttribute) : "";
  return PairCluster{id, !saved.empty() && saved != id};
}

absl::Status SavePairCluster(Records& records, const std::string& id, const std::string& owner) {
  const auto saved =
      records.client()
          .Update(client::Key(kPairTable, records.pair()),
                  client::Update().Set(kClusterAttribute, id), client::Attr("owner") == owner)
          .Wait();
  if (saved.code() == api::CONDITION_FAILED) {
    return absl::AbortedError("another daemon has taken the pair over");
  }
  return saved.ok() ? absl::OkStatus() : ToStatus(saved.failure(), "save the cluster's id");
}

ClusterWatch::ClusterWatch(const PairConfig& config, const std::stop_token& stop)
    : options_(config.fastpath), pair_(config.postgres.slot), end_({stop}) {
  worker_.Start([this](const std::stop_token& ended) { Run(ended); });
}

template <class T>
std::optional<T> ClusterWatch::Ask(client::Operation<T> call) const {
  Pending<T> pending = Launch(std::move(call));
  while (pending.wait_for(kSlice) != std::future_status::ready) {
    if (end().stop_requested()) return std::nullopt;
  }
  client::Result<T> result = pending.get();
  return result.ok() ? std::optional<T>(*std::move(result)) : std::nullopt;
}

void ClusterWatch::Run(const std::stop_token& stop) {
  absl::StatusOr<client::Client> client = client::Client::Connect(options_);
  if (!client.ok()) return;
  std::string cluster_id;
  for (; !stop.stop_requested(); SleepFor(kClusterLookEvery, stop)) {
    if (const auto map = Ask(client->ClusterMap(kClusterLookLimit))) {
      cluster_id = map->cluster_id();
    } else if (!cluster_id.empty() && FindsSuccessor(cluster_id)) {
      worker_.RequestStop();
    }
  }
}

bool ClusterWatch::FindsSuccessor(const std::string& cluster_id) const {
  absl::StatusOr<client::Client> fresh = client::Client::Connect(options_);
  if (!fresh.ok()) return false;
  const auto map = Ask(fresh->ClusterMap(kClusterLookLimit));
  if (!map || map->cluster_id() == cluster_id) return false;
  const auto record = Ask(
      fresh->Get(client::Key(kPairTable, pair_), client::GetOptions().Deadline(kClusterLookLimit)));
  if (!record || !record->item) return false;
  spdlog::warn("cluster_changed before={} now={}", absl::BytesToHexString(cluster_id),
               absl::BytesToHexString(map->cluster_id()));
  return true;
}

}  // namespace fastpath::hybrid
