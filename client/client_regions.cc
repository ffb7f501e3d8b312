// The calls of Client for global tables. Meta's leader does the work, with the keys of its peers.
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/internal/answers.h"
#include "client/internal/impl.h"

namespace fastpath::client {
namespace {

api::Request RequestAboutRegions(std::string table) {
  api::Request request;
  request.mutable_region()->set_table(std::move(table));
  return request;
}

api::Request RegionRemoval(std::string table, std::string region, bool force) {
  api::Request request = RequestAboutRegions(std::move(table));
  request.mutable_region()->mutable_remove()->set_name(std::move(region));
  request.mutable_region()->mutable_remove()->set_force(force);
  return request;
}

// Without a table's name the request would describe all tables, and seem to succeed.
absl::Status NoTableNamed() { return absl::InvalidArgumentError("the table's name is empty"); }

}  // namespace

Operation<api::RegionResult> Client::AddRegion(std::string table, std::string region,
                                               CallOptions options) {
  if (table.empty()) return Impl::Invalid<api::RegionResult>(impl_, NoTableNamed());
  api::Request request = RequestAboutRegions(std::move(table));
  request.mutable_region()->set_add(std::move(region));
  return Impl::Ask<api::RegionResult>(impl_, std::move(request), internal::Target::Group(0),
                                      options.deadline, internal::RegionResultOf);
}

Operation<api::RegionResult> Client::RemoveRegion(std::string table, std::string region, bool force,
                                                  CallOptions options) {
  if (table.empty()) return Impl::Invalid<api::RegionResult>(impl_, NoTableNamed());
  api::Request request = RegionRemoval(std::move(table), std::move(region), force);
  return Impl::Ask<api::RegionResult>(impl_, std::move(request), internal::Target::Group(0),
                                      options.deadline, internal::RegionResultOf);
}

Operation<api::RegionResult> Client::RemoveRegionAndCopy(std::string table, std::string region,
                                                         bool force, CallOptions options) {
  if (table.empty()) return Impl::Invalid<api::RegionResult>(impl_, NoTableNamed());
  api::Request request = RegionRemoval(std::move(table), std::move(region), force);
  request.mutable_region()->mutable_remove()->set_delete_copy(true);
  return Impl::Ask<api::RegionResult>(impl_, std::move(request), internal::Target::Group(0),
                                      options.deadline, internal::RegionResultOf);
}

Operation<api::RegionResult> Client::CancelRegionRemoval(std::string table, std::string region,
                                                         CallOptions options) {
  if (table.empty()) return Impl::Invalid<api::RegionResult>(impl_, NoTableNamed());
  api::Request request = RequestAboutRegions(std::move(table));
  request.mutable_region()->set_cancel_removal(std::move(region));
  return Impl::Ask<api::RegionResult>(impl_, std::move(request), internal::Target::Group(0),
                                      options.deadline, internal::RegionResultOf);
}

Operation<api::RegionResult> Client::PrepareRejoin(std::string table,
                                                   api::RegionRequest::Rejoin rejoin,
                                                   CallOptions options) {
  api::Request request = RequestAboutRegions(std::move(table));
  *request.mutable_region()->mutable_rejoin() = std::move(rejoin);
  return Impl::Ask<api::RegionResult>(impl_, std::move(request), internal::Target::Group(0),
                                      options.deadline, internal::RegionResultOf);
}

Operation<api::RegionResult> Client::SalvageRegion(std::string table, std::string region,
                                                   std::string after, CallOptions options) {
  api::Request request = RequestAboutRegions(std::move(table));
  request.mutable_region()->mutable_salvage()->set_name(std::move(region));
  request.mutable_region()->mutable_salvage()->set_after(std::move(after));
  return Impl::Ask<api::RegionResult>(impl_, std::move(request), internal::Target::Group(0),
                                      options.deadline, internal::RegionResultOf);
}

Operation<api::RegionResult> Client::DescribeRegions(std::string table, CallOptions options) {
  return Impl::Ask<api::RegionResult>(impl_, RequestAboutRegions(std::move(table)),
                                      internal::Target::Group(0), options.deadline,
                                      internal::RegionResultOf);
}

Operation<RegionCheck> Client::VerifyRegions(std::string table, std::string after,
                                             CallOptions options) {
  if (table.empty()) return Impl::Invalid<RegionCheck>(impl_, NoTableNamed());
  api::Request request = RequestAboutRegions(table);
  request.mutable_region()->mutable_verify()->set_after(std::move(after));
  return Impl::Ask<RegionCheck>(impl_, std::move(request), internal::Target::Group(0),
                                options.deadline,
                                [table = std::move(table)](const internal::Answer& answer) {
                                  return internal::RegionCheckOf(answer, table);
                                });
}

Operation<api::Table> Client::AddCounters(std::string table, std::vector<std::string> attributes,
                                          CallOptions options) {
  api::UpdateTableRequest change;
  change.set_name(std::move(table));
  change.mutable_counters()->mutable_add()->Assign(attributes.begin(), attributes.end());
  return Impl::Change(impl_, std::move(change), options.deadline);
}

}  // namespace fastpath::client
