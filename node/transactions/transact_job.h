// A transaction that this node coordinates. For the sources of Transactions only.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "node/transactions/transactions.h"

namespace fastpath::node {

struct Transactions::Job {
  Job(partition::TransactCoordinator machine, uint64_t its_number)
      : coordinator(std::move(machine)), number(its_number) {}

  partition::TransactCoordinator coordinator;
  const uint64_t number;  // Distinguishes it from a later job of the same transaction.
  raft::GroupId group = 0;
  std::string id;
  std::string holder;  // The id on its locks.
  storage::Bucket place = 0;
  Micros deadline = 0;
  partition::Stamp since = 0;  // With `id`, its rank in the queues for items.
  command::Command begin;
  std::vector<Part> parts;
  partition::Stamp stamp = 0;         // Of the last step in the home group.
  partition::Stamp restore_time = 0;  // From the record of `holder`, once that is COMMITTED.
  std::vector<api::GroupStamp>
      more_stamps;                 // If a part's group has split: of all but its last heir.
  std::vector<ReplyDone> clients;  // None: it was adopted, or has answered.
  // All its items are in one other group: it becomes one entry there, once its token is claimed
  // here.
  bool away = false;
  std::string token;    // Set if `away` is or was.
  int revocations = 0;  // How many other claims on its token it had revoked.
};

}  // namespace fastpath::node
