// Notes the births of new rows (rows/births.h), for the tables that have snapshots.
//
// Threads: any. Ownership: Stop comes first, then the client ends, then this.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <variant>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/projector/notices.h"
#include "client/hybrid/rows/births.h"
#include "client/hybrid/workers/turns.h"

namespace fastpath::hybrid {

struct Birth {
  client::Key item;
  int64_t time_us = 0;
  const char* attribute = kBornAt;
};

class BirthNotes {
 public:
  BirthNotes(client::Client& client, std::string pair, Notices& notices);

  // Tells the repository whether the daemon has the right to note the mapping's births.
  void CheckRight(const Mapping& mapping);
  // It does not block. `done` is called on any thread, unless Stop comes first. The caller limits
  // the number of open births.
  void Add(const std::string& mapping, Birth birth, absl::AnyInvocable<void()> done);
  void Stop() { turns_.Stop(); }

 private:
  struct Job {
    Birth birth;
    absl::AnyInvocable<void()> done;  // Null: the job only checks the right to its table.
  };
  using Jobs = Turns<Job, std::monostate>;

  void Serve(std::monostate&, Jobs::Turn& turn);
  absl::Status TellRight(const std::string& mapping, bool allowed);

  client::Client& client_;
  const std::string pair_;
  Notices& notices_;
  std::stop_source stop_;
  std::mutex mutex_;
  std::map<std::string, std::optional<bool>> told_;  // By mapping.
  Jobs turns_;
};

}  // namespace fastpath::hybrid
