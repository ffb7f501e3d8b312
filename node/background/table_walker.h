// Walks over a key range in each group that this node leads, for background work that must visit
// every row of a table. It reads short pages, lets a Walk turn each page into a command, and
// proposes that command. After a failed read or proposal it reads the same page again.
//
// A group has one walk at a time, with one command under way. A large group joins several pages
// into one. The node's background budget paces the pages. A new leader starts at the first row,
// unless the commands record how far the walk is.
//
// Threads: the shard's executor. The environment outlives it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "node/background/background.h"
#include "node/environment/environment.h"
#include "node/environment/lifetime.h"
#include "partition/command.pb.h"

namespace fastpath::node {

class Replica;

class TableWalker {
 public:
  using Find = std::function<Replica*(raft::GroupId)>;  // Null: no longer here.

  // The work on one table in one group. Its methods must not call Start or Stop.
  class Walk {
   public:
    virtual ~Walk() = default;
    // Fills the empty `command`. False: this page needs none. After a last page without a
    // command, the walker reads on until it is stopped.
    virtual bool MakeCommand(const storage::ScanResult& page, command::Command& command) = 0;
    virtual void Proposing() {}
    // False: read no further page.
    virtual bool Applied(const command::Command& command) = 0;
  };

  // `account` pays for the pages, and names the job if it keeps failing.
  TableWalker(const Environment& environment, Find find, std::string account);
  ~TableWalker();

  // Replaces the group's walk, if it has one.
  void Start(raft::GroupId group, storage::KeyRange range, std::unique_ptr<Walk> walk);
  void Stop(raft::GroupId group);
  Walk* WalkOf(raft::GroupId group) const;  // Null: none.

 private:
  struct Job;

  static constexpr Micros kPass_us = 10'000;
  static constexpr size_t kPageRows = 64;  // Read inline, between users' requests.
  static constexpr size_t kPageLimitBytes = 256u << 10;
  static constexpr size_t kPassLimitPages = 64;  // Up to 400,000 rows a second.
  static constexpr Micros kStuck_us = 1'000'000;
  static constexpr Micros kRetryPause_us = 200'000;

  Job* Living(raft::GroupId group, uint64_t id);
  void Wake();
  size_t AllowedPages();
  void Pass();
  void PostRead(Job& job, size_t allowed_pages);
  void Read(Job& job);
  void TakePage(Job& job, const storage::ScanResult& page);
  void Propose(Job& job);
  void Retry(Job& job);

  const Environment env_;
  const Find find_;
  const std::string account_;
  std::map<raft::GroupId, std::unique_ptr<Job>> jobs_;
  uint64_t last_job_ = 0;
  raft::GroupId next_group_ = 0;  // The next pass starts here.
  size_t pages_left_ = 0;         // Of this pass.
  bool waking_ = false;
  TimerId timer_{};
  Lifetime lifetime_;
};

}  // namespace fastpath::node
