// SIGTERM, SIGINT and SIGHUP as events. An ignored SIGHUP stays ignored, as under nohup.
// Threads: the executor's, without its lock. A handler that touches the logic must call Hold.
#pragma once

#include <asio/signal_set.hpp>
#include <functional>

#include "node/io/executor.h"

namespace fastpath::node {

class Signals {
 public:
  // `arrived` runs for every signal until this is destroyed.
  Signals(AsioExecutor* executor, std::function<void(int signal)> arrived);

 private:
  void Wait();
  asio::signal_set set_;
  std::function<void(int)> arrived_;
};

// Holds these three signals back in this thread and in those that it starts, or lets them in again.
// A signal that comes meanwhile waits, also for process 1.
void HoldSignals(bool hold);

}  // namespace fastpath::node
