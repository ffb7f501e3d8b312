#include "storage/log_inspect.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::storage {
namespace {

// Every segment with a valid beginning, oldest first: the readable rest of a damaged log.
std::vector<LogVerdict::Part> WhateverIsWhole(const std::vector<SegmentScan>& scans) {
  std::vector<LogVerdict::Part> chain;
  for (size_t i = 0; i < scans.size(); ++i) {
    if (!scans[i].batches.empty()) {
      chain.push_back({i, scans[i].batches[0].generation, scans[i].end()});
    }
  }
  std::stable_sort(chain.begin(), chain.end(),
                   [](const auto& a, const auto& b) { return a.generation < b.generation; });
  return chain;
}

std::vector<SegmentReport> Segments(const LogFiles& log,
                                    const std::vector<LogVerdict::Part>& chain) {
  std::vector<SegmentReport> reports;
  for (size_t i = 0; i < log.files.size(); ++i) {
    const SegmentScan& scan = log.scans[i];
    SegmentReport report{.name = scan.name,
                         .file_bytes = log.files[i].bytes,
                         .end_bytes = scan.end(),
                         .batches = scan.batches.size()};
    if (!scan.batches.empty()) report.generation = scan.batches[0].generation;
    for (const BatchHeader& batch : scan.batches) report.records += batch.records;
    report.live = std::any_of(chain.begin(), chain.end(),
                              [&](const LogVerdict::Part& part) { return part.scan == i; });
    reports.push_back(std::move(report));
  }
  std::sort(reports.begin(), reports.end(), [](const auto& a, const auto& b) {
    return std::tie(a.generation, a.name) < std::tie(b.generation, b.name);
  });
  return reports;
}

struct Inspection : std::enable_shared_from_this<Inspection> {
  LogFiles log;
  std::vector<LogVerdict::Part> chain;
  LogReplay replay;
  LogInspection result;
  absl::AnyInvocable<void(absl::StatusOr<LogInspection>)> done;

  // A first pass finds out which parts can be replayed, also in a damaged log.
  void Scan() {
    std::vector<LogVerdict::Part> all(log.files.size());
    for (size_t i = 0; i < all.size(); ++i) all[i].scan = i;
    ReadParts(log, std::move(all), replay, [self = shared_from_this()](absl::Status status) {
      if (!status.ok()) return self->done(std::move(status));
      self->Judge();
    });
  }

  void Judge() {
    absl::StatusOr<LogVerdict> verdict = JudgeLog(log.scans, log.recorded_end);
    result.damage = verdict.status();
    chain = verdict.ok() ? verdict->chain : WhateverIsWhole(log.scans);
    result.segments = Segments(log, chain);
    if (verdict.ok() && verdict->torn_tail) {
      const auto& [scan, at] = *verdict->torn_tail;
      result.torn_tail = absl::StrCat("segment ", log.scans[scan].name, " offset ", at.offset,
                                      ": the last batch is not whole");
    }
    ReadParts(log, chain, replay, [self = shared_from_this()](absl::Status status) {
      self->result.damage.Update(status);
      self->Finish();
    });
  }

  void Finish() {
    result.damage.Update(replay.Check());
    result.groups = replay.TakeGroups();
    result.groups.erase(result.groups.lower_bound(kNoteGroups), result.groups.end());
    done(std::move(result));
  }
};

}  // namespace

void InspectLog(Disk* disk, absl::AnyInvocable<void(absl::StatusOr<LogInspection>)> done) {
  OpenLogFiles(disk, [done = std::move(done)](absl::StatusOr<LogFiles> log) mutable {
    if (!log.ok()) return done(log.status());
    auto run = std::make_shared<Inspection>();
    run->log = *std::move(log);
    run->done = std::move(done);
    run->Scan();
  });
}

}  // namespace fastpath::storage
