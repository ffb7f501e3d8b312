#include "client/hybrid/projector/sweep.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/prefixes.h"
#include "client/hybrid/rows/compare.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/state/adoptions.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/stop.h"
#include "client/internal/walk/blocking_walk.h"
#include "client/pages.h"
#include "partition/model/row_id.h"

namespace fastpath::hybrid {
namespace {

constexpr uint32_t kProbedPageItems = 500;
constexpr std::chrono::milliseconds kSharedSweepPatience{2000};

Position JustBelow(Position position) {
  if (position.ordinal > 0) return {position.generation, position.commit, position.ordinal - 1};
  return position.commit == 0 ? position
                              : Position{position.generation, position.commit - 1, UINT64_MAX};
}

// The deletions of one mapping.
class Sweeping {
 public:
  // `patience` limits its waits for the projector, and shrinks if it was not enough. Null: no
  // limit.
  Sweeping(Records& records, Projector& projector, const SweepTask& task, const Adoption& adoption,
           Counters& counters, std::stop_token stop, std::chrono::milliseconds* patience)
      : records_(records),
        client_(records.client()),
        projector_(projector),
        task_(task),
        rules_(task.binding->mapping.mapping()),
        owned_(task.binding->mapping.owned()),
        keys_(task.binding),
        position_(task.position),
        adoption_(adoption),
        adopts_(adoption.asked || adoption.restored),
        patience_(patience),
        counters_(counters),
        stop_(std::move(stop)),
        origin_(client_, rules_.name) {
    for (const std::string& name : adoption.formers) formers_.emplace_back(client_, name);
  }

  const SweepTask& task() const { return task_; }
  bool adopts() const { return adopts_; }
  // At the floor, an item without a fence refuses the deletion, and the others lose their fences.
  // Adopted items must take it. Then the floor stays below the deletions, and probes tell the
  // mapping's items from others.
  bool probes() const { return adopts_ || !formers_.empty(); }

  absl::Status Begin() {
    const absl::Status status = RaiseFloor(probes() ? JustBelow(position_) : position_);
    return status.ok() && rules_.has_drafts() ? SweepOwed() : status;
  }

  absl::Status Take(const std::vector<client::Item>& page, const std::vector<client::Key>& all) {
    if (absl::Status current = CheckCurrent(); !current.ok()) return current;
    std::vector<client::Item> items;
    absl::StatusOr<std::vector<client::Key>> keys = std::vector<client::Key>();
    for (size_t i = 0; i < all.size(); ++i) {
      if (!HasPrefixes(all[i], task_.prefixes)) continue;
      keys->push_back(all[i]);
      if (probes()) items.push_back(page[i]);
    }
    if (probes()) keys = OwnKeys(items, *keys);
    absl::Status status = keys.status();
    for (size_t i = 0; status.ok() && i < keys->size(); ++i) status = Delete((*keys)[i]);
    return status;
  }

  // Waits until the mapping's changes so far have ended.
  absl::Status Await() {
    const uint64_t mark = projector_.Mark();
    for (auto waited = kSlice; patience_ != nullptr && !stop_.stop_requested(); waited += kSlice) {
      if (projector_.WaitForAll(rules_.name, mark, kSlice)) break;
      if (waited < *patience_ || projector_.AwaitsFastpath(rules_.name)) continue;
      *patience_ /= 2;
      return absl::ResourceExhaustedError("its writes are late");
    }
    return stop_.stop_requested() ? StoppedError()
                                  : WaitForAll(projector_, rules_.name, mark, stop_);
  }

  absl::Status End() {
    if (adopted_ > 0) {
      spdlog::warn("adopted_items_removed mapping={} items={}", rules_.name, adopted_);
    }
    absl::Status status = probes() ? RaiseFloor(position_) : Await();
    status.Update(CheckCurrent());
    if (status.ok() && !projector_.NotesBefore(rules_.name, position_).empty()) {
      status = DropNotes(projector_, rules_.name, position_, stop_);
    }
    return status.ok() ? EndAdoption(records_, rules_.name, adoption_) : status;
  }

  absl::StatusOr<std::vector<client::Projection>> DeletionsOf(
      const std::vector<client::Item>& items, const std::vector<client::Key>& keys) {
    absl::StatusOr<std::vector<client::Key>> own = OwnKeys(items, keys);
    if (!own.ok()) return own.status();
    std::erase_if(*own, [&](const client::Key& key) { return !HasPrefixes(key, task_.prefixes); });
    std::vector<client::Projection> deletions;
    for (const client::Key& key : *own) deletions.push_back(DeletionOf(key));
    return deletions;
  }

 private:
  // A later repair refuses this sweep's deletions, so its own sweep has to adopt the items.
  absl::Status CheckCurrent() {
    return projector_.RefusesSnapshot(rules_.name, position_)
               ? absl::AbortedError("another repair has begun")
               : absl::OkStatus();
  }

  absl::Status RaiseFloor(const Position& floor) {
    if (absl::Status status = Await(); !status.ok()) return status;
    const auto raised = client_.RaiseFloor(rules_.into, rules_.name, floor.Encode()).Wait();
    return raised.ok() ? absl::OkStatus() : ToStatus(raised.failure(), "forget deleted rows");
  }

  client::Projection DeletionOf(const client::Key& key) const {
    client::Projection row = task_.binding->mapping.Deletion(key, position_);
    if (row.drafts) row.drafts->copy = true;
    return row;
  }

  absl::Status Delete(const client::Key& key) {
    const bool full = patience_ != nullptr && !projector_.WaitForRoom(rules_.name, {});
    absl::Status status = full ? Await() : WaitForRoom(projector_, rules_.name, stop_);
    if (!status.ok()) return status;
    ++counters_.removed;
    projector_.Submit({{.row = DeletionOf(key)}}, [](Projector::End) {});
    return absl::OkStatus();
  }

  // It has the key and the id of the row's item.
  client::Item StandInFor(const client::OwedRow& row) const {
    client::Item item;
    item.Set(rules_.key.front().attribute, row.key.partition);
    if (row.key.sort) item.Set(rules_.key.back().attribute, *row.key.sort);
    if (!row.row.empty()) item.Set(model::kRowAttribute, client::Value::String(row.row));
    return item;
  }

  // An owed row outlives its item's expiry, so the scan would miss it.
  absl::Status SweepOwed() {
    client::OwedOptions options;
    options.Rows(api::ReadOwedRequest::ALL).Limit(kProbedPageItems).FollowSplits();
    client::BlockingWalk walk(client_);
    while (const std::optional<WalkStep> step = walk.Next()) {
      const client::Result<client::OwedPage> page =
          client_.ReadOwed(rules_.into, step->range.group, options.After(step->after)).Wait();
      if (!walk.Advance(*step, page)) continue;
      std::vector<client::Item> items;
      std::vector<client::Key> keys;
      for (const client::OwedRow& row : page->rows) {
        items.push_back(StandInFor(row));
        keys.push_back(row.key);
      }
      if (absl::Status status = Take(items, keys); !status.ok()) return status;
    }
    return walk.failure() ? ToStatus(*walk.failure(), "read owed rows") : absl::OkStatus();
  }

  absl::StatusOr<std::vector<client::Key>> OwnKeys(const std::vector<client::Item>& items,
                                                   const std::vector<client::Key>& keys) {
    const absl::StatusOr<std::vector<FenceFacts>> fences = origin_.Fences(keys);
    if (!fences.ok()) return fences.status();
    std::vector<bool> renamed(keys.size());
    for (ItemOrigin& former : formers_) {
      const absl::StatusOr<std::vector<FenceFacts>> old = former.Fences(keys);
      if (!old.ok()) return old.status();
      for (size_t i = 0; i < keys.size(); ++i)
        renamed[i] = renamed[i] || ((*old)[i].exists && (*old)[i].cut == 0);
    }
    std::vector<client::Key> own;
    for (size_t i = 0; i < keys.size(); ++i) {
      if (!(*fences)[i].exists) {
        if (!renamed[i] && !(adopts_ && LooksLikeRow(items[i]))) continue;
        ++adopted_;
      }
      own.push_back(keys[i]);
    }
    return own;
  }

  bool LooksLikeRow(const client::Item& item) const {
    return keys_.ReadOfRow(item) && IsAdoptable(rules_, owned_, item);
  }

  Records& records_;
  client::Client& client_;
  Projector& projector_;
  const SweepTask& task_;
  const Mapping& rules_;
  const std::vector<std::string>& owned_;
  const KeyReader keys_;
  const Position position_;
  const Adoption adoption_;
  const bool adopts_;  // It takes all items that look like rows.
  std::chrono::milliseconds* const patience_;
  Counters& counters_;
  const std::stop_token stop_;
  ItemOrigin origin_;
  std::vector<ItemOrigin> formers_;  // Under the mapping's former names.
  uint64_t adopted_ = 0;
};

using Sweeps = std::list<Sweeping>;

// A sweep whose step fails gets its result, and leaves.
template <class Step>
void StepEach(Sweeps& sweeps, Step step) {
  sweeps.remove_if([&](Sweeping& sweep) {
    const absl::Status status = std::invoke(step, sweep);
    if (!status.ok()) sweep.task().done(status);
    return !status.ok();
  });
}

client::ScanOptions ScanFor(const Mapping& rules, const Sweeps& sweeps) {
  std::vector<client::Path> paths;
  for (const KeyRule& rule : rules.key) {
    paths.push_back(client::Path{client::Path::Step(rule.attribute)});
  }
  const bool alone = sweeps.size() == 1;
  const std::vector<std::string>& prefixes = sweeps.front().task().prefixes;
  client::Condition own;
  for (size_t i = 0; alone && i < std::min(prefixes.size(), paths.size()); ++i) {
    if (prefixes[i].empty() || rules.key[i].form == Form::kNumber) continue;
    own = own && client::Attr(paths[i]).BeginsWith(prefixes[i]);
  }
  client::ScanOptions options;
  options.Filter(own);
  if (std::ranges::none_of(sweeps, &Sweeping::adopts)) options.Projection(paths);
  if (!alone || sweeps.front().probes()) options.Limit(kProbedPageItems);
  return options;
}

absl::StatusOr<std::vector<client::Key>> ScannedKeys(const Mapping& rules,
                                                     const std::vector<client::Item>& items) {
  std::vector<client::Key> keys;
  for (const client::Item& item : items) {
    const client::Value* const first = item.Find(rules.key.front().attribute);
    const client::Value* const last = item.Find(rules.key.back().attribute);
    if (first == nullptr || last == nullptr) {
      return absl::InternalError("a scan gave an item without its key");
    }
    keys.push_back(first == last ? client::Key(rules.into, *first)
                                 : client::Key(rules.into, *first, *last));
  }
  return keys;
}

absl::Status SweepItems(client::Client& client, Sweeps& sweeps, const std::stop_token& stop) {
  const Mapping& rules = sweeps.front().task().binding->mapping.mapping();
  client::Pages pages(client, rules.into, ScanFor(rules, sweeps));
  while (!pages.done() && !sweeps.empty()) {
    if (stop.stop_requested()) return StoppedError();
    const client::Result<client::Page> page = pages.Next().Wait();
    if (!page.ok()) return ToStatus(page.failure(), absl::StrCat("scan ", rules.into));
    const absl::StatusOr<std::vector<client::Key>> keys = ScannedKeys(rules, page->items);
    if (!keys.ok()) return keys.status();
    // The windows of many mappings together would not limit the open deletions. So each page ends
    // before the next, and so does each mapping that may take a whole page.
    const bool shared = sweeps.size() > 1;
    StepEach(sweeps, [&](Sweeping& sweep) {
      const absl::Status status = sweep.Take(page->items, *keys);
      const bool takes_all = std::ranges::all_of(sweep.task().prefixes, &std::string::empty);
      return status.ok() && shared && takes_all ? sweep.Await() : status;
    });
    if (shared) StepEach(sweeps, &Sweeping::Await);
  }
  return absl::OkStatus();
}

absl::StatusOr<Adoption> SafeAdoption(Records& records, const Mapping& mapping, Notices& notices) {
  absl::StatusOr<Adoption> adoption = ReadAdoption(records, mapping.name);
  if (!adoption.ok() || adoption->token.empty()) return adoption;
  const absl::StatusOr<bool> shared =
      adoption->restored && !adoption->asked ? OtherPairWrites(records, mapping.into) : false;
  if (!shared.ok()) return shared.status();
  std::vector<std::string> warnings;
  if (*shared) {
    adoption->restored = false;
    warnings.push_back(absl::StrCat(
        "the restored table ", mapping.into,
        " may have items of deleted rows. Another pair writes ",
        "it too, so they stay. If that pair has other keys or attributes, run `fastpath-pair ",
        "backfill --adopt` for each mapping of both. It removes the mapped attributes from every ",
        "item whose key fits the mapping and has no row, whoever wrote it"));
  }
  notices.Warn("adoption of " + mapping.name, std::move(warnings));
  return adoption;
}

absl::Status CheckNotDropped(Projector& projector, const std::string& mapping) {
  return projector.HasDropped(mapping) ? absl::AbortedError("the mapping's writes were dropped")
                                       : absl::OkStatus();
}

}  // namespace

absl::Status WaitForRoom(Projector& projector, const std::string& mapping,
                         const std::stop_token& stop) {
  while (!projector.WaitForRoom(mapping, kSlice)) {
    if (stop.stop_requested()) break;
  }
  return stop.stop_requested() ? StoppedError() : CheckNotDropped(projector, mapping);
}

absl::Status WaitForAll(Projector& projector, const std::string& mapping,
                        const std::stop_token& stop) {
  return WaitForAll(projector, mapping, projector.Mark(), stop);
}

absl::Status WaitForAll(Projector& projector, const std::string& mapping, uint64_t mark,
                        const std::stop_token& stop) {
  while (!projector.WaitForAll(mapping, mark, kSlice)) {
    if (stop.stop_requested()) return StoppedError();
  }
  return CheckNotDropped(projector, mapping);
}

void SweepTogether(Records& records, Projector& projector, const std::vector<SweepTask>& tasks,
                   Counters& counters, const std::stop_token& stop) {
  std::chrono::milliseconds patience = kSharedSweepPatience;
  Sweeps sweeps;
  for (const SweepTask& task : tasks) {
    const absl::StatusOr<Adoption> adoption =
        stop.stop_requested()
            ? StoppedError()
            : SafeAdoption(records, task.binding->mapping.mapping(), counters.notices);
    if (adoption.ok()) {
      sweeps.emplace_back(records, projector, task, *adoption, counters, stop,
                          tasks.size() > 1 ? &patience : nullptr);
    } else {
      task.done(adoption.status());
    }
  }
  StepEach(sweeps, &Sweeping::Begin);
  if (sweeps.empty()) return;
  const absl::Status scanned = SweepItems(records.client(), sweeps, stop);
  for (Sweeping& sweep : sweeps) sweep.task().done(scanned.ok() ? sweep.End() : scanned);
}

absl::Status Sweep(Records& records, Projector& projector, const BindingPtr& binding,
                   const Position& position, Counters& counters, const std::stop_token& stop) {
  absl::Status result;
  const auto done = [&](const absl::Status& status) { result = status; };
  SweepTogether(records, projector, {{binding, position, {}, done}}, counters, stop);
  return result;
}

absl::StatusOr<SweepOfItems> PrepareSweepOfItems(Records& records, Projector& projector,
                                                 const SweepTask& task, Counters& counters) {
  const absl::StatusOr<Adoption> adoption =
      SafeAdoption(records, task.binding->mapping.mapping(), counters.notices);
  if (!adoption.ok()) return adoption.status();
  const auto kept = std::make_shared<SweepTask>(task);
  const auto sweep = std::make_shared<Sweeping>(records, projector, *kept, *adoption, counters,
                                                std::stop_token(), nullptr);
  return SweepOfItems([kept, sweep](const std::vector<client::Item>& items)
                          -> absl::StatusOr<std::vector<client::Projection>> {
    const auto keys = ScannedKeys(kept->binding->mapping.mapping(), items);
    if (!keys.ok()) return keys.status();
    return sweep->DeletionsOf(items, *keys);
  });
}

// The floor also stops a deposed daemon.
absl::Status ShutOutOlderRows(client::Client& client, Projector& projector, const Mapping& mapping,
                              const Position& position) {
  projector.RefuseSnapshotsBefore(mapping.name, position);
  const auto raised =
      client.RaiseFloor(mapping.into, mapping.name, JustBelow(position).Encode()).Wait();
  return raised.ok() ? absl::OkStatus() : ToStatus(raised.failure(), "refuse older rows");
}

absl::Status DropNotes(Projector& projector, const std::string& mapping, const Position& before,
                       const std::stop_token& stop) {
  if (absl::Status status = WaitForAll(projector, mapping, stop); !status.ok()) return status;
  for (Aside& note : projector.NotesBefore(mapping, before)) {
    if (absl::Status status = WaitForRoom(projector, mapping, stop); !status.ok()) return status;
    ++note.position.ordinal;  // A note that is written meanwhile stays.
    projector.Forget(mapping, {note.row}, note.position, [](Projector::End) {});
  }
  return WaitForAll(projector, mapping, stop);
}

absl::Status DropAllNotes(Projector& projector, const std::string& mapping,
                          const std::stop_token& stop) {
  return DropNotes(projector, mapping, {UINT32_MAX, UINT64_MAX, UINT64_MAX}, stop);
}

}  // namespace fastpath::hybrid
