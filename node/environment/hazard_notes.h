// The hazards of the writes that this node has proposed, until meta's leader has them
// (node/regions/DESIGN.md "Hazards"). Those of a regional table wait here, in case it becomes
// global.
//
// Threads: the node's executor. The clock outlives it.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "partition/api.pb.h"
#include "partition/protocol/hazards.h"
#include "raft/ports.h"

namespace fastpath::node {

class HazardNotes {
 public:
  static constexpr size_t kTablesLimit = 1024;  // Global tables may pass it.
  static constexpr size_t kNamesLimit =
      64;  // In a table. Hazards without an attribute may pass it.
  static constexpr Micros kKept_us = 3'600'000'000;

  explicit HazardNotes(Clock* clock) : clock_(clock) {}

  void Note(const api::Table& table, const partition::HazardNames& names);
  // Those of the map's global tables, by space. They come again until Delivered is called.
  std::map<uint32_t, partition::HazardNames> Send(const api::Map& map);
  void Delivered();

 private:
  struct Noted {
    Micros at = 0;
    bool sent = false;
  };

  Clock* const clock_;
  std::map<uint32_t, std::map<std::string, Noted>> tables_;  // By space and name.
};

}  // namespace fastpath::node
