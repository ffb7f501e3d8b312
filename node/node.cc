#include "node/node.h"

#include <spdlog/spdlog.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/access/key_admin.h"
#include "node/access/key_store.h"
#include "node/deliveries/index_waits.h"
#include "node/regions/hazard_watch.h"
#include "node/regions/members.h"
#include "node/shard/log_progress.h"
#include "partition/catalog/catalog.h"
#include "partition/commands/command_version.h"
#include "partition/protocol/group_id.h"
#include "partition/protocol/map.h"
#include "partition/state_machine.h"
#include "storage/applied_rows.h"

namespace fastpath::node {
namespace {

constexpr Micros kTick_us = 20'000;
constexpr Micros kSlowTick_us = 60'000;
constexpr Micros kSpaceRetry_us = 1'000'000;

std::string Advertised(const std::string& told, const std::string& bound) {
  return told.empty() ? bound : told;
}

}  // namespace

Node::Node(NodeOptions options, Ports ports, Callbacks callbacks)
    : options_(std::move(options)), ports_(ports), callbacks_(std::move(callbacks)) {}

Node::~Node() {
  // The server goes last: requests that end with the shard may answer through it.
  joiner_.reset();
  meta_.reset();
  timekeeper_.reset();
  reporter_.reset();
  stream_trim_.reset();
  region_links_.reset();
  shard_.reset();
}

void Node::Fail(absl::Status why) {
  if (failed_) return;
  failed_ = true;
  spdlog::critical("node_failed reason=\"{}\"", std::string(why.message()));
  ports_.executor->Post(lifetime_.Guard([this, why] { callbacks_.failed(why); }));
}

Environment Node::MakeEnvironment() {
  return {ports_.clock,     ports_.random, ports_.executor, ports_.engine, log_.get(),
          transport_.get(), &options_,     &identity_,      &metrics_,     space_.get(),
          &background_,     &failing_,     &hazards_};
}

Reporter::Rider Node::MakeRider() {
  const auto fill = [this](peer::Report& report) {
    region_watch_->Fill(report);
    settings_.Fill(report);
    HazardWatch::Fill(hazards_.Send(directory_->Base()), report);
  };
  const auto answered = [this](const peer::ReportResult& result) {
    region_watch_->Answered(result);
    settings_.Answered(result);
    hazards_.Delivered();
  };
  return {fill, answered};
}

void Node::Start() {
  const uint64_t boot = ports_.random->Next();
  marks_ = std::make_unique<Marks>(
      ports_.clock, boot,
      Marks::Hooks{.doubted = [this](const std::string& why) { rebuilder_->Begin(why); },
                   .failed = [this](absl::Status why) { Fail(std::move(why)); }});
  transport_ = std::make_unique<Transport>(
      ports_.clock, ports_.executor, ports_.peer_network, &identity_, options_,
      Transport::Watch{.interval = options_.raft.heartbeat_interval,
                       .silence = options_.raft.election_timeout_min,
                       .boot = boot},
      Transport::Handlers{
          .message =
              [this](raft::NodeId from, raft::Message message) {
                if (running_) shard_->Deliver(from, std::move(message));
              },
          .call = [this](raft::NodeId from, const peer::Call& call,
                         Answerer answer) { OnCall(from, call, std::move(answer)); },
          .find_node = [this](raft::NodeId node) -> const api::Node* {
            return directory_ == nullptr ? nullptr : directory_->FindNode(node);
          },
          .introduced = [this](const api::Node& node) { directory_->Learn(node); },
          .lost =
              [this](raft::NodeId node) {
                if (running_) shard_->PeerLost(node);
              },
          .fullness = [this] { return space_ != nullptr ? space_->fullness() : Fullness::kRoom; },
          .required_version =
              [this](raft::NodeId node) {
                return shard_ == nullptr ? 0 : shard_->RequiredVersion(node);
              },
          .is_removed = [this](raft::NodeId node) { return directory_->IsRemoved(node); },
          .removed =
              [this] {
                if (callbacks_.removed) ports_.executor->Post(lifetime_.Guard(callbacks_.removed));
              },
          .self = &self_,
          .marks = marks_.get()});
  OpenLog();
}

void Node::OpenLog() {
  storage::ReadAppliedRows(
      ports_.engine, lifetime_.Guard([this](absl::StatusOr<storage::AppliedRows> rows) {
        if (!rows.ok()) return Fail(rows.status());
        storage::RaftLog::Applied applied;
        for (const auto& [group, row] : *rows) {
          if (row.ok()) applied[group] = row->index;
        }
        storage::RaftLog::Options log_options = options_.log;
        log_options.clock = ports_.clock;
        log_options.progress = LogProgress(ports_.clock);
        storage::RaftLog::Open(
            ports_.disk, ports_.executor, log_options, std::move(applied),
            lifetime_.Guard([this](absl::StatusOr<std::unique_ptr<storage::RaftLog>> log) {
              LogOpened(std::move(log));
            }));
      }));
}

void Node::LogOpened(absl::StatusOr<std::unique_ptr<storage::RaftLog>> log) {
  if (absl::IsResourceExhausted(log.status())) {
    if (!std::exchange(waits_for_space_, true)) {
      spdlog::error("waits_for_space reason=\"the disk is full: {}\"",
                    std::string(log.status().message()));
    }
    ports_.volume->Measure(/*ballast_bytes=*/0, lifetime_.Guard([this](storage::VolumeSpace) {
      ports_.executor->At(ports_.clock->Monotonic() + kSpaceRetry_us,
                          lifetime_.Guard([this] { OpenLog(); }));
    }));
    return;
  }
  if (!log.ok()) return Fail(log.status());
  log_ = *std::move(log);
  LoadIdentity(ports_.engine,
               lifetime_.Guard([this](absl::StatusOr<std::optional<Identity>> identity) {
                 if (!identity.ok()) return Fail(identity.status());
                 OpenMarks(*std::move(identity));
               }));
}

void Node::OpenMarks(std::optional<Identity> identity) {
  storage::RaftLog::Notes notes = log_->TakeNotes();
  // Without its engine, a log may have been one of another cluster.
  if (!identity) {
    for (const auto& [id, note] : std::exchange(notes, {})) {
      log_->Write({.group = id, .destroy = true}, [](absl::Status) {});
    }
  }
  marks_->Open(log_.get(), notes, [this, notes, identity = std::move(identity)] {
    Build(notes);
    if (const absl::Status status = Listen(); !status.ok()) return Fail(status);
    TickEarly();
    IdentityLoaded(identity);
  });
}

void Node::Build(const storage::RaftLog::Notes& notes) {
  space_ = std::make_unique<DiskSpace>(ports_.clock, ports_.volume, ports_.engine, log_.get(),
                                       &options_);
  const Environment env = MakeEnvironment();
  shard_ = std::make_unique<Shard>(
      env, Shard::Hooks{.changed = [this](raft::GroupId group) { GroupChanged(group); },
                        .node_failed = [this](absl::Status why) { Fail(std::move(why)); },
                        .settle =
                            [this](raft::GroupId group, std::vector<Settler::Holder> holders,
                                   SettledDone done) {
                              transactions_->settler().Settle(group, holders, std::move(done));
                            },
                        .forgot =
                            [this](raft::GroupId group) {
                              marks_->Doubt(absl::StrCat("its replica of group ", group,
                                                         " lacks entries that it acknowledged"));
                            },
                        .deliver = [this](raft::GroupId group) { deliveries_->Changed(group); }});
  directory_ = std::make_unique<Directory>(env, shard_.get());
  standing_ = std::make_unique<Standing>(env, shard_.get(), directory_.get(), callbacks_.stopped);
  rebuilder_ = std::make_unique<Rebuilder>(env, shard_.get(), directory_.get(), marks_.get(), notes,
                                           [this](absl::Status why) { Fail(std::move(why)); });
  lag_watch_ = std::make_unique<LagWatch>(ports_.clock, shard_.get());
  Random* secrets = ports_.secrets != nullptr ? ports_.secrets : ports_.random;
  keys_ = std::make_unique<KeyStore>(env, shard_.get(), [this] {
    if (callbacks_.keys) callbacks_.keys(keys_->keys());
    reporter_->Changed();
  });
  key_admin_ = std::make_unique<KeyAdmin>(env, shard_.get(), secrets);
  transactions_ = std::make_unique<Transactions>(env, shard_.get(), directory_.get());
  transact_gets_ = std::make_unique<TransactGets>(env, shard_.get(), &transactions_->calls());
  traffic_ = std::make_unique<Traffic>(ports_.clock, shard_.get(), directory_.get());
  deliveries_ = std::make_unique<Deliveries>(env, shard_.get(), directory_.get(),
                                             &transactions_->calls(), traffic_.get());
  index_waits_ =
      std::make_unique<IndexWaits>(env, shard_.get(), deliveries_.get(), &transactions_->calls());
  region_peers_ = std::make_unique<RegionPeers>(env, ports_.client_network, ports_.regions);
  region_links_ = std::make_unique<RegionLinks>(env, shard_.get(), region_peers_.get());
  region_watch_ = std::make_unique<RegionWatch>(
      env, shard_.get(), directory_.get(), region_peers_.get(),
      RegionWatch::Sources{[this] { return region_links_->Statuses(); },
                           [this] { return WhyDown(); }});
  meta_ = std::make_unique<MetaDriver>(env, shard_.get(), directory_.get());
  budgets_ = std::make_unique<Budgets>(ports_.clock);
  throttle_ =
      std::make_unique<Throttle>(ports_.clock, budgets_.get(), [this] { reporter_->Changed(); });
  strays_ = std::make_unique<Strays>(env, shard_.get(), directory_.get());
  reporter_ = std::make_unique<Reporter>(env, shard_.get(), directory_.get(), traffic_.get(),
                                         keys_.get(), budgets_.get(), &self_, MakeRider());
  timekeeper_ = std::make_unique<Timekeeper>(env, shard_.get(), reporter_.get());
  router_ = std::make_unique<Router>(
      env, shard_.get(), directory_.get(), transactions_.get(), transact_gets_.get(),
      Router::Management{meta_.get(), traffic_.get(), keys_.get(), key_admin_.get(),
                         standing_.get(), timekeeper_.get(), callbacks_.restart,
                         callbacks_.check_restart, rebuilder_.get(), lag_watch_.get(),
                         deliveries_.get(), throttle_.get(), reporter_.get(), region_watch_.get(),
                         region_peers_.get(), region_links_.get(), &settings_});
  server_ = std::make_unique<Server>(env, ports_.client_network, router_.get(), index_waits_.get(),
                                     keys_.get(), secrets);
  stream_trim_ = std::make_unique<StreamTrim>(env, &shard_->replicas());
  ports_.engine->SetPersistedListener(lifetime_.Guard(
      [this](raft::GroupId group, raft::Index index) { shard_->Persisted(group, index); }));
}

absl::Status Node::Listen() {
  const auto peer = transport_->Listen(options_.peer_listen);
  if (!peer.ok()) return peer.status();
  const auto client = server_->Listen(options_.client_listen);
  if (!client.ok()) return client.status();
  self_.set_peer_address(Advertised(options_.peer_advertise, *peer));
  self_.set_client_address(Advertised(options_.client_advertise, *client));
  self_.set_http_address(options_.http_advertise);
  if (options_.command_version >= partition::kZoneVersion) {
    self_.set_zone(options_.zone);
    self_.set_strict_zones(options_.strict_zones);
    self_.mutable_leader_zones()->Assign(options_.leader_zones.begin(),
                                         options_.leader_zones.end());
  }
  return absl::OkStatus();
}

// Ends overdue calls while the node joins: a seed may take the call and never answer.
void Node::TickEarly() {
  if (running_) return;  // Tick does it.
  transport_->Tick();
  space_->Tick(/*peer_full=*/false);
  standing_->Tick();
  ports_.executor->At(ports_.clock->Monotonic() + kSlowTick_us,
                      lifetime_.Guard([this] { TickEarly(); }));
}

// ------------------------------------------------------------------- identity

void Node::IdentityLoaded(std::optional<Identity> identity) {
  const bool known = identity.has_value();
  if (known) {
    identity_ = *std::move(identity);
  } else {
    identity_.incarnation = RandomId(*ports_.random);
  }
  self_.set_incarnation(identity_.incarnation);
  self_.set_id(identity_.node);
  if (identity_.member()) return Recover();
  if (options_.seeds.empty()) return Bootstrap();
  if (known) return Join();
  // The incarnation must be durable first: a node that asks twice with the same one gets the same
  // id.
  storage::WriteBatch batch;
  PutIdentity(identity_, batch);
  Store(std::move(batch), [this] { Join(); });
}

void Node::Bootstrap() {
  identity_.cluster_id = RandomId(*ports_.random);
  identity_.node = 1;
  self_.set_id(1);
  api::Map map = InitialMap(options_.groups);
  map.set_cluster_id(identity_.cluster_id);
  if (options_.command_version >= partition::kMigrationVersion && !options_.old_index_layout) {
    map.set_splits(api::SPLITS_ON);
  }
  *map.add_nodes() = self_;
  raft::ReplicaId replica = 0;
  for (api::GroupDescriptor& group : *map.mutable_groups()) {
    api::Member* voter = group.add_voters();
    voter->set_replica(++replica);
    voter->set_node(1);
  }
  storage::WriteBatch batch;
  const auto stamp = static_cast<partition::Stamp>(ports_.clock->Wall());
  partition::BootstrapMeta(map, stamp, batch, options_.command_version);
  for (const api::GroupDescriptor& group : map.groups()) {
    if (group.group() != raft::kMetaGroup)
      partition::BootstrapGroup(group, stamp, batch, options_.command_version);
  }
  PutIdentity(identity_, batch);
  spdlog::info("cluster_created cluster={} groups={}", Hex(identity_.cluster_id), options_.groups);
  // One flushed batch, so a crash leaves a whole cluster or none. Recovery
  // starts the groups' logs after this state.
  Store(std::move(batch), [this] { Recover(); });
}

// A node with --bootstrap may have created the cluster long ago and lost its disk since. It must
// not create a second one, so it asks the seeds first.
void Node::Join() {
  std::function<void()> nobody;
  if (options_.bootstrap) nobody = [this] { Bootstrap(); };
  joiner_ = std::make_unique<Joiner>(
      MakeEnvironment(), self_, [this](const peer::JoinResult& result) { Joined(result); },
      std::move(nobody));
  joiner_->Ask();
}

void Node::Joined(const peer::JoinResult& result) {
  identity_.cluster_id = result.cluster_id();
  identity_.node = result.node();
  self_.set_id(result.node());
  directory_->Update(result.map());
  storage::WriteBatch batch;
  PutIdentity(identity_, batch);
  KeyStore::Put(result.keyring(), batch);
  spdlog::info("cluster_joined cluster={} node={}", Hex(identity_.cluster_id), identity_.node);
  Store(std::move(batch), [this] { Recover(); });
}

void Node::Store(storage::WriteBatch batch, std::function<void()> then) {
  storage::WriteBatch again = batch;
  ports_.engine->Write(std::move(batch), lifetime_.Guard([this, then, again](absl::Status status) {
    if (absl::IsUnavailable(status)) {  // The engine is stalled and took nothing.
      ports_.engine->WhenWritable(lifetime_.Guard([this, again, then] { Store(again, then); }));
      return;
    }
    if (!status.ok()) return Fail(std::move(status));
    ports_.engine->Flush(lifetime_.Guard([this, then](absl::Status flushed) {
      if (!flushed.ok()) return Fail(std::move(flushed));
      then();
    }));
  }));
}

void Node::Recover() {
  keys_->Load(
      [this](absl::Status status) { status.ok() ? RecoverGroups() : Fail(std::move(status)); });
}

void Node::RecoverGroups() {
  directory_->LoadStored(lifetime_.Guard([this] {
    shard_->Recover(log_->TakeRecovered(), lifetime_.Guard([this](absl::Status status) {
      if (!status.ok()) return Fail(std::move(status));
      RunUnlessDuplicate();
    }));
  }));
}

// A node with a new address may run on a copy of a folder whose node is still at the old one.
void Node::RunUnlessDuplicate() {
  const api::Node* row = directory_->FindNode(identity_.node);
  if (row == nullptr || row->peer_address() == self_.peer_address()) return Run();
  transport_->Knock(row->peer_address(), lifetime_.Guard([this] {
    if (!transport_->withdrawn() && !draining_) Run();
  }));
}

// -------------------------------------------------------------------- running

void Node::Run() {
  running_ = true;
  rebuilder_->Start();
  shard_->Run();
  reporter_->Start();
  keys_->Start();
  next_tick_ = ports_.clock->Monotonic();
  Tick();
}

void Node::Tick() {
  const Micros now = ports_.clock->Monotonic();
  background_.Tick(next_tick_);
  server_->Tick();
  transactions_->Tick();
  transport_->Beat();
  keys_->Tick();
  budgets_->Follow(directory_->Base(), keys_->keyring());
  reporter_->Tick();
  rebuilder_->Tick();
  if (now >= next_slow_tick_) {
    next_slow_tick_ = now + kSlowTick_us;
    transport_->Tick();
    space_->Tick(transport_->full_disks() > 0);
    standing_->Tick();
    meta_->Tick();
    key_admin_->Tick();
    traffic_->Tick();
    strays_->Tick();
    timekeeper_->Tick();
    lag_watch_->Tick();
    stream_trim_->Tick();
    deliveries_->Tick();
    region_peers_->Tick();
    region_links_->Tick();
    region_watch_->Tick();
    router_->regions().Tick();
    for (auto it = awaited_walks_.begin(); it != awaited_walks_.end();) {  // Locks may have gone.
      const raft::GroupId group = it->first.first;
      AnswerWalked(group);
      it = awaited_walks_.lower_bound({group + 1, 0});
    }
    if (!ready_ && reporter_->informed() && router_->LeadersKnown() &&
        directory_->CountLeaderless() == 0) {
      ready_ = true;
      callbacks_.ready();
    }
  }
  next_tick_ = now + kTick_us;
  ports_.executor->At(next_tick_, lifetime_.Guard([this] { Tick(); }));
}

bool Node::healthy() const {
  return ready_ && !draining_ && !failed_ && standing_->stopped().empty() &&
         directory_->CountLeaderless() == 0;
}

std::string Node::region_problem() const { return running_ ? region_watch_->Problem() : WhyDown(); }

std::string Node::WhyDown() const {
  if (draining_ || failed_) return "this node is stopping";
  if (!running_) return "this node is starting";
  if (!standing_->stopped().empty()) return "this node does not serve; see its log";
  return ready_ ? "" : "this node has not seen a leader of every group yet";
}

void Node::GroupChanged(raft::GroupId group) {
  if (!running_) return;
  if (group == raft::kMetaGroup) {
    directory_->Remember();
    meta_->Changed();
    router_->MetaChanged();
    region_watch_->MetaChanged();
  }
  reporter_->Changed();
  transactions_->Changed(group);
  deliveries_->Changed(group);
  region_links_->Changed(group);
  AnswerWalked(group);
}

// ---------------------------------------------------------------------- calls

void Node::OnCall(raft::NodeId from, const peer::Call& call, Answerer answer) {
  peer::Answer refusal;
  refusal.set_status(peer::UNAVAILABLE);
  if (!running_) {
    refusal.set_message("this node is starting");
    return std::move(answer)(std::move(refusal));
  }
  if (call.has_join() && !standing_->Refusal().empty()) {
    return AnswerCall(answer, peer::UNAVAILABLE, std::string(standing_->Refusal()));
  }
  if (call.has_join() || call.has_report())
    answer = key_admin_->WithKeyring(call, std::move(answer));
  if (call.op_case() == peer::Call::kJoin) return meta_->Join(call.join(), std::move(answer));
  if (from == 0) {
    refusal.set_message("a node outside the cluster may only ask to join");
    return std::move(answer)(std::move(refusal));
  }
  switch (call.op_case()) {
    case peer::Call::kReport:
      return meta_->Report(from, call.report(), WithGrants(from, call.report(), std::move(answer)));
    case peer::Call::kAudit:
      return key_admin_->Record(call.audit(), std::move(answer));
    case peer::Call::kAddReplica:
      return AddReplica(call.add_replica(), std::move(answer));
    case peer::Call::kMembers:
      return strays_->Answer(call.members(), std::move(answer));
    case peer::Call::kRebuild:
      return rebuilder_->Answer(from, call.rebuild(),
                                WithLeader(call.rebuild().group(), std::move(answer)));
    case peer::Call::kMoveLeader:
      return MoveLeader(call.move_leader(), std::move(answer));
    case peer::Call::kProposeTable:
      return ProposeTable(call.propose_table(),
                          UnderId(call.propose_table().group(), std::move(answer)));
    case peer::Call::kSplitGroup:
      return shard_->Split(call.split_group(),
                           WithLeader(NumberOfId(call.split_group().group()), std::move(answer)));
    case peer::Call::kSnapshotBegin:
      return shard_->snapshots_in().Begin(call.snapshot_begin(), std::move(answer));
    case peer::Call::kTransactStep:
      return transactions_->Step(call.transact_step(),
                                 WithLeader(call.transact_step().group(), std::move(answer)));
    case peer::Call::kTransactState:
      return transactions_->settler().Answer(
          call.transact_state(), WithLeader(call.transact_state().group(), std::move(answer)));
    case peer::Call::kTransactRead:
      return transact_gets_->Read(call.transact_read(),
                                  WithLeader(call.transact_read().group(), std::move(answer)));
    case peer::Call::kDeliverRows:
      return deliveries_->Receive(call.deliver_rows(),
                                  WithLeader(call.deliver_rows().group(), std::move(answer)));
    case peer::Call::kAwaitIndexes:
      return deliveries_->Await(call.await_indexes(),
                                WithLeader(call.await_indexes().group(), std::move(answer)));
    case peer::Call::kReadRows:
      return router_->indexes().Answer(call.read_rows(),
                                       WithLeader(call.read_rows().group(), std::move(answer)));
    case peer::Call::kForwardScan:
      return router_->indexes().Answer(call.forward_scan(),
                                       WithLeader(call.forward_scan().group(), std::move(answer)));
    case peer::Call::kDescribeTable:
      return router_->indexes().Answer(call.describe_table(),
                                       WithLeader(raft::kMetaGroup, std::move(answer)));
    case peer::Call::kReadStates: {
      const uint32_t id = call.read_states().group();
      return router_->regions().Answer(call.read_states(),
                                       UnderId(id, WithLeader(NumberOfId(id), std::move(answer))));
    }
    case peer::Call::kSnapshotChunk:
      return shard_->snapshots_in().Chunk(call.snapshot_chunk(), std::move(answer));
    default:
      refusal.set_status(peer::REFUSED);
      refusal.set_message("this node does not know the call");
      return std::move(answer)(std::move(refusal));
  }
}

namespace {

const api::Table* FindSpace(const Replica& replica, storage::SpaceId space) {
  for (const api::Table& table : replica.machine()->tables()) {
    if (table.space() == space) return &table;
  }
  return nullptr;
}

bool StillChanging(const Replica& replica, const api::Table& table, partition::Stamp since,
                   bool with_indexes) {
  // An earlier lock may be that of a transaction without a restore time.
  const bool opens_journal = table.has_journal() && !with_indexes;
  // It may also lack the increments of a counter, or bring a write that a leaving region must send.
  const bool global = table.has_regions() || !table.counters().empty();
  return table.ttl_change().under_way() ||
         (with_indexes && partition::FirstUnfilledIndex(table) != nullptr) ||
         ((table.read_only() || table.has_write_behind() || opens_journal || global) &&
          replica.machine()->HeldSince(table.space(), since));
}

}  // namespace

Answerer Node::WithLeader(raft::GroupId group, Answerer answer) {
  return lifetime_.Guard([this, group, answer = std::move(answer)](peer::Answer reply) mutable {
    if (reply.status() == peer::NOT_LEADER) reply.set_leader_node(directory_->LeaderOf(group));
    std::move(answer)(std::move(reply));
  });
}

Answerer Node::UnderId(uint32_t id, Answerer answer) {
  return lifetime_.Guard([this, id, answer = std::move(answer)](peer::Answer reply) mutable {
    const Replica* replica = shard_->FindById(id);
    const bool same =
        replica != nullptr && replica->machine() != nullptr && replica->applied_id() == id;
    if (reply.status() == peer::OK && !same) reply.set_status(peer::OUTDATED);
    std::move(answer)(std::move(reply));
  });
}

Answerer Node::WithGrants(raft::NodeId from, const peer::Report& report, Answerer answer) {
  // MetaDriver answers during the call, so the report outlives this.
  return lifetime_.Guard(
      [this, from, &report, answer = std::move(answer)](peer::Answer reply) mutable {
        if (reply.has_report()) {
          budgets_->Answer(from, report.budgets(), *reply.mutable_report());
          region_watch_->Answer(report, *reply.mutable_report());
          settings_.Answer(report, *reply.mutable_report());
          if (HazardWatch* hazards = router_->regions().hazards()) hazards->Take(report);
        }
        std::move(answer)(std::move(reply));
      });
}

void Node::AddReplica(const peer::AddReplica& add, Answerer answer) {
  Replica* replica = shard_->Find(add.group());
  if (replica == nullptr || !replica->serving()) {
    return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  }
  directory_->Learn(add.node());
  replica->AddReplica({.member = {add.replica(), add.node().id()},
                       .replaces = add.replaces(),
                       .epoch = add.epoch()},
                      lifetime_.Guard([this, group = add.group(),
                                       answer = std::move(answer)](absl::Status status) mutable {
                        const Replica* still = shard_->Find(group);
                        if (!status.ok() || still == nullptr) {
                          return AnswerCall(answer, peer::BUSY, std::string(status.message()));
                        }
                        peer::Answer reply;
                        *reply.mutable_add_replica()->mutable_group() = still->Descriptor();
                        std::move(answer)(std::move(reply));
                      }));
}

void Node::MoveLeader(const peer::MoveLeader& move, Answerer answer) {
  Replica* replica = shard_->Find(move.group());
  if (replica == nullptr || !replica->leader()) {
    return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  }
  // Balance can wait. The next leader would start a snapshot under way from its beginning, and may
  // be unable to send one. A replica that has not answered this leader yet may need one too.
  for (const raft::Raft::Progress& progress : replica->raft().progress()) {
    const bool target = progress.member.node == move.to_node();
    // A lost zone may stay silent for days.
    if (move.for_zone() && !progress.active && !target) continue;
    if (!progress.active || progress.needs_snapshot) {
      return AnswerCall(answer, peer::REFUSED,
                        "a replica does not answer, or is receiving a snapshot");
    }
    // The group takes no writes until the target has the whole log.
    if (target && move.for_zone() &&
        progress.match + Membership::kCaughtUpEntries < replica->raft().last_index()) {
      return AnswerCall(answer, peer::REFUSED, "the target has not caught up yet");
    }
  }
  const absl::Status begun = replica->TransferTo(move.to_node());
  AnswerCall(answer, begun.ok() ? peer::OK : peer::REFUSED, std::string(begun.message()));
}

void Node::ProposeTable(const peer::ProposeTable& propose, Answerer answer) {
  const raft::GroupId group = NumberOfId(propose.group());
  Replica* replica = shard_->Find(group);
  if (replica == nullptr || !replica->leader()) {
    return AnswerCall(answer, peer::NOT_LEADER, "not the group's leader");
  }
  const uint64_t revision = propose.table().revision();
  if (revision > 0 && (replica->machine() == nullptr ||
                       replica->machine()->version() < partition::kTableUpdateVersion)) {
    return AnswerCall(answer, peer::BUSY, "the group's command version does not know the change");
  }
  const Awaited awaited{group, propose.table().space()};
  const api::Table* known = revision == 0 ? nullptr : FindSpace(*replica, awaited.second);
  const bool with_indexes = !propose.table().writes_change();
  // A table is deleted at the revision it had.
  const bool deleted = propose.table().state() == api::DELETING;
  const bool only_learn = propose.only_learn() || propose.only_close();
  if (!deleted && known != nullptr && known->revision() >= revision) {
    if (only_learn) return AnswerCall(answer, peer::OK, "");
    if (propose.may_fill()) shard_->index_fill().Allow(group, propose.table());
    return AwaitWalks(awaited,
                      {std::move(answer), replica->machine()->applied().stamp, with_indexes});
  }
  command::Command command;
  *command.mutable_set_table()->mutable_table() = propose.table();
  command.mutable_set_table()->set_only_close(propose.only_close());
  replica->Propose(
      &command, lifetime_.Guard([this, awaited, revision, with_indexes, only_learn,
                                 answer = std::move(answer)](const Proposed& proposed) mutable {
        if (proposed.code != api::OK)
          return AnswerCall(answer, peer::UNAVAILABLE, proposed.message);
        const bool ok = proposed.outcome->code() == api::OK;
        if (ok && revision > 0 && !only_learn)
          return AwaitWalks(awaited, {std::move(answer), proposed.stamp, with_indexes});
        AnswerCall(answer, ok ? peer::OK : peer::REFUSED, proposed.outcome->message());
      }));
}

void Node::AwaitWalks(const Awaited& awaited, Awaiter awaiter) {
  const auto before = awaited_walks_.find(awaited);
  if (before != awaited_walks_.end())
    AnswerCall(before->second.answer, peer::BUSY, "asked for again");
  awaited_walks_.insert_or_assign(awaited, std::move(awaiter));
  // A command's outcome may be reported before readers see its effect.
  ports_.executor->Post(lifetime_.Guard([this, group = awaited.first] { AnswerWalked(group); }));
}

void Node::AnswerWalked(raft::GroupId group) {
  for (auto it = awaited_walks_.lower_bound({group, 0});
       it != awaited_walks_.end() && it->first.first == group;) {
    const Replica* replica = shard_->Find(group);
    const bool leads = replica != nullptr && replica->serving();
    const api::Table* table = leads ? FindSpace(*replica, it->first.second) : nullptr;
    if (table != nullptr &&
        StillChanging(*replica, *table, it->second.since, it->second.with_indexes)) {
      ++it;
      continue;
    }
    Answerer answer = std::move(it->second.answer);
    it = awaited_walks_.erase(it);
    AnswerCall(answer, leads ? peer::OK : peer::NOT_LEADER, "");
  }
}

}  // namespace fastpath::node
