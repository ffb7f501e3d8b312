// Decides which request a link sends next for one shard of its peer, and advances by the answers.
//
//   note the journal's end -> scan and follow in turn -> follow -> (closed) successors
//                ^------------------- TRIMMED -------------'
//
// The caller has one request under way at a time, and merges the answers' states in their order. So
// no state that was read before a report is merged after the report's acknowledgement.
//
// Pure; one owner at a time.
#pragma once

#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "node/regions/link_position.h"
#include "partition/api.pb.h"
#include "raft/ports.h"

namespace fastpath::node {

class ShardCursor {
 public:
  enum class Step : uint8_t { kNoteEnd, kFollow, kScan, kMovedKeys };
  // One moment, at or before which the peer has read a page.
  struct Served {
    Micros monotonic = 0;   // By this node's clock.
    uint64_t log_time = 0;  // By the peer's.
  };

  ShardCursor(ShardPosition position, Micros fresh_at)
      : at_(std::move(position)), fresh_at_(fresh_at) {}

  Step next() const;
  // Sets the group and the kind of the next request. False: `groups`, the peer's, are too old to
  // place the moved keys.
  bool Fill(const GroupRanges& groups, api::ReadStatesRequest& request) const;
  // Takes the answer to that request. False: it does not fit the request, and changes nothing.
  bool Take(const api::ReadStatesResult& page, Served served);
  void Trimmed();
  void ScanRefused() { split_ = true; }  // The id has split, so its successors continue the scan.

  // The shard is closed, and read to its end.
  bool finished() const { return !successors_.empty() && moved_.empty(); }
  std::vector<ShardCursor> Successors() const;  // Requires finished().

  // The states of all answers so far make this position true.
  const ShardPosition& position() const { return at_; }
  // Those states include all that the shard's group had at this monotonic time.
  Micros fresh_at() const { return fresh_at_; }
  bool copying() const { return at_.journal == 0 || at_.scanning; }
  bool behind() const { return behind_; }  // The journal had more records at the last answer.

 private:
  bool TakeEnd(const api::ReadStatesResult& page);
  bool TakeRecords(const api::ReadStatesResult& page, Served served);
  bool TakeMoved(const api::ReadStatesResult& page);
  bool MayEndWith(const api::ReadStatesResult& page) const;
  void TakeReport(const api::ReadStatesResult& page);
  void MeetReport();

  ShardPosition at_;
  Micros fresh_at_;
  bool behind_ = false;
  bool scan_is_next_ = false;
  bool split_ = false;
  // The last page's keys that a split gave away, ascending by bucket. The position reaches
  // `after_moved_` once their states are read.
  std::deque<std::pair<uint32_t, api::Key>> moved_;
  uint64_t after_moved_ = 0;
  std::vector<uint32_t> successors_;  // Known from the shard's last page.
};

}  // namespace fastpath::node
