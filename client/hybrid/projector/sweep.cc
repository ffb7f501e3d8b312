#include "client/hybrid/projector/sweep.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/rows/compare.h"
#include "client/hybrid/rows/items.h"
#include "client/hybrid/state/adoptions.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/workers/stop.h"
#include "client/pages.h"
#include "client/walk/blocking_walk.h"

namespace fastpath::hybrid {
namespace {

constexpr uint32_t kProbedPageItems = 500;

Position JustBelow(Position position) {
  if (position.ordinal > 0) return {position.generation, position.commit, position.ordinal - 1};
  return position.commit == 0 ? position
                              : Position{position.generation, position.commit - 1, UINT64_MAX};
}

// The deletions of one sweep.
class Sweeping {
 public:
  Sweeping(client::Client& client, Projector& projector, const BindingPtr& binding,
           const Position& position, const Adoption& adoption, Counters& counters,
           std::stop_token stop)
      : client_(client),
        projector_(projector),
        rules_(binding->mapping.mapping()),
        owned_(binding->mapping.owned()),
        keys_(binding),
        position_(position),
        adopts_(adoption.asked || adoption.restored),
        counters_(counters),
        stop_(std::move(stop)),
        origin_(client, rules_.name) {
    if (!adoption.former.empty()) former_.emplace(client, adoption.former);
  }

  // At the floor, an item without a fence refuses the deletion, and the others lose their fences.
  // Adopted items must take it, and drafts need the fence until they are gone. Then the floor stays
  // below the deletions, and probes tell the mapping's items from others.
  absl::Status Run(const std::vector<std::string>& prefixes) {
    const bool probes = adopts_ || former_ || rules_.Seeds();
    absl::Status status = rules_.EndsDrafts() ? SweepOwed() : absl::OkStatus();
    if (status.ok()) status = RaiseFloor(probes ? JustBelow(position_) : position_);
    if (status.ok()) status = SweepItems(probes, prefixes);
    if (adopted_ > 0) {
      spdlog::warn("adopted_items_removed mapping={} items={}", rules_.name, adopted_);
    }
    return status.ok() && probes ? RaiseFloor(position_) : status;
  }

  // Requires the lowest position, so that no row is deleted.
  absl::Status RunForDrafts() {
    const absl::Status status = SweepOwed();
    return status.ok() ? WaitForAll(projector_, rules_.name, stop_) : status;
  }

 private:
  absl::Status RaiseFloor(const Position& floor) {
    if (absl::Status status = WaitForAll(projector_, rules_.name, stop_); !status.ok())
      return status;
    const auto raised = client_.RaiseFloor(rules_.into, rules_.name, floor.Encode()).Wait();
    return raised.ok() ? absl::OkStatus() : ToStatus(raised.failure(), "forget deleted rows");
  }

  absl::Status Delete(const client::Key& key, const Position& position) {
    if (absl::Status status = WaitForRoom(projector_, rules_.name, stop_); !status.ok())
      return status;
    ++counters_.removed;
    client::Projection row{key, rules_.name, position.Encode(), owned_};
    row.gone = true;
    projector_.Submit({{.row = std::move(row)}}, [](Projector::End) {});
    return absl::OkStatus();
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
      std::vector<client::Key> keys;
      for (const client::OwedRow& row : page->rows) keys.push_back(row.key);
      const absl::StatusOr<std::vector<FenceFacts>> fences = origin_.Fences(keys);
      absl::Status status = fences.status();
      for (size_t i = 0; status.ok() && i < keys.size(); ++i) {
        // A deleted row keeps its cut. A stale deletion still makes the seeder look at it.
        const FenceFacts& fence = (*fences)[i];
        if (!fence.exists || (fence.cut == 0 && position_ == Position{})) continue;
        status = Delete(keys[i], fence.cut == 0 ? position_ : Position{});
      }
      if (!status.ok()) return status;
    }
    return walk.failure() ? ToStatus(*walk.failure(), "read owed rows") : absl::OkStatus();
  }

  absl::Status SweepItems(bool probes, const std::vector<std::string>& prefixes) {
    std::vector<client::Path> paths;
    for (const KeyRule& rule : rules_.key) {
      paths.push_back(client::Path{client::Path::Step(rule.attribute)});
    }
    client::Condition own;
    for (size_t i = 0; i < std::min(prefixes.size(), paths.size()); ++i) {
      if (!prefixes[i].empty()) own = own && client::Attr(paths[i]).BeginsWith(prefixes[i]);
    }
    client::ScanOptions options;
    options.Filter(own);
    if (!adopts_) options.Projection(paths);
    if (probes) options.Limit(kProbedPageItems);
    for (client::Pages pages(client_, rules_.into, options); !pages.done();) {
      if (stop_.stop_requested()) return StoppedError();
      const client::Result<client::Page> page = pages.Next().Wait();
      if (!page.ok()) return ToStatus(page.failure(), absl::StrCat("scan ", rules_.into));
      absl::StatusOr<std::vector<client::Key>> keys = KeysOf(page->items);
      if (keys.ok() && probes) keys = OwnKeys(page->items, *keys);
      if (!keys.ok()) return keys.status();
      for (const client::Key& key : *keys) {
        if (absl::Status status = Delete(key, position_); !status.ok()) return status;
      }
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<client::Key>> KeysOf(const std::vector<client::Item>& items) const {
    std::vector<client::Key> keys;
    for (const client::Item& item : items) {
      const client::Value* const first = item.Find(rules_.key.front().attribute);
      const client::Value* const last = item.Find(rules_.key.back().attribute);
      if (first == nullptr || last == nullptr) {
        return absl::InternalError("a scan gave an item without its key");
      }
      keys.push_back(first == last ? client::Key(rules_.into, *first)
                                   : client::Key(rules_.into, *first, *last));
    }
    return keys;
  }

  absl::StatusOr<std::vector<client::Key>> OwnKeys(const std::vector<client::Item>& items,
                                                   const std::vector<client::Key>& keys) {
    const absl::StatusOr<std::vector<FenceFacts>> fences = origin_.Fences(keys);
    if (!fences.ok()) return fences.status();
    const absl::StatusOr<std::vector<FenceFacts>> old = former_ ? former_->Fences(keys) : fences;
    if (!old.ok()) return old.status();
    std::vector<client::Key> own;
    for (size_t i = 0; i < keys.size(); ++i) {
      if (!(*fences)[i].exists) {
        const bool renamed = (*old)[i].exists && (*old)[i].cut == 0;
        if (!renamed && !(adopts_ && LooksLikeRow(items[i]))) continue;
        ++adopted_;
      }
      own.push_back(keys[i]);
    }
    return own;
  }

  bool LooksLikeRow(const client::Item& item) const {
    return keys_.Read(item) && (rules_.exists.empty() ? HasPartOfRow(rules_, owned_, item)
                                                      : ClaimsRow(rules_, owned_, item));
  }

  client::Client& client_;
  Projector& projector_;
  const Mapping& rules_;
  const std::vector<std::string>& owned_;
  const KeyReader keys_;
  const Position position_;
  const bool adopts_;  // It takes all items that look like rows.
  Counters& counters_;
  const std::stop_token stop_;
  ItemOrigin origin_;
  std::optional<ItemOrigin> former_;  // Under the mapping's former name.
  uint64_t adopted_ = 0;
};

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
        "backfill --adopt` for each mapping of both"));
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

absl::Status Sweep(Records& records, Projector& projector, const BindingPtr& binding,
                   const Position& position, Counters& counters, const std::stop_token& stop,
                   const std::vector<std::string>& prefixes) {
  const absl::StatusOr<Adoption> adoption =
      SafeAdoption(records, binding->mapping.mapping(), counters.notices);
  if (!adoption.ok()) return adoption.status();
  absl::Status status = WaitForAll(projector, binding->name(), stop);
  if (status.ok()) {
    status = Sweeping(records.client(), projector, binding, position, *adoption, counters, stop)
                 .Run(prefixes);
  }
  if (status.ok()) status = DropNotes(projector, binding->name(), position, stop);
  return status.ok() ? EndAdoption(records, binding->name(), *adoption) : status;
}

absl::Status EndLeftDrafts(Records& records, Projector& projector, const BindingPtr& binding,
                           Counters& counters, const std::stop_token& stop) {
  return Sweeping(records.client(), projector, binding, {}, {}, counters, stop).RunForDrafts();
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
