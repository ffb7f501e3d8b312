// The form in which a barrier names a read of an index, or a part of a table's scan. It has
// `whole_partitions`, and keys whose partition is empty. Their sort keys are terms that every item
// of the answer fulfils:
//
//   index read := (name value)+ ("" range)?
//   scan       := "" first last
//
// `name` is that of an attribute. `value` is encoded, or empty if any value will do. `range` is as
// in barrier_range.h, and limits the last attribute. A scan reads the partitions with the hashes
// from `first` to `last`, which are decimal.
//
// A relay treats the barrier as a range, and demands the right to the whole table. If no row that
// is set aside can fulfil the terms, the pass has the barrier's AsideClearance.
//
// Never-change: the pair's notes have these hashes. Thread-safe: no state.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "partition/api.pb.h"
#include "partition/model/key.h"
#include "partition/requests/aside_hashes.h"
#include "partition/requests/barrier_range.h"

namespace fastpath::requests {

// A row has this hash if it is known which value it gives the attribute, or that it gives none.
inline uint64_t AsideKnows(std::string_view name) { return model::XxHash64(name, 0); }
// A row has this hash for its value as a key part, and for an empty part if it has any value.
inline uint64_t AsideHas(std::string_view name, std::string_view part) {
  return model::XxHash64(part, AsideKnows(name));
}

struct AsideTerm {
  uint64_t knows = 0;
  uint64_t has = 0;
};

inline void AddAsideTerm(api::BarrierRequest& barrier, const std::string& name,
                         const std::string& value) {
  barrier.set_whole_partitions(true);
  barrier.add_keys()->set_sort(name);
  barrier.add_keys()->set_sort(value);
}

inline bool NamesTerms(const api::BarrierRequest& barrier) {
  return NamesRange(barrier) && barrier.keys(0).partition().empty();
}

// Returns the pairs of name and value. Requires NamesTerms.
inline std::vector<AsideTerm> AsideTermsOf(const api::BarrierRequest& barrier) {
  std::vector<AsideTerm> terms;
  for (int i = 0; i + 1 < barrier.keys_size(); i += 2) {
    const std::string& name = barrier.keys(i).sort();
    if (name.empty()) break;
    const std::string& value = barrier.keys(i + 1).sort();
    std::string part;
    if (!value.empty() && !model::AppendEncodedKeyPart(part, value).ok()) part.clear();
    terms.push_back({AsideKnows(name), AsideHas(name, part)});
  }
  return terms;
}

inline uint64_t AsideClearance(const api::BarrierRequest& barrier) {
  uint64_t hash = kAsideJudgesIndexes;
  for (const api::Key& key : barrier.keys()) hash = model::XxHash64(key.sort(), hash);
  return hash;
}

}  // namespace fastpath::requests
