#include "node/shard/snapshot_in.h"

#include <algorithm>
#include <utility>

#include "raft/codec.h"
#include "storage/snapshot.h"

namespace fastpath::node {
namespace {

constexpr Micros kSilence_us = 20'000'000;
constexpr Micros kInstallLimit_us = 120'000'000;  // The replica was destroyed meanwhile.

constexpr char kBucketsOccupied[] = "another group still has rows in its buckets here";

// Everything the sender has and everything we have of the group is replaced. Our range is the wider
// one if the snapshot skips a Split.
Footprint RowsToReplace(const peer::SnapshotBegin& begin, const Replica& replica) {
  Footprint rows = replica.footprint();
  rows.Add({{static_cast<storage::Bucket>(begin.first_bucket()),
             static_cast<storage::Bucket>(begin.last_bucket()), begin.empty_range()},
            {begin.spaces().begin(), begin.spaces().end()}});
  return rows;
}

// A replica whose log has a Split may have one of the few copies of the upper half, which the
// snapshot would erase. So it applies that Split first. False: its log has none to apply.
bool CommitsOwnSplits(const peer::SnapshotBegin& begin, Replica& replica) {
  const raft::Raft& raft = replica.raft();
  bool found = false;
  for (const peer::SnapshotBegin::Entry& split : begin.splits()) {
    if (split.index() <= raft.applied() || raft.term_at(split.index()) != split.term()) continue;
    replica.raft_group().LearnCommitted(split.index(), split.term());
    found = true;
  }
  return found;
}

// The replicas here go on applying while a snapshot arrives. If the receiver gets a table meanwhile
// that the snapshot does not have, that table's items would stay for ever. If it splits, the
// install would erase its child. Then the install is refused, and the sender starts again.
class WholeInstaller final : public storage::Installer {
 public:
  WholeInstaller(std::unique_ptr<storage::Installer> installer, Footprint rows,
                 const Replica* replica, SnapshotReceiver::Occupied occupied, Executor* executor)
      : installer_(std::move(installer)),
        rows_(std::move(rows)),
        replica_(replica),
        occupied_(std::move(occupied)),
        executor_(executor) {}

  void Add(std::vector<storage::KeyValue> rows, storage::Done done) override {
    installer_->Add(std::move(rows), std::move(done));
  }
  // Called by the replica, which applies nothing now.
  void Commit(storage::Done done) override {
    const char* why = Obstacle();
    if (why == nullptr) return installer_->Commit(std::move(done));
    executor_->Post(
        [why, done = std::move(done)]() mutable { done(absl::ResourceExhaustedError(why)); });
  }

 private:
  const char* Obstacle() const {
    if (occupied_(replica_->group(), rows_.buckets)) return kBucketsOccupied;
    if (replica_->machine() == nullptr) return nullptr;
    const Footprint known = Footprint::Of(*replica_->machine());
    if (known.buckets.last > rows_.buckets.last) return "the replica was born since it was begun";
    return std::ranges::includes(rows_.spaces, known.spaces)
               ? nullptr
               : "a table came here since the snapshot was begun";
  }

  const std::unique_ptr<storage::Installer> installer_;
  const Footprint rows_;
  const Replica* const replica_;
  const SnapshotReceiver::Occupied occupied_;
  Executor* const executor_;
};

}  // namespace

SnapshotReceiver::SnapshotReceiver(const Environment& environment, Admit admit, Occupied occupied)
    : env_(environment),
      admit_(std::move(admit)),
      occupied_(std::move(occupied)),
      last_transfer_(environment.transport->boot()) {}

void SnapshotReceiver::Begin(const peer::SnapshotBegin& begin, Answerer answer) {
  auto configuration = raft::DecodeConfiguration(begin.configuration());
  if (!configuration.ok()) return AnswerCall(answer, peer::REFUSED, "bad configuration");
  Replica* replica = admit_(begin.group(), begin.to());
  if (replica == nullptr) return AnswerCall(answer, peer::REFUSED, "no such replica here");
  const raft::SnapshotMeta meta{begin.index(), begin.term(), *std::move(configuration)};
  if (replica->installing()) return AnswerCall(answer, peer::BUSY, "one is being installed");
  if (!replica->soundness().stalled() && CommitsOwnSplits(begin, *replica)) {
    return AnswerCall(answer, peer::BUSY, "the replica first applies a split from its own log");
  }
  if (!begin.repairs() && !replica->raft().WantsSnapshot(meta)) {
    return AnswerCall(answer, peer::REFUSED, "nothing new");
  }
  const Footprint rows = RowsToReplace(begin, *replica);
  if (occupied_(begin.group(), rows.buckets))
    return AnswerCall(answer, peer::BUSY, kBucketsOccupied);
  if (env_.disk_full()) {
    if (!FreesSpace(begin, rows)) {
      return AnswerCall(answer, peer::BUSY, "no space: the node's disk is full");
    }
    env_.space->ReleaseBallast();
  }
  for (auto it = incoming_.begin(); it != incoming_.end(); ++it) {
    if (it->second.group != begin.group()) continue;
    if (it->second.installing) return AnswerCall(answer, peer::BUSY, "one is being installed");
    incoming_.erase(it);  // Its sender gave up, or no longer leads.
    break;
  }
  if (incoming_.size() >= env_.options->limits.snapshots_in) {
    return AnswerCall(answer, peer::BUSY, "too many snapshots at once");
  }
  // This comes last, since a repair makes the replica wait.
  if (const char* why = replica->WhyNoSnapshot(meta, begin.repairs())) {
    return AnswerCall(answer, peer::REFUSED, why);
  }
  const uint64_t id = ++last_transfer_;
  Incoming& incoming = incoming_[id];
  incoming.group = begin.group();
  incoming.to = begin.to();
  incoming.meta = meta;
  incoming.repairs = begin.repairs();
  incoming.rows = rows;
  incoming.installer = std::make_unique<WholeInstaller>(
      env_.engine->NewInstall(rows.Ranges(begin.group())), rows, replica, occupied_, env_.executor);
  incoming.heard = env_.clock->Monotonic();
  peer::Answer reply;
  reply.mutable_snapshot_begin()->set_transfer(id);
  std::move(answer)(std::move(reply));
}

// The old rows stay until the new ones are in place, so snapshots come one at a time. Meta's is
// small, and the node needs it whatever it frees.
bool SnapshotReceiver::FreesSpace(const peer::SnapshotBegin& begin, const Footprint& rows) const {
  if (begin.bytes() == 0 || !incoming_.empty() || env_.engine->full()) return false;
  if (!env_.space->MayBorrow(begin.bytes())) return false;
  if (begin.group() == raft::kMetaGroup) return true;
  uint64_t replaced_bytes = 0;
  for (const storage::KeyRange& range : rows.Ranges(begin.group())) {
    replaced_bytes += env_.engine->rough_bytes(range);
  }
  return begin.bytes() < replaced_bytes - replaced_bytes / 8;
}

void SnapshotReceiver::Chunk(const peer::SnapshotChunk& chunk, Answerer answer) {
  const auto found = incoming_.find(chunk.transfer());
  if (found == incoming_.end()) return AnswerCall(answer, peer::REFUSED, "no such transfer");
  Incoming& incoming = found->second;
  Part part{.last = chunk.last(), .answer = std::move(answer)};
  if (chunk.sequence() != incoming.next_sequence || incoming.installing) {
    incoming_.erase(found);
    return AnswerCall(part.answer, peer::REFUSED, "a chunk is missing");
  }
  // A child may have been born since, and then gets the entries.
  Replica* replica = admit_(incoming.group, incoming.to);
  if (const char* why = replica == nullptr
                            ? "the replica is gone"
                            : replica->WhyNoSnapshot(incoming.meta, incoming.repairs)) {
    incoming_.erase(chunk.transfer());
    return AnswerCall(part.answer, peer::REFUSED, why);
  }
  if (!chunk.chunk().empty()) {
    auto rows = storage::DecodeChunk(chunk.chunk());
    if (!rows.ok()) {
      incoming_.erase(found);
      return AnswerCall(part.answer, peer::REFUSED, std::string(rows.status().message()));
    }
    part.rows = *std::move(rows);
  }
  ++incoming.next_sequence;
  incoming.heard = env_.clock->Monotonic();
  env_.metrics->snapshot_bytes_in += chunk.chunk().size();
  incoming.parts.push_back(std::move(part));
  Advance(chunk.transfer());
}

void SnapshotReceiver::Advance(uint64_t id) {
  const auto found = incoming_.find(id);
  if (found == incoming_.end()) return;
  Incoming& incoming = found->second;
  if (incoming.adding || incoming.parts.empty()) return;
  incoming.adding = true;
  Part part = std::move(incoming.parts.front());
  incoming.parts.pop_front();
  if (part.last) return Install(id, std::move(part.answer));
  incoming.installer->Add(
      std::move(part.rows),
      lifetime_.Guard([this, id, answer = std::move(part.answer)](absl::Status status) mutable {
        AnswerCall(answer, status.ok() ? peer::OK : peer::REFUSED, std::string(status.message()));
        const auto still = incoming_.find(id);
        if (still == incoming_.end()) return;
        if (!status.ok()) {
          incoming_.erase(still);
          return;
        }
        still->second.adding = false;
        env_.executor->Post(lifetime_.Guard([this, id] { Advance(id); }));
      }));
}

void SnapshotReceiver::Install(uint64_t id, Answerer answer) {
  Incoming& incoming = incoming_.at(id);
  incoming.installing = true;
  Replica* replica = admit_(incoming.group, incoming.to);
  if (replica == nullptr) {
    incoming_.erase(id);
    return AnswerCall(answer, peer::REFUSED, "the replica is gone");
  }
  auto shared = std::make_shared<Answerer>(std::move(answer));
  replica->Install(incoming.meta, incoming.repairs, incoming.rows, std::move(incoming.installer),
                   lifetime_.Guard([this, id, shared](absl::Status status) {
                     incoming_.erase(id);
                     if (status.ok()) ++env_.metrics->snapshots_installed;
                     AnswerCall(*shared, status.ok() ? peer::OK : peer::REFUSED,
                                std::string(status.message()));
                   }));
}

bool SnapshotReceiver::ReceivesOlder(raft::GroupId group, raft::Index index) const {
  return std::ranges::any_of(incoming_, [&](const auto& transfer) {
    return transfer.second.group == group && transfer.second.meta.index < index;
  });
}

void SnapshotReceiver::Drop(raft::GroupId group) {
  std::erase_if(incoming_, [group](const auto& entry) { return entry.second.group == group; });
}

void SnapshotReceiver::Tick() {
  const Micros now = env_.clock->Monotonic();
  std::erase_if(incoming_, [&](const auto& entry) {
    const Micros limit = entry.second.installing ? kInstallLimit_us : kSilence_us;
    return entry.second.heard + limit < now;
  });
}

}  // namespace fastpath::node
