#include "client/hybrid/repository/internal/list.h"

#include "absl/strings/str_cat.h"
#include "client/hybrid/repository/internal/read.h"
#include "client/hybrid/rows/key.h"
#include "client/hybrid/state/records.h"
#include "client/hybrid/state/refill_requests.h"
#include "client/hybrid/wait/request.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/codec.h"
#include "partition/protocol/backoff.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr Backoff<std::chrono::milliseconds> kProjectedPauses{std::chrono::milliseconds(1),
                                                              std::chrono::milliseconds(50)};

std::string QueryKey(const Request& request, const client::QueryOptions& query) {
  std::string key;
  const auto add = [&](const std::string& part) { absl::StrAppend(&key, part.size(), ":", part); };
  add(request.type.cache.KeyOf({request.key.table, query.index}));
  add(model::EncodeValue(request.key.partition));  // That of an index may be a list.
  std::string sort_prefix;
  for (const client::Literal& value : query.sort_prefix) {
    model::EncodeValue(sort_prefix, value.value());
  }
  add(sort_prefix);
  add(query.sort.proto().SerializeAsString());
  add(query.filter.proto().SerializeAsString());
  add(absl::StrCat(query.reverse ? "-" : "+", query.limit));
  if (const std::optional<client::Key>& start = query.start_after) {
    add(start->ToProto().SerializeAsString());
    if (start->in_index) add(start->in_index->SerializeAsString());
  }
  return key;
}

// Whether Fastpath has the token's row. Its item tells that soonest. The pair's position also tells
// it for other mappings, for items that have expired since, and for indexes, which may get a change
// later than its item.
Expected<bool> IsProjected(Request request, const WriteToken& token, bool in_indexes) {
  const EntityType& type = request.type;
  if (std::optional<client::Key> key = KeyOfMapped(type.mapping, token.entity);
      key && !token.deleted && !in_indexes) {
    request.key = *std::move(key);
    const Expected<client::GetAnswer> got = request.GetItem(request.until);
    if (!got.ok()) return got.error();
    if (got->item && type.VersionIn(*got->item) >= token.version) return true;
  }
  request.key = client::Key(kPairTable, request.stores.config.postgres.slot);
  Expected<client::GetAnswer> pair = request.GetItem(request.until);
  if (!pair.ok()) return pair.error();
  const Entity record{pair->item.value_or(client::Item())};
  return token.position != 0 &&
         Covers(ParseLsn(record.Text("confirmed")).value_or(0), token.position);
}

Expected<Lsn> PositionNow(const Request& request) {
  const auto rows = Await(request.stores.row_gets, [&] {
    return request.stores.pool.Read({{"SELECT pg_catalog.pg_current_wal_insert_lsn()"}},
                                    "read the position of PostgreSQL's log", request.until);
  });
  if (!rows.ok()) return rows.error();
  return ParseLsn(rows->front().text(0, 0)).value_or(0);
}

Done AwaitProjected(const Request& request, WriteToken token, bool in_indexes) {
  if (token.version == 0 || FastpathLeads(request.mode)) return client::Nothing();
  // A deleted row needs no wait: its item is checked if the query finds it.
  if (token.deleted && KeyOfMapped(request.type.mapping, token.entity)) return client::Nothing();
  for (auto pause = kProjectedPauses.first;; pause = kProjectedPauses.After(pause)) {
    const Expected<bool> projected = IsProjected(request, token, in_indexes);
    if (!projected.ok()) return projected.error();
    if (*projected) return client::Nothing();
    if (token.position == 0) {  // The token names a row that was only read, as after a conflict.
      const Expected<Lsn> now = PositionNow(request);
      if (!now.ok()) return now.error();
      token.position = *now;
    }
    if (SteadyNow() + pause >= request.until) {
      return Error{ErrorClass::kDeadline,
                   "the token's write has not reached Fastpath in time: check fastpath-pair"};
    }
    SleepFor(pause);
  }
}

// Null: the item belongs to another mapping of the table, or has no row.
Expected<EntityPtr> EntityOfItem(Request& one, client::Item item, const ReadOptions& options) {
  const EntityType& type = one.type;
  one.key.partition = *item.Find(type.mapping.key[0].attribute);
  if (type.mapping.key.size() == 2) one.key.sort = *item.Find(type.mapping.key[1].attribute);
  if (type.table ? !type.table->KeyTexts(one.key).ok() : !HasConstantsOf(type.mapping, one.key))
    return EntityPtr();
  const bool deleted = options.after.deleted && options.after.entity == one.NewToken().entity;
  if (options.latest || deleted) return ReadLatest(one);
  if (IsWhole(one, item)) return type.MakeEntity(std::move(item), 0);
  return ReadEntity(one, {}, {.max_age = std::chrono::milliseconds(0)});
}

Expected<Cached> ReadPage(Request& request, client::QueryOptions query,
                          const ReadOptions& options) {
  Stores& stores = request.stores;
  request.store = Store::kFastpath;
  if (Done there = AwaitProjected(request, options.after, !query.index.empty()); !there.ok()) {
    return there.error();
  }
  Cached entry{.read_at = stores.Now()};
  entry.version =
      request.type.cache.Changes(query.index.empty() ? &request.key.partition : nullptr);
  if (!query.index.empty()) entry.until = request.type.cache.IndexQueryValidUntil();
  query.Eventual(false)
      .NoFresh(!query.fresh)
      .WholeItems(!query.index.empty())
      .Deadline(TimeLeft(request.until));
  Expected<client::Page> found =
      Await(stores.item_queries, ErrorOfRead,
            stores.fastpath.Query(request.key.table, request.key.partition, std::move(query)));
  if (!found.ok()) return found.error();
  stores.NoteTime(stores.query_us, entry.read_at);
  const auto page = std::make_shared<EntityPage>();
  page->last_key = std::move(found->last_key);
  for (client::Item& item : found->items) {
    Request one = request;
    Expected<EntityPtr> entity = EntityOfItem(one, std::move(item), options);
    if (!entity.ok()) return entity.error();
    entry.brief |= one.store == Store::kPostgres;
    if (*entity == nullptr) continue;
    entry.bytes += MemoryOf(**entity);
    entry.expires_s = std::min(entry.expires_s, ExpiryOf(request, **entity));
    entry.keep &= !(*entity)->only_row;
    page->entities.push_back(std::move(*entity));
  }
  if (entry.brief) request.store = Store::kPostgres;
  entry.value = page;
  return entry;
}

}  // namespace

Expected<PagePtr> ListEntities(Request& request, const client::QueryOptions& query,
                               const ReadOptions& options) {
  const EntityCache& cache = request.type.cache;
  if (!query.filter.status().ok()) return ErrorOf(query.filter.status());
  if (query.count_only || !query.projection.empty()) {
    return request.type.Invalid("a query returns whole entities: it takes no projection or count");
  }
  const Instant now = request.stores.Now();
  const client::Value* const partition = query.index.empty() ? &request.key.partition : nullptr;
  const Instant asked_at = partition == nullptr ? SteadyNow() : Instant();
  const uint64_t changes = cache.Changes(partition);
  const bool hot = cache.QueriesAreHot(partition, now);
  const auto accept = [&](const Cached& entry) {
    return entry.version >= changes && cache.Fresh(entry, options, now) &&
           (!hot || entry.read_at > now) && (partition != nullptr || asked_at < entry.until);
  };
  const auto read = [&] {
    Expected<Cached> page = ReadPage(request, query, options);
    if (page.ok() && hot) page->keep = false;
    return page;
  };
  Expected<Cached> entry =
      cache.Allows(options) && options.after.entity.empty() && !query.fresh
          ? request.stores.queries.Get(QueryKey(request, query), request.until, accept, read)
          : read();
  cache.CountRead(options, request.store == Store::kCache);
  if (!entry.ok()) return entry.error();
  return std::static_pointer_cast<const EntityPage>(std::move(entry->value));
}

}  // namespace fastpath::hybrid::repository
