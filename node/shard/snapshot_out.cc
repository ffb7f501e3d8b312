#include "node/shard/snapshot_out.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/environment/background_budget.h"
#include "node/replica/shown_id.h"
#include "partition/catalog/lineage.h"
#include "partition/protocol/group_id.h"
#include "raft/codec.h"

namespace fastpath::node {
namespace {

constexpr Micros kChunkTimeout_us = 15'000'000;
constexpr Micros kInstallTimeout_us = 60'000'000;
constexpr char kMoveAccount[] = "move";
constexpr int64_t kSentAndStored = 2;
constexpr Micros kMoveWaitLimit_us = 2'000'000;  // A receiver gives up a silent transfer.

std::string Problem(const absl::StatusOr<peer::Answer>& answer) {
  if (!answer.ok()) return std::string(answer.status().message());
  return answer->status() == peer::OK ? "" : answer->message();
}

bool Names(const raft::Configuration& members, raft::ReplicaId replica) {
  for (const auto* list : {&members.voters, &members.outgoing, &members.learners}) {
    for (const raft::Member& member : *list) {
      if (member.replica == replica) return true;
    }
  }
  return false;
}

void ListSplits(const partition::Lineage& lineage, peer::SnapshotBegin& begin) {
  for (uint32_t splits = 0; splits < lineage.splits(); ++splits) {
    peer::SnapshotBegin::Entry& entry = *begin.add_splits();
    entry.set_index(lineage.Ending(splits)->index());
    entry.set_term(lineage.Ending(splits)->term());
  }
}

}  // namespace

SnapshotSender::SnapshotSender(const Environment& environment, FindReplica find)
    : env_(environment), find_(std::move(find)) {}

void SnapshotSender::Offer(raft::GroupId group, const raft::SnapshotOffer& offer, bool repairs) {
  for (const Transfer& waiting : waiting_) {
    if (waiting.group == group && waiting.offer.to == offer.to) return;
  }
  for (const auto& [id, transfer] : transfers_) {
    if (transfer.group == group && transfer.offer.to == offer.to) return;
  }
  waiting_.push_back({.group = group, .offer = offer, .repairs = repairs});
  env_.executor->Post(lifetime_.Guard([this] { StartNext(); }));
}

bool SnapshotSender::Repairs(raft::GroupId group) const {
  return std::ranges::any_of(transfers_, [group](const auto& entry) {
    return entry.second.group == group && entry.second.repairs;
  });
}

void SnapshotSender::OfferToFullNodes(const Replica& replica) {
  if (env_.transport->full_disks() == 0 || !replica.serving()) return;
  for (const raft::Raft::Progress& progress : replica.raft().progress()) {
    const raft::Member& member = progress.member;
    // Raft itself offers a snapshot to a member that needs one.
    if (!progress.active || progress.needs_snapshot) continue;
    if (env_.transport->DiskFull(member.node) && progress.match < replica.raft().applied()) {
      Offer(replica.group(), {member.replica, member.node});
    }
  }
}

void SnapshotSender::StartNext() {
  while (!waiting_.empty() && transfers_.size() < env_.options->limits.snapshots_out) {
    const uint64_t id = ++last_transfer_;
    Transfer& transfer = transfers_[id] = std::move(waiting_.front());
    waiting_.pop_front();
    // A busy group's log can move on faster than a throttled copy.
    transfer.hurries = transfer.repairs || copied_to_[transfer.group] == transfer.offer.to;
    Begin(id);
  }
}

void SnapshotSender::Begin(uint64_t id) {
  Transfer& transfer = transfers_.at(id);
  Replica* replica = find_(transfer.group);
  if (replica == nullptr || replica->machine() == nullptr || !replica->leader()) {
    return Finish(id, false, "not the leader");
  }
  auto point = replica->machine()->Pin();
  // The receiver must find itself among the members of what it installs. To wait for more would be
  // wrong: a later change may need this replica's vote.
  if (!Names(point.meta.configuration, transfer.offer.to)) {
    return Finish(id, false, "its membership is not applied yet");
  }
  transfer.index = point.meta.index;
  replica->SnapshotBegun(transfer.offer.to, transfer.index);
  transfer.reader = std::make_unique<storage::SnapshotReader>(
      env_.engine, std::move(point.view), point.ranges, env_.options->limits.snapshot_chunk_bytes);

  peer::Call call;
  peer::SnapshotBegin* begin = call.mutable_snapshot_begin();
  begin->set_group(transfer.group);
  begin->set_to(transfer.offer.to);
  begin->set_repairs(transfer.repairs);
  begin->set_index(point.meta.index);
  begin->set_term(point.meta.term);
  begin->set_configuration(raft::EncodeConfiguration(point.meta.configuration));
  const storage::BucketRange buckets = replica->machine()->buckets();
  begin->set_first_bucket(buckets.first);
  begin->set_last_bucket(buckets.last);
  begin->set_empty_range(buckets.empty);
  for (const storage::SpaceId space : replica->machine()->spaces()) begin->add_spaces(space);
  ListSplits(replica->lineage(), *begin);
  if (env_.transport->DiskFull(transfer.offer.node)) {
    uint64_t bytes = 1;  // Never 0, which means unknown.
    for (const storage::KeyRange& range : point.ranges) bytes += env_.engine->rough_bytes(range);
    begin->set_bytes(bytes);
  }
  env_.transport->Call(transfer.offer.node, std::move(call), kChunkTimeout_us,
                       lifetime_.Guard([this, id, now = env_.clock->Monotonic()](
                                           absl::StatusOr<peer::Answer> answer) {
                         if (answer.ok()) NoteAnswer(id, 0, now);
                         Begun(id, std::move(answer));
                       }));
}

void SnapshotSender::Begun(uint64_t id, absl::StatusOr<peer::Answer> answer) {
  const auto found = transfers_.find(id);
  if (found == transfers_.end()) return;
  if (const std::string problem = Problem(answer); !problem.empty()) {
    return Finish(id, false, problem);
  }
  found->second.remote = answer->snapshot_begin().transfer();
  Fill(id);
}

// Keeps the window full; one read at a time.
void SnapshotSender::Fill(uint64_t id) {
  const auto found = transfers_.find(id);
  if (found == transfers_.end()) return;
  Transfer& transfer = found->second;
  if (transfer.read_all) {
    if (transfer.unanswered == 0 && !transfer.finishing) {
      transfer.finishing = true;
      SendChunk(id, "", true);
    }
    return;
  }
  const Replica* replica = find_(transfer.group);
  const KeyShare share = replica == nullptr ? KeyShare() : replica->key_share();
  const size_t window = share.Scale(env_.options->limits.snapshot_window);
  if (transfer.reading || transfer.unanswered >= window) return;
  transfer.reading = true;
  paths_[transfer.offer.node].line.push_back(id);
  ReadInTurn(transfer.offer.node);
}

// A read may end inline, and end the path.
void SnapshotSender::ReadInTurn(raft::NodeId node) {
  while (paths_.contains(node)) {
    Path& path = paths_.at(node);
    if (path.line.empty() || BytesUnderWay(node) >= path.window.bytes()) return;
    const uint64_t id = path.line.front();
    path.line.pop_front();
    Transfer& transfer = transfers_.at(id);
    transfer.reading_bytes =
        std::min(path.window.chunk_bytes(), env_.options->limits.snapshot_chunk_bytes);
    transfer.reader->set_chunk_bytes(transfer.reading_bytes);
    transfer.reader->Next(lifetime_.Guard(
        [this, id](absl::StatusOr<std::string> chunk) { ChunkRead(id, std::move(chunk)); }));
  }
}

size_t SnapshotSender::BytesUnderWay(raft::NodeId node) const {
  size_t bytes = 0;
  for (const auto& [id, transfer] : transfers_) {
    if (transfer.offer.node == node) bytes += transfer.unanswered_bytes + transfer.reading_bytes;
  }
  return bytes;
}

void SnapshotSender::NoteAnswer(uint64_t id, size_t bytes, Micros sent_at) {
  const auto found = transfers_.find(id);
  if (found == transfers_.end()) return;
  const raft::NodeId node = found->second.offer.node;
  paths_[node].window.Answered(bytes, BytesUnderWay(node), env_.clock->Monotonic() - sent_at);
  found->second.unanswered_bytes -= bytes;
  ReadInTurn(node);
}

void SnapshotSender::ChunkRead(uint64_t id, absl::StatusOr<std::string> chunk) {
  const auto found = transfers_.find(id);
  if (found == transfers_.end()) return;
  Transfer& transfer = found->second;
  Replica* replica = find_(transfer.group);
  if (replica == nullptr || !Names(replica->raft().configuration(), transfer.offer.to)) {
    return Finish(id, false, "the sender or the receiver is no member any more");
  }
  if (IsOutvoted(replica->soundness().doubt())) {
    return Finish(id, false, "the sender's rows differ from the others");
  }
  if (!chunk.ok()) {
    replica->FoundDamaged(chunk.status());
    return Finish(id, false, std::string(chunk.status().message()));
  }
  const uint64_t bytes = chunk->size();
  transfer.bytes += bytes;
  if (bytes < std::exchange(transfer.reading_bytes, 0)) {
    env_.executor->Post(lifetime_.Guard([this, node = transfer.offer.node] { ReadInTurn(node); }));
  }
  transfer.read_all = bytes == 0;
  if (transfer.read_all) copied_to_[transfer.group] = transfer.offer.to;
  if (bytes > 0) SendChunk(id, *std::move(chunk), false);
  auto go_on = lifetime_.Guard([this, id] {
    if (transfers_.contains(id)) transfers_.at(id).reading = false;
    Fill(id);
  });
  // Posted: the answer may be inline, and a large state must not recurse.
  if (transfer.hurries || !MayWait(*replica)) return env_.executor->Post(std::move(go_on));
  const auto cost = static_cast<Micros>(bytes * 1'000'000 / env_.options->balance.bytes_per_second);
  paid_until_ = std::max(paid_until_ + cost, env_.clock->Monotonic());
  env_.executor->At(paid_until_, lifetime_.Guard([this, bytes, go_on = std::move(go_on)]() mutable {
    env_.background->Await(
        kMoveAccount, env_.clock->Monotonic() + kMoveWaitLimit_us,
        [budget = env_.background, bytes, go_on = std::move(go_on)](int64_t advance) mutable {
          budget->Settle(kMoveAccount, advance, kSentAndStored * work_units::OfSentBytes(bytes));
          go_on();
        });
  }));
}

// Whether the group has all its voters, and they all work.
bool SnapshotSender::MayWait(const Replica& replica) const {
  return replica.raft().configuration().voters.size() >= env_.options->replication_factor &&
         std::ranges::all_of(replica.raft().progress(), [](const raft::Raft::Progress& member) {
           return !member.voter || (member.active && !member.needs_snapshot);
         });
}

uint64_t SnapshotSender::CopiedBytes(raft::GroupId group) const {
  uint64_t bytes = 0;
  for (const auto& [id, transfer] : transfers_)
    bytes += transfer.group == group ? transfer.bytes : 0;
  return bytes;
}

void SnapshotSender::SendChunk(uint64_t id, std::string chunk, bool last) {
  Transfer& transfer = transfers_.at(id);
  ++transfer.unanswered;
  const size_t bytes = chunk.size();
  transfer.unanswered_bytes += bytes;
  env_.metrics->snapshot_bytes_out += bytes;
  peer::Call call;
  peer::SnapshotChunk* message = call.mutable_snapshot_chunk();
  message->set_transfer(transfer.remote);
  message->set_sequence(++transfer.sequence);
  message->set_chunk(std::move(chunk));
  message->set_last(last);
  env_.transport->Call(
      transfer.offer.node, std::move(call), last ? kInstallTimeout_us : kChunkTimeout_us,
      lifetime_.Guard([this, id, last, bytes,
                       now = env_.clock->Monotonic()](absl::StatusOr<peer::Answer> answer) {
        if (answer.ok() && !last) NoteAnswer(id, bytes, now);
        ChunkAnswered(id, last, std::move(answer));
      }));
}

void SnapshotSender::ChunkAnswered(uint64_t id, bool last, absl::StatusOr<peer::Answer> answer) {
  const auto found = transfers_.find(id);
  if (found == transfers_.end()) return;
  if (const std::string problem = Problem(answer); !problem.empty()) {
    return Finish(id, false, problem);
  }
  --found->second.unanswered;
  if (last) return Finish(id, true, "");
  Fill(id);
}

void SnapshotSender::Finish(uint64_t id, bool ok, const std::string& why) {
  auto node = transfers_.extract(id);
  const Transfer& transfer = node.mapped();
  const raft::NodeId to = transfer.offer.node;
  std::erase(paths_[to].line, id);
  const auto shares_path = [to](const auto& other) { return other.second.offer.node == to; };
  if (std::ranges::none_of(transfers_, shares_path)) paths_.erase(to);
  Replica* replica = find_(transfer.group);
  if (ok) {
    ++sent_;
  } else {
    spdlog::info("snapshot_not_sent {} replica={} node={} reason=\"{}\"",
                 GroupInLog(transfer.group, ShownId(replica)), transfer.offer.to,
                 transfer.offer.node, why);
  }
  if (replica != nullptr) replica->SnapshotSent(transfer.offer.to, transfer.index, ok);
  env_.executor->Post(lifetime_.Guard([this, to] {
    ReadInTurn(to);
    StartNext();
  }));
}

}  // namespace fastpath::node
