// A hint to the processor's cache. Thread-safe: no state.
#pragma once

#include <cstddef>

namespace fastpath::storage {

// Starts to bring the object into the processor's cache; does not wait. `bytes` may exceed its
// size.
inline void PrefetchLines(const void* object, size_t bytes) {
  constexpr size_t kCacheLineBytes = 64;
  const char* const begin = static_cast<const char*>(object);
  for (size_t at = 0; at < bytes; at += kCacheLineBytes) __builtin_prefetch(begin + at);
}

}  // namespace fastpath::storage
