#include "node/regions/comparison.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/regions/region_job.h"
#include "partition/model/key.h"

namespace fastpath::node {
namespace {

constexpr Micros kFailedStepPause_us = 2'000'000;
constexpr int kFailedStepDoublings = 4;
constexpr int64_t kLeadersClocksDiffer_s = 5;

std::string WhereItemsDiffer(const api::RegionResult::Verified::Difference& difference) {
  return absl::StrCat("region ", difference.region(), ": ", difference.problem());
}

}  // namespace

bool TableComparison::NoteMembers(const api::Membership& regions) {
  const auto known = [this](const api::Region& member) {
    return std::ranges::count(memo_.members(), member.id()) > 0;
  };
  if (std::ranges::all_of(regions.members(), known)) return false;
  peer::ComparisonMemo next;
  next.mutable_shown()->set_differs_s(memo_.shown().differs_s());
  next.mutable_shown()->set_difference(memo_.shown().difference());
  for (const api::Region& member : regions.members()) next.add_members(member.id());
  *this = TableComparison(std::move(next));
  return true;
}

// A date in the future comes from a wrong clock, and must not put the next pass off.
bool TableComparison::IsDue(Now now, int64_t rest_s) const {
  const int64_t age_s = now.unix_s - memo_.shown().equal_s();
  return now.monotonic >= not_before_ && (wanted_ || memo_.shown().began_s() != 0 ||
                                          age_s >= rest_s || age_s < -kLeadersClocksDiffer_s);
}

void TableComparison::TakeStep(const api::Reply& reply, Now now) {
  wanted_ = false;
  if (memo_.shown().began_s() == 0) memo_.mutable_shown()->set_began_s(now.unix_s);
  if (reply.code() != api::OK) return Fail(reply.message(), now);
  const api::RegionResult::Verified& part = reply.region().verified();
  if (!part.settings().empty()) return SuspectSetting(part.settings(0), now);
  if (!part.differences().empty()) return Suspect(part, now);
  Advance(part.after(), memo_.unsettled() + part.unsettled(), now);
}

bool TableComparison::TakeVerified(const std::string& after,
                                   const api::RegionResult::Verified& part, Now now) {
  if (after.empty()) manual_ = Manual();
  if (!part.settings().empty()) {
    manual_.reset();
    EndRest();
  }
  if (!manual_ || manual_->after != after) return false;
  if (!part.differences().empty()) {
    memo_.set_after(after);
    memo_.set_unsettled(manual_->unsettled);
    memo_.mutable_shown()->set_began_s(now.unix_s);
    Differ(WhereItemsDiffer(part.differences(0)), now);
    return true;
  }
  manual_ = Manual{part.after(), manual_->unsettled + part.unsettled()};
  if (!part.after().empty()) return false;
  Advance("", manual_->unsettled, now);
  return true;
}

void TableComparison::Advance(const std::string& after, uint64_t unsettled, Now now) {
  EndFailures();
  suspects_.clear();
  memo_.set_after(after);
  memo_.set_unsettled(after.empty() ? 0 : unsettled);
  api::RegionComparison& shown = *memo_.mutable_shown();
  if (!after.empty()) return shown.set_percent(PercentVerified(after));
  shown.Clear();
  shown.set_equal_s(now.unix_s);
  shown.set_unsettled(unsettled);
}

// A verification trusts the links' lag, whose report may have waited in a paused process.
void TableComparison::Suspect(const api::RegionResult::Verified& part, Now now) {
  const std::set<uint64_t> before = std::exchange(suspects_, {});
  for (const auto& difference : part.differences()) {
    const uint64_t hash = model::XxHash64(difference.SerializeAsString(), 0);
    suspects_.insert(hash);
    if (before.contains(hash)) return Differ(WhereItemsDiffer(difference), now);
  }
  Fail("some items seem to differ, and will be read again", now);
  not_before_ = now.monotonic + kConfirmAfter_us;
}

// Settings differ during every change of them, and the items need not be equal before its end.
void TableComparison::SuspectSetting(const std::string& words, Now now) {
  if (memo_.shown().failure() != words) EndFailures();
  Fail(words, now);
  if (now.unix_s - memo_.shown().failing_s() < kSettingsDifferAfter_s) return;
  Differ("a setting: " + words, now);
}

// The pass stays at the difference, so it notices a repair soon.
void TableComparison::Differ(const std::string& where, Now now) {
  EndFailures();
  manual_.reset();
  api::RegionComparison& shown = *memo_.mutable_shown();
  if (shown.differs_s() == 0) shown.set_differs_s(now.unix_s);
  shown.set_difference(where);
  not_before_ = now.monotonic + kConfirmAfter_us;
}

void TableComparison::Fail(const std::string& why, Now now) {
  api::RegionComparison& shown = *memo_.mutable_shown();
  const bool joining = why.ends_with(kStillJoining);
  const bool has_joined = !joining && shown.failure().ends_with(kStillJoining);
  if (shown.failing_s() == 0 || shown.failing_s() > now.unix_s || has_joined) {
    shown.set_failing_s(now.unix_s);
  }
  shown.set_failure(why);
  shown.set_stuck(now.unix_s - shown.failing_s() >= (joining ? kJoinStuckAfter_s : kStuckAfter_s));
  not_before_ = now.monotonic + (kFailedStepPause_us << failures_);
  failures_ = std::min(failures_ + 1, kFailedStepDoublings);
}

void TableComparison::EndFailures() {
  failures_ = 0;
  memo_.mutable_shown()->clear_failing_s();
  memo_.mutable_shown()->clear_failure();
  memo_.mutable_shown()->clear_stuck();
}

}  // namespace fastpath::node
