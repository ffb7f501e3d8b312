#include "client/hybrid/rows/items.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/position.h"
#include "client/hybrid/rows/launch.h"
#include "client/hybrid/state/records.h"
#include "client/pages.h"

namespace fastpath::hybrid {

using client::ProjectAnswer;
using client::Result;

absl::StatusOr<bool> HasItems(client::Client& client, const std::string& table) {
  client::Pages pages(client, table, client::ScanOptions().NoFresh().Limit(1));
  while (!pages.done()) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), absl::StrCat("look into the table ", table));
    if (page->scanned_count > 0) return true;
  }
  return false;
}

absl::StatusOr<std::vector<client::BatchItem>> ReadItems(client::Client& client,
                                                         const std::vector<RowKey>& keys) {
  std::vector<client::BatchItem> items(keys.size());
  std::vector<size_t> left(keys.size());
  for (size_t i = 0; i < left.size(); ++i) left[i] = i;
  while (!left.empty()) {
    std::vector<client::Key> asked;
    for (const size_t i : left) asked.push_back(keys[i].item);
    const Result<client::BatchGetAnswer> answer =
        client.BatchGet(asked, client::GetOptions().NoFresh()).Wait();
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

// The probe is a deletion that changes nothing: it owns no attributes, and is older than every row.
// A fence answers STALE. Without one, the floor answers TOO_OLD.
absl::StatusOr<std::vector<FenceFacts>> ProbeFences(client::Client& client,
                                                    const std::string& source,
                                                    const std::vector<client::Key>& keys) {
  std::vector<Pending<ProjectAnswer>> probes;
  for (const client::Key& key : keys) {
    probes.push_back(Launch(client.Project(
        {.key = key, .source = source, .position = Position{}.Encode(), .gone = true})));
  }
  std::vector<FenceFacts> fences;
  for (Pending<ProjectAnswer>& probe : probes) {
    const Result<ProjectAnswer> answer = probe.get();
    if (!answer.ok() && answer.code() != api::TOO_OLD) {
      return ToStatus(answer.failure(), "find the source of an item");
    }
    fences.push_back(answer.ok() ? FenceFacts{answer->stale, answer->cut} : FenceFacts());
  }
  return fences;
}

absl::StatusOr<std::vector<FenceFacts>> ItemOrigin::Fences(const std::vector<client::Key>& keys) {
  if (!floor_raised_ && !keys.empty()) {
    const std::string& table = keys.front().table;
    const auto raised = client_.RaiseFloor(table, source_, Position{}.Encode()).Wait();
    if (!raised.ok()) return ToStatus(raised.failure(), absl::StrCat("look at the table ", table));
    floor_raised_ = true;
  }
  return ProbeFences(client_, source_, keys);
}

}  // namespace fastpath::hybrid
