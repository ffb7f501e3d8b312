// Transact-gets: the items of several groups as of one moment, without locks. Every group is read
// strongly, and then once more. If no item was held by a transaction and none has changed, all of
// them had these values at one moment between the two reads. Otherwise they are read again, until
// the deadline. After two misses it waits for a turn in the items' queues, in which writers pause.
//
// Threads: the shard's executor. The constructor's arguments outlive it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "node/peers/transport.h"
#include "node/shard/shard.h"
#include "node/transactions/group_calls.h"

namespace fastpath::node {

class TransactGets {
 public:
  TransactGets(const Environment& environment, Shard* shard, GroupCalls* calls)
      : env_(environment), shard_(shard), calls_(calls) {}

  // `request` is read during the call only. `deadline`: monotonic. `done` runs once, maybe
  // inline.
  void Get(Replica& replica, const api::TransactGetRequest& request, Micros deadline,
           ReplyDone done);
  // Reads the items of a group led here, for the node that serves the transact-get.
  void Read(const peer::TransactRead& read, Answerer answer);

 private:
  struct Job;
  using JobPtr = std::shared_ptr<Job>;

  bool Plan(Replica& replica, const api::TransactGetRequest& request, Job& job);
  void Round(const JobPtr& job);
  void Heard(const JobPtr& job, size_t part, absl::StatusOr<peer::Answer> answer);
  void Judge(const JobPtr& job);
  void TakeTurn(Job& job);
  void Finish(const JobPtr& job, api::Code code, const std::string& why);
  void Answer(const JobPtr& job);
  void End(Job& job);

  const Environment env_;
  Shard* shard_;
  GroupCalls* calls_;
  size_t under_way_ = 0;
  uint64_t last_turn_ = 0;
  size_t held_bytes_ = 0;  // Of the items read, over all jobs.
  Lifetime lifetime_;
};

}  // namespace fastpath::node
