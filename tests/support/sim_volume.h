// The Volume port for simulation: one limit that a SimDisk, a SimStore and the ballast share. The
// limit is passed on to the disk and the store at each measurement. Without a limit the volume
// leaves them alone, so that a test can fill either one by itself.
//
// Threads: the executor's. Completions run inline.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "storage/volume.h"
#include "tests/support/sim_disk.h"
#include "tests/support/sim_engine.h"

namespace fastpath::storage {

class SimVolume : public Volume {
 public:
  // Both outlive the volume.
  SimVolume(SimDisk* disk, SimStore* store) : disk_(disk), store_(store) {}

  void Resize(uint64_t bytes) {
    total_bytes_ = bytes;
    Limit(bytes);
  }
  // Another program takes all free space.
  void Fill() { Limit(used_bytes()); }
  // The volume has no limit any more.
  void Free() {
    limit_bytes_.reset();
    total_bytes_ = kRoomyBytes;
    disk_->set_capacity_bytes(UINT64_MAX);
    store_->set_no_space(false);
  }

  void Measure(std::optional<uint64_t> ballast_bytes,
               absl::AnyInvocable<void(VolumeSpace)> done) override {
    if (ballast_bytes) {
      ballast_bytes_ = *ballast_bytes <= ballast_bytes_ + free_bytes() ? *ballast_bytes : 0;
    }
    const uint64_t free = limit_bytes_ ? Limit(*limit_bytes_) : kRoomyBytes;
    done({total_bytes_, free, ballast_bytes_});
  }

 private:
  static constexpr uint64_t kRoomyBytes = uint64_t{1} << 30;
  static constexpr uint64_t kFlushBytes = 4 << 10;  // With less, the store cannot flush.

  uint64_t used_bytes() const {
    return disk_->used_bytes() + store_->image_bytes() + ballast_bytes_;
  }
  uint64_t free_bytes() const {
    return limit_bytes_ ? *limit_bytes_ - std::min(*limit_bytes_, used_bytes()) : kRoomyBytes;
  }
  // Returns the free space.
  uint64_t Limit(uint64_t bytes) {
    limit_bytes_ = bytes;
    const uint64_t free = free_bytes();
    disk_->set_capacity_bytes(disk_->used_bytes() + free);
    store_->set_no_space(free < kFlushBytes);
    return free;
  }

  SimDisk* disk_;
  SimStore* store_;
  uint64_t total_bytes_ = kRoomyBytes;
  std::optional<uint64_t> limit_bytes_;
  uint64_t ballast_bytes_ = 0;
};

}  // namespace fastpath::storage
