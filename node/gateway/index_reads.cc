#include "node/gateway/index_reads.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/gateway/call.h"
#include "partition/expression/evaluate.h"
#include "partition/model/codec.h"
#include "partition/model/index.h"
#include "partition/model/invalid.h"
#include "partition/model/key.h"

namespace fastpath::node::gateway {
namespace {

// Those of `names` that the index does not hold, for a message.
std::string UnprojectedNames(const api::Table& table, const api::Index& index,
                             const std::vector<std::string_view>& names) {
  std::set<std::string> lacking;
  for (const std::string_view name : names) {
    if (!model::IndexHolds(table, index, name)) lacking.emplace(name);
  }
  return absl::StrJoin(lacking, ", ");
}

}  // namespace

absl::StatusOr<const api::Index*> FindActiveIndex(const api::Table& table, std::string_view name) {
  const api::Index* index = model::FindIndex(table, name);
  if (index == nullptr || index->state() == api::DELETING) {
    return absl::FailedPreconditionError(model::NoSuchIndexMessage(name));
  }
  if (index->state() == api::CREATING) {
    return absl::FailedPreconditionError(absl::StrCat("Cannot read from backfilling ",
                                                      index->local() ? "local" : "global",
                                                      " secondary index: ", index->name()));
  }
  return index;
}

absl::Status CheckIndexProjects(const api::Table& table, const api::Index& index, bool whole_items,
                                const expression::Paths& projection, const api::Condition* filter) {
  if (index.local() || index.projection() == api::Index::ALL) return absl::OkStatus();
  const auto refuse = [](const auto&... words) {
    return Suspect(model::InvalidParameter(absl::StrCat(words...)));
  };
  if (whole_items) {
    return refuse("Select type ALL_ATTRIBUTES is not supported for global secondary index ",
                  index.name(), " because its projection type is not ALL");
  }
  std::vector<std::string_view> names;
  for (const api::Path& path : projection) names.push_back(path.steps(0).name());
  std::string lacking = UnprojectedNames(table, index, names);
  if (!lacking.empty()) {
    return refuse("Global secondary index ", index.name(), " does not project [", lacking, "]");
  }
  if (filter != nullptr) {
    lacking = UnprojectedNames(table, index, expression::AttributesOf(*filter));
  }
  if (lacking.empty()) return absl::OkStatus();
  return refuse("Secondary index ", index.name(),
                " does not project one or more filter attributes: [", lacking, "]");
}

absl::Status SplitStartKey(const model::Item& start, const api::Table& table,
                           const api::Index& index, api::Key& in_table, api::Key& in_index) {
  static constexpr char kInvalidStart[] = "The provided starting key is invalid";
  const std::pair<const api::KeyAttribute*, std::string*> parts[] = {
      {&table.partition_key(), in_table.mutable_partition()},
      {&table.sort_key(), in_table.mutable_sort()},
      {&index.partition_key(), in_index.mutable_partition()},
      {&index.sort_key(), in_index.mutable_sort()}};
  std::set<std::string_view> names;
  for (const auto& [attribute, encoded] : parts) {
    if (attribute->name().empty()) continue;
    const model::Value* value = start.Find(attribute->name());
    if (value == nullptr) return absl::FailedPreconditionError(kInvalidStart);
    if (!value->is(model::KeyModelType(attribute->type()))) {
      return absl::FailedPreconditionError(
          absl::StrCat(kInvalidStart, ": The provided key element does not match the schema"));
    }
    model::EncodeValue(*encoded, *value);
    names.insert(attribute->name());
  }
  return names.size() == start.size() ? absl::OkStatus()
                                      : absl::FailedPreconditionError(kInvalidStart);
}

}  // namespace fastpath::node::gateway
