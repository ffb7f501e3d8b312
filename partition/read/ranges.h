// Queries, scans and exports: checks the request, finds its range of rows, has a page of it read
// (page.h), and says where the next page begins.
//
// Threads: the executor of the group. Ownership: the engine outlives a read; the state need not.
#pragma once

#include <optional>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "partition/group_state.h"
#include "partition/state_machine.h"

namespace fastpath::partition {

// As StateMachine's Query, Scan and Export. `now` is log time.
void ReadQuery(const GroupState& state, storage::Engine* engine, const api::QueryRequest& request,
               Stamp now, StateMachine::GotPage done);
void ReadScan(const GroupState& state, storage::Engine* engine, const api::ScanRequest& request,
              Stamp now, StateMachine::GotPage done);
void ReadExport(const GroupState& state, storage::Engine* engine, const api::ExportRequest& request,
                Stamp now,
                absl::AnyInvocable<void(absl::StatusOr<StateMachine::ExportAnswer>)> done);

// The rows that the request's page may read. Nullopt: the request will be refused.
std::optional<storage::KeyRange> RowsOf(const Catalog& catalog, const api::QueryRequest& request);
std::optional<storage::KeyRange> RowsOf(const Catalog& catalog, const api::ScanRequest& request);

}  // namespace fastpath::partition
