#include "client/hybrid/mapping/limits.h"

#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/owners.h"
#include "partition/model/project.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kTargetsLimit = 999;  // A cluster's tables, without the pair's own.

void CheckSharedTable(const std::vector<const BoundMapping*>& mappings,
                      std::vector<std::string>& broken) {
  api::Table table = mappings.front()->Definition();
  std::set<std::string> protect;
  const auto same = [](const auto& a, const auto& b) {
    return a.name() == b.name() && a.type() == b.type();
  };
  for (const BoundMapping* const each : mappings) {
    const api::Table own = each->Definition();
    if (table.ttl_attribute().empty()) table.set_ttl_attribute(own.ttl_attribute());
    if (!same(own.partition_key(), table.partition_key()) ||
        !same(own.sort_key(), table.sort_key()) ||
        (!own.ttl_attribute().empty() && own.ttl_attribute() != table.ttl_attribute())) {
      broken.push_back(absl::StrCat("mapping ", each->mapping().name, " gives the table ",
                                    table.name(),
                                    " another key or expiry than its other mappings"));
    }
    if (each->mapping().protect) protect.insert(each->owned().begin(), each->owned().end());
  }
  table.mutable_protected_attributes()->Assign(protect.begin(), protect.end());
  if (const absl::Status status = model::ValidateProtected(table); !status.ok()) {
    broken.push_back(absl::StrCat("the table ", table.name(),
                                  " cannot protect its mappings' attributes: ", status.message()));
  }
  if (const absl::Status status = CheckOwners(mappings); !status.ok()) {
    broken.emplace_back(status.message());
  }
}

}  // namespace

std::vector<std::string> BrokenLimits(const std::vector<Mapping>& mappings) {
  std::map<std::string, int> sources;
  for (const Mapping& mapping : mappings) ++sources[mapping.into];
  std::vector<std::string> broken;
  if (sources.size() > kTargetsLimit) {
    broken.push_back(absl::StrCat("the mappings write ", sources.size(),
                                  " tables, and a cluster has room for ", kTargetsLimit));
  }
  for (const auto& [table, count] : sources) {
    if (count <= model::kSourcesLimit) continue;
    broken.push_back(absl::StrCat(count, " mappings write the table ", table, ", which can have ",
                                  model::kSourcesLimit));
  }
  return broken;
}

std::vector<std::string> BrokenLimits(const std::vector<const BoundMapping*>& mappings) {
  std::map<std::string, std::vector<const BoundMapping*>> tables;
  for (const BoundMapping* const each : mappings) tables[each->mapping().into].push_back(each);
  std::vector<std::string> broken;
  for (const auto& [name, writers] : tables) CheckSharedTable(writers, broken);
  return broken;
}

}  // namespace fastpath::hybrid
