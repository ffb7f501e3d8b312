// Remembers where the latest pages ended that a budget has shortened. A caller that goes on from
// there evidently follows pages, so servers may shorten even its last one (node/short_pages.h).
//
// Threads: one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "client/internal/shared_state.h"
#include "partition/api.pb.h"
#include "partition/model/key.h"

namespace fastpath::client::internal {

class ShortPageEnds {
 public:
  void Share(SharedState* shared) { shared_ = shared; }

  void Note(const std::string& table, const api::Key& last_key) {
    const uint64_t hash = HashOf(table, last_key);
    shared_ != nullptr ? shared_->NoteShortPageEnd(hash) : NoteHash(hash);
  }

  // `Request` is api::QueryRequest or api::ScanRequest.
  template <class Request>
  void Mark(Request& request) const {
    if (!request.has_start_after()) return;
    const uint64_t hash = HashOf(request.table(), request.start_after());
    request.set_follows_pages(shared_ != nullptr ? shared_->IsShortPageEnd(hash) : HasHash(hash));
  }

  // This object's own table.
  void NoteHash(uint64_t hash) {
    hashes_.resize(kSlots);
    hashes_[hash % kSlots] = hash;
  }
  bool HasHash(uint64_t hash) const { return !hashes_.empty() && hashes_[hash % kSlots] == hash; }

 private:
  static constexpr size_t kSlots = 4096;

  static uint64_t HashOf(const std::string& table, const api::Key& key) {
    return model::XxHash64(table + key.partition() + key.sort(), 0);
  }

  std::vector<uint64_t> hashes_;
  SharedState* shared_ = nullptr;  // If set, it has the hashes.
};

}  // namespace fastpath::client::internal
