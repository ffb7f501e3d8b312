#include "client/witness.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/client.h"
#include "client/internal/answers.h"
#include "client/internal/each_group.h"
#include "client/internal/impl.h"
#include "client/internal/multi_call.h"

namespace fastpath::client {
namespace internal {
namespace {

constexpr Micros kKnownOwnersLimit_us = 1'000'000;

// Asks the owners of the witnesses' buckets. Our map may be from the lost history. So unless all
// witnesses hold at once, it asks again with the map of meta's leader.
class WitnessCheck : public MultiCall<WitnessCheck> {
 public:
  using Done = absl::AnyInvocable<void(Result<HistoryAnswer>)>;

  WitnessCheck(Core& core, std::vector<api::Witness> witnesses, Micros timeout, Done done)
      : MultiCall(core, timeout), witnesses_(std::move(witnesses)), done_(std::move(done)) {
    // A group names the first witness that fails, and the oldest is nearest to the parting.
    std::ranges::sort(witnesses_, {}, &api::Witness::stamp);
  }

  void Start() {
    const absl::StatusOr<GroupRanges> groups = DataGroupsOf(core_.routing().data_groups());
    if (groups.ok()) AskOwners(*groups, std::min(TimeLeft() / 2 + 1, kKnownOwnersLimit_us));
    if (pending_ == 0) FetchMap();
  }

 private:
  void FetchMap() {
    by_leaders_map_ = true;
    api::Request request;
    request.mutable_map()->set_of_leader(true);
    Call(std::move(request), Target::Group(kMetaGroup), &WitnessCheck::TakeMap);
  }

  void TakeMap(Answer answer) {
    if (answer.outcome != Outcome::kOk) return done_(FailureOf(answer));
    const api::Map map = std::move(*answer.reply.mutable_map());
    const absl::StatusOr<GroupRanges> groups = DataGroupsOf(map);
    if (!groups.ok()) return done_(FailureOf(WalkRefused(groups.status())));
    found_ = {};
    failure_.reset();
    AskOwners(*groups, TimeLeft());
    if (pending_ == 0) done_(found_);
  }

  void AskOwners(const GroupRanges& groups, Micros timeout) {
    for (const GroupRange& range : groups) {
      api::Request request;
      for (const api::Witness& witness : witnesses_) {
        if (witness.buckets().first() > range.last || witness.buckets().last() < range.first)
          continue;
        *request.mutable_history()->add_witnesses() = witness;
      }
      if (!request.has_history()) continue;
      request.mutable_history()->set_group(range.group);
      request.set_follows_splits(true);
      ++pending_;
      core_.Call(std::move(request), Target::Group(range.group), timeout,
                 [self = shared_from_this(), range](const Answer& answer) {
                   self->Answered(range, answer);
                 });
    }
  }

  void Answered(const GroupRange& range, const Answer& answer) {
    const api::Reply& reply = answer.reply;
    if (reply.code() == api::OTHER_HISTORY) {
      found_.partings.push_back({reply.covered(), reply.history().parted()});
    } else if (answer.outcome != Outcome::kOk) {
      failure_ = FailureOf(answer);
    } else if (const absl::Status same = CheckCovered(range, CoveredBy(reply)); !same.ok()) {
      failure_ = FailureOf(WalkRefused(same));
    } else if (reply.history().has_witness()) {
      found_.witnesses.push_back(reply.history().witness());
    }
    if (--pending_ > 0) return;
    if (!by_leaders_map_ && (failure_ || !found_.partings.empty())) return FetchMap();
    failure_ ? done_(*failure_) : done_(std::move(found_));
  }

  std::vector<api::Witness> witnesses_;
  Done done_;
  bool by_leaders_map_ = false;
  size_t pending_ = 0;
  HistoryAnswer found_;
  std::optional<Failure> failure_;
};

}  // namespace
}  // namespace internal

Operation<HistoryAnswer> Client::CheckHistory(std::vector<api::Witness> witnesses,
                                              CallOptions options) {
  return Impl::Make<HistoryAnswer>(
      impl_,
      [witnesses = std::move(witnesses), options](internal::Core& core, auto done) mutable {
        std::make_shared<internal::WitnessCheck>(
            core, std::move(witnesses), internal::ToTimeout(options.deadline), std::move(done))
            ->Start();
      },
      [](Result<HistoryAnswer> answer) { return answer; });
}

std::string EncodeWitness(const api::Witness& witness) {
  return absl::StrCat(witness.buckets().first(), ".", witness.buckets().last(), ".",
                      witness.reign(), ".", witness.stamp());
}

std::optional<api::Witness> DecodeWitness(std::string_view text) {
  const std::vector<std::string> parts = absl::StrSplit(std::string(text), '.');
  uint32_t first = 0, last = 0;
  uint64_t reign = 0, stamp = 0;
  if (parts.size() != 4 || !absl::SimpleAtoi(parts[0], &first) ||
      !absl::SimpleAtoi(parts[1], &last) || !absl::SimpleAtoi(parts[2], &reign) ||
      !absl::SimpleAtoi(parts[3], &stamp)) {
    return std::nullopt;
  }
  api::Witness witness;
  witness.mutable_buckets()->set_first(first);
  witness.mutable_buckets()->set_last(last);
  witness.set_reign(reign);
  witness.set_stamp(stamp);
  return witness;
}

}  // namespace fastpath::client
