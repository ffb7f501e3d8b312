#include "client/hybrid/daemon/leftovers.h"

#include <spdlog/spdlog.h>

#include <chrono>
#include <vector>

#include "absl/strings/match.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/notes.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kLeftoversEvery{10};

bool WasRefusedByIndex(const Aside& note) {
  return absl::StrContains(note.reason, "One or more parameter values") &&
         absl::StrContains(note.reason, "IndexName: ");
}

}  // namespace

Leftovers::Leftovers(Mappings& mappings, Records& records)
    : mappings_(mappings), records_(records) {
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

void Leftovers::Run(const std::stop_token& stop) {
  do {
    const absl::Status status = Round(stop);
    if (status.ok() || stop.stop_requested()) continue;
    spdlog::warn("leftovers_wait reason=\"{}\"", Words(status));
  } while (done_.size() < mappings_.size() && SleepFor(kLeftoversEvery, stop));
}

absl::Status Leftovers::Round(const std::stop_token& stop) {
  std::vector<BindingPtr> open = mappings_.Live();
  std::erase_if(open, [&](const BindingPtr& binding) { return done_.contains(binding->name()); });
  if (open.empty()) return absl::OkStatus();
  std::set<std::string> refused;
  absl::Status all = ReadNotes(records_.client(), records_.pair(), [&](const Aside& note) {
    if (WasRefusedByIndex(note)) refused.insert(note.mapping);
  });
  if (!all.ok()) return all;
  for (const BindingPtr& binding : open) {
    if (stop.stop_requested()) break;
    absl::Status status;
    if (refused.contains(binding->name())) {
      status = mappings_.Refresh(binding->name(), "an index no longer refuses its rows");
    }
    if (status.ok()) done_.insert(binding->name());
    all.Update(status);
  }
  return all;
}

}  // namespace fastpath::hybrid
