// Says how much further a mapping must be served before its items have a commit.
//
// After a change of a joined row, a search finds its items in a later snapshot. The search misses
// an item that a later commit has unlinked, so this item is old until that commit is read too. That
// commit has changed a table nearer to the root, and its own search can miss the item again.
// Likewise, an item lacks its drafts if their reread finds that the row was replaced since.
//
// Pure. One owner at a time. Memory: kLimit searches for each mapping.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <map>
#include <string>

#include "client/hybrid/postgres/position.h"

namespace fastpath::hybrid {

struct LookAhead {
  Lsn first = 0;       // The first of the commits for which the search ran.
  Lsn end = 0;         // It saw no commit after this position.
  bool inner = false;  // It began at a table to which further tables are joined.
  size_t depth = 0;    // The most joins between a table of the query and the root.
};

class LookAheads {
 public:
  static constexpr size_t kLimit = 64;  // Past it, the two oldest count as one.

  // Raise uses only the last search that fits, so each one covers those before it.
  void Note(const std::string& mapping, LookAhead search) {
    std::deque<LookAhead>& searches = searches_[mapping];
    if (!searches.empty()) search.end = std::max(search.end, searches.back().end);
    searches.push_back(search);
    if (searches.size() <= kLimit) return;
    searches[1].first = std::min(searches[0].first, searches[1].first);
    searches[1].inner |= searches[0].inner;
    searches.pop_front();
  }

  // The mapping is served up to `position`, which this call has raised so often before. Returns the
  // next position to wait for, or `position` if there is none. "" stands for all mappings.
  Lsn Raise(const std::string& mapping, Lsn position, size_t raises) const {
    if (!mapping.empty()) {
      const auto found = searches_.find(mapping);
      return found == searches_.end() ? position : Raise(found->second, position, raises);
    }
    Lsn highest = position;
    for (const auto& each : searches_) {
      highest = std::max(highest, Raise(each.second, position, raises));
    }
    return highest;
  }

 private:
  static Lsn Raise(const std::deque<LookAhead>& searches, Lsn position, size_t raises) {
    const auto last = std::find_if(searches.rbegin(), searches.rend(), [&](const LookAhead& each) {
      return each.first <= position && raises < each.depth && (raises == 0 || each.inner);
    });
    return last == searches.rend() ? position : std::max(position, last->end);
  }

  std::map<std::string, std::deque<LookAhead>> searches_;
};

}  // namespace fastpath::hybrid
