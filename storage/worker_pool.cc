#include "storage/worker_pool.h"

#include <pthread.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "raft/check.h"

namespace fastpath::storage {
namespace {

constexpr size_t kWakingLimit = 2;  // One of them may get no processor for long.
// Stacks of the default size would use up a small limit on the process's address space.
constexpr size_t kWorkerStackBytes = 512u << 10;

}  // namespace

WorkerPool::WorkerPool(const char* name, size_t threads, size_t queue_limit)
    : queue_limit_(queue_limit), idle_(threads) {
  FASTPATH_CHECK(sem_init(&wakes_, 0, 0) == 0, "a semaphore of this process");
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, kWorkerStackBytes);
  const auto run = [](void* pool) -> void* {
    static_cast<WorkerPool*>(pool)->Run();
    return nullptr;
  };
  threads_.resize(threads);
  for (pthread_t& thread : threads_) {
    FASTPATH_CHECK(pthread_create(&thread, &attributes, run, this) == 0, "a thread can start");
    pthread_setname_np(thread, name);
  }
  pthread_attr_destroy(&attributes);
}

WorkerPool::~WorkerPool() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  for (size_t i = 0; i < threads_.size(); ++i) sem_post(&wakes_);
  for (const pthread_t thread : threads_) pthread_join(thread, nullptr);
  sem_destroy(&wakes_);
}

bool WorkerPool::Submit(Task task) { return Push(std::move(task), queue_limit_); }

void WorkerPool::SubmitAlways(Task task) { Push(std::move(task), SIZE_MAX); }

bool WorkerPool::Push(Task task, size_t limit) {
  std::unique_lock lock(mutex_);
  if (stopping_ || queue_.size() >= limit) return false;
  queue_.push_back(std::move(task));
  UnlockAndWake(lock);
  return true;
}

void WorkerPool::UnlockAndWake(std::unique_lock<std::mutex>& lock) {
  const bool wakes = idle_ > 0 && waking_ < std::min(kWakingLimit, queue_.size());
  if (wakes) {
    --idle_;
    ++waking_;
  }
  lock.unlock();
  if (wakes) sem_post(&wakes_);
}

void WorkerPool::Run() {
  while (true) {
    while (sem_wait(&wakes_) != 0) {  // A signal came.
    }
    std::unique_lock lock(mutex_);
    if (stopping_) return;
    --waking_;
    while (!stopping_ && !queue_.empty()) {
      Task task = std::move(queue_.front());
      queue_.pop_front();
      UnlockAndWake(lock);
      task();
      task = nullptr;
      lock.lock();
    }
    ++idle_;
  }
}

}  // namespace fastpath::storage
