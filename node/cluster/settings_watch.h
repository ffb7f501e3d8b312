// Compares the settings that must be equal on all nodes (node/DESIGN.md "Shared settings"). Every
// node reports its own. Meta's leader answers with those in which the node differs from most
// others, and the node shows them as its warnings.
//
// Threads: the shard's executor. The clock outlives it.
#pragma once

#include <map>
#include <vector>

#include "node/peers/peer.pb.h"
#include "raft/ports.h"
#include "raft/types.h"

namespace fastpath::node {

class SettingsWatch {
 public:
  // A node counts for so long after a report. A new leader waits as long before it compares.
  static constexpr Micros kCounts_us = 2'000'000;

  explicit SettingsWatch(Clock* clock) : clock_(clock) {}

  // --- on every node
  // A node leaves out the keys that have no effect on it.
  void Set(std::vector<peer::SharedSetting> settings);
  void Fill(peer::Report& report) const;
  void Answered(const peer::ReportResult& result);
  const std::vector<peer::SettingDifference>& differences() const { return differences_; }

  // --- on meta's leader
  void Answer(const peer::Report& report, peer::ReportResult& result);

 private:
  struct Reported {
    Micros at = 0;
    uint64_t digest = 0;
    std::vector<peer::SharedSetting> settings;
    std::vector<peer::SettingDifference> differences;
  };

  void Compare();

  Clock* const clock_;
  std::vector<peer::SharedSetting> own_;
  uint64_t digest_ = 0;  // 0: Set has not been called.
  bool wanted_ = false;  // The next report carries `own_`.
  std::vector<peer::SettingDifference> differences_;

  std::map<raft::NodeId, Reported> nodes_;
  Micros compares_from_ = 0;
  bool changed_ = false;  // Since the last Compare.
};

}  // namespace fastpath::node
