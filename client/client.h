// The C++ client of a Fastpath cluster.
//
//   auto client = Client::Connect({.endpoints = {"10.0.0.1:7400", "10.0.0.2:7400"}});
//   auto put = client->Put("books", MakeItem({{"id", "a1"}, {"stock", 3}}),
//                          AttrNotExists("id")).Wait();
//   auto got = client->Get(Key("books", "a1")).Wait();
//   if (got.ok() && got->item) ...
//
// Every call returns an Operation (client/operation.h), which begins when the program
// awaits it, waits for it, or gives it a callback. It ends once, with a Result: ok,
// refused (certainly no effect) or unknown. The client retries a write until its
// deadline, and the write takes effect at most once.
//
// Threads: call any method on any thread. A client owns one thread and runs callbacks
// there. Its destructor ends unfinished operations with SHUTTING_DOWN, and must not run
// on that thread. In a child of fork() calls are refused: each process connects by itself.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/batch.h"
#include "client/expression.h"
#include "client/index.h"
#include "client/item.h"
#include "client/operation.h"
#include "client/options.h"
#include "client/owed.h"
#include "client/project.h"
#include "client/query.h"
#include "client/result.h"
#include "client/stream.h"
#include "client/trace.h"
#include "client/transaction.h"
#include "client/typed_read.h"
#include "client/vector.h"
#include "client/witness.h"
#include "partition/api.pb.h"

namespace fastpath::client {

using Milliseconds = std::chrono::milliseconds;

// Options have constructors and setters, and are no aggregates, because GCC 12
// destroys aggregate temporaries of a co_await expression twice.
//
//   client.Put("books", item, AttrNotExists("id"))
//   client.Delete(key, PutOptions(Attr("v") == 1).ReturnOld())
struct PutOptions {
  PutOptions() {}
  PutOptions(client::Condition only_if) : condition(std::move(only_if)) {}  // NOLINT: implicit
  PutOptions& ReturnOld(bool value = true) { return return_old = value, *this; }
  PutOptions& ReturnItemOnFailure(bool value = true) {
    return return_item_on_failure = value, *this;
  }
  PutOptions& ReturnCapacity(bool value = true) { return return_capacity = value, *this; }
  PutOptions& NoFresh(bool value = true) { return no_fresh = value, *this; }
  PutOptions& Deadline(Milliseconds value) { return deadline = value, *this; }

  client::Condition condition;
  bool return_old = false;              // The item that was replaced.
  bool return_item_on_failure = false;  // The item that failed the condition.
  bool return_capacity = false;         // Report the consumed capacity.
  Milliseconds deadline{0};             // 0: the client's default. Below 0: nothing is sent.
  // In a table with fresh reads, a condition on projected attributes waits for the pair like a
  // read, or fails with NOT_FRESH. With `no_fresh` it is tested at once, and may miss commits.
  bool no_fresh = false;
};
using DeleteOptions = PutOptions;

struct UpdateOptions {
  UpdateOptions() {}
  UpdateOptions(client::Condition only_if) : condition(std::move(only_if)) {}  // NOLINT: implicit
  UpdateOptions& Return(api::ReturnValues value) { return return_values = value, *this; }
  UpdateOptions& ReturnItemOnFailure(bool value = true) {
    return return_item_on_failure = value, *this;
  }
  UpdateOptions& ReturnCapacity(bool value = true) { return return_capacity = value, *this; }
  UpdateOptions& NoFresh(bool value = true) { return no_fresh = value, *this; }
  UpdateOptions& Deadline(Milliseconds value) { return deadline = value, *this; }

  client::Condition condition;
  api::ReturnValues return_values = api::NONE;
  bool return_item_on_failure = false;
  bool return_capacity = false;
  Milliseconds deadline{0};
  bool no_fresh = false;  // As in PutOptions.
};

struct GetOptions {
  GetOptions() {}
  GetOptions& Eventual(bool value = true) { return eventual = value, *this; }
  GetOptions& Fresh(bool value = true) { return fresh = value, *this; }
  GetOptions& NoFresh(bool value = true) { return no_fresh = value, *this; }
  GetOptions& Projection(std::vector<Path> paths) { return projection = std::move(paths), *this; }
  GetOptions& ReturnCapacity(bool value = true) { return return_capacity = value, *this; }
  GetOptions& Deadline(Milliseconds value) { return deadline = value, *this; }

  // Any replica may answer, but never from an older state than this client has already
  // seen of the item's group. By default the read is linearizable.
  bool eventual = false;
  std::vector<Path> projection;  // Empty: the whole item.
  bool return_capacity = false;
  Milliseconds deadline{0};
  // If the table has fresh reads, a strong read sees every commit that PostgreSQL acknowledged
  // before it began, or fails within a second with NOT_FRESH. With `fresh` the read insists on
  // that: it is INVALID if it is eventual, or if the table has no fresh reads.
  bool fresh = false;
  // The read is strong, but does not wait for the pair. So it may miss commits of PostgreSQL.
  bool no_fresh = false;
};

struct CallOptions {
  CallOptions() {}
  CallOptions(Milliseconds within) : deadline(within) {}  // NOLINT: implicit
  CallOptions& FollowSplits(bool value = true) { return follows_splits = value, *this; }

  Milliseconds deadline{0};
  // For calls that take a group's id. After GROUP_SPLIT, the program repeats the call for each
  // group that now has the id's buckets, with the same `after`. Otherwise the call postpones all
  // splits of the cluster (cluster/manual/reference/API.md "Splits").
  bool follows_splits = false;
};

struct WriteAnswer {
  uint64_t version = 0;      // The item's new version; 0 after a delete.
  std::optional<Item> item;  // The one that the options asked for, if it exists.
  std::optional<api::Capacity> capacity;
  uint64_t shift_us = 0;  // Not 0 after `fastpath cluster repair-time`.
  // The cluster's time of the write, by which items expire: microseconds since the Unix epoch.
  uint64_t time() const { return version > shift_us ? version - shift_us : 0; }
};
struct GetAnswer {
  std::optional<Item> item;  // Empty: there is no such item.
  uint64_t version = 0;
  std::optional<api::Capacity> capacity;
};
struct Nothing {};
struct ExportPage {
  std::vector<Item> items;
  std::string after;  // Pass it to get the next page. Empty: this was the last one.
  // The buckets that the group owned when it answered.
  std::optional<api::BucketRange> covered;
};

// A part of the comparison of a global table's regions.
struct RegionCheck {
  struct Difference {
    Key key;
    std::string region;   // It differs from this region,
    std::string problem;  // in this way. For people.
  };
  uint64_t keys = 0;                  // They were compared.
  uint64_t unsettled = 0;             // These kept changing, so they could not be compared.
  std::vector<std::string> settings;  // Differences of the tables, for people. In the first part.
  std::vector<Difference> differences;
  std::string after;  // Pass it to get the next part. Empty: this was the last one.
};

class Client {
 public:
  // Opens connections only when they are needed. InvalidArgument: no endpoint, one that is
  // not "host:port", a `max_in_flight` or `try_timeout` of 0, a deadline of 0 or over the limit.
  static absl::StatusOr<Client> Connect(Options options = {});
  ~Client();
  Client(Client&&) noexcept;
  Client& operator=(Client&&) noexcept;

  // --- items
  Operation<WriteAnswer> Put(std::string table, const Item& item, PutOptions options = {});
  Operation<GetAnswer> Get(const Key& key, GetOptions options = {});
  // Reads the item as a struct (client/fields.h). An overload of Get would break `&Client::Get`.
  // Empty: there is no such item. INVALID: the item is no T, and the message names the attribute.
  template <class T>
  Operation<std::optional<T>> GetAs(const Key& key, GetOptions options = {}) {
    return Get(key, std::move(options)).Map([](const auto& got) -> Result<std::optional<T>> {
      if (!got.ok()) return got.failure();
      if (!got->item) return std::optional<T>();
      Result<T> object = internal::ReadFetched<T>(*got->item);
      if (!object.ok()) return object.failure();
      return std::optional<T>(std::move(*object));
    });
  }
  Operation<WriteAnswer> Update(const Key& key, const client::Update& update,
                                UpdateOptions options = {});
  Operation<WriteAnswer> Delete(const Key& key, DeleteOptions options = {});
  // Reads up to 100 items of any tables in parallel, each as Get does; a key may occur once.
  // Ends when every item was read or the deadline has passed. Refused if the batch itself is
  // wrong, a table does not exist, or no item could be read.
  Operation<BatchGetAnswer> BatchGet(const std::vector<Key>& keys, GetOptions options = {});
  // Up to 25 puts and deletes without conditions, in parallel and independent of each other; an
  // item may occur once.
  Operation<BatchWriteAnswer> BatchWrite(const WriteBatch& batch, BatchWriteOptions options = {});
  // Either all writes take effect, or none (client/transaction.h).
  Operation<TransactWriteAnswer> TransactWrite(client::TransactWrite transaction,
                                               TransactOptions options = {});
  // Reads all items at one moment.
  Operation<TransactGetAnswer> TransactGet(client::TransactGet transaction,
                                           TransactOptions options = {});
  // Writes a row of another store into its item, if it is newer than what the item has from that
  // source (client/project.h). INVALID: the table needs SetProjection first.
  Operation<ProjectAnswer> Project(const Projection& row, CallOptions options = {});
  // Adds to a number, which is 0 if absent, and returns the new value.
  Operation<model::Number> Increment(const Key& key, const Path& attribute, Literal delta = 1,
                                     CallOptions options = {});

  // --- many items, a page at a time: client/query.h, client/pages.h
  // In the order of their sort keys.
  Operation<Page> Query(std::string table, Literal partition, QueryOptions options = {});
  Operation<Page> Scan(std::string table, ScanOptions options = {});
  // The items of a vector index that are nearest to `vector`, best first (client/vector.h).
  Operation<SearchAnswer> Search(std::string table, std::string index,
                                 const std::vector<float>& vector, SearchOptions options = {});

  // --- tables
  // Reads the name, keys, indexes, stream, TTL attribute, counters, deletion protection, tags,
  // throughput and tuning of `table`. The last two are its budget if `enforce` is set
  // (cluster/manual/operate/BUDGETS.md). Ends when every group knows the table.
  Operation<api::Table> CreateTable(api::Table table, CallOptions options = {});
  // Creates the table (client/table.h) if it is missing, and ends when it can be used. Many
  // programs may do so at once. An existing table is never changed, and needs no right to manage
  // it. INVALID: it has other keys, or lacks the TTL attribute, the stream or an index of `table`.
  Operation<api::Table> EnsureTable(api::Table table, CallOptions options = {});
  // Returns the table as it last was.
  Operation<api::Table> DeleteTable(std::string name, CallOptions options = {});
  Operation<api::Table> DescribeTable(std::string name, CallOptions options = {});
  // Items expire by this attribute from now on; empty: they do not expire. The table is UPDATING
  // until that holds for every item (WaitUntilActive). Setting the same attribute again is no
  // error. TABLE_BUSY: another change is under way.
  Operation<api::Table> SetTtl(std::string name, std::string attribute, CallOptions options = {});
  // Likewise, but items stay for `grace` after the time in the attribute: from 0 to ten years. A
  // longer grace brings no expired item back. SetTtl keeps the grace until it switches expiry off.
  Operation<api::Table> SetTtlWithGrace(std::string name, std::string attribute,
                                        std::chrono::seconds grace, CallOptions options = {});
  // The table accepts projected rows from now on, until it is deleted. Ends when every group does
  // so. `protect`: attributes that only projected rows may change; other writes to them are
  // refused INVALID. Call it again to change the list. TABLE_BUSY: another change is under way.
  Operation<api::Table> SetProjection(std::string table, std::vector<std::string> protect = {},
                                      CallOptions options = {});
  // Deletes the records of rows that the source deleted at `position` or before; each takes a few
  // bytes. A row at or before `position` is from then on refused TOO_OLD if its item has nothing
  // of the source, because the row may have been deleted since. A position below an earlier one
  // has no effect.
  Operation<Nothing> RaiseFloor(std::string table, std::string source, std::string position,
                                CallOptions options = {});
  // While protection is on, DeleteTable is refused INVALID.
  Operation<api::Table> SetDeletionProtection(std::string name, bool on, CallOptions options = {});
  // Adds tags, or changes the values of existing ones. DescribeTable returns them.
  Operation<api::Table> TagTable(std::string name, std::map<std::string, std::string> tags,
                                 CallOptions options = {});
  Operation<api::Table> UntagTable(std::string name, std::vector<std::string> keys,
                                   CallOptions options = {});
  // Waits until the deadline, also for a table that does not exist yet. DEADLINE: the message tells
  // the table's state.
  Operation<api::Table> WaitUntilActive(std::string name, CallOptions options = {});
  // Returns the table as it last was; empty if it was gone already.
  Operation<api::Table> WaitUntilGone(std::string name, CallOptions options = {});
  // The number of items and their size, estimated from up to 16,384 rows that are read now (at
  // least 64 in each group).
  Operation<api::TableSizeResult> TableSize(std::string name, CallOptions options = {});
  Operation<std::vector<api::Table>> ListTables(CallOptions options = {});
  // Makes one change to a table. It does not wait until every group has it (WaitUntilActive).
  Operation<api::Table> UpdateTable(api::UpdateTableRequest change, CallOptions options = {});

  // --- changes: client/stream.h, client/owed.h
  // The four calls that change a table end when every group has the change. TABLE_BUSY: another
  // change is under way.
  //
  // Opens the table's stream, or sets how long an open one keeps its records (0: 24 hours). The
  // view of an open stream cannot change.
  Operation<api::Table> SetStream(std::string table, api::Stream::View view,
                                  std::chrono::seconds keep = {}, CallOptions options = {});
  // Its records can still be read, until they are trimmed, also once a new stream is opened.
  Operation<api::Table> CloseStream(std::string table, CallOptions options = {});
  // Later changes of these attributes are owed to another store, and Project leaves them alone.
  // Empty settings end that; rows that are owed already stay.
  Operation<api::Table> SetWriteBehind(std::string table, api::WriteBehind settings,
                                       CallOptions options = {});
  // While on, all writes but Project are refused READ_ONLY. Also waits for transactions under way.
  Operation<api::Table> SetReadOnly(std::string table, bool on, CallOptions options = {});
  // The table can be restored to any second of the last `days` (1 to 35); 0 switches that off. Ends
  // when every group has the change.
  Operation<api::Table> SetRecoveryWindow(std::string table, uint32_t days,
                                          CallOptions options = {});
  // TRIMMED: the reader fell behind. STREAM_NOT_FOUND: the table has no stream, or a newer one.
  // OTHER_HISTORY: the cluster has lost changes that the options' witness has seen.
  Operation<StreamPage> ReadStream(std::string table, uint32_t group, StreamOptions options = {});
  // Both are strong reads. A table without write-behind owes nothing.
  Operation<OwedPage> ReadOwed(std::string table, uint32_t group, OwedOptions options = {});
  Operation<std::optional<OwedRow>> GetOwed(const Key& key, CallOptions options = {});
  // Up to 1,000 receipts for items of one group. A row that is newer than its receipt stays owed.
  Operation<Nothing> SettleOwed(std::string table, uint32_t group,
                                const std::vector<Receipt>& receipts, CallOptions options = {});
  // Lets the present owners of their buckets judge the witnesses of earlier pages.
  Operation<HistoryAnswer> CheckHistory(std::vector<api::Witness> witnesses,
                                        CallOptions options = {});
  // The daemon's side of fresh reads: waits for a table's barriers, or answers them.
  Operation<api::RelayResult> Relay(api::RelayRequest request, CallOptions options = {});

  // --- indexes: client/index.h
  // Adds an index to a table that is in use. The index is CREATING and the table UPDATING until the
  // index has all items (WaitUntilActive). Adding the same index again is no error.
  Operation<api::Table> AddIndex(std::string table, api::Index index, CallOptions options = {});
  // Also cancels the filling of a new one. The table is UPDATING until no group has it any more.
  Operation<api::Table> RemoveIndex(std::string table, std::string index, CallOptions options = {});
  // All zero for an index that does not exist.
  Operation<IndexSizeAnswer> IndexSize(std::string table, std::string index,
                                       CallOptions options = {});
  // Compares a page of one group's items or index rows with the other side. Writes may go on.
  Operation<IndexCheck> VerifyIndex(std::string table, std::string index, uint32_t group,
                                    std::string after = "", CallOptions options = {});

  // --- global tables: cluster/manual/reference/API.md "Regions"
  // Changes of indexes, TTL and counters go to all regions of a table; other settings stay in this
  // one. If a change fails half-way, the same call completes it. IN_PROGRESS: the work goes on past
  // the deadline, and the same call gets its result. TABLE_BUSY: a region does not answer.
  //
  // Gives a peer of this cluster a copy of the table. Does not wait for the items: the copy is
  // JOINING until it has them, and WaitUntilActive in that region waits so long.
  Operation<api::RegionResult> AddRegion(std::string table, std::string region,
                                         CallOptions options = {});
  // Awaits the region's last writes. It keeps its copy, as a regional table. `force`: a region that
  // cannot be reached or has no space is skipped, and the others never get its unsent writes.
  Operation<api::RegionResult> RemoveRegion(std::string table, std::string region,
                                            bool force = false, CallOptions options = {});
  // The same, but it deletes the region's copy, unless that region is skipped for its silence.
  Operation<api::RegionResult> RemoveRegionAndCopy(std::string table, std::string region,
                                                   bool force = false, CallOptions options = {});
  // Ends an unfinished removal or deletion: the region takes writes again. INVALID: it is too late.
  Operation<api::RegionResult> CancelRegionRemoval(std::string table, std::string region,
                                                   CallOptions options = {});
  // The parts of `fastpath region rejoin`, which AddRegion follows. See api::RegionRequest.
  Operation<api::RegionResult> PrepareRejoin(std::string table, api::RegionRequest::Rejoin rejoin,
                                             CallOptions options = {});
  Operation<api::RegionResult> SalvageRegion(std::string table, std::string region,
                                             std::string after = "", CallOptions options = {});
  // The copies of one global table or of all, with the links from each into this region.
  Operation<api::RegionResult> DescribeRegions(std::string table = "", CallOptions options = {});
  // Compares a part of the table in all its regions. Writes may go on.
  Operation<RegionCheck> VerifyRegions(std::string table, std::string after = "",
                                       CallOptions options = {});
  // Declares top-level attributes whose increments add up over regions. That cannot be undone. Ends
  // when every group of this region has the change.
  Operation<api::Table> AddCounters(std::string table, std::vector<std::string> attributes,
                                    CallOptions options = {});

  // --- the cluster
  Operation<api::Map> ClusterMap(CallOptions options = {});
  Operation<api::StatusResult> NodeStatus(uint32_t node, CallOptions options = {});
  // Adds a digest command to the group's log, and returns its index for ReplicaDigest.
  Operation<api::DigestResult> BeginDigest(uint32_t group, CallOptions options = {});
  // The digest of the replica on `node` at that index, once the replica has applied it.
  Operation<api::DigestResult> ReplicaDigest(uint32_t group, uint32_t node, uint64_t index,
                                             CallOptions options = {});
  // Any form of the two. It goes to the group's leader, unless it has an index.
  Operation<api::DigestResult> AskDigest(api::DigestRequest request, uint32_t node = 0,
                                         CallOptions options = {});
  Operation<Nothing> TransferLeader(uint32_t group, uint32_t node, CallOptions options = {});
  // Drains or removes nodes, or pauses the balancing, and returns every node's share and the moves.
  // An empty request changes nothing. Does not wait for moves. INVALID: the change is not safe.
  Operation<api::ClusterResult> ManageCluster(api::ClusterRequest request = {},
                                              CallOptions options = {});
  // The groups and keys for which this node served most requests in the last minutes.
  Operation<api::HotResult> HotKeys(uint32_t node, CallOptions options = {});
  // Ends when the node begins to stop. `boot` is from NodeStatus, and makes a retry harmless.
  Operation<Nothing> RestartNode(uint32_t node, uint64_t boot, CallOptions options = {});
  // A page of the items that one group holds of a table, in key order.
  Operation<ExportPage> Export(std::string table, uint32_t group, std::string after = "",
                               CallOptions options = {});

  // --- access keys: cluster/manual/operate/KEYS.md
  // Makes at most one change. An empty request lists the keys.
  Operation<api::KeysResult> ManageKeys(api::KeysRequest request = {}, CallOptions options = {});
  // The next entries after this sequence; none at the end.
  Operation<api::AuditResult> AuditLog(uint64_t after = 0, CallOptions options = {});

  // Ends after this time, at most 9 minutes; or with SHUTTING_DOWN when the client is closed.
  Operation<Nothing> Sleep(Milliseconds time);

  class Impl;

 private:
  explicit Client(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;
};

// The group of `map` that holds the key, or null. Its descriptor names the leader and the
// replicas.
const api::GroupDescriptor* GroupOf(const api::Map& map, const Key& key);

}  // namespace fastpath::client
