#include "client/hybrid/daemon/progress.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>

namespace fastpath::hybrid {
namespace {

// A wrong position loses rows for good, so a broken invariant ends the process.
void Check(bool holds, const char* what) {
  if (holds) return;
  std::fprintf(stderr, "broken invariant of hybrid::Progress: %s\n", what);
  std::abort();
}

}  // namespace

Progress::Ticket Progress::Begin(int64_t committed_us) {
  Check(!std::exchange(open_, true), "a transaction begins inside another");
  entries_.emplace_hint(entries_.end(), ++last_, Entry{1, received_, committed_us});
  return last_;
}

bool Progress::Sent(Ticket ticket, const std::string& mapping, size_t bytes) {
  Check(open_ && ticket == last_, "a change outside its transaction");
  Part& part = parts_[mapping];
  if (ticket <= part.forgotten) return false;
  const bool first = part.unwritten.empty();
  if (part.unwritten[ticket]++ == 0) ++entries_.rbegin()->second.holders;
  part.bytes += bytes;
  bytes_ += bytes;
  return first;
}

bool Progress::Written(Ticket ticket, const std::string& mapping, size_t bytes) {
  Part& part = parts_[mapping];
  if (ticket <= part.forgotten) return false;
  const auto found = part.unwritten.find(ticket);
  Check(found != part.unwritten.end(), "more rows written than sent");
  ++part.written;
  part.bytes -= bytes;
  bytes_ -= bytes;
  if (--found->second > 0) return false;
  const bool oldest = found == part.unwritten.begin();
  part.unwritten.erase(found);
  Release(ticket);
  return oldest;
}

void Progress::Forget(const std::string& mapping) {
  Part& part = parts_[mapping];
  for (const auto& [ticket, count] : part.unwritten) Release(ticket);
  bytes_ -= part.bytes;
  part = {.forgotten = last_};
}

void Progress::Commit(Lsn end) {
  Check(std::exchange(open_, false), "a commit without a transaction");
  received_ = std::max(received_, end);
  Release(last_);
}

void Progress::Keepalive(Lsn position) {
  if (!open_) received_ = std::max(received_, position);
}

void Progress::Release(Ticket ticket) {
  const auto entry = entries_.find(ticket);
  if (--entry->second.holders == 0) entries_.erase(entry);
}

std::optional<Lsn> Progress::Behind(const std::string& mapping) const {
  const auto found = parts_.find(mapping);
  if (found == parts_.end() || found->second.unwritten.empty()) return std::nullopt;
  return entries_.at(found->second.unwritten.begin()->first).before;
}

Progress::Late Progress::LateOf(const std::string& mapping, const Part& part) const {
  const Entry& oldest = entries_.at(part.unwritten.begin()->first);
  return {mapping, oldest.before, oldest.committed_us, part.written};
}

std::vector<Progress::Late> Progress::late() const {
  std::vector<Late> late;
  for (const auto& [mapping, part] : parts_) {
    if (!part.unwritten.empty()) late.push_back(LateOf(mapping, part));
  }
  return late;
}

std::optional<Progress::Late> Progress::InTheWayOf(const std::string& mapping) const {
  if (bytes_ < kBacklogLimitBytes) return std::nullopt;
  auto full = parts_.find(mapping);
  if (full == parts_.end() || full->second.bytes < kBacklogLimitBytes) {
    if (bytes_ < kAllBacklogsLimitBytes) return std::nullopt;
    full = std::max_element(parts_.begin(), parts_.end(), [](const auto& a, const auto& b) {
      return a.second.bytes < b.second.bytes;
    });
  }
  return LateOf(full->first, full->second);
}

}  // namespace fastpath::hybrid
