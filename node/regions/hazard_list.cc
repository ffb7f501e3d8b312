#include "node/regions/hazard_list.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "partition/model/codec.h"
#include "partition/regions/amount.h"
#include "partition/requests/write_hazards.h"

namespace fastpath::node {
namespace {

void FindHeldHazards(const api::Table& table, const std::string& item,
                     partition::HazardNames& found) {
  partition::FindHazardsOfItem(table, item, found);
  for (const std::string& name : table.counters()) {
    const std::string_view value = model::FindEncoded(item, name);
    if (!value.empty() &&
        !partition::regions::AmountOfValue(value, partition::regions::kWrittenCountDigits)) {
      found.insert(partition::HazardName(partition::HazardKind::kValue, name));
    }
  }
}

}  // namespace

bool HazardList::Accepts(const std::string& name) const {
  return std::ranges::any_of(memo_.hazards(), [&name](const Hazard& one) {
    return one.accepted() && partition::HazardCovers(one.name(), name);
  });
}

HazardList::Hazard* HazardList::Find(const std::string& name) {
  for (Hazard& hazard : *memo_.mutable_hazards()) {
    if (hazard.name() == name) return &hazard;
  }
  return nullptr;
}

HazardList::Hazard* HazardList::Admit(const std::string& name) {
  if (Hazard* known = Find(name)) return known;
  const auto alike = std::ranges::count_if(memo_.hazards(), [&name](const Hazard& one) {
    return !one.accepted() && partition::KindOfHazard(one.name()) == partition::KindOfHazard(name);
  });
  if (alike >= kKindLimit || Accepts(name) || !partition::IsHazardName(name)) return nullptr;
  Hazard* added = memo_.add_hazards();
  added->set_name(name);
  return added;
}

void HazardList::BeginInspection() {
  memo_.clear_inspected_s();
  memo_.clear_after();
  memo_.clear_found();
}

void HazardList::DropEnded() {
  auto& all = *memo_.mutable_hazards();
  const auto ended = [](const Hazard& one) {
    return !one.accepted() && !one.held() && one.written_s() == 0;
  };
  all.erase(std::remove_if(all.begin(), all.end(), ended), all.end());
}

// Distances count in both directions, so that a date far ahead keeps nothing for ever.
void HazardList::Follow(const api::Table& table, int64_t now_s) {
  bool holds = false;
  for (Hazard& hazard : *memo_.mutable_hazards()) {
    const bool mended = partition::IsMendedHazard(table, hazard.name());
    if (mended) hazard.clear_held();
    if (mended || std::abs(now_s - hazard.written_s()) > kWrittenLapse_s + kRefresh_s) {
      hazard.clear_written_s();
    }
    holds = holds || (hazard.held() && !Accepts(hazard.name()));
  }
  DropEnded();
  const bool stale = holds && !inspecting() && std::abs(now_s - memo_.inspected_s()) > kRefresh_s;
  if (!stale && std::ranges::equal(memo_.counters(), table.counters())) return;
  *memo_.mutable_counters() = table.counters();
  BeginInspection();
}

void HazardList::NoteWritten(const std::string& name, int64_t now_s) {
  Hazard* hazard = Admit(name);
  if (hazard != nullptr && std::abs(now_s - hazard->written_s()) > kRefresh_s) {
    hazard->set_written_s(now_s);
  }
}

void HazardList::Inspect(const api::Table& table, const api::ReadStatesResult& page,
                         std::string after, int64_t now_s) {
  partition::HazardNames found(memo_.found().begin(), memo_.found().end());
  for (const api::ItemState& state : page.states()) {
    if (!state.item().empty()) FindHeldHazards(table, state.item(), found);
  }
  memo_.set_after(std::move(after));
  memo_.mutable_found()->Assign(found.begin(), found.end());
  if (memo_.after().empty()) {
    memo_.set_inspected_s(std::max<int64_t>(now_s, 1));
    memo_.clear_found();
    for (Hazard& hazard : *memo_.mutable_hazards()) hazard.set_held(found.contains(hazard.name()));
    DropEnded();
  }
  for (const std::string& name : found) {
    if (Hazard* hazard = Admit(name)) hazard->set_held(true);
  }
}

absl::Status HazardList::Review(const api::RegionRequest::Review& review) {
  const auto valid = [](const auto& names) {
    return std::ranges::all_of(names, partition::IsHazardName);
  };
  if (!valid(review.accept()) || !valid(review.revoke())) {
    return absl::InvalidArgumentError("that is no hazard's name or kind; its warning has the name");
  }
  partition::HazardNames accepted(review.accept().begin(), review.accept().end());
  for (const Hazard& hazard : memo_.hazards()) {
    if (hazard.accepted()) accepted.insert(hazard.name());
  }
  for (const std::string& name : review.revoke()) accepted.erase(name);
  if (std::ssize(accepted) > kAcceptedLimit) {
    return absl::InvalidArgumentError(absl::StrCat(
        "a table has at most ", kAcceptedLimit, " accepted hazards; accept a whole kind instead"));
  }
  for (const std::string& name : accepted) {
    if (Find(name) == nullptr) memo_.add_hazards()->set_name(name);
  }
  // A full kind may have hidden other held hazards.
  const bool inspects = review.accept().empty() || !review.revoke().empty() ||
                        std::ranges::count_if(memo_.hazards(), &Hazard::held) >= kKindLimit;
  for (Hazard& hazard : *memo_.mutable_hazards()) {
    hazard.set_accepted(accepted.contains(hazard.name()));
    if (review.accept().empty() && review.revoke().empty()) hazard.clear_written_s();
  }
  DropEnded();
  if (inspects) BeginInspection();
  return absl::OkStatus();
}

std::vector<HazardList::Hazard> HazardList::Shown(const api::Table& table) const {
  HazardList all = *this;
  for (const std::string& name : partition::HazardsOfSettings(table)) all.Admit(name);
  std::vector<Hazard> shown(all.memo_.hazards().begin(), all.memo_.hazards().end());
  std::ranges::sort(shown, {}, &Hazard::name);
  for (Hazard& hazard : shown) {
    hazard.set_accepted(Accepts(hazard.name()));
    if (!hazard.accepted())
      hazard.set_warning(partition::WarningOfHazard(table.name(), hazard.name()));
  }
  return shown;
}

}  // namespace fastpath::node
