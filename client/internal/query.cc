#include "client/internal/query.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "client/internal/each_group.h"
#include "client/internal/multi_call.h"
#include "client/internal/tables.h"
#include "partition/model/capacity.h"
#include "partition/model/index.h"
#include "partition/model/key_schema.h"
#include "partition/model/page_parts.h"

namespace fastpath::client::internal {
namespace {

// If a group's share of the page was too small, the page is read again with so many times as much.
constexpr uint32_t kShareGrowth = 8;

class IndexQuery : public MultiCall<IndexQuery> {
 public:
  IndexQuery(Core& core, api::QueryRequest query, Micros timeout, Core::Done done)
      : MultiCall(core, timeout), query_(std::move(query)), done_(std::move(done)) {}

  void Begin() {
    if (query_.fresh() == api::FRESH_YES && !core_.routing().known()) {
      return LearnFirstMap(core_, query_.table(), TimeLeft(),
                           [self = shared_from_this()](std::optional<Answer> failed) {
                             failed ? self->done_(*std::move(failed)) : self->Begin();
                           });
    }
    const api::Table* table = core_.FindTable(query_.table());
    if (table == nullptr || !core_.routing().known()) {
      return End(Refused(api::TABLE_NOT_FOUND,
                         absl::StrCat("there is no table \"", query_.table(), "\"")));
    }
    const api::Index* index = model::FindIndex(*table, query_.index().name());
    if (index == nullptr || (only_space_ != 0 && only_space_ != index->space())) {
      return End(Refused(api::INVALID, model::NoSuchIndexMessage(query_.index().name())));
    }
    query_.mutable_index()->set_space(index->space());
    query_.mutable_index()->set_multi_attribute_keys(model::HasMultiAttributeKey(*index));
    const bool whole = SetLayout(*index, *query_.mutable_index());
    if (!index->local() && !index->partitioned()) {
      index_ = *index;
      *table_.mutable_sort_key() = table->sort_key();
      first_alone_ = core_.MayBeThrottled(*table);
      return AskAll(static_cast<uint32_t>(core_.routing().data_groups().size()));
    }
    // The index may be complete by now. Without a newer map, later queries would take detours.
    if (index->partitioned() && !whole && !fresh_) return End(Refused(api::INVALID, ""));
    query_.mutable_index()->clear_shared_by();
    api::Request request;
    *request.mutable_query() = query_;
    Call(std::move(request), Target::Key(), &IndexQuery::End);
  }

 private:
  // A refusal may come from an old map. Then the query begins once more, with a fresh one.
  void End(Answer answer) {
    const api::Code code = answer.reply.code();
    if ((code != api::INVALID && code != api::TABLE_NOT_FOUND) || std::exchange(fresh_, true)) {
      return done_(std::move(answer));
    }
    LearnTables(core_, {query_.table()}, TimeLeft(),
                [self = shared_from_this()](std::optional<Answer> failed) {
                  failed ? self->done_(*std::move(failed)) : self->Begin();
                });
  }

  void AskAll(uint32_t shared_by) {
    query_.mutable_index()->set_shared_by(std::max(shared_by, 1u));
    whole_.Clear();
    walk_ = BucketWalk();
    AskRest();
  }

  // Each request settles at least its first group, which the core retries like any other request.
  void AskRest() {
    const Routing& routing = core_.routing();
    if (walk_.needs_map()) {
      const absl::Status planned = walk_.Plan(DataGroupsOf(routing.data_groups()));
      if (!planned.ok()) return End(WalkRefused(planned));
    }
    if (walk_.done()) return Merged();
    if (walk_.needs_map()) return FetchMap();
    std::map<uint32_t, api::Request> by_leader;
    while (const std::optional<WalkStep> step = walk_.Next()) {
      const uint32_t group = step->range.group;
      asked_[group] = step->range;
      api::GroupStamp& asked =
          *by_leader[routing.Group(group)->leader_node()].mutable_query_groups()->add_groups();
      asked.set_group(group);
      if (query_.eventual()) asked.set_stamp(routing.Stamp(group));
      if (first_alone_ && step->range.first == 0) break;
    }
    pending_ = by_leader.size();
    for (auto& [node, request] : by_leader) {
      *request.mutable_query_groups()->mutable_query() = query_;
      const Target first = Target::Group(request.query_groups().groups(0).group());
      Call(std::move(request), first, &IndexQuery::Answered);
    }
  }

  // The core installs the map in its routing before it hands over the answer.
  void FetchMap() {
    api::Request request;
    request.mutable_map();
    Call(std::move(request), Target::Any(), &IndexQuery::MapFetched, walk_.map_pause_us());
  }

  void MapFetched(Answer answer) {
    answer.outcome == Outcome::kOk ? AskRest() : End(std::move(answer));
  }

  void Advance(const api::QueryGroupsResult& result) {
    for (int i = 0; i < result.answered_size(); ++i) {
      const auto asked = asked_.extract(result.answered(i).group());
      if (asked.empty()) continue;
      const absl::Status advanced = walk_.Advance(
          {asked.mapped()}, i < result.covered_size() ? Covered(result.covered(i)) : Covered());
      if (!advanced.ok() && !failure_) failure_ = WalkRefused(advanced);
    }
  }

  void Answered(Answer answer) {
    if (answer.outcome == Outcome::kOk) {
      api::QueryGroupsResult& result = *answer.reply.mutable_query_groups();
      Advance(result);
      model::MergePagePart(query_, std::move(*result.mutable_part()), whole_);
    } else if (!failure_) {
      failure_ = std::move(answer);
    }
    if (--pending_ > 0) return;
    for (const auto& [group, range] : asked_) walk_.Retry({range});
    asked_.clear();
    failure_ ? End(*std::exchange(failure_, std::nullopt)) : AskRest();
  }

  void Merged() {
    // The whole page is read again, so that it shows each group at one moment.
    if (whole_.cut_short()) return AskAll(query_.index().shared_by() / kShareGrowth);
    Answer answer{.outcome = Outcome::kOk};
    api::PageResult& page = *answer.reply.mutable_page();
    page = model::PageOfPart(query_, whole_);
    if (!whole_.last().empty() && !model::SetLastKeys(table_, index_, whole_.last(), page).ok()) {
      return done_(Refused(api::INTERNAL, "a node's answer has a malformed key"));
    }
    if (query_.return_capacity()) {
      model::SetPageCapacity(query_.table(), &index_, query_.eventual(), page);
    }
    done_(std::move(answer));
  }

  api::QueryRequest query_;
  const uint32_t only_space_ = query_.index().space();
  Core::Done done_;
  bool fresh_ = false;  // The map was fetched for this query.
  api::Table table_;    // Only its sort key.
  api::Index index_;

  // A budget judges the request to the first group. If it refuses, the others must not be paid for.
  bool first_alone_ = false;
  api::PagePart whole_;
  BucketWalk walk_;
  absl::flat_hash_map<uint32_t, GroupRange> asked_;  // These groups have not answered yet.
  size_t pending_ = 0;                               // Requests.
  std::optional<Answer> failure_;
};

}  // namespace

void QueryPage(Core& core, api::QueryRequest request, Micros timeout, Core::Done done) {
  core.short_page_ends().Mark(request);
  if (request.has_index()) {
    return std::make_shared<IndexQuery>(core, std::move(request), timeout, std::move(done))
        ->Begin();
  }
  api::Request whole;
  *whole.mutable_query() = std::move(request);
  core.Call(std::move(whole), Target::Key(), timeout, std::move(done));
}

}  // namespace fastpath::client::internal
