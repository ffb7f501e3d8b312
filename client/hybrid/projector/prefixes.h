// The texts with which the parts of a mapping's keys begin. They tell the items of tenants that
// share a table apart. Pure.
#pragma once

#include <string>
#include <vector>

#include "client/hybrid/mapping/pair_config.h"
#include "client/item.h"

namespace fastpath::hybrid {

inline std::vector<std::string> PrefixesOf(const Mapping& mapping) {
  std::vector<std::string> prefixes;
  for (const KeyRule& rule : mapping.key) prefixes.push_back(rule.columns.prefix());
  return prefixes;
}

// Every key has an empty list of prefixes.
inline bool HasPrefixes(const client::Key& key, const std::vector<std::string>& prefixes) {
  const auto fits = [&](const client::Value& part, size_t i) {
    return i >= prefixes.size() || !part.is(model::Type::kString) ||
           part.text().starts_with(prefixes[i]);
  };
  return fits(key.partition, 0) && (!key.sort || fits(*key.sort, 1));
}

}  // namespace fastpath::hybrid
