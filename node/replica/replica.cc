#include "node/replica/replica.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/environment/failing_jobs.h"
#include "node/peers/transport.h"
#include "node/replica/backups.h"
#include "node/replica/shown_id.h"
#include "partition/commands/command_version.h"
#include "partition/outbox/outbox.h"

namespace fastpath::node {
namespace {

constexpr Micros kLoadAgain_us = 1'000'000;

raft::Options RaftOptions(const Environment& env, const Replica::Start& start) {
  raft::Options options = env.options->raft;
  options.group = start.group;
  options.id = start.id;
  options.node = env.identity->node;
  options.seed = env.random->Next();
  options.fresh = start.fresh;
  options.gather_entries = apply_policy::kEntryLimit;
  return options;
}

// A limit in bytes grows only as far as the node's own limits leave room for it.
raft::Options ScaledRaftLimits(const NodeOptions& given, KeyShare share) {
  const auto raise_limit = [share](size_t& limit, size_t room) {
    limit = std::clamp(room, limit, share.Scale(limit));
  };
  raft::Options options = given.raft;
  options.inflight_limit = share.Scale(options.inflight_limit);
  options.read_limit = share.Scale(options.read_limit);
  options.memory_limit_bytes = share.Scale(options.memory_limit_bytes);
  raise_limit(options.inflight_limit_bytes, given.limits.peer_buffer_bytes / 2);
  raise_limit(options.uncommitted_limit_bytes, given.limits.request_bytes);
  raise_limit(options.catchup_floor_bytes, given.limits.catchup_limit_bytes / 8);
  return options;
}

}  // namespace

Replica::Replica(const Environment& environment, Start start, Hooks hooks)
    : env_(environment),
      group_id_(start.group),
      id_(start.id),
      hooks_(std::move(hooks)),
      machine_(std::move(start.machine)),
      soundness_(environment, start.group, start.id, std::move(start.check)),
      unloaded_(std::move(start.unloaded)),
      group_(RaftOptions(environment, start), std::move(start.initial),
             {env_.clock, env_.log, this, env_.transport}, GroupHooks()),
      membership_(&group_, env_.clock,
                  {.epoch = [this] { return machine_->descriptor().epoch(); },
                   .step_aside = [this] { return StepAside(Heir::kNoWorse); },
                   .may_give_up = [this](raft::NodeId node) { return MayGiveUp(node); },
                   .agrees = [this](raft::ReplicaId id) { return soundness_.Agrees(id); }}) {
  if (machine_ != nullptr) FitLimitsToShare();
  soundness_.SetStalled(unloaded_.has_value());
  shunned_ = soundness_.stalled() || IsOutvoted(soundness_.doubt());
}

Replica::~Replica() {
  if (slot_ != nullptr) slot_->replica = nullptr;
}

partition::ApplyListeners Replica::ListenersOf(const std::shared_ptr<Slot>& slot) {
  return {.outcome =
              [slot](raft::Index index, raft::Term term, const command::Outcome& outcome) {
                if (slot->replica != nullptr) slot->replica->OnOutcome(index, term, outcome);
              },
          .catalog_changed =
              [slot] {
                if (slot->replica != nullptr) slot->replica->hooks_.changed();
              },
          .expiry_moved =
              [slot](std::string_view data_key, uint64_t from, uint64_t to) {
                if (slot->replica != nullptr)
                  slot->replica->hooks_.expiry_moved(data_key, from, to);
              },
          .digest =
              [slot] {
                if (slot->replica != nullptr) slot->replica->DigestApplied();
              },
          .pin =
              [slot](const command::Pin& pin) {
                if (slot->replica != nullptr) slot->replica->backups().Applied(pin);
              },
          .split =
              [slot](const api::GroupDescriptor& child) {
                if (slot->replica != nullptr) slot->replica->SplitApplied(child);
              },
          .admit =
              [slot](absl::Span<const raft::Entry> entries) {
                return slot->replica != nullptr ? slot->replica->AdmitToChunk(entries)
                                                : entries.size();
              },
          .stalled =
              [slot](const raft::Entry& entry, const absl::Status& why) {
                if (slot->replica != nullptr) slot->replica->ApplyStalled(entry, why);
              }};
}

void Replica::LoadMachine(raft::GroupId group, storage::Engine* engine, std::shared_ptr<Slot> slot,
                          absl::AnyInvocable<void(Machine)> done) {
  partition::StateMachine::Load(group, engine, ListenersOf(slot), std::move(done));
}

void Replica::BindSlot(std::shared_ptr<Slot> slot) {
  if (slot_ != nullptr) slot_->replica = nullptr;
  slot_ = std::move(slot);
  slot_->replica = this;
}

raft::Group::Hooks Replica::GroupHooks() {
  return {.dirty = [this] { hooks_.dirty(); },
          .read_done = [this](uint64_t id, bool ok) { reads_.ReadDone(id, ok); },
          .snapshot_wanted =
              [this](const raft::SnapshotOffer& offer) { hooks_.snapshot_wanted(offer); },
          .role_changed = [this] { RoleChanged(); },
          .configuration_changed = [this] { ConfigurationChanged(); },
          .failed = [this](absl::Status why) { Failed(std::move(why)); }};
}

// --------------------------------------------------------------------- events

void Replica::Step(raft::Message message) {
  if (message.type == raft::MessageType::kTimeoutNow) {
    if (unloaded_) return;
    handed_over_by_ = message.from;
  }
  if (!stopped()) group_.Step(std::move(message));
}

void Replica::Pump() {
  if (stopped()) return;
  queue_.Advance();  // So a step shares the batch of the release that it waited for.
  group_.Pump();
  if (awaited() && group_.gathered() > 0) group_.ApplyGathered();
  membership_.Advance();
}

void Replica::Tick() {
  if (backups_ != nullptr) backups_->DropExpired();
  if (stopped()) return;
  const Micros now = env_.clock->Monotonic();
  if (now >= raft().next_deadline()) {
    clock_.RefreshIfDue(now);
    if (leader() && !clock_.MayLead(0)) HandOverIfSkewed();
    if (leader() && env_.disk_full()) HandOverIfFull();
    if (!LetsOthersCampaign(now)) group_.Tick();
  }
  if (campaign_until_ != 0) CampaignAfterBirth(now);
  RaiseOldVersion();  // Raft or a full disk may have refused it.
  membership_.Advance();
  if (group_.gathered() > 0 && now >= ApplyBy()) {
    gathered_applied_at_ = now;
    group_.ApplyGathered();
  }
  reads_.Tick();
}

void Replica::RoleChanged() {
  const bool leads = leader();
  if (was_leader_ && (!leads || raft().term() != leader_term_)) {
    serving_ = false;
    FailProposals(api::UNKNOWN, "leadership was lost before the answer was known");
    reads_.LostLeadership();
    stream_waits_.WakeAll();
    membership_.LostLeadership();
  }
  if (leads && (!was_leader_ || raft().term() != leader_term_)) {
    leader_term_ = raft().term();
    reign_ = {};
    ready_index_ = raft().last_index();
    led_since_ = env_.clock->Monotonic();
    ++env_.metrics->elections_won;
  }
  was_leader_ = leads;
  UpdateShunned();
  hooks_.changed();
}

void Replica::Stop(absl::Status why) {
  failure_ = std::move(why);
  serving_ = false;
  FailProposals(api::UNKNOWN, "the replica stopped");
  reads_.LostLeadership();
  stream_waits_.WakeAll();
  reads_.Stopped();
  membership_.LostLeadership();
}

void Replica::Retire() {
  if (!stopped()) Stop(absl::NotFoundError("the replica was removed"));
}

void Replica::SetAside() {
  if (!stopped()) Stop(absl::DataLossError("from an older disk"));
}

void Replica::Failed(absl::Status why) {
  if (stopped()) return;
  if (leader() && raft().quiet()) {
    // Quiet followers watch this node, which is still alive. Waking the group sends one more
    // heartbeat; then they notice that no others come.
    group_.Wake(false);
    group_.Pump();
  }
  Stop(why);
  // Damage in this group's own bytes stops only this group.
  const bool group_only = absl::IsDataLoss(why) || absl::IsUnimplemented(why);
  spdlog::error("replica_stopped {} replica={} reason=\"{}\"", ShownField(*this), id_,
                std::string(why.message()));
  if (!group_only) hooks_.node_failed(std::move(why));
}

void Replica::Apply(std::vector<raft::Entry> entries, absl::AnyInvocable<void(absl::Status)> done) {
  if (unloaded_) return group_.SetStalled(true);
  if (machine_ == nullptr) {
    // Raft gives entries only after the log's start, which a snapshot sets.
    return std::move(done)(absl::DataLossError("entries committed before any snapshot"));
  }
  env_.metrics->entries_applied += entries.size();
  ++env_.metrics->apply_batches;
  machine_->Apply(std::move(entries),
                  lifetime_.Guard([this, done = std::move(done)](absl::Status status) mutable {
                    std::move(done)(status);
                    if (status.ok()) AfterApply();
                  }));
}

size_t Replica::AdmitToChunk(absl::Span<const raft::Entry> entries) {
  const auto suspects = env_.options->suspects.find(env_.identity->cluster_id);
  if (suspects == env_.options->suspects.end()) return entries.size();
  const size_t admitted = suspects->second.Admit(group_id_, entries);
  if (admitted == 0) stopped_before_ = entries.front().index;
  return admitted;
}

// These limits affect no outcome of apply, so they do not wait for the group's command version.
void Replica::FitLimitsToShare() {
  const storage::BucketRange buckets = machine_->buckets();
  if (buckets.empty || !env_.options->limits.follow_key_share) return;
  const KeyShare share(buckets.first, buckets.last);
  if (std::exchange(key_share_, share) == share) return;
  group_.SetLimits(ScaledRaftLimits(*env_.options, share));
  queue_.set_share(share);
}

bool Replica::CaughtUpAsLeader() const {
  return leader() && !serving_ && machine_ != nullptr &&
         machine_->applied().index >= ready_index_ && raft().committed_in_term();
}

bool Replica::HasOldVersion() const {
  return machine_->version() < partition::kLowestServedVersion;
}

// It waits for no absent member, since Transport admits no node that lacks the version.
void Replica::RaiseOldVersion() {
  if (!CaughtUpAsLeader() || !HasOldVersion()) return;
  clock_.BecomeLeader(env_.clock->Monotonic());
  command::Command command;
  command.mutable_set_version()->set_version(partition::kLowestServedVersion);
  Append(&command, [this, from = machine_->version()](const Proposed& proposed) {
    env_.failing->NoteProposal("upgrade", group_id_, proposed.code, proposed.message);
    if (proposed.code != api::OK) return;
    spdlog::info("group_upgrade {} from={} to={}", ShownField(*this), from,
                 partition::kLowestServedVersion);
  });
  ready_index_ = raft().last_index();
}

void Replica::ServeIfCaughtUp() {
  if (!CaughtUpAsLeader() || HasOldVersion() || shunned_) return;
  clock_.BecomeLeader(env_.clock->Monotonic());
  serving_ = true;
  hooks_.changed();
}

void Replica::AfterApply() {
  if (stopped()) return;  // While the apply was under way.
  FitLimitsToShare();
  const storage::AppliedRow& applied = machine_->applied();
  clock_.ObserveApplied();
  if (applied.index >= shift_index_ || !serving_) shift_index_ = 0;
  DropOverwritten(applied.index);
  queue_.Applied(applied.index);
  RaiseOldVersion();
  ServeIfCaughtUp();
  if (serving_ && !machine_->outbox().empty()) hooks_.deliver();
  reads_.RunWaiting();
  if (!stream_waits_.empty()) stream_waits_.Applied(machine_->tallies());
  CheckRemoved();
}

void Replica::CheckRemoved() {
  if (removed_) return;
  const raft::Configuration& members = machine_->applied().configuration;
  const auto has = [&](const std::vector<raft::Member>& list) {
    return std::any_of(list.begin(), list.end(),
                       [&](const raft::Member& m) { return m.replica == id_; });
  };
  if (has(members.voters) || has(members.outgoing) || has(members.learners)) {
    was_member_ = true;
    return;
  }
  if (!was_member_) return;
  removed_ = true;
  hooks_.removed();
}

void Replica::ConfigurationChanged() {
  clock_.MembersChanged();
  hooks_.changed();
}

// ------------------------------------------------------------------ snapshots

Footprint Replica::footprint() const {
  Footprint rows = replacing_ ? arriving_ : Footprint();
  if (machine_ != nullptr) rows.Add(Footprint::Of(*machine_));
  if (unloaded_) rows.Add(*unloaded_);
  return rows;
}

bool Replica::Occupies(const storage::BucketRange& buckets) const {
  return Overlap(arriving_.buckets, buckets) ||
         (unloaded_ && Overlap(unloaded_->buckets, buckets)) ||
         (machine_ != nullptr && Overlap(machine_->buckets(), buckets));
}

void Replica::Install(const raft::SnapshotMeta& meta, bool repairs, Footprint rows,
                      std::unique_ptr<storage::Installer> installer,
                      std::function<void(absl::Status)> done) {
  // Shared: the group keeps `ready` until nothing is under way.
  const std::shared_ptr<storage::Installer> shared = std::move(installer);
  const auto commit = [this, shared](storage::Done then) {
    soundness_.WillInstall();
    shared->Commit(std::move(then));
  };
  Replace(meta, repairs, std::move(rows), commit, std::move(done));
}

void Replica::Replace(const raft::SnapshotMeta& meta, bool repairs, Footprint rows,
                      std::function<void(storage::Done)> commit,
                      std::function<void(absl::Status)> done) {
  if (installing_) return done(absl::FailedPreconditionError("another state is being installed"));
  // It holds `commit`, so that an installer lives until it has answered.
  const auto committed = [this, meta, commit, done](absl::Status status) {
    if (absl::IsResourceExhausted(status)) {  // Nothing has changed: its sender tries again.
      replacing_ = installing_ = false;
      arriving_ = {};
      group_.AbortInstall();
      return done(status);
    }
    if (!status.ok()) {
      hooks_.node_failed(status);
      return done(status);
    }
    LoadInstalled(meta, done);
  };
  installing_ = true;  // Before the call, in which the install may already end.
  Footprint before = std::exchange(arriving_, std::move(rows));
  const auto ready = [this, commit, committed] {
    replacing_ = true;
    commit(lifetime_.Guard(committed));
  };
  if (group_.BeginInstall(meta, lifetime_.Guard(ready), repairs)) return;
  installing_ = false;
  arriving_ = std::move(before);
  done(absl::FailedPreconditionError("the snapshot brings nothing new"));
}

// The disk that made a repair necessary may still fail for a while. Rows that it has read, but that
// do not decode, stop the replica.
void Replica::LoadInstalled(const raft::SnapshotMeta& meta,
                            std::function<void(absl::Status)> done) {
  const uint64_t failed_reads = env_.engine->usage().failed_reads;
  const auto loaded = [this, meta, done, failed_reads](Machine machine) {
    if (absl::IsDataLoss(machine.status()) && env_.engine->usage().failed_reads > failed_reads) {
      soundness_.FoundDamage(machine.status());
      if (awaits_repair_until_ != 0 && env_.clock->Monotonic() >= awaits_repair_until_)
        env_.faults->NoteRelapse();
      env_.executor->At(env_.clock->Monotonic() + kLoadAgain_us,
                        lifetime_.Guard([this, meta, done] { LoadInstalled(meta, done); }));
      return;
    }
    installing_ = false;
    if (!machine.ok()) {
      Failed(machine.status());
      return done(machine.status());
    }
    machine_ = *std::move(machine);
    FitLimitsToShare();
    replacing_ = false;
    arriving_ = {};
    clock_.ObserveApplied();
    RowsReplaced(meta.index);
    group_.FinishInstall(meta);
    EndWaitForRepair();
    UpdateShunned();
    hooks_.changed();
    done(absl::OkStatus());
  };
  auto slot = std::make_shared<Slot>();
  BindSlot(slot);
  LoadMachine(group_id_, env_.engine, std::move(slot), lifetime_.Guard(loaded));
}

// ---------------------------------------------------------------------- views

api::GroupDescriptor Replica::Descriptor() const {
  api::GroupDescriptor descriptor = machine_->descriptor();
  descriptor.set_leader_node(leader_node());
  return descriptor;
}

void Replica::Describe(api::ReplicaStatus* status) const {
  static constexpr const char* kRoles[] = {"follower", "candidate", "candidate", "leader"};
  status->set_group(group_id_);
  status->set_replica(id_);
  status->set_role(kRoles[static_cast<int>(raft().role())]);
  for (const raft::Member& learner : raft().configuration().learners) {
    if (learner.replica == id_) status->set_role("learner");
  }
  status->set_term(raft().term());
  status->set_commit(raft().commit());
  status->set_applied(group_.applied());
  status->set_last(raft().last_index());
  status->set_leader(raft().leader());
  status->set_leader_node(leader_node());
  if (machine_ != nullptr) {
    status->set_stamp(machine_->applied().stamp);
    status->set_command_version(machine_->version());
    if (const partition::Stamp checked = soundness_.verdict().checked_at(); checked != 0) {
      status->set_checked_age_s((std::max(LogNow(), checked) - checked) / 1'000'000);
    }
  }
  status->set_doubt(soundness_.doubt());
  status->set_unreadable(soundness_.unreadable());
  status->set_checked_index(soundness_.verdict().index());
  status->set_checking(soundness_.checking);
  if (stopped()) status->set_failure(std::string(failure_.message()));
  if (stopped_before_ == 0) return;
  status->set_stopped_before(stopped_before_);
  status->set_applied(stopped_before_ - 1);
  status->set_role("stopped");
}

}  // namespace fastpath::node
