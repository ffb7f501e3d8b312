#include "client/hybrid/state/mode.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/state/records.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr std::array<const char*, 4> kReadOnlyNames = {"off", "starting", "on", "ending"};

template <class Enum, class Names>
std::optional<Enum> ByName(const Names& names, std::string_view name) {
  const auto found = std::find(names.begin(), names.end(), name);
  if (found == names.end()) return std::nullopt;
  return static_cast<Enum>(found - names.begin());
}

std::optional<EntityMode> DecodeEntity(const client::Value& value) {
  if (!value.is(model::Type::kMap)) return std::nullopt;
  const client::Item& item = value.map();
  const std::optional<Mode> mode = ParseMode(TextAt(item, "mode"));
  const std::optional<Mode> next = ParseMode(TextAt(item, "next"));
  if ((!mode && item.Find("mode") != nullptr) || (!next && item.Find("next") != nullptr))
    return std::nullopt;
  return EntityMode{mode.value_or(Mode::kFastpathReads), mode.has_value(), next,
                    TextAt(item, "shape"), TextAt(item, "table")};
}

client::Value EncodeEntity(const EntityMode& entity) {
  client::Item item = client::MakeItem({{"table", entity.table}});
  if (entity.chosen) item.Set("mode", client::Value::String(NameOf(entity.mode)));
  if (entity.next) item.Set("next", client::Value::String(NameOf(*entity.next)));
  if (!entity.shape.empty()) item.Set("shape", client::Value::String(entity.shape));
  return client::Value::Map(std::move(item));
}

std::optional<Modes> DecodeModes(const client::Item& item) {
  const auto read_only = ByName<ReadOnly>(kReadOnlyNames, TextAt(item, "read_only"));
  const client::Value* const entities = item.Find("entities");
  if (!read_only || entities == nullptr || !entities->is(model::Type::kMap)) return std::nullopt;
  Modes modes{NumberAt(item, "revision"), {}, *read_only, TextsAt(item, "switched")};
  for (const auto& [name, value] : entities->map()) {
    std::optional<EntityMode> entity = DecodeEntity(value);
    if (!entity) return std::nullopt;
    modes.entities[name] = *std::move(entity);
  }
  return modes;
}

bool IsEnforced(const Modes& modes, const std::string& mapping) {
  return std::any_of(modes.entities.begin(), modes.entities.end(), [&](const auto& entity) {
    return entity.second.chosen && (entity.first == mapping || entity.second.shape == mapping);
  });
}

}  // namespace

std::optional<Mode> ParseMode(std::string_view name) { return ByName<Mode>(kModeNames, name); }

const char* NameOf(ReadOnly state) { return kReadOnlyNames[static_cast<size_t>(state)]; }

EntityMode Modes::Of(const std::string& entity) const {
  const auto found = entities.find(entity);
  return found == entities.end() ? EntityMode() : found->second;
}

bool Modes::HasLeft(const std::string& entity) const {
  const EntityMode now = Of(entity);
  return now.mode == Mode::kFastpathOnly && !now.next;
}

absl::StatusOr<Modes> ReadModes(client::Client& client, const std::string& pair,
                                client::CallOptions options) {
  const client::Key key(kPairTable, pair + "/modes");
  const auto got = client.Get(key, client::GetOptions().Deadline(options.deadline)).Wait();
  if (got.code() == api::TABLE_NOT_FOUND) return Modes();
  if (!got.ok()) return ToStatus(got.failure(), "read the modes");
  if (!got->item) return Modes();
  if (std::optional<Modes> modes = DecodeModes(*got->item)) return *std::move(modes);
  return absl::FailedPreconditionError(absl::StrCat("the item \"", pair, "/modes\" of the table ",
                                                    kPairTable,
                                                    " is damaged, or a newer version wrote it"));
}

void MarkLeft(const std::vector<api::Table>& tables, const PairConfig& config, Modes& modes) {
  for (const api::Table& table : tables) {
    if (!table.left_pair()) continue;
    for (const Mapping& mapping : config.mappings) {
      if (mapping.into == table.name())
        modes.entities[mapping.name] = {Mode::kFastpathOnly, true, std::nullopt, "", mapping.into};
    }
  }
}

absl::StatusOr<Modes> ReadModes(client::Client& client, const PairConfig& config,
                                client::CallOptions options) {
  absl::StatusOr<Modes> modes = ReadModes(client, config.postgres.slot, options);
  if (!modes.ok()) return modes;
  const auto tables = client.ListTables(options).Wait();
  if (!tables.ok()) return ToStatus(tables.failure(), "list the tables");
  MarkLeft(*tables, config, *modes);
  return modes;
}

absl::Status SaveModes(client::Client& client, const std::string& pair, Modes& modes) {
  client::Item entities;
  for (const auto& [name, entity] : modes.entities) entities.Set(name, EncodeEntity(entity));
  const client::Item item = client::MakeItem({{"key", pair + "/modes"},
                                              {"revision", modes.revision + 1},
                                              {"entities", client::Value::Map(std::move(entities))},
                                              {"read_only", NameOf(modes.read_only)},
                                              {"switched", TextList(modes.switched)}});
  const client::Condition same = modes.revision == 0 ? client::AttrNotExists("revision")
                                                     : client::Attr("revision") == modes.revision;
  const auto saved = client.Put(kPairTable, item, same).Wait();
  if (saved.code() == api::CONDITION_FAILED)
    return absl::AbortedError("another command has changed the modes meanwhile");
  if (!saved.ok()) return ToStatus(saved.failure(), "save the modes");
  ++modes.revision;
  return absl::OkStatus();
}

// A hash, because the names may together be longer than a trigger's name can be.
std::string GuardPrefix(const char* kind, const std::string& pair, const std::string& entity) {
  return absl::StrCat("fastpath_", kind, "_", absl::Hex(model::XxHash64(pair + "/" + entity, 0)),
                      "_");
}

PairConfig ProjectedPart(PairConfig config, const Modes& modes) {
  std::erase_if(config.mappings,
                [&](const Mapping& each) { return FastpathLeads(modes.Of(each.name).mode); });
  for (Mapping& mapping : config.mappings) mapping.protect |= IsEnforced(modes, mapping.name);
  return config;
}

bool SameProjectedPart(const PairConfig& config, const Modes& a, const Modes& b) {
  return std::all_of(config.mappings.begin(), config.mappings.end(), [&](const Mapping& each) {
    if (a.HasLeft(each.name)) return true;
    return FastpathLeads(a.Of(each.name).mode) == FastpathLeads(b.Of(each.name).mode) &&
           IsEnforced(a, each.name) == IsEnforced(b, each.name);
  });
}

}  // namespace fastpath::hybrid
