#include "node/cluster/directory.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/replica/shown_id.h"
#include "partition/protocol/group_id.h"
#include "partition/protocol/successors.h"

namespace fastpath::node {
namespace {

// Each write stores the whole map.
constexpr Micros kRemember_us = 1'000'000;
// A group may lack a leader for two elections, and for the time that the news takes to get here.
// That includes a report which is lost with meta's leader.
constexpr Micros kElectionsAllowed = 2;
constexpr Micros kLeaderNews_us = 2'000'000;

// Forgets what a node said about itself once the map has a newer entry for it. The node may have
// moved since then without calling this one.
void ForgetChanged(const api::Map& before, const api::Map& now,
                   std::map<raft::NodeId, api::Node>& learned) {
  std::map<raft::NodeId, std::string> known;
  for (const api::Node& node : before.nodes()) known[node.id()] = node.SerializeAsString();
  for (const api::Node& node : now.nodes()) {
    if (known[node.id()] != node.SerializeAsString()) learned.erase(node.id());
  }
}

}  // namespace

Directory::Directory(const Environment& environment, const Shard* shard)
    : env_(environment), shard_(shard) {}

const api::Map& Directory::Base() const {
  const Replica* meta = shard_->Find(raft::kMetaGroup);
  if (meta == nullptr || meta->machine() == nullptr) return heard_;
  const api::Map& own = meta->machine()->map();
  return own.version() >= heard_.version() ? own : heard_;
}

bool Directory::NodesDiffer(const api::Map& map) const {
  api::Map nodes_before;
  api::Map nodes_now;
  *nodes_before.mutable_nodes() = heard_.nodes();
  *nodes_now.mutable_nodes() = map.nodes();
  return nodes_before.SerializeAsString() != nodes_now.SerializeAsString();
}

void Directory::Update(const api::Map& map) {
  if (map.version() <= heard_.version() && !heard_.cluster_id().empty()) return;
  if (const absl::Status valid = ValidateMap(map); !valid.ok()) {
    spdlog::warn("map_refused reason=\"{}\"", std::string(valid.message()));
    env_.failing->Failed("map", FailingJobs::kNoGroup, valid.message());
    return;
  }
  const bool nodes_differ = NodesDiffer(map);
  if (nodes_differ) ForgetChanged(heard_, map, learned_);
  heard_ = map;
  storage::WriteBatch batch;
  batch.Put(MapKey(), map.SerializeAsString());
  // A stalled engine may refuse this write, and a crash may lose it. Then the
  // node finds its peers by the seeds, or when they connect to it.
  env_.engine->Write(std::move(batch), [](absl::Status) {});
  if (nodes_differ) env_.engine->Flush([](absl::Status) {});
}

void Directory::Remember() {
  const Replica* meta = shard_->Find(raft::kMetaGroup);
  if (meta == nullptr || meta->machine() == nullptr) return;
  if (NodesDiffer(meta->machine()->map())) return Update(meta->machine()->map());
  if (remembering_) return;
  remembering_ = true;
  env_.executor->At(env_.clock->Monotonic() + kRemember_us, lifetime_.Guard([this] {
    remembering_ = false;
    const Replica* now = shard_->Find(raft::kMetaGroup);
    if (now != nullptr && now->machine() != nullptr) Update(now->machine()->map());
  }));
}

void Directory::LoadStored(std::function<void(absl::Status)> done) {
  env_.engine->Get(MapKey(), lifetime_.Guard([this, done = std::move(done)](
                                                 absl::StatusOr<std::optional<std::string>> row) {
    api::Map map;
    if (row.ok() && row->has_value() && map.ParseFromString(**row) && ValidateMap(map).ok()) {
      heard_ = std::move(map);
    }
    done(row.status());
  }));
}

void Directory::SetLeader(raft::GroupId group, raft::NodeId node) { leaders_[group] = node; }

void Directory::SawLeader(raft::GroupId group) {
  // A new leader takes writes only once it serves, and its followers cannot know that.
  const Replica* here = shard_->Find(group);
  if (here != nullptr && here->leader() && !here->serving()) return;
  // Clients find neither half of a split until the map has it.
  if (here != nullptr && LacksSplitOf(*here)) return;
  leader_seen_at_[group] = env_.clock->Monotonic();
}

void Directory::ExpectChildren() {
  for (const api::GroupDescriptor& group : Base().groups()) {
    if (group.born_from() != 0) leader_seen_at_.try_emplace(group.group(), env_.clock->Monotonic());
  }
}

// A follower with a wrong clock is ticked late, so it still names a dead leader. The deadline of
// a quiet follower is far away, but the loss of its leader's node wakes it.
bool Directory::HearsLeader(const Replica& replica) const {
  return !replica.stopped() && !replica.leader() && replica.leader_node() != 0 &&
         env_.clock->Monotonic() < replica.raft().next_deadline();
}

bool Directory::IsLeaderless(const api::GroupDescriptor& group) const {
  return IsLeaderless(group,
                      kLeaderNews_us + kElectionsAllowed * env_.options->raft.election_timeout_max);
}

bool Directory::IsLeaderless(const api::GroupDescriptor& group, Micros for_us) const {
  const auto seen = leader_seen_at_.find(group.group());
  if (seen == leader_seen_at_.end()) return group.born_from() == 0;
  return seen->second < env_.clock->Monotonic() - for_us;
}

std::optional<raft::GroupId> Directory::FindLeaderless(Micros for_us) const {
  for (const api::GroupDescriptor& group : Base().groups()) {
    if (IsLeaderless(group, for_us)) return group.group();
  }
  return std::nullopt;
}

size_t Directory::CountLeaderless() const {
  return std::ranges::count_if(
      Base().groups(), [this](const api::GroupDescriptor& group) { return IsLeaderless(group); });
}

bool Directory::LacksSplitOf(const Replica& replica) const {
  const api::GroupDescriptor* listed = FindGroup(Base(), replica.group());
  return listed != nullptr && replica.machine() != nullptr &&
         replica.applied_id() > GroupIdOf(*listed);
}

bool Directory::ExpectsSplit() const {
  return std::ranges::any_of(shard_->replicas(), [this](const auto& entry) {
    return LacksSplitOf(*entry.second) && !IsLeaderless(*FindGroup(Base(), entry.first));
  });
}

void Directory::AddWarnings(api::StatusResult& status) const {
  for (const auto& [group, replica] : shard_->replicas()) {
    if (!LacksSplitOf(*replica) || !IsLeaderless(*FindGroup(Base(), group))) continue;
    status.add_warnings(
        absl::StrCat("has split group ", GroupIdOf(*FindGroup(Base(), group)),
                     ", but its map lacks the halves, so clients cannot reach "
                     "them. See 'A split does not end' in the runbook (RUNBOOK.md)"));
    return;
  }
}

const api::Node* Directory::FindNode(raft::NodeId id) const {
  const auto learned = learned_.find(id);
  if (learned != learned_.end()) return &learned->second;
  for (const api::Node& node : Base().nodes()) {
    if (node.id() == id) return &node;
  }
  for (const api::Node& node : heard_.nodes()) {
    if (node.id() == id) return &node;
  }
  return nullptr;
}

std::vector<raft::NodeId> Directory::OtherNodes() const {
  std::set<raft::NodeId> nodes;
  for (const api::Node& node : Base().nodes()) nodes.insert(node.id());
  for (const auto& [id, node] : learned_) nodes.insert(id);
  nodes.erase(env_.identity->node);
  return {nodes.begin(), nodes.end()};
}

bool Directory::IsRemoved(raft::NodeId node) const {
  return std::binary_search(heard_.removed_nodes().begin(), heard_.removed_nodes().end(), node);
}

bool Directory::Omits(const Replica& replica) const {
  const api::GroupDescriptor* known = FindGroup(Base(), replica.group());
  if (known == nullptr || partition::HasMemberOn(*known, env_.identity->node)) return false;
  return replica.machine() == nullptr || replica.Descriptor().epoch() <= known->epoch();
}

raft::NodeId Directory::LeaderOf(raft::GroupId group) const {
  const Replica* replica = shard_->Find(group);
  if (replica != nullptr && !replica->stopped() && replica->leader_node() != 0 &&
      (replica->leader() || !Omits(*replica))) {
    return replica->leader_node();
  }
  const auto found = leaders_.find(group);
  return found == leaders_.end() ? 0 : found->second;
}

std::optional<raft::GroupId> Directory::GroupOf(storage::Bucket bucket) const {
  const api::Map& map = Base();
  if (std::exchange(indexed_version_, map.version()) != map.version()) {
    by_bucket_ = DataGroupsOf(map).value_or(GroupRanges());
  }
  const auto owner = std::ranges::lower_bound(by_bucket_, uint32_t{bucket}, {}, &GroupRange::last);
  if (owner == by_bucket_.end()) return std::nullopt;
  return owner->group;
}

uint32_t Directory::IdOf(raft::GroupId group) const {
  const api::GroupDescriptor* listed = FindGroup(Base(), group);
  const Replica* replica = shard_->Find(group);
  return std::max(listed != nullptr ? GroupIdOf(*listed) : group, ShownId(replica).value_or(group));
}

std::optional<api::GroupDescriptor> Directory::Describe(raft::GroupId group) const {
  std::optional<api::GroupDescriptor> best;
  if (const api::GroupDescriptor* known = FindGroup(Base(), group)) best = *known;
  const Replica* replica = shard_->Find(group);
  if (replica != nullptr && replica->machine() != nullptr) {
    api::GroupDescriptor own = replica->Descriptor();
    if (!best || own.epoch() >= best->epoch()) best = std::move(own);
  }
  if (best) best->set_leader_node(LeaderOf(group));
  return best;
}

api::Map Directory::Compose() const {
  api::Map map = Base();
  for (api::GroupDescriptor& descriptor : *map.mutable_groups()) {
    api::GroupDescriptor fresh = *Describe(descriptor.group());
    descriptor.set_leader_node(fresh.leader_node());
    // The lower half of a split would leave a gap.
    if (fresh.splits() == descriptor.splits()) descriptor = std::move(fresh);
  }
  return map;
}

}  // namespace fastpath::node
