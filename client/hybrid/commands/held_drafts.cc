#include "client/hybrid/commands/held_drafts.h"

#include <algorithm>
#include <cstdio>
#include <set>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/write_behind/ended_table.h"
#include "client/json.h"
#include "partition/model/json.h"

namespace fastpath::hybrid {
namespace {

struct HeldValues {
  client::Item key;
  client::Item values;
  std::vector<std::string> removed;
};

absl::StatusOr<HeldValues> ParseHeld(const HeldDraft& draft) {
  const client::Result<client::Item> key = client::FromJson(draft.key, model::Dialect::kTyped);
  const client::Result<client::Item> drafts =
      client::FromJson(draft.drafts, model::Dialect::kTyped);
  if (!key.ok() || !drafts.ok())
    return absl::DataLossError("its row in fastpath_pair.ended is damaged");
  HeldValues held{*key, {}, TextsAt(*drafts, "removed")};
  for (const auto& [name, value] : *drafts) {
    if (name.starts_with('=')) held.values.Set(name.substr(1), value);
  }
  return held;
}

std::string HeldLine(const std::string& table, const HeldDraft& draft, const HeldValues& held) {
  model::JsonWriter out;
  out.BeginObject().Name("id").Number(draft.id).Name("table").String(table);
  out.Name("key").Item(held.key, model::Dialect::kTyped);
  out.Name("values").Item(held.values, model::Dialect::kTyped).Name("removed").BeginArray();
  for (const std::string& name : held.removed) out.String(name);
  return out.EndArray().Name("held_at").Raw(draft.held_at).EndObject().Take();
}

// It is an ordinary save, so both stores get it.
absl::Status SaveHeld(client::Client& client, const Mapping& mapping, const HeldValues& held,
                      std::set<std::string> names) {
  if (names.empty()) {
    names.insert(held.removed.begin(), held.removed.end());
    for (const auto& [name, value] : held.values) names.insert(name);
  }
  client::Update update;
  for (const std::string& name : names) {
    const client::Value* const value = held.values.Find(name);
    if (value == nullptr && std::ranges::count(held.removed, name) == 0)
      return absl::InvalidArgumentError(absl::StrCat("it has no attribute \"", name, "\""));
    const client::Path path{client::Path::Step(name)};
    value == nullptr ? update.Remove(path) : update.Set(path, *value);
  }
  const client::Value* const first = held.key.Find(mapping.key.front().attribute);
  const client::Value* const last = held.key.Find(mapping.key.back().attribute);
  if (first == nullptr || last == nullptr)
    return absl::FailedPreconditionError("its table has another key now");
  client::Key key(mapping.into, *first);
  if (mapping.key.size() == 2) key.sort = *last;
  const client::Path present{client::Path::Step(mapping.key.front().attribute)};
  const auto saved = client.Update(key, update, client::AttrExists(present)).Wait();
  if (saved.code() == api::CONDITION_FAILED)
    return absl::FailedPreconditionError("its key has no item now");
  return saved.ok() ? absl::OkStatus() : ToStatus(saved.failure(), "save it");
}

absl::Status ServeOneHeld(client::Client& client, Postgres& postgres, const Mapping& mapping,
                          const HeldDraft& draft, const HeldChoice& choice) {
  const absl::StatusOr<HeldValues> held = ParseHeld(draft);
  if (!held.ok()) return held.status();
  PrintTextLine(stdout, HeldLine(mapping.into, draft, *held));
  if (!choice.write && !choice.discard) return absl::OkStatus();
  // The output may be the only copy.
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0)
    return absl::FailedPreconditionError("cannot print it");
  absl::Status status;
  if (choice.write)
    status = SaveHeld(client, mapping, *held, {choice.attributes.begin(), choice.attributes.end()});
  return status.ok() ? DeleteHeld(postgres, draft.id) : status;
}

}  // namespace

absl::Status ServeHeld(client::Client& client, const PairConfig::Postgres& server,
                       const std::vector<Mapping>& mappings, const HeldChoice& choice) {
  absl::StatusOr<Postgres> postgres =
      Postgres::Connect({.url = server.url, .password_file = server.password_file});
  if (!postgres.ok()) return postgres.status();
  std::set<uint64_t> missing(choice.ids.begin(), choice.ids.end());
  std::set<std::string> tables;
  for (const Mapping& mapping : mappings) {
    if (!tables.insert(mapping.into).second) continue;
    for (uint64_t after = 0;;) {
      const auto page = ReadHeld(*postgres, mapping.into, choice.ids, after);
      if (!page.ok()) return page.status();
      if (page->empty()) break;
      after = page->back().id;
      for (const HeldDraft& draft : *page) {
        missing.erase(draft.id);
        const absl::Status status = ServeOneHeld(client, *postgres, mapping, draft, choice);
        if (!status.ok())
          return {status.code(),
                  absl::StrCat("draft ", draft.id, " stays held: ", status.message())};
      }
    }
  }
  if (missing.empty()) return absl::OkStatus();
  return absl::NotFoundError(absl::StrCat("these mappings have no held draft ", *missing.begin()));
}

}  // namespace fastpath::hybrid
