#include "node/regions/region_watch.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "node/regions/link_census.h"
#include "node/regions/region_health.h"

namespace fastpath::node {
namespace {

// A verdict looks at every link of every node, so many reports share one.
constexpr Micros kRegionVerdictEvery_us = 100'000;

}  // namespace

RegionWatch::RegionWatch(const Environment& environment, const Shard* shard,
                         const Directory* directory, OwnLinks own_links)
    : env_(environment),
      shard_(shard),
      directory_(directory),
      own_links_(std::move(own_links)),
      census_(std::make_unique<LinkCensus>()),
      health_(std::make_unique<RegionHealth>()) {}

RegionWatch::~RegionWatch() = default;

void RegionWatch::NoteLeaders() const {
  const bool was_healthy = health_->problem().empty();
  const auto group = directory_->FindLeaderless(RegionHealth::kLeaderless_us);
  health_->NoteLeaderless(group ? std::optional(directory_->IdOf(*group)) : std::nullopt);
  if (was_healthy && group && !env_.options->region.name.empty()) {
    spdlog::warn("region_unhealthy reason=\"{}\"", health_->problem());
  }
}

void RegionWatch::Fill(peer::Report& report) {
  NoteLeaders();
  for (api::LinkStatus& link : own_links_()) *report.add_links() = std::move(link);
}

void RegionWatch::Answered(const peer::ReportResult& result) {
  NoteLeaders();
  const bool was_healthy = health_->problem().empty();
  health_->Heard(result, directory_->Base());
  if (!was_healthy && health_->problem().empty() && !env_.options->region.name.empty()) {
    spdlog::info("region_healthy region={}", env_.options->region.name);
  }
}

std::string RegionWatch::problem() const {
  NoteLeaders();
  return health_->problem();
}

void RegionWatch::AddWarnings(api::StatusResult& status) const {
  const Replica* meta = shard_->Find(raft::kMetaGroup);
  if (meta == nullptr || !meta->serving()) return;
  for (std::string& warning : census_->Warnings(directory_->Base(), env_.clock->Monotonic())) {
    status.add_warnings(std::move(warning));
  }
}

void RegionWatch::Answer(const peer::Report& report, peer::ReportResult& result) {
  const Micros now = env_.clock->Monotonic();
  census_->Take(report, now);
  if (now >= next_verdict_) {
    next_verdict_ = now + kRegionVerdictEvery_us;
    behind_ = census_->Behind(directory_->Base(), now);
  }
  result.mutable_region()->set_behind(behind_);
}

api::LinkStatus RegionWatch::Sum(storage::SpaceId table, uint32_t peer) const {
  return census_->Sum(table, peer, env_.clock->Monotonic());
}

}  // namespace fastpath::node
