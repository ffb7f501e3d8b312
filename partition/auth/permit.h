// The rights of one caller, for nodes and gateways to check. Pure. Value type, cheap to copy.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "partition/api.pb.h"
#include "partition/auth/partition_rights.h"

namespace fastpath::auth {

inline constexpr size_t kRightsLimitBytes = 2048;  // Encoded. Part of command version 11.

// On a table. kDescribe comes with each of the others, and with the cluster's VIEW.
enum class Right { kDescribe, kRead, kWrite, kManage, kProject, kReplicate };

class Permit {
 public:
  Permit() = default;  // No rights.
  // `limit`: of temporary credentials, or null. A right must be in both. `older`: the key is from
  // before AccessKey.copying_needs_read.
  explicit Permit(std::shared_ptr<const api::Rights> rights,
                  std::shared_ptr<const api::Rights> limit = nullptr, bool older = false)
      : rights_(std::move(rights)), limit_(std::move(limit)), older_(older) {}
  static const Permit& All();

  // On the whole table. With "*" for `table`: on all tables.
  bool May(Right right, std::string_view table) const;
  // On these items of the table.
  bool May(Right right, std::string_view table, const Reach& reach) const;
  // On the whole table or on some of its items. This alone never allows reaching an item.
  bool MayInPart(Right right, std::string_view table) const;
  bool May(api::Rights::Cluster level) const;
  // Whether a caller that manages the table may also send its items elsewhere.
  bool MayCopy(std::string_view table) const;
  bool MayProjectOrManageAnyTable() const;

 private:
  template <class Test>
  bool Both(Test grants) const {
    return rights_ != nullptr && grants(*rights_) && (limit_ == nullptr || grants(*limit_));
  }

  std::shared_ptr<const api::Rights> rights_;
  std::shared_ptr<const api::Rights> limit_;
  bool older_ = false;
};

absl::Status CheckRights(const api::Rights& rights);

// For people: "read shop*, users; cluster view".
std::string InWords(const api::Rights& rights);
// The messages of ACCESS_DENIED.
std::string Lacks(Right right, std::string_view table);
std::string LacksOtherItems(Right right, std::string_view table);  // It has the right in part.
std::string Lacks(api::Rights::Cluster level);

}  // namespace fastpath::auth
