#include "partition/auth/needs.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "partition/auth/region_rights.h"
#include "partition/model/codec.h"
#include "partition/model/index.h"
#include "partition/model/key_schema.h"
#include "partition/requests/traits.h"

namespace fastpath::auth {
namespace {

// Collects the first right that the caller lacks.
class Needs {
 public:
  Needs(const Permit& permit, TableFinder find) : permit_(permit), find_(find) {}

  const Permit& permit() const { return permit_; }

  // On the whole table. A rule opens a request to rights by partition key only by using AddItems.
  void Add(Right right, std::string_view table) {
    if (!permit_.May(right, table)) Deny(right, table);
  }
  void AddItems(Right right, std::string_view table, const Reach& reach) {
    if (!permit_.May(right, table, reach)) Deny(right, table);
  }
  void AddInPart(Right right, std::string_view table) {
    if (!permit_.MayInPart(right, table)) Deny(right, table);
  }
  void Add(api::Rights::Cluster level) {
    if (!permit_.May(level)) Refuse(api::ACCESS_DENIED, Lacks(level));
  }

  // Returns the table if the caller has the right on some of its items only. Otherwise the keys do
  // not matter, and this has added the right on the whole table.
  const api::Table* IfConfined(Right right, std::string_view table) {
    if (permit_.May(right, table)) return nullptr;
    if (permit_.MayInPart(right, table)) return Find(table);
    Deny(right, table);
    return nullptr;
  }
  // On the whole table, unless the request is one that `replicate` covers.
  void AddUnlessPeer(Right right, std::string_view table, const api::Request& request) {
    const bool may_copy = !CopiesItems(request) || permit_.MayCopy(table);
    if (may_copy && permit_.May(right, table)) return;
    if (permit_.May(Right::kReplicate, table)) {
      if (auto verdict = JudgePeer(request, find_)) {
        return Refuse(verdict->code, std::move(verdict->message));
      }
    }
    if (!permit_.May(right, table)) return Deny(right, table);
    Refuse(api::ACCESS_DENIED,
           Lacks(Right::kRead, table) + ", and this change would copy its items elsewhere");
  }
  void AddProjectIfDemanded(std::string_view table) {
    if (permit_.May(Right::kProject, table)) return;
    const api::Table* found = Find(table);
    if (found != nullptr && found->needs_project_right()) Deny(Right::kProject, table);
  }

  // A lacking right goes before a missing table, which a caller without the right must not learn.
  void Refuse(api::Code code, std::string why) {
    const bool goes_before = code == api::ACCESS_DENIED && verdict_.code != api::ACCESS_DENIED;
    if (verdict_.code == api::OK || goes_before) verdict_ = {code, std::move(why)};
  }
  Verdict Take() { return std::move(verdict_); }

 private:
  void Deny(Right right, std::string_view table) {
    if (verdict_.code == api::ACCESS_DENIED) return;
    Refuse(api::ACCESS_DENIED,
           permit_.MayInPart(right, table) ? LacksOtherItems(right, table) : Lacks(right, table));
  }
  const api::Table* Find(std::string_view name) {
    if (verdict_.code != api::OK) return nullptr;
    const api::Table* table = find_(name);
    if (table == nullptr) {
      Refuse(api::TABLE_NOT_FOUND, absl::StrCat("there is no table \"", std::string(name), "\""));
    }
    return table;
  }

  const Permit& permit_;
  const TableFinder find_;
  Verdict verdict_;
};

Reach ReachOf(const api::Key& key) { return {key.partition(), key.sort(), key.sort()}; }

// A barrier for single items tells its caller no more than the condition of a write. So the right
// to write suffices for it.
void AddBarrier(const api::BarrierRequest& barrier, std::string_view table, Needs& needs) {
  const bool of_items =
      !barrier.whole_partitions() && barrier.keys_size() + barrier.reads_size() > 0;
  const auto right = [&](bool may_write) {
    const bool of_write = barrier.needs_rows() || (may_write && of_items);
    return of_write ? Right::kWrite : Right::kRead;
  };
  for (const api::Key& key : barrier.keys()) {
    const Reach reach = ReachOf(key);
    needs.AddItems(right(needs.permit().May(Right::kWrite, table, reach)), table, reach);
  }
  needs.AddInPart(right(needs.permit().MayInPart(Right::kWrite, table)), table);
}

// The next two are for api::WriteRequest and api::TransactItem.
template <class Write>
Reach ReachOfWrite(const api::Table& table, const Write& write) {
  if (write.has_update()) return ReachOf(write.update().key());
  if (write.has_delete_()) return ReachOf(write.delete_().key());
  if (write.has_project()) return ReachOf(write.project().key());
  const std::string& item = write.put().item();
  const std::string& sort_name = table.sort_key().name();
  const std::string_view sort = sort_name.empty() ? "" : model::FindEncoded(item, sort_name);
  return {model::FindEncoded(item, table.partition_key().name()), sort, sort};
}

template <class Write>
void AddWrite(const Write& write, Needs& needs) {
  const auto add = [&](Right right) {
    if (const api::Table* table = needs.IfConfined(right, write.table())) {
      needs.AddItems(right, write.table(), ReachOfWrite(*table, write));
    }
  };
  const auto returns_item = [](const auto& change) {
    return change.return_values() != api::NONE || change.return_item_on_failure();
  };
  add(Right::kWrite);
  if (returns_item(write.put()) || returns_item(write.update()) || returns_item(write.delete_())) {
    add(Right::kRead);
  }
  if (write.has_project()) needs.AddProjectIfDemanded(write.table());
}

void AddTransaction(const api::Request& request, Needs& needs) {
  for (const api::TransactItem& item : request.transact_write().items()) {
    item.has_check() ? needs.AddItems(Right::kRead, item.table(), ReachOf(item.check().key()))
                     : AddWrite(item, needs);
  }
  for (const api::TransactGetItem& item : request.transact_get().items()) {
    needs.AddItems(Right::kRead, item.table(), ReachOf(item.key()));
  }
}

Reach ReachOfQuery(const api::QueryRequest& query) {
  const api::SortCondition& sort = query.sort();
  if (sort.has_between()) return {query.partition(), sort.between().low(), sort.between().high()};
  const std::string& only = sort.has_begins_with() ? sort.begins_with() : sort.equal();
  return {query.partition(), only, only};
}

// The value of the table's partition key in a query of the index. Nullopt: the query gives none.
std::optional<std::string_view> TablesPartitionIn(const api::QueryRequest& query,
                                                  const api::Table& table,
                                                  const api::Index& index) {
  const model::KeyAttributeList attributes = model::KeySchema(index).partition;
  const model::KeyValues values = model::SplitKeyValues(query.partition());
  for (size_t i = 0; i < attributes.size() && values.size() == attributes.size(); ++i) {
    if (attributes[i]->name() == table.partition_key().name()) return values[i];
  }
  return std::nullopt;
}

// A confined caller may query an index whose partition key includes the table's. The query must
// name the index's space: it runs later, when the name may belong to an index with other keys.
void AddQuery(const api::QueryRequest& query, Needs& needs) {
  if (!query.has_index()) return needs.AddItems(Right::kRead, query.table(), ReachOfQuery(query));
  const api::IndexRead& read = query.index();
  if (read.space() == 0) return needs.Add(Right::kRead, query.table());
  const api::Table* table = needs.IfConfined(Right::kRead, query.table());
  if (table == nullptr) return;
  const api::Index* index = model::FindIndex(*table, read.name(), read.space());
  if (index == nullptr) {
    needs.Refuse(api::INVALID, model::NoSuchIndexMessage(read.name()));
  } else if (const auto partition = TablesPartitionIn(query, *table, *index)) {
    needs.AddItems(Right::kRead, query.table(), {.partition = *partition});
  } else {
    needs.Add(Right::kRead, query.table());
  }
}

#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
void AddRequest(const api::Request& request, Needs& needs) {
  using requests::Access;
  const requests::RequestTraits traits = requests::TraitsOf(request);
  const std::string_view table = traits.table;
  switch (traits.access) {
    case Access::kAnyCaller:
      return needs.Add(api::Rights::NONE);
    case Access::kView:
      return needs.Add(api::Rights::VIEW);
    case Access::kOperate:
      return needs.Add(api::Rights::OPERATE);
    case Access::kAdmin:
      break;
    case Access::kDescribeTable:
      return needs.Add(Right::kDescribe, table);
    case Access::kReadTable:
      for (const std::string& other : request.read_stream().other_tables())
        needs.Add(Right::kRead, other);
      return needs.AddUnlessPeer(Right::kRead, table, request);
    case Access::kManageTable:
      return needs.AddUnlessPeer(Right::kManage, table, request);
    case Access::kChangeSource:
      needs.Add(Right::kWrite, table);
      return needs.AddProjectIfDemanded(table);
    case Access::kRestoreTable:
      needs.Add(Right::kManage, table);
      return needs.Add(Right::kWrite, table);
    case Access::kBackUpTable:
      needs.Add(Right::kManage, "*");
      return needs.Add(Right::kRead, table);
    case Access::kManageAllTables:
      return needs.Add(Right::kManage, "*");
    case Access::kDescribeInPart:
      return needs.AddInPart(Right::kDescribe, table);
    case Access::kReadInPart:
      return AddBarrier(request.barrier(), table, needs);
    case Access::kReadPartition:
      return needs.AddItems(Right::kRead, table, {.partition = traits.route.bytes});
    case Access::kGet:
      return needs.AddItems(Right::kRead, table, ReachOf(request.get().key()));
    case Access::kQuery:
      return AddQuery(request.query(), needs);
    case Access::kWrite:
      return AddWrite(request.write(), needs);
    case Access::kTransaction:
      return AddTransaction(request, needs);
  }
  needs.Add(api::Rights::ADMIN);
}
#pragma GCC diagnostic pop

}  // namespace

Verdict Judge(const Permit& permit, const api::Request& request, TableFinder find) {
  Needs needs(permit, find);
  AddRequest(request, needs);
  return needs.Take();
}

void HideUnreadable(const Permit& permit, api::HotResult& hot) {
  const auto hidden = [&permit](const api::HotResult::HotKey& key) {
    if (!key.index().empty()) return !permit.May(Right::kRead, key.table());
    return !permit.May(Right::kRead, key.table(), {.partition = key.partition()});
  };
  for (api::HotResult::Group& group : *hot.mutable_groups()) {
    auto& keys = *group.mutable_keys();
    keys.erase(std::remove_if(keys.begin(), keys.end(), hidden), keys.end());
  }
  for (api::HotResult::LargeKey& large : *hot.mutable_large_keys()) {
    if (hidden(large.key())) large.clear_key();
  }
  for (api::HotResult::Waits& waits : *hot.mutable_waits()) {
    if (hidden(waits.key())) waits.clear_key();
  }
}

}  // namespace fastpath::auth
