#include "raft/group.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>
#include <vector>

#include "raft/check.h"

namespace fastpath::raft {
namespace {

// These limit one Apply, and so the time for which the owner's thread neglects its other groups.
constexpr size_t kApplyLimitBytes = 4u << 20;
constexpr size_t kApplyLimitEntries = 4096;

// Limits the messages that wait for one sync, since a disk may hang. Further ones are dropped,
// which the protocol treats like a loss in the network.
constexpr size_t kWaitingMessagesLimit = 64;

}  // namespace

// Completions hold only a weak pointer to this, so they do nothing once the group is destroyed.
struct Group::Impl : std::enable_shared_from_this<Group::Impl> {
  Impl(Options options, InitialState initial, Ports ports_in, Hooks hooks_in)
      : group(options.group),
        gather_entries(options.gather_entries),
        gather_bytes(options.gather_bytes),
        ports(ports_in),
        hooks(std::move(hooks_in)),
        raft(std::move(options), std::move(initial), ports.clock->Monotonic()),
        applied(raft.applied()),
        persisted(applied) {}

  Micros Now() const { return ports.clock->Monotonic(); }
  void MarkDirty();
  void Pump();
  void Process(Output output);
  void StartWrite(Output& output);
  void OnDurable(absl::Status status);
  void Send(std::vector<Addressed>& messages);
  bool Gathering();
  void StartApply();
  std::vector<Entry> NextBatch();
  void OnApplied(absl::Status status, Index last);
  void ServeReads();
  void StartFetch(const Fetch& fetch);
  void Fail(absl::Status status);
  bool BeginInstall(const SnapshotMeta& meta, std::function<void()> install_ready, bool repairs);
  void MaybeInstallReady();
  void FinishInstall(const SnapshotMeta& meta);
  void OnReset(absl::Status status, const SnapshotMeta& meta);
  void FinishRepair(const SnapshotMeta& meta);
  void AbortInstall();
  void Persisted(Index index, const CatchupLimits& limits);
  void CutThrough(Index cut);

  const GroupId group;
  const size_t gather_entries;
  const size_t gather_bytes;
  const Ports ports;
  const Hooks hooks;
  Raft raft;
  Index applied;    // The effects of the entries through here can be read.
  Index persisted;  // The state is durable through here, as the owner has reported.
  bool failed = false;
  bool pumping = false;
  bool dirty = false;  // The hook `dirty` was called, and Pump() has not run since.

  // Writes in flight, in call order, with the messages to send once each is durable.
  struct PendingWrite {
    uint64_t ticket;
    std::vector<Addressed> messages;
  };
  std::deque<PendingWrite> writes;

  // These entries are committed and durable, and wait for the state machine.
  std::deque<Entry> to_apply;
  size_t to_apply_bytes = 0;
  bool apply_all = false;  // Gathering is suspended until `to_apply` is empty.
  bool applying = false;   // An Apply is under way.
  bool apply_held = false;
  bool stalled = false;
  bool in_apply_loop = false;
  // Granted reads wait here until their index is applied. They are served in order.
  std::deque<ReadGrant> reads;

  bool installing = false;  // True from BeginInstall until the log is reset, or AbortInstall.
  bool resetting = false;   // FinishInstall's log write is under way.
  std::function<void()> install_ready;  // It is null once it has been called.
  // The sync of these messages completed during an install. They leave only if it is aborted.
  std::vector<Addressed> held;
};

// --- output

void Group::Impl::MarkDirty() {
  if (dirty || failed || installing || !raft.HasOutput()) return;
  dirty = true;
  if (hooks.dirty) hooks.dirty();
}

// Hooks and inline completions may cause new output, so one Take() is not enough.
void Group::Impl::Pump() {
  dirty = false;
  const bool nested = std::exchange(pumping, true);
  while (!failed && !installing && raft.HasOutput()) Process(raft.Take());
  pumping = nested;
}

// Performs one Output. The leader's appends leave before its own write starts, so that all disks
// work at the same time (10.2.1).
void Group::Impl::Process(Output output) {
  const bool write = output.hard_state.has_value() || !output.entries.empty();
  Send(output.messages_now);
  if (write) {
    StartWrite(output);
  } else if (output.sync_ticket != 0 && !writes.empty()) {
    // These messages may rest on a write that is still under way. Writes complete in order, so the
    // messages wait for the last one.
    auto& messages = writes.back().messages;
    for (Addressed& addressed : output.messages_after_sync) {
      if (messages.size() < kWaitingMessagesLimit) messages.push_back(std::move(addressed));
    }
  } else {
    Send(output.messages_after_sync);
  }
  for (Entry& entry : output.committed) {
    to_apply_bytes += entry.payload->size();
    to_apply.push_back(std::move(entry));
  }
  StartApply();
  for (const ReadGrant& grant : output.reads) reads.push_back(grant);
  ServeReads();
  if (hooks.read_done) {
    for (uint64_t id : output.reads_failed) hooks.read_done(id, false);
  }
  for (const Fetch& fetch : output.fetches) StartFetch(fetch);
  if (failed) return;
  if (hooks.snapshot_wanted) {
    for (const SnapshotOffer& offer : output.snapshots) hooks.snapshot_wanted(offer);
  }
  if (output.role_changed && hooks.role_changed) hooks.role_changed();
  if (output.configuration_changed && hooks.configuration_changed) hooks.configuration_changed();
}

void Group::Impl::Send(std::vector<Addressed>& messages) {
  for (Addressed& addressed : messages) {
    if (addressed.node == 0) continue;  // The receiver's node is unknown.
    ports.transport->Send(addressed.node, std::move(addressed.message));
  }
  messages.clear();
}

// --- the log

void Group::Impl::StartWrite(Output& output) {
  writes.push_back({output.sync_ticket, std::move(output.messages_after_sync)});
  LogWrite write;
  write.group = group;
  write.hard_state = output.hard_state;
  write.entries = std::move(output.entries);
  ports.log->Write(std::move(write), [weak = weak_from_this()](absl::Status status) {
    if (auto self = weak.lock()) self->OnDurable(std::move(status));
  });
}

void Group::Impl::OnDurable(absl::Status status) {
  if (failed) return;
  // A failed write is never retried (DESIGN.md "Failures").
  if (!status.ok()) return Fail(std::move(status));
  FASTPATH_CHECK(!writes.empty(), "group: completion without a write");
  PendingWrite write = std::move(writes.front());
  writes.pop_front();
  raft.Synced(Now(), write.ticket);
  if (installing) {
    std::move(write.messages.begin(), write.messages.end(), std::back_inserter(held));
    return MaybeInstallReady();
  }
  Send(write.messages);
  MarkDirty();
}

void Group::Impl::StartFetch(const Fetch& fetch) {
  ports.log->Read(group, fetch.from, fetch.through, fetch.limit_bytes,
                  [weak = weak_from_this(), fetch](absl::StatusOr<std::vector<Entry>> entries) {
                    auto self = weak.lock();
                    if (self == nullptr || self->failed) return;
                    // NotFound only means that the log was truncated meanwhile.
                    if (!entries.ok() && !absl::IsNotFound(entries.status())) {
                      return self->Fail(entries.status());
                    }
                    self->raft.Fetched(self->Now(), fetch,
                                       entries.ok() ? *std::move(entries) : std::vector<Entry>());
                    self->MarkDirty();
                  });
}

// --- apply and reads

// Returns true if there is nothing to apply yet. A follower waits for a larger batch, which costs
// less per entry. A leader never waits, because its clients do.
bool Group::Impl::Gathering() {
  if (to_apply.empty()) apply_all = false;
  apply_all = apply_all || raft.role() != Role::kFollower || to_apply.size() >= gather_entries ||
              to_apply_bytes >= gather_bytes;
  return to_apply.empty() || !apply_all;
}

void Group::Impl::StartApply() {
  // An Apply may complete inline and call this again. The loop below then takes the next batch, so
  // the stack does not grow with the backlog.
  if (in_apply_loop) return;
  in_apply_loop = true;
  while (!applying && !apply_held && !installing && !failed && !Gathering()) {
    applying = true;
    std::vector<Entry> batch = NextBatch();
    const Index last = batch.back().index;
    ports.state_machine->Apply(std::move(batch),
                               [weak = weak_from_this(), last](absl::Status status) {
                                 if (auto self = weak.lock()) {
                                   self->OnApplied(std::move(status), last);
                                 }
                               });
  }
  in_apply_loop = false;
}

std::vector<Entry> Group::Impl::NextBatch() {
  std::vector<Entry> batch;
  batch.reserve(std::min(to_apply.size(), kApplyLimitEntries));
  size_t bytes = 0;
  while (!to_apply.empty() && batch.size() < kApplyLimitEntries) {
    bytes += to_apply.front().payload->size();
    if (!batch.empty() && bytes > kApplyLimitBytes) break;
    to_apply_bytes -= to_apply.front().payload->size();
    batch.push_back(std::move(to_apply.front()));
    to_apply.pop_front();
  }
  return batch;
}

void Group::Impl::OnApplied(absl::Status status, Index last) {
  applying = false;
  if (failed) return;
  if (!status.ok()) return Fail(std::move(status));
  applied = last;
  raft.Applied(last);
  ServeReads();
  MaybeInstallReady();
  StartApply();
}

void Group::Impl::ServeReads() {
  while (!failed && !reads.empty() && reads.front().index <= applied) {
    const uint64_t id = reads.front().id;
    reads.pop_front();
    if (hooks.read_done) hooks.read_done(id, true);
  }
}

// Stops the group for good. The waiting messages are dropped, because the votes and entries that
// they claim may not be on disk.
void Group::Impl::Fail(absl::Status status) {
  if (failed) return;
  failed = true;
  writes.clear();
  to_apply.clear();
  to_apply_bytes = 0;
  held.clear();
  if (hooks.failed) hooks.failed(std::move(status));
}

// --- snapshot install

// From here on the group drops all messages. Its log and commit index therefore stay as they are,
// and the snapshot is still wanted when the owner has installed it.
bool Group::Impl::BeginInstall(const SnapshotMeta& meta, std::function<void()> ready,
                               bool repairs) {
  if (repairs) Pump();  // The log must be on its way to the disk, since the state will rest on it.
  if (failed || installing) return false;
  const bool in_place = repairs && (!applying || stalled) && raft.Continues(meta);
  if (!in_place && !raft.WantsSnapshot(meta)) return false;
  installing = true;
  install_ready = std::move(ready);
  MaybeInstallReady();
  return true;
}

// The owner may replace the state only when no Apply and no log write is under way. A late Apply
// would write old rows over the snapshot.
void Group::Impl::MaybeInstallReady() {
  if (!installing || !install_ready || (applying && !stalled) || !writes.empty()) return;
  std::exchange(install_ready, nullptr)();
}

// The owner has replaced the state, and now the log follows. In the opposite order, a crash in
// between would leave the old state without the entries that continue it.
void Group::Impl::FinishInstall(const SnapshotMeta& meta) {
  if (failed) return;
  if (std::exchange(stalled, false)) applying = false;
  FASTPATH_CHECK(installing && !resetting && !applying && writes.empty(),
                 "group: FinishInstall before install_ready");
  if (raft.Continues(meta)) return FinishRepair(meta);
  resetting = true;
  // The term and the vote must survive the reset, or this replica could vote twice in one term.
  HardState hard_state = raft.hard_state();
  if (meta.term > hard_state.term) hard_state = {meta.term, 0, 0};
  hard_state.commit = meta.index;
  LogWrite write;
  write.group = group;
  write.hard_state = hard_state;
  write.reset = LogWrite::Position{meta.index, meta.term};
  ports.log->Write(std::move(write), [weak = weak_from_this(), meta](absl::Status status) {
    if (auto self = weak.lock()) self->OnReset(std::move(status), meta);
  });
}

void Group::Impl::OnReset(absl::Status status, const SnapshotMeta& meta) {
  if (failed) return;
  if (!status.ok()) return Fail(std::move(status));
  resetting = false;
  installing = false;
  held.clear();  // These messages describe the log that was discarded.
  to_apply.clear();
  to_apply_bytes = 0;
  applied = meta.index;
  raft.Restored(Now(), meta);
  ServeReads();
  MarkDirty();
}

// The log is as before, so the group goes on as after an install that was given up.
void Group::Impl::FinishRepair(const SnapshotMeta& meta) {
  to_apply.clear();
  to_apply_bytes = 0;
  applied = persisted = meta.index;
  raft.Repaired(meta);
  AbortInstall();
}

void Group::Impl::AbortInstall() {
  if (failed || !installing) return;
  FASTPATH_CHECK(!resetting, "group: AbortInstall after FinishInstall");
  installing = false;
  install_ready = nullptr;
  Send(held);
  StartApply();
  MarkDirty();
}

void Group::Impl::Persisted(Index index, const CatchupLimits& limits) {
  persisted = std::max(persisted, index);
  if (failed || installing) return;
  // Applied entries are not enough: the state machine has no log of its own, so a crash takes it
  // back to `persisted`.
  CutThrough(raft.CompactableTo(std::min(persisted, applied), limits));
}

void Group::Impl::CutThrough(Index cut) {
  if (cut < raft.first_index()) return;
  ports.log->Truncate(group, cut);
  raft.Compacted(cut);
}

// --- the public face

Group::Group(Options options, InitialState initial, Ports ports, Hooks hooks)
    : impl_(std::make_shared<Impl>(std::move(options), std::move(initial), ports,
                                   std::move(hooks))) {}

Group::~Group() {
  FASTPATH_CHECK(!impl_->pumping && impl_.use_count() == 1, "group: destroyed by its own hook");
}

void Group::Step(Message message) {
  if (impl_->failed || impl_->installing) return;
  impl_->raft.Step(impl_->Now(), std::move(message));
  impl_->MarkDirty();
}

void Group::Tick() {
  if (impl_->failed) return;
  // The replica drops its leader's heartbeats during an install, so their absence means nothing.
  if (impl_->installing) return impl_->raft.Postpone(impl_->Now());
  impl_->raft.Tick(impl_->Now());
  impl_->MarkDirty();
}

void Group::ApplyGathered() {
  if (impl_->to_apply.empty()) return;
  impl_->apply_all = true;
  impl_->StartApply();
}

absl::StatusOr<Index> Group::Propose(Payload payload) {
  if (impl_->failed) return absl::UnavailableError("the group has stopped");
  absl::StatusOr<Index> index = impl_->raft.Propose(impl_->Now(), std::move(payload));
  impl_->MarkDirty();
  return index;
}

bool Group::Extend(Index index, std::string_view bytes) {
  return !impl_->failed && impl_->raft.Extend(index, bytes);
}

absl::StatusOr<Index> Group::ChangeConfiguration(Configuration target) {
  if (impl_->failed) return absl::UnavailableError("the group has stopped");
  absl::StatusOr<Index> index = impl_->raft.ChangeConfiguration(impl_->Now(), std::move(target));
  impl_->MarkDirty();
  return index;
}

void Group::Read(uint64_t id) {
  if (impl_->failed) return;
  impl_->raft.Read(impl_->Now(), id);
  impl_->MarkDirty();
}

absl::Status Group::TransferLeadership(ReplicaId target) {
  if (impl_->failed) return absl::UnavailableError("the group has stopped");
  absl::Status status = impl_->raft.TransferLeadership(impl_->Now(), target);
  impl_->MarkDirty();
  return status;
}

void Group::Campaign() {
  if (impl_->failed || impl_->installing) return;
  impl_->raft.Campaign(impl_->Now());
  impl_->MarkDirty();
}

void Group::Wake(bool leader_gone) {
  if (impl_->failed || impl_->installing) return;
  impl_->raft.Wake(impl_->Now(), leader_gone);
  impl_->MarkDirty();
}

void Group::LearnCommitted(Index index, Term term) {
  if (impl_->failed || impl_->installing) return;
  impl_->raft.LearnCommitted(index, term);
  impl_->MarkDirty();
}

void Group::SetLimits(const Options& limits) { impl_->raft.SetLimits(limits); }

void Group::SnapshotBegun(ReplicaId to, Index index) { impl_->raft.SnapshotBegun(to, index); }

void Group::SnapshotSent(ReplicaId to, Index index, bool ok) {
  if (impl_->failed) return;
  impl_->raft.SnapshotSent(impl_->Now(), to, index, ok);
  impl_->MarkDirty();
}

bool Group::BeginInstall(const SnapshotMeta& meta, std::function<void()> install_ready,
                         bool repairs) {
  return impl_->BeginInstall(meta, std::move(install_ready), repairs);
}
void Group::FinishInstall(const SnapshotMeta& meta) { impl_->FinishInstall(meta); }
void Group::AbortInstall() { impl_->AbortInstall(); }

void Group::HoldApply(bool held) {
  impl_->apply_held = held;
  impl_->StartApply();
}

void Group::SetStalled(bool stalled) {
  impl_->stalled = stalled;
  impl_->MaybeInstallReady();
}

void Group::Persisted(Index index, const CatchupLimits& limits) { impl_->Persisted(index, limits); }

bool Group::Discard(Index index) {
  if (impl_->failed || impl_->installing) return false;
  impl_->CutThrough(std::min({index, impl_->persisted, impl_->applied}));
  return index < impl_->raft.first_index();
}

void Group::Pump() { impl_->Pump(); }
const Raft& Group::raft() const { return impl_->raft; }
Index Group::applied() const { return impl_->applied; }
bool Group::failed() const { return impl_->failed; }
size_t Group::gathered() const { return impl_->to_apply.size(); }
bool Group::idle() const {
  return impl_->raft.quiet() && impl_->to_apply.empty() && !impl_->applying &&
         impl_->writes.empty() && !impl_->installing;
}

}  // namespace fastpath::raft
