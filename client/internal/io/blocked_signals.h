// Keeps the program's signals away from the library's threads. A thread inherits its creator's
// mask, so create threads while a BlockedSignals lives. Otherwise a SIGTERM that the program awaits
// with sigwait or signalfd would reach such a thread, and end the process.
//
// Threads: it ends on the thread that made it.
#pragma once

#include <pthread.h>
#include <signal.h>

#include <initializer_list>

namespace fastpath::client::internal {

class BlockedSignals {
 public:
  BlockedSignals() {
    sigset_t blocked;
    sigfillset(&blocked);
    // A thread causes these itself, or a profiler samples it with them.
    for (const int own : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPIPE, SIGPROF, SIGSEGV, SIGSYS,
                          SIGTRAP, SIGTTIN, SIGTTOU, SIGVTALRM, SIGXFSZ}) {
      sigdelset(&blocked, own);
    }
    pthread_sigmask(SIG_BLOCK, &blocked, &before_);
  }
  ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

 private:
  sigset_t before_{};
};

}  // namespace fastpath::client::internal
