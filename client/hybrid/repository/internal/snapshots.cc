#include "client/hybrid/repository/internal/snapshots.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/repository/internal/await_pair.h"
#include "client/hybrid/repository/internal/read.h"
#include "client/hybrid/repository/internal/transaction.h"
#include "client/hybrid/rows/births.h"

namespace fastpath::hybrid::repository {
namespace {

constexpr char kInsufficientPrivilege[] = "42501";

std::string SnapshotTable(const Request& request) { return SnapshotTableOf(request.key.table); }

Error MissingTableIsNotFound(const client::Failure& failure) {
  Error error = ErrorOfRead(failure);
  if (failure.code == api::TABLE_NOT_FOUND) error.kind = ErrorClass::kNotFound;
  return error;
}

// A program without a right to the snapshots must still be able to create entities.
Error DeniedTableIsNotFound(const client::Failure& failure) {
  Error error = MissingTableIsNotFound(failure);
  if (failure.code == api::ACCESS_DENIED) error.kind = ErrorClass::kNotFound;
  return error;
}

Done EnsureSnapshotTable(const Request& request) {
  if (request.type.has_snapshot_table) return client::Nothing();
  // Read-only mode has switched only the tables that existed.
  if (absl::Status read = request.type.modes->Refresh(TimeLeft(request.until)); !read.ok())
    return ErrorOf(read);
  if (request.stores.read_only) return Error{ErrorClass::kReadOnly, "the pair is read-only"};
  api::Table table;
  table.set_name(SnapshotTable(request));
  table.mutable_partition_key()->set_name("entity");
  table.mutable_partition_key()->set_type(api::B);
  table.mutable_sort_key()->set_name("number");
  table.mutable_sort_key()->set_type(api::N);
  client::Client& fastpath = request.stores.fastpath;
  auto made = fastpath.CreateTable(table, TimeLeft(request.until)).Wait();
  if (made.code() == api::TABLE_EXISTS || made.code() == api::TABLE_BUSY) {
    made = fastpath.WaitUntilActive(table.name(), TimeLeft(request.until)).Wait();
  }
  if (!made.ok()) return ErrorOfRead(made.failure());
  request.type.has_snapshot_table = true;
  return client::Nothing();
}

// The snapshots of all rows that the key has had.
Expected<std::vector<Entity>> ReadStored(Request& request, const SnapshotsOptions& options,
                                         Error (*error_of)(const client::Failure&)) {
  client::QueryOptions query(client::SortKey() < options.before);
  query.Reverse().Limit(options.limit);
  request.store = Store::kFastpath;
  std::vector<Entity> stored;
  do {
    auto page = Await(
        request.stores.item_queries, error_of,
        request.stores.fastpath.Query(SnapshotTable(request), client::Binary(KeyBytes(request.key)),
                                      query.Deadline(TimeLeft(request.until))));
    if (page.is(ErrorClass::kNotFound)) break;
    if (!page.ok()) return page.error();
    for (client::Item& item : page->items) stored.push_back({std::move(item)});
    query.StartAfter(page->last_key);
  } while (stored.empty() && query.start_after);
  return stored;
}

int64_t RowTimeOf(const Entity& stored) {
  const int64_t row_us = stored.Integer("row_us");
  return row_us != 0 ? row_us : stored.Integer("taken_ms") * 1000;
}

Expected<client::GetAnswer> GetOther(Request request, client::Key key) {
  request.key = std::move(key);
  return request.GetItem(request.until);
}

// A doubt does not count if the database generates the keys.
Expected<int64_t> ReadBirth(const Request& request) {
  Expected<client::GetAnswer> got = GetOther(request, BirthKeyOf(request.key));
  if (!got.ok()) return got.error();
  const Entity birth{std::move(got->item).value_or(client::Item())};
  return std::max(birth.Integer(kBornAt),
                  request.type.keys_come_back ? birth.Integer(kDoubtedAt) : int64_t{0});
}

// A DELETE takes its commit's time before others see it. The lock waits for that commit.
Expected<int64_t> ReadRowTime(Request& request) {
  if (FastpathLeads(request.mode) || request.type.mapping.query) {
    const Expected<int64_t> birth = ReadBirth(request);
    if (!birth.ok()) return birth;
    return std::max(NowUs(), *birth);
  }
  const Expected<RowSql> sql = request.Sql();
  if (!sql.ok()) return sql.error();
  request.store = Store::kPostgres;
  Transaction pin(request.stores, "take a snapshot of " + request.type.mapping.name, request.until);
  auto rows = pin.Run({sql->Pin(kAnyVersion), {kSelectNowUs}});
  if (!rows.ok()) return rows.error();
  return NumberOf<int64_t>(rows->back().text(0, 0));
}

// A role that may only read cannot lock the row.
Expected<int64_t> ReadRowTimeAsAllowed(Request& request) {
  Expected<int64_t> locked = ReadRowTime(request);
  if (locked.ok() || locked.error().sql_state != kInsufficientPrivilege) return locked;
  const auto rows = Await(request.stores.row_gets, [&] {
    return request.stores.pool.Read({{kSelectNowUs}}, "read the server's clock", request.until);
  });
  if (!rows.ok()) return rows.error();
  return NumberOf<int64_t>(rows->front().text(0, 0));
}

// Afterwards the key's birth is that of its present row.
Done AwaitBirth(const Request& request) {
  const Mapping& mapping = request.type.mapping;
  if (FastpathLeads(request.mode) || mapping.query || mapping.keys_reused == false)
    return client::Nothing();
  const auto doubt = [&](Error cause) {
    cause.message = absl::StrCat("cannot list the snapshots of ", mapping.name,
                                 ": they may be those of a deleted row, and ", cause.message,
                                 ". With keys_reused = false the mapping needs no such proof");
    return cause;
  };
  if (Done passed = AwaitPairOfKey(request); !passed.ok()) return doubt(passed.error());
  const Expected<client::GetAnswer> denied =
      GetOther(request, UnbornKeyOf(request.stores.config.postgres.slot, mapping.name));
  if (!denied.ok()) return denied.error();
  if (!denied->item) return client::Nothing();
  return doubt({ErrorClass::kInvalid,
                absl::StrCat("the daemon's key lacks --write on ", SnapshotTable(request),
                             ". Grant it, and restart the daemon")});
}

EntitySnapshot SnapshotOf(const Entity& stored) {
  const auto number = [&](const char* name) { return static_cast<uint64_t>(stored.Integer(name)); };
  EntitySnapshot snapshot{number("number"),
                          stored.Integer("taken_ms"),
                          stored.Text("note"),
                          {{}, number("version"), number("item_version")}};
  const client::Value* const values = stored.values.Find("values");
  if (values != nullptr && values->is(model::Type::kMap)) snapshot.entity.values = values->map();
  return snapshot;
}

// Reads the last number before the entity, so that a higher number never has an older state.
// kConflict without a current entity: another call took the number.
Expected<EntitySnapshot> TrySnapshot(Request& request, const std::string& note,
                                     const NamedDraft& tag) {
  const auto last = ReadStored(request, {.limit = 1}, MissingTableIsNotFound);
  if (!last.ok()) return last.error();
  const Expected<int64_t> row_us = ReadRowTimeAsAllowed(request);
  if (!row_us.ok()) return row_us.error();
  const Expected<EntityPtr> read = ReadLatest(request);
  if (!read.ok()) return read.error();
  if (*read == nullptr) return request.Mismatch(kAnyVersion, nullptr);
  const Entity& entity = **read;
  request.store = Store::kFastpath;
  if (entity.only_row) return Error{ErrorClass::kUnavailable, "Fastpath does not answer"};
  if (NamesDraft(tag) && entity.draft_tag != *tag) return OtherDraft(request, read);
  client::Item item =
      client::MakeItem({{"entity", client::Binary(KeyBytes(request.key))},
                        {"number", last->empty() ? 1 : last->front().Integer("number") + 1},
                        {"row_us", *row_us},
                        {"taken_ms", NowUs() / 1000},
                        {"note", note},
                        {"version", entity.version},
                        {"item_version", entity.item_version},
                        {"values", client::Value::Map(entity.values)}});
  client::PutOptions only_new(client::AttrNotExists("entity"));
  const auto put = Await(request.stores.item_writes, ErrorOfWrite,
                         request.stores.fastpath.Put(SnapshotTable(request), item,
                                                     only_new.Deadline(TimeLeft(request.until))));
  if (!put.ok()) return put.error();
  return SnapshotOf({std::move(item)});
}

}  // namespace

Expected<EntitySnapshot> TakeSnapshot(Request& request, const std::string& note,
                                      const NamedDraft& tag) {
  if (Done named = CheckNamedDraft(request.type, tag); !named.ok()) return named.error();
  request.store = Store::kFastpath;
  if (Done made = EnsureSnapshotTable(request); !made.ok()) return made.error();
  while (SteadyNow() < request.until) {
    Expected<EntitySnapshot> taken = TrySnapshot(request, note, tag);
    if (!taken.is(ErrorClass::kConflict) || taken.error().current != nullptr) return taken;
  }
  return Error{ErrorClass::kDeadline, "the snapshot got no number before the deadline"};
}

Expected<std::vector<EntitySnapshot>> ListSnapshots(Request& request,
                                                    const SnapshotsOptions& options) {
  const auto stored = ReadStored(request, options, MissingTableIsNotFound);
  if (!stored.ok()) return stored.error();
  std::vector<EntitySnapshot> snapshots;
  if (stored->empty()) return snapshots;
  if (Done noted = AwaitBirth(request); !noted.ok()) return noted.error();
  const Expected<int64_t> birth = ReadBirth(request);
  if (!birth.ok()) return birth.error();
  for (const Entity& each : *stored) {
    if (RowTimeOf(each) >= *birth) snapshots.push_back(SnapshotOf(each));
  }
  return snapshots;
}

Done EndSnapshotsOfDeleted(Request& request) {
  const auto last = ReadStored(request, {.limit = 1}, DeniedTableIsNotFound);
  if (!last.ok()) return last.error();
  if (last->empty()) return client::Nothing();
  const Expected<client::GetAnswer> got = request.GetItem(request.until);
  if (!got.ok()) return got.error();
  if (got->item) return client::Nothing();
  const auto noted = Await(request.stores.item_writes, ErrorOfRead,
                           RaiseBirth(request.stores.fastpath, BirthKeyOf(request.key), kBornAt,
                                      RowTimeOf(last->front()) + 1, TimeLeft(request.until)));
  if (!noted.ok() && !noted.is(ErrorClass::kConflict)) return noted.error();
  return client::Nothing();
}

}  // namespace fastpath::hybrid::repository
