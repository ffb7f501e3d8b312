// Reads some shards of a stream, and hands their pages to waiting callers. A shard's next page is
// read only when the last one is done. That keeps the order, and bounds memory. A shard that a
// split has closed is finished before its successors begin, and an earlier stream before the next
// one. This is the common part of StreamReader, Subscription and the pair's reader of journals.
//
// Threads: the client's, unless a method says otherwise. Create it with std::make_shared.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/streams/reader.h"
#include "client/streams/waiter.h"
#include "partition/protocol/map.h"

namespace fastpath::client::internal {

inline constexpr Milliseconds kPauseAfterFailure{500};
inline constexpr size_t kWaitingCallsLimit = 4096;

struct ShardPosition {
  uint32_t space = 0;    // Identifies the stream.
  uint64_t after = 0;    // The records up to this sequence are done.
  api::Witness witness;  // From the page that gave `after`.
  bool operator==(const ShardPosition& other) const {
    return space == other.space && after == other.after;
  }
};

using ShardPositions = std::map<uint32_t, ShardPosition>;

// The shards that continue no other, ascending. Splits may have closed them.
std::vector<uint32_t> RootShards(const api::Map& map);

class Feed : public std::enable_shared_from_this<Feed> {
 public:
  Feed(Client& client, std::string table, ReaderOptions options, LogClockPtr clock);

  // Returns a map without gaps. The feed remembers its groups' buckets, and fails a shard whose
  // group reports other buckets later, because its readers would miss records. Any thread.
  Operation<api::Map> ListShards();
  // Without this, the feed replaces a finished shard by its successors. With it, the shard stays
  // until it is removed, and the feed calls `finished`.
  void LeaveSuccessorsTo(std::function<void()> finished) { finished_ = std::move(finished); }
  // A page that is not full is read again during this time, before it is handed out.
  void GatherFor(Milliseconds window) { window_ = window; }
  // Reads the table's journal, from positions. Each refusal reaches Next as it is, also a gap.
  void ReadJournal() { journal_ = true; }
  // Starts to read a shard. Without a position it starts where the options say, and the feed has
  // started once all such shards have answered.
  void Add(uint32_t shard, std::optional<ShardPosition> position = {}, uint64_t fence = 0);
  void Remove(uint32_t shard);
  // While it is true, shards may be about to be added.
  void ExpectShards(bool expects) { expects_shards_ = expects; }
  // A paused shard hands out no further batch.
  void Pause(uint32_t shard, bool paused);
  // No batch is handed out from this monotonic time on.
  void ServeUntil(int64_t until_us);
  // Whether a batch of the shard was handed out and is not done.
  bool Busy(uint32_t shard) const { return shards_.at(shard).ticket != 0; }
  ShardPosition PositionOf(uint32_t shard) const { return *shards_.at(shard).position; }
  ShardPositions Positions() const;  // REQUIRES: each shard has a position.
  // The shard's successors if it is finished, otherwise none.
  std::vector<uint32_t> SuccessorsIfFinished(uint32_t shard) const;

  void Next(Operation<StreamBatch>::Callback done, LimitPtr limit);
  // Ignores a batch that is done already, or whose shard was removed since.
  void Done(uint32_t shard, uint64_t ticket);
  // Likewise, but the shard reads the batch's records again.
  void GiveBack(uint32_t shard, uint64_t ticket, bool gap);
  void AwaitStart(Operation<Nothing>::Callback done, LimitPtr limit);
  void MarkStarted();
  // Reports the failure to one Next. Only the newest is kept. SHUTTING_DOWN closes the feed.
  void Fail(Failure failure);
  // Asks whether the cluster still has all that the feed has read, also in shards that it no longer
  // has. If not, the feed reports a gap or stops for good.
  void CheckHistory();
  // Runs `work` after the pause, unless the feed is closed by then.
  void Later(Milliseconds pause, absl::AnyInvocable<void()> work);
  // Ends all waiting and later calls. Positions can still be read.
  void Close();
  bool closed() const { return closed_; }

  int64_t CaughtUpAt() const {
    return caught_up_at_.load(std::memory_order_acquire);
  }  // Any thread.

 private:
  // A shard had at most the records up to `last` at the time `sent`.
  struct Mark {
    uint64_t last = 0;
    int64_t sent = 0;
  };
  struct Shard {
    uint64_t generation = 0;  // Tells it from an earlier shard of the same number.
    uint64_t fence = 0;
    std::optional<ShardPosition> position;
    ShardPosition next;        // The position after the newest page.
    uint64_t ticket = 0;       // Of the batch that is handed out; 0: none.
    Mark newest;               // From the newest page.
    std::optional<Mark> goal;  // The oldest mark that is not reached yet.
    int64_t caught_up_at = StreamReader::kNever;
    std::vector<uint32_t> successors;  // From the newest page.
    uint32_t replaced_by = 0;          // Likewise.
    uint32_t past_gap_space = 0;       // The stream in which it goes on after a gap; 0: not known.
    bool drained = false;              // All its records in a replaced stream are done.
    bool finished = false;             // It has successors, and all its records are done.
    bool past_end = false;  // The position is no record's, even if the shard grows up to it.
    bool undone = false;    // Its position's witness has failed.
    bool paused = false;
    bool closed = false;
    bool ended = false;
    int rereads = 0;  // In the current window.
  };

  Shard* Find(uint32_t id, uint64_t generation);
  // `past_gap`: the shard's position is gone, so read the oldest records that follow it.
  void Read(uint32_t id, bool past_gap = false);
  void ReadLater(uint32_t id, Milliseconds pause = kPauseAfterFailure);
  bool WaitsForMore(Shard& shard, const StreamPage& page) const;
  void OnRead(uint32_t id, bool past_gap, int64_t sent, Result<StreamPage> page);
  void ReadOldestStream(uint32_t id, uint32_t present);
  bool OthersDrain(uint32_t space) const;
  Failure GapFailure(uint32_t id, const StreamPage& page) const;
  void CheckShards();
  void ShowWitnesses(const std::vector<api::Witness>& witnesses);
  void LeaveLostHistory();
  void BeginAgain(const api::Map& map);
  absl::Status CheckBuckets(uint32_t id, const StreamPage& page) const;
  // `untouched`: the page was the shard's first, and had no record.
  void Advance(uint32_t id, bool untouched = false);
  void ReplaceBySuccessors(uint32_t id, bool untouched);
  void EndIfAllHave();
  void SetCaughtUp(Shard& shard, int64_t time);
  std::optional<Result<StreamBatch>> Take();
  void Serve();

  Client& client_;
  const std::string table_;
  ReaderOptions options_;
  const LogClockPtr clock_;

  std::function<void()> finished_;
  Milliseconds window_{0};
  std::map<uint32_t, GroupRange> listed_;  // ListShards found these shards.
  std::map<uint32_t, Shard> shards_;
  std::map<uint32_t, api::Witness> seen_;  // From the newest page of each shard that it has had.
  size_t without_position_ = 0;
  uint64_t issued_ = 0;            // Generations and tickets.
  std::deque<StreamBatch> ready_;  // At most one of each shard.
  std::optional<Failure> failure_;
  std::deque<Waiter<StreamBatch>> waiting_;
  std::vector<Waiter<Nothing>> waiting_for_start_;
  std::multiset<int64_t> caught_up_times_;  // One of each shard.
  std::atomic<int64_t> caught_up_at_ = StreamReader::kNever;
  int64_t until_us_ = INT64_MAX;
  bool journal_ = false;
  bool started_ = false;
  bool expects_shards_ = false;
  bool checks_shards_ = false;
  bool checks_history_ = false;
  bool lost_history_ = false;  // A witness in `seen_` has failed. No batch is handed out.
  bool end_due_ = false;
  bool gap_due_ = false;
  bool closed_ = false;
};

// Whether a reader's failure proves that records are lost. Finding only another cluster does not.
bool IsSureGap(const Failure& failure);

}  // namespace fastpath::client::internal
