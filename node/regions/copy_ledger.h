// A region's record of its global tables, which knows more than the map (DESIGN.md "Lost copies").
// An entry is one of these:
//
//   a member   its table is global here
//   an heir    its table became regional when the last other member was removed
//   lost       the region has diverged, or was removed or replaced, and has no new copy yet
//   dismissed  it was lost, and an operator has said that the region does without it
//
// Thread-safe: values and functions without state.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>

#include "partition/api.pb.h"

namespace fastpath::node {

using LedgerEntry = api::RegionStanding::Copy;
using CopyLedger = std::map<std::string, LedgerEntry>;  // By the tables' names.

// An entry's memo has this prefix and its table's name. Never-change.
inline constexpr char kLedgerMemos[] = "region/copy/";
inline constexpr size_t kLedgerLimit = 512;  // Beyond it, peers add no lost tables.

// The entries that a peer has shown lately.
struct PeerLedger {
  std::string cluster_id;
  CopyLedger entries;
};
using PeerLedgers = std::map<std::string, PeerLedger>;  // By the regions' names.

// Notes the members that `map` no longer lists, so `map` must be at least as new as the ledger. The
// tables in `quitting` have lost their members because this region has removed itself.
void NoteDepartures(const api::Map& map, const std::set<std::string>& quitting, CopyLedger& ledger);
// Brings the ledger of the region `own` up to date.
void UpdateLedger(const std::string& own, const api::Map& map, const PeerLedgers& peers,
                  CopyLedger& ledger);
// The tables of which a sound peer lists a copy in the region `own`, although the ledger lacks
// that copy or the peer's. Each has the entry that it would get if it proved lost.
CopyLedger UnknownCopies(const std::string& own, const PeerLedgers& peers,
                         const CopyLedger& ledger);

bool TellsMoreThanMap(const LedgerEntry& entry);
bool ConcernsRegion(const LedgerEntry& entry, const std::string& region);
// Whether the peer can take the traffic of all tables in the ledger. False if there are none.
bool HasAllCopies(const std::string& region, const PeerLedger& peer, const CopyLedger& ledger);
// Says why a lost entry is lost, and what to do.
std::string ProblemOfLost(const std::string& own, const api::Map& map, const LedgerEntry& entry);

}  // namespace fastpath::node
