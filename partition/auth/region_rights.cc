#include "partition/auth/region_rights.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "partition/commands/limits.h"
#include "partition/model/global_table.h"

namespace fastpath::auth {
namespace {

constexpr size_t kNamedKeysLimit = 20;

// Such a table cannot open before it is global, so it has no items of its own.
bool IsLeftOfAJoin(const api::Table& table) {
  return !table.has_regions() && (table.restoring().starts_with(model::kJoinPrefix) ||
                                  table.restoring() == model::kAbandonedJoin);
}

std::optional<Verdict> AllowedIf(bool allowed) {
  return allowed ? std::optional(Verdict()) : std::nullopt;
}

}  // namespace

std::optional<Verdict> JudgePeer(const api::Request& request, TableFinder find) {
  if (request.has_read_states()) return Verdict();  // Only a global table has states.
  if (request.has_create_table()) {
    return AllowedIf(request.create_table().table().restoring().starts_with(model::kJoinPrefix));
  }
  const api::UpdateTableRequest& change = request.update_table();
  const bool updates =
      change.only_here() && (change.has_regions() || model::GoesToAllRegions(change));
  // The request runs later. Its space and revision tie it to the table that is judged here.
  if (request.table_space() == 0 || !(updates || request.has_delete_table())) return std::nullopt;
  const std::string& name = updates ? change.name() : request.delete_table().name();
  const api::Table* table = find(name);
  if (table == nullptr || table->space() != request.table_space()) {
    return Verdict{api::TABLE_NOT_FOUND, partition::TableNotFoundMessage(name)};
  }
  if (IsLeftOfAJoin(*table)) return Verdict();
  // A late or repeated step is no breach of rights: its sender must look again.
  const bool late = updates ? change.if_revision() != table->revision()
                            : table->restoring().starts_with(model::kJoinPrefix);
  if (late) {
    return Verdict{api::CONDITION_FAILED,
                   absl::StrCat("the table is at revision ", table->revision())};
  }
  return AllowedIf(updates && table->has_regions());
}

bool CopiesItems(const api::Request& request) {
  const api::UpdateTableRequest& change = request.update_table();
  return request.region().has_add() || request.region().has_rejoin() ||
         !change.regions().next().members().empty() || change.recovery_days() != 0 ||
         change.sql_copy() || change.write_behind().items() ||
         !change.write_behind().attributes().empty();
}

std::string WarningOfCopyingKeys(const google::protobuf::RepeatedPtrField<api::AccessKey>& keys,
                                 uint64_t now) {
  std::vector<std::string> ids;
  for (const api::AccessKey& key : keys) {
    if (key.copying_needs_read() || (key.expires() != 0 && key.expires() <= now)) continue;
    const Permit permit(std::make_shared<const api::Rights>(key.rights()));
    const auto reads = [&](const std::string& tables) { return permit.May(Right::kRead, tables); };
    if (!std::ranges::all_of(key.rights().manage(), reads)) ids.push_back(key.id());
  }
  if (ids.empty()) return "";
  if (const size_t count = ids.size(); count > kNamedKeysLimit) {
    ids.resize(kNamedKeysLimit);
    ids.push_back(absl::StrCat("and ", count - kNamedKeysLimit, " more"));
  }
  return absl::StrCat(
      "has older access keys that may copy tables to another region, an archive or PostgreSQL "
      "without the right to read them: ",
      absl::StrJoin(ids, ", "),
      ". Once all nodes are upgraded, give each its rights again with `fastpath key limit`");
}

}  // namespace fastpath::auth
