// The writes of a judged run, with all that is known about their outcomes and stamps.
//
// A run is a series of rounds. A round ends when all regions agree, so each of its writes has seen
// all writes of earlier rounds.
//
// Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/regions/items.h"

namespace fastpath::sim {

// One life of the table in one region.
struct CopyId {
  PlaceId place = 0;
  uint32_t serial = 0;
  auto operator<=>(const CopyId&) const = default;
};

struct Written {
  enum State { kUnknown, kDone, kRefused };
  WriteNumber number = 0;
  CopyId copy;
  Change change;
  uint32_t round = 0;
  State state = kUnknown;
  bool may_be_lost = false;  // Its region has died or left, perhaps before it sent the write.
  // Its stamp is between these two, both included.
  uint64_t earliest = 0;
  uint64_t latest = UINT64_MAX;
  std::optional<std::string> before;  // The item that it found; empty if there was none.

  bool possible() const { return state != kRefused; }
  bool certain() const { return state == kDone && !may_be_lost; }
  bool competes() const { return change.kind != Change::kIncrement; }
  bool may_create() const { return !before || before->empty(); }
};

class Ledger {
 public:
  Written& Begin(CopyId copy, const Change& change);
  // The key's group in this copy has reached the stamp. So writes that begin later are above it.
  void Reached(CopyId copy, const std::string& key, uint64_t stamp);
  // The copy leaves: its writes that are not yet acknowledged may stay with it.
  void Leaves(CopyId copy);
  // The copy dies: all its writes of this round may be lost.
  void Dies(CopyId copy);
  void NextRound() { ++round_; }

  uint32_t round() const { return round_; }
  Written* Find(WriteNumber number);  // Null: there is no such write.
  // Null unless it is a write of this key that was not refused.
  const Written* Find(const std::string& key, WriteNumber number) const;
  const std::deque<Written>& writes() const { return writes_; }
  const std::map<std::string, std::vector<const Written*>>& by_key() const { return by_key_; }
  const std::vector<const Written*>& Of(const std::string& key) const;  // In their order.
  std::string Describe(const std::string& key) const;  // Its writes of the last two rounds.

 private:
  std::deque<Written> writes_;
  std::map<std::string, std::vector<const Written*>> by_key_;
  std::map<std::pair<CopyId, std::string>, uint64_t> reached_;
  std::vector<CopyId> gone_;
  uint32_t round_ = 0;
};

}  // namespace fastpath::sim
