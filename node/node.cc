#include "node/node.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/access/key_admin.h"
#include "node/access/key_store.h"
#include "node/checks/checks.h"
#include "node/checks/damage_watch.h"
#include "node/cluster/data_wait.h"
#include "node/cluster/old_layout.h"
#include "node/cluster/torn_tail_watch.h"
#include "node/deliveries/index_waits.h"
#include "node/regions/comparisons.h"
#include "node/regions/hazard_watch.h"
#include "node/regions/members.h"
#include "node/shard/log_progress.h"
#include "partition/catalog/catalog.h"
#include "partition/commands/command_version.h"
#include "partition/meta/meta.h"
#include "partition/placement/growth.h"
#include "partition/protocol/map.h"
#include "partition/state_machine.h"
#include "storage/applied_rows.h"

namespace fastpath::node {
namespace {

constexpr Micros kSpaceRetry_us = 1'000'000;
// After its start, a node waits so long for the last groups. A poisoned one never comes.
constexpr Micros kAwaitGroups_us = 15'000'000;
constexpr Micros kAwaitMetaAfterCrash_us = 2'000'000;

constexpr char kRowsAreLost[] =
    "the engine has groups, but no identity, so it has lost rows. Replace this node (RUNBOOK.md, "
    "\"Lost node\"). If it was the only one, restore a backup into an empty data folder";
constexpr char kEngineIsMissing[] =
    "the log is that of an earlier cluster, but the engine is empty. Replace the folder engine by "
    "the earlier one. For a new cluster, use an empty data folder";

std::string Advertised(const std::string& told, const std::string& bound) {
  return told.empty() ? bound : told;
}

}  // namespace

Node::Node(NodeOptions options, Ports ports, Callbacks callbacks)
    : options_(std::move(options)), ports_(ports), callbacks_(std::move(callbacks)) {}

Node::~Node() {
  // The server goes last: requests that end with the shard may answer through it.
  data_wait_.reset();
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
  spdlog::critical("node_failed reason=\"{}\"{}", std::string(why.message()),
                   absl::IsDataLoss(why) ? " help=\"'A damaged disk' in RUNBOOK.md\"" : "");
  ports_.executor->Post(lifetime_.Guard([this, why] { callbacks_.failed(why); }));
}

// A job may fail while the node's parts are being made or destroyed.
uint32_t Node::IdOf(raft::GroupId group) const {
  return directory_ != nullptr && shard_ != nullptr ? directory_->IdOf(group) : group;
}

Environment Node::MakeEnvironment() {
  return {ports_.clock,     ports_.random, ports_.executor, ports_.engine, log_.get(),
          transport_.get(), &options_,     &identity_,      &metrics_,     space_.get(),
          &background_,     &failing_,     &hazards_,       &faults_};
}

Reporter::Rider Node::MakeRider() {
  const auto fill = [this](peer::Report& report) {
    region_watch_->Fill(report);
    settings_.Fill(report);
    report.set_busy_percent(health_->headroom().busy_percent());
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
          .call =
              [this](raft::NodeId from, const peer::Call& call, Answerer answer) {
                if (!running_)
                  return AnswerCall(answer, peer::UNAVAILABLE, "this node is starting");
                peer_service_->Serve(from, call, std::move(answer));
              },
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
          .new_certificate = [this] { server_->AskToRenew(/*only_nodes=*/true); },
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
            lifetime_.Guard([this, has_groups = !rows->empty()](
                                absl::StatusOr<std::unique_ptr<storage::RaftLog>> log) {
              LogOpened(std::move(log), has_groups);
            }));
      }));
}

void Node::LogOpened(absl::StatusOr<std::unique_ptr<storage::RaftLog>> log, bool has_groups) {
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
  LoadIdentity(
      ports_.engine,
      lifetime_.Guard([this, has_groups](absl::StatusOr<std::optional<Identity>> identity) {
        if (!identity.ok()) return Fail(identity.status());
        if (has_groups && !identity->has_value()) return Fail(absl::DataLossError(kRowsAreLost));
        OpenMarks(*std::move(identity));
      }));
}

void Node::OpenMarks(std::optional<Identity> identity) {
  storage::RaftLog::Notes notes = log_->TakeNotes();
  // The log must keep its notes, in case the engine is only away.
  if (!identity && options_.seeds.empty() && RefusedOldLog()) return;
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
      env,
      Shard::Hooks{
          .node_failed = [this](absl::Status why) { Fail(std::move(why)); },
          .settle =
              [this](raft::GroupId group, std::vector<Settler::Holder> holders, SettledDone done) {
                transactions_->settler().Settle(group, holders, std::move(done));
              },
          .ask =
              [this](raft::GroupId group, const Settler::Holder& holder, const Rank& waiter) {
                transactions_->settler().AskForWaiter(group, holder, waiter);
              },
          .waited = [this](raft::GroupId group, const std::string& item,
                           Micros took) { traffic_->CountWait(group, item, took); },
          .forgot =
              [this](raft::GroupId group) {
                marks_->Doubt(absl::StrCat("its replica of group ", directory_->IdOf(group),
                                           " lacks entries that it acknowledged"));
              },
          .deliver = [this](raft::GroupId group) { deliveries_->Changed(group); },
          .rows_changed = [this](raft::GroupId group) { checks_->Changed(group); }});
  directory_ = std::make_unique<Directory>(env, shard_.get());
  standing_ = std::make_unique<Standing>(env, shard_.get(), directory_.get(), callbacks_.stopped);
  rebuilder_ = std::make_unique<Rebuilder>(env, shard_.get(), directory_.get(), marks_.get(), notes,
                                           [this](absl::Status why) { Fail(std::move(why)); });
  torn_tail_ = std::make_unique<TornTailWatch>(env, shard_.get(), notes);
  lag_watch_ = std::make_unique<LagWatch>(ports_.clock, shard_.get());
  checks_ = std::make_unique<Checks>(env, shard_.get());
  damage_watch_ = std::make_unique<DamageWatch>(env, shard_.get(), directory_.get());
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
                           [this] { return WhyDown(); }, &transactions_->calls()});
  meta_ = std::make_unique<MetaDriver>(env, shard_.get(), directory_.get());
  budgets_ = std::make_unique<Budgets>(ports_.clock);
  throttle_ =
      std::make_unique<Throttle>(ports_.clock, budgets_.get(), [this] { reporter_->Changed(); });
  strays_ = std::make_unique<Strays>(env, shard_.get(), directory_.get());
  reporter_ = std::make_unique<Reporter>(env, shard_.get(), directory_.get(), traffic_.get(),
                                         keys_.get(), budgets_.get(), &self_, MakeRider());
  timekeeper_ = std::make_unique<Timekeeper>(env, shard_.get(), reporter_.get());
  BuildServices();
  server_ = std::make_unique<Server>(env, ports_.client_network, router_.get(), index_waits_.get(),
                                     keys_.get(), secrets);
  stream_trim_ = std::make_unique<StreamTrim>(env, &shard_->replicas());
  ports_.engine->SetPersistedListener(lifetime_.Guard(
      [this](raft::GroupId group, raft::Index index) { shard_->Persisted(group, index); }));
}

// Builds the parts that take the requests of clients and the calls of other nodes.
void Node::BuildServices() {
  const Environment env = MakeEnvironment();
  health_ = std::make_unique<Health>(
      env, Health::Parts{shard_.get(), directory_.get(), &standing_->links(),
                         [this] { return WhyDown().empty(); }, ports_.processor_time});
  redirects_ = std::make_unique<Redirects>(shard_.get(), directory_.get());
  tables_ =
      std::make_unique<TableAdmin>(env, directory_.get(), redirects_.get(),
                                   RegionParts{shard_.get(), &transactions_->calls(), meta_.get(),
                                               region_peers_.get(), region_watch_.get()});
  admin_ = std::make_unique<NodeAdmin>(
      env, shard_.get(), directory_.get(), redirects_.get(),
      NodeAdmin::Parts{meta_.get(), traffic_.get(), keys_.get(), key_admin_.get(), reporter_.get(),
                       region_watch_.get(), [this](api::StatusResult& status) { Describe(status); },
                       callbacks_.restart, callbacks_.check_restart, callbacks_.describe_process});
  router_ = std::make_unique<Router>(
      env, shard_.get(), directory_.get(), redirects_.get(),
      Router::Parts{transactions_.get(), transact_gets_.get(), tables_.get(), admin_.get(),
                    region_links_.get(), standing_.get(), throttle_.get(), traffic_.get(),
                    reporter_.get(), health_.get()});
  orders_ = std::make_unique<MetaOrders>(ports_.executor, shard_.get(), directory_.get());
  peer_service_ = std::make_unique<PeerService>(
      shard_.get(), directory_.get(),
      PeerService::Parts{standing_.get(), key_admin_.get(), meta_.get(), orders_.get(),
                         strays_.get(), rebuilder_.get(), transactions_.get(), transact_gets_.get(),
                         deliveries_.get(), &router_->indexes(), &tables_->regions(),
                         budgets_.get(), region_watch_.get(), &settings_, health_.get(),
                         checks_.get()});
}

void Node::Describe(api::StatusResult& status) const {
  RegionMembers& regions = tables_->regions();
  timekeeper_->Describe(status);
  rebuilder_->Describe(status);
  torn_tail_->Describe(status);
  lag_watch_->Describe(status);
  damage_watch_->Describe(status);
  deliveries_->Describe(status);
  standing_->Describe(status);
  health_->Describe(status);
  space_->Describe(status);
  status.set_volume(options_.volume);
  directory_->AddWarnings(status);
  WarnOfOldIndexes(directory_->Base(), status);
  failing_.Describe(status);
  for (const auto& each : settings_.differences()) status.add_warnings(each.warning());
  status.set_region(options_.region.name);
  status.set_region_problem(region_watch_->Problem());
  region_watch_->AddWarnings(status);
  if (Comparisons* comparisons = regions.comparisons()) comparisons->AddWarnings(status);
  if (HazardWatch* hazards = regions.hazards()) hazards->AddWarnings(status);
  regions.AddWarnings(status);
  router_->indexes().AddWarnings(status);
  for (const std::string& warning : metrics_.archive_warnings) status.add_warnings(warning);
}

absl::Status Node::Listen() {
  const auto peer = transport_->Listen(options_.peer_listen);
  if (!peer.ok()) return peer.status();
  const auto client = server_->Listen(options_.client_listen);
  if (!client.ok()) return client.status();
  self_.set_peer_address(Advertised(options_.peer_advertise, *peer));
  self_.set_client_address(Advertised(options_.client_advertise, *client));
  self_.set_http_address(options_.http_advertise);
  self_.set_zone(options_.zone);
  self_.set_strict_zones(options_.strict_zones);
  self_.mutable_leader_zones()->Assign(options_.leader_zones.begin(), options_.leader_zones.end());
  self_.set_host(options_.host);
  return absl::OkStatus();
}

// Ends overdue calls while the node joins: a seed may take the call and never answer.
void Node::TickEarly() {
  if (running_) return;  // Tick does it.
  transport_->Tick();
  space_->Tick(/*peer_full=*/false);
  standing_->Tick();
  ports_.executor->At(ports_.clock->Monotonic() + Jobs::kSlow_us,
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

// True if it has failed the node. The groups of a new cluster would replay such a log.
bool Node::RefusedOldLog() {
  if (log_->TakeRecovered().empty()) return false;
  Fail(absl::DataLossError(kEngineIsMissing));
  return true;
}

void Node::Bootstrap() {
  if (RefusedOldLog()) return;
  if (callbacks_.may_create) {
    if (absl::Status allowed = callbacks_.may_create(); !allowed.ok()) return Fail(allowed);
  }
  identity_.cluster_id = RandomId(*ports_.random);
  identity_.node = 1;
  self_.set_id(1);
  const bool grows = !options_.groups;
  // A region with peers would split at once.
  const bool few = grows && options_.region.peers.empty();
  const auto groups = static_cast<uint32_t>(
      options_.groups.value_or(few ? placement::kFirstGroups : placement::kFixedGroups));
  api::Map map = InitialMap(groups);
  map.set_cluster_id(identity_.cluster_id);
  map.set_splits(api::SPLITS_ON);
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
  if (grows) partition::Meta::PutGrows(batch);
  for (const api::GroupDescriptor& group : map.groups()) {
    if (group.group() != raft::kMetaGroup)
      partition::BootstrapGroup(group, stamp, batch, options_.command_version);
  }
  PutIdentity(identity_, batch);
  spdlog::info("cluster_created cluster={} groups={}", Hex(identity_.cluster_id), groups);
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

// A lost volume takes its HOLD_VERSION with it. The other nodes learn this node's version only
// after it has joined.
absl::Status Node::InheritHold(uint32_t version) {
  if (version != 0 && version < partition::kLowestServedVersion) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the cluster is held at command version ", version, ", and this program needs at least ",
        partition::kLowestServedVersion,
        ". Join with the cluster's own program, or end its hold first. See UPGRADING.md"));
  }
  if (version == 0 || version > options_.command_version || options_.held_version != 0) {
    return absl::OkStatus();
  }
  spdlog::info("version_hold_inherited version={}", version);
  options_.command_version = options_.held_version = version;
  transport_->SayCommandVersion(version);
  return callbacks_.hold ? callbacks_.hold(version) : absl::OkStatus();
}

void Node::Joined(const peer::JoinResult& result) {
  for (const api::Table& table : result.map().tables()) {
    if (!table.tuning().encrypted() || options_.storage_encrypted) continue;
    return Fail(absl::FailedPreconditionError(absl::StrCat(
        "table ", table.name(), " asks for encryption, so this node takes no data until ",
        "storage.encrypted declares that its data folder is on an encrypted volume")));
  }
  const uint32_t hold = options_.held_version != 0 ? options_.held_version : result.held_version();
  if (hold != 0 && hold < partition::kOneLayoutVersion && result.map().splits() != api::SPLITS_ON) {
    return Fail(OldLayoutHeldError());
  }
  if (absl::Status held = InheritHold(result.held_version()); !held.ok())
    return Fail(std::move(held));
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
  directory_->LoadStored(lifetime_.Guard([this](absl::Status loaded) {
    if (!loaded.ok()) return Fail(std::move(loaded));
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
  AddJobs(shard_->jobs());
  rebuilder_->Start();
  shard_->Run();
  reporter_->Start();
  keys_->Start();
  running_since_ = next_tick_ = ports_.clock->Monotonic();
  Tick();
}

void Node::AddJobs(Jobs& jobs) {
  using Pace = Jobs::Pace;
  jobs.OnChange([this](raft::GroupId group) {
    if (group == raft::kMetaGroup) MetaChanged();
    reporter_->Changed();
  });
  jobs.Add(server_.get(), Pace::kQuick);
  jobs.Add(transactions_.get(), Pace::kQuick);
  jobs.OnTick(Pace::kQuick, [this] { transport_->Beat(); });
  jobs.Add(keys_.get(), Pace::kQuick);
  jobs.OnTick(Pace::kQuick, [this] { budgets_->Follow(directory_->Base(), keys_->keyring()); });
  jobs.Add(reporter_.get(), Pace::kQuick);
  jobs.Add(rebuilder_.get(), Pace::kQuick);
  jobs.Add(torn_tail_.get(), Pace::kQuick);
  jobs.Add(health_.get(), Pace::kQuick);
  jobs.Add(checks_.get(), Pace::kQuick);
  jobs.Add(transport_.get());
  jobs.Add(damage_watch_.get());
  jobs.OnTick(Pace::kSlow, [this] { space_->Tick(transport_->full_disks() > 0); });
  jobs.Add(standing_.get());
  jobs.Add(meta_.get());
  jobs.Add(key_admin_.get());
  jobs.Add(traffic_.get());
  jobs.Add(strays_.get());
  jobs.Add(timekeeper_.get());
  jobs.Add(lag_watch_.get());
  jobs.Add(stream_trim_.get());
  jobs.Add(deliveries_.get());
  jobs.Add(region_peers_.get());
  jobs.Add(region_links_.get());
  jobs.Add(region_watch_.get());
  jobs.Add(&tables_->regions());
  jobs.Add(orders_.get());
  jobs.OnTick(Pace::kSlow, [this] { TellIfReady(); });
  if (!awaits_data_) return;
  data_wait_ = std::make_unique<DataWait>(
      MakeEnvironment(), DataWait::Parts{shard_.get(), directory_.get(), rebuilder_.get(), &self_});
  jobs.OnTick(Pace::kSlow, [this] {
    if (ready_) data_wait_->Tick();
  });
}

void Node::Tick() {
  const Micros now = ports_.clock->Monotonic();
  background_.Tick(next_tick_);
  shard_->jobs().Tick(now);
  next_tick_ = now + Jobs::kQuick_us;
  ports_.executor->At(next_tick_, lifetime_.Guard([this] { Tick(); }));
}

void Node::NoteNewCertificate() {
  if (!built()) return;
  if (running_) reporter_->Changed();
  transport_->NoteNewCertificate();
  server_->AskToRenew(/*only_nodes=*/false);
}

void Node::MetaChanged() {
  directory_->Remember();
  meta_->Changed();
  tables_->MetaChanged();
  region_watch_->MetaChanged();
}

void Node::TellIfReady() {
  if (ready_) return;
  const bool whole = reporter_->informed() && LeadersKnown() && directory_->CountLeaderless() == 0;
  if (!whole && !ServesWithoutSomeGroups()) return;
  ready_ = true;
  callbacks_.ready();
}

bool Node::ServesWithoutSomeGroups() const {
  Micros patience = kAwaitGroups_us;
  if (options_.suspects.contains(identity_.cluster_id)) {
    patience = reporter_->informed() ? 0 : kAwaitMetaAfterCrash_us;
  }
  return ports_.clock->Monotonic() - running_since_ >= patience &&
         std::cmp_less(directory_->CountLeaderless(), directory_->Base().groups_size());
}

bool Node::LeadersKnown() const {
  const api::Map& map = directory_->Base();
  return map.groups_size() > 0 &&
         std::all_of(map.groups().begin(), map.groups().end(), [&](const auto& group) {
           const Replica* here = shard_->Find(group.group());
           // A new leader takes writes only once it serves.
           if (here != nullptr && here->leader()) return here->serving();
           return directory_->LeaderOf(group.group()) != 0;
         });
}

bool Node::healthy() const {
  return ready_ && !draining_ && !failed_ && standing_->stopped().empty() &&
         directory_->CountLeaderless() == 0 && health_->Problem().empty();
}

std::string Node::WhyUnready() const {
  if (awaits_data_ && joiner_ != nullptr && !identity_.member() && !joiner_->problem().empty()) {
    return "this node waits to join a cluster: " + joiner_->problem();
  }
  if (std::string down = WhyDown(); !down.empty()) return down;
  if (data_wait_ != nullptr && !data_wait_->why().empty()) return data_wait_->why();
  return health_->WhyUnready();
}

// A balancer in front of several regions must also leave a single node that cannot serve.
std::string Node::region_problem() const {
  if (!running_) return WhyDown();
  const std::string problem = region_watch_->Problem();
  return problem.empty() && !health_->Problem().empty() ? health_->WhyUnready() : problem;
}

std::string Node::WhyDown() const {
  if (draining_ || failed_) return "this node is stopping";
  if (!running_) return "this node is starting";
  if (!standing_->stopped().empty()) return "this node does not serve; see its log";
  return ready_ ? "" : "this node has not seen a leader of every group yet";
}

}  // namespace fastpath::node
