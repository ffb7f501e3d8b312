// Carries out a change of a global table: it surveys the regions, makes the step that
// member_steps.h chooses, and begins again.
#include <spdlog/spdlog.h>

#include <algorithm>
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
    plan_.other = request.has_add() ? request.add() : request.remove().name();
    removal_ = {.region = request.remove().name(),
                .force = request.remove().force(),
                .deleting = order_.deleting};
  }

  void Start(ReplyDone done) override {
    done_ = std::move(done);
    Look();
  }
  std::string progress() const override { return progress_; }

 private:
  // A group of the leaver, with its stamp after its last write.
  struct LastStamp {
    api::BucketRange buckets;
    uint64_t stamp = 0;
  };

  Micros Now() const { return sites_->env().clock->Monotonic(); }
  void End(api::Reply reply) { std::move(done_)(reply); }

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
    if (request.has_add()) return NextJoinStep(survey, request.add());
    if (request.has_remove()) return NextLeaveStep(survey, removal_);
    return NextUpdateStep(survey, request.update());
  }

  void Decide(const RegionSurvey& survey) {
    for (const auto& [region, view] : survey.views) {
      if (removal_.force && !view.problem.empty()) plan_.skipped[region] = view.problem;
    }
    MemberStep step = Choose(survey);
    switch (step.kind) {
      case MemberStep::Kind::kDone:
        return Succeed(survey);
      case MemberStep::Kind::kRefuse:
        return End(RegionReply(step.code, std::move(step.words)));
      case MemberStep::Kind::kWait:
        return Wait(std::move(step.words));
      case MemberStep::Kind::kCall:
        return Make(survey.own, std::move(step));
      case MemberStep::Kind::kAwaitWrites:
        return ReadMarks(survey, step);
    }
  }

  // The answer lists each region that force has skipped as UNKNOWN, even if it is no member now.
  void Succeed(const RegionSurvey& survey) {
    api::Reply reply;
    api::RegionResult& result = *reply.mutable_region() = survey.Summary();
    for (const auto& [region, problem] : plan_.skipped) {
      spdlog::warn("region_skipped table={} removed={} skipped={} reason=\"{}\"", plan_.table,
                   removal_.region, region, problem);
      if (model::FindRegion(survey.own_table().regions(), region) != nullptr) continue;
      if (result.tables().empty()) result.add_tables()->set_name(plan_.table);
      api::RegionResult::Copy& copy = *result.mutable_tables(0)->add_copies();
      copy.mutable_region()->set_name(region);
      copy.set_state(api::RegionResult::Copy::UNKNOWN);
    }
    End(std::move(reply));
  }

  void Make(const std::string& own, MemberStep step) {
    std::string words = absl::StrCat(step.words, " in region ", step.region);
    if (made_.contains(words)) {
      return End(RegionReply(api::TABLE_BUSY, absl::StrCat("a rival change of table ", plan_.table,
                                                           " has undone the step: ", words)));
    }
    progress_ = "the next step is to " + words;
    auto heard = [this, words = std::move(words)](const api::Reply& reply) {
      if (reply.code() == api::OK) return Made(words);
      std::string why = absl::StrCat("cannot ", words, ": ", reply.message());
      if (StepMayPass(reply.code())) return Wait(std::move(why));
      End(RegionReply(api::INVALID, std::move(why)));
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
    if (std::exchange(draining_, step.leaver.id()) != step.leaver.id()) last_stamps_.clear();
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
  uint32_t draining_ = 0;  // The id of the member that `last_stamps_` is from.
  std::vector<LastStamp> last_stamps_;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<RegionJob> NewMemberChange(RegionSites* sites, MemberChangeOrder order) {
  return std::make_unique<MemberChange>(sites, std::move(order));
}

}  // namespace fastpath::node
