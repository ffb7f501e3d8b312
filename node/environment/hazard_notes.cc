#include "node/environment/hazard_notes.h"

namespace fastpath::node {

void HazardNotes::Note(const api::Table& table, const partition::HazardNames& names) {
  if (!table.has_regions() && tables_.size() >= kTablesLimit && !tables_.contains(table.space())) {
    return;
  }
  auto& noted = tables_[table.space()];
  for (const std::string& name : names) {
    if (noted.size() < kNamesLimit || noted.contains(name) ||
        partition::KindOfHazard(name) == name) {
      noted[name] = {.at = clock_->Monotonic()};
    }
  }
}

std::map<uint32_t, partition::HazardNames> HazardNotes::Send(const api::Map& map) {
  std::map<uint32_t, partition::HazardNames> sent;
  if (tables_.empty()) return sent;
  for (const api::Table& table : map.tables()) {
    if (!table.has_regions() || !tables_.contains(table.space())) continue;
    for (auto& [name, noted] : tables_[table.space()]) {
      noted.sent = true;
      sent[table.space()].insert(name);
    }
  }
  return sent;
}

void HazardNotes::Delivered() {
  const Micros now = clock_->Monotonic();
  for (auto& [space, names] : tables_) {
    std::erase_if(names, [now](const auto& one) {
      return one.second.sent || now - one.second.at > kKept_us;
    });
  }
  std::erase_if(tables_, [](const auto& table) { return table.second.empty(); });
}

}  // namespace fastpath::node
