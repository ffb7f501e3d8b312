#include "client/hybrid/repository/cache.h"

#include <algorithm>
#include <condition_variable>
#include <list>
#include <mutex>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/container/flat_hash_map.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kSlotBytes = 256;  // The memory of an entry besides its key and value.
// The first fill that a thread meets may be too old for it. The second began after it came.
constexpr int kJoinsLimit = 2;

}  // namespace

struct Cache::Flight {
  Ticket ticket;
  std::condition_variable landed;
  std::optional<Expected<Cached>> result;
};

struct Cache::Slot {
  std::optional<Cached> entry;
  bool used = false;   // It had a hit since eviction last looked at it.
  uint64_t id = 0;     // Tells it from earlier slots of its key.
  uint64_t floor = 0;  // The newest version that the key is known to have had.
  std::shared_ptr<Flight> flight;
  std::list<std::string>::iterator place;  // In the shard's `order`.
};

// All methods require the mutex.
struct alignas(64) Cache::Shard {
  std::mutex mutex;
  absl::flat_hash_map<std::string, Slot> slots;
  std::list<std::string> order;  // Eviction looks at the front.
  size_t limit_bytes = 0;
  uint64_t last_id = 0;
  Usage usage;

  static size_t BytesOf(const std::string& key) { return kSlotBytes + 2 * key.size(); }

  Slot* Find(const std::string& key) {
    const auto found = slots.find(key);
    return found == slots.end() ? nullptr : &found->second;
  }

  Slot& Make(const std::string& key) {
    if (Slot* const slot = Find(key)) return *slot;
    usage.bytes += BytesOf(key);
    Evict();
    Slot& slot = slots[key];
    slot.id = ++last_id;
    slot.place = order.insert(order.end(), key);
    return slot;
  }

  void Empty(Slot& slot) {
    if (!slot.entry) return;
    usage.bytes -= slot.entry->bytes;
    --usage.entries;
    slot.entry.reset();
  }

  void Remove(Slot& slot) {
    Empty(slot);
    const auto place = slot.place;
    usage.bytes -= BytesOf(*place);
    slots.erase(*place);
    order.erase(place);
  }

  // Slots with a flight stay. There is at most one for each thread.
  void Evict() {
    for (size_t looks = 2 * order.size(); looks > 0; --looks) {
      if (usage.bytes <= limit_bytes || order.empty()) return;
      Slot& slot = *Find(order.front());
      if (std::exchange(slot.used, false) || slot.flight != nullptr) {
        order.splice(order.end(), order, slot.place);
      } else {
        usage.evictions += slot.entry.has_value();
        Remove(slot);
      }
    }
  }

  // Whether a value that was read after `ticket` is as new as `floor` demands. Its version alone
  // cannot tell: a negative entry has none.
  static bool Current(const Cached& value, Ticket ticket, uint64_t floor) {
    return floor == ticket.floor || value.version >= floor;
  }

  void Put(const std::string& key, Ticket ticket, const Cached& value) {
    Slot* const slot = Find(key);
    if (slot == nullptr || slot->id != ticket.slot || !Current(value, ticket, slot->floor)) return;
    Empty(*slot);
    slot->floor = std::max(slot->floor, value.version);
    if (!value.keep || value.bytes + BytesOf(key) > limit_bytes) return Remove(*slot);
    slot->entry = value;
    usage.bytes += value.bytes;
    ++usage.entries;
    Evict();
  }

  // Waits for the slot's flight. Nothing: its result is of no use to this caller.
  std::optional<Expected<Cached>> Join(std::unique_lock<std::mutex>& lock, const Slot& slot,
                                       Instant until, Accept accept) {
    const std::shared_ptr<Flight> flight = slot.flight;
    const uint64_t floor = slot.floor;
    ++usage.waiting;
    flight->landed.wait_until(lock, until, [&] { return flight->result.has_value(); });
    --usage.waiting;
    if (!flight->result) {
      return Error{ErrorClass::kDeadline,
                   "another call's read of the same key did not end in time"};
    }
    const Expected<Cached>& result = *flight->result;
    const bool useful = result.ok() ? Current(*result, flight->ticket, floor) && accept(*result)
                                    : !result.is(ErrorClass::kDeadline);
    return useful ? flight->result : std::nullopt;
  }

  Expected<Cached> Lead(std::unique_lock<std::mutex>& lock, const std::string& key, Slot& slot,
                        Fill fill) {
    const auto flight = slot.flight = std::make_shared<Flight>();
    flight->ticket = {slot.id, slot.floor};
    Expected<Cached> result = Error{ErrorClass::kInternal, "the read threw"};
    {
      lock.unlock();
      const absl::Cleanup land = [&] {
        lock.lock();
        Slot* const now = Find(key);
        if (now != nullptr && now->flight == flight) {
          now->flight = nullptr;
          if (result.ok()) Put(key, flight->ticket, *result);
        }
        flight->result = result;
        flight->landed.notify_all();
      };
      result = fill();
    }
    return result;
  }
};

Cache::Cache(size_t limit_bytes) : shards_(std::make_unique<Shard[]>(kShards)) {
  for (size_t i = 0; i < kShards; ++i) shards_[i].limit_bytes = limit_bytes / kShards;
}

Cache::~Cache() {
  if (process_.inherited()) client::internal::Abandon(shards_);
}

// The table inside a shard uses the hash's low bits.
Cache::Shard& Cache::ShardOf(const std::string& key) {
  return shards_[(absl::Hash<std::string>()(key) >> 48) % kShards];
}

std::optional<Cached> Cache::Find(const std::string& key, Accept accept) {
  Shard& shard = ShardOf(key);
  std::lock_guard lock(shard.mutex);
  Slot* const slot = shard.Find(key);
  if (slot == nullptr || !slot->entry || !accept(*slot->entry)) return std::nullopt;
  slot->used = true;
  return slot->entry;
}

Expected<Cached> Cache::Get(const std::string& key, Instant until, Accept accept, Fill fill) {
  Shard& shard = ShardOf(key);
  std::unique_lock lock(shard.mutex);
  for (int joins = 0;; ++joins) {
    Slot& slot = shard.Make(key);
    if (slot.entry && accept(*slot.entry)) {
      slot.used = true;
      return *slot.entry;
    }
    if (slot.flight == nullptr || joins == kJoinsLimit) return shard.Lead(lock, key, slot, fill);
    if (auto shared = shard.Join(lock, slot, until, accept)) return *std::move(shared);
  }
}

Cache::Ticket Cache::Watch(const std::string& key) {
  Shard& shard = ShardOf(key);
  std::lock_guard lock(shard.mutex);
  const Slot& slot = shard.Make(key);
  return {slot.id, slot.floor};
}

void Cache::Put(const std::string& key, Ticket ticket, const Cached& value) {
  Shard& shard = ShardOf(key);
  std::lock_guard lock(shard.mutex);
  shard.Put(key, ticket, value);
}

void Cache::Bust(const std::string& key, uint64_t version) {
  Shard& shard = ShardOf(key);
  std::lock_guard lock(shard.mutex);
  Slot* const slot = shard.Find(key);
  if (slot == nullptr) return;  // A later fill reads this version or a newer one.
  slot->floor = std::max(slot->floor, version);
  if (slot->entry && slot->entry->version < version) shard.Empty(*slot);
}

void Cache::Erase(const std::string& key) {
  Shard& shard = ShardOf(key);
  std::lock_guard lock(shard.mutex);
  if (Slot* const slot = shard.Find(key)) shard.Remove(*slot);
}

void Cache::Clear() {
  for (size_t i = 0; i < kShards; ++i) {
    Shard& shard = shards_[i];
    std::lock_guard lock(shard.mutex);
    shard.slots.clear();
    shard.order.clear();
    shard.usage.entries = shard.usage.bytes = 0;
  }
}

Cache::Usage Cache::usage() const {
  Usage sum;
  for (size_t i = 0; i < kShards; ++i) {
    std::lock_guard lock(shards_[i].mutex);
    const Usage& part = shards_[i].usage;
    sum.entries += part.entries;
    sum.bytes += part.bytes;
    sum.waiting += part.waiting;
    sum.evictions += part.evictions;
  }
  return sum;
}

}  // namespace fastpath::hybrid
