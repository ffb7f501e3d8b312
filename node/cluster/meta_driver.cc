#include "node/cluster/meta_driver.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/access/audit.h"
#include "node/cluster/migrator.h"
#include "node/cluster/mover.h"
#include "node/cluster/overview.h"
#include "node/cluster/splitter.h"
#include "node/cluster/time_repair.h"
#include "partition/catalog/catalog.h"
#include "partition/commands/table_fields.h"
#include "partition/protocol/group_id.h"
#include "partition/protocol/map.h"

namespace fastpath::node {
namespace {

constexpr Micros kStrainRelayed_us = 500'000;  // Every node reports once in this time.
constexpr Micros kDrive_us = 100'000;
constexpr Micros kDriveSoon_us = 2'000;
constexpr Micros kCallTimeout_us = 5'000'000;
constexpr Micros kIdlePlan_us = 1'000'000;
// A plan looks at every group. This pause leaves most of the time to other work.
constexpr Micros kPlanPerGroup_us = 10;
constexpr Micros kSettleRetry_us = 200'000;

// The groups keep a deleted table until its archiver or an operator gives up the journal.
bool AwaitsArchiver(const api::Table& table) {
  return table.state() == api::DELETING && table.recovery_days() != 0;
}

// A peer with a newer program may send fields that replicas here do not know.
template <class Message>
Message AsKnownHere(Message message) {
  message.DiscardUnknownFields();
  return message;
}

// A repeated Join rewrites the row of its incarnation, and incarnations are no secret.
bool ClaimsAnotherRow(const api::Node& node, const api::Map& map) {
  return std::any_of(map.nodes().begin(), map.nodes().end(), [&](const api::Node& row) {
    return row.incarnation() == node.incarnation() && !row.key().empty() && row.key() != node.key();
  });
}

// Names a node for whose version the moves wait, as the end of a sentence.
std::string OddVersionInWords(const partition::StateMachine& meta, const Census& census) {
  for (const api::Node& node : meta.map().nodes()) {
    const uint32_t version = census.VersionOf(node.id());
    if (!census.Live(node.id()) || version == meta.version()) continue;
    return absl::StrCat(
        ", but node ", node.id(), " has command version ", version, " and the cluster ",
        meta.version(),
        version < meta.version()
            ? ". Upgrade that node, and end its hold"
            : ". Finish the upgrade, or during a hold restart that node with HOLD_VERSION");
  }
  return "";
}

}  // namespace

MetaDriver::MetaDriver(const Environment& environment, Shard* shard, Directory* directory)
    : env_(environment), shard_(shard), directory_(directory) {}

MetaDriver::~MetaDriver() = default;

Replica* MetaDriver::Meta() {
  Replica* meta = shard_->Find(raft::kMetaGroup);
  const raft::Term term = meta != nullptr && meta->serving() ? meta->raft().term() : 0;
  if (std::exchange(term_, term) != term) Forget();
  if (term == 0) return nullptr;
  if (census_ == nullptr) {
    census_ = std::make_unique<Census>(env_);
    mover_ = std::make_unique<Mover>(env_, directory_, census_.get(), [this] { Changed(); });
    migrator_ = std::make_unique<Migrator>(env_, census_.get());
    splitter_ = std::make_unique<Splitter>(env_, census_.get(), [this] { Changed(); });
  }
  return meta;
}

void MetaDriver::NotLeader(Answerer& answer) const {
  peer::Answer reply;
  reply.set_status(peer::NOT_LEADER);
  reply.set_message("this node does not lead the meta group");
  const raft::NodeId leader = directory_->LeaderOf(raft::kMetaGroup);
  reply.set_leader_node(leader);
  if (const api::Node* node = directory_->FindNode(leader)) {
    reply.set_leader_address(node->peer_address());
  }
  std::move(answer)(std::move(reply));
}

// ------------------------------------------------------------ nodes, reports

void MetaDriver::Join(const peer::Join& join, Answerer answer) {
  Replica* meta = Meta();
  if (meta == nullptr) return NotLeader(answer);
  if (ClaimsAnotherRow(join.node(), meta->machine()->map())) {
    spdlog::warn("join_refused reason=\"its store was registered with another key\"");
    return AnswerCall(answer, peer::REFUSED, "not admitted");
  }
  command::Command command;
  *command.mutable_register_node()->mutable_node() = AsKnownHere(join.node());
  command.mutable_register_node()->mutable_node()->set_id(0);
  *command.mutable_audit() = DescribeJoin(join.node());
  meta->Propose(
      &command,
      lifetime_.Guard([this, answer = std::move(answer)](const Proposed& proposed) mutable {
        if (proposed.code != api::OK) return NotLeader(answer);
        peer::Answer reply;
        if (proposed.outcome->code() != api::OK) {
          reply.set_status(peer::REFUSED);
          reply.set_message(proposed.outcome->message());
        } else {
          *reply.mutable_join()->mutable_map() = directory_->Compose();
          reply.mutable_join()->set_node(static_cast<uint32_t>(proposed.outcome->id()));
          reply.mutable_join()->set_cluster_id(env_.identity->cluster_id);
          const uint32_t held = env_.options->held_version;  // The cluster may have passed it.
          if (held == env_.options->command_version) reply.mutable_join()->set_held_version(held);
        }
        std::move(answer)(std::move(reply));
      }));
}

void MetaDriver::Report(raft::NodeId from, const peer::Report& report, Answerer answer) {
  Replica* meta = Meta();
  if (meta == nullptr || from == 0 || from != report.node().id()) return NotLeader(answer);
  if (census_->Take(report)) Changed();
  splitter_->TakeChildren(*meta, report);
  for (const api::GroupDescriptor& descriptor : report.led()) {
    directory_->SetLeader(descriptor.group(), from);
    TakeDescriptor(*meta, descriptor);
  }
  Register(*meta, AsKnownHere(report.node()));
  peer::Answer reply;
  peer::ReportResult* result = reply.mutable_report();
  const Micros now = env_.clock->Monotonic();
  if (report.strained()) strained_until_ = now + kStrainRelayed_us;
  result->set_strained(now < strained_until_);
  result->set_postponed(splitter_->TakePostponements(*meta, report));
  const api::Map& map = meta->machine()->map();
  if (map.version() > report.map_version()) *result->mutable_map() = map;
  if (const api::TimeShift& shift = LastShift(*meta, *census_); shift.serial() != 0) {
    *result->mutable_shift() = shift;
  }
  for (const auto& [group, reported] : census_->groups()) {
    const raft::NodeId node = census_->LeaderOf(reported);
    if (node == 0) continue;
    api::GroupDescriptor* leader = result->add_leaders();
    leader->set_group(group);
    leader->set_leader_node(node);
  }
  std::move(answer)(std::move(reply));
}

void MetaDriver::Register(Replica& meta, const api::Node& node) {
  for (const api::Node& known : meta.machine()->map().nodes()) {
    if (known.id() == node.id() && known.SerializeAsString() == node.SerializeAsString()) return;
  }
  if (!registering_.insert(node.id()).second) return;
  command::Command command;
  *command.mutable_register_node()->mutable_node() = node;
  meta.Propose(&command, lifetime_.Guard([this, id = node.id()](const Proposed& proposed) {
    registering_.erase(id);
    if (proposed.code == api::OK && proposed.outcome->code() != api::OK) {
      spdlog::warn("node_refused node={} reason=\"{}\"", id, proposed.outcome->message());
      env_.failing->Failed("map", FailingJobs::kNoGroup,
                           absl::StrCat("node ", id, ": ", proposed.outcome->message()));
    }
  }));
}

void MetaDriver::TakeDescriptor(Replica& meta, const api::GroupDescriptor& descriptor) {
  const raft::GroupId group = descriptor.group();
  const api::GroupDescriptor* known = FindGroup(meta.machine()->map(), group);
  // The splitter first enters both halves of a split.
  if (known == nullptr || known->splits() != descriptor.splits()) return;
  if (known->epoch() >= descriptor.epoch()) return;
  const auto under_way = descriptors_.find(group);
  if (under_way != descriptors_.end() && under_way->second >= descriptor.epoch()) return;
  descriptors_[group] = descriptor.epoch();
  command::Command command;
  *command.mutable_set_descriptor()->mutable_group() = AsKnownHere(descriptor);
  command.mutable_set_descriptor()->mutable_group()->set_leader_node(0);
  meta.Propose(&command,
               lifetime_.Guard([this, group](const Proposed&) { descriptors_.erase(group); }));
}

// ---------------------------------------------------------------------- drive

void MetaDriver::Tick() {
  if (env_.clock->Monotonic() >= next_drive_) Drive();
}

void MetaDriver::Changed() {
  idle_until_ = 0;
  DriveSoon();
}

void MetaDriver::DriveSoon() {
  if (drive_posted_) return;
  drive_posted_ = true;
  const Micros soon = env_.clock->Monotonic() + kDriveSoon_us;
  env_.executor->At(std::max(soon, next_plan_), lifetime_.Guard([this] {
    drive_posted_ = false;
    Drive();
  }));
}

void MetaDriver::Forget() {
  splitter_.reset();
  migrator_.reset();
  mover_.reset();
  census_.reset();
  descriptors_.clear();
  registering_.clear();
  settling_.clear();
  env_.metrics->moves_under_way = 0;
  env_.metrics->splits = {};
}

void MetaDriver::Drive() {
  const Micros now = env_.clock->Monotonic();
  next_drive_ = now + kDrive_us;
  Replica* meta = Meta();
  if (meta == nullptr) return;
  SettleTables(*meta);
  migrator_->Drive(*meta);
  splitter_->Drive(*meta);
  Place(*meta);
}

// --------------------------------------------------------------------- tables

std::optional<partition::Refusal> MetaDriver::CheckArchiveOf(const api::Table& table) {
  if (table.recovery_days() == 0 || Meta() == nullptr) return std::nullopt;
  const std::string trouble = census_->TroubleOfArchive(table.journal().space());
  if (trouble.empty()) return std::nullopt;
  return partition::Refusal{
      api::INVALID,
      absl::StrCat("table ", table.name(), " is not deleted, because its archive would lack its ",
                   "last writes: ", trouble, ". To delete it without them, first run `fastpath ",
                   "table update ", table.name(), " --recovery off`")};
}

std::optional<partition::Refusal> MetaDriver::CheckGroupsKnow(uint32_t version) {
  const Replica* meta = Meta();
  if (meta == nullptr) return partition::Refusal{api::NOT_READY, "meta's leader is new"};
  const api::Map& map = meta->machine()->map();
  std::optional<partition::Refusal> refusal;
  for (const api::GroupDescriptor& group : map.groups()) {
    const bool own = group.group() == raft::kMetaGroup;
    const uint32_t has =
        own ? meta->machine()->version() : census_->group(group.group()).news.version();
    if (has >= version) continue;
    for (const api::Member& voter : group.voters()) {
      const uint32_t program = census_->VersionOf(voter.node());
      if (program == 0 || program >= version) continue;
      return partition::Refusal{
          api::UNIMPLEMENTED,
          absl::StrCat("node ", voter.node(), " lacks command version ", version,
                       "; upgrade all nodes first, and end any hold (UPGRADING.md)")};
    }
    refusal = {api::NOT_READY, absl::StrCat("group ", GroupIdOf(group),
                                            " has not reported command version ", version, " yet")};
  }
  return refusal;
}

MetaDriver::Settling::Round MetaDriver::FirstRoundOf(const api::Table& table) {
  const api::Table sent = partition::SentToGroups(table);
  if (table.state() != api::UPDATING || !partition::HasPartitionedIndexes(sent)) {
    return Settling::Round::kOnly;
  }
  const bool closes = std::ranges::any_of(table.indexes(), [](const api::Index& index) {
    return index.state() == api::DELETING && index.partitioned() && !index.async();
  });
  return closes ? Settling::Round::kClose : Settling::Round::kLearn;
}

void MetaDriver::SettleTables(Replica& meta) {
  const api::Map& map = meta.machine()->map();
  const Micros now = env_.clock->Monotonic();
  std::set<uint32_t> unsettled;
  std::optional<absl::StatusOr<GroupRanges>> groups;  // Most calls find no table to settle.
  for (const api::Table& table : map.tables()) {
    if (table.state() == api::ACTIVE || AwaitsArchiver(table)) continue;
    unsettled.insert(table.space());
    Settling& settling = settling_[table.space()];
    if (settling.state != table.state() || settling.revision != table.revision()) {
      settling = {
          .state = table.state(), .revision = table.revision(), .round = FirstRoundOf(table)};
    }
    if (!groups) groups = DataGroupsOf(map);
    if (!groups->ok()) continue;
    const bool retry = now >= settling.retry_at;
    if (retry) settling.retry_at = now + kSettleRetry_us;
    bool settled = true;
    for (const GroupRange& range : **groups) {
      const uint32_t id = GroupIdOf(*FindGroup(map, range.group));
      if (settling.done.contains(id)) continue;
      settled = false;
      if (retry) SettleIn(table, id);
    }
    using enum Settling::Round;
    if (settled && (settling.round == kClose || settling.round == kLearn)) {
      settling = {.state = table.state(),
                  .revision = table.revision(),
                  .round = settling.round == kClose ? kLearn : kFill};
      DriveSoon();
    } else if (settled && !settling.proposed) {
      LogTable(meta, settling, table.space());
    }
  }
  std::erase_if(settling_, [&](const auto& entry) { return !unsettled.contains(entry.first); });
}

void MetaDriver::SettleIn(const api::Table& table, uint32_t id) {
  const raft::NodeId leader = directory_->LeaderOf(NumberOfId(id));
  if (leader == 0 || !settling_[table.space()].asked.insert(id).second) return;
  const Settling::Round round = settling_[table.space()].round;
  peer::Call call;
  call.mutable_propose_table()->set_only_close(round == Settling::Round::kClose);
  call.mutable_propose_table()->set_only_learn(round == Settling::Round::kLearn);
  call.mutable_propose_table()->set_may_fill(round == Settling::Round::kFill);
  call.mutable_propose_table()->set_group(id);
  *call.mutable_propose_table()->mutable_table() = partition::SentToGroups(table);
  env_.transport->Call(
      leader, std::move(call), kCallTimeout_us,
      lifetime_.Guard([this, id, round, space = table.space(), state = table.state(),
                       revision = table.revision()](absl::StatusOr<peer::Answer> answer) {
        const auto found = settling_.find(space);
        if (found == settling_.end()) return;
        Settling& settling = found->second;
        if (settling.state != state || settling.revision != revision || settling.round != round) {
          return;
        }
        settling.asked.erase(id);
        if (answer.ok() && answer->status() == peer::REFUSED) {
          env_.failing->Failed("table_change", NumberOfId(id), answer->message());
        }
        if (!answer.ok() || answer->status() != peer::OK) return;
        settling.done.insert(id);
        DriveSoon();
      }));
}

void MetaDriver::LogTable(Replica& meta, Settling& settling, uint32_t space) {
  settling.proposed = true;
  command::Command command;
  command.mutable_table_settled()->set_space(space);
  command.mutable_table_settled()->set_state(settling.state == api::DELETING ? api::DELETING
                                                                             : api::ACTIVE);
  command.mutable_table_settled()->set_revision(settling.revision);
  meta.Propose(&command, lifetime_.Guard([this, space](const Proposed& result) {
    const auto found = settling_.find(space);
    if (result.code != api::OK && found != settling_.end()) found->second.proposed = false;
  }));
}

// ------------------------------------------------------------------ placement

void MetaDriver::Place(Replica& meta) {
  const Micros now = env_.clock->Monotonic();
  if (now < idle_until_) return;
  if (now < next_plan_) return DriveSoon();
  next_plan_ = now + kPlanPerGroup_us * meta.machine()->map().groups_size();
  census_->Weigh();
  idle_until_ = now + kIdlePlan_us;
  if (mover_->Drive(meta)) idle_until_ = 0;
}

api::ClusterResult MetaDriver::Describe(const Replica& meta,
                                        const placement::Layout& layout) const {
  api::ClusterResult result =
      Overview(layout, *census_, {mover_->Overhead(), env_.options->balance.bytes_per_second});
  result.mutable_waits_for()->append(OddVersionInWords(*meta.machine(), *census_));
  splitter_->Describe(meta, layout, result);
  return result;
}

void MetaDriver::Manage(api::ClusterRequest request, api::AuditEntry audit, ReplyDone done) {
  const auto refuse = [](api::Code code, const std::string& why, ReplyDone& to) {
    api::Reply refusal;
    refusal.set_code(code);
    refusal.set_message(why);
    std::move(to)(refusal);
  };
  Replica* meta = Meta();
  if (meta == nullptr || !census_->Complete(meta->machine()->map())) {
    return refuse(api::NOT_READY, "meta's new leader waits for the nodes' reports", done);
  }
  if (request.has_repair_time()) {
    return RepairTime(*meta, *census_, request, std::move(audit), std::move(done));
  }
  placement::Layout layout = WithIds(meta->machine()->map(), mover_->LayoutOf(*meta));
  if (const absl::Status wrong = TryChange(meta->machine()->map(), request, layout); !wrong.ok()) {
    return refuse(api::INVALID, std::string(wrong.message()), done);
  }
  api::Reply reply;
  *reply.mutable_cluster() = Describe(*meta, layout);
  reply.mutable_cluster()->set_tables_held(
      request.has_hold_tables() ? request.hold_tables() : meta->machine()->placement().tables_held);
  if (request.has_split()) {
    return splitter_->Order(*meta, request, std::move(audit), std::move(reply), std::move(done));
  }
  command::Command command;
  if (request.has_pause()) command.mutable_place()->set_pause(request.pause());
  if (request.has_hold_tables()) command.mutable_place()->set_hold_tables(request.hold_tables());
  if (request.has_set_state()) *command.mutable_place()->mutable_set_state() = request.set_state();
  if (request.has_set_leaders())
    *command.mutable_place()->mutable_set_leaders() = request.set_leaders();
  if (request.dry_run() || !command.has_place()) return std::move(done)(reply);
  *command.mutable_audit() = std::move(audit);
  auto applied = [this, refuse, reply, done = std::move(done)](const Proposed& proposed) mutable {
    if (proposed.code != api::OK) return refuse(proposed.code, proposed.message, done);
    const command::Outcome& outcome = *proposed.outcome;
    if (outcome.code() != api::OK) return refuse(outcome.code(), outcome.message(), done);
    Changed();
    std::move(done)(reply);
  };
  meta->Propose(&command, lifetime_.Guard(std::move(applied)));
}

}  // namespace fastpath::node
