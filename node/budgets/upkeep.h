// Tells the work of `fastpath-pair` from users' requests. It spends no table's budget.
#pragma once

#include <string_view>

#include "partition/api.pb.h"
#include "partition/auth/permit.h"
#include "partition/model/project.h"

namespace fastpath::node {

// Any client can mark a read, so the mark counts only with a right that ordinary keys lack. On a
// write it has another meaning. `permit` returns the caller's, and is rarely called.
template <class GetPermit>
bool IsUpkeep(const api::Request& request, bool write, std::string_view table, GetPermit permit) {
  if (table == model::kPairStateTable) return permit().MayProjectOrManageAnyTable();
  if (write || !request.background()) return false;
  const auth::Permit rights = permit();
  return rights.May(auth::Right::kProject, table) || rights.May(auth::Right::kManage, table);
}

}  // namespace fastpath::node
