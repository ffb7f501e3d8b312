#include "client/hybrid/daemon/asked_keys.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/fetch_rows.h"
#include "client/hybrid/projector/prefixes.h"
#include "client/hybrid/rows/key.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kRememberedKeyBytes = 96;  // Besides its name.

std::string NameOfAsked(const OpenCopy& copy, const client::Key& key) {
  return absl::StrCat(copy.number, "/", KeyBytes(key));
}

std::optional<client::Value> AskedPart(const std::string& encoded, api::KeyType type,
                                       size_t limit_bytes) {
  absl::StatusOr<client::Value> value = model::DecodeValue(encoded);
  if (!value.ok()) return std::nullopt;
  const model::Type bytes = type == api::B ? model::Type::kBinary : model::Type::kString;
  const bool fits = type == api::N ? value->is(model::Type::kNumber)
                                   : value->is(bytes) && !value->text().empty() &&
                                         value->text().size() <= limit_bytes;
  return fits ? std::optional(*std::move(value)) : std::nullopt;
}

absl::Status NotFilled(const OpenCopy& copy, const absl::Status& why) {
  return absl::UnavailableError(absl::StrCat(
      "mapping ", copy.mapping().name, " is being copied", copy.sweep ? " again" : "", ", and ",
      absl::IsOutOfRange(why)
          ? absl::StrCat("this partition has over ", kFetchRowsLimit, " rows or items")
          : Words(why)));
}

}  // namespace

std::optional<client::Key> AskedKey(const api::Table& table, const api::Key& asked, bool whole) {
  const std::optional<client::Value> partition =
      AskedPart(asked.partition(), table.partition_key().type(), model::kPartitionKeyLimitBytes);
  if (!partition) return std::nullopt;
  client::Key key(table.name(), *partition);
  if (whole || table.sort_key().name().empty()) return key;
  key.sort = AskedPart(asked.sort(), table.sort_key().type(), model::kSortKeyLimitBytes);
  return key.sort ? std::optional(std::move(key)) : std::nullopt;
}

void AskedKeys::Ask(const std::string& table, const api::BarrierRequest& request, Done done) {
  const auto asker = std::make_shared<Asker>();
  absl::Status status;
  std::unique_lock lock(mutex_);
  if (const auto found = tables_.find(table); found != tables_.end()) {
    found->second.asked = Clock::now();
    for (const OpenCopyPtr& copy : found->second.copies) {
      asker->copies.push_back(copy->number);
      for (const api::Key& asked : request.keys()) {
        const auto key = AskedKey(copy->table, asked, request.whole_partitions());
        if (key && status.ok()) status = AddLocked(copy, *key, asker);
      }
    }
  }
  if (status.ok() && asker->open > 0) {
    asker->done = std::move(done);
    return;
  }
  lock.unlock();
  status.ok() ? done(asker->copies) : done(status);
}

absl::Status AskedKeys::AddLocked(const OpenCopyPtr& copy, const client::Key& key,
                                  const std::shared_ptr<Asker>& asker) {
  if (!HasPrefixes(key, copy->prefixes)) return absl::OkStatus();
  const std::string name = NameOfAsked(*copy, key);
  if (const std::optional<bool> filled = RecallLocked(name)) {
    return *filled ? absl::OkStatus() : NotFilled(*copy, absl::OutOfRangeError(""));
  }
  if (askers_ >= kOpenLimit) return NotFilled(*copy, TooManyKeys());
  const auto [open, added] = open_.try_emplace(name, Open{copy, key});
  open->second.askers.push_back(asker);
  ++asker->open;
  ++askers_;
  if (!added) return absl::OkStatus();
  const bool partition = !key.sort && !copy->table.sort_key().name().empty();
  auto batch = std::ranges::find_if(waiting_, [&](const Batch& each) {
    return each.copy->number == copy->number && !each.partition && !partition &&
           each.keys.size() < kFetchKeysLimit;
  });
  if (batch == waiting_.end()) batch = waiting_.insert(batch, Batch{copy, {}, partition});
  batch->keys.push_back(key);
  batch->came = Clock::now();
  added_.notify_one();
  return absl::OkStatus();
}

absl::Status AskedKeys::TooManyKeys() {
  return absl::ResourceExhaustedError("more keys are asked for than the daemon may fetch");
}

std::optional<bool> AskedKeys::RecallLocked(const std::string& name) const {
  for (const auto& ended : ended_) {
    if (const auto found = ended.find(name); found != ended.end()) return found->second;
  }
  return std::nullopt;
}

void AskedKeys::RememberLocked(const std::string& name, bool filled) {
  if (ended_bytes_ >= kRememberedLimitBytes / 2) {
    ended_[1] = std::exchange(ended_[0], {});
    ended_bytes_ = 0;
  }
  ended_[0][name] = filled;
  ended_bytes_ += kRememberedKeyBytes + name.size();
}

void AskedKeys::SetCopies(const std::vector<OpenCopyPtr>& copies) {
  std::set<uint64_t> numbers;
  std::vector<Open> outdated;
  std::unique_lock lock(mutex_);
  for (auto& [name, table] : tables_) table.copies.clear();
  for (const OpenCopyPtr& copy : copies) {
    tables_[copy->mapping().into].copies.push_back(copy);
    numbers.insert(copy->number);
  }
  std::erase_if(tables_, [](const auto& each) { return each.second.copies.empty(); });
  waiting_.remove_if([&](const Batch& batch) { return !numbers.contains(batch.copy->number); });
  for (const auto& [name, open] : open_) {
    if (!numbers.contains(open.copy->number)) outdated.push_back({open.copy, open.key});
  }
  lock.unlock();
  for (const Open& open : outdated) End(*open.copy, open.key, absl::CancelledError());
  if (!copies.empty()) return;
  lock.lock();
  ended_ = {};
  ended_bytes_ = 0;
}

AskedKeys::Clock::time_point AskedKeys::LastAsked(const std::string& table) {
  std::lock_guard lock(mutex_);
  const auto found = tables_.find(table);
  return found == tables_.end() ? Clock::time_point() : found->second.asked;
}

std::optional<AskedKeys::Batch> AskedKeys::Take(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  if (!WaitForWork(added_, lock, stop, [this] { return !waiting_.empty(); })) return std::nullopt;
  Batch batch = std::move(waiting_.front());
  waiting_.pop_front();
  return batch;
}

void AskedKeys::End(const OpenCopy& copy, const client::Key& key, const absl::Status& outcome) {
  const bool goes_on = outcome.ok() || absl::IsCancelled(outcome);
  std::vector<Asker> ended;
  std::unique_lock lock(mutex_);
  const auto open = open_.extract(NameOfAsked(copy, key));
  if (open.empty()) return;
  if (outcome.ok() || absl::IsOutOfRange(outcome)) RememberLocked(open.key(), outcome.ok());
  askers_ -= open.mapped().askers.size();
  for (const std::shared_ptr<Asker>& asker : open.mapped().askers) {
    if (asker->done == nullptr) continue;
    if (absl::IsCancelled(outcome)) std::erase(asker->copies, copy.number);
    if (--asker->open == 0 || !goes_on)
      ended.push_back({std::exchange(asker->done, nullptr), asker->copies});
  }
  lock.unlock();
  for (const Asker& asker : ended) {
    goes_on ? asker.done(asker.copies) : asker.done(NotFilled(copy, outcome));
  }
}

}  // namespace fastpath::hybrid
