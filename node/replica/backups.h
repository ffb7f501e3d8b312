// A replica's part in backups and restores: the leader's hold on proposals, the pins, and loads
// (partition/read/DESIGN.md "Backups"). A hold only helps a pin to succeed: apply checks the log.
//
// Threads: the shard's executor. Ownership: its replica's.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "node/replica/replica.h"
#include "partition/read/pinned.h"

namespace fastpath::node {

class Backups {
 public:
  explicit Backups(Replica* replica) : replica_(*replica) {}

  void Serve(const api::BackupRequest& request, ReplyDone done);
  // True, after taking `done`: the group is held, and the command is proposed when the hold ends.
  bool HoldsBack(const command::Command& command, ProposedDone& done);
  bool holding() const { return !held_for_.empty(); }
  // Ends the hold, if any, and proposes the commands that wait.
  void Release();

  void Applied(const command::Pin& pin);
  // Drops the pins whose time is over, or all if the replica has stopped.
  void DropExpired();
  void DropAll() { pins_.clear(); }

 private:
  struct Kept {
    std::shared_ptr<const partition::Pinned> pin;
    partition::Stamp until = 0;
  };

  void Hold(const api::BackupRequest& request, ReplyDone done);
  void Take(const api::BackupRequest& request, ReplyDone done);
  void Keep(const api::BackupRequest& request, ReplyDone done);
  void Read(const api::BackupRequest& request, ReplyDone done);
  void Load(const api::BackupRequest& request, ReplyDone done);
  std::shared_ptr<const partition::Pinned> Find(const std::string& name,
                                                partition::Stamp stamp) const;  // Null: none.

  Replica& replica_;
  std::map<std::string, Kept> pins_;

  std::string held_for_;  // The pin's name. Empty: the group is not held.
  uint64_t holds_ = 0;    // Tells a hold's timer from that of an earlier one.
  std::deque<std::pair<command::Command, ProposedDone>> waiting_;
  size_t waiting_bytes_ = 0;
  Lifetime lifetime_;
};

}  // namespace fastpath::node
