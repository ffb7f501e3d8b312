// Runs the archivers of the tables whose duty this node has, each on a thread of its own. It also
// runs the node's keeper of their place (node/DESIGN.md "Archivers").
//
// Threads: the node's executor, which it never blocks. Ownership: the destructor interrupts the
// threads and waits for them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/options.h"
#include "client/tools/backup/storage.h"
#include "partition/api.pb.h"
#include "raft/ports.h"

namespace fastpath::node {

class Node;

inline constexpr size_t kArchiversLimit = client::backup::MemoryBudget::kArchivers;  // Per node.

struct ArchiveReport {
  // By table: the age of the newest time that can be restored. Only for archivers of this node.
  std::map<std::string, uint64_t> ages_s;
  uint64_t failures = 0;  // These two count since the node's start.
  uint64_t gaps = 0;
  std::vector<std::string> warnings;         // As in api.StatusResult.
  std::map<uint32_t, std::string> troubles;  // By journal. See peer.ArchiveTrouble.
};

class Archivers {
 public:
  struct Options {
    client::backup::Storage storage;  // Without a folder, it only warns. The destructor stops it.
    client::Options access;           // Of the archivers' client.
    Micros save_every_us = 0;
    Micros start_wait_us = 0;  // See StartWait.
  };
  explicit Archivers(Options options);
  ~Archivers();

  // Starts the threads that are due, and renews the report. Call it about once a second.
  void Follow(const Node& node, Clock& clock);
  const ArchiveReport& report() const { return report_; }

 private:
  class Job;
  class Keeping;
  struct Shared;
  struct End {
    absl::Status why;
    Micros failing_since = INT64_MAX;  // This node's archivers have saved nothing since then.
  };

  // Does nothing unless this node has the duty, and no archiver for the table.
  void StartArchiver(const Node& node, const api::Table& table, Micros now, const End& last_end);
  void FollowKeeper(const Node& node, std::set<uint32_t> journals, Micros now);
  void Report(uint32_t journal, const Job& job, Clock& clock);

  const std::unique_ptr<Shared> shared_;
  std::map<uint32_t, std::unique_ptr<Job>> archivers_;  // By the space of their journal.
  std::unique_ptr<Keeping> keeping_;
  std::set<uint32_t> journals_;  // The spaces of all journals in the last map.
  uint64_t journal_changes_ = 0;
  Micros waits_until_ = 0;  // The end of the start's wait, by the node's clock.
  Micros keep_at_ = 0;
  uint32_t starts_;
  ArchiveReport report_;
};

}  // namespace fastpath::node
