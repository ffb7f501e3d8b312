// The form in which a barrier names a read of an index. It has `whole_partitions`, and keys whose
// partition is empty. Their sort keys are terms that every item of the answer fulfils:
//
//   index read := (name value)+
//
// `name` is that of an attribute. `value` is encoded, or empty if any value will do.
//
// A relay treats the barrier as a range (barrier_range.h), and demands the right to the whole
// table. If no row that is set aside can fulfil the terms, the pass has their AsideClearance.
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

// The result is empty if the barrier has another form.
inline std::vector<AsideTerm> AsideTermsOf(const api::BarrierRequest& barrier) {
  std::vector<AsideTerm> terms;
  if (!NamesRange(barrier) || !barrier.keys(0).partition().empty()) return terms;
  for (int i = 0; i + 1 < barrier.keys_size(); i += 2) {
    const std::string& name = barrier.keys(i).sort();
    const std::string& value = barrier.keys(i + 1).sort();
    std::string part;
    if (!value.empty() && !model::AppendEncodedKeyPart(part, value).ok()) part.clear();
    terms.push_back({AsideKnows(name), AsideHas(name, part)});
  }
  return terms;
}

inline uint64_t AsideClearance(const std::vector<AsideTerm>& terms) {
  uint64_t hash = kAsideJudgesIndexes;
  for (const AsideTerm& term : terms) hash = AsideItem(hash, term.has);
  return hash;
}

}  // namespace fastpath::requests
