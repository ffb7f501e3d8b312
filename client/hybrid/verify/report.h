// Prints the results of `fastpath-pair verify`: a line for each difference, and a summary. For
// people it prints at most kLines differences. As JSON each line is an object, with values in
// DynamoDB's typed JSON:
//
//   {"mapping":"orders","key":{"id":{"N":"7"}},"kind":"stale","attribute":"total",
//    "postgres":{"N":"12.5"},"fastpath":{"N":"11"},"repaired":false}
//   {"verified_through":"16/B374D848","rows":1000,"differences":1,...}
//
// Threads: one.
#pragma once

#include <cstdint>
#include <string>

#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/verify/judge.h"

namespace fastpath::hybrid {

// Follows a message that names `verify`.
inline constexpr char kRepairWarning[] =
    "With --repair it overwrites the items' mapped attributes with PostgreSQL's values, and "
    "removes "
    "them from the mapping's items that have no row";

struct VerifyTotals {
  Lsn through = 0;    // The end of PostgreSQL's log when the comparison began.
  uint64_t rows = 0;  // Compared.
  uint64_t differences = 0;
  uint64_t repaired = 0;   // Of them.
  uint64_t undecided = 0;  // Rows that changed at every look.
  uint64_t unfit = 0;      // Rows that no item can hold.
  uint64_t failed = 0;     // Mappings that could not be verified.
  uint64_t set_aside = 0;  // Rows that have a note in the pair's table.
  uint64_t drafts = 0;     // They differ from their columns, and do not count as `differences`.
};

// The key of the item, or the name of a row that has none. It has no line break.
std::string KeyText(const Mapping& mapping, const Finding& finding);
std::string TextOf(const Mapping& mapping, const Finding& finding, const Difference& difference);
std::string JsonOf(const Mapping& mapping, const Finding& finding, const Difference& difference);
std::string TextOf(const VerifyTotals& totals);
std::string JsonOf(const VerifyTotals& totals);

class VerifyReport {
 public:
  static constexpr uint64_t kLines = 100;  // Of text; more differences are counted.

  explicit VerifyReport(bool json) : json_(json) {}

  void Tell(const Mapping& mapping, const Finding& finding);
  void TellDrafts(const Mapping& mapping, const Finding& finding, VerifyTotals& totals) const;
  // Notes on stderr that items look like rows, but have neither a row nor the mapping's fence.
  static void TellStrays(const Mapping& mapping, uint64_t items);
  // Notes on stderr what --remove-unknown would remove, if a repair has left items for it.
  void TellUnknown(const Mapping& mapping);
  // Differences so far that were not repaired.
  uint64_t left() const { return differences_ - repaired_; }
  // Counts the missing, extra and mistyped attributes that were not repaired. It only grows.
  uint64_t drifts() const { return drifts_; }
  // Adds the differences to `totals`, and begins anew.
  void End(VerifyTotals& totals);

 private:
  const bool json_;
  uint64_t differences_ = 0;
  uint64_t repaired_ = 0;
  uint64_t drifts_ = 0;
  uint64_t unknown_ = 0;  // Items, since TellUnknown.
  std::string first_unknown_;
};

}  // namespace fastpath::hybrid
