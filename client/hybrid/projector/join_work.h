// The private types of JoinReader.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "client/hybrid/projector/join_reader.h"
#include "client/hybrid/projector/key_queue.h"

namespace fastpath::hybrid {

// Calls some Done functions after the last of several parts has ended.
class JoinReader::Ending : public std::enable_shared_from_this<JoinReader::Ending> {
 public:
  void Add(Projector::Done done) { done_.push_back(std::move(done)); }
  Projector::Done Sent() {
    ++left_;
    return [self = shared_from_this()](Projector::End) { self->End(); };
  }
  // Call it once for each Sent(), and once after the last one.
  void End() {
    if (--left_ > 0) return;
    for (Projector::Done& done : done_) done(Projector::End::kDone);
  }

 private:
  std::atomic<uint64_t> left_{1};
  std::vector<Projector::Done> done_;
};

// The reason for a search, or for reading a key.
struct JoinReader::Cause {
  Projector::Done done;
  OpenKeys::Mark mark;  // Its commit is the earliest for which it stands,
  Lsn latest = 0;       // and this is the latest.
};

struct JoinReader::Sought {
  Seek seek;                         // For the root, it needs no search.
  std::optional<ItemHashes> hashes;  // They name the root's item.
  Cause cause;
};

// One mapping's changes.
struct JoinReader::Work {
  struct Added {
    BindingPtr binding;
    Position position;
    uint32_t transaction = 0;
    std::vector<Sought> seeks;
  };
  // The waits of fresh reads.
  struct Wishes {
    absl::flat_hash_set<uint64_t> hashes;  // Each is of an open key.
    Lsn all_before = 0;
    Clock::time_point asked{};    // A barrier by key last came then,
    Clock::time_point awaited{};  // and one with an open key.
  };

  // The reader's mutex guards these:
  std::deque<Added> added;  // No snapshot has shown them yet.
  Wishes wishes;
  Lsn urgent_before = 0;  // These of `added` must not wait for the gathering.
  Lsn dropped = 0;        // As in Drop.
  bool has_job = false;   // In `turns_`.

  // Only the mapping's turn uses these:
  BindingPtr binding;  // From the last change that has left `added`. All below have its plan.
  Position position;   // From the same change. Queries see every change up to it.
  std::deque<Sought> searches;
  KeyQueue<Cause> keys;
  Lsn oldest = UINT64_MAX;   // No key has an earlier cause.
  size_t counted_bytes = 0;  // Its part of `queued_bytes_`.
  Lsn removed = 0;           // It has no cause that is dropped by this position.
  size_t transactions = 0;   // Since `keys` was last empty.
  Clock::time_point gather_until{};
  std::chrono::milliseconds unseen_pause{0};  // The last pause while queries did not see `added`.

  bool drained() const { return searches.empty() && keys.empty(); }
  void Queue(Sought key) {
    oldest = std::min(oldest, key.cause.mark.commit);
    // An unnamed change holds up all readers.
    const bool urgent = !key.cause.mark.key && binding->mapping.mapping().fresh;
    keys.Add(std::move(key.seek.texts), key.hashes, std::move(key.cause), urgent);
  }
};

// The searches or keys of a turn that are read together.
struct JoinReader::Batch {
  Session& session;
  Jobs::Turn& turn;
  Work& work;
  Clock::time_point begun = Clock::now();  // The turn's beginning.
  std::shared_ptr<Ending> ending = std::make_shared<Ending>();

  Batch Another() const { return {session, turn, work, begun}; }
  const Binding& binding() const { return *work.binding; }
  const JoinPlan& plan() const { return *work.binding->plan; }
};

}  // namespace fastpath::hybrid
