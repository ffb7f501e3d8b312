#include "client/hybrid/commands/kept_drafts.h"

#include <algorithm>
#include <cstdio>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/commands/newer_saves.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/state/records.h"
#include "client/json.h"
#include "partition/model/json.h"

namespace fastpath::hybrid {
namespace {

struct KeptValues {
  client::Item key;
  client::Item values;
  std::vector<std::string> removed;
};

absl::StatusOr<KeptValues> ParseKept(Kept kept, const KeptDraft& draft) {
  const client::Result<client::Item> key = client::FromJson(draft.key, model::Dialect::kTyped);
  const client::Result<client::Item> drafts =
      client::FromJson(draft.drafts, model::Dialect::kTyped);
  if (!key.ok() || !drafts.ok())
    return absl::DataLossError("its row in fastpath_pair.ended is damaged");
  if (kept == Kept::kEnded) return KeptValues{*key, *drafts, {}};
  KeptValues held{*key, {}, TextsAt(*drafts, "removed")};
  for (const auto& [name, value] : *drafts) {
    if (name.starts_with('=')) held.values.Set(name.substr(1), value);
  }
  return held;
}

std::string KeptLine(Kept kept, const std::string& table, const KeptDraft& draft,
                     const KeptValues& parts) {
  model::JsonWriter out;
  out.BeginObject().Name("id").Number(draft.id).Name("table").String(table);
  out.Name("key").Item(parts.key, model::Dialect::kTyped);
  if (kept == Kept::kEnded) out.Name("version").Number(draft.version);
  out.Name("values").Item(parts.values, model::Dialect::kTyped);
  if (kept == Kept::kEnded) return out.Name("ended_at").Raw(draft.ended_at).EndObject().Take();
  out.Name("removed").BeginArray();
  for (const std::string& name : parts.removed) out.String(name);
  return out.EndArray().Name("held_at").Raw(draft.ended_at).EndObject().Take();
}

absl::StatusOr<client::Update> UpdateOfKept(const KeptValues& parts, std::set<std::string> names) {
  if (names.empty()) {
    names.insert(parts.removed.begin(), parts.removed.end());
    for (const auto& [name, value] : parts.values) names.insert(name);
  }
  client::Update update;
  for (const std::string& name : names) {
    const client::Value* const value = parts.values.Find(name);
    if (value == nullptr && std::ranges::count(parts.removed, name) == 0)
      return absl::InvalidArgumentError(absl::StrCat("it has no attribute \"", name, "\""));
    const client::Path path{client::Path::Step(name)};
    value == nullptr ? update.Remove(path) : update.Set(path, *value);
  }
  return update;
}

struct KeptServer {
  client::Client& client;
  Postgres& postgres;
  const PairConfig& config;
  const KeptChoice& choice;

  // It is an ordinary save, so both stores get it.
  absl::Status Save(const Mapping& mapping, const KeptDraft& draft, const KeptValues& parts) const {
    const absl::StatusOr<client::Update> update =
        UpdateOfKept(parts, {choice.attributes.begin(), choice.attributes.end()});
    if (!update.ok()) return update.status();
    const client::Value* const first = parts.key.Find(mapping.key.front().attribute);
    const client::Value* const last = parts.key.Find(mapping.key.back().attribute);
    if (first == nullptr || last == nullptr)
      return absl::FailedPreconditionError("its table has another key now");
    client::Key key(mapping.into, *first);
    if (mapping.key.size() == 2) key.sort = *last;
    client::Condition condition =
        client::AttrExists(client::Path{client::Path::Step(mapping.key.front().attribute)});
    if (choice.kept == Kept::kEnded) {
      auto unchanged = RequireNoNewerSave(client, postgres, config.mappings, key, draft.version);
      if (!unchanged.ok()) return unchanged.status();
      condition = std::move(condition) && *std::move(unchanged);
    }
    const auto saved = client.Update(key, *update, std::move(condition)).Wait();
    if (saved.code() == api::CONDITION_FAILED) {
      return absl::FailedPreconditionError(
          absl::StrCat("its key has no item now",
                       choice.kept == Kept::kEnded ? ", or a draft was saved just now" : ""));
    }
    return saved.ok() ? absl::OkStatus() : ToStatus(saved.failure(), "save it");
  }

  absl::Status Serve(const Mapping& mapping, const KeptDraft& draft) const {
    const absl::StatusOr<KeptValues> parts = ParseKept(choice.kept, draft);
    if (!parts.ok()) return parts.status();
    PrintTextLine(stdout, KeptLine(choice.kept, mapping.into, draft, *parts));
    if (!choice.write && !choice.discard) return absl::OkStatus();
    // The output may be the only copy.
    if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0)
      return absl::FailedPreconditionError("cannot print it");
    const absl::Status status = choice.write ? Save(mapping, draft, *parts) : absl::OkStatus();
    const bool expires = choice.write && choice.kept == Kept::kEnded;
    return status.ok() && !expires ? DeleteKept(postgres, draft.id) : status;
  }
};

}  // namespace

absl::Status ServeKept(client::Client& client, const PairConfig& config,
                       const std::vector<Mapping>& mappings, const KeptChoice& choice) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(
      {.url = config.postgres.url, .password_file = config.postgres.password_file});
  if (!postgres.ok()) return postgres.status();
  const KeptServer server{client, *postgres, config, choice};
  const char* const kind = choice.kept == Kept::kHeld ? "held" : "ended";
  std::set<uint64_t> missing(choice.ids.begin(), choice.ids.end());
  std::set<std::string> tables;
  uint64_t failed = 0;
  for (const Mapping& mapping : mappings) {
    if (!tables.insert(mapping.into).second) continue;
    for (uint64_t after = 0;;) {
      const auto page = ReadKept(*postgres, choice.kept, mapping.into, choice.ids, after);
      if (!page.ok()) return page.status();
      if (page->empty()) break;
      after = page->back().id;
      for (const KeptDraft& draft : *page) {
        missing.erase(draft.id);
        const absl::Status status = server.Serve(mapping, draft);
        if (status.ok()) continue;
        ++failed;
        PrintError(absl::StrCat("draft ", draft.id, " stays ", kind, ": ", status.message()));
      }
    }
  }
  if (!missing.empty()) {
    return absl::NotFoundError(
        absl::StrCat("these mappings have no ", kind, " draft ", absl::StrJoin(missing, ", ")));
  }
  if (failed == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("some drafts stay ", kind, " (", failed, ")"));
}

}  // namespace fastpath::hybrid
