// An application's part in a move (cluster/manual/postgresql/MOVING.md): follows the modes, and
// compares rows that the application has read from PostgreSQL with their items.
//
// The modes may be out of date. That cannot lose a write, since each store refuses what it does not
// lead. After such a refusal, call Refresh and try again.
//
// Threads: any but the client's; it has one of its own. Ownership: its arguments outlive it.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/client.h"
#include "client/hybrid/rows/binding.h"
#include "client/hybrid/state/mode.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {

class ModeWatch {
 public:
  static constexpr size_t kWaitingLimitBytes = 8u << 20;  // Further reads are not compared.
  static constexpr size_t kSamplesLimit = 20;  // For each entity and look, to spare PostgreSQL.

  // Called with the first modes and with each change, one call at a time. It must not call Refresh.
  using OnChange = std::function<void(const Modes&)>;

  // Call Refresh to learn the first modes at once.
  // `on_look` runs on its thread after each regular reading of the modes.
  ModeWatch(client::Client& client, const PairConfig& config, OnChange on_change,
            std::function<void()> on_look, std::chrono::milliseconds look_every);
  ~ModeWatch() = default;  // The worker first compares the reads that still wait.

  // Reads the modes now. If they have changed, `on_change` has run when it returns.
  absl::Status Refresh(client::CallOptions options = {});

  // Returns at once. `row`: the values that the mapping makes of the row; nothing if there is no
  // row. The daemon judges every difference, so a change on its way does not count as a mismatch.
  void Compare(const BindingPtr& binding, client::Key key, std::optional<client::Item> row);
  // For a read of an entity that Fastpath leads. The daemon compares a few of them with their rows.
  void Sample(const Mapping& mapping, const client::Key& key);

 private:
  struct Read {
    client::Key key;
    std::optional<client::Item> row;
  };

  void Run(const std::stop_token& stop);
  absl::Status CompareAll(const Binding& binding, const std::vector<Read>& reads);

  client::Client& client_;
  const PairConfig& config_;
  const std::string pair_;
  const OnChange on_change_;
  const std::function<void()> on_look_;
  const std::chrono::milliseconds look_every_;
  std::mutex telling_;            // Guards the next two, and is held while `on_change_` runs.
  std::optional<uint64_t> told_;  // A revision.
  std::chrono::steady_clock::time_point told_at_;
  std::mutex mutex_;
  std::map<BindingPtr, std::vector<Read>> waiting_;
  size_t waiting_bytes_ = 0;
  std::map<std::string, std::vector<client::Item>> samples_;  // Keys, by mapping.
  Worker worker_;
};

}  // namespace fastpath::hybrid
