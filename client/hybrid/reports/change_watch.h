// Asks the pair's daemons which tables have changed. Callers share an answer for 50 ms. There is no
// thread, so a program that runs no reports asks nothing.
//
// Threads: any. A call blocks for at most 200 ms.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "client/fork.h"
#include "client/hybrid/repository/instant.h"
#include "client/hybrid/wait/last_commits.h"

namespace fastpath::hybrid {

class ChangeWatch {
 public:
  explicit ChangeWatch(std::vector<std::string> daemons);
  ~ChangeWatch();

  // Null: no daemon says in time that it is up to date with PostgreSQL.
  std::shared_ptr<const LastCommits> Latest(Instant deadline);

 private:
  std::shared_ptr<const LastCommits> Ask(Instant until);

  const client::internal::ProcessMark process_;
  std::vector<std::string> daemons_;  // The likeliest first. Belongs to the thread that asks.
  std::mutex mutex_;
  std::condition_variable answered_;
  bool asking_ = false;
  std::shared_ptr<const LastCommits> latest_;
  Instant ask_at_{};
};

}  // namespace fastpath::hybrid
