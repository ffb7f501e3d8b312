#include "node/regions/members.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/regions/comparisons.h"
#include "node/regions/divergence_marker.h"
#include "node/regions/hazard_watch.h"
#include "node/regions/join_opener.h"
#include "node/regions/ledger_keeper.h"
#include "node/regions/member_steps.h"
#include "node/regions/region_job.h"
#include "node/regions/region_watch.h"
#include "partition/commands/limits.h"
#include "partition/model/global_table.h"
#include "partition/requests/traits.h"

namespace fastpath::node {
namespace {

// The two kinds are counted apart, so that a key that may only read cannot hold up a change.
constexpr ptrdiff_t kMemberChangesLimit = 128;
constexpr ptrdiff_t kVerificationsLimit = 16;  // Each holds a page of every region.
constexpr size_t kRegionJobWaitersLimit = 64;
// These count from the end of the job's last request.
constexpr Micros kChangeGivenUp_us = 30'000'000;
constexpr Micros kChangeYields_us = 5'000'000;  // Another change of the table then replaces it.
constexpr Micros kVerificationGivenUp_us = 3'000'000;
// A result that no request has waited for is kept so long. Clients repeat sooner.
constexpr Micros kRegionResultKept_us = 1'000'000;
constexpr Micros kDescribePatience_us = 900'000;

void AnswerWith(ReplyDone& done, api::Reply reply) { std::move(done)(reply); }

std::string UnfinishedRemoval(const api::Table& table) {
  const api::Membership& regions = table.regions();
  return absl::StrCat("this region's removal from table ", table.name(),
                      " is not complete. Finish it with `fastpath region remove ", table.name(),
                      " ", model::FindRegion(regions, regions.own())->name(), "`",
                      regions.may_stay() ? ", or add --cancel" : "");
}

}  // namespace

ReplyDone UnlessCopyIsClosed(ReplyDone done) {
  return [done = std::move(done)](api::Reply& reply) mutable {
    const api::Membership& regions = reply.table().regions();
    if (reply.code() == api::OK && (regions.leaving() || regions.diverged())) {
      reply.set_code(api::READ_ONLY);
      reply.set_message("read-only mode is off, but the table still refuses writes: " +
                        (regions.diverged() ? "this region's copy has diverged"
                                            : UnfinishedRemoval(reply.table())));
    }
    std::move(done)(reply);
  };
}

struct RegionMembers::Running {
  std::string request;  // Serialized.
  uint32_t space = 0;
  bool reads = false;   // It changes nothing.
  std::string removes;  // A region. Empty: the job is no removal.
  std::unique_ptr<RegionJob> job;
  std::vector<std::shared_ptr<ReplyDone>> waiters;
  Micros idle_since = 0;  // When its last waiter left, or when it ended.
  std::optional<api::Reply> result;

  bool IdleFor(Micros now, Micros time) const { return waiters.empty() && now - idle_since > time; }
};

RegionMembers::RegionMembers(const Environment& environment, RegionParts parts)
    : env_(environment), sites_(environment, std::move(parts)) {}

RegionMembers::~RegionMembers() = default;

const Replica* RegionMembers::Meta() {
  const Replica* meta = sites_.LeadingMeta();
  const raft::Term term = meta == nullptr ? 0 : meta->raft().term();
  if (std::exchange(term_, term) != term) {
    jobs_.clear();
    marker_ = term == 0 ? nullptr : std::make_unique<DivergenceMarker>(&sites_);
    opener_ = term == 0 ? nullptr : std::make_unique<JoinOpener>(&sites_);
    comparisons_ = term == 0 ? nullptr : std::make_unique<Comparisons>(&sites_);
    hazards_ = term == 0 ? nullptr : std::make_unique<HazardWatch>(&sites_);
  }
  return meta;
}

Comparisons* RegionMembers::comparisons() {
  return Meta() == nullptr ? nullptr : comparisons_.get();
}

HazardWatch* RegionMembers::hazards() { return Meta() == nullptr ? nullptr : hazards_.get(); }

void RegionMembers::Tick() {
  const Replica* meta = Meta();
  if (meta == nullptr) return;
  marker_->Tick(meta->machine()->map());
  opener_->Tick(meta->machine()->map());
  comparisons_->Tick();
  hazards_->Tick();
  const Micros now = env_.clock->Monotonic();
  for (const auto& [key, running] : jobs_) {
    const bool abandoned = !running->result && running->IdleFor(now, kChangeGivenUp_us);
    if (abandoned && running->job->Undo()) running->idle_since = now;
  }
  std::erase_if(jobs_, [now](const auto& entry) {
    const Running& running = *entry.second;
    return running.IdleFor(now, running.result  ? kRegionResultKept_us
                                : running.reads ? kVerificationGivenUp_us
                                                : kChangeGivenUp_us);
  });
}

void RegionMembers::AddWarnings(api::StatusResult& status) const {
  const Replica* meta = sites_.LeadingMeta();
  if (meta == nullptr) return;
  for (const api::Table& table : meta->machine()->map().tables()) {
    if (!table.regions().leaving()) continue;
    status.add_warnings("refuses writes to a table, because " + UnfinishedRemoval(table));
  }
}

// ------------------------------------------------------------------ requests

void RegionMembers::Serve(const api::RegionRequest& request, const api::AuditEntry& audit,
                          Micros deadline, ReplyDone done) {
  const Replica* meta = Meta();
  if (meta == nullptr) return AnswerWith(done, RegionReply(api::NOT_READY, "meta's leader is new"));
  if (!request.only_here()) done = WithFindings(request, WithHazards(std::move(done)));
  if (request.change_case() == api::RegionRequest::CHANGE_NOT_SET) {
    return Describe(meta->machine()->map(), request, std::move(done));
  }
  const char* wrong = nullptr;
  if (request.table().empty()) wrong = "the request names no table";
  if ((request.has_add() && request.add().empty()) ||
      (request.has_cancel_removal() && request.cancel_removal().empty()) ||
      (request.has_rejoin() && request.rejoin().name().empty()) ||
      (request.has_salvage() && request.salvage().name().empty()) ||
      (request.has_remove() && request.remove().name().empty())) {
    wrong = "the request names no region";
  }
  if (request.only_here()) wrong = "only a description can be limited to one region";
  if (wrong != nullptr) return AnswerWith(done, RegionReply(api::INVALID, wrong));
  if (request.has_review()) return hazards_->Review(request, audit, std::move(done));
  LedgerKeeper& ledger = *sites_.parts().watch->Keeper();
  if (request.has_dismiss()) {
    return ledger.Dismiss(*sites_.LeadingMeta(), request.table(), audit, std::move(done));
  }
  if (request.has_remove() || request.has_cancel_removal()) {
    ledger.NoteRemoval(request.table(), request.remove().name());
  }
  if (request.has_cancel_removal()) StopRemoval(request.table(), request.cancel_removal());
  Run(request, audit, /*deleting=*/false, deadline, std::move(done));
}

// It does not call Meta, which could destroy the job that answers.
ReplyDone RegionMembers::WithHazards(ReplyDone done) {
  return lifetime_.Guard([this, done = std::move(done)](api::Reply& reply) mutable {
    if (reply.has_region() && hazards_ != nullptr && sites_.LeadingMeta() != nullptr) {
      hazards_->Describe(*reply.mutable_region());
    }
    std::move(done)(reply);
  });
}

ReplyDone RegionMembers::WithFindings(const api::RegionRequest& request, ReplyDone done) {
  if (request.has_verify()) {
    return lifetime_.Guard([this, request, done = std::move(done)](api::Reply& reply) mutable {
      if (reply.code() == api::OK && Meta() != nullptr) comparisons_->NoteVerified(request, reply);
      std::move(done)(reply);
    });
  }
  if (request.change_case() != api::RegionRequest::CHANGE_NOT_SET) return done;
  auto lost = sites_.parts().watch->Keeper()->Lost(Meta()->machine()->map());
  if (!request.table().empty()) {
    std::erase_if(lost, [&request](const auto& one) { return one.table() != request.table(); });
  }
  return [lost, shown = comparisons_->Shown(), done = std::move(done)](api::Reply& reply) mutable {
    if (reply.code() != api::OK) return std::move(done)(reply);
    reply.mutable_region()->mutable_lost()->Assign(lost.begin(), lost.end());
    for (api::RegionResult::GlobalTable& table : *reply.mutable_region()->mutable_tables()) {
      *table.mutable_comparison() = shown[table.name()];
    }
    std::move(done)(reply);
  };
}

std::optional<api::RegionRequest> RegionMembers::PartOf(const api::Request& request) const {
  const Replica* meta = sites_.LeadingMeta();
  const api::UpdateTableRequest& update = request.update_table();
  const bool deleting = request.has_delete_table();
  if (meta == nullptr || (!deleting && (update.only_here() || !model::GoesToAllRegions(update)))) {
    return std::nullopt;
  }
  api::RegionRequest part;
  part.set_table(deleting ? request.delete_table().name() : update.name());
  const api::Table* table = TableNamed(meta->machine()->map(), part.table());
  if (table == nullptr || !table->has_regions()) return std::nullopt;
  if (!deleting) {
    *part.mutable_update() = update;
    return part;
  }
  // Meta refuses these deletions, so the table must not leave its regions either.
  if (table->deletion_protection() || meta->machine()->placement().tables_held) return std::nullopt;
  const api::Membership& regions = table->regions();
  part.mutable_remove()->set_name(model::FindRegion(regions, regions.own())->name());
  return part;
}

void RegionMembers::ServePart(const api::RegionRequest& part, const api::AuditEntry& audit,
                              Micros deadline, ReplyDone done) {
  if (!part.has_remove()) return Run(part, audit, /*deleting=*/false, deadline, std::move(done));
  api::Table table = *TableNamed(Meta()->machine()->map(), part.table());
  table.clear_regions();
  table.set_state(api::DELETING);
  Run(part, audit, /*deleting=*/true, deadline,
      [table = std::move(table), done = std::move(done)](api::Reply& reply) mutable {
        if (reply.code() == api::OK) *reply.mutable_table() = table;
        // A client takes TABLE_BUSY for a deletion that has begun.
        if (reply.code() == api::TABLE_BUSY || reply.code() == api::INVALID) {
          reply =
              RegionReply(api::INVALID, absl::StrCat("table ", table.name(),
                                                     " is not deleted, because it cannot ",
                                                     "leave its other regions: ", reply.message()));
        }
        std::move(done)(reply);
      });
}

void RegionMembers::Describe(const api::Map& map, const api::RegionRequest& request,
                             ReplyDone done) {
  struct Gathered {
    api::Reply reply;
    size_t pending = 0;
    ReplyDone done;
  };
  const auto gathered = std::make_shared<Gathered>();
  api::RegionResult& result = *gathered->reply.mutable_region();
  result = sites_.DescribeHere(request.table());
  if (request.only_here() && !request.table().empty()) return std::move(done)(gathered->reply);
  if (!request.table().empty() && !result.site().has_table()) {
    return AnswerWith(
        done, RegionReply(api::TABLE_NOT_FOUND, partition::TableNotFoundMessage(request.table())));
  }
  result.clear_site();
  result.clear_tables();
  std::vector<RegionSites::SurveyPlan> plans;
  for (const api::Table& table : map.tables()) {
    if (!table.has_regions() || (!request.table().empty() && table.name() != request.table())) {
      continue;
    }
    plans.push_back({.table = table.name(), .patience = kDescribePatience_us});
    for (const api::Region& member : table.regions().members()) {
      const api::LinkStatus link = sites_.parts().watch->Sum(table.space(), member.id());
      if (request.only_here() || link.state() == api::LinkStatus::UNREACHABLE) {
        plans.back().skipped[member.name()] = "it is not asked";
      }
    }
  }
  if (plans.empty()) return std::move(done)(gathered->reply);
  gathered->pending = plans.size();
  gathered->done = std::move(done);
  for (RegionSites::SurveyPlan& plan : plans) {
    sites_.Survey(std::move(plan), [gathered](const RegionSurvey& survey) {
      auto& tables = *gathered->reply.mutable_region()->mutable_tables();
      tables.MergeFrom(survey.Summary().tables());
      if (--gathered->pending > 0) return;
      std::sort(tables.begin(), tables.end(),
                [](const auto& a, const auto& b) { return a.name() < b.name(); });
      std::move(gathered->done)(gathered->reply);
    });
  }
}

// ---------------------------------------------------------------------- jobs

void RegionMembers::Run(const api::RegionRequest& request, const api::AuditEntry& audit,
                        bool deleting, Micros deadline, ReplyDone done) {
  const api::Table* table = TableNamed(Meta()->machine()->map(), request.table());
  const std::string bytes = absl::StrCat(deleting ? "/d" : "/r", request.SerializeAsString());
  const bool reads = request.has_verify() || request.has_salvage();
  const std::string key = reads || request.has_cancel_removal() ? bytes : request.table();
  if (const auto found = jobs_.find(key); found != jobs_.end()) {
    const std::shared_ptr<Running> running = found->second;
    // The job may have deleted the table.
    const bool same =
        running->request == bytes && (table == nullptr || running->space == table->space());
    if (same && !running->result) return Hold(running, deadline, std::move(done));
    if (!running->result && !running->IdleFor(env_.clock->Monotonic(), kChangeYields_us)) {
      return AnswerWith(done,
                        RegionReply(api::IN_PROGRESS, "another change of the table is under way: " +
                                                          running->job->progress()));
    }
    jobs_.erase(found);
    if (same) return AnswerWith(done, *running->result);
  }
  if (table == nullptr) {
    return AnswerWith(
        done, RegionReply(api::TABLE_NOT_FOUND, partition::TableNotFoundMessage(request.table())));
  }
  const auto of_its_kind =
      std::ranges::count_if(jobs_, [reads](const auto& job) { return job.second->reads == reads; });
  if (of_its_kind >= (reads ? kVerificationsLimit : kMemberChangesLimit)) {
    return AnswerWith(done, RegionReply(api::OVERLOADED, "too many requests about regions"));
  }
  const auto running = std::make_shared<Running>();
  running->request = bytes;
  running->space = table->space();
  running->reads = reads;
  running->removes = request.remove().name();
  running->job = request.has_verify() ? NewVerification(&sites_, request)
                 : request.has_salvage()
                     ? NewSalvage(&sites_, request)
                     : NewMemberChange(&sites_, {request, audit, table->space(), deleting});
  jobs_[key] = running;
  Hold(running, deadline, std::move(done));
  running->job->Start([this, key, weak = std::weak_ptr(running)](const api::Reply& reply) {
    env_.executor->Post(lifetime_.Guard([this, key, weak, reply] {
      const std::shared_ptr<Running> ended = weak.lock();
      if (ended == nullptr || ended->result) return;
      ended->result = reply;
      Finished(key, ended);
    }));
  });
}

// The result waits for a client that is between two tries, which would begin the removal anew.
void RegionMembers::StopRemoval(const std::string& table, const std::string& region) {
  const auto found = jobs_.find(table);
  if (found == jobs_.end() || found->second->removes != region || found->second->result) return;
  const std::shared_ptr<Running> running = found->second;
  if (!running->job->may_stop()) return;
  running->job.reset();
  running->result = RemovalCancelled();
  if (!running->waiters.empty()) Finished(table, running);
}

void RegionMembers::Hold(const std::shared_ptr<Running>& running, Micros deadline, ReplyDone done) {
  if (running->waiters.size() >= kRegionJobWaitersLimit) {
    return AnswerWith(done, RegionReply(api::IN_PROGRESS, running->job->progress()));
  }
  const auto waiter = std::make_shared<ReplyDone>(std::move(done));
  running->waiters.push_back(waiter);
  const Micros now = env_.clock->Monotonic();
  auto dismiss = [this, waiter, weak = std::weak_ptr(running)] {
    if (*waiter == nullptr) return;
    std::string progress = "meta has another leader";
    if (const std::shared_ptr<Running> still = weak.lock()) {
      progress = still->job->progress();
      std::erase(still->waiters, waiter);
      still->idle_since = env_.clock->Monotonic();
    }
    AnswerWith(*waiter, RegionReply(api::IN_PROGRESS, std::move(progress)));
  };
  env_.executor->At(now + std::min(requests::kRegionWait_us, (deadline - now) / 2),
                    lifetime_.Guard(std::move(dismiss)));
}

void RegionMembers::Finished(const std::string& key, const std::shared_ptr<Running>& running) {
  running->idle_since = env_.clock->Monotonic();
  if (running->waiters.empty()) return;
  jobs_.erase(key);
  for (const std::shared_ptr<ReplyDone>& waiter : std::exchange(running->waiters, {})) {
    ReplyDone done = std::exchange(*waiter, nullptr);
    AnswerWith(done, *running->result);
  }
}

}  // namespace fastpath::node
