#include "client/hybrid/repository/repository.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "client/fork.h"
#include "client/hybrid/repository/internal/entity_types.h"
#include "client/hybrid/repository/internal/list.h"
#include "client/hybrid/repository/internal/read.h"
#include "client/hybrid/repository/internal/snapshots.h"
#include "client/hybrid/repository/internal/write.h"
#include "client/hybrid/state/refill_requests.h"
#include "client/hybrid/workers/worker.h"

namespace fastpath::hybrid {
namespace {

using repository::EntityType;
using repository::Request;

constexpr std::chrono::milliseconds kAwaitOwedPause{10};

// The series of one kind of request.
class RequestSeries {
 public:
  RequestSeries(Metrics& metrics, const char* op)
      : series_{&metrics.Requests(Store::kCache, op), &metrics.Requests(Store::kFastpath, op),
                &metrics.Requests(Store::kPostgres, op)} {}
  Metrics::Series& operator[](Store store) const { return *series_[static_cast<size_t>(store)]; }

 private:
  std::array<Metrics::Series*, 3> series_;
};

// Reads the mode anew. True: the request was in an old one, and now has the current one.
bool CatchUp(Request& request) {
  request.type.modes->Refresh(TimeLeft(request.until)).IgnoreError();
  const Mode now = request.type.mode;
  return std::exchange(request.mode, now) != now;
}

// An entity with another shape has no drafts, so the shape's item tells all of it.
Expected<EntityPtr> ReadInShape(Request& request, const WriteToken& after,
                                const ReadOptions& options) {
  EntityType& shape = *request.type.shape;
  if (&shape == &request.type) return ReadEntity(request, after, options);
  Expected<Request> other = request.In(shape);
  if (!other.ok()) return other.error();
  WriteToken of_row = after;
  of_row.item_version = 0;
  Expected<EntityPtr> shaped = ReadEntity(*other, of_row, options);
  request.store = other->store;
  return shaped;
}

// Whether the token is of another mapping. Its write may concern this one too, through a join.
bool IsForeign(const WriteToken& token, const std::string& name) {
  return !token.entity.empty() &&
         !(token.entity.starts_with(name) && token.entity[name.size()] == '/');
}

// Refuses a token whose write may not have arrived from its region. A process that has not seen the
// mark yet cannot be in another region.
Expected<EntityType*> ForToken(Expected<EntityType*> type, const WriteToken& token) {
  if (!type.ok() || token.copy == 0 || IsForeign(token, (*type)->mapping.name)) return type;
  if (const uint64_t copy = (*type)->copy; copy == 0 || copy == token.copy) return type;
  return (*type)->Invalid(
      "the token is from another region, or from before a restore, so this table may lack its "
      "write. Read in that region, or without the token");
}

// There is none if the access key comes from a pipe, which can be read only once.
std::optional<client::Client> SecondClient(const client::Options& options) {
  const char* const key_file =
      options.key_file.empty() ? std::getenv("FASTPATH_KEY_FILE") : options.key_file.c_str();
  std::error_code ignored;
  if (key_file != nullptr && std::filesystem::is_other(key_file, ignored)) return std::nullopt;
  absl::StatusOr<client::Client> second = client::Client::Connect(options);
  if (!second.ok()) return std::nullopt;
  return *std::move(second);
}

}  // namespace

struct Repository::Impl {
  repository::Stores stores;
  repository::EntityTypes types{stores};
  const client::internal::ProcessMark process{};
  const WriteToken no_token{};
  const RequestSeries gets{stores.metrics, "get"};
  const RequestSeries queries{stores.metrics, "query"};
  const RequestSeries saves{stores.metrics, "save"};
  const RequestSeries publishes{stores.metrics, "publish"};
  const RequestSeries deletes{stores.metrics, "delete"};
  const RequestSeries snapshots{stores.metrics, "snapshot"};
  const RequestSeries listings{stores.metrics, "snapshots"};

  // Runs a request, and records it. A store's refusal can mean that the other store leads by now.
  template <class T>
  Expected<T> Serve(const RequestSeries& series, Expected<EntityType*> type, const client::Key& key,
                    std::chrono::milliseconds deadline,
                    absl::FunctionRef<Expected<T>(Request&)> work) {
    if (process.inherited()) return Error{ErrorClass::kInvalid, client::internal::kUsedAfterFork};
    const Instant begun = SteadyNow();
    if (deadline.count() < 0) type = Error{ErrorClass::kDeadline, "the deadline has passed"};
    if (deadline > client::kDeadlineLimit) {
      type = Error{ErrorClass::kInvalid, "a deadline is at most 9 minutes"};
    }
    if (!type.ok()) {
      series[Store::kCache].Record(begun, type);
      return type.error();
    }
    Request request{stores, **type, (*type)->mode, key,
                    begun + (deadline.count() == 0 ? stores.options.deadline : deadline)};
    request.key.table = request.type.mapping.into;
    Expected<T> outcome = work(request);
    const bool refused = !outcome.ok() && !outcome.error().retryable() &&
                         !outcome.is(ErrorClass::kUnknown) && request.store != Store::kCache;
    if (refused && CatchUp(request)) outcome = work(request);
    series[request.store].Record(begun, outcome);
    return outcome;
  }
};

Expected<Repository> Repository::Open(const std::string& pair_file, RepositoryOptions options) {
  std::ostringstream text;
  if (!(text << std::ifstream(pair_file).rdbuf())) {
    return Error{ErrorClass::kInvalid, absl::StrCat("cannot read the mapping file ", pair_file)};
  }
  absl::StatusOr<PairConfig> config = ParsePairConfig(text.str(), pair_file);
  if (!config.ok()) return ErrorOf(config.status());
  return Open(*std::move(config), std::move(options));
}

Expected<Repository> Repository::Open(PairConfig config, RepositoryOptions options) {
  if (options.connections == 0) return Error{ErrorClass::kInvalid, "`connections` must not be 0"};
  if (options.modes_every.count() <= 0) {
    return Error{ErrorClass::kInvalid, "`modes_every` must be above 0"};
  }
  if (!(options.stale_share > 0 && options.stale_share <= 1)) {
    return Error{ErrorClass::kInvalid, "`stale_share` must be above 0, and at most 1"};
  }
  client::Options to_fastpath = config.fastpath;
  to_fastpath.deadline = options.deadline;
  absl::StatusOr<client::Client> client = client::Client::Connect(to_fastpath);
  if (!client.ok()) return ErrorOf(client.status());
  PostgresOptions postgres{options.postgres_url, options.password_file};
  if (postgres.url.empty()) {
    postgres.url = config.postgres.url;
    if (postgres.password_file.empty()) postgres.password_file = config.postgres.password_file;
  }
  std::unique_ptr<Impl> impl(new Impl{{std::move(config), std::move(options), std::move(postgres),
                                       *std::move(client), SecondClient(to_fastpath)}});
  if (const auto opened = impl->types.Open(); !opened.ok()) return opened.error();
  return Repository(std::move(impl));
}

Repository::Repository(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Repository::~Repository() {
  if (impl_ && impl_->process.inherited()) client::internal::Abandon(impl_);
}

Repository::Repository(Repository&&) noexcept = default;

Repository& Repository::operator=(Repository&& other) noexcept {
  const Repository old(std::exchange(impl_, std::move(other.impl_)));
  return *this;
}

Expected<Fetched> Repository::Get(const client::Key& key, const ReadOptions& options) {
  // No stream keeps a child's copy of the cache current.
  if (impl_->process.inherited())
    return Error{ErrorClass::kInvalid, client::internal::kUsedAfterFork};
  if (IsForeign(options.after, key.table)) {
    return Get(key, {.latest = true, .deadline = options.deadline});
  }
  const Instant begun = SteadyNow();
  repository::Stores& stores = impl_->stores;
  const Expected<EntityType*> type = ForToken(impl_->types.Of(key), options.after);
  const bool written = type.ok() && !options.after.entity.empty() &&
                       options.after.entity == MappedKey(key.table, key);
  const WriteToken& after = written ? options.after : impl_->no_token;
  if (type.ok() && (*type)->shape == *type) {
    const Instant now = stores.options.clock ? stores.options.clock() : begun;
    if (std::optional<EntityPtr> found = FindEntity(stores, **type, key, after, options, now)) {
      impl_->gets[Store::kCache].Record(begun);
      return Fetched{*std::move(found), Store::kCache};
    }
  }
  const auto read = [&](Request& request) -> Expected<Fetched> {
    Expected<EntityPtr> entity = ReadInShape(request, after, options);
    // The writer may have been in a newer mode.
    if (entity.ok() && !after.SeenIn(entity->get()) && !stores.fastpath_silent &&
        CatchUp(request)) {
      entity = ReadInShape(request, after, options);
    }
    if (!entity.ok()) return entity.error();
    return Fetched{std::move(*entity), request.store};
  };
  return impl_->Serve<Fetched>(impl_->gets, type, key, options.deadline, read);
}

Expected<Listed> Repository::Query(const std::string& entity, const client::Literal& partition,
                                   const client::QueryOptions& query, const ReadOptions& options) {
  Expected<EntityType*> type = ForToken(impl_->types.Named(entity), options.after);
  const bool several = !query.index.empty() && partition.value().is(model::Type::kList);
  if (type.ok() && !several && !repository::IsKeyValue(partition.value())) {
    type = (*type)->Invalid("a partition key is a string, a number or bytes");
  }
  const auto list = [&](Request& request) -> Expected<Listed> {
    if (!options.after.entity.empty()) CatchUp(request);  // The writer may have had a newer mode.
    EntityType& shape = *request.type.shape;
    Request shaped{
        request.stores, shape, request.mode, {shape.mapping.into, partition}, request.until};
    Expected<repository::PagePtr> page = ListEntities(shaped, query, options);
    request.store = shaped.store;
    if (!page.ok()) return page.error();
    return Listed{std::move(*page), request.store};
  };
  const auto deadline = options.deadline.count() != 0 ? options.deadline : query.deadline;
  return impl_->Serve<Listed>(impl_->queries, type, {entity, partition}, deadline, list);
}

Expected<Saved> Repository::Autosave(const client::Key& key, const client::Item& drafts,
                                     const std::string& draft_tag, client::CallOptions options) {
  return impl_->Serve<Saved>(
      impl_->saves, impl_->types.Of(key), key, options.deadline,
      [&](Request& request) { return AutosaveEntity(request, drafts, draft_tag); });
}

Expected<Saved> Repository::Save(const client::Key& key, const client::Item& changes, uint64_t seen,
                                 client::CallOptions options) {
  return impl_->Serve<Saved>(impl_->saves, impl_->types.Of(key), key, options.deadline,
                             [&](Request& request) { return SaveEntity(request, changes, seen); });
}

Expected<Saved> Repository::Publish(const client::Key& key, const client::Item& changes,
                                    uint64_t seen, const PublishOptions& options) {
  return impl_->Serve<Saved>(
      impl_->publishes, impl_->types.Of(key), key, options.deadline,
      [&](Request& request) { return PublishEntity(request, changes, seen, options); });
}

Expected<Saved> Repository::Delete(const client::Key& key, uint64_t seen,
                                   client::CallOptions options) {
  return impl_->Serve<Saved>(impl_->deletes, impl_->types.Of(key), key, options.deadline,
                             [&](Request& request) { return DeleteEntity(request, seen, {}); });
}

Expected<Saved> Repository::Delete(const client::Key& key, uint64_t seen, const IfDraft& draft,
                                   client::CallOptions options) {
  return impl_->Serve<Saved>(
      impl_->deletes, impl_->types.Of(key), key, options.deadline,
      [&](Request& request) { return DeleteEntity(request, seen, draft.tag); });
}

Expected<EntitySnapshot> Repository::Snapshot(const client::Key& key, const std::string& note,
                                              client::CallOptions options) {
  return impl_->Serve<EntitySnapshot>(
      impl_->snapshots, impl_->types.Of(key), key, options.deadline,
      [&](Request& request) { return TakeSnapshot(request, note, {}); });
}

Expected<EntitySnapshot> Repository::Snapshot(const client::Key& key, const std::string& note,
                                              const IfDraft& draft, client::CallOptions options) {
  return impl_->Serve<EntitySnapshot>(
      impl_->snapshots, impl_->types.Of(key), key, options.deadline,
      [&](Request& request) { return TakeSnapshot(request, note, draft.tag); });
}

Expected<std::vector<EntitySnapshot>> Repository::Snapshots(const client::Key& key,
                                                            const SnapshotsOptions& options) {
  return impl_->Serve<std::vector<EntitySnapshot>>(
      impl_->listings, impl_->types.Of(key), key, options.deadline,
      [&](Request& request) { return ListSnapshots(request, options); });
}

// Later changes of the item must not keep the wait going.
Expected<bool> Repository::AwaitWriteBehind(const WriteToken& token, Instant until) {
  const Expected<EntityType*> named =
      impl_->types.Named(token.entity.substr(0, token.entity.find('/')));
  if (token.entity.empty() || (token.position != 0 && token.item_version == 0)) return false;
  if (!named.ok()) return token.position == 0 ? named.error() : Expected<bool>(false);
  EntityType& type = **named;
  std::optional<client::Key> key = KeyOfMapped(type.mapping, token.entity);
  if (!key) return type.Invalid("the token has no key of it");
  Request request{impl_->stores, type, type.mode, *std::move(key), until};
  if (token.position == 0) CatchUp(request);
  if (!FastpathLeads(request.mode)) return token.position == 0;
  if (request.mode == Mode::kFastpathOnly)
    return type.Invalid("it has left PostgreSQL, so no report has the token's write");
  for (uint64_t newest = 0;; SleepFor(kAwaitOwedPause)) {
    const Expected<std::optional<client::OwedRow>> owed = request.GetOwed();
    if (!owed.ok()) return owed.error();
    if (!*owed || (newest != 0 && (*owed)->since > newest)) return true;
    if (!(*owed)->refusal.empty())
      return type.Invalid("PostgreSQL has refused the token's write: " + (*owed)->refusal);
    if (newest == 0) newest = (*owed)->version;
    if (SteadyNow() + kAwaitOwedPause >= until)
      return Error{ErrorClass::kDeadline, "the token's write has not reached PostgreSQL yet"};
  }
}

std::string Repository::MetricsText() const {
  if (impl_->process.inherited()) return "";
  return impl_->stores.metrics.Text() + impl_->types.MetricsText();
}

client::Client& Repository::fastpath() { return impl_->stores.fastpath; }
Pool& Repository::pool() { return impl_->stores.application_pool; }
Metrics& Repository::metrics() { return impl_->stores.metrics; }
const PairConfig& Repository::config() const { return impl_->stores.config; }
const RepositoryOptions& Repository::options() const { return impl_->stores.options; }
Instant Repository::Now() const { return impl_->stores.Now(); }

}  // namespace fastpath::hybrid
