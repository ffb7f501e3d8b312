// The mappings and the database that define a pair, and the places where its daemons have run.
// setup/admission.h has the rules. It is an item of its own, beside the pair's
// record. Never-change:
//
//   PAIR/definition  {counter: N, mappings: VALUE, database: VALUE, address: S, inherited: N,
//                     places: L of PLACE, left: L of S, replaced: L of S, displaced: S,
//                     displaced_until_ms: N}
//   VALUE            {text: S, number: N, first: S}
//   PLACE            {host: S, file: S, mappings: VALUE, database: VALUE, matched: BOOL, born: N,
//                     started: N, passed: N, seen: N, warning: S}
//
// Daemons from before row ids would miss the drafts of deleted rows. So once a pair has row ids,
// its `mappings` are stored as {text: "row ids NUMBER DIGEST", number: 2^62}, which outdates them
// all. `displaced` then has that prefix too.
//
// Threads: any; calls block.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/common/rollout/contender.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

struct PairDefinition {
  using Numbered = rollout::Edit;
  struct Place {
    std::string host;
    std::string file;
    Numbered mappings = {};
    Numbered database = {};
    bool matched = false;  // It has once had the pair's database.
    // The counter at its first start, at its latest start, and when it was last outdated.
    uint64_t born = 0;
    uint64_t started = 0;
    uint64_t passed = 0;
    uint64_t seen_s = 0;
    std::string warning = {};  // How its running daemon differs from the pair. Empty: it does not.
    bool operator==(const Place&) const = default;
    std::string Name() const { return host + " " + file; }
  };

  uint64_t counter = 0;      // Grows with each save.
  Numbered mappings;         // A digest.
  Numbered database;         // "TIMELINE SYSTEM NAME"
  std::string address;       // A digest of `url`.
  uint64_t inherited_s = 0;  // When it took over from an earlier release. 0: it has changed since.
  std::vector<Place> places;
  std::vector<std::string> left = {};  // The latest former values of `database`.
  rollout::Past past = {};             // The earlier `mappings`.
  bool row_ids = false;

  // Adds or replaces the place. The one that was seen longest ago makes room.
  void Keep(const Place& place);
  void MoveTo(const Numbered& next);          // Replaces `database`.
  std::vector<std::string> Warnings() const;  // One for each running daemon that differs.
  rollout::History MappingsHistory() const;
  void TakeMappings(const rollout::History& history);  // Without its places.
  // Whether a deploy to another path of the same host has replaced this value of the place.
  bool WasRedeployed(const Place& place, Numbered Place::*which, const std::string& text) const;
};

// The result is empty if there is none.
absl::StatusOr<PairDefinition> ReadDefinition(Records& records);
// Requires a counter that is one above the one that was read. Aborted: another save came first.
absl::Status SaveDefinition(Records& records, PairDefinition definition);

}  // namespace fastpath::hybrid
