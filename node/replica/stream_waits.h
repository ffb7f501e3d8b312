// The long polls of one replica's streams: each waits until its stream has another record.
//
// Threads: the shard's executor, which outlives this.
#pragma once

#include <cstdint>
#include <map>

#include "partition/changes/tally.h"
#include "partition/protocol/key_share.h"
#include "raft/ports.h"

namespace fastpath::node {

class StreamWaits {
 public:
  explicit StreamWaits(Executor* executor) : executor_(executor) {}
  ~StreamWaits();
  StreamWaits(const StreamWaits&) = delete;
  StreamWaits& operator=(const StreamWaits&) = delete;

  bool empty() const { return size_ == 0; }
  bool full(KeyShare share) const { return size_ >= share.Scale(kLimit); }
  // `wake` runs once the stream's newest record is not `last` any more, or at `until`.
  void Add(storage::SpaceId space, uint64_t last, Micros until, Task wake);
  void Applied(const partition::Tallies& tallies);
  void WakeAll();

 private:
  static constexpr size_t kLimit = 16384;

  struct Wait {
    TimerId timer{};
    Task wake;
  };
  struct OfStream {
    uint64_t last = 0;  // As the oldest wait saw it.
    std::map<uint64_t, Wait> by_id;
  };

  void Wake(OfStream waits);
  void TimeOut(storage::SpaceId space, uint64_t id);

  Executor* const executor_;
  std::map<storage::SpaceId, OfStream> streams_;
  size_t size_ = 0;
  uint64_t last_id_ = 0;
};

}  // namespace fastpath::node
