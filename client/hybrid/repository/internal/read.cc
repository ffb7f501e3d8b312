#include "client/hybrid/repository/internal/read.h"

#include <algorithm>

#include "client/hybrid/postgres/times.h"
#include "client/hybrid/repository/internal/draft.h"
#include "client/hybrid/rows/row_ids.h"
#include "client/hybrid/state/refill_requests.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr std::chrono::milliseconds kSilentPatience{100};
constexpr std::chrono::milliseconds kRefillPatience{1000};
constexpr std::chrono::milliseconds kHotRowPatience{500};
constexpr std::chrono::seconds kHotRowPause{1};

Instant HalfwayTo(Instant until) {
  const Instant now = SteadyNow();
  return now + (until - now) / 2;
}

bool Serves(const EntityType& type, const Cached& entry, const WriteToken& after,
            const ReadOptions& options, Instant now) {
  return type.cache.Fresh(entry, options, now) &&
         (after.entity.empty() || after.SeenIn(static_cast<const Entity*>(entry.value.get())));
}

// If only the pair may project into the table, the daemon refills it, as after a conflict.
Error ErrorOfRefill(const client::Failure& failure) {
  Error error = ErrorOfWrite(failure);
  if (failure.code == api::ACCESS_DENIED) error.kind = ErrorClass::kConflict;
  return error;
}

enum class Wanted : uint8_t {
  kEntity,
  kLatestEntity,
  kBaseOfSave,
};

// One read of the stores. Drafts move from the item to the owed row to the row, and it reads them
// in this order, so it cannot miss a draft on its way.
class Load {
 public:
  Load(Request& request, const WriteToken& after, Wanted wanted, Heat heat)
      : request_(request),
        stores_(request.stores),
        type_(request.type),
        after_(after),
        wanted_(wanted),
        heat_(heat) {}

  Expected<Cached> Run() {
    if (request_.mode != Mode::kPostgres || type_.has_drafts()) {
      if (Done read = ReadItem(); !read.ok()) return read.error();
    }
    if (request_.mode == Mode::kFastpath) type_.modes->Sample(type_.mapping, request_.key);
    if (FastpathLeads(request_.mode)) return Finish(!values_.empty());
    const WriteToken own = type_.cache.OwnWrite(request_.key);
    seen_ = type_.cache.SeenRow(request_.key);
    const bool current = Marked() && wanted_ == Wanted::kEntity &&
                         request_.mode != Mode::kPostgres && HasRowOf(after_) && HasRowOf(own) &&
                         HasRowOf(seen_);
    if (current) {
      const bool hot = heat_ == Heat::kRow && stores_.Now() >= stores_.hot_rows_from.load();
      return hot ? FinishWithHotRow() : Finish(true);
    }

    if (type_.has_drafts() && !Marked()) {
      Expected<Draft> owed = WithOwed(request_, {});
      if (!owed.ok()) return owed.error();
      owed_ = std::move(*owed);
    }
    const Expected<std::optional<client::Projection>> row = ReadRow(request_.until);
    if (!row.ok()) return row.error();
    if (request_.mode == Mode::kPostgres) {
      type_.modes->Compare(type_.binding, request_.key,
                           *row ? std::optional((*row)->values) : std::nullopt);
    } else if (*row && !Marked() && !only_row_ &&
               (own.entity.empty() || wanted_ == Wanted::kBaseOfSave)) {
      Refill(**row);
    }
    if (Marked() && (heat_ == Heat::kRow || seen_.version != 0)) NoteIfAhead(*row);
    if (*row) AddRow(**row);
    Cached entry = Finish(row->has_value());
    entry.brief = row->has_value() && !current;
    return entry;
  }

 private:
  bool Marked() const { return HasRow(type_.binding->mapping, values_); }

  bool HasRowOf(const WriteToken& token) const {
    return !token.deleted && type_.VersionIn(values_) >= token.version;
  }

  // If Fastpath does not answer, the row can stand in for an entity without drafts.
  Done ReadItem() {
    const bool optional = !FastpathLeads(request_.mode) && !type_.has_drafts();
    Instant limit = request_.until;
    if (optional) {
      limit = HalfwayTo(limit);
      if (stores_.fastpath_silent) limit = std::min(limit, SteadyNow() + kSilentPatience);
    }
    request_.store = Store::kFastpath;
    Expected<client::GetAnswer> got = request_.GetItem(limit);
    only_row_ = !got.ok() && got.error().retryable();
    stores_.fastpath_silent.store(only_row_, std::memory_order_relaxed);
    if (!got.ok()) return optional && only_row_ ? Done(client::Nothing()) : got.error();
    if (got->item) values_ = *std::move(got->item);
    item_version_ = got->version;
    return client::Nothing();
  }

  // The item is whole, so it answers alone if PostgreSQL does not.
  Cached FinishWithHotRow() {
    const Expected<std::optional<client::Projection>> row =
        ReadRow(std::min(HalfwayTo(request_.until), SteadyNow() + kHotRowPatience));
    // Writes need the same connections, and a read that times out closes them.
    if (!row.ok()) {
      stores_.hot_rows_from = stores_.Now() + kHotRowPause;
      request_.store = Store::kFastpath;
      return Finish(true);
    }
    NoteIfAhead(*row);
    if (*row) AddRow(**row);
    return Finish(row->has_value());
  }

  // Keeps later reads from going back to the older item. A deletion counts as one more version.
  void NoteIfAhead(const std::optional<client::Projection>& row) {
    if (!row && seen_.deleted) return;
    const uint64_t known = std::max(type_.VersionIn(values_), seen_.version);
    const uint64_t version = row ? type_.VersionIn(row->values) : known + 1;
    if (version <= known) return;
    type_.cache.NoteSeenRow(request_.key, {.version = version, .deleted = !row});
  }

  Expected<std::optional<client::Projection>> ReadRow(Instant limit) {
    const Expected<RowSql> sql = request_.Sql();
    if (!sql.ok()) return sql.error();
    request_.store = Store::kPostgres;
    const auto rows = Await(stores_.row_gets, [&] {
      return stores_.pool.Read({sql->Select()}, "read " + type_.mapping.name, limit);
    });
    if (!rows.ok()) return rows.error();
    return sql->Read(rows->front());
  }

  // The row decides the projected attributes. All others that Fastpath has stay.
  void AddRow(const client::Projection& row) {
    for (const std::string& name : row.owned) {
      const client::Value* const value = row.values.Find(name);
      values_.Set(name, value != nullptr ? *value : client::Value::Null());
    }
    if (row.drafts) AddDrafts(*row.drafts);
    values_.Set(type_.mapping.key[0].attribute, request_.key.partition);
    if (request_.key.sort) values_.Set(type_.mapping.key[1].attribute, *request_.key.sort);
  }

  void AddDrafts(const client::ProjectedDrafts& row) {
    if (Draft{RowIdIn(values_)}.BelongsTo(row)) return;
    const client::Item& drafts = owed_.BelongsTo(row) ? owed_.values : row.values;
    for (const std::string& name : row.names) {
      const client::Value* const value = drafts.Find(name);
      values_.Set(name, value != nullptr ? *value : client::Value::Null());
    }
    values_.Set(model::kRowAttribute, client::Value::String(row.row));
  }

  // A query cannot know its row's position: a commit is in the log before queries see it. So the
  // row gets the lowest position, and never replaces a row from the pair. If Fastpath refuses it,
  // the daemon reads the row at an exact position. After a failure the next miss tries again.
  void Refill(client::Projection row) {
    if (row.drafts) row.drafts->copy = true;
    const client::Value* const expiry = row.values.Find(type_.mapping.ttl_attribute());
    if (expiry != nullptr && expiry->number() <= model::Number::FromInt(NowS())) return;
    const Instant until = std::min(request_.until, SteadyNow() + kRefillPatience);
    if (!type_.mapping.atomic) {  // Otherwise the row could appear before its transaction.
      const auto made =
          Await(stores_.refills, ErrorOfRefill, stores_.fastpath.Project(row, TimeLeft(until)));
      const bool refused = made.ok() ? made->stale : made.is(ErrorClass::kConflict);
      if (!refused) return;
    }
    const RefillRequests requests(stores_.fastpath, stores_.config.postgres.slot);
    (void)Await(stores_.refills, ErrorOfWrite, requests.Add(row.source, row.key, TimeLeft(until)));
  }

  Cached Finish(bool exists) {
    Cached entry = EntryOf(
        request_, exists ? type_.MakeEntity(std::move(values_), item_version_, only_row_) : nullptr,
        item_version_, begun_);
    entry.keep = !only_row_ && heat_ == Heat::kNone;
    return entry;
  }

  Request& request_;
  Stores& stores_;
  EntityType& type_;
  const WriteToken& after_;
  const Wanted wanted_;
  const Heat heat_;
  const Instant begun_ = stores_.Now();
  WriteToken seen_;
  client::Item values_;
  Draft owed_;  // It is read only if the item has no id.
  uint64_t item_version_ = 0;
  bool only_row_ = false;
};

}  // namespace

Cached EntryOf(const Request& request, EntityPtr entity, uint64_t item_version, Instant read_at) {
  Cached entry{.version = item_version, .read_at = read_at};
  if (!entity) return entry;
  entry.bytes = MemoryOf(*entity);
  entry.expires_s = ExpiryOf(request, *entity);
  entry.value = std::move(entity);
  return entry;
}

// An entity whose time is not a whole second is never served from the cache.
int64_t ExpiryOf(const Request& request, const Entity& entity) {
  if (!FastpathLeads(request.mode)) return INT64_MAX;
  const client::Value* const expiry = entity.values.Find(request.type.mapping.ttl_attribute());
  if (expiry == nullptr || !expiry->is(model::Type::kNumber)) return INT64_MAX;
  int64_t expires_s = 0;
  return expiry->number().ToInt64(expires_s) ? expires_s : 0;
}

bool IsWhole(const Request& request, const client::Item& item) {
  if (FastpathLeads(request.mode)) return true;
  return request.mode == Mode::kFastpathReads && HasRow(request.type.binding->mapping, item);
}

std::optional<EntityPtr> FindEntity(Stores& stores, const EntityType& type, const client::Key& key,
                                    const WriteToken& after, const ReadOptions& options,
                                    Instant now) {
  if (!type.cache.Allows(options)) return std::nullopt;
  std::optional<Cached> found = stores.entities.Find(
      type.cache.KeyOf(key),
      [&](const Cached& entry) { return Serves(type, entry, after, options, now); });
  if (!found) return std::nullopt;
  type.cache.CountRead(options, true);
  return std::static_pointer_cast<const Entity>(std::move(found->value));
}

Expected<EntityPtr> ReadEntity(Request& request, const WriteToken& after,
                               const ReadOptions& options) {
  const EntityType& type = request.type;
  const Instant now = request.stores.Now();
  const Heat heat =
      type.cache.enabled() && !options.latest ? type.cache.HeatOf(request.key, now) : Heat::kNone;
  // Callers share the read of a hot entity only if it began after their calls.
  const auto accept = [&](const Cached& entry) {
    return Serves(type, entry, after, options, now) && (heat == Heat::kNone || entry.read_at > now);
  };
  const Wanted wanted = options.latest ? Wanted::kLatestEntity : Wanted::kEntity;
  const auto load = [&] { return Load(request, after, wanted, heat).Run(); };
  // Another caller may wait longer for a hot row than this one can. Then the item answers.
  const Instant until = heat == Heat::kRow ? HalfwayTo(request.until) : request.until;
  Expected<Cached> entry =
      type.cache.Allows(options)
          ? request.stores.entities.Get(type.cache.KeyOf(request.key), until, accept, load)
          : load();
  if (heat == Heat::kRow && entry.is(ErrorClass::kDeadline) && SteadyNow() < request.until) {
    entry = Load(request, after, wanted, Heat::kItem).Run();
  }
  type.cache.CountRead(options, request.store == Store::kCache || heat == Heat::kRow);
  if (!entry.ok()) return entry.error();
  return std::static_pointer_cast<const Entity>(std::move(entry->value));
}

Expected<EntityPtr> ReadLatest(Request& request) {
  return ReadEntity(request, {}, {.latest = true});
}

Expected<EntityPtr> ReadForSave(Request& request) {
  Expected<Cached> entry = Load(request, {}, Wanted::kBaseOfSave, Heat::kNone).Run();
  if (!entry.ok()) return entry.error();
  return std::static_pointer_cast<const Entity>(std::move(entry->value));
}

}  // namespace fastpath::hybrid::repository
