#include "node/background/index_fill.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "node/replica/replica.h"
#include "partition/catalog/catalog.h"
#include "partition/model/key.h"

namespace fastpath::node {
namespace {

// Recording progress rewrites the table's row and ends a chunk. A new leader repeats so many pages
// at most.
constexpr uint64_t kPagesPerProgress = 16;

class FillWalk final : public TableWalker::Walk {
 public:
  FillWalk(storage::SpaceId space, const api::Index& index, Metrics* metrics)
      : space_(space), index_(index), metrics_(metrics) {}

  bool IsFor(const api::Index& index) const { return index_.space() == index.space(); }

  bool MakeCommand(const storage::ScanResult& page, command::Command& command) override {
    command::FillIndex& fill = *command.mutable_fill_index();
    for (const auto& [key, row] : page.rows) {
      std::string_view item = row;
      // A damaged row is listed too, so that the apply reports the damage.
      if (!partition::TakeValueHeader(item).ok() || model::IndexKeyOfItem(index_, item)) {
        fill.add_keys(key);
      }
    }
    fill.set_space(space_);
    fill.set_index_space(index_.space());
    fill.set_through(!page.more);
    if (page.more && ++pages_ % kPagesPerProgress == 0)
      fill.set_fill_from(page.rows.back().first + '\0');
    return fill.keys_size() > 0 || fill.through() || !fill.fill_from().empty();
  }

  bool Applied(const command::Command& command) override {
    metrics_->index_filled_items += static_cast<uint64_t>(command.fill_index().keys_size());
    return !command.fill_index().through();
  }

 private:
  const storage::SpaceId space_;
  const api::Index index_;
  Metrics* const metrics_;
  uint64_t pages_ = 0;
};

}  // namespace

// Each listed item costs every replica about as much as a write, so even light traffic comes first.
IndexFill::IndexFill(const Environment& environment, TableWalker::Find find)
    : metrics_(environment.metrics),
      find_(std::move(find)),
      walker_(environment, find_, TableWalker::Pace::kOneAtATime) {}

void IndexFill::Changed(raft::GroupId group) {
  Replica* replica = find_(group);
  if (replica == nullptr || !replica->serving()) return walker_.Stop(group);
  // The newest index comes first, so that one on a small table does not wait for a long fill.
  const api::Table* table = nullptr;
  const api::Index* index = nullptr;
  for (const api::Table& each : replica->machine()->tables()) {
    const api::Index* unfilled = partition::FirstUnfilledIndex(each);
    if (unfilled == nullptr || (index != nullptr && index->space() > unfilled->space())) continue;
    table = &each;
    index = unfilled;
  }
  if (index == nullptr) return walker_.Stop(group);
  const auto* walk = static_cast<const FillWalk*>(walker_.WalkOf(group));
  if (walk != nullptr && walk->IsFor(*index)) return;
  storage::KeyRange rest = replica->machine()->DataRange(table->space());
  rest.begin = std::max(rest.begin, index->fill_from());
  walker_.Start(group, std::move(rest),
                std::make_unique<FillWalk>(table->space(), *index, metrics_));
}

}  // namespace fastpath::node
