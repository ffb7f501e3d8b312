// Writes to Fastpath: drafts, and all writes of an entity that Fastpath leads.
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/repository/internal/await_pair.h"
#include "client/hybrid/repository/internal/draft_tag.h"
#include "client/hybrid/repository/internal/read.h"
#include "client/hybrid/repository/internal/write.h"
#include "client/hybrid/rows/compare.h"
#include "client/hybrid/rows/row_ids.h"

namespace fastpath::hybrid::repository {
namespace {

using client::Attr;
using client::Condition;

// A further try needs another change of the item, which seldom leaves the named draft in place.
constexpr int kAutosaveTries = 5;

// For an item that is the whole entity.
Condition ItemIs(const EntityType& type, uint64_t seen) {
  const Attr key(PathOf(type.mapping.key[0].attribute));
  if (seen >= kNewRow) return seen == kNewRow ? key.NotExists() : key.Exists();
  const Attr version(PathOf(type.version_attribute));
  if (seen > 0) return version == seen;
  return key.Exists() && (version.NotExists() || version == 0);
}

// For an item that shows a row of this version, and not an older one than `own` wrote. Absent: no
// item can show that.
Condition RowIs(const EntityType& type, uint64_t seen, const WriteToken& own) {
  if (own.deleted || seen < own.version) return {};
  if (!type.version_attribute.empty()) {
    const Attr version(PathOf(type.version_attribute));
    return seen == kAnyVersion ? version >= own.version : version == seen;
  }
  const std::string mark = type.has_drafts() ? model::kRowAttribute : type.mapping.exists;
  if (mark.empty() || own.version > 0) return {};
  return client::AttrExists(PathOf(mark));
}

// On an item without an id, Fastpath has the pair bring the row, and tests the condition again.
Condition IsNoOtherRow(const Entity& entity) {
  if (entity.row_id.empty()) return {};
  const Attr id(model::kRowAttribute);
  return id == entity.row_id || id.NotExists();
}

// A save on the item of the key's former row would end with that row.
Done AwaitEndOfFormerRow(const Request& request, const client::Item& item, const Entity& entity) {
  const std::string id = RowIdIn(item).row;
  if (id.empty() || id == entity.row_id) return client::Nothing();
  const Done passed = AwaitPairOfKey(request);
  if (passed.ok()) return passed;
  Error error = passed.error();
  error.message = "cannot save a draft of " + request.type.mapping.name +
                  ": its item still shows a former row, and " + error.message;
  return error;
}

// With a ticket, the new item goes into the cache.
Expected<Saved> Apply(Request& request, const client::Update& update, Condition only_if,
                      std::optional<Cache::Ticket> ticket) {
  EntityType& type = request.type;
  const Instant begun = request.stores.Now();
  request.store = Store::kFastpath;
  type.cache.ExpectOwnChange(request.key);
  Expected<client::WriteAnswer> written = request.UpdateItem(update, std::move(only_if));
  if (written.is(ErrorClass::kUnknown)) type.cache.Bust(request.key, 0);
  if (!written.ok()) return written.error();
  type.cache.Bust(request.key, written->version);
  client::Item item = std::move(written->item).value_or(client::Item());
  Saved saved{request.NewToken(), type.VersionIn(item), written->version};
  saved.token.item_version = written->version;
  if (ticket && !item.empty() && IsWhole(request, item)) {
    request.stores.entities.Put(type.cache.KeyOf(request.key), *ticket,
                                EntryOf(request, type.MakeEntity(std::move(item), written->version),
                                        written->version, begun));
  }
  return saved;
}

std::optional<Cache::Ticket> TicketFor(const Request& request) {
  const EntityCache& cache = request.type.cache;
  if (!cache.enabled() || cache.HeatOf(request.key, request.stores.Now()) != Heat::kNone) {
    return std::nullopt;
  }
  const Cache::Ticket ticket = request.stores.entities.Watch(cache.KeyOf(request.key));
  // The item may be older than a row that a read has returned. A later such read voids the ticket.
  if (cache.SeenRow(request.key).version != 0) return std::nullopt;
  return ticket;
}

Expected<Saved> ApplyToLeader(Request& request, const client::Update& update, uint64_t seen,
                              Condition has_draft = {}) {
  Expected<Saved> saved = Apply(request, update, ItemIs(request.type, seen) && std::move(has_draft),
                                TicketFor(request));
  if (saved.is(ErrorClass::kConflict)) return ExplainMismatch(request, seen);
  return saved;
}

// The item cannot tell: another process's change may not be projected yet.
Expected<bool> RowStillHas(Request& request, uint64_t seen) {
  if (seen == kAnyVersion) return true;
  const Expected<RowSql> sql = request.Sql();
  if (!sql.ok()) return sql.error();
  request.store = Store::kPostgres;
  const auto rows = Await(request.stores.row_gets, [&] {
    return request.stores.pool.Read(
        {sql->Probe(seen)}, "check the version of " + request.type.mapping.name, request.until);
  });
  if (!rows.ok()) return rows.error();
  return rows->front().size() > 0;
}

// The item may only be late or expired, so the row decides.
Expected<Saved> ApplyIfRowAgrees(Request& request, const client::Update& update, uint64_t seen) {
  const Expected<client::GetAnswer> got = request.GetItem(request.until);
  if (!got.ok()) return got.error();
  const Expected<EntityPtr> row = ReadForSave(request);
  if (!row.ok()) return row.error();
  if (!*row || (seen != kAnyVersion && (*row)->version != seen))
    return ExplainMismatch(request, seen);
  if (Done ended = AwaitEndOfFormerRow(request, got->item.value_or(client::Item()), **row);
      !ended.ok())
    return ended.error();
  Condition not_newer = IsNoOtherRow(**row);
  if (seen != kAnyVersion)
    not_newer = std::move(not_newer) && !(Attr(PathOf(request.type.version_attribute)) > seen);
  Expected<Saved> saved = Apply(request, update, std::move(not_newer), std::nullopt);
  if (saved.is(ErrorClass::kConflict)) return ExplainMismatch(request, seen);
  if (saved.ok()) saved->version = (*row)->version;
  if (saved.ok()) saved->token.version = saved->version;
  return saved;
}

// NULL is stored as a value: removing an attribute that the item lacks would not clear its column.
client::Update UpdateOfDrafts(const client::Item& changes) {
  client::Update update;
  for (const auto& [name, value] : changes) update.Set(PathOf(name), value);
  return update;
}

// The condition under which an item tells its entity's drafts. Absent: this item does not.
Condition TellsDrafts(const Request& request, const client::Item& item) {
  const EntityType& type = request.type;
  if (FastpathLeads(request.mode)) return item.empty() ? Condition() : ItemIs(type, kAnyVersion);
  const std::string id = RowIdIn(item).row;
  const bool tells =
      request.mode != Mode::kPostgres && !id.empty() && !type.cache.OwnWrite(request.key).deleted;
  return tells ? Attr(model::kRowAttribute) == id : Condition();
}

// The entity on which an autosave builds.
struct Base {
  EntityPtr entity;
  Condition unchanged;
  bool is_item = false;  // PostgreSQL was not asked.
};

// An item that has the named draft decides alone. Any other may be late or a deleted row's, so it
// decides only if PostgreSQL does not answer.
Expected<Base> ReadBase(Request& request, absl::FunctionRef<bool(const EntityPtr&)> named) {
  const Mapping& mapping = request.type.mapping;
  request.store = Store::kFastpath;
  Expected<client::GetAnswer> got = request.GetItem(request.until);
  if (!got.ok()) return got.error();
  const client::Item item = std::move(got->item).value_or(client::Item());
  Condition tells = TellsDrafts(request, item);
  const EntityPtr shown = tells.present() ? request.type.MakeEntity(item, got->version) : nullptr;
  if (named(shown)) return Base{shown, std::move(tells) && DraftsAre(mapping, item, item), true};
  if (FastpathLeads(request.mode)) return OtherDraft(request, shown);

  Request brief = request;
  if (shown != nullptr) brief.until -= (request.until - SteadyNow()) / 2;
  Expected<EntityPtr> latest = ReadForSave(brief);
  request.store = brief.store;
  if (!latest.ok()) {
    const bool behind = shown && shown->version < request.type.cache.OwnWrite(request.key).version;
    return shown && !behind && latest.error().retryable() ? OtherDraft(request, shown)
                                                          : latest.error();
  }
  if (!named(*latest)) return OtherDraft(request, latest);
  const Entity& entity = **latest;
  if (Done ended = AwaitEndOfFormerRow(request, item, entity); !ended.ok()) return ended.error();
  const bool own_item = RowIdIn(item).row == entity.row_id;
  return Base{*latest, IsNoOtherRow(entity) &&
                           DraftsAre(mapping, entity.values, own_item ? item : client::Item())};
}

// For an entity that Fastpath leads. The condition holds while its item has the named draft.
Expected<Condition> ItemHasDraft(Request& request, const NamedDraft& draft_tag) {
  if (!NamesDraft(draft_tag)) return Condition();
  Expected<Base> base = ReadBase(
      request, [&](const EntityPtr& entity) { return entity && entity->draft_tag == *draft_tag; });
  if (!base.ok()) return base.error();
  return std::move(base->unchanged);
}

}  // namespace

Expected<Saved> SaveDraftOver(Request& request, const client::Item& changes,
                              const std::string& draft_tag) {
  const std::string after = DraftTagAfter(request.type.mapping, draft_tag, changes);
  // With `after`, an earlier try has saved these changes.
  const auto named = [&](const EntityPtr& entity) {
    return entity && (entity->draft_tag == draft_tag || entity->draft_tag == after);
  };
  for (int tries = 0; tries < kAutosaveTries; ++tries) {
    std::optional<Cache::Ticket> ticket = TicketFor(request);
    Expected<Base> base = ReadBase(request, named);
    if (!base.ok()) return base.error();
    const uint64_t own = request.type.cache.OwnWrite(request.key).version;
    if (!base->is_item || base->entity->version < own) ticket.reset();
    Expected<Saved> saved =
        Apply(request, UpdateOfDrafts(changes), std::move(base->unchanged), ticket);
    if (saved.is(ErrorClass::kConflict)) continue;
    if (!saved.ok()) return saved;
    if (!base->is_item) saved->version = saved->token.version = base->entity->version;
    if (base->is_item && saved->version != 0) saved->version = std::max(saved->version, own);
    saved->draft_tag = after;
    return saved;
  }
  return Error{ErrorClass::kUnavailable, "the draft has changed during each try: try again"};
}

Expected<Saved> SaveDraft(Request& request, const client::Item& changes, uint64_t seen) {
  const client::Update update = UpdateOfDrafts(changes);
  if (FastpathLeads(request.mode)) return ApplyToLeader(request, update, seen);
  const std::optional<Cache::Ticket> ticket = TicketFor(request);
  Condition shown = RowIs(request.type, seen, request.type.cache.OwnWrite(request.key));
  if (shown.present() && request.mode != Mode::kPostgres) {
    const Expected<bool> unchanged = RowStillHas(request, seen);
    if (!unchanged.ok()) return unchanged.error();
    if (!*unchanged) return ExplainMismatch(request, seen);
    Expected<Saved> saved = Apply(request, update, std::move(shown), ticket);
    if (!saved.is(ErrorClass::kConflict)) return saved;
  }
  return ApplyIfRowAgrees(request, update, seen);
}

Expected<Saved> EditItem(Request& request, const client::Item& changes, uint64_t seen,
                         const PublishOptions& options) {
  const EntityType& type = request.type;
  const absl::StatusOr<client::Item> all =
      type.rules.Complete(changes, type.mapping.ttl_attribute(), seen == kNewRow);
  if (!all.ok()) return type.Invalid(std::string(all.status().message()));
  client::Update update;
  for (const auto& [name, value] : *all) {
    value.is(model::Type::kNull) ? update.Remove(PathOf(name)) : update.Set(PathOf(name), value);
  }
  for (const auto& [target, source] : options.copy) {
    update.Set(PathOf(target), client::IfNotExists(PathOf(source), client::Value::Null()));
  }
  if (!type.version_attribute.empty()) {  // RowSql::Insert explains the first version.
    update.Add(PathOf(type.version_attribute), seen == kNewRow ? NowUs() : 1);
  }
  if (!type.mapping.exists.empty()) update.Set(PathOf(type.mapping.exists), true);
  if (seen == kNewRow && type.table) {
    const Expected<RowSql> row = request.Sql();
    if (!row.ok()) return row.error();
    for (const auto& [name, value] : row->KeyAttributes()) update.Set(PathOf(name), value);
  }
  Expected<Condition> has_draft = ItemHasDraft(request, options.draft_tag);
  if (!has_draft.ok()) return has_draft.error();
  Expected<Saved> saved = ApplyToLeader(request, update, seen, std::move(*has_draft));
  if (saved.ok() && seen == kNewRow) saved->draft_tag = DraftTagOf(type.mapping, "", *all);
  // A reader that has missed the change of the leader must not take the old row for this write.
  if (saved.ok()) saved->token.version = std::max<uint64_t>(saved->version, 1);
  return saved;
}

Expected<Saved> DeleteItem(Request& request, uint64_t seen, const NamedDraft& tag) {
  Expected<Condition> has_draft = ItemHasDraft(request, tag);
  if (!has_draft.ok()) return has_draft.error();
  client::DeleteOptions options(ItemIs(request.type, seen) && std::move(*has_draft));
  request.store = Store::kFastpath;
  const auto deleted =
      Await(request.stores.item_writes, ErrorOfWrite,
            request.stores.fastpath.Delete(request.key, options.Deadline(TimeLeft(request.until))));
  request.type.cache.Bust(request.key, 0);
  if (deleted.is(ErrorClass::kConflict)) return ExplainMismatch(request, seen);
  if (!deleted.ok()) return deleted.error();
  Saved saved{request.NewToken()};
  saved.token.deleted = true;
  return saved;
}

}  // namespace fastpath::hybrid::repository
