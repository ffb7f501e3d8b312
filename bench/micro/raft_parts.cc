// Measures the time that three replicas together take to agree on a write, without network, disk
// and state machine: propose, append, acknowledge, commit, commit notice. Each message is encoded
// and decoded, as between nodes. The arguments are the number of groups that take turns, and the
// number of writes that a group gets at a time.
#include <benchmark/benchmark.h>

#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "raft/codec.h"
#include "raft/group.h"

namespace fastpath::raft {
namespace {

constexpr uint32_t kNodes = 3;
constexpr size_t kPayloadBytes = 350;

struct Time : Clock {
  Micros now = 1'000'000;
  Micros Monotonic() override { return now; }
  Micros Wall() override { return now; }
};

// Writes become durable at the end of the turn, as in a log that syncs once per batch.
struct Log : LogStore {
  std::vector<absl::AnyInvocable<void(absl::Status)>> waiting;
  void Write(LogWrite write, absl::AnyInvocable<void(absl::Status)> durable) override {
    benchmark::DoNotOptimize(write.entries.data());
    waiting.push_back(std::move(durable));
  }
  void Read(GroupId, Index, Index, size_t,
            absl::AnyInvocable<void(absl::StatusOr<std::vector<Entry>>)> done) override {
    done(absl::NotFoundError("nothing is kept"));
  }
  void Truncate(GroupId, Index) override {}
};

struct Applied : StateMachine {
  void Apply(std::vector<Entry>, absl::AnyInvocable<void(absl::Status)> done) override {
    done(absl::OkStatus());
  }
};

struct Wire : Transport {
  MessageBatch frames[kNodes + 1];
  void Send(NodeId to, Message message) override { frames[to].Add(message); }
};

struct Node {
  Log log;
  Applied state_machine;
  Wire wire;
  std::vector<std::unique_ptr<Group>> groups;
  std::vector<GroupId> dirty;
};

class Cluster {
 public:
  explicit Cluster(uint32_t groups) {
    for (uint32_t n = 1; n <= kNodes; ++n) {
      for (GroupId group = 0; group < groups; ++group) AddReplica(n, group);
    }
    for (GroupId group = 0; group < groups; ++group) Leader(group).Campaign();
    for (int i = 0; i < 10; ++i) Turn();
    for (GroupId group = 0; group < groups; ++group) {
      if (!Leader(group).raft().is_leader()) std::abort();
    }
  }

  Group& Leader(GroupId group) { return *nodes_[1 + group % kNodes].groups[group]; }

  // Every node handles its incoming messages, syncs, and sends.
  bool Turn() {
    time_.now += 100;
    bool busy = false;
    for (uint32_t n = 1; n <= kNodes; ++n) {
      Node& node = nodes_[n];
      for (uint32_t from = 1; from <= kNodes; ++from) {
        const std::string frame(nodes_[from].wire.frames[n].Take());
        std::string_view rest = frame;
        busy = busy || !rest.empty();
        while (!rest.empty()) {
          Message message = *DecodeMessage(rest);
          const GroupId group = message.group;
          node.groups[group]->Step(std::move(message));
        }
      }
      Pump(node);
      for (auto& durable : std::exchange(node.log.waiting, {})) durable(absl::OkStatus());
      Pump(node);
    }
    return busy;
  }

 private:
  void Pump(Node& node) {
    for (const GroupId group : std::exchange(node.dirty, {})) node.groups[group]->Pump();
  }

  void AddReplica(uint32_t n, GroupId group) {
    Node& node = nodes_[n];
    Options options;
    options.group = group;
    options.id = group * 10 + n;
    options.node = n;
    options.seed = options.id;
    options.fresh = true;
    InitialState initial;
    initial.snapshot = {1, 1, {}};
    for (uint32_t m = 1; m <= kNodes; ++m) {
      initial.snapshot.configuration.voters.push_back({group * 10 + m, m});
    }
    initial.hard_state = {1, 0, 1};
    initial.applied = 1;
    Group::Hooks hooks;
    hooks.dirty = [&node, group] { node.dirty.push_back(group); };
    node.groups.push_back(std::make_unique<Group>(
        options, initial, Group::Ports{&time_, &node.log, &node.state_machine, &node.wire}, hooks));
  }

  Time time_;
  Node nodes_[kNodes + 1];
};

void Agree(benchmark::State& state) {
  const auto groups = static_cast<uint32_t>(state.range(0));
  Cluster cluster(groups);
  const std::string bytes(kPayloadBytes, 'x');
  int64_t writes = 0;
  for (auto _ : state) {
    for (GroupId group = 0; group < groups; ++group) {
      for (int64_t i = 0; i < state.range(1); ++i, ++writes) {
        if (!cluster.Leader(group).Propose(std::make_shared<const std::string>(bytes)).ok()) {
          std::abort();
        }
      }
    }
    while (cluster.Turn()) {
    }
  }
  state.SetItemsProcessed(writes);
}
BENCHMARK(Agree)->Args({1, 1})->Args({64, 1})->Args({64, 8})->Args({1000, 1});

}  // namespace
}  // namespace fastpath::raft

BENCHMARK_MAIN();
