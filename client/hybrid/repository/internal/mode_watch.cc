#include "client/hybrid/repository/internal/mode_watch.h"

#include <algorithm>
#include <utility>

#include "client/hybrid/postgres/times.h"
#include "client/hybrid/rows/compare.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/state/compared.h"
#include "partition/model/codec.h"

namespace fastpath::hybrid {
namespace {

client::Item KeyAttributes(const Mapping& mapping, const client::Key& key) {
  client::Item item;
  item.Set(mapping.key.front().attribute, key.partition);
  if (key.sort) item.Set(mapping.key.back().attribute, *key.sort);
  return item;
}

bool IsEqual(const BoundMapping& mapping, const client::Key& key,
             const std::optional<client::Item>& values, const std::optional<client::Item>& item) {
  client::Projection row{key};
  if (values) row.values = *values;
  return Compare(mapping.mapping(), mapping.owned(), values ? &row : nullptr,
                 item ? &*item : nullptr, NowS())
      .empty();
}

}  // namespace

ModeWatch::ModeWatch(client::Client& client, const PairConfig& config, OnChange on_change,
                     std::function<void()> on_look, std::chrono::milliseconds look_every)
    : client_(client),
      config_(config),
      pair_(config.postgres.slot),
      on_change_(std::move(on_change)),
      on_look_(std::move(on_look)),
      look_every_(look_every),
      worker_([this](const std::stop_token& stop) { Run(stop); }) {}

absl::Status ModeWatch::Refresh(client::CallOptions options) {
  const auto asked = std::chrono::steady_clock::now();
  absl::StatusOr<Modes> modes = ReadModes(client_, pair_, options);
  if (!modes.ok()) return modes.status();
  std::lock_guard lock(telling_);
  // A lower revision is a late answer, unless it was asked for later: the pair was forgotten.
  const bool news =
      !told_ || modes->revision > *told_ || (modes->revision < *told_ && asked > told_at_);
  if (!news) return absl::OkStatus();
  if (!told_ || modes->revision < *told_) {
    const auto tables = client_.ListTables(options).Wait();
    if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
    MarkLeft(*tables, config_, *modes);
  }
  told_ = modes->revision;
  told_at_ = std::chrono::steady_clock::now();
  on_change_(*modes);
  return absl::OkStatus();
}

void ModeWatch::Compare(const BindingPtr& binding, client::Key key,
                        std::optional<client::Item> row) {
  const size_t bytes =
      sizeof(Read) + model::ValueSizeBytes(key.partition) + (row ? model::ItemSizeBytes(*row) : 0);
  std::lock_guard lock(mutex_);
  if (waiting_bytes_ >= kWaitingLimitBytes) return;
  waiting_bytes_ += bytes;
  waiting_[binding].push_back({std::move(key), std::move(row)});
}

void ModeWatch::Sample(const Mapping& mapping, const client::Key& key) {
  std::lock_guard lock(mutex_);
  std::vector<client::Item>& keys = samples_[mapping.name];
  if (keys.size() < kSamplesLimit) keys.push_back(KeyAttributes(mapping, key));
}

// Errors stay silent: the last modes remain, and reads that were not compared do not count.
void ModeWatch::Run(const std::stop_token& stop) {
  for (bool last = false; !last;) {
    last = !SleepFor(look_every_, stop);
    std::unique_lock lock(mutex_);
    const auto waiting = std::exchange(waiting_, {});
    const auto samples = std::exchange(samples_, {});
    waiting_bytes_ = 0;
    lock.unlock();
    if (!last && Refresh().ok()) on_look_();
    for (const auto& [binding, reads] : waiting) CompareAll(*binding, reads).IgnoreError();
    for (const auto& [mapping, keys] : samples)
      ComparedReads(client_, pair_, mapping).HandIn({.keys = keys}).IgnoreError();
  }
}

absl::Status ModeWatch::CompareAll(const Binding& binding, const std::vector<Read>& reads) {
  const Mapping& mapping = binding.mapping.mapping();
  std::map<std::string, std::vector<const Read*>> by_key;
  for (const Read& read : reads) by_key[KeyBytes(read.key)].push_back(&read);
  for (auto next = by_key.begin(); next != by_key.end();) {
    auto same_key = next;
    std::vector<RowKey> keys;
    for (; next != by_key.end() && keys.size() < client::kBatchGetLimit; ++next)
      keys.push_back({next->second.front()->key});
    const auto items = ReadItems(client_, keys);
    if (!items.ok()) return items.status();
    HandedReads handed;
    for (size_t i = 0; i < keys.size(); ++i, ++same_key) {
      const std::optional<client::Item>& item = (*items)[i].item;
      const size_t equal = std::count_if(
          same_key->second.begin(), same_key->second.end(),
          [&](const Read* read) { return IsEqual(binding.mapping, read->key, read->row, item); });
      handed.equal += equal;
      if (equal < same_key->second.size())
        handed.keys.push_back(KeyAttributes(mapping, keys[i].item));
    }
    absl::Status status = ComparedReads(client_, pair_, mapping.name).HandIn(handed);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
