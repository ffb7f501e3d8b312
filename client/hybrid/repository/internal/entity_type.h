// A mapping as the repository uses it, and one request on one of its entities.
//
// Threads: a type is shared; a request belongs to one thread.
#pragma once

#include "client/hybrid/repository/internal/entity_cache.h"
#include "client/hybrid/repository/internal/mode_watch.h"
#include "client/hybrid/repository/internal/row_sql.h"
#include "client/hybrid/rows/entity_rules.h"

namespace fastpath::hybrid::repository {

struct EntityType {
  EntityType(Stores& stores, const Mapping& mapping, size_t number);

  bool has_drafts() const { return !mapping.write_behind.empty(); }
  uint64_t VersionIn(const client::Item& values) const;
  EntityPtr MakeEntity(client::Item values, uint64_t item_version, bool only_row = false) const;
  Error Invalid(const std::string& what) const;

  const Mapping& mapping;
  const std::string version_attribute;  // Empty: it has no row version.
  // Both are set before the first request, unless the mode is kFastpathOnly.
  std::optional<EntityTable> table;
  BindingPtr binding;
  EntityRules rules;            // For saves while Fastpath leads.
  bool keys_come_back = false;  // As far as the file and the catalogue tell.
  ModeWatch* modes = nullptr;
  std::atomic<Mode> mode{Mode::kFastpathReads};
  std::atomic<EntityType*> shape{this};  // The type whose items serve reads.
  std::atomic<uint64_t> copy{0};         // As in WriteToken.
  std::atomic<bool> has_snapshot_table{false};
  EntityCache cache;
};

struct Request {
  Stores& stores;
  EntityType& type;
  Mode mode;        // The same during the whole request.
  client::Key key;  // The item's.
  Instant until;
  Store store = Store::kCache;  // The store that decides the answer, for the metrics.

  Expected<RowSql> Sql() const;
  Expected<client::GetAnswer> GetItem(Instant limit) const;
  Expected<std::optional<client::OwedRow>> GetOwed() const;
  Expected<client::WriteAnswer> UpdateItem(const client::Update& update,
                                           client::Condition only_if) const;
  WriteToken NewToken() const;
  // kNotFound if `current` is null, otherwise kConflict.
  Error Mismatch(uint64_t seen, EntityPtr current) const;
  // The same request on the same row's item of another mapping.
  Expected<Request> In(EntityType& shape) const;
};

bool IsKeyValue(const client::Value& value);
size_t MemoryOf(const Entity& entity);

}  // namespace fastpath::hybrid::repository
