// The entity types of a repository, by name, kept in their current modes and shapes.
//
// Threads: any, after Open. Ownership: the stores outlive it.
#pragma once

#include "client/hybrid/repository/internal/entity_type.h"

namespace fastpath::hybrid::repository {

class EntityTypes {
 public:
  explicit EntityTypes(Stores& stores) : stores_(stores) {}
  // Reads the mappings' tables in both stores, and starts to follow streams and modes.
  Done Open();

  // kInvalid: there is no such entity; or the key cannot be one of its keys.
  Expected<EntityType*> Named(const std::string& name) const;
  Expected<EntityType*> Of(const client::Key& key) const;

  // The gauges of connections, caches and streams.
  std::string MetricsText() const;

 private:
  Done Choose();
  Done Bind(EntityType& type, Mode mode, std::optional<Postgres>& postgres);
  void Adopt(const Modes& modes);

  Stores& stores_;
  absl::flat_hash_map<std::string, std::unique_ptr<EntityType>> types_;
  std::optional<ModeWatch> modes_;  // The last: its thread uses the types.
};

}  // namespace fastpath::hybrid::repository
