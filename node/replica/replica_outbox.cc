// Bounds the outbox: a leader refuses the commands that would add to one that is too long
// (partition/outbox/DESIGN.md "Delivering rows").

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/replica/replica.h"
#include "partition/state/group_state.h"

namespace fastpath::node {
namespace {

// These two limit a table in one group.
constexpr size_t kTableOutboxLimit = 10'000;
constexpr size_t kTableOutboxLimitBytes = 64u << 20;
constexpr size_t kNodeOutboxLimitBytes = 1u << 30;
// Writes queue behind the rows of background work, so that work pauses long before the limits.
constexpr size_t kBackgroundOutboxLimit = 1024;
constexpr size_t kBackgroundOutboxLimitBytes = 4u << 20;

// Returns the first table of the command for which `full` is true, or 0.
template <typename Full>
storage::SpaceId FirstWrittenTable(const command::Command& command, const Full& full) {
  const command::Transact& step = command.transact();
  for (const command::Write& write :
       step.has_begin() ? step.begin().writes() : step.prepare().writes()) {
    if (!write.has_check() && full(write.space())) return write.space();
  }
  const storage::SpaceId table =
      command.has_write() ? command.write().space() : command.load_rows().space();
  return table != 0 && full(table) ? table : 0;
}

// Only the tables of the command count, so that a dead index holds up no other table's work.
bool MustPause(const command::Command& background, const partition::Outbox& outbox,
               KeyShare share) {
  const auto is_long = [&](storage::SpaceId table) {
    const partition::Outbox::Backlog backlog = outbox.BacklogOf(table);
    return backlog.changes >= share.Scale(kBackgroundOutboxLimit) ||
           backlog.bytes >= share.Scale(kBackgroundOutboxLimitBytes);
  };
  if (background.has_merge()) {
    // A link must not starve behind clients' writes, nor fill the outbox until those are refused.
    const partition::Outbox::Backlog backlog = outbox.BacklogOf(background.merge().space());
    return backlog.changes >= share.Scale(kTableOutboxLimit) / 2 ||
           backlog.bytes >= share.Scale(kTableOutboxLimitBytes) / 2;
  }
  if (background.has_retime()) return is_long(background.retime().space());
  if (background.has_fill_index()) return is_long(background.fill_index().space());
  return std::ranges::any_of(background.purge().items(), [&](const command::Purge::Item& item) {
    const std::optional<storage::DataKeyParts> key = storage::ParseDataKey(item.key());
    return key.has_value() && is_long(key->space);
  });
}

}  // namespace

std::optional<Proposed> Replica::RefusalForOutbox(const command::Command& command) const {
  const partition::Outbox& outbox = machine_->outbox();
  if (outbox.empty()) return std::nullopt;
  if (command.has_purge() || command.has_retime() || command.has_fill_index() ||
      !command.merge().states().empty()) {
    if (!MustPause(command, outbox, key_share_)) return std::nullopt;
    return Proposed{.code = api::OVERLOADED, .message = "earlier index rows are under way"};
  }
  const bool node_full = env_.metrics->index_outbox_bytes >= kNodeOutboxLimitBytes;
  const storage::SpaceId space = FirstWrittenTable(command, [&](storage::SpaceId table) {
    const partition::Outbox::Backlog backlog = outbox.BacklogOf(table);
    return backlog.changes >= key_share_.Scale(kTableOutboxLimit) ||
           backlog.bytes >= key_share_.Scale(kTableOutboxLimitBytes) ||
           (node_full && backlog.changes > 0);
  });
  const api::Table* table = machine_->state().catalog.FindSpace(space);
  if (table == nullptr) return std::nullopt;
  return Proposed{.code = api::OVERLOADED,
                  .message = absl::StrCat("too many index rows of table ", table->name(),
                                          " wait for delivery to other groups"),
                  .lasting = true};
}

}  // namespace fastpath::node
