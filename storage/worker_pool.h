// A few threads over one bounded queue, for an engine's blocking calls.
//
// Threads: Submit from any; tasks run on the pool's. With one thread, tasks run
// in the order of their submission. Destroying it waits for the tasks under way
// and drops those that have not begun.
//
// Only two threads are woken at a time, and each wakes the next if tasks remain. So many threads
// work while tasks wait for the disk, and few while the processors are the limit.
//
// Uses a semaphore, because notifying glibc's condition variable can wait until another thread has
// woken (__condvar_quiesce_and_switch_g1): up to 83 ms for the submitting thread. absl's would do
// as well, but Debian's build of it hides its locks from ThreadSanitizer.
#pragma once

#include <pthread.h>
#include <semaphore.h>

#include <deque>
#include <mutex>
#include <vector>

#include "raft/ports.h"

namespace fastpath::storage {

class WorkerPool {
 public:
  // `name`: what `top -H` calls its threads; at most 15 bytes.
  WorkerPool(const char* name, size_t threads, size_t queue_limit);
  ~WorkerPool();
  // False, and the task is dropped, when `queue_limit` tasks wait already.
  [[nodiscard]] bool Submit(Task task);
  // Without the limit: the caller bounds such tasks itself.
  void SubmitAlways(Task task);

 private:
  bool Push(Task task, size_t limit);
  // Wakes a thread if the queue needs one more.
  void UnlockAndWake(std::unique_lock<std::mutex>& lock);
  void Run();

  const size_t queue_limit_;
  sem_t wakes_;  // One for each thread that shall wake.
  std::mutex mutex_;
  std::deque<Task> queue_;  // Guarded by mutex_, as are the next three.
  size_t idle_;
  size_t waking_ = 0;
  bool stopping_ = false;
  std::vector<pthread_t> threads_;
};

}  // namespace fastpath::storage
