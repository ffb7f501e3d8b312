#include "partition/state/digests.h"

#include "storage/snapshot.h"

namespace fastpath::partition {

void Digests::Start(raft::Index index, std::vector<storage::KeyRange> ranges) {
  if (under_way_ == kDigestsAtOnce) {
    return;
  }
  ++under_way_;
  storage::DigestRanges(
      engine_, engine_->Pin(), std::move(ranges),
      [this, index, alive = std::weak_ptr<bool>(alive_)](absl::StatusOr<uint64_t> digest) {
        if (alive.expired()) {
          return;
        }
        --under_way_;
        if (!digest.ok()) {
          return;
        }
        digests_[index] = *digest;
        if (digests_.size() > kDigestsKept) {
          digests_.erase(digests_.begin());
        }
        if (ready_) {
          ready_(index, *digest);
        }
      });
}

std::optional<uint64_t> Digests::At(raft::Index index) const {
  auto found = digests_.find(index);
  return found == digests_.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace fastpath::partition
