#include "node/regions/comparisons.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "partition/protocol/region_problems.h"

namespace fastpath::node {
namespace {

constexpr char kComparisonMemos[] = "region/compared/";  // Never-change.
constexpr int kPagesOfAStep = 4;
constexpr Micros kStepPause_us = 2'000'000;
constexpr Micros kStepLimit_us = 180'000'000;
constexpr Micros kPassSavedEvery_us = 10'000'000;

}  // namespace

Comparisons::Comparisons(RegionSites* sites)
    : sites_(sites), memos_(sites->env(), kComparisonMemos) {
  for (const auto& [name, value] : memos_.Read(*sites_->LeadingMeta())) {
    uint32_t space = 0;
    peer::ComparisonMemo memo;
    if (!absl::SimpleAtoi(name, &space) || !memo.ParseFromString(value)) continue;
    tables_.emplace(space, Compared{"", TableComparison(std::move(memo))});
  }
}

TableComparison::Now Comparisons::Now() const {
  return {sites_->env().clock->Monotonic(), sites_->env().clock->Wall() / 1'000'000};
}

void Comparisons::Tick() {
  FollowMap();
  const Micros now = sites_->env().clock->Monotonic();
  if (now >= due_) {
    step_ == nullptr ? BeginStep() : EndStep(RegionReply(api::DEADLINE, step_->progress()));
  }
  if (unsaved_ && now >= next_save_) {
    next_save_ = now + kPassSavedEvery_us;
    Save();
  }
  memos_.Tick(*sites_->LeadingMeta());
}

void Comparisons::FollowMap() {
  const api::Map& map = sites_->LeadingMeta()->machine()->map();
  if (std::exchange(map_version_, map.version()) == map.version()) return;
  std::map<uint32_t, Compared> before = std::exchange(tables_, {});
  bool step_holds = false;
  for (const api::Table& table : map.tables()) {
    if (!table.has_regions() || table.state() == api::DELETING) continue;
    const uint32_t space = table.regions().clock_space();
    Compared& compared = tables_[space] = std::move(before[space]);
    compared.name = table.name();
    if (compared.seen && !SettingGaps(table, *compared.seen).empty()) compared.passes.EndRest();
    compared.seen = table;
    if (!compared.passes.NoteMembers(table.regions()) && space == turn_) step_holds = true;
  }
  if (!step_holds && std::exchange(step_, nullptr) != nullptr) due_ = 0;
  if (before.size() > tables_.size()) Save();
}

void Comparisons::BeginStep() {
  const TableComparison::Now now = Now();
  const int64_t rest_s = sites_->env().options->region.compare_every / 1'000'000;
  due_ = now.monotonic + kStepPause_us;
  auto table = tables_.upper_bound(turn_);
  for (size_t seen = 0; rest_s != 0 && seen < tables_.size(); ++seen, ++table) {
    if (table == tables_.end()) table = tables_.begin();
    if (!table->second.passes.IsDue(now, rest_s)) continue;
    turn_ = table->first;
    due_ = now.monotonic + kStepLimit_us;
    api::RegionRequest request;
    request.set_table(table->second.name);
    request.mutable_verify()->set_after(table->second.passes.memo().after());
    step_ = NewVerification(sites_, std::move(request), kPagesOfAStep);
    return step_->Start([this, step = std::weak_ptr(step_)](const api::Reply& reply) {
      sites_->env().executor->Post([this, step, reply] {
        if (!step.expired()) EndStep(reply);
      });
    });
  }
}

void Comparisons::EndStep(const api::Reply& reply) {
  step_.reset();
  due_ = Now().monotonic + kStepPause_us;
  Compared& table = tables_.at(turn_);
  const api::RegionComparison before = table.passes.memo().shown();
  table.passes.TakeStep(reply, Now());
  Changed(table, before);
}

void Comparisons::NoteVerified(const api::RegionRequest& request, const api::Reply& reply) {
  FollowMap();
  for (auto& [space, table] : tables_) {
    if (table.name != request.table()) continue;
    const api::RegionComparison before = table.passes.memo().shown();
    const std::string& after = request.verify().after();
    if (!table.passes.TakeVerified(after, reply.region().verified(), Now())) return;
    if (space == turn_ && std::exchange(step_, nullptr) != nullptr) due_ = 0;
    Changed(table, before);
  }
}

// A verdict is saved at once, and mere progress only now and then.
void Comparisons::Changed(const Compared& table, const api::RegionComparison& before) {
  const api::RegionComparison& shown = table.passes.memo().shown();
  unsaved_ = true;
  if (shown.differs_s() != 0 && before.differs_s() == 0) {
    ++sites_->env().metrics->region_differences;
    spdlog::error("regions_differ table={} reason=\"{}\"", table.name, shown.difference());
  }
  if (shown.differs_s() != before.differs_s() || shown.equal_s() != before.equal_s() ||
      shown.stuck() != before.stuck()) {
    Save();
  }
}

void Comparisons::Save() {
  unsaved_ = false;
  MemoMirror::Values values;
  for (const auto& [space, table] : tables_) {
    values[absl::StrCat(space)] = table.passes.memo().SerializeAsString();
  }
  memos_.Want(std::move(values));
}

std::map<std::string, api::RegionComparison> Comparisons::Shown() {
  FollowMap();
  std::map<std::string, api::RegionComparison> all;
  for (const auto& [space, table] : tables_) {
    api::RegionComparison& shown = all[table.name] = table.passes.memo().shown();
    shown.set_off(sites_->env().options->region.compare_every == 0);
    if (shown.off()) shown.clear_stuck();
  }
  return all;
}

// An absent region stops the comparison of all tables, which share one warning.
void Comparisons::AddWarnings(api::StatusResult& status) {
  bool told_stuck = false;
  for (const auto& [name, shown] : Shown()) {
    const std::string problem = ProblemOfComparison(shown);
    if (problem.empty() || (shown.differs_s() == 0 && std::exchange(told_stuck, true))) continue;
    status.add_warnings(absl::StrCat("says that table ", name, " ", problem));
  }
}

}  // namespace fastpath::node
