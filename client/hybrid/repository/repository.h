// One repository over PostgreSQL and Fastpath, for applications. An entity is a [[mapping]] of the
// pair's file, and its key is a client::Key with the mapping's name in place of a table. The
// mapping and its mode decide which store a call uses. The manual is
// cluster/manual/postgresql/REPOSITORY.md.
//
//   auto repository = Repository::Open("pair.toml");
//   const Key key("proposals", 7);
//   auto made = repository->Save(key, MakeItem({{"state", "open"}}), kNewRow);
//   auto draft = repository->Autosave(key, MakeItem({{"draft", "Dear all"}}), made->draft_tag);
//   auto got = repository->Get(key, {.after = draft->token});
//   auto done = repository->Publish(key, MakeItem({{"state", "published"}}), got->entity->version,
//                                   {.draft_tag = got->entity->draft_tag});
//
// Threads: any. Calls block, so they must not run in a callback of a Fastpath client. They carry
// the trace id of the thread's client::TraceScope.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/hybrid/mapping/pair_config.h"
#include "client/hybrid/repository/entity.h"
#include "client/hybrid/repository/metrics.h"
#include "client/hybrid/repository/pool.h"

namespace fastpath::hybrid {

// In place of the row version that the editor saw:
inline constexpr uint64_t kNewRow = UINT64_MAX - 1;  // The entity must not exist yet.
inline constexpr uint64_t kAnyVersion = UINT64_MAX;  // It must exist; the last writer wins.

struct RepositoryOptions {
  // The application's own role. Empty: the address and password file of the pair's file.
  std::string postgres_url = {};
  std::string password_file = {};
  std::vector<std::string> entities = {};  // The mappings that it uses. Empty: all of the file.
  size_t connections = 16;
  size_t entity_cache_bytes = 256u << 20;
  size_t query_cache_bytes = 64u << 20;
  std::chrono::milliseconds deadline = std::chrono::seconds(5);  // For calls that set none.
  std::function<Instant()> clock = nullptr;  // For ages and the stream's lag. Null: steady time.
  SpanObserver observer = nullptr;
  // How often the modes are read, and compared reads are handed in. Writes and reads with a token
  // do not depend on it.
  std::chrono::milliseconds modes_every{200};
  // An entity or a query is not cached while it changes so often that its entry would be stale for
  // more than this share of the time. Above 0; with 1, all are cached.
  double stale_share = 0.03;
};

struct ReadOptions {
  WriteToken after = {};
  // The greatest age of a cached answer; 0: none is used. The mapping's cache times still apply.
  std::optional<std::chrono::milliseconds> max_age = std::nullopt;
  bool latest = false;  // Reads each attribute from the store that leads it.
  std::chrono::milliseconds deadline{0};
};

// As a draft's tag: Publish takes the newest draft, which may be another editor's.
inline constexpr char kNewestDraft[] = "newest";

struct PublishOptions {
  // Attributes that get the value of a draft attribute: {{"body", "draft"}}.
  std::map<std::string, std::string> copy = {};
  std::vector<Statement> also = {};  // More SQL for the same transaction, such as an audit row.
  std::chrono::milliseconds deadline{0};
  // The draft that the editor saw. Another one fails with kConflict. With drafts, it is required.
  std::optional<std::string> draft_tag = std::nullopt;
};

// The draft that the editor saw. With another one, Delete and Snapshot fail with kConflict.
struct IfDraft {
  explicit IfDraft(std::string draft_tag) : tag(std::move(draft_tag)) {}
  std::string tag;
};

struct SnapshotsOptions {
  uint64_t before = UINT64_MAX;  // Only snapshots with a lower number.
  uint32_t limit = 100;
  std::chrono::milliseconds deadline{0};
};

struct Fetched {
  EntityPtr entity;  // Null: it does not exist.
  Store store = Store::kCache;
};

struct Saved {
  WriteToken token;
  uint64_t version = 0;  // The row version now. Drafts do not change it.
  // Of the draft that was saved or published: Fastpath's version of its write. 0: there is none.
  uint64_t draft_version = 0;
  std::string draft_tag = {};  // For the next Autosave. Only Autosave and kNewRow return it.
};

struct EntityPage {
  std::vector<EntityPtr> entities;      // May be empty although more follow.
  std::optional<client::Key> last_key;  // For QueryOptions::StartAfter. Absent: the last page.
};
struct Listed {
  std::shared_ptr<const EntityPage> page;
  Store store = Store::kCache;
};

struct EntitySnapshot {
  uint64_t number = 0;   // From 1 without gaps, for each key.
  int64_t taken_ms = 0;  // Since the Unix epoch.
  std::string note;
  Entity entity;
};

class Repository {
 public:
  // Needs both stores, and the tables that `fastpath-pair run` makes at its first start. Entities
  // that have left PostgreSQL need only their own tables.
  static Expected<Repository> Open(const std::string& pair_file, RepositoryOptions options = {});
  static Expected<Repository> Open(PairConfig config, RepositoryOptions options = {});
  ~Repository();  // No call may be under way.
  Repository(Repository&&) noexcept;
  Repository& operator=(Repository&&) noexcept;

  Expected<Fetched> Get(const client::Key& key, const ReadOptions& options = {});
  // A page of the entities under one partition key of the table, or of an index.
  Expected<Listed> Query(const std::string& entity, const client::Literal& partition,
                         const client::QueryOptions& query = {}, const ReadOptions& options = {});

  // Sets drafts, unless they have changed since the editor saw `draft_tag`. Then it fails with
  // kConflict. Repeating it is safe, also after kUnknown.
  Expected<Saved> Autosave(const client::Key& key, const client::Item& drafts,
                           const std::string& draft_tag, client::CallOptions options = {});
  // Sets attributes; NULL clears one. The write goes to the store that leads them, so a call may
  // not mix drafts with PostgreSQL's attributes, except for kNewRow. `seen`: the row version that
  // the editor saw. If the row has another one, the call fails with kConflict. Drafts are
  // overwritten, also those of another editor.
  Expected<Saved> Save(const client::Key& key, const client::Item& changes, uint64_t seen,
                       client::CallOptions options = {});
  // Writes the named draft and `changes` to the row, in one transaction.
  Expected<Saved> Publish(const client::Key& key, const client::Item& changes, uint64_t seen,
                          const PublishOptions& options = {});
  // Deletes the row and its draft. Its snapshots are listed until the key gets a new row.
  Expected<Saved> Delete(const client::Key& key, uint64_t seen, client::CallOptions options = {});
  Expected<Saved> Delete(const client::Key& key, uint64_t seen, const IfDraft& draft,
                         client::CallOptions options = {});

  // Appends a copy of the entity's latest state to its snapshots.
  Expected<EntitySnapshot> Snapshot(const client::Key& key, const std::string& note = "",
                                    client::CallOptions options = {});
  Expected<EntitySnapshot> Snapshot(const client::Key& key, const std::string& note,
                                    const IfDraft& draft, client::CallOptions options = {});
  // Newest first, up to the limit or about 1 MB. An empty answer says that no older one remains.
  Expected<std::vector<EntitySnapshot>> Snapshots(const client::Key& key,
                                                  const SnapshotsOptions& options = {});

  // Requests, calls, connections, caches and lag, for the application's /metrics.
  std::string MetricsText() const;

  // The parts, for the application's other work.
  client::Client& fastpath();
  Pool& pool();
  Metrics& metrics();
  const PairConfig& config() const;
  const RepositoryOptions& options() const;
  Instant Now() const;  // By the options' clock.
  // Waits until PostgreSQL has the token's write, if Fastpath leads its entity. True: the token's
  // position does not cover the write. kInvalid: PostgreSQL will never get it.
  Expected<bool> AwaitWriteBehind(const WriteToken& token, Instant until);

 private:
  struct Impl;
  explicit Repository(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace fastpath::hybrid
