// Remembers where the latest pages ended that a budget has shortened. A caller that goes on from
// there evidently follows pages, so servers may shorten even its last one (node/short_pages.h).
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "partition/api.pb.h"
#include "partition/model/key.h"

namespace fastpath::client::internal {

class ShortPageEnds {
 public:
  void Note(const std::string& table, const api::Key& last_key) {
    const uint64_t hash = HashOf(table, last_key);
    hashes_.resize(kSlots);
    hashes_[hash % kSlots] = hash;
  }

  // `Request` is api::QueryRequest or api::ScanRequest.
  template <class Request>
  void Mark(Request& request) const {
    if (hashes_.empty() || !request.has_start_after()) return;
    const uint64_t hash = HashOf(request.table(), request.start_after());
    request.set_follows_pages(hashes_[hash % kSlots] == hash);
  }

 private:
  static constexpr size_t kSlots = 4096;

  static uint64_t HashOf(const std::string& table, const api::Key& key) {
    return model::XxHash64(table + key.partition() + key.sort(), 0);
  }

  std::vector<uint64_t> hashes_;
};

}  // namespace fastpath::client::internal
