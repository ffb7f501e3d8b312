// The workers for backups, as several threads of the gateway start them.
#include "node/io/backup_threads.h"

#include <gtest/gtest.h>

#include <future>

#include "client/internal/io/ports.h"

namespace fastpath::node {
namespace {

TEST(BackupThreads, TheLimitOfJobsIsTheNodes) {
  using client::backup::MemoryBudget;
  asio::io_context io;
  const auto busy = asio::make_work_guard(io);
  client::internal::SystemClock clock;
  client::internal::AsioExecutor executor(io, clock);
  client::backup::Storage storage;
  storage.folder = client::backup::Location("unused");
  storage.memory = {std::shared_ptr<void>(), &MemoryBudget::Unlimited()};
  const MakeBackupThreads make = BackupThreadsOfNode(storage);
  const auto one = make(&executor), other = make(&executor);

  std::promise<void> finish;
  const auto work = [finished = finish.get_future().share()](
                        const client::backup::Storage&, client::backup::Cluster&,
                        const gateway::BackupWorkers::Respond& respond) {
    finished.wait();
    respond({});
    return std::string();
  };
  // No job calls the cluster, so a port that never answers will do.
  const asio::ip::tcp::acceptor silent(io, {asio::ip::address_v4::loopback(), 0});
  const client::Options access{
      .endpoints = {"127.0.0.1:" + std::to_string(silent.local_endpoint().port())}};
  size_t done = 0, refused = 0;
  const auto start = [&](gateway::BackupWorkers& workers) {
    workers.Start(access, /*copies=*/true, work, [&](const gateway::HttpResponse& response) {
      ++(response.status == 200 ? done : refused);
    });
  };
  for (size_t i = 0; i <= MemoryBudget::kJobs; ++i) start(i % 2 == 0 ? *one : *other);
  EXPECT_EQ(refused, 1u);

  finish.set_value();
  for (size_t i = 0; i < 2 * MemoryBudget::kJobs; ++i) io.run_one();  // Each answers, then ends.
  EXPECT_EQ(done, MemoryBudget::kJobs);
  start(*other);
  EXPECT_EQ(refused, 1u);
}

}  // namespace
}  // namespace fastpath::node
