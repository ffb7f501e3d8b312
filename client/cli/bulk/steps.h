// The parts that a bulk change and its undo share. For the main thread.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/arrivals.h"
#include "client/cli/context.h"

namespace fastpath::client::cli {

// So many items are read, saved and written together.
inline constexpr size_t kBulkBatchItems = 100;

// From now on SIGINT, SIGTERM and SIGHUP only set BulkInterrupted, so that a batch can end in
// order. A second signal of the same kind ends the process.
void CatchBulkInterrupts();
bool BulkInterrupted();

// Runs `count` operations at once, and returns their results in order. A budget slows them down,
// but does not end them.
template <class T>
std::vector<Result<T>> RunDespiteBudget(size_t count,
                                        const std::function<Operation<T>(size_t)>& make) {
  std::vector<Result<T>> results(count, Failure());
  Arrivals<T> arrivals;
  for (size_t i = 0; i < count; ++i) arrivals.Begin(i, make(i));
  while (arrivals.under_way() > 0) {
    auto [i, result] = arrivals.Take();
    if (result.refused() && result.failure().throttled && !BulkInterrupted()) {
      arrivals.Begin(i, make(i));
    } else {
      results[i] = std::move(result);
    }
  }
  return results;
}

// Requires that the item has the table's keys.
Key KeyOfBulkItem(const api::Table& table, const Item& item);
// Consistent reads of the items that have the keys of these. It fails if the table was made anew.
Result<std::vector<GetAnswer>> ReadAgain(Client& client, const api::Table& table,
                                         const std::vector<const Item*>& items);

// How a write makes sure that its item is still the one that was read.
enum class Guard { kVersion, kAttributes };

// Runs `count` writes as RunDespiteBudget does, by Guard::kVersion. Those that a group refuses
// because its command version is too old run again by Guard::kAttributes.
std::vector<Result<WriteAnswer>> RunGuarded(
    size_t count, const std::function<Operation<WriteAnswer>(size_t, Guard)>& make);

Condition StillHasVersion(uint64_t version);
// Compares the attributes. Those in `decisive` come first, and must stay absent if they are. It
// leaves out the attributes that exceed a condition's limits, and cannot see other new ones.
Condition StillIs(const api::Table& table, const Item& item, const std::set<std::string>& decisive);

// Whether a refusal concerns only its item, so that the others can go on.
bool ConcernsOneItem(const Failure& failure);
std::string WhyRefused(const Failure& failure);
// One line on stderr, with the item's key.
void ListSpared(const Context& context, const api::Table& table, const Item& item,
                const std::string& why);
// Says what writes mean in a table of the pair, or in a global table.
void NoteOtherStores(const api::Table& table);

}  // namespace fastpath::client::cli
