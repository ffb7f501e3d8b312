// The rule for a cluster that chooses its own number of groups (partition/catalog/DESIGN.md
// "Ordering splits"). Further groups make transactions dearer and never merge, so the rule asks
// for one only after a need has lasted.
//
// Pure, and thread-safe as values are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "partition/placement/layout.h"
#include "partition/placement/splits.h"

namespace fastpath::placement {

inline constexpr uint32_t kFirstGroups = 2;  // A cluster with this rule begins with so many.
// The default rates of SplitLimits suit so many groups. A cluster that cannot have this rule
// begins with them.
inline constexpr uint32_t kFixedGroups = 16;
// A single added node may be there to replace another, so it must last so many times as long.
inline constexpr uint32_t kSpareNodePatience = 12;

// The number of equal groups that gives the nodes even shares. It is a power of two.
uint32_t GroupsForNodes(size_t nodes, uint32_t replication_factor);

class Growth {
 public:
  explicit Growth(uint32_t lasting_s) : lasting_s_(lasting_s) {}

  // A link between regions carries one page for each group and round trip. So a cluster that
  // knows other regions needs kFixedGroups at once.
  void set_has_peers(bool has) { has_peers_ = has; }
  // Takes the state of one second, and sets the last three fields of each candidate.
  void Judge(const Layout& layout, std::vector<SplitCandidate>& groups);
  // Whether a group with so many buckets must split, for even shares of the nodes or for links.
  bool TooWide(uint32_t buckets) const;

 private:
  // A number of groups, and the seconds for which the nodes have needed it.
  struct Need {
    uint32_t groups = 1;
    uint32_t seconds = 0;
    void Count(uint32_t now) { *this = {now, now == groups ? seconds + 1 : 1}; }
  };

  uint32_t lasting_s_;
  bool has_peers_ = false;
  Need of_all_;
  Need without_spare_;
  std::map<uint32_t, uint32_t> strained_s_;  // By the group's id.
};

}  // namespace fastpath::placement
