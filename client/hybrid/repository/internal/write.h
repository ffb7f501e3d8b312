// Writes of one entity. Each takes effect in one store, the one that leads its attributes. The pair
// carries it to the other one.
//
// Threads: any; calls block.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"

namespace fastpath::hybrid::repository {

// The draft that a call names. Absent or kNewestDraft: any draft will do.
using NamedDraft = std::optional<std::string>;
inline bool NamesDraft(const NamedDraft& tag) { return tag && *tag != kNewestDraft; }
Done CheckNamedDraft(const EntityType& type, const NamedDraft& tag);

// As the methods of Repository. They check the call, and choose among the functions below.
Expected<Saved> AutosaveEntity(Request& request, const client::Item& drafts,
                               const std::string& draft_tag);
Expected<Saved> SaveEntity(Request& request, const client::Item& changes, uint64_t seen);
Expected<Saved> PublishEntity(Request& request, const client::Item& changes, uint64_t seen,
                              const PublishOptions& options);
Expected<Saved> DeleteEntity(Request& request, uint64_t seen, const NamedDraft& tag);

// --- to PostgreSQL: write_row.cc
Expected<Saved> InsertRow(Request& request, const Assignments& values);
Expected<Saved> UpdateRow(Request& request, const Assignments& values, uint64_t seen);
Expected<Saved> PublishRow(Request& request, Assignments values, uint64_t seen,
                           const PublishOptions& options);
Expected<Saved> DeleteRow(Request& request, uint64_t seen, const NamedDraft& tag);

// --- to Fastpath: write_item.cc
Expected<Saved> SaveDraft(Request& request, const client::Item& changes, uint64_t seen);
Expected<Saved> SaveDraftOver(Request& request, const client::Item& changes,
                              const std::string& draft_tag);
// These two are for entities that Fastpath leads.
Expected<Saved> EditItem(Request& request, const client::Item& changes, uint64_t seen,
                         const PublishOptions& options);
Expected<Saved> DeleteItem(Request& request, uint64_t seen, const NamedDraft& tag);

// The error for a write that found another version than `seen`. Reads the entity.
Error ExplainMismatch(Request& request, uint64_t seen);
// The error for a write that found another draft than it names.
Error OtherDraft(const Request& request, const Expected<EntityPtr>& current);

}  // namespace fastpath::hybrid::repository
