#include "client/hybrid/projector/asides.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/rows/launch.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kAsidesLimit = 100'000;
constexpr size_t kAsidesOfEachMapping = 100;  // Even if other mappings have used up the limit.
constexpr size_t kReasonLimitBytes = 2000;    // A reason may quote a value of any size.
constexpr size_t kOlderItemsAtOnce = 64;
constexpr std::chrono::milliseconds kOlderItemLimit{1000};

}  // namespace

absl::Status Asides::Open() {
  std::unique_lock lock(mutex_);
  const uint64_t begun = writes_;
  lock.unlock();
  absl::flat_hash_map<Name, Aside> notes;
  const absl::Status status = ReadNotes(client_, records_.pair(), [&](Aside note) {
    notes.emplace(Name(std::move(note.mapping), std::move(note.row)),
                  Aside{.position = note.position, .key = note.key});
  });
  if (!status.ok()) return status;
  lock.lock();
  std::erase_if(entries_, [&](const auto& each) {
    const auto& [name, entry] = each;
    const bool gone = entry.writing == 0 && entry.written <= begun && !notes.contains(name);
    if (gone) RemoveKeyLocked(name, entry);
    return gone;
  });
  for (const auto& [name, note] : notes) {
    Entry& entry = NoteLocked(name, note);
    entry.admitted = true;
  }
  counters_.held = admitted_ = static_cast<size_t>(std::count_if(
      entries_.begin(), entries_.end(), [](const auto& each) { return each.second.admitted; }));
  admitted_by_mapping_.clear();
  for (const auto& [name, entry] : entries_) admitted_by_mapping_[name.first] += entry.admitted;
  return absl::OkStatus();
}

Asides::Entry& Asides::NoteLocked(const Name& name, const Aside& note) {
  const auto [place, added] = entries_.try_emplace(name);
  Entry& entry = place->second;
  if (!added) RemoveKeyLocked(name, entry);
  if (note.position >= entry.noted) entry.key = note.key;
  keys_.Add(name.first, entry.key);
  if (!entry.key.item.empty()) unread_.insert(name);
  entry.touched = Moment::clock::now();
  entry.noted = std::max(entry.noted, note.position);
  return entry;
}

void Asides::RemoveKeyLocked(const Name& name, const Entry& entry) {
  keys_.Remove(name.first, entry.key);
  unread_.erase(name);
}

bool Asides::Touch(const std::string& mapping, const std::vector<std::string>& names) {
  std::lock_guard lock(mutex_);
  if (entries_.empty()) return false;
  bool found = false;
  for (const std::string& row : names) {
    const auto place = entries_.find(Name(mapping, NotedRow(row)));
    if (place == entries_.end()) continue;
    place->second.touched = Moment::clock::now();
    found = true;
  }
  return found;
}

bool Asides::HasAny(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  const auto first = entries_.lower_bound(Name(mapping, ""));
  return first != entries_.end() && first->first.first == mapping;
}

std::vector<Aside> Asides::Before(const std::string& mapping, const Position& before) {
  std::vector<Aside> notes;
  std::lock_guard lock(mutex_);
  for (const auto& [name, entry] : entries_) {
    if (name.first != mapping || entry.noted >= before) continue;
    notes.push_back({mapping, name.second, entry.noted, {}, entry.key});
  }
  return notes;
}

std::optional<std::vector<uint64_t>> Asides::Hashes(const std::vector<std::string>& mappings) {
  std::lock_guard lock(mutex_);
  return keys_.Hashes(mappings);
}

bool Asides::Meets(const std::vector<std::string>& mappings, const ReadReach& read) {
  std::lock_guard lock(mutex_);
  return keys_.Meets(mappings, read);
}

// ----------------------------------------------------------------- older versions

absl::Status Asides::ReadItems(const std::string& table, const std::string& mapping, Moment round,
                               const std::stop_token& stop) {
  if (!HasUnread(mapping)) return absl::OkStatus();
  const char* const doing = "read the items of the rows that are set aside";
  const auto described = client_.DescribeTable(table, client::CallOptions(kOlderItemLimit)).Wait();
  if (!described.ok()) return ToStatus(described.failure(), doing);
  while (!stop.stop_requested()) {
    std::map<Name, Pending<client::GetAnswer>> reads;
    for (const auto& [name, key] : NextUnread(table, mapping, round)) {
      reads.emplace(name, Launch(client_.Get(key, client::GetOptions().Deadline(kOlderItemLimit))));
    }
    if (reads.empty()) break;
    for (auto& [name, read] : reads) {
      const client::Result<client::GetAnswer> got = read.get();
      if (!got.ok()) return ToStatus(got.failure(), doing);
      TakeItem(name, *described, got->item, round);
    }
  }
  return HasUnread(mapping) ? absl::AbortedError("a row has changed") : absl::OkStatus();
}

bool Asides::HasUnread(const std::string& mapping) {
  std::lock_guard lock(mutex_);
  const auto first = unread_.lower_bound(Name(mapping, ""));
  return first != unread_.end() && first->first == mapping;
}

std::vector<std::pair<Asides::Name, client::Key>> Asides::NextUnread(const std::string& table,
                                                                     const std::string& mapping,
                                                                     Moment round) {
  std::vector<std::pair<Name, client::Key>> next;
  std::lock_guard lock(mutex_);
  for (auto name = unread_.lower_bound(Name(mapping, "")); name != unread_.end(); ++name) {
    if (name->first != mapping || next.size() == kOlderItemsAtOnce) break;
    const Entry& entry = entries_.at(*name);
    if (entry.touched >= round) continue;
    next.emplace_back(*name, client::Key(table, entry.key.item[0]));
    if (entry.key.item.size() > 1) next.back().second.sort = entry.key.item[1];
  }
  return next;
}

void Asides::TakeItem(const Name& name, const api::Table& table,
                      const std::optional<client::Item>& item, Moment round) {
  std::lock_guard lock(mutex_);
  if (!unread_.contains(name)) return;
  Entry& entry = entries_.at(name);
  if (entry.touched >= round) return;
  RemoveKeyLocked(name, entry);
  entry.key = WithOlderItem(entry.key, table, item);
  keys_.Add(name.first, entry.key);
}

// ------------------------------------------------------------------ writing notes

void Asides::Put(Aside aside, const std::stop_token& drop, Then then) {
  const Name name(aside.mapping, NotedRow(aside.row));
  aside.row = name.second;
  aside.reason = AsUtf8(aside.reason.substr(0, kReasonLimitBytes));
  {
    std::lock_guard lock(mutex_);
    ++NoteLocked(name, aside).writing;
  }
  Admit(name, std::move(aside), drop, std::move(then));
}

void Asides::Admit(const Name& name, Aside aside, const std::stop_token& drop, Then then) {
  const bool dropped = drop.stop_requested();
  bool room = false;
  {
    std::lock_guard lock(mutex_);
    Entry& entry = entries_.at(name);
    size_t& own = admitted_by_mapping_[name.first];
    room = entry.admitted || admitted_ < kAsidesLimit || own < kAsidesOfEachMapping;
    if (room && !std::exchange(entry.admitted, true)) {
      ++own;
      counters_.held = ++admitted_;
    }
    if (!room && dropped && --entry.writing == 0) {
      RemoveKeyLocked(name, entry);
      entries_.erase(name);
    }
  }
  if (room) return Write(name, std::move(aside), std::move(then));
  if (dropped) return then();
  // Losing a row would be worse than being late: the mapping waits until a person has made room.
  const client::Failure full{client::Outcome::kRefused, api::TOO_LARGE,
                             absl::StrCat(kAsidesLimit, " rows are set aside already; the next is ",
                                          aside.mapping, " ", aside.row, ": ", aside.reason)};
  retries_.Later(full,
                 [this, name, drop, aside = std::move(aside), then = std::move(then)]() mutable {
                   Admit(name, std::move(aside), drop, std::move(then));
                 });
}

void Asides::Write(const Name& name, Aside aside, Then then) {
  client::Operation<client::WriteAnswer> write = records_.SetAside(aside);
  std::move(write).Then([this, name, aside = std::move(aside), then = std::move(then)](
                            client::Result<client::WriteAnswer> result) mutable {
    if (retries_.closed()) return;
    if (!result.ok() && result.code() != api::CONDITION_FAILED) {
      return retries_.Later(result.failure(), [this, name, aside = std::move(aside),
                                               then = std::move(then)]() mutable {
        Write(name, std::move(aside), std::move(then));
      });
    }
    if (result.ok()) {
      ++counters_.set_aside;
      spdlog::error("row_set_aside mapping={} row={} reason={}", aside.mapping, InQuotes(aside.row),
                    InQuotes(aside.reason));
    }
    OnWritten(name, std::move(then));
  });
}

// A deletion could overtake a write of the note. So the last Put does it for a Settle that came
// meanwhile.
void Asides::OnWritten(const Name& name, Then then) {
  std::unique_lock lock(mutex_);
  Entry& entry = entries_.at(name);
  entry.written = ++writes_;
  const bool outdated = --entry.writing == 0 && entry.noted < entry.settled;
  const Position settled = entry.settled;
  lock.unlock();
  outdated ? Clear({name}, settled, std::move(then)) : then();
}

// ----------------------------------------------------------------- removing notes

void Asides::Settle(const std::string& mapping, const std::vector<std::string>& names,
                    const Position& position, Then then) {
  std::vector<Name> found;
  {
    std::lock_guard lock(mutex_);
    for (const std::string& row : names) {
      if (entries_.empty()) break;
      const auto place = entries_.find(Name(mapping, NotedRow(row)));
      if (place == entries_.end()) continue;
      Entry& entry = place->second;
      entry.settled = std::max(entry.settled, position);
      if (entry.writing == 0 && entry.noted < position) found.push_back(place->first);
    }
  }
  Clear(std::move(found), position, std::move(then));
}

void Asides::Clear(std::vector<Name> names, const Position& position, Then then) {
  if (names.empty()) return then();
  const std::string key = records_.AsideName(names.back().first, names.back().second);
  records_.Clear(key, position)
      .Then([this, key, names = std::move(names), position,
             then = std::move(then)](client::Result<client::WriteAnswer> result) mutable {
        if (retries_.closed()) return;
        if (!result.ok() && result.code() != api::CONDITION_FAILED) {
          return retries_.Later(result.failure(), [this, names = std::move(names), position,
                                                   then = std::move(then)]() mutable {
            Clear(std::move(names), position, std::move(then));
          });
        }
        if (result.ok()) spdlog::info("row_taken_again name={}", InQuotes(key));
        OnCleared(names.back(), position);
        names.pop_back();
        Clear(std::move(names), position, std::move(then));
      });
}

// The row may have been set aside again while its old note was being deleted.
void Asides::OnCleared(const Name& name, const Position& position) {
  std::lock_guard lock(mutex_);
  const auto place = entries_.find(name);
  if (place == entries_.end() || place->second.writing > 0 || place->second.noted >= position)
    return;
  --admitted_by_mapping_[name.first];
  RemoveKeyLocked(name, place->second);
  entries_.erase(place);
  counters_.held = --admitted_;
}

}  // namespace fastpath::hybrid
