// Answers the requests for digests, and for the rows behind them.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/replica/replica.h"
#include "node/replica/shown_id.h"
#include "partition/protocol/build_version.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

constexpr size_t kComparedPageBytes = 256u << 10;

const char* KindOfGroupRow(storage::KeyKind kind) {
  using storage::KeyKind;
  switch (kind) {
    case KeyKind::kLock:
    case KeyKind::kTransaction:
    case KeyKind::kEvenTokens:
    case KeyKind::kOddTokens:
      return "row of a transaction";
    case KeyKind::kRequest:
    case KeyKind::kEvenAnswers:
    case KeyKind::kOddAnswers:
      return "stored response";
    case KeyKind::kTtl:
      return "row of the expiry index";
    case KeyKind::kOutbox:
      return "pending index change";
    default:
      return "row of the group itself";
  }
}

void DescribeRow(const partition::Catalog& catalog, const storage::KeyValue& stored,
                 api::DigestResult::Row& row) {
  const std::optional<storage::DataKeyParts> key = storage::ParseDataKey(stored.first);
  if (!key) return row.set_kind(KindOfGroupRow(static_cast<storage::KeyKind>(stored.first[0])));
  if (const api::Table* owner = catalog.FindOwner(key->space)) {
    const auto index = std::ranges::find(owner->indexes(), key->space, &api::Index::space);
    return row.set_kind(
        index != owner->indexes().end()
            ? absl::StrCat("row of index ", index->name(), " of table ", owner->name())
            : absl::StrCat("stream record or other row of table ", owner->name()));
  }
  const api::Table* table = catalog.FindSpace(key->space);
  if (table == nullptr) return row.set_kind("row of a deleted table");
  row.set_kind("item of table " + table->name());
  std::string_view item = stored.second;
  const absl::StatusOr<partition::ValueHeader> header = partition::TakeValueHeader(item);
  if (!header.ok()) return;
  row.set_version(header->version);
  row.set_item(std::string(item));
}

std::vector<storage::KeyRange> RangesAsked(const std::vector<storage::KeyRange>& all,
                                           const api::DigestRequest::Rows& asked) {
  std::vector<storage::KeyRange> ranges;
  for (storage::KeyRange range : all) {
    range.begin = std::max(range.begin, asked.from());
    if (asked.described()) range.end = std::min(range.end, asked.from() + '\0');
    if (range.begin < range.end) ranges.push_back(std::move(range));
  }
  return ranges;
}

}  // namespace

// A replay passes points that were judged long ago.
void Replica::DigestApplied() {
  if (stopped() || machine_->applied().index <= soundness_.verdict().index()) return;
  digests_.Start(machine_->Pin());
  if (leader()) hooks_.rows_changed();
}

// A replica that serves no other request still tells its digests.
void Replica::Digest(const api::DigestRequest& request, ReplyDone done) {
  if (request.index() == 0) return BeginDigest(request.source_node(), std::move(done));
  if ((stopped() || !shunned_) && Unusable(done)) return;
  const peer::ReadDigestResult result = DigestAt(request.index(), peer::ReadDigest::ROUTINE);
  const Digests::Run* run = digests_.Ask(request.index());
  if (result.unreadable()) {
    return Refuse(api::INTERNAL, "it cannot read its rows: " + soundness_.condition().damage(),
                  done);
  }
  if (run == nullptr) return Refuse(api::NOT_READY, "no digest at that index here (yet)", done);
  if (!run->failure.ok()) {
    return Refuse(api::NOT_READY,
                  absl::StrCat("no digest at that index here, because ", run->failure.message()),
                  done);
  }
  if (request.has_rows()) return ReadComparedRows(*run, request.rows(), std::move(done));
  if (run->running()) {
    return Refuse(api::NOT_READY, absl::StrCat("its digest has read ", run->read_bytes, " bytes"),
                  done);
  }
  api::Reply reply;
  reply.mutable_digest()->set_index(request.index());
  reply.mutable_digest()->set_digest(*run->digest);
  std::move(done)(reply);
}

void Replica::BeginDigest(raft::NodeId source_node, ReplyDone done) {
  if (Unusable(done)) return;
  const auto& voters = raft().configuration().voters;
  const auto voter = std::ranges::find(voters, source_node, &raft::Member::node);
  if (source_node != 0 && leader() && voter == voters.end()) {
    return Refuse(api::INVALID,
                  absl::StrCat("node ", source_node, " has no voter of ", ShownName(*this)), done);
  }
  const Soundness::Order order{raft().last_index() + 1, voter == voters.end() ? 0 : voter->replica};
  command::Command command;
  command.mutable_digest();
  Propose(&command, [=, this, done = std::move(done)](const Proposed& result) mutable {
    if (result.code == api::NOT_LEADER) return NotLeader(done);
    if (result.code != api::OK) return Refuse(result.code, result.message, done);
    if (order.source != 0) soundness_.order = order;
    api::Reply reply;
    reply.mutable_digest()->set_index(order.index);
    reply.mutable_digest()->set_source_node(source_node);
    std::move(done)(reply);
  });
}

peer::ReadDigestResult Replica::DigestAt(raft::Index index, peer::ReadDigest::Need need) {
  peer::ReadDigestResult result;
  result.set_build(BuildName());
  result.set_installed_at(soundness_.condition().installed_at());
  if (index == 0) return result;
  group_.ApplyGathered();
  result.set_applied(machine_ == nullptr ? 0 : machine_->applied().index);
  const Digests::Run* run = digests_.Ask(index, need);
  if (soundness_.stalled() || soundness_.in_bad_file() || awaits_repair_until_ != 0 ||
      (run != nullptr && absl::IsDataLoss(run->failure))) {
    result.set_unreadable(soundness_.unreadable());
  } else if (run == nullptr) {
    result.set_pending(machine_ != nullptr && result.applied() < index && !stopped());
  } else {
    result.set_pending(run->running());
    result.set_read_bytes(run->read_bytes);
    if (run->digest) result.set_digest(*run->digest);
  }
  return result;
}

void Replica::ReadComparedRows(const Digests::Run& run, const api::DigestRequest::Rows& asked,
                               ReplyDone done) {
  if (run.view == nullptr) return Refuse(api::INVALID, "it no longer has the rows of then", done);
  auto answer = [this, described = asked.described(), done = std::move(done)](auto rows) mutable {
    if (!rows.ok()) return ReadFailed(rows.status(), done);
    api::Reply reply;
    api::DigestResult& result = *reply.mutable_digest();
    for (const storage::KeyValue& stored : *rows) {
      api::DigestResult::Row& row = *result.add_rows();
      storage::Digest hash;
      hash.Add(stored.second);
      row.set_key(stored.first);
      row.set_hash(hash.value());
      if (described) DescribeRow(machine_->state().catalog, stored, row);
    }
    std::move(done)(reply);
  };
  storage::RangeCursor::Next(
      std::make_shared<storage::RangeCursor>(env_.engine, run.view, RangesAsked(run.ranges, asked)),
      kComparedPageBytes, lifetime_.Guard(std::move(answer)));
}

}  // namespace fastpath::node
