#include "client/hybrid/repository/internal/write.h"

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/mapping/suggest.h"
#include "client/hybrid/repository/internal/draft_tag.h"
#include "client/hybrid/repository/internal/read.h"
#include "client/hybrid/repository/internal/snapshots.h"

namespace fastpath::hybrid::repository {
namespace {

// A call's changes, sorted by the store that leads them.
struct SortedChanges {
  Assignments columns;
  std::string draft;  // One of the attributes of each sort. Empty: there is none.
  std::string projected;
};

bool IsDraft(const EntityType& type, const std::string& name) {
  return absl::c_any_of(type.mapping.write_behind,
                        [&](const AttributeRule& rule) { return rule.attribute == name; });
}

// A new row's version is a time in microseconds.
bool HasNarrowVersion(const EntityType& type) {
  const EntityTable::Field* const version =
      type.table ? type.table->Find(type.version_attribute) : nullptr;
  const uint32_t width =
      version ? type.table->relation().columns[version->column].type : oid::kInt8;
  return width == oid::kInt2 || width == oid::kInt4;
}

Done CheckWritable(const Request& request, uint64_t seen, bool may_create) {
  const EntityType& type = request.type;
  if (type.mapping.query) return type.Invalid("it comes from a query: write to the query's tables");
  if (seen == kNewRow && !may_create) return type.Invalid("only Save takes kNewRow");
  if (seen == kNewRow && HasNarrowVersion(type)) {
    return type.Invalid("to create rows, the row_version column must be a bigint");
  }
  if (seen < kNewRow && type.version_attribute.empty()) {
    return type.Invalid("the mapping has no row_version: add one, or pass kAnyVersion");
  }
  return client::Nothing();
}

// While PostgreSQL leads, a call may also write a column that the items lack.
const EntityTable::Field* FieldOf(const Request& request, const std::string& name) {
  const std::optional<EntityTable>& table = request.type.table;
  if (!table) return nullptr;
  const EntityTable::Field* const field = table->Find(name);
  if (field != nullptr || FastpathLeads(request.mode)) return field;
  const auto found = std::ranges::find(table->uncopied(), name, &EntityTable::Field::attribute);
  return found == table->uncopied().end() ? nullptr : &*found;
}

Done AddChange(const Request& request, const std::string& name, const client::Value& value,
               SortedChanges& sorted) {
  const EntityType& type = request.type;
  const EntityTable::Field* const field = FieldOf(request, name);
  const bool of_key =
      absl::c_any_of(type.mapping.key,
                     [&](const KeyRule& rule) { return rule.attribute == name; }) ||
      (field != nullptr && absl::c_linear_search(type.table->key_columns(), field->column));
  if (name.empty() || of_key || name == type.version_attribute || name == type.mapping.exists) {
    return type.Invalid(absl::StrCat("a call cannot set \"", name,
                                     "\": the repository keeps the key, the version and the mark"));
  }
  const bool expiry = name == type.mapping.expires;
  (expiry || IsDraft(type, name) ? sorted.draft : sorted.projected) = name;
  if (expiry || request.mode == Mode::kFastpathOnly) return client::Nothing();
  if (field == nullptr) {
    std::vector<std::string> names;
    for (const EntityTable::Field& each : type.table->fields()) names.push_back(each.attribute);
    return type.Invalid(absl::StrCat("it has no attribute \"", name, "\"", Suggest(name, names)));
  }
  absl::StatusOr<Datum> datum = Datum();
  if (!value.is(model::Type::kNull)) datum = type.table->ToDatum(*field, value);
  if (!datum.ok()) return type.Invalid(std::string(datum.status().message()));
  if (sorted.columns.emplace(field->column, Assignment{*std::move(datum)}).second) {
    return client::Nothing();
  }
  return type.Invalid(absl::StrCat("the call sets the column of \"", name, "\" twice"));
}

Expected<SortedChanges> Sort(const Request& request, const client::Item& changes) {
  SortedChanges sorted;
  for (const auto& [name, value] : changes) {
    if (Done added = AddChange(request, name, value, sorted); !added.ok()) return added.error();
  }
  return sorted;
}

Done CheckTag(const EntityType& type, const std::string& draft_tag) {
  if (!type.has_drafts()) return type.Invalid("the mapping has no drafts");
  if (!draft_tag.empty()) return client::Nothing();
  return type.Invalid("the draft_tag is empty: pass that of a Get, an Autosave or a new row");
}

}  // namespace

Done CheckNamedDraft(const EntityType& type, const NamedDraft& tag) {
  return NamesDraft(tag) ? CheckTag(type, *tag) : client::Nothing();
}

Expected<Saved> AutosaveEntity(Request& request, const client::Item& drafts,
                               const std::string& draft_tag) {
  const EntityType& type = request.type;
  if (Done named = CheckTag(type, draft_tag); !named.ok()) return named.error();
  if (drafts.empty()) return type.Invalid("the call changes no attribute");
  const client::Item changes = WithDraftId(type.mapping, draft_tag, drafts);
  const Expected<SortedChanges> sorted = Sort(request, changes);
  if (!sorted.ok()) return sorted.error();
  if (!sorted->projected.empty()) {
    return type.Invalid(absl::StrCat("\"", sorted->projected, "\" is no draft: use Save"));
  }
  return SaveDraftOver(request, changes, draft_tag);
}

Expected<Saved> SaveEntity(Request& request, const client::Item& changes, uint64_t seen) {
  const EntityType& type = request.type;
  if (Done allowed = CheckWritable(request, seen, true); !allowed.ok()) return allowed.error();
  const Expected<SortedChanges> sorted = Sort(request, changes);
  if (!sorted.ok()) return sorted.error();
  if (seen == kNewRow && changes.Find(type.mapping.expires) != nullptr) {
    return type.Invalid(absl::StrCat("set \"", type.mapping.expires, "\" with a later draft"));
  }
  if (seen != kNewRow) {
    if (changes.empty()) return type.Invalid("the call changes no attribute");
    if (sorted->projected.empty()) return SaveDraft(request, changes, seen);
    if (!sorted->draft.empty()) {
      return type.Invalid(absl::StrCat("\"", sorted->draft, "\" is a draft and \"",
                                       sorted->projected,
                                       "\" is not: Save the draft, then Publish the other change"));
    }
  }
  if (FastpathLeads(request.mode) && seen == kNewRow) {
    if (Done ended = EndSnapshotsOfDeleted(request); !ended.ok()) return ended.error();
  }
  if (FastpathLeads(request.mode)) return EditItem(request, changes, seen, {});
  if (seen == kNewRow) return InsertRow(request, sorted->columns);
  return UpdateRow(request, sorted->columns, seen);
}

Expected<Saved> PublishEntity(Request& request, const client::Item& changes, uint64_t seen,
                              const PublishOptions& options) {
  const EntityType& type = request.type;
  if (Done allowed = CheckWritable(request, seen, false); !allowed.ok()) return allowed.error();
  if (type.has_drafts() && !options.draft_tag) {
    return type.Invalid(
        "Publish needs the option draft_tag: the tag of the draft that the editor saw, or "
        "kNewestDraft");
  }
  if (Done named = CheckNamedDraft(type, options.draft_tag); !named.ok()) return named.error();
  Expected<SortedChanges> sorted = Sort(request, changes);
  if (!sorted.ok()) return sorted.error();
  for (const auto& [target, source] : options.copy) {
    if (!IsDraft(type, source)) return type.Invalid(absl::StrCat("\"", source, "\" is no draft"));
    if (Done added = AddChange(request, target, {}, *sorted); !added.ok()) return added.error();
  }
  if (!sorted->draft.empty()) {
    return type.Invalid(absl::StrCat("\"", sorted->draft, "\" is a draft: Save it before Publish"));
  }
  if (!FastpathLeads(request.mode)) {
    return PublishRow(request, std::move(sorted->columns), seen, options);
  }
  if (!options.also.empty()) return type.Invalid("Fastpath leads it, so Publish can run no SQL");
  return EditItem(request, changes, seen, options);
}

Expected<Saved> DeleteEntity(Request& request, uint64_t seen, const NamedDraft& tag) {
  if (Done allowed = CheckWritable(request, seen, false); !allowed.ok()) return allowed.error();
  if (Done named = CheckNamedDraft(request.type, tag); !named.ok()) return named.error();
  return (FastpathLeads(request.mode) ? DeleteItem : DeleteRow)(request, seen, tag);
}

Error ExplainMismatch(Request& request, uint64_t seen) {
  request.type.cache.Bust(request.key, 0);  // The editor may have got the old version from it.
  const Expected<EntityPtr> current = ReadLatest(request);
  if (!current.ok()) return current.error();
  if (*current == nullptr ? seen == kNewRow : seen == kAnyVersion) {
    return {ErrorClass::kUnavailable, "another call has just created or deleted it: try again"};
  }
  return request.Mismatch(seen, *current);
}

Error OtherDraft(const Request& request, const Expected<EntityPtr>& current) {
  request.type.cache.Bust(request.key, 0);  // The editor may have got the old draft from it.
  if (!current.ok()) return current.error();
  Error error = request.Mismatch(kAnyVersion, *current);
  if (*current != nullptr) error.message += ", and another draft than the call names";
  return error;
}

}  // namespace fastpath::hybrid::repository
