#include "client/hybrid/daemon/leftovers.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "absl/strings/match.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/projector/sweep.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kLeftoversEvery{10};

// A part of a key that no row has.
client::Value UnusedKeyPart(api::KeyType type) {
  constexpr char kDigits[] = "-0.73190462858103957264081937465019283746";
  if (type == api::N) return client::Decimal(kDigits).value();
  return type == api::B ? client::Value::Binary(kDigits) : client::Value::String(kDigits);
}

bool WasRefusedByIndex(const Aside& note) {
  return absl::StrContains(note.reason, "One or more parameter values") &&
         absl::StrContains(note.reason, "IndexName: ");
}

}  // namespace

Leftovers::Leftovers(Mappings& mappings, Projector& projector, Records& records, Counters& counters,
                     uint32_t generation)
    : mappings_(mappings),
      projector_(projector),
      records_(records),
      counters_(counters),
      generation_(generation) {
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

void Leftovers::Run(const std::stop_token& stop) {
  do {
    const absl::Status status = Round(stop);
    if (status.ok() || stop.stop_requested()) continue;
    spdlog::warn("leftovers_wait reason=\"{}\"", Words(status));
  } while (done_.size() < mappings_.size() && SleepFor(kLeftoversEvery, stop));
  counters_.notices.Warn("leftovers", {});
}

absl::Status Leftovers::Round(const std::stop_token& stop) {
  std::vector<BindingPtr> open = mappings_.Live();
  std::erase_if(open, [&](const BindingPtr& binding) { return done_.contains(binding->name()); });
  if (open.empty()) return absl::OkStatus();
  const auto ends = [](const BindingPtr& each) { return each->mapping.mapping().EndsDrafts(); };
  if (!upgraded_.value_or(false)) {
    const bool was_old = upgraded_.has_value();
    if (absl::Status asked = AskVersion(*open.front()); !asked.ok()) return asked;
    Names warnings;
    // The other groups may learn the version a moment later.
    const bool waits = was_old || upgraded_ != true;
    if (waits && std::ranges::any_of(open, ends)) {
      warnings.emplace_back(upgraded_ == true
                                ? "the drafts of rows that were deleted before the upgrade of "
                                  "Fastpath have not ended yet"
                                : "a DELETE ends no drafts yet: upgrade all nodes of Fastpath");
    }
    counters_.notices.Warn("leftovers", std::move(warnings));
    if (waits) return absl::OkStatus();
  }
  std::set<std::string> refused;
  absl::Status all = ReadNotes(records_.client(), records_.pair(), [&](const Aside& note) {
    if (WasRefusedByIndex(note)) refused.insert(note.mapping);
  });
  if (!all.ok()) return all;
  for (const BindingPtr& binding : open) {
    if (stop.stop_requested()) break;
    absl::Status status;
    if (ends(binding)) status = EndLeftDrafts(records_, projector_, binding, counters_, stop);
    if (status.ok() && refused.contains(binding->name())) {
      status = mappings_.Refresh(binding->name(), "an index no longer refuses its rows");
    }
    if (status.ok()) done_.insert(binding->name());
    all.Update(status);
  }
  if (all.ok()) counters_.notices.Warn("leftovers", {});
  return all;
}

// The pair's key may not read the nodes' status. But a repeated deletion tells its cut since that
// version. It leaves one fence, above all floors of this generation.
absl::Status Leftovers::AskVersion(const Binding& binding) {
  const api::Table table = binding.mapping.Definition();
  client::Projection probe{client::Key(table.name(), UnusedKeyPart(table.partition_key().type())),
                           binding.name(), Position{generation_ + 1}.Encode()};
  if (!table.sort_key().name().empty()) probe.key.sort = UnusedKeyPart(table.sort_key().type());
  probe.gone = true;
  client::Result<client::ProjectAnswer> answer = records_.client().Project(probe).Wait();
  if (answer.ok() && !answer->stale) answer = records_.client().Project(probe).Wait();
  if (!answer.ok()) return ToStatus(answer.failure(), "ask for the nodes' version");
  upgraded_ = answer->cut != 0;
  return absl::OkStatus();
}

}  // namespace fastpath::hybrid
