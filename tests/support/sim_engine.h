// The Engine port in memory: an ordered map plus its persisted image. For
// simulation and tests; keeps the contract of engine.h, crashes included.
//
// The SimStore is the disk: it outlives engines. Destroying a SimEngine is a
// crash, and the next one opened on the same store begins with the image. An
// install persists at once.
//
// Threads: the executor's.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "storage/engine.h"

namespace fastpath::storage {

class SimEngine;

class SimStore {
 public:
  using Rows = std::map<std::string, std::string>;
  const Rows& image() const { return image_; }
  uint64_t image_bytes() const;
  // Another store with the same image, and without faults.
  std::unique_ptr<SimStore> Copy() const {
    auto copy = std::make_unique<SimStore>();
    copy->image_ = image_;
    return copy;
  }
  // Changes a row behind the node's back. Requires that no engine is open.
  void Overwrite(const std::string& key, std::string value) {
    ChangeImage().at(key) = std::move(value);
  }
  void Lose(const std::string& key) { ChangeImage().erase(key); }  // Likewise.
  // While there is no space the image stays as it is: flushes wait, installs are
  // refused, and the engine stalls once `full_stall_batches` wait.
  void set_no_space(bool none);
  // Reads that meet these keys find damage (DataLoss). Null: none.
  void set_damage(std::function<bool(const std::string& key)> damaged) {
    damaged_ = std::move(damaged);
  }
  // A bad block: reads of this key find damage until an install or a DeleteRange covers it.
  void Rot(std::string key) { rotten_.insert(std::move(key)); }
  const std::set<std::string>& rotten() const { return rotten_; }
  // Whether the engine knows its bad blocks without a read, as after a compaction.
  void set_reports_rot(bool reports) { reports_rot_ = reports; }

 private:
  friend class SimEngine;
  Rows& ChangeImage() {
    image_bytes_.reset();
    return image_;
  }

  Rows image_;
  mutable std::optional<uint64_t> image_bytes_;  // Nodes ask far more often than it changes.
  bool no_space_ = false;
  std::function<bool(const std::string&)> damaged_;
  std::set<std::string> rotten_;
  bool reports_rot_ = false;
  SimEngine* engine_ = nullptr;  // The one that is open.
};

struct SimEngineOptions {
  // After so many batches a flush of what is there then begins in the
  // background; 0: only Flush and installs persist.
  size_t flush_after_batches = 0;
  size_t full_stall_batches = 1000;
  // With `random`: one read in `late_read_one_in` is answered later, as if it
  // had missed the cache, and one write in `stall_one_in` finds the engine
  // stalled. 0: none.
  Random* random = nullptr;
  uint64_t late_read_one_in = 0;
  uint64_t stall_one_in = 0;
};

std::unique_ptr<Engine> OpenSimEngine(SimStore* store, SimEngineOptions options,
                                      Executor* executor);

}  // namespace fastpath::storage
