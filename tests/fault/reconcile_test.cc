// Real nodes whose replicas differ, and the runbook's commands for that.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <future>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "storage/engine.h"
#include "storage/keys.h"
#include "tests/fault/cluster.h"

namespace fastpath::fault {
namespace {

// Runs the engine's completions on the engine's own threads. The test waits for each.
class AtOnceExecutor final : public Executor {
 public:
  void Post(Task task) override { task(); }
  TimerId At(Micros, Task) override { return 1; }
  void Cancel(TimerId) override {}
};

// Takes an item out of a stopped node's files, as an incomplete snapshot would have.
void LoseItem(const std::string& folder, const std::string& id) {
  AtOnceExecutor executor;
  const auto engine = storage::OpenRocksEngine(folder + "/engine", {}, &executor);
  ASSERT_TRUE(engine.ok()) << engine.status();
  std::promise<absl::StatusOr<storage::ScanResult>> scanned;
  (*engine)->Scan({storage::DataKey(0, 0, "", ""), storage::DataKey(UINT32_MAX, 0, "", "")}, {},
                  [&](auto rows) { scanned.set_value(std::move(rows)); });
  const absl::StatusOr<storage::ScanResult> found = scanned.get_future().get();
  ASSERT_TRUE(found.ok()) << found.status();
  storage::WriteBatch batch;
  for (const auto& [key, value] : found->rows) {
    if (absl::StrContains(key, id)) batch.Delete(key);
  }
  ASSERT_EQ(batch.items().size(), 1u);
  (*engine)->Write(std::move(batch),
                   [](const absl::Status& written) { EXPECT_TRUE(written.ok()); });
  std::promise<absl::Status> flushed;
  (*engine)->Flush([&](absl::Status status) { flushed.set_value(std::move(status)); });
  ASSERT_TRUE(flushed.get_future().get().ok());
}

TEST(Reconcile, Case20_ShowsTheDifferingRowsAndRebuildsTheMajorityFromTheNamedNode) {
  using ::testing::ContainsRegex, ::testing::HasSubstr;
  constexpr std::chrono::seconds kLimit(60);
  Cluster cluster({.name = "reconcile", .groups = 1});
  cluster.StartAll();
  cluster.WaitUntilServing();
  ASSERT_EQ(cluster.Fastpath({"table", "create", "things", "--partition-key", "id:S"}).code, 0);
  for (const char* item : {R"({"id":"kept"})", R"({"id":"precious","n":7})"}) {
    ASSERT_EQ(cluster.Fastpath({"item", "put", "things", item}).code, 0);
  }
  ASSERT_EQ(cluster.Fastpath({"cluster", "reconcile", "1"}).code, 0);
  for (const int node : {1, 2}) {
    cluster.process(node).Signal(SIGTERM);
    ASSERT_EQ(cluster.process(node).WaitForEnd(kLimit), 0) << cluster.log(node);
    ASSERT_NO_FATAL_FAILURE(LoseItem(cluster.folder(node), "precious"));
    cluster.Start(node);
    cluster.WaitUntilServing();
  }

  const CommandResult shown = cluster.Fastpath({"cluster", "reconcile", "1"});
  EXPECT_EQ(shown.code, 1);
  EXPECT_THAT(shown.output, HasSubstr("item of table things"));
  EXPECT_THAT(shown.output, ContainsRegex(R"(node 1: written .*"S":"precious")"));
  EXPECT_THAT(shown.output, HasSubstr("node 2: absent"));
  EXPECT_THAT(shown.output,
              ContainsRegex("1 of [0-9]+ rows differ; node 2 lacks 1; node 3 lacks 1"));
  const CommandResult status = cluster.Fastpath({"cluster", "status", "--strict"});
  EXPECT_EQ(status.code, 1);
  EXPECT_THAT(status.output, HasSubstr("node 1 finds that the replicas of group 1 differ"));
  EXPECT_THAT(status.output, ContainsRegex(R"(1:[0-9]+ \(differs\).* ago)"));

  EXPECT_EQ(cluster.Fastpath({"cluster", "reconcile", "1", "--from", "9"}).code, 1);
  const CommandResult rebuilt = cluster.Fastpath({"cluster", "reconcile", "1", "--from", "1"});
  EXPECT_EQ(rebuilt.code, 0) << rebuilt.output;
  EXPECT_EQ(cluster.Fastpath({"cluster", "digest"}).code, 0);
  EXPECT_TRUE(WaitFor(
      [&] {
        return cluster.Fastpath({"cluster", "status", "--strict"}).code == 0;
      },
      kLimit));
  cluster.Kill(0);
  EXPECT_THAT(
      cluster.Fastpath({"--timeout", "60", "item", "get", "things", "--key", "precious"}).output,
      HasSubstr(R"("n": 7)"));
  const CommandResult partial = cluster.Fastpath({"cluster", "reconcile", "1"});
  EXPECT_NE(partial.code, 0);
  EXPECT_THAT(partial.output, HasSubstr("the replica on node 1 is down or unreadable"));
}

}  // namespace
}  // namespace fastpath::fault
