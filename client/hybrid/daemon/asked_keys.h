// The keys for which fresh reads have asked during a copy: those that wait for their fill, and
// those that need none any more. The rounds add keys, and fills.h takes them.
//
// Threads: any. Only Take blocks.
#pragma once

#include <array>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "client/hybrid/daemon/open_copy.h"

namespace fastpath::hybrid {

// Nothing: no item of the table can have this key. With `whole`, only its partition counts.
std::optional<client::Key> AskedKey(const api::Table& table, const api::Key& asked, bool whole);

class AskedKeys {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr size_t kOpenLimit = 4000;  // A key counts once for each barrier that awaits it.
  static constexpr size_t kRememberedLimitBytes = 64u << 20;
  // A fill that began later would leave its barrier no time.
  static constexpr std::chrono::milliseconds kPatience{600};

  // Gets the numbers of the copies for which all keys are filled. It runs once, maybe inline.
  using Done = std::function<void(absl::StatusOr<std::vector<uint64_t>>)>;
  void Ask(const std::string& table, const api::BarrierRequest& request, Done done);

  // Later asks are for these copies. Open keys of all others are cancelled.
  void SetCopies(const std::vector<OpenCopyPtr>& copies);
  Clock::time_point LastAsked(const std::string& table);

  struct Batch {
    OpenCopyPtr copy;
    std::vector<client::Key> keys;  // As FetchRows takes them.
    bool partition = false;
    Clock::time_point came{};  // The last key came then.
  };
  // Waits for the oldest batch. Nothing: a stop was requested.
  std::optional<Batch> Take(const std::stop_token& stop);
  // Ends a key that was taken. OutOfRange: its partition is too large, which is remembered too.
  // Cancelled: its barriers go on without this copy's number, and pass if the copy has ended.
  void End(const OpenCopy& copy, const client::Key& key, const absl::Status& outcome);
  static absl::Status TooManyKeys();

 private:
  struct Asker {
    Done done;  // Null: it has ended.
    std::vector<uint64_t> copies = {};
    size_t open = 0;
  };
  struct Open {
    OpenCopyPtr copy;
    client::Key key;
    std::vector<std::shared_ptr<Asker>> askers = {};
  };
  struct Table {
    std::vector<OpenCopyPtr> copies;
    Clock::time_point asked{};
  };

  absl::Status AddLocked(const OpenCopyPtr& copy, const client::Key& key,
                         const std::shared_ptr<Asker>& asker);
  std::optional<bool> RecallLocked(const std::string& name) const;
  void RememberLocked(const std::string& name, bool filled);

  std::mutex mutex_;
  std::condition_variable_any added_;
  std::map<std::string, Table> tables_;
  // A name is a copy's number and a key.
  absl::flat_hash_map<std::string, Open> open_;
  size_t askers_ = 0;  // The sum over `open_`.
  std::list<Batch> waiting_;
  // True: filled. False: too large. When the first map is full, it replaces the second.
  std::array<absl::flat_hash_map<std::string, bool>, 2> ended_;
  size_t ended_bytes_ = 0;  // In the first.
};

}  // namespace fastpath::hybrid
