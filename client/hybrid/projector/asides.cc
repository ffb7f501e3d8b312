#include "client/hybrid/projector/asides.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kAsidesLimit = 100'000;

}  // namespace

absl::Status Asides::Open() {
  const absl::StatusOr<std::vector<std::string>> names = records_.ListAside();
  if (!names.ok()) return names.status();
  std::lock_guard lock(mutex_);
  for (const std::string& name : *names) entries_.try_emplace(name);
  counters_.held = entries_.size();
  return absl::OkStatus();
}

void Asides::Put(Aside aside, Then then) {
  const std::string name = records_.AsideName(aside.mapping, aside.row);
  bool room = false;
  {
    std::lock_guard lock(mutex_);
    room = entries_.size() < kAsidesLimit || entries_.contains(name);
    if (room) entries_[name].writing = true;
    counters_.held = entries_.size();
  }
  if (room) return Write(std::move(aside), std::move(then));
  // Losing a row would be worse than being late: the stream waits until a person has made room.
  const client::Failure full{client::Outcome::kRefused, api::TOO_LARGE,
                             absl::StrCat(kAsidesLimit, " rows are set aside already; the next is ",
                                          aside.mapping, " ", aside.row, ": ", aside.reason)};
  retries_.Later(full, [this, aside = std::move(aside), then = std::move(then)]() mutable {
    Put(std::move(aside), std::move(then));
  });
}

void Asides::Write(Aside aside, Then then) {
  client::Operation<client::WriteAnswer> write = records_.SetAside(aside);
  std::move(write).Then([this, aside = std::move(aside), then = std::move(then)](
                            client::Result<client::WriteAnswer> result) mutable {
    if (retries_.closed()) return;
    if (!result.ok() && result.code() != api::CONDITION_FAILED) {
      return retries_.Later(result.failure(),
                            [this, aside = std::move(aside), then = std::move(then)]() mutable {
                              Write(std::move(aside), std::move(then));
                            });
    }
    if (result.ok()) {
      ++counters_.set_aside;
      spdlog::error("row_set_aside mapping={} row=\"{}\" reason=\"{}\"", aside.mapping, aside.row,
                    aside.reason);
    }
    const std::string name = records_.AsideName(aside.mapping, aside.row);
    Position settled;
    {
      std::lock_guard lock(mutex_);
      Entry& entry = entries_[name];
      settled = std::exchange(entry, {}).settled;
    }
    if (settled <= aside.position) return then();
    Clear({name}, settled, std::move(then));
  });
}

void Asides::Settle(const std::string& mapping, const std::vector<std::string>& names,
                    const Position& position, Then then) {
  std::vector<std::string> found;
  {
    std::lock_guard lock(mutex_);
    for (const std::string& row : names) {
      if (entries_.empty()) break;
      std::string name = records_.AsideName(mapping, row);
      const auto entry = entries_.find(name);
      if (entry == entries_.end()) continue;
      if (entry->second.writing) {
        entry->second.settled = std::max(entry->second.settled, position);
      } else {
        found.push_back(std::move(name));
      }
    }
  }
  Clear(std::move(found), position, std::move(then));
}

void Asides::Clear(std::vector<std::string> names, const Position& position, Then then) {
  if (names.empty()) return then();
  client::Operation<client::WriteAnswer> clear = records_.Clear(names.back(), position);
  std::move(clear).Then([this, names = std::move(names), position, then = std::move(then)](
                            client::Result<client::WriteAnswer> result) mutable {
    if (retries_.closed()) return;
    if (!result.ok() && result.code() != api::CONDITION_FAILED) {
      return retries_.Later(result.failure(), [this, names = std::move(names), position,
                                               then = std::move(then)]() mutable {
        Clear(std::move(names), position, std::move(then));
      });
    }
    if (result.ok()) {
      spdlog::info("row_taken_again name=\"{}\"", names.back());
      std::lock_guard lock(mutex_);
      entries_.erase(names.back());
      counters_.held = entries_.size();
    }
    names.pop_back();
    Clear(std::move(names), position, std::move(then));
  });
}

}  // namespace fastpath::hybrid
