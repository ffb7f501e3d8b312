#include "client/hybrid/rows/memory.h"

#include <algorithm>
#include <mutex>

#include "partition/model/codec.h"

namespace fastpath::hybrid {
namespace {

// The mutex also guards the claims.
struct ProcessBudget {
  std::mutex mutex;
  size_t bytes = 0;
  bool overdrawn = false;
};
constinit ProcessBudget process_budget;

size_t ValuesIn(const client::Value& value) {
  size_t count = 1;
  if (value.is(model::Type::kMap)) {
    for (const auto& [name, inner] : value.map()) count += ValuesIn(inner);
  } else if (value.is(model::Type::kList)) {
    for (const client::Value& inner : value.list()) count += ValuesIn(inner);
  } else if (value.is(model::Type::kNumberSet)) {
    count += value.numbers().size();
  } else if (value.is(model::Type::kStringSet) || value.is(model::Type::kBinarySet)) {
    count += value.strings().size();
  }
  return count;
}

}  // namespace

size_t MemoryOfItem(const client::Item& item) {
  size_t values = 1;
  for (const auto& [name, value] : item) values += ValuesIn(value);
  return values * sizeof(client::Item::Entry) + model::ItemSizeBytes(item);
}

// Each element of an array or of JSON is a value.
size_t MemoryOfRow(const Row& row) {
  size_t bytes = 0;
  for (const Datum& datum : row) {
    const auto values = static_cast<size_t>(1 + std::ranges::count(datum.text, ','));
    bytes += 2 * datum.text.size() + values * sizeof(client::Item::Entry);
  }
  return bytes;
}

MemoryClaim::~MemoryClaim() {
  const std::lock_guard lock(process_budget.mutex);
  process_budget.bytes -= bytes_;
  if (overdrawn_for_) process_budget.overdrawn = false;
}

bool MemoryClaim::FitsLocked(size_t bytes) const {
  const size_t own = bytes_ + bytes;
  return bytes == 0 || own <= kFreeBytes ||
         (own <= kBatchMemoryBytes && process_budget.bytes + bytes <= kAllLimitBytes);
}

bool MemoryClaim::Add(size_t bytes) {
  const std::lock_guard lock(process_budget.mutex);
  if (!FitsLocked(bytes)) return false;
  bytes_ += bytes;
  process_budget.bytes += bytes;
  return true;
}

bool MemoryClaim::AddOrOverdraw(size_t item, size_t bytes) {
  if (Add(bytes)) return true;
  const std::lock_guard lock(process_budget.mutex);
  if (!process_budget.overdrawn) {
    process_budget.overdrawn = true;
    overdrawn_for_ = item;
  }
  return overdrawn_for_ == item;
}

}  // namespace fastpath::hybrid
