// A simulated cluster on which the real backup and restore run. While they wait, its time advances.
//
// Threads: one.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/backup/create.h"
#include "client/backup/restore.h"
#include "partition/commands/command_version.h"
#include "partition/model/codec.h"
#include "tests/sim/bank.h"
#include "tests/support/temp_directory.h"

namespace fastpath::sim {

namespace backup = client::backup;
using backup::Answer;
using backup::Target;

class Site final : public backup::Cluster {
 public:
  explicit Site(const Scenario& scenario, uint32_t version = partition::kCommandVersion)
      : simulation(scenario),
        host(&simulation.loop(), &simulation.fabric(), "backup", scenario.seed + 77,
             simulation.cluster().client_endpoints(), backup::kPatience_us) {
    for (size_t node = 0; node < simulation.cluster().size(); ++node) {
      simulation.cluster().UseProgram(node, version);
    }
    StartCluster(simulation);
  }

  Pending Begin(Start start) override {
    before_call();
    auto answer = std::make_shared<std::optional<Answer>>();
    traffic.most_in_flight = std::max(traffic.most_in_flight, ++in_flight_);
    start(host.core(), [this, answer](Answer got) {
      --in_flight_;
      edit_answer(got);
      *answer = std::move(got);
    });
    return [this, answer, round = traffic.rounds + 1] {
      simulation.loop().RunUntil([&] { return answer->has_value(); });
      traffic.rounds = std::max(traffic.rounds, round);
      return answer->value();
    };
  }
  Micros Monotonic() override { return host.Now(); }
  Micros Wall() override { return host.Wall() + wall_offset; }
  uint64_t Random() override { return host.random().Next(); }
  absl::Status Sleep(Micros time) override {
    simulation.RunFor(time);
    return stopping ? absl::CancelledError("stopping") : absl::OkStatus();
  }
  backup::MemoryBudget& memory() override { return *budget; }

  api::Reply Ask(api::Request request, Target target = Target::Key()) {
    return Send(std::move(request), target, 0)().reply;
  }

  absl::StatusOr<api::Table> Describe(const std::string& table, Micros timeout) {
    api::Request request;
    request.mutable_describe_table()->set_name(table);
    const Answer answer = Send(std::move(request), Target::Group(0), timeout)();
    if (!Ok(answer)) return backup::StatusOf(answer, "describe table " + table);
    return answer.reply.table();
  }

  // Restores the backup's first table under this name.
  absl::Status RestoreAs(const backup::Location& path, const std::string& name,
                         const backup::RestoreOptions& options = {}) {
    const auto opened = backup::OpenBackup::At(path);
    if (!opened.ok()) return opened.status();
    backup::Restored table = backup::AllTablesOf(opened->manifest).at(0);
    table.wanted.set_name(name);
    return backup::Restore(*this, *opened, {table}, options);
  }

  // Encoded items by their keys, from a strong scan.
  std::map<std::string, std::string> ItemsOf(const std::string& table) {
    std::map<std::string, std::string> items;
    api::Request request;
    request.mutable_scan()->set_table(table);
    do {
      const api::Reply reply = Ask(request);
      EXPECT_TRUE(reply.code() == api::OK) << reply.message();
      for (const std::string& item : reply.page().items()) {
        items[model::DecodeItem(item)->Find("k")->text()] = item;
      }
      api::ScanRequest& next = *request.mutable_scan();
      next.clear_start_after();
      next.set_start_hash(reply.page().more() ? 0 : reply.page().next_hash());
      if (reply.page().more()) *next.mutable_start_after() = reply.page().last_key();
    } while (request.scan().has_start_after() || request.scan().start_hash() != 0);
    return items;
  }

  void Change(api::UpdateTableRequest change) {
    change.set_name(kTable);
    api::Request request;
    *request.mutable_update_table() = std::move(change);
    ASSERT_EQ(Ask(request, Target::Group(0)).code(), api::OK);
    while (Describe(kTable, 0)->state() != api::ACTIVE) simulation.RunFor(kSecond / 10);
  }

  // The owed rows of all groups, by their keys. It begins again if a group splits meanwhile.
  std::map<std::string, api::Owed> OwedOf(const std::string& table) {
    std::optional<std::map<std::string, api::Owed>> rows;
    const auto read_all = [&] {
      rows = TryOwedOf(table);
      return rows.has_value();
    };
    EXPECT_TRUE(simulation.WaitFor(read_all, 600 * kSecond));
    return rows.value_or(std::map<std::string, api::Owed>());
  }

  Simulation simulation;
  ClientHost host;
  const testing::TempDirectory temporary;
  const backup::FilePath folder = temporary.path();
  std::function<void()> before_call = [] {};
  std::function<void(Answer&)> edit_answer = [](Answer&) {};
  std::unique_ptr<backup::MemoryBudget> budget = std::make_unique<backup::MemoryBudget>(SIZE_MAX);
  Micros wall_offset = 0;  // Of the job's clock.
  bool stopping = false;   // A job ends at its next pause.
  struct Traffic {
    size_t rounds = 0;  // The longest chain of calls that each began after the answer to the last.
    size_t most_in_flight = 0;
  } traffic;

 private:
  std::optional<std::map<std::string, api::Owed>> TryOwedOf(const std::string& table) {
    api::Request request;
    request.mutable_map();
    const absl::StatusOr<GroupRanges> groups = DataGroupsOf(Ask(request, Target::Any()).map());
    if (!groups.ok()) return std::nullopt;
    request.set_follows_splits(true);
    request.mutable_read_owed()->set_table(table);
    request.mutable_read_owed()->set_rows(api::ReadOwedRequest::ALL);
    std::map<std::string, api::Owed> rows;
    for (const GroupRange& range : *groups) {
      request.mutable_read_owed()->set_group(range.group);
      const api::Reply reply = Ask(request, Target::Group(range.group));
      if (reply.code() != api::OK) return std::nullopt;
      const api::ReadOwedResult& page = reply.read_owed();
      EXPECT_EQ(page.waiting() + page.aside(), static_cast<uint64_t>(page.rows_size()));
      for (const api::Owed& row : page.rows()) {
        rows[model::DecodeValue(row.key().partition())->text()] = row;
      }
    }
    return rows;
  }

  size_t in_flight_ = 0;
};

}  // namespace fastpath::sim
