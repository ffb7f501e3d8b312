// Reads a page of another region's diverged copy, and finds the changes that it has not sent here.
// Those have its id, and a stamp above this region's mark for it.
//
//   cursor := bucket:u32be place        the place is a scan's `after`, and may be empty
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/regions/region_job.h"
#include "partition/model/global_table.h"
#include "partition/regions/clock.h"
#include "storage/keys.h"

namespace fastpath::node {
namespace {

constexpr size_t kSalvageBucketBytes = 4;
constexpr Micros kSalvagePause_us = 100'000;

bool WasChangedAfter(const api::ItemState& state, uint32_t region, uint64_t mark) {
  const auto clock = partition::regions::DecodeClock(state.clock());
  if (!clock.ok()) return true;
  if (clock->expired) return false;
  if (clock->winner.region == region && clock->winner.stamp > mark) return true;
  return !state.item().empty() && std::ranges::any_of(clock->counters, [&](const auto& counter) {
    return std::ranges::any_of(counter.shares, [&](const auto& share) {
      return share.region == region && share.last > mark;
    });
  });
}

class SalvageJob final : public RegionJob {
 public:
  SalvageJob(RegionSites* sites, const api::RegionRequest& request)
      : sites_(sites),
        table_(request.table()),
        region_(request.salvage().name()),
        after_(request.salvage().after()) {}

  void Start(ReplyDone done) override {
    done_ = std::move(done);
    bucket_ = static_cast<uint32_t>(storage::GetBig(after_.substr(0, kSalvageBucketBytes)));
    after_.erase(0, kSalvageBucketBytes);
    Look();
  }
  std::string progress() const override { return "region " + region_ + " is being read"; }

 private:
  void End(api::Reply reply) { std::move(done_)(reply); }

  void Look() {
    sites_->Survey({.table = table_, .other = region_},
                   lifetime_.Guard([this](const RegionSurvey& survey) { Read(survey); }));
  }

  RegionSites::Read ReadOf(const api::Membership& regions,
                           const api::GroupDescriptor& group) const {
    const api::Region& source = *model::FindRegion(regions, regions.own());
    RegionSites::Read read{.region = source.name()};
    read.request.set_table(table_);
    read.request.set_group(group.group());
    read.request.set_even_diverged(true);
    *read.request.mutable_source() = source;
    *read.request.mutable_asker() = member_;
    read.request.mutable_buckets()->set_first(bucket_);
    read.request.mutable_buckets()->set_last(last_bucket_);
    return read;
  }

  // The page stays within one group of each region.
  void Read(const RegionSurvey& survey) {
    const std::string& problem = survey.of(region_).problem;
    if (!problem.empty()) return End(RegionReply(api::TABLE_BUSY, problem));
    const api::Table& copy = survey.site(region_).table();
    if (!copy.regions().diverged() || !survey.SharesTable(region_)) {
      return End(
          RegionReply(api::INVALID,
                      absl::StrCat("region ", region_, " has no diverged copy of table ", table_)));
    }
    const api::GroupDescriptor* there = survey.GroupAt(region_, bucket_);
    const api::GroupDescriptor* here = survey.GroupAt(survey.own, bucket_);
    if (there == nullptr || here == nullptr)
      return End(RegionReply(api::INVALID, "no group has the bucket of `after`"));
    last_bucket_ = std::min(there->last_bucket(), here->last_bucket());
    member_ = *model::FindRegion(copy.regions(), copy.regions().own());
    std::vector<RegionSites::Read> reads = {ReadOf(copy.regions(), *there)};
    reads[0].request.mutable_scan()->set_after(after_);
    // A former member has no mark here, so all its writes count as unsent.
    const api::Membership& own = survey.own_table().regions();
    const api::Region* listed = model::FindRegion(own, member_.id());
    if (listed != nullptr && model::SameRegion(*listed, member_)) {
      reads.emplace_back(ReadOf(own, *here)).request.mutable_follow();
    }
    sites_->ReadStates(
        survey.own, std::move(reads),
        lifetime_.Guard([this](const std::vector<api::Reply>& replies) { Take(replies); }));
  }

  void Take(const std::vector<api::Reply>& replies) {
    for (const api::Reply& reply : replies) {
      if (reply.code() == api::GROUP_SPLIT || reply.read_states().closed()) {
        const Environment& env = sites_->env();
        env.executor->At(env.clock->Monotonic() + kSalvagePause_us,
                         lifetime_.Guard([this] { Look(); }));
        return;
      }
      if (reply.code() == api::OK) continue;
      return End(RegionReply(api::TABLE_BUSY, "a copy cannot be read: " + reply.message()));
    }
    Answer(replies[0].read_states(), replies.back().read_states().report().mark());
  }

  void Answer(const api::ReadStatesResult& page, uint64_t mark) {
    api::Reply reply;
    api::RegionResult::Salvaged& salvaged = *reply.mutable_region()->mutable_salvaged();
    for (const api::ItemState& state : page.states()) {
      const bool unsent = WasChangedAfter(state, member_.id(), mark);
      if (!state.item().empty()) {
        unsent ? salvaged.add_written(state.item()) : salvaged.add_others(state.item());
      } else if (unsent) {
        *salvaged.add_deleted() = state.key();
      }
    }
    const bool more = !page.scan_after().empty();
    if (more || last_bucket_ < UINT16_MAX) {
      storage::PutBig32(*salvaged.mutable_after(), more ? bucket_ : last_bucket_ + 1);
      // After a split, the last place may lie beyond this group.
      salvaged.mutable_after()->append(more ? page.scan_after() : after_);
    }
    End(std::move(reply));
  }

  RegionSites* const sites_;
  const std::string table_;
  const std::string region_;
  std::string after_;
  uint32_t bucket_ = 0;
  uint32_t last_bucket_ = 0;
  api::Region member_;  // The diverged copy, as it lists itself.
  ReplyDone done_;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<RegionJob> NewSalvage(RegionSites* sites, const api::RegionRequest& request) {
  return std::make_unique<SalvageJob>(sites, request);
}

}  // namespace fastpath::node
