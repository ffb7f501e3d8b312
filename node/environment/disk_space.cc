#include "node/environment/disk_space.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::node {
namespace {

constexpr Micros kEngineLook_us = 1'000'000;
constexpr Micros kBallastRelease_us = 10'000'000;  // At least.
constexpr Micros kBallastPause_us = 1'000'000;
// Another program can fill a disk of this size between two looks.
constexpr uint64_t kSmallDiskBytes = uint64_t{16} << 30;
constexpr uint64_t kLeastNoticeBytes = uint64_t{2} << 30;
constexpr char kFullDiskAdvice[] = "See 'Full disk' in the runbook (RUNBOOK.md)";

}  // namespace

SpacePlan PlanSpace(uint64_t total_bytes, uint64_t stored_bytes, const NodeOptions& options) {
  // Freeing space takes a segment of the log with its margin, a flush and a compaction. Half of the
  // reserve is for that, and half for the work that goes on meanwhile.
  const uint64_t segment_bytes = options.log.segment_bytes;
  const uint64_t to_free = 2 * segment_bytes + std::min(stored_bytes, options.limits.rewrite_bytes);
  const uint64_t reserve = std::min(2 * to_free, total_bytes / 2);
  const uint64_t notice =
      std::min(std::max({kLeastNoticeBytes, reserve, stored_bytes / 4}), total_bytes / 5);
  return {
      .low_bytes = reserve + notice, .reserve_bytes = reserve, .ballast_bytes = reserve / 8 * 5};
}

DiskSpace::DiskSpace(Clock* clock, storage::Volume* volume, storage::Engine* engine,
                     const storage::RaftLog* log, const NodeOptions* options)
    : clock_(clock), volume_(volume), engine_(engine), log_(log), options_(options) {}

// The engine or the log cannot go on for long without more free space.
bool DiskSpace::Stuck() const {
  return engine_->full() || log_->room_bytes() < options_->log.segment_bytes / 8;
}

Fullness DiskSpace::fullness() const {
  if (!full()) return Fullness::kRoom;
  const bool exhausted = Stuck() || available_bytes() < plan_.reserve_bytes / 4;
  return exhausted ? Fullness::kExhausted : Fullness::kFull;
}

void DiskSpace::Tick(bool peer_full) {
  const Micros now = clock_->Monotonic();
  if (now >= next_look_) {
    next_look_ = now + kEngineLook_us;
    LookAtEngine(peer_full);
  }
  // Not sooner: a program that is still filling the disk would take the ballast's space too.
  if (Stuck()) ReleaseBallast();
  LogChange();
  if (std::exchange(measuring_, true)) return;
  const std::optional<uint64_t> ballast = NextBallast();
  if (ballast) next_ballast_ = now + kBallastPause_us;
  volume_->Measure(ballast,
                   lifetime_.Guard([this](storage::VolumeSpace space) { Measured(space); }));
}

// A full peer takes a snapshot only if the files here show that the group has shrunk.
void DiskSpace::LookAtEngine(bool peer_full) {
  const storage::EngineUsage before = std::exchange(usage_, engine_->usage());
  if (usage_.starved_compactions > before.starved_compactions) ReleaseBallast();
  if (low() || peer_full) engine_->Reclaim();
}

void DiskSpace::ReleaseBallast() { released_until_ = clock_->Monotonic() + kBallastRelease_us; }

// Returns the ballast's new size, if it should change.
std::optional<uint64_t> DiskSpace::NextBallast() const {
  const Micros now = clock_->Monotonic();
  uint64_t bytes = 0;
  if (now >= released_until_) {
    if (full() || total_bytes() == 0 || now < next_ballast_) return std::nullopt;
    bytes = plan_.ballast_bytes;
    // A small store on a roomy disk should not look many times its size.
    if (total_bytes() > kSmallDiskBytes && !low_) bytes = std::min(bytes, usage_.file_bytes / 8);
    bytes -= bytes % (options_->log.segment_bytes / 4);
  }
  return bytes == space_.ballast_bytes ? std::nullopt : std::optional(bytes);
}

// A state ends only well above its threshold, since each compaction takes space and gives it back.
void DiskSpace::Measured(const storage::VolumeSpace& space) {
  measuring_ = false;
  space_ = space;
  plan_ = PlanSpace(space.total_bytes, usage_.file_bytes + log_->live_bytes(), *options_);
  const uint64_t margin = plan_.reserve_bytes / 4;
  in_reserve_ = available_bytes() < plan_.reserve_bytes + (in_reserve_ ? margin : 0);
  low_ = available_bytes() < plan_.low_bytes + (low_ ? margin : 0);
}

void DiskSpace::LogChange() {
  const bool was_low = std::exchange(logged_low_, low());
  const bool was_full = std::exchange(logged_full_, full());
  if (full() && !was_full) spdlog::error("disk_full reason=\"this node {}\"", Warning());
  if (!full() && was_full) spdlog::warn("disk_takes_writes free_bytes={}", free_bytes());
  if (!full() && low() && !was_low) spdlog::warn("disk_low reason=\"this node {}\"", Warning());
}

uint64_t DiskSpace::free_reserve_bytes() const {
  return plan_.reserve_bytes - std::min(plan_.reserve_bytes, space_.ballast_bytes);
}

std::string DiskSpace::Warning() const {
  if (!low()) return "";
  const std::string figures =
      absl::StrCat(free_bytes() >> 20, " of ", total_bytes() >> 20, " MiB are free");
  if (!full()) {
    return absl::StrCat("is low on disk space: ", figures, ", and it refuses writes below ",
                        free_reserve_bytes() >> 20, " MiB. ", kFullDiskAdvice);
  }
  return absl::StrCat("refuses writes, because its disk is full: ", figures, ". ",
                      fullness() == Fullness::kFull ? "Tables and items" : "Tables",
                      " can still be deleted. ", kFullDiskAdvice);
}

void DiskSpace::Describe(api::StatusResult& status) const {
  status.set_disk_free_bytes(free_bytes());
  status.set_disk_total_bytes(total_bytes());
  status.set_disk_reserve_bytes(free_reserve_bytes());
  status.set_disk_full(full());
  if (low()) status.add_warnings(Warning());
}

}  // namespace fastpath::node
