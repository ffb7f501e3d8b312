#include "client/hybrid/sql/missed_names.h"

#include <algorithm>
#include <utility>

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::seconds kAwaitNamesFor{15};  // Enough to connect again and note them.
// A longer gap between two rounds may have held up the other daemons too.
constexpr std::chrono::seconds kCountedGapLimit{3};

}  // namespace

void MissedNames::Await(SqlCopies& copies, bool locked) {
  Clock::duration step{0};
  if (locked) {
    const Clock::time_point now = Clock::now();
    step = std::min<Clock::duration>(now - std::exchange(locked_at_, now), kCountedGapLimit);
  }
  const auto awaited = [step](const std::string& name, MissedFor& before, MissedFor& missed) {
    return (missed[name] = before[name] + step) < kAwaitNamesFor;
  };
  MissedFor tables = std::exchange(tables_, {});
  MissedFor choices = std::exchange(choices_, {});
  for (SqlCopy& copy : copies.all) {
    if (copy.unnamed()) continue;
    if (!copy.named) copy.named = awaited(copy.name(), tables, tables_);
    if (copy.choice && !copy.choice_named)
      copy.choice_named = awaited(copy.name(), choices, choices_);
  }
}

}  // namespace fastpath::hybrid
