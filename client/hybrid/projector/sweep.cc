#include "client/hybrid/projector/sweep.h"

#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/stop.h"
#include "client/pages.h"

namespace fastpath::hybrid {
namespace {

absl::StatusOr<client::Projection> Gone(const BoundMapping& mapping, const client::Item& item,
                                        const Position& position) {
  const Mapping& rules = mapping.mapping();
  std::vector<client::Literal> key;
  for (const KeyRule& rule : rules.key) {
    const client::Value* const value = item.Find(rule.attribute);
    if (value == nullptr) return absl::InternalError("a scan gave an item without its key");
    key.emplace_back(*value);
  }
  client::Projection row{key.size() == 1 ? client::Key(rules.into, key[0])
                                         : client::Key(rules.into, key[0], key[1])};
  row.source = rules.name;
  row.position = position.Encode();
  row.owned = mapping.owned();
  row.gone = true;
  return row;
}

}  // namespace

absl::Status WaitForRoom(Projector& projector, const std::stop_token& stop) {
  while (!projector.WaitForRoom(kSlice)) {
    if (stop.stop_requested()) break;
  }
  return stop.stop_requested() ? StoppedError() : absl::OkStatus();
}

absl::Status WaitForAll(Projector& projector, const std::stop_token& stop) {
  return WaitForAll(projector, projector.Mark(), stop);
}

absl::Status WaitForAll(Projector& projector, uint64_t mark, const std::stop_token& stop) {
  while (!projector.WaitForAll(mark, kSlice)) {
    if (stop.stop_requested()) return StoppedError();
  }
  return absl::OkStatus();
}

absl::Status Sweep(client::Client& client, Projector& projector, const BoundMapping& mapping,
                   const Position& position, Counters& counters, const std::stop_token& stop) {
  const Mapping& rules = mapping.mapping();
  if (absl::Status status = WaitForAll(projector, stop); !status.ok()) return status;
  // Below the floor an item without a fence, which the mapping never wrote, refuses the change.
  const auto raised = client.RaiseFloor(rules.into, rules.name, position.Encode()).Wait();
  if (!raised.ok()) return ToStatus(raised.failure(), "forget deleted rows");

  std::vector<client::Path> keys;
  for (const KeyRule& rule : rules.key) {
    keys.push_back(client::Path{client::Path::Step(rule.attribute)});
  }
  client::Pages pages(client, rules.into, client::ScanOptions().Projection(keys));
  while (!pages.done()) {
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), absl::StrCat("scan ", rules.into));
    for (const client::Item& item : page->items) {
      absl::StatusOr<client::Projection> row = Gone(mapping, item, position);
      if (!row.ok()) return row.status();
      if (absl::Status status = WaitForRoom(projector, stop); !status.ok()) return status;
      ++counters.removed;
      projector.Submit({{.row = *std::move(row)}}, [](Projector::End) {});
    }
  }
  return DropNotes(projector, rules.name, position, stop);
}

absl::Status DropNotes(Projector& projector, const std::string& mapping, const Position& before,
                       const std::stop_token& stop) {
  if (absl::Status status = WaitForAll(projector, stop); !status.ok()) return status;
  for (Aside& note : projector.NotesBefore(mapping, before)) {
    if (absl::Status status = WaitForRoom(projector, stop); !status.ok()) return status;
    ++note.position.ordinal;  // A note that is written meanwhile stays.
    projector.Forget(mapping, {note.row}, note.position, [](Projector::End) {});
  }
  return WaitForAll(projector, stop);
}

absl::Status DropAllNotes(Projector& projector, const std::string& mapping,
                          const std::stop_token& stop) {
  return DropNotes(projector, mapping, {UINT32_MAX, UINT64_MAX, UINT64_MAX}, stop);
}

}  // namespace fastpath::hybrid
