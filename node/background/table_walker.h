// Walks over a key range in each group that this node leads, for background work that must visit
// every row of a table. It reads short pages, lets a Walk turn each page into a command, and
// proposes that command. After a failed read or proposal it reads the same page again.
//
// A group has one walk at a time, with one command under way. All walks share a budget of pages,
// which is small while users send many requests. A new leader starts at the first row, unless
// the commands record how far the walk is.
//
// Threads: the shard's executor. The environment outlives it.
#pragma once

#include <functional>
#include <map>
#include <memory>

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
    // Fills the empty `command`. False: this page needs none. The last page must get a command,
    // which records that the work is done.
    virtual bool MakeCommand(const storage::ScanResult& page, command::Command& command) = 0;
    virtual void Proposing() {}
    // False: read no further page.
    virtual bool Applied(const command::Command& command) = 0;
  };

  enum class Pace {
    kNextPass,          // After a page that needed no command, a walk waits for the next pass.
    kWhileBudgetLasts,  // It continues at once.
    // The same, but if users have read or written lately, only one page of all walks is under way.
    // So the walks slow down when the disk or the processor does, and build no queues.
    kOneAtATime,
  };

  TableWalker(const Environment& environment, Find find, Pace pace);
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
  // Pages a pass: 12,800 rows a second beside users, up to 400,000 without.
  static constexpr size_t kBusyBudget = 2;
  static constexpr size_t kIdleBudget = 64;
  static constexpr Micros kLately_us = 1'000'000;  // Requests that wait are not counted yet.
  static constexpr Micros kRetryPause_us = 200'000;

  Job* Living(raft::GroupId group, uint64_t id);
  void Wake();
  size_t BudgetAt(Micros now);
  void Pass();
  void PostRead(Job& job);
  void Read(Job& job);
  void TakePage(Job& job, const storage::ScanResult& page);
  void Propose(Job& job);
  void Retry(Job& job);

  const Environment env_;
  const Find find_;
  const Pace pace_;
  std::map<raft::GroupId, std::unique_ptr<Job>> jobs_;
  uint64_t last_job_ = 0;
  raft::GroupId next_group_ = 0;  // The next pass starts here.
  size_t budget_ = 0;             // Pages left of this pass.
  Users users_;
  uint64_t item_requests_ = 0;  // At the last pass.
  Micros used_until_ = 0;
  bool waking_ = false;
  TimerId timer_{};
  Lifetime lifetime_;
};

}  // namespace fastpath::node
