#include "client/hybrid/daemon/mode_keeper.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/state/compared.h"
#include "client/hybrid/verify/verify.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kReadModesEvery{200};

// Empty: the rows are not all copied.
absl::StatusOr<std::string> LiveRun(Records& records, const Mapping& mapping) {
  const auto record = records.ReadMapping(mapping.name);
  if (!record.ok()) return record.status();
  return *record && (*record)->state == MappingRecord::State::kLive ? (*record)->run : "";
}

}  // namespace

ModeKeeper::ModeKeeper(ModeKeeperOptions options, client::Client& client, Records& records,
                       Counters& counters)
    : options_(std::move(options)), client_(client), records_(records), counters_(counters) {
  following_.Start([this](const std::stop_token&) { Follow(); });
  judging_.Start([this](const std::stop_token&) { Judge(); });
}

ModeKeeper::~ModeKeeper() {
  following_.Stop();
  judging_.Stop();
  counters_.entities_paused = counters_.read_only = 0;
}

bool ModeKeeper::Rest() const {
  return SleepFor(kReadModesEvery, stop_.get_token()) && !changed_.stop_requested();
}

void ModeKeeper::Follow() {
  uint64_t confirmed = 0;
  do {
    const absl::StatusOr<Modes> modes = ReadModes(client_, records_.pair());
    if (!modes.ok() || modes->revision == confirmed) continue;
    counters_.read_only = modes->read_only != ReadOnly::kOff;
    counters_.entities_paused =
        std::count_if(modes->entities.begin(), modes->entities.end(),
                      [](const auto& each) { return each.second.next.has_value(); });
    if (!SameProjectedPart(options_.config, options_.modes, *modes)) {
      spdlog::info("modes_changed revision={}", modes->revision);
      changed_.request_stop();
    } else if (options_.enforced() && records_.ConfirmModes(modes->revision, options_.owner).ok()) {
      confirmed = modes->revision;
    }
  } while (Rest());
}

void ModeKeeper::Judge() {
  std::string said;
  while (Rest()) {
    for (const Mapping& mapping : options_.config.mappings) {
      const EntityMode entity = options_.modes.Of(mapping.name);
      if (stop_.stop_requested() || !entity.chosen || entity.mode == Mode::kFastpathOnly) continue;
      const absl::Status status = Judge(mapping);
      if (status.ok() || stop_.stop_requested() || Words(status) == said) continue;
      said = Words(status);
      spdlog::warn("reads_not_compared mapping={} reason=\"{}\"", mapping.name, said);
    }
  }
}

absl::Status ModeKeeper::Judge(const Mapping& mapping) {
  ComparedReads compared(client_, records_.pair(), mapping.name);
  const absl::StatusOr<HandedReads> reads = compared.Take();
  if (!reads.ok() || (reads->equal == 0 && reads->keys.empty())) return reads.status();
  const bool way_back = FastpathLeads(options_.modes.Of(mapping.name).mode);
  const absl::StatusOr<std::string> run =
      way_back ? std::string(Evidence::kWayBack) : LiveRun(records_, mapping);
  if (!run.ok() || run->empty()) return run.status();
  std::vector<std::string> mismatches;
  VerifyTotals totals;
  if (!reads->keys.empty()) {
    VerifyOptions options{options_.postgres};
    options.postgres.stop_token = stop_.get_token();
    const auto tell = [&](const Finding& finding) {
      mismatches.push_back(TextOf(mapping, finding, finding.differences.front()));
    };
    Verifier verifier(options, client_, records_);
    absl::Status status = way_back ? verifier.RunKeysBehind(mapping, reads->keys, tell, totals)
                                   : verifier.RunKeys(mapping, reads->keys, tell, totals);
    if (!status.ok() && mismatches.empty()) return status;
  }
  if (way_back) {  // In any other mode the rows are not meant to follow the items.
    const absl::StatusOr<Modes> modes = ReadModes(client_, records_.pair());
    if (!modes.ok() || modes->Of(mapping.name).mode != Mode::kFastpath) return modes.status();
  }
  if (!mismatches.empty())
    spdlog::error("reads_differ keys={} first: {}", mismatches.size(), mismatches.front());
  const uint64_t judged = (way_back ? 0 : reads->equal) + totals.rows - totals.undecided;
  counters_.compared_reads += judged;
  counters_.compared_mismatches += mismatches.size();
  absl::Status status = compared.Count(*run, judged, mismatches);
  if (!status.ok() || totals.rows == reads->keys.size()) return status;
  return absl::InvalidArgumentError(
      "an application has handed in keys that the mapping cannot make");
}

}  // namespace fastpath::hybrid
