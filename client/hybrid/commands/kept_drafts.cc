#include "client/hybrid/commands/kept_drafts.h"

#include <algorithm>
#include <cstdio>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/hybrid/commands/commands.h"
#include "client/hybrid/postgres/print.h"
#include "client/hybrid/state/record_fields.h"
#include "client/hybrid/state/records.h"
#include "client/json.h"
#include "partition/model/json.h"
#include "partition/model/row_id.h"

namespace fastpath::hybrid {
namespace {

std::string KeptLine(const std::string& table, const EndedEntry& draft) {
  model::JsonWriter out;
  out.BeginObject().Name("id").Number(draft.id).Name("table").String(table);
  out.Name("key").Item(draft.key, model::Dialect::kTyped).Name("version").Number(draft.version);
  out.Name("values").Item(draft.values, model::Dialect::kTyped).Name("removed").BeginArray();
  for (const std::string& name : draft.removed) out.String(name);
  out.EndArray().Name("ended_at").Raw(draft.ended_at);
  out.Name("stays").Bool(draft.keeping != Keeping::kSevenDays);
  return out.Name("warns").Bool(draft.keeping == Keeping::kHeld).EndObject().Take();
}

absl::StatusOr<client::Update> UpdateOfKept(const EndedEntry& parts, std::set<std::string> names) {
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
  const KeptChoice& choice;

  // It is an ordinary save, so both stores get it. A save's version is at least its log time.
  absl::Status Save(const Mapping& mapping, const EndedEntry& draft) const {
    const absl::StatusOr<client::Update> update =
        UpdateOfKept(draft, {choice.attributes.begin(), choice.attributes.end()});
    if (!update.ok()) return update.status();
    const std::optional<client::Key> key = KeyOfEnded(mapping, draft);
    if (!key) return absl::FailedPreconditionError("its table has another key now");
    const absl::StatusOr<api::Table> table = Describe(mapping.into);
    if (!table.ok()) return table.status();
    client::Condition condition;
    if (!model::KeepsRowIds(*table))
      condition = client::AttrExists(client::Path{client::Path::Step(mapping.key[0].attribute)});
    const uint64_t newest = std::max<uint64_t>(draft.version, 1);  // A migration's version is 1.
    if (!choice.force)
      condition = std::move(condition) && !(client::Attr(model::kSavedAttribute) > newest);
    const auto saved = client.Update(*key, *update, std::move(condition)).Wait();
    if (saved.code() == api::NO_ROW)
      return absl::FailedPreconditionError("its key has no row: insert one");
    if (saved.code() != api::CONDITION_FAILED)
      return saved.ok() ? absl::OkStatus() : ToStatus(saved.failure(), "save it");
    return absl::FailedPreconditionError(
        model::KeepsRowIds(*table)
            ? "its item may have a newer save. Compare the two, and add --force to overwrite that"
            : "its key has no item now, or the item has a newer save");
  }

  absl::StatusOr<api::Table> Describe(const std::string& name) const {
    const client::Result<api::Table> table = client.DescribeTable(name).Wait();
    if (!table.ok()) return ToStatus(table.failure(), "look at the table " + name);
    return *table;
  }

  absl::Status Serve(const Mapping& mapping, const EndedEntry& draft) const {
    PrintTextLine(stdout, KeptLine(mapping.into, draft));
    if (!choice.write && !choice.discard) return absl::OkStatus();
    // The output may be the only copy.
    if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0)
      return absl::FailedPreconditionError("cannot print it");
    const absl::Status status = choice.write ? Save(mapping, draft) : absl::OkStatus();
    return status.ok() ? DeleteEnded(postgres, draft.id) : status;
  }
};

}  // namespace

absl::Status ServeKept(client::Client& client, const PairConfig& config,
                       const std::vector<Mapping>& mappings, const KeptChoice& choice) {
  absl::StatusOr<Postgres> postgres = Postgres::Connect(
      {.url = config.postgres.url, .password_file = config.postgres.password_file});
  if (!postgres.ok()) return postgres.status();
  const KeptServer server{client, *postgres, choice};
  std::set<uint64_t> missing(choice.ids.begin(), choice.ids.end());
  std::set<std::string> tables;
  uint64_t failed = 0;
  for (const Mapping& mapping : mappings) {
    if (!tables.insert(mapping.into).second) continue;
    for (uint64_t after = 0;;) {
      const auto page = ReadEnded(*postgres, mapping.into, choice.ids, after);
      if (!page.ok()) return page.status();
      if (page->empty()) break;
      after = page->back().id;
      for (const EndedEntry& draft : *page) {
        missing.erase(draft.id);
        const absl::Status status = server.Serve(mapping, draft);
        if (status.ok()) continue;
        ++failed;
        PrintError(absl::StrCat("draft ", draft.id, " stays in the list: ", status.message()));
      }
    }
  }
  if (!missing.empty()) {
    return absl::NotFoundError(
        absl::StrCat("these mappings have no ended draft ", absl::StrJoin(missing, ", ")));
  }
  if (failed == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("some drafts stay in the list (", failed, ")"));
}

}  // namespace fastpath::hybrid
