#include "client/hybrid/repository/internal/entity_types.h"

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "client/common/monitoring/families.h"
#include "client/hybrid/mapping/suggest.h"
#include "client/hybrid/postgres/generated_keys.h"
#include "client/hybrid/rows/choices.h"
#include "client/hybrid/rows/key.h"
#include "client/hybrid/state/records.h"

namespace fastpath::hybrid::repository {
namespace {

// Without write-behind the table would take drafts, and never hand them to PostgreSQL.
Done CheckPrepared(const EntityType& type, const api::Table& table) {
  const Mapping& mapping = type.mapping;
  if (table.partition_key().name() != mapping.key[0].attribute ||
      table.sort_key().name() != (mapping.key.size() == 2 ? mapping.key[1].attribute : "")) {
    return type.Invalid(absl::StrCat("the table ", table.name(), " has another key"));
  }
  const auto owed = [&](const AttributeRule& rule) {
    return absl::c_linear_search(table.write_behind().attributes(), rule.attribute);
  };
  // An item without an id would hide its drafts from this repository.
  const bool has_ids = table.write_behind().row_ids() && !table.write_behind().adopting();
  if (table.write_behind().items() || table.write_behind().unfed() || table.left_pair() ||
      (table.fence_space() != 0 && absl::c_all_of(mapping.write_behind, owed) &&
       (has_ids || !type.has_drafts()))) {
    return client::Nothing();
  }
  return Error{
      ErrorClass::kUnavailable,
      absl::StrCat(
          "the table ", table.name(), " is not set up for mapping ", mapping.name,
          ": start `fastpath-pair run` with the same file first, and await `fastpath-pair wait`")};
}

// Unless the file tells, a key can come back if a program supplies any of its columns.
absl::StatusOr<bool> KeysComeBack(Postgres& postgres, const EntityTable& table) {
  if (const std::optional<bool> told = table.mapping().keys_reused) return *told;
  const auto generated = ReadNeverRepeating(postgres, table.relation().id);
  if (!generated.ok()) return generated.status();
  return !absl::c_all_of(table.key_columns(), [&](size_t column) {
    return generated->contains(table.relation().columns[column].name);
  });
}

// The daemon's status item has it (projector/bulletin.h). Without new commits the last one stays.
void ReadPairDelay(Stores& stores) {
  const client::Key key(kPairTable, stores.config.postgres.slot + "/status");
  auto got = stores.fastpath.Get(key, client::GetOptions().Projection({PathOf("delay_us")})).Wait();
  if (!got.ok() || !got->item) return;
  const int64_t delay_us = Entity{*std::move(got->item)}.Integer("delay_us");
  if (delay_us > 0) stores.pair_delay_us = delay_us;
}

// The mark follows the mode.
void LookForMark(Stores& stores, EntityType& type) {
  if (type.mode != Mode::kFastpathOnly || type.copy != 0) return;
  const auto table = stores.fastpath.DescribeTable(type.mapping.into).Wait();
  if (table.ok() && table->left_pair()) type.copy = table->created();
}

}  // namespace

// Other mappings of a chosen table are included, since each can become its shape.
Done EntityTypes::Choose() {
  const std::vector<Mapping>& mappings = stores_.config.mappings;
  const std::vector<std::string>& names = stores_.options.entities;
  for (const Mapping& mapping : mappings) {
    const bool chosen = names.empty() || absl::c_any_of(mappings, [&](const Mapping& other) {
                          return other.schema == mapping.schema && other.table == mapping.table &&
                                 absl::c_linear_search(names, other.name);
                        });
    if (!chosen) continue;
    types_.emplace(mapping.name, std::make_unique<EntityType>(stores_, mapping, types_.size()));
  }
  for (const std::string& name : names) {
    if (const auto type = Named(name); !type.ok()) return type.error();
  }
  return client::Nothing();
}

Done EntityTypes::Bind(EntityType& type, Mode mode, std::optional<Postgres>& postgres) {
  type.mode = mode;
  if (mode != Mode::kFastpathOnly) {
    if (!postgres) {
      absl::StatusOr<Postgres> made = Postgres::Connect(stores_.postgres);
      if (!made.ok()) return ErrorOf(made.status());
      postgres = *std::move(made);
    }
    absl::StatusOr<EntityTable> table =
        EntityTable::Read(*postgres, stores_.fastpath, type.mapping);
    if (!table.ok()) return ErrorOf(table.status());
    const absl::StatusOr<bool> come_back =
        type.has_drafts() ? KeysComeBack(*postgres, *table) : false;
    if (!come_back.ok()) return ErrorOf(come_back.status());
    type.keys_come_back = *come_back;
    absl::StatusOr<EntityRules> rules =
        type.mapping.query ? EntityRules() : EntityRules::Read(*postgres, *table);
    if (!rules.ok()) return ErrorOf(rules.status());
    type.rules = *std::move(rules);
    type.table.emplace(*std::move(table));
    type.binding = std::make_shared<Binding>(type.table->binding());
  }
  const auto table = stores_.fastpath.DescribeTable(type.mapping.into).Wait();
  if (table.code() == api::TABLE_NOT_FOUND) {
    return Error{ErrorClass::kUnavailable, absl::StrCat("Fastpath has no table ", type.mapping.into,
                                                        ": start `fastpath-pair run` first")};
  }
  if (!table.ok()) return ErrorOfRead(table.failure());
  if (Done prepared = CheckPrepared(type, *table); !prepared.ok()) return prepared;
  if (table->left_pair()) type.copy = table->created();
  if (mode == Mode::kFastpathOnly) type.rules = EntityRules::Decode(table->entity_rules());
  if (table->writes_change()) {  // Some groups may not owe drafts yet, or have no stream.
    const auto active = stores_.fastpath.WaitUntilActive(table->name()).Wait();
    if (!active.ok()) return ErrorOfRead(active.failure());
  }
  return type.cache.Follow(*table);
}

Done EntityTypes::Open() {
  if (Done chosen = Choose(); !chosen.ok()) return chosen;
  const absl::StatusOr<Choices> open =
      OpenChoices(stores_.fastpath, stores_.postgres, stores_.config, stores_.options.entities);
  if (!open.ok()) return ErrorOf(open.status());
  if (!open->empty()) return Error{ErrorClass::kInvalid, std::string(RefusalOf(*open).message())};
  const absl::StatusOr<Modes> modes = ReadModes(stores_.fastpath, stores_.config);
  if (!modes.ok()) return ErrorOf(modes.status());
  std::optional<Postgres> postgres;
  for (const auto& [name, type] : types_) {
    if (Done bound = Bind(*type, modes->Of(name).mode, postgres); !bound.ok()) return bound;
  }
  Adopt(*modes);
  const bool adapts =
      stores_.options.stale_share < 1 &&
      absl::c_any_of(types_, [](const auto& named) { return named.second->cache.enabled(); });
  modes_.emplace(
      stores_.fastpath, stores_.config, [this](const Modes& now) { Adopt(now); },
      [this, adapts] {
        for (const auto& [name, type] : types_) LookForMark(stores_, *type);
        if (!adapts) return;
        ReadPairDelay(stores_);
        for (const auto& [name, type] : types_) type->cache.Review();
      },
      stores_.options.modes_every);
  for (const auto& [name, type] : types_) type->modes = &*modes_;
  return client::Nothing();
}

void EntityTypes::Adopt(const Modes& modes) {
  stores_.read_only = modes.read_only != ReadOnly::kOff;
  bool changed = false;
  for (const auto& [name, type] : types_) {
    if (type->mode == Mode::kFastpathOnly) continue;  // There is no way back.
    const EntityMode now = modes.Of(name);
    const auto shape = types_.find(now.shape);
    const bool shaped = shape != types_.end() && shape->second->table && !FastpathLeads(now.mode);
    type->shape = shaped ? shape->second.get() : type.get();
    changed |= type->mode.exchange(now.mode) != now.mode;
  }
  if (!changed) return;
  for (Cache* cache : {&stores_.entities, &stores_.queries, &stores_.own_writes}) cache->Clear();
}

Expected<EntityType*> EntityTypes::Named(const std::string& name) const {
  if (const auto found = types_.find(name); found != types_.end()) return found->second.get();
  std::vector<std::string> names;
  for (const auto& [known, type] : types_) names.push_back(known);
  return Error{ErrorClass::kInvalid,
               absl::StrCat("the repository has no entity \"", name, "\"", Suggest(name, names))};
}

Expected<EntityType*> EntityTypes::Of(const client::Key& key) const {
  Expected<EntityType*> type = Named(key.table);
  if (!type.ok()) return type;
  const bool sorted = (*type)->mapping.key.size() == 2;
  if (key.sort.has_value() != sorted) {
    type = (*type)->Invalid(sorted ? "its key has two values" : "its key has one value");
  } else if (!IsKeyValue(key.partition) || (sorted && !IsKeyValue(*key.sort))) {
    type = (*type)->Invalid("a key's value is a string, a number or bytes");
  } else if (!HasConstantsOf((*type)->mapping, key)) {
    type = (*type)->Invalid("the key lacks the constant of the mapping's `key`");
  }
  return type;
}

std::string EntityTypes::MetricsText() const {
  monitoring::MetricFamilies families("fastpath_repository_");
  const auto metric = [&](const std::string& name, const char* help) {
    using enum prometheus::MetricType;
    families.Begin(name, name.ends_with("_total") ? Counter : Gauge, help);
  };
  const auto value = [&](auto number, const monitoring::MetricFamilies::Labels& labels = {}) {
    families.Add(static_cast<double>(number), labels);
  };
  const Pool::Usage pool = stores_.pool.usage();
  metric("postgres_connections", "Open connections to PostgreSQL.");
  value(pool.idle, {{"state", "idle"}});
  value(pool.busy, {{"state", "busy"}});
  metric("postgres_connections_limit", "The size of the pool.");
  value(pool.limit);
  metric("postgres_waiting", "Calls that wait for a connection.");
  value(pool.waiting);
  metric("postgres_connection_failures_total", "Connections that broke or could not be opened.");
  value(pool.failures);
  const std::array caches = {stores_.entities.usage(), stores_.queries.usage()};
  const auto of_caches = [&](const char* suffix, const char* help, auto member) {
    metric(suffix, help);
    value(caches[0].*member, {{"cache", "entities"}});
    value(caches[1].*member, {{"cache", "queries"}});
  };
  of_caches("cache_bytes", "Estimated memory.", &Cache::Usage::bytes);
  of_caches("cache_entries", "Stored entries.", &Cache::Usage::entries);
  of_caches("cache_waiting", "Calls that wait for another call's read.", &Cache::Usage::waiting);
  of_caches("cache_evictions_total", "Entries dropped for room.", &Cache::Usage::evictions);
  metric("cache_paused", "1 while the entity is not cached, since its changes outnumber its hits.");
  for (const auto& [entity, type] : types_) value(type->cache.paused(), {{"entity", entity}});
  metric("stream_lag_seconds", "The caches may have missed the changes of this time.");
  for (const auto& [entity, type] : types_) {
    value(std::chrono::duration<double>(type->cache.Lag(stores_.Now())).count(),
          {{"entity", entity}});
  }
  return families.Text();
}

}  // namespace fastpath::hybrid::repository
