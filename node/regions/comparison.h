// The passes over one global table: when the next step is due, and what its result means
// (DESIGN.md "Comparing in the background"). A step is a verification of a few pages.
//
// Value type. It reads no clock.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "node/peers/peer.pb.h"
#include "raft/ports.h"

namespace fastpath::node {

class TableComparison {
 public:
  // A difference counts if a second step finds it after this time.
  static constexpr Micros kConfirmAfter_us = 20'000'000;
  static constexpr int64_t kSettingsDifferAfter_s = 300;
  static constexpr int64_t kStuckAfter_s = 600;
  static constexpr int64_t kJoinStuckAfter_s = 86'400;

  struct Now {
    Micros monotonic = 0;
    int64_t unix_s = 0;
  };

  explicit TableComparison(peer::ComparisonMemo memo = {}) : memo_(std::move(memo)) {}

  // True: there is a new member, so the pass begins again.
  bool NoteMembers(const api::Membership& regions);
  void EndRest() { wanted_ = true; }  // The copies' settings may differ now.
  bool IsDue(Now now, int64_t rest_s) const;
  void TakeStep(const api::Reply& reply, Now now);  // The step began at the memo's `after`.
  // Takes an answer to an operator's verification. True: it has replaced the pass under way.
  bool TakeVerified(const std::string& after, const api::RegionResult::Verified& part, Now now);

  const peer::ComparisonMemo& memo() const { return memo_; }

 private:
  // An operator's verification that has found everything equal so far.
  struct Manual {
    std::string after;
    uint64_t unsettled = 0;
  };

  void Advance(const std::string& after, uint64_t unsettled, Now now);
  void Suspect(const api::RegionResult::Verified& part, Now now);
  void SuspectSetting(const std::string& words, Now now);
  void Differ(const std::string& where, Now now);
  void Fail(const std::string& why, Now now);
  void EndFailures();

  peer::ComparisonMemo memo_;
  Micros not_before_ = 0;
  bool wanted_ = false;
  int failures_ = 0;
  std::set<uint64_t> suspects_;  // Hashes of some differences of the last step.
  std::optional<Manual> manual_;
};

}  // namespace fastpath::node
