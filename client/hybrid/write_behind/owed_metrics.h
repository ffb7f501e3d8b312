// The daemon's metrics of write-behind, for each table of Fastpath. Ages compare Fastpath's log
// time with this machine's clock; both are microseconds since 1970.
//
// Threads: any.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "client/hybrid/projector/bulletin.h"
#include "client/owed.h"
#include "partition/protocol/map.h"

namespace fastpath::monitoring {
class MetricFamilies;
}  // namespace fastpath::monitoring

namespace fastpath::hybrid {

class OwedMetrics {
 public:
  // `oldest_us`: since when the group's oldest waiting change is owed. 0: none waits.
  // After a split, the lower half's numbers replace those of its parent.
  void NoteGroup(const std::string& table, const GroupRange& group, const client::OwedPage& counts,
                 uint64_t oldest_us);
  void NoteWritten(const std::string& table, uint64_t since_us, int64_t now_us);
  void NoteFailing(const std::string& table, bool failing);
  // Ended drafts have reached their list. Take tells that once.
  void NoteEnded() { ended_ = true; }
  bool TakeEnded() { return ended_.exchange(false); }
  // The daemon stands by, or the table is gone.
  void Forget(const std::string& table);

  std::string Text(int64_t now_us) const;  // For Prometheus.
  std::vector<OwedNews> News(int64_t now_us) const;

 private:
  static constexpr std::array kDelayBoundsS = {0.1, 0.25, 0.5, 1.0, 2.0, 5.0, 30.0, 300.0};
  struct Group {
    client::OwedPage counts;
    uint64_t oldest_us = 0;
  };
  struct Table {
    std::map<uint32_t, Group> groups;  // The key is the group's first bucket.
    bool failing = false;
    uint64_t written = 0;
    double delay_sum_s = 0;
    std::array<uint64_t, kDelayBoundsS.size()> delays_up_to{};
  };

  void AddBacklogsLocked(monitoring::MetricFamilies& families, int64_t now_us) const;
  void AddDelaysLocked(monitoring::MetricFamilies& families) const;

  std::atomic<bool> ended_ = false;
  mutable std::mutex mutex_;
  std::map<std::string, Table> tables_;
};

}  // namespace fastpath::hybrid
