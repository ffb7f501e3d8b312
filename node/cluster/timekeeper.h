// Watches this node's wall clock and the log time of the groups that it leads, and words the
// warnings about them. It also brings the cluster's last repair of log time into those groups. See
// node/DESIGN.md "Clocks".
//
// Threads: the shard's executor. The shard and the reporter outlive it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "node/cluster/reporter.h"
#include "node/environment/environment.h"
#include "node/shard/shard.h"
#include "partition/api.pb.h"

namespace fastpath::node {

class Timekeeper {
 public:
  struct Distances {
    int64_t own_us = 0;  // This node's wall clock minus the median of the nodes that it hears.
    // Log time, without its shift, against the clocks: the worst of the groups led here.
    int64_t ahead_us = 0;
    int64_t behind_us = 0;
    uint64_t shift_s = 0;
  };

  Timekeeper(const Environment& environment, const Shard* shard, const Reporter* reporter);

  void Tick();

  Distances Measure() const;
  void Describe(api::StatusResult& status) const;  // Adds the warnings.

 private:
  // A warning shows only after its cause has lasted, because nodes learn of a change one by one.
  class Alarm {
   public:
    explicit Alarm(const char* event) : event_(event) {}
    // Logs the beginning and the end. `warning` is empty while all is well.
    void Update(const std::string& warning, Micros now);
    void AddTo(api::StatusResult& status, const std::string& warning) const;

   private:
    const char* const event_;
    std::optional<Micros> since_;
    bool raised_ = false;
  };

  void FollowClocks(Micros now);
  void SpreadShift();

  const Environment env_;
  const Shard* shard_;
  const Reporter* reporter_;
  std::optional<uint64_t> serial_;  // Of the last repair that this process was told of.
  Micros believes_until_ = 0;       // Other nodes may not have heard of that repair before.
  Micros next_look_ = 0;
  Alarm own_{"clock_off"};
  Alarm late_{"messages_late"};
  Alarm ahead_{"log_time_ahead"};
  Alarm behind_{"log_time_behind"};
};

}  // namespace fastpath::node
