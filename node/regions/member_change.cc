// Carries out a change of a global table: it surveys the regions, makes the step that
// member_steps.h chooses, and begins again.
#include <spdlog/spdlog.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/regions/member_steps.h"
#include "node/regions/region_job.h"
#include "partition/commands/limits.h"
#include "partition/model/global_table.h"

namespace fastpath::node {
namespace {

constexpr Micros kMemberPauseFirst_us = 10'000;
constexpr Micros kMemberPauseLimit_us = 250'000;
// A removal waits so long for a full disk or a broken link. It outlasts a link's recovery after a
// cut, and ends before a client's usual deadline.
constexpr Micros kBlockedPatience_us = 7'000'000;

// Whether the next survey may show why the step failed, or that it succeeded after all.
bool StepMayPass(api::Code code) {
  switch (code) {
    case api::CONDITION_FAILED:
    case api::TABLE_NOT_FOUND:
    case api::TABLE_EXISTS:
    case api::TABLE_BUSY:
    case api::NOT_LEADER:
    case api::NOT_READY:
    case api::OVERLOADED:
    case api::SHUTTING_DOWN:
    case api::IN_PROGRESS:
    case api::UNKNOWN:
    case api::DEADLINE:
      return true;
    default:
      return false;
  }
}

class MemberChange final : public RegionJob {
 public:
  MemberChange(RegionSites* sites, MemberChangeOrder order)
      : sites_(sites), order_(std::move(order)) {
    const api::RegionRequest& request = order_.request;
    plan_.table = request.table();
    plan_.other = request.has_add()      ? request.add()
                  : request.has_rejoin() ? request.rejoin().name()
                                         : request.remove().name();
    cancels_ = request.has_cancel_removal();
    removal_ = {.region = cancels_ ? request.cancel_removal() : request.remove().name(),
                .force = request.remove().force(),
                .delete_copy = request.remove().delete_copy(),
                .deleting = order_.deleting};
  }

  void Start(ReplyDone done) override {
    done_ = std::move(done);
    Look();
  }
  std::string progress() const override { return progress_ + full_disks_; }
  bool may_stop() const override { return !final_; }
  // The caller of DeleteTable has seen it fail, and expects a table that works.
  bool Undo() override {
    if (!order_.deleting || !closed_ || cancels_) return false;
    BeginUndo(RegionReply(api::TABLE_BUSY, progress()));
    return true;
  }

 private:
  // A group of the leaver, with its stamp after its last write.
  struct LastStamp {
    api::BucketRange buckets;
    uint64_t stamp = 0;
  };

  Micros Now() const { return sites_->env().clock->Monotonic(); }
  void End(api::Reply reply) { std::move(done_)(reply); }

  void BeginUndo(api::Reply failure) {
    failure_ = std::move(failure);
    cancels_ = true;
  }

  // A removal that fails opens the copy again, if it can.
  void Fail(api::Code code, const std::string& why) {
    if (failure_) return EndUndo(absl::StrCat(" may still refuse writes: ", why));
    if (!closed_ || cancels_) return End(RegionReply(code, why));
    BeginUndo(RegionReply(code, why));
    Wait(why);
  }

  void EndUndo(const std::string& result) {
    absl::StrAppend(failure_->mutable_message(), ". Region ", removal_.region, result);
    End(*failure_);
  }

  void Look() {
    sites_->Survey(plan_, lifetime_.Guard([this](const RegionSurvey& survey) { Decide(survey); }));
  }

  void Wait(std::string why) {
    progress_ = std::move(why);
    sites_->env().executor->At(Now() + pause_, lifetime_.Guard([this] { Look(); }));
    pause_ = std::min(2 * pause_, kMemberPauseLimit_us);
  }

  MemberStep Choose(const RegionSurvey& survey) const {
    const api::RegionRequest& request = order_.request;
    const api::Table& own = survey.own_table();
    if (own.space() != order_.space || own.state() == api::DELETING) {
      if (request.has_remove() && removal_.begun) return {};  // It has deleted an incomplete copy.
      return MemberStep::Refuse(api::TABLE_NOT_FOUND, partition::TableNotFoundMessage(plan_.table));
    }
    if (own.state() == api::CREATING) return MemberStep::AwaitGroups(survey.own);
    if (own.regions().diverged() && (cancels_ || !removal_.force)) {
      return MemberStep::Refuse(api::INVALID, survey.Divergence(survey.own));
    }
    if (cancels_) return NextStayStep(survey, removal_.region);
    if (request.has_add()) return NextJoinStep(survey, request.add());
    if (request.has_rejoin()) return NextRejoinStep(survey, request.rejoin());
    if (request.has_remove()) return NextLeaveStep(survey, removal_);
    return NextUpdateStep(survey, request.update());
  }

  void Decide(const RegionSurvey& survey) {
    full_disks_ = survey.FullDisks();
    removal_.diverged |= survey.own_table().regions().diverged();
    if (order_.request.has_remove() && !cancels_ && WasReopened(survey)) {
      return End(RemovalCancelled());
    }
    MemberStep step = Choose(survey);
    const bool skips = removal_.force || cancels_ || step.kind == MemberStep::Kind::kRefuse;
    for (const auto& [region, view] : survey.views) {
      if (skips && !view.problem.empty()) plan_.skipped[region] = view.problem;
    }
    if (std::exchange(blocked_, step.blocked) != step.blocked) blocked_since_ = Now();
    if (!blocked_.empty() && Now() - blocked_since_ >= kBlockedPatience_us) return GiveUp(step);
    switch (step.kind) {
      case MemberStep::Kind::kDone:
        return failure_ ? EndUndo(" stays a member, as before") : Succeed(survey);
      case MemberStep::Kind::kRefuse:
        return Fail(step.code, step.words);
      case MemberStep::Kind::kWait:
        return Wait(std::move(step.words));
      case MemberStep::Kind::kCall:
        return Make(survey.own, std::move(step));
      case MemberStep::Kind::kAwaitWrites:
        return ReadMarks(survey, step);
    }
  }

  bool WasReopened(const RegionSurvey& survey) {
    if (!survey.of(removal_.region).problem.empty()) return false;
    const api::Table& copy = survey.site(removal_.region).table();
    final_ = !copy.has_regions() || (copy.regions().leaving() && !copy.regions().may_stay());
    const bool was_closed = std::exchange(closed_, copy.regions().leaving());
    return was_closed && !closed_ && copy.has_regions();
  }

  void GiveUp(const MemberStep& step) {
    const std::string why = step.words + full_disks_;
    if (!removal_.force) {
      return Fail(
          api::TABLE_BUSY,
          absl::StrCat(why, ". Mend that, or leave the unsent writes behind with `fastpath ",
                       "region remove ", plan_.table, " ", removal_.region, " --force`"));
    }
    removal_.given_up[step.blocked] = why;
    Wait(step.words);
  }

  // The answer lists each region that force has skipped as UNKNOWN, even if it is no member now.
  // It lists the leaver so, with the cause, if a blocked region lacks its writes.
  void Succeed(const RegionSurvey& survey) {
    api::Reply reply;
    api::RegionResult& result = *reply.mutable_region() = survey.Summary();
    if (order_.request.has_rejoin() && survey.site(plan_.other).table().regions().diverged()) {
      *result.mutable_unsaved() = survey.site(plan_.other).table();
    }
    if (cancels_) return End(std::move(reply));
    const auto list = [&](const std::string& region) {
      if (result.tables().empty()) result.add_tables()->set_name(plan_.table);
      api::RegionResult::Copy* copy = result.mutable_tables(0)->add_copies();
      copy->mutable_region()->set_name(region);
      copy->set_state(api::RegionResult::Copy::UNKNOWN);
      return copy;
    };
    for (const auto& [region, problem] : plan_.skipped) {
      LogSkipped(region, problem);
      if (model::FindRegion(survey.own_table().regions(), region) == nullptr) list(region);
    }
    for (const auto& [region, problem] : removal_.given_up) {
      LogSkipped(region, problem);
      list(removal_.region)->mutable_link()->set_problem(problem);
    }
    End(std::move(reply));
  }

  void LogSkipped(const std::string& region, const std::string& problem) const {
    spdlog::warn("region_skipped table={} removed={} skipped={} reason=\"{}\"", plan_.table,
                 removal_.region, region, problem);
  }

  void Make(const std::string& own, MemberStep step) {
    std::string words = absl::StrCat(step.words, " in region ", step.region);
    if (made_.contains(words)) {
      return End(RegionReply(api::TABLE_BUSY, absl::StrCat("a rival change of table ", plan_.table,
                                                           " has undone the step: ", words)));
    }
    progress_ = "the next step is to " + words;
    const bool at_leaver = step.region == removal_.region;
    final_ |= at_leaver && !step.request.update_table().regions().next().may_stay();
    auto heard = [this, at_leaver, words = std::move(words)](const api::Reply& reply) {
      closed_ |= at_leaver && reply.table().regions().leaving();
      if (reply.code() == api::OK) return Made(words);
      std::string why = absl::StrCat("cannot ", words, ": ", reply.message());
      if (StepMayPass(reply.code())) return Wait(std::move(why));
      Fail(api::INVALID, why);
    };
    sites_->Change(own, step.region, std::move(step.request), order_.audit,
                   lifetime_.Guard(std::move(heard)));
  }

  void Made(const std::string& words) {
    spdlog::info("region_step table={} step=\"{}\"", plan_.table, words);
    made_.insert(words);
    removal_.begun = true;
    pause_ = kMemberPauseFirst_us;
    sites_->env().executor->Post(lifetime_.Guard([this] { Look(); }));
  }

  // Asks each group of `source` for its report.
  void AddReports(const RegionSurvey& survey, const api::Region& source, const api::Region& asker,
                  std::vector<RegionSites::Read>& reads) const {
    for (const api::GroupDescriptor& group : survey.site(source.name()).groups()) {
      api::ReadStatesRequest request;
      request.set_table(plan_.table);
      request.set_group(group.group());
      *request.mutable_source() = source;
      *request.mutable_asker() = asker;
      request.mutable_buckets()->set_first(group.first_bucket());
      request.mutable_buckets()->set_last(group.last_bucket());
      request.mutable_follow();
      reads.push_back({source.name(), std::move(request)});
    }
  }

  // The leaver takes no writes, so its stamps at any moment cover its last ones. It is still asked
  // in every round, because the read advances the stamps of its idle groups.
  void ReadMarks(const RegionSurvey& survey, const MemberStep& step) {
    std::vector<RegionSites::Read> reads;
    AddReports(survey, step.leaver, step.survivors[0], reads);
    const size_t of_leaver = reads.size();
    for (const api::Region& survivor : step.survivors) {
      AddReports(survey, survivor, step.leaver, reads);
    }
    std::vector<api::BucketRange> buckets;
    for (const RegionSites::Read& read : reads) buckets.push_back(read.request.buckets());
    const Removal::Closure closure{step.leaver.id(),
                                   survey.site(step.leaver.name()).table().revision()};
    if (std::exchange(draining_, closure) != closure) last_stamps_.clear();
    progress_ = step.words;
    sites_->ReadStates(survey.own, std::move(reads),
                       lifetime_.Guard([this, of_leaver, buckets = std::move(buckets)](
                                           const std::vector<api::Reply>& replies) {
                         JudgeMarks(buckets, replies, of_leaver);
                       }));
  }

  void JudgeMarks(const std::vector<api::BucketRange>& buckets,
                  const std::vector<api::Reply>& replies, size_t of_leaver) {
    for (const api::Reply& reply : replies) {
      if (reply.read_states().has_report()) continue;  // A group that has split has none.
      return Wait(absl::StrCat(progress_, "; a group gives no report: ", reply.message()));
    }
    for (size_t i = last_stamps_.empty() ? 0 : of_leaver; i < of_leaver; ++i) {
      last_stamps_.push_back({buckets[i], replies[i].read_states().report().stamp()});
    }
    for (size_t i = of_leaver; i < replies.size(); ++i) {
      for (const LastStamp& last : last_stamps_) {
        const bool overlap =
            last.buckets.first() <= buckets[i].last() && buckets[i].first() <= last.buckets.last();
        if (overlap && replies[i].read_states().report().mark() < last.stamp) {
          return Wait(progress_);
        }
      }
    }
    removal_.drained = draining_;
    pause_ = kMemberPauseFirst_us;
    Look();
  }

  RegionSites* const sites_;
  const MemberChangeOrder order_;
  RegionSites::SurveyPlan plan_;
  Removal removal_;
  ReplyDone done_;
  std::string progress_ = "not all regions have answered yet";
  std::set<std::string> made_;  // A step that is due again was undone by a rival.
  Micros pause_ = kMemberPauseFirst_us;
  std::string full_disks_;  // From the last survey.
  std::string blocked_;     // From the last step.
  Micros blocked_since_ = 0;
  bool closed_ = false;   // The leaver refused writes when it last answered.
  bool final_ = false;    // Its removal could no longer be cancelled then.
  bool cancels_ = false;  // The job cancels the removal: by request, or after `failure_`.
  std::optional<api::Reply> failure_;
  Removal::Closure draining_;  // `last_stamps_` is from this one.
  std::vector<LastStamp> last_stamps_;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<RegionJob> NewMemberChange(RegionSites* sites, MemberChangeOrder order) {
  return std::make_unique<MemberChange>(sites, std::move(order));
}

}  // namespace fastpath::node
