// Measures the time that one replica's state machine takes to apply a write: a plain put, a
// conditional put, a projected row, or a put with a stream or write-behind. Writes have 256
// incompressible bytes and a session. They go to the real engine, spread over 64 groups and 100,000
// keys. The argument is the number of a group's entries in one batch; in a cluster it depends on
// latency and load.
#include <benchmark/benchmark.h>

#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "partition/commands/limits.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"
#include "partition/protocol/map.h"
#include "partition/sessions/session.h"
#include "partition/state_machine.h"
#include "storage/keys.h"
#include "tests/support/temp_directory.h"
#include "tests/support/thread_executor.h"

namespace fastpath::partition {
namespace {

constexpr uint32_t kGroups = 64;
constexpr uint32_t kSpace = 7;
constexpr uint32_t kFenceSpace = 8;
constexpr uint32_t kOwedSpace = 9;
constexpr size_t kKeys = 100'000;
constexpr size_t kValueBytes = 256;
constexpr uint64_t kInFlight = 64;  // Writes in flight of the single client.
constexpr Stamp kStart = 1'700'000'000'000'000;

api::Table TheTable() {
  api::Table table;
  table.set_name("bench");
  table.set_space(kSpace);
  table.mutable_partition_key()->set_name("id");
  table.mutable_partition_key()->set_type(api::S);
  table.set_state(api::ACTIVE);
  table.set_fence_space(kFenceSpace);
  table.set_revision(1);
  return table;
}

enum class Kind { kPut, kConditionalPut, kProject, kStreamOfKeys, kStreamOfImages, kWrittenBehind };

void Require(const absl::Status& status) {
  if (status.ok()) return;
  std::fprintf(stderr, "%s\n", status.ToString().c_str());
  std::abort();
}

// The groups of one node, each with the end of its log.
class Node {
 public:
  Node() {
    auto opened = storage::OpenRocksEngine(directory_.path(), {}, &executor_);
    Require(opened.status());
    engine_ = *std::move(opened);
    const api::Map map = InitialMap(kGroups);
    groups_.resize(map.groups_size());
    for (api::GroupDescriptor descriptor : map.groups()) {
      if (descriptor.group() == raft::kMetaGroup) continue;
      descriptor.add_voters()->set_replica(descriptor.group());
      descriptor.mutable_voters(0)->set_node(1);
      Bootstrap(descriptor);
    }
  }

  // Returns the next `count` entries of random groups, in runs of `together` per group.
  std::vector<std::pair<uint32_t, std::vector<raft::Entry>>> Batches(size_t count, size_t together,
                                                                     Kind kind) {
    std::vector<std::vector<raft::Entry>> gathered(groups_.size());
    std::vector<std::pair<uint32_t, std::vector<raft::Entry>>> batches;
    for (size_t made = 0; made < count;) {
      const model::Value key = model::Value::String("key" + std::to_string(random_() % kKeys));
      const uint32_t group = GroupOf(key);
      gathered[group].push_back(WriteTo(groups_[group], key, kind));
      if (gathered[group].size() < together) continue;
      made += together;
      batches.emplace_back(group, std::exchange(gathered[group], {}));
    }
    for (uint32_t group = 0; group < groups_.size(); ++group) {
      if (!gathered[group].empty()) batches.emplace_back(group, std::move(gathered[group]));
    }
    return batches;
  }

  // Gives the table the stream or the write-behind that this kind of write has.
  void Watch(Kind kind) {
    command::Command command;
    api::Table& table = *command.mutable_set_table()->mutable_table() = TheTable();
    table.set_revision(++revision_);
    table.mutable_write_behind()->set_space(kOwedSpace);
    table.mutable_write_behind()->set_limit_bytes(uint64_t{1} << 30);
    if (kind == Kind::kWrittenBehind) table.mutable_write_behind()->add_attributes("v");
    if (kind == Kind::kStreamOfKeys || kind == Kind::kStreamOfImages) {
      table.mutable_stream()->set_space(kOwedSpace + revision_);
    }
    if (kind == Kind::kStreamOfImages)
      table.mutable_stream()->set_view(api::Stream::NEW_AND_OLD_IMAGES);
    for (uint32_t group = 1; group <= kGroups; ++group)
      Apply(group, {EntryOf(groups_[group], command)});
  }

  void Apply(uint32_t group, std::vector<raft::Entry> entries) {
    std::optional<absl::Status> applied;
    groups_[group].machine->Apply(std::move(entries),
                                  [&](absl::Status status) { applied = std::move(status); });
    executor_.RunUntil([&] { return applied.has_value(); });
    Require(*applied);
  }

 private:
  struct Group {
    std::unique_ptr<StateMachine> machine;
    raft::Index last = 0;
    Stamp stamp = kStart;
  };

  void Bootstrap(const api::GroupDescriptor& descriptor) {
    storage::WriteBatch batch;
    BootstrapGroup(descriptor, kStart, batch, kCommandVersion);
    std::optional<absl::Status> done;
    engine_->Write(std::move(batch), [&](absl::Status status) { done = std::move(status); });
    executor_.RunUntil([&] { return done.has_value(); });
    Require(*done);
    Group& group = groups_[descriptor.group()];
    StateMachine::Load(descriptor.group(), engine_.get(), {}, [&](auto machine) {
      Require(machine.status());
      group.machine = *std::move(machine);
    });
    executor_.RunUntil([&] { return group.machine != nullptr; });
    group.last = group.machine->applied().index;
    command::Command table;
    *table.mutable_set_table()->mutable_table() = TheTable();
    Apply(descriptor.group(), {EntryOf(group, std::move(table))});
  }

  uint32_t GroupOf(const model::Value& value) const {
    api::Key key;
    key.set_partition(model::EncodeValue(value));
    const uint32_t bucket = BucketOfHash(model::EncodeKey(TheTable(), key)->hash);
    return 1 + bucket / (kBuckets / kGroups);
  }

  static raft::Entry EntryOf(Group& group, command::Command command) {
    command.set_version(kCommandVersion);
    command.set_stamp(++group.stamp);
    return {1, ++group.last, raft::EntryKind::kCommand,
            std::make_shared<const std::string>(command.SerializeAsString())};
  }

  raft::Entry WriteTo(Group& group, const model::Value& key, Kind kind) {
    std::string value(kValueBytes, '\0');
    for (char& c : value) c = static_cast<char>(random_());
    model::Item item;
    item.Set("v", model::Value::Binary(std::move(value)));
    command::Command command;
    command::Write& write = *command.mutable_write();
    write.set_space(kSpace);
    if (kind == Kind::kProject) {
      Project(key, item, *write.mutable_project());
    } else {
      item.Set("id", key);
      write.mutable_put()->set_item(model::EncodeItem(item));
    }
    if (kind == Kind::kConditionalPut) {
      write.mutable_put()->mutable_condition()->mutable_not_exists()->add_steps()->set_name("w");
    }
    api::Session& session = *write.mutable_session();
    session.set_client(std::string(kClientIdBytes, 'c'));
    session.set_sequence(++sequence_);
    session.set_done_below(sequence_ > kInFlight ? sequence_ - kInFlight : 1);
    session.set_not_after(group.stamp + 40 * kMicrosPerSecond);
    return EntryOf(group, std::move(command));
  }

  // Each row is newer than all earlier ones.
  void Project(const model::Value& key, const model::Item& values, api::Project& row) const {
    row.mutable_key()->set_partition(model::EncodeValue(key));
    row.set_source("bench");
    std::string position(12, '\0');
    storage::PutBig64(position, sequence_);
    row.set_position(std::move(position));
    row.add_owned("v");
    row.set_values(model::EncodeItem(values));
  }

  testing::TempDirectory directory_;
  testing::ThreadExecutor executor_;
  std::unique_ptr<storage::Engine> engine_;
  std::vector<Group> groups_;
  std::mt19937_64 random_{1};
  uint64_t sequence_ = 0;
  uint32_t revision_ = 1;
};

void Apply(benchmark::State& state, Kind kind) {
  static Node* const node = [] {
    auto* made = new Node;
    for (const Kind first : {Kind::kPut, Kind::kProject}) {
      for (auto& [group, entries] : made->Batches(2 * kKeys, 16, first)) {
        made->Apply(group, std::move(entries));
      }
    }
    return made;
  }();
  if (kind >= Kind::kStreamOfKeys) node->Watch(kind);  // These kinds run last.
  constexpr size_t kAtOnce = 4096;
  for (auto _ : state) {
    state.PauseTiming();
    auto batches = node->Batches(kAtOnce, state.range(0), kind);
    state.ResumeTiming();
    for (auto& [group, entries] : batches) node->Apply(group, std::move(entries));
  }
  state.SetItemsProcessed(static_cast<int64_t>(state.iterations() * kAtOnce));
}
void ApplyPuts(benchmark::State& state) { Apply(state, Kind::kPut); }
void ApplyConditionalPuts(benchmark::State& state) { Apply(state, Kind::kConditionalPut); }
void ApplyProjects(benchmark::State& state) { Apply(state, Kind::kProject); }
BENCHMARK(ApplyPuts)->Arg(1)->Arg(4)->Arg(16)->Unit(benchmark::kMicrosecond);
BENCHMARK(ApplyConditionalPuts)->Arg(1)->Arg(4)->Arg(16)->Unit(benchmark::kMicrosecond);
BENCHMARK(ApplyProjects)->Arg(1)->Arg(4)->Arg(16)->Unit(benchmark::kMicrosecond);
BENCHMARK_CAPTURE(Apply, StreamOfKeys, Kind::kStreamOfKeys)->Arg(4)->Unit(benchmark::kMicrosecond);
BENCHMARK_CAPTURE(Apply, StreamOfImages, Kind::kStreamOfImages)
    ->Arg(4)
    ->Unit(benchmark::kMicrosecond);
BENCHMARK_CAPTURE(Apply, WrittenBehind, Kind::kWrittenBehind)
    ->Arg(4)
    ->Unit(benchmark::kMicrosecond);

}  // namespace
}  // namespace fastpath::partition

BENCHMARK_MAIN();
