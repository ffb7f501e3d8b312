#include "node/background/index_fill.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "node/background/walk_end.h"
#include "node/replica/replica.h"
#include "partition/catalog/catalog.h"
#include "partition/model/key.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

// Recording progress rewrites the table's row and ends a chunk. A new leader repeats so many pages
// at most.
constexpr uint64_t kPagesPerProgress = 16;
// Half the backlog at which a fill pauses (replica/replica_outbox.cc).
constexpr size_t kUnawaitedLimit = 512;
constexpr size_t kUnawaitedLimitBytes = 2u << 20;

class FillWalk final : public TableWalker::Walk {
 public:
  FillWalk(storage::SpaceId space, const api::Index& index, WalkEnd end,
           std::set<storage::SpaceId>* ending, Metrics* metrics)
      : space_(space), index_(index), end_(std::move(end)), ending_(ending), metrics_(metrics) {}

  bool IsFor(const api::Index& index) const { return index_.space() == index.space(); }

  bool MakeCommand(const storage::ScanResult& page, command::Command& command) override {
    command::FillIndex& fill = *command.mutable_fill_index();
    for (const auto& [key, row] : page.rows) {
      if (end_.reached()) break;
      std::string_view item = row;
      // A damaged row is listed too, so that the apply reports the damage.
      if (!partition::TakeValueHeader(item).ok() || model::IndexKeyOfItem(index_, item)) {
        fill.add_keys(key);
      }
    }
    fill.set_space(space_);
    fill.set_index_space(index_.space());
    fill.set_through(end_.EndsWith(page, fill.keys_size()));
    if (end_.reached()) ending_->insert(index_.space());
    if (page.more && ++pages_ % kPagesPerProgress == 0)
      fill.set_fill_from(page.rows.back().first + '\0');
    return fill.keys_size() > 0 || fill.through() || !fill.fill_from().empty();
  }

  bool Applied(const command::Command& command) override {
    metrics_->index_filled_items += static_cast<uint64_t>(command.fill_index().keys_size());
    end_.Applied();
    return !command.fill_index().through();
  }

 private:
  const storage::SpaceId space_;
  const api::Index index_;
  WalkEnd end_;
  std::set<storage::SpaceId>* const ending_;
  Metrics* const metrics_;
  uint64_t pages_ = 0;
};

}  // namespace

IndexFill::IndexFill(const Environment& environment, TableWalker::Find find)
    : metrics_(environment.metrics), find_(std::move(find)), walker_(environment, find_, "fill") {}

void IndexFill::Allow(raft::GroupId group, const api::Table& table) {
  for (const api::Index& index : table.indexes()) allowed_[group].insert(index.space());
  Changed(group);
}

// A group drops the rows of an index that it does not have yet. Recorded progress proves that an
// earlier leader was allowed to begin.
bool IndexFill::MayFill(raft::GroupId group, const api::Index& index) const {
  const auto allowed = allowed_.find(group);
  return !index.partitioned() || !index.fill_from().empty() ||
         (allowed != allowed_.end() && allowed->second.contains(index.space()));
}

void IndexFill::Stop(raft::GroupId group) {
  allowed_.erase(group);
  walker_.Stop(group);
  // While an index is unfilled, the command that records its end may be in the log.
  const Replica* replica = find_(group);
  if (replica == nullptr || !replica->serving() ||
      std::ranges::none_of(replica->machine()->tables(), partition::FirstUnfilledIndex)) {
    ending_.erase(group);
  }
}

// A serving leader has applied all ends that earlier leaders proposed, and a later leader's end
// waits for all earlier writes. A long backlog makes writes wait all the same, or they would starve
// the fill.
bool IndexFill::CoversWrites(raft::GroupId group, storage::SpaceId space) const {
  const Replica* replica = find_(group);
  if (replica == nullptr || !replica->serving()) return false;
  const api::Table* table = replica->machine()->state().catalog.FindSpace(space);
  if (table == nullptr) return false;
  for (const api::Index& index : table->indexes()) {
    if (!index.partitioned() || index.async()) continue;
    if (index.state() != api::CREATING) return false;
    const auto ending = ending_.find(group);
    if (ending != ending_.end() && ending->second.contains(index.space())) return false;
  }
  const partition::Outbox::Backlog backlog = replica->machine()->outbox().BacklogOf(space);
  const KeyShare share = replica->key_share();
  return backlog.changes < share.Scale(kUnawaitedLimit) &&
         backlog.bytes < share.Scale(kUnawaitedLimitBytes);
}

void IndexFill::Changed(raft::GroupId group) {
  Replica* replica = find_(group);
  if (replica == nullptr || !replica->serving()) return Stop(group);
  // The newest index comes first, so that one on a small table does not wait for a long fill.
  const api::Table* table = nullptr;
  const api::Index* index = nullptr;
  for (const api::Table& each : replica->machine()->tables()) {
    const api::Index* unfilled = partition::FirstUnfilledIndex(each);
    if (unfilled == nullptr || !MayFill(group, *unfilled)) continue;
    if (index != nullptr && index->space() > unfilled->space()) continue;
    table = &each;
    index = unfilled;
  }
  if (index == nullptr) return Stop(group);
  const auto* walk = static_cast<const FillWalk*>(walker_.WalkOf(group));
  if (walk != nullptr && walk->IsFor(*index)) return;
  storage::KeyRange rest = replica->machine()->DataRange(table->space());
  rest.begin = std::max(rest.begin, index->fill_from());
  walker_.Start(group, std::move(rest),
                std::make_unique<FillWalk>(table->space(), *index, WalkEnd(*table, group, find_),
                                           &ending_[group], metrics_));
}

}  // namespace fastpath::node
