#include "node/admin/scrubber.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/commands/known_fields.h"
#include "partition/protocol/map.h"

namespace fastpath::node {
namespace {

constexpr Micros kScrubAudit_us = 3'000'000;
constexpr char kAwaitsAudit[] = "its entry in the audit log";

}  // namespace

void Scrubber::Serve(const api::ScrubRequest& request, api::AuditEntry audit, ReplyDone done) {
  if (!partition::FullyKnownTree(request)) return Refuse(done, api::UNIMPLEMENTED, kUnknownField);
  for (const api::ScrubPoint& point : request.points()) {
    if (point.group() == raft::kMetaGroup || point.group() > kDataGroupLimit) {
      return Refuse(done, api::INVALID, "a point names no data group");
    }
  }
  api::Reply reply;
  api::ScrubResult& result = *reply.mutable_scrub();
  result.set_done(IsDone(request));
  if (!result.done() && stage_ == nullptr) {
    const absl::StatusOr<std::string> wait =
        failure_.ok() ? WhyWait(request) : std::exchange(failure_, {});
    if (!wait.ok()) return Refuse(done, api::INVALID, std::string(wait.status().message()));
    result.set_waits_for(*wait);
    if (wait->empty() && directory_->LeaderOf(raft::kMetaGroup) == 0) {
      result.set_waits_for(kAwaitsAudit);
    } else if (wait->empty()) {
      running_ = request;
      RecordAndBegin(std::move(audit));
    }
  }
  if (!result.done() && stage_ != nullptr) result.set_waits_for(stage_);
  std::move(done)(reply);
}

bool Scrubber::IsDone(const api::ScrubRequest& request) const {
  return std::ranges::all_of(request.points(), [this](const api::ScrubPoint& point) {
    const auto scrubbed = points_.find(point.group());
    return scrubbed != points_.end() && scrubbed->second >= point.index();
  });
}

absl::StatusOr<std::string> Scrubber::WhyWait(const api::ScrubRequest& request) const {
  if (env_.disk_full()) return absl::ResourceExhaustedError("its disk is full");
  for (const api::ScrubPoint& point : request.points()) {
    absl::StatusOr<std::string> wait = WhyWait(point);
    if (!wait.ok() || !wait->empty()) return wait;
  }
  return "";
}

// A member without a state counts as behind, because an older snapshot may be on its way to it.
absl::StatusOr<std::string> Scrubber::WhyWait(const api::ScrubPoint& point) const {
  const raft::GroupId group = point.group();
  const Replica* replica = shard_->Find(group);
  const std::string name = absl::StrCat("its replica of group ", directory_->IdOf(group));
  if (shard_->refused().contains(group) || (replica != nullptr && replica->stopped())) {
    return absl::FailedPreconditionError(name + " has stopped; see `fastpath cluster status`");
  }
  if (shard_->HasRemains(group)) return absl::StrCat("the removal of ", name);
  const bool is_member = std::ranges::count(point.members(), env_.identity->node,
                                            [](const api::Member& one) { return one.node(); }) > 0;
  const bool behind = replica == nullptr || replica->machine() == nullptr
                          ? is_member
                          : replica->machine()->applied().index < point.index();
  const bool changes = (replica != nullptr && replica->installing()) ||
                       shard_->snapshots_in().ReceivesOlder(group, point.index());
  return behind || changes ? name + " to catch up" : "";
}

storage::Done Scrubber::Then(const char* stage, void (Scrubber::*step)()) {
  stage_ = stage;
  return lifetime_.Guard([this, step](absl::Status status) {
    if (status.ok()) return (this->*step)();
    spdlog::error("scrub_failed reason=\"{}\"", std::string(status.message()));
    failure_ = std::move(status);
    stage_ = nullptr;
  });
}

// After a failure the next request tries again.
void Scrubber::RecordAndBegin(api::AuditEntry audit) {
  stage_ = kAwaitsAudit;
  absl::StrAppend(audit.mutable_action(), " ", env_.identity->node);
  peer::Call call;
  *call.mutable_audit() = std::move(audit);
  env_.transport->Call(directory_->LeaderOf(raft::kMetaGroup), std::move(call), kScrubAudit_us,
                       lifetime_.Guard([this](const absl::StatusOr<peer::Answer>& answer) {
                         if (answer.ok() && answer->status() == peer::OK) return Begin();
                         stage_ = nullptr;
                       }));
}

void Scrubber::Begin() {
  spdlog::info("scrub_began groups={}", running_.points_size());
  env_.engine->Flush(Then("the engine to write out", &Scrubber::CutLogs));
}

// If a replica has changed during the flush, the next request begins again.
void Scrubber::CutLogs() {
  const absl::StatusOr<std::string> wait = WhyWait(running_);
  const auto cut = [this](const api::ScrubPoint& point) {
    Replica* replica = shard_->Find(point.group());
    return replica == nullptr || replica->machine() == nullptr ||
           replica->raft_group().Discard(point.index());
  };
  if (wait.ok() && wait->empty() && std::ranges::all_of(running_.points(), cut)) {
    return env_.log->Scrub(Then("the compaction of its log", &Scrubber::ScrubEngine));
  }
  stage_ = nullptr;
}

// The engine waits for older views.
void Scrubber::ScrubEngine() {
  for (const auto& [group, replica] : shard_->replicas()) {
    replica->digests().Release("an erasure has begun");
  }
  env_.engine->Scrub(Then("the compaction of its engine, which follows running backups and moves",
                          &Scrubber::Finish));
}

void Scrubber::Finish() {
  for (const api::ScrubPoint& point : running_.points()) {
    points_[point.group()] = std::max(points_[point.group()], point.index());
  }
  stage_ = nullptr;
  spdlog::info("scrub_ended");
}

}  // namespace fastpath::node
