#include "client/hybrid/daemon/mode_keeper.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "client/hybrid/modes/compared.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/verify/verify.h"

namespace fastpath::hybrid {

ModeKeeper::ModeKeeper(ModeKeeperOptions options, client::Client& client, Records& records,
                       Counters& counters)
    : options_(std::move(options)),
      client_(client),
      records_(records),
      counters_(counters),
      following_([this] { Follow(); }),
      judging_([this] { Judge(); }) {}

ModeKeeper::~ModeKeeper() {
  stop_ = true;
  following_.join();
  judging_.join();
  counters_.entities_paused = counters_.read_only = 0;
}

bool ModeKeeper::Rest() const {
  for (int i = 0; i < 2 && !stop_; ++i) std::this_thread::sleep_for(kSlice);
  return !stop_ && !changed_;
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
      changed_ = true;
    } else if (records_.ConfirmModes(modes->revision, options_.owner).ok()) {
      confirmed = modes->revision;
    }
  } while (Rest());
}

void ModeKeeper::Judge() {
  const PairConfig projected = ProjectedPart(options_.config, options_.modes);
  std::string said;
  while (Rest()) {
    for (const Mapping& mapping : projected.mappings) {
      if (stop_ || !options_.modes.Of(mapping.name).chosen) continue;
      const absl::Status status = Judge(mapping);
      if (status.ok() || stop_ || Words(status) == said) continue;
      said = Words(status);
      spdlog::warn("reads_not_compared mapping={} reason=\"{}\"", mapping.name, said);
    }
  }
}

absl::Status ModeKeeper::Judge(const Mapping& mapping) {
  ComparedReads compared(client_, records_.pair(), mapping.name);
  const absl::StatusOr<HandedReads> reads = compared.Take();
  if (!reads.ok() || (reads->equal == 0 && reads->keys.empty())) return reads.status();
  const auto record = records_.ReadMapping(mapping.name);
  if (!record.ok() || !*record || (*record)->state != MappingRecord::State::kLive)
    return record.status();
  std::vector<std::string> mismatches;
  VerifyTotals totals;
  if (!reads->keys.empty()) {
    VerifyOptions options{options_.postgres};
    options.postgres.stop = &stop_;
    const auto tell = [&](const Finding& finding) {
      mismatches.push_back(TextOf(mapping, finding, finding.differences.front()));
    };
    absl::Status status =
        Verifier(options, client_, records_).RunKeys(mapping, reads->keys, tell, totals);
    if (!status.ok() && mismatches.empty()) return status;
  }
  if (!mismatches.empty())
    spdlog::error("reads_differ keys={} first: {}", mismatches.size(), mismatches.front());
  const uint64_t judged = reads->equal + totals.rows - totals.undecided;
  counters_.compared_reads += judged;
  counters_.compared_mismatches += mismatches.size();
  absl::Status status = compared.Count((*record)->run, judged, mismatches);
  if (!status.ok() || totals.rows == reads->keys.size()) return status;
  return absl::InvalidArgumentError(
      "an application has handed in keys that the mapping cannot make");
}

}  // namespace fastpath::hybrid
