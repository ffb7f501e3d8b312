// The pool behind an engine's blocking calls.
#include "storage/worker_pool.h"

#include <gtest/gtest.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>

#include <atomic>
#include <chrono>
#include <future>
#include <thread>

#include "storage/parallel_gets.h"

namespace fastpath::storage {
namespace {

sem_t held;
sem_t release;

// Stops a thread at any point, as if it got no processor.
void HoldThread(int) {
  sem_post(&held);
  while (sem_wait(&release) != 0) {
  }
}

void Await(const std::atomic<int>& value, int at_least) {
  while (value < at_least) std::this_thread::yield();
}

// Each of the pool's two threads waits for the other, so both tell who they are.
pthread_t OneOfTwoThreads(WorkerPool& pool) {
  std::atomic<int> met = 0;
  std::atomic<int> left = 0;
  std::atomic<pthread_t> one = 0;
  for (int i = 0; i < 2; ++i) {
    pool.SubmitAlways([&] {
      one = pthread_self();
      ++met;
      Await(met, 2);
      ++left;
    });
  }
  Await(left, 2);
  return one;
}

TEST(WorkerPool, WhoSubmitsDoesNotWaitForAThreadThatCannotWake) {
  ASSERT_EQ(sem_init(&held, 0, 0), 0);
  ASSERT_EQ(sem_init(&release, 0, 0), 0);
  struct sigaction action {};
  action.sa_handler = HoldThread;
  ASSERT_EQ(sigaction(SIGUSR1, &action, nullptr), 0);

  WorkerPool pool("test", 2, 16);
  const pthread_t thread = OneOfTwoThreads(pool);
  // It must be waiting for work when it is stopped, as the other one is.
  std::this_thread::sleep_for(std::chrono::milliseconds(50));
  ASSERT_EQ(pthread_kill(thread, SIGUSR1), 0);
  while (sem_wait(&held) != 0) {
  }

  std::atomic<int> done = 0;
  constexpr int kTasks = 100;
  for (int i = 0; i < kTasks; ++i) {
    pool.SubmitAlways([&done] { ++done; });
    Await(done, i);
    std::this_thread::sleep_for(std::chrono::microseconds(100));  // The other one waits again.
  }
  sem_post(&release);
  Await(done, kTasks);
}

TEST(WorkerPool, RefusesWhatIsBeyondItsLimit) {
  WorkerPool pool("test", 1, 1);
  std::atomic<int> begun = 0;
  std::atomic<bool> go = false;
  pool.SubmitAlways([&] {
    ++begun;
    while (!go) std::this_thread::yield();
  });
  Await(begun, 1);
  EXPECT_TRUE(pool.Submit([&] { ++begun; }));
  EXPECT_FALSE(pool.Submit([&] { ++begun; }));
  pool.SubmitAlways([&] { ++begun; });
  go = true;
  Await(begun, 3);
}

TEST(WorkerPool, AllThreadsWorkWhileTasksWait) {
  constexpr int kThreads = 16, kRounds = 3;
  std::atomic<int> met = 0;
  WorkerPool pool("test", kThreads, kThreads);
  for (int round = 1; round <= kRounds; ++round) {
    for (int i = 0; i < kThreads; ++i) {
      pool.SubmitAlways([&met, round] {
        ++met;
        Await(met, round * kThreads);
      });
    }
    Await(met, round * kThreads);
  }
}

// Reads the keys "0" to "9". Each read waits until `threads` reads have begun.
absl::StatusOr<Lookups::Values> GetTenKeys(int threads, size_t room_bytes, std::string damaged) {
  Lookups lookups{.values = Lookups::Values(10), .room_bytes = room_bytes};
  for (size_t i = 0; i < 10; ++i) {
    lookups.keys.push_back(std::to_string(i));
    lookups.missing.push_back(i);
  }
  std::atomic<int> begun = 0;
  std::promise<absl::StatusOr<Lookups::Values>> result;
  WorkerPool pool("test", threads, 1);
  const auto gets = std::make_shared<ParallelGets>(
      &pool, threads, std::move(lookups),
      [&](const std::string& key) -> absl::StatusOr<std::optional<std::string>> {
        ++begun;
        Await(begun, threads);
        if (key == damaged) return absl::DataLossError(key);
        return key == "1" ? std::nullopt : std::optional(key);
      },
      [&](absl::StatusOr<Lookups::Values> values) { result.set_value(std::move(values)); });
  pool.SubmitAlways([gets] { gets->Run(); });
  return result.get_future().get();
}

TEST(ParallelGets, OverlappingReadsAnswerLikeReadsInOrder) {
  for (const int threads : {1, 6}) {
    EXPECT_EQ(*GetTenKeys(threads, SIZE_MAX, ""),
              (Lookups::Values{"0", std::nullopt, "2", "3", "4", "5", "6", "7", "8", "9"}));
    EXPECT_EQ(*GetTenKeys(threads, 3, ""), (Lookups::Values{"0", std::nullopt, "2", "3"}));
    EXPECT_TRUE(absl::IsDataLoss(GetTenKeys(threads, SIZE_MAX, "4").status()));
  }
  EXPECT_EQ(*GetTenKeys(1, 0, ""), Lookups::Values{"0"});
}

}  // namespace
}  // namespace fastpath::storage
