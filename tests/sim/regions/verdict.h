// Decides whether a key may hold an item at the end of a round. It knows the rules of global tables
// as their design states them, and shares no code with partition/regions:
//
// - The write with the highest stamp wins the whole item, and so does a deletion. An increment does
//   not compete. If it finds no item, it beats only the deletions and expiries that it has seen.
// - The winner's expiry ends the item, and no other expiry does.
// - A put cancels the increments that it has seen, and no others. Increments may be lost only in a
//   round that deletes the item or lets it expire.
//
// Pure.
#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/regions/ledger.h"

namespace fastpath::sim {

struct Ending {
  std::string key;
  std::string before;  // The item at the end of the previous round; empty if there was none.
  std::string after;
  // While `after` was read, all regions' clocks were between these two.
  int64_t earliest_s = 0;
  int64_t latest_s = 0;
};

// Describes a part of the item that no write of the key has made. Empty: there is none.
std::string FaultOfItem(const Ledger& ledger, const std::string& key, const std::string& item);
// Describes why the ledger's present round cannot end so. Empty: it can.
std::string FaultOfEnding(const Ledger& ledger, const Ending& ending);

}  // namespace fastpath::sim
