#include "client/hybrid/rows/items.h"

#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid {

using client::ProjectAnswer;
using client::Result;

absl::StatusOr<std::vector<client::BatchItem>> ReadItems(client::Client& client,
                                                         const std::vector<RowKey>& keys) {
  std::vector<client::BatchItem> items(keys.size());
  std::vector<size_t> left(keys.size());
  for (size_t i = 0; i < left.size(); ++i) left[i] = i;
  while (!left.empty()) {
    std::vector<client::Key> asked;
    for (const size_t i : left) asked.push_back(keys[i].item);
    const Result<client::BatchGetAnswer> answer = client.BatchGet(asked).Wait();
    if (!answer.ok()) return ToStatus(answer.failure(), "read items");
    std::vector<bool> done(left.size(), true);
    for (const client::BatchLeft& each : answer->unprocessed) {
      if (each.why.code != api::TOO_LARGE) return ToStatus(each.why, "read an item");
      done[each.index] = false;  // The others were large.
    }
    std::vector<size_t> again;
    for (size_t i = 0; i < left.size(); ++i) {
      if (done[i]) {
        items[left[i]] = answer->items[i];
      } else {
        again.push_back(left[i]);
      }
    }
    left = std::move(again);
  }
  return items;
}

// Asked by a row that changes nothing: older than every position that there is, and without
// attributes. STALE: the item remembers the mapping. TOO_OLD: it does not, and the floor, which is
// raised before, keeps the row from being taken.
absl::StatusOr<std::vector<RowKey>> ItemOrigin::Written(std::vector<RowKey> keys) {
  const std::string& source = binding_->name();
  const std::string oldest = Position{}.Encode();
  if (!floor_raised_ && !keys.empty()) {
    const std::string& table = binding_->mapping.mapping().into;
    const auto raised = client_.RaiseFloor(table, source, oldest).Wait();
    if (!raised.ok()) return ToStatus(raised.failure(), absl::StrCat("look at the table ", table));
    floor_raised_ = true;
  }
  std::mutex mutex;
  std::condition_variable all_answered;
  std::vector<std::optional<Result<ProjectAnswer>>> answers(keys.size());
  size_t unanswered = keys.size();
  for (size_t i = 0; i < keys.size(); ++i) {
    client_.Project({keys[i].item, source, oldest}).Then([&, i](Result<ProjectAnswer> answer) {
      std::lock_guard lock(mutex);
      answers[i] = std::move(answer);
      if (--unanswered == 0) all_answered.notify_one();
    });
  }
  {
    std::unique_lock lock(mutex);
    all_answered.wait(lock, [&] { return unanswered == 0; });
  }
  std::vector<RowKey> written;
  for (size_t i = 0; i < keys.size(); ++i) {
    const Result<ProjectAnswer>& answer = *answers[i];
    if (answer.code() == api::TOO_OLD) continue;
    if (!answer.ok()) return ToStatus(answer.failure(), "find the source of an item");
    written.push_back(std::move(keys[i]));
  }
  return written;
}

}  // namespace fastpath::hybrid
