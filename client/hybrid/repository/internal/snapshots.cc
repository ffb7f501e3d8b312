#include "client/hybrid/repository/internal/snapshots.h"

#include "client/hybrid/postgres/times.h"
#include "client/hybrid/repository/internal/read.h"

namespace fastpath::hybrid::repository {
namespace {

std::string SnapshotTable(const Request& request) { return request.key.table + ".snapshots"; }

Error MissingTableIsNotFound(const client::Failure& failure) {
  Error error = ErrorOfRead(failure);
  if (failure.code == api::TABLE_NOT_FOUND) error.kind = ErrorClass::kNotFound;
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

EntitySnapshot SnapshotOf(client::Item item) {
  const Entity stored{std::move(item)};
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
// kConflict: another call took the number.
Expected<EntitySnapshot> TrySnapshot(Request& request, const std::string& note) {
  const auto last = ListSnapshots(request, {.limit = 1});
  if (!last.ok()) return last.error();
  const Expected<EntityPtr> read = ReadLatest(request);
  if (!read.ok()) return read.error();
  if (*read == nullptr) return request.Mismatch(kAnyVersion, nullptr);
  const Entity& entity = **read;
  request.store = Store::kFastpath;
  if (entity.only_row) return Error{ErrorClass::kUnavailable, "Fastpath does not answer"};
  client::Item item = client::MakeItem({{"entity", client::Binary(KeyBytes(request.key))},
                                        {"number", last->empty() ? 1 : last->front().number + 1},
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
  return SnapshotOf(std::move(item));
}

}  // namespace

Expected<EntitySnapshot> TakeSnapshot(Request& request, const std::string& note) {
  request.store = Store::kFastpath;
  if (Done made = EnsureSnapshotTable(request); !made.ok()) return made.error();
  while (SteadyNow() < request.until) {
    Expected<EntitySnapshot> taken = TrySnapshot(request, note);
    if (!taken.is(ErrorClass::kConflict)) return taken;
  }
  return Error{ErrorClass::kDeadline, "the snapshot got no number before the deadline"};
}

Expected<std::vector<EntitySnapshot>> ListSnapshots(Request& request,
                                                    const SnapshotsOptions& options) {
  client::QueryOptions query(client::SortKey() < options.before);
  query.Reverse().Limit(options.limit);
  request.store = Store::kFastpath;
  std::vector<EntitySnapshot> snapshots;
  do {
    auto page = Await(
        request.stores.item_queries, MissingTableIsNotFound,
        request.stores.fastpath.Query(SnapshotTable(request), client::Binary(KeyBytes(request.key)),
                                      query.Deadline(TimeLeft(request.until))));
    if (page.is(ErrorClass::kNotFound)) break;
    if (!page.ok()) return page.error();
    for (client::Item& item : page->items) snapshots.push_back(SnapshotOf(std::move(item)));
    query.StartAfter(page->last_key);
  } while (snapshots.empty() && query.start_after);
  return snapshots;
}

}  // namespace fastpath::hybrid::repository
