#include "client/hybrid/projector/join_reader.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/gathering.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/projector/query_rows.h"
#include "client/hybrid/projector/reread.h"
#include "client/hybrid/workers/stop.h"
#include "partition/model/key.h"
#include "partition/protocol/backoff.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kQueryThreads = 5;
constexpr size_t kTogether = 1000;    // Changes that are read together.
constexpr size_t kLinksAtOnce = 200;  // In one statement.
constexpr size_t kKeysAtOnce = 500;
// The stream brings a commit a moment before queries see it; long before, if PostgreSQL waits for a
// synchronous standby.
constexpr Backoff<std::chrono::milliseconds> kUnseenPauses{std::chrono::milliseconds(1),
                                                           std::chrono::milliseconds(50)};
// Without an index PostgreSQL may need long to find the rows that a change belongs to.
constexpr std::chrono::minutes kQueryLimit{10};
// One locked table may be in every query, so the first try hardly waits.
constexpr int kQuickLockLimitMs = 5;
constexpr int kSlowLockLimitMs = 200;
constexpr std::chrono::milliseconds kQuickBatch{100};
constexpr std::chrono::seconds kLogQueryErrorsEvery{10};

PostgresOptions Options(PostgresOptions options, const std::stop_token& stop) {
  options.stop_token = stop;
  options.statement_limit = kQueryLimit;
  return options;
}

std::string JoinKeyText(const client::Key& key) {
  std::string text;
  model::AppendKeyPart(text, key.partition);
  if (key.sort) model::AppendKeyPart(text, *key.sort);
  return text;
}

// Whether the table's links have the very texts of the root's key, so that its items need no
// search.
bool NamesItsRoot(const JoinPlan& plan, size_t index) {
  constexpr uint32_t kTypesWithOneText[] = {20, 21, 23, 2950};  // The integers, and uuid.
  const auto type_of = [](const JoinPlan::Table& table, const std::string& name) -> uint32_t {
    const auto column = std::ranges::find(table.relation.columns, name, &Column::name);
    return column == table.relation.columns.end() ? 0 : column->type;
  };
  const JoinPlan::Table& table = plan.tables[index];
  return table.parent == 0 &&
         std::ranges::equal(table.links, plan.key, [&](const auto& link, const std::string& key) {
           const uint32_t type = type_of(table, link.column);
           return link.parents == key && type == type_of(plan.tables[0], key) &&
                  std::ranges::count(kTypesWithOneText, type) > 0;
         });
}

size_t DepthOf(const JoinPlan& plan) {
  std::vector<size_t> depths(plan.tables.size());
  for (size_t i = 1; i < depths.size(); ++i) depths[i] = depths[plan.tables[i].parent] + 1;
  return *std::max_element(depths.begin(), depths.end());
}

}  // namespace

// Calls the Done functions of some changes after the last of their items has been written.
class JoinReader::Ending : public std::enable_shared_from_this<JoinReader::Ending> {
 public:
  void Add(Projector::Done done) { done_.push_back(std::move(done)); }
  Projector::Done Sent() {
    ++left_;
    return [self = shared_from_this()](Projector::End) { self->End(); };
  }
  // Call it once for each Sent(), and once after the last one.
  void End() {
    if (--left_ > 0) return;
    for (Projector::Done& done : done_) done(Projector::End::kDone);
  }

 private:
  std::atomic<uint64_t> left_{1};
  std::vector<Projector::Done> done_;
};

// Changes of one query that are read together.
struct JoinReader::Batch {
  Session& session;
  Changes::Turn& turn;
  BindingPtr binding;
  std::set<std::pair<size_t, Texts>> seeks;
  Position position;  // Of the last one.
  std::shared_ptr<Ending> ending = std::make_shared<Ending>();
  std::chrono::steady_clock::time_point begun = std::chrono::steady_clock::now();

  const JoinPlan& plan() const { return *binding->plan; }
};

JoinReader::JoinReader(const PostgresOptions& postgres, Projector& projector, Counters& counters,
                       LookedAhead looked_ahead)
    : options_(Options(postgres, stop_.get_token())),
      projector_(projector),
      counters_(counters),
      looked_ahead_(std::move(looked_ahead)),
      turns_({kQueryThreads, kTogether}, stop_, std::bind_front(&JoinReader::Serve, this)) {}

// ------------------------------------------------------------------ what is added

void JoinReader::Add(Change change) {
  const std::string mapping = change.binding->name();
  turns_.Add(mapping, std::move(change));
}

void JoinReader::Hurry(const std::string& mapping, Lsn before) {
  turns_.Hurry(mapping, [before](const Change& change) { return change.position.commit < before; });
}

void JoinReader::Drop(const std::string& mapping, Lsn before) {
  {
    std::lock_guard lock(mutex_);
    if (before <= dropped_[mapping]) return;
    dropped_[mapping] = before;
  }
  const auto earlier = [&](const Change& change) { return change.position.commit < before; };
  for (Change& change : turns_.Remove(mapping, earlier)) change.done(Projector::End::kDone);
}

bool JoinReader::IsDropped(const std::string& mapping, const Position& position) {
  std::lock_guard lock(mutex_);
  return position.commit < dropped_[mapping];
}

// ----------------------------------------------------------------------- reading

void JoinReader::Session::Rest() {
  rows.give_way.reset();
  keys.give_way.reset();
}

void JoinReader::Serve(Session& session, Changes::Turn& turn) {
  auto kept = turn.jobs.begin();
  for (; kept != turn.jobs.end() && IsDropped(turn.mapping, kept->position); ++kept) {
    kept->done(Projector::End::kDone);
  }
  turn.jobs.erase(turn.jobs.begin(), kept);
  const absl::Status status = turn.jobs.empty() ? absl::OkStatus() : ReadVisible(session, turn);
  turn.failed = !status.ok();
  if (status.ok() || stop_.stop_requested()) return;
  session.keys.postgres.reset();  // It may be in the middle of a result.
  session.keys.give_way.reset();
  if (absl::IsAborted(status)) return;
  if (SqlState(status).empty()) {
    session.rows.postgres.reset();
    session.prepared = {};
  }
  if (!turn.slow) return;  // A short lock is not worth a word.
  counters_.notices.Fail(turn.mapping, Words(status));
  std::lock_guard lock(mutex_);
  const auto now = std::chrono::steady_clock::now();
  if (now - logged_ < kLogQueryErrorsEvery) return;
  logged_ = now;
  spdlog::warn("query_waits mapping={} reason={}", turn.mapping, InQuotes(Words(status)));
}

// A new connection may lead to another primary than the stream's. Then the query is copied again.
absl::Status JoinReader::Connect(Connection& connection, const Changes::Turn& turn) const {
  if (!connection.postgres) {
    connection.give_way.reset();
    connection.lock_limit_ms = 0;
    absl::StatusOr<Postgres> made = Postgres::Connect(options_);
    if (!made.ok()) return made.status();
    connection.postgres = *std::move(made);
  }
  if (!connection.give_way) connection.give_way.emplace(options_, *connection.postgres);
  const int limit_ms = turn.slow ? kSlowLockLimitMs : kQuickLockLimitMs;
  if (connection.lock_limit_ms == limit_ms) return absl::OkStatus();
  const absl::StatusOr<Rows> set = connection.postgres->Query(
      absl::StrCat("SET lock_timeout = ", limit_ms), "prepare a connection");
  if (set.ok()) connection.lock_limit_ms = limit_ms;
  return set.status();
}

absl::Status JoinReader::ReadVisible(Session& session, Changes::Turn& turn) {
  if (absl::Status status = Connect(session.rows, turn); !status.ok()) return status;
  const absl::StatusOr<Rows> snapshot = session.rows.postgres->Query(
      "SELECT pg_catalog.pg_current_snapshot()", "see what has been committed");
  if (!snapshot.ok()) return snapshot.status();
  Batch batch{session, turn, turn.jobs.front().binding};
  size_t count = 0;
  std::set<uint32_t> transactions;
  for (const Change& change : turn.jobs) {
    if (change.binding->plan != batch.binding->plan) break;
    if (!Sees(snapshot->text(0, 0), change.transaction)) break;
    batch.binding = change.binding;
    batch.position = change.position;
    for (const Seek& seek : change.seeks) {
      // A search would make fresh reads wait for another turn.
      const bool direct =
          change.binding->mapping.mapping().fresh && NamesItsRoot(batch.plan(), seek.table);
      batch.seeks.emplace(direct ? 0 : seek.table, seek.texts);
    }
    transactions.insert(change.transaction);
    ++count;
  }
  if (count == 0) {
    std::chrono::milliseconds& pause = turn.jobs.front().unseen_pause;
    pause = kUnseenPauses.After(pause);
    turn.due = batch.begun + pause;
    return absl::OkStatus();
  }
  session.prepared.NoteChanges(count);
  if (absl::Status status = Read(batch); !status.ok()) return status;
  if (absl::Status status = TellLookAhead(batch); !status.ok()) return status;
  for (size_t i = 0; i < count; ++i) batch.ending->Add(std::move(turn.jobs[i].done));
  turn.jobs.erase(turn.jobs.begin(), turn.jobs.begin() + static_cast<ptrdiff_t>(count));
  batch.ending->End();
  if (count < kTogether) turn.gather_until = batch.begun + GatherTime(transactions.size());
  return absl::OkStatus();
}

absl::Status JoinReader::TellLookAhead(const Batch& batch) {
  const bool searched = !batch.seeks.empty() && batch.seeks.rbegin()->first != 0;
  if (!searched) return absl::OkStatus();
  const absl::StatusOr<Rows> rows = batch.session.rows.postgres->Query(
      "SELECT pg_catalog.pg_current_wal_insert_lsn()", "read the end of the log");
  if (!rows.ok()) return rows.status();
  const absl::StatusOr<Lsn> end = ParseLsn(rows->text(0, 0));
  if (!end.ok()) return end.status();
  const auto& tables = batch.plan().tables;
  const bool inner = std::ranges::any_of(tables, [&](const JoinPlan::Table& table) {
    const auto seek = batch.seeks.lower_bound({table.parent, {}});
    return table.parent != 0 && seek != batch.seeks.end() && seek->first == table.parent;
  });
  looked_ahead_(batch.turn.mapping,
                {batch.turn.jobs.front().position.commit, *end, inner, DepthOf(batch.plan())});
  return absl::OkStatus();
}

absl::Status JoinReader::GoOnForLong(const Batch& batch) {
  if (stop_.stop_requested()) return StoppedError();
  const bool quick = std::chrono::steady_clock::now() - batch.begun < kQuickBatch;
  const bool goes_on =
      !IsDropped(batch.turn.mapping, batch.position) && (quick || turns_.MayTakeLong(batch.turn));
  return goes_on ? absl::OkStatus() : absl::AbortedError("the query's turn has ended");
}

absl::Status JoinReader::Read(const Batch& batch) {
  std::set<Texts> keys;
  std::vector<Texts> links;
  for (auto seek = batch.seeks.begin(); seek != batch.seeks.end();) {
    const auto& [table, texts] = *seek++;
    if (table == 0) {
      if (absl::Status status = AddKey(batch, texts, keys); !status.ok()) return status;
      continue;
    }
    links.push_back(texts);
    const bool last = seek == batch.seeks.end() || seek->first != table;
    if (!last && links.size() < kLinksAtOnce) continue;
    absl::Status status = FindKeys(batch, table, std::exchange(links, {}), keys);
    if (!status.ok()) return status;
  }
  return keys.empty() ? absl::OkStatus() : ReadRows(batch, {keys.begin(), keys.end()});
}

absl::Status JoinReader::AddKey(const Batch& batch, Texts key, std::set<Texts>& keys) {
  keys.insert(std::move(key));
  if (keys.size() < kKeysAtOnce) return absl::OkStatus();
  const std::vector<Texts> full(keys.begin(), keys.end());
  keys.clear();
  if (absl::Status status = GoOnForLong(batch); !status.ok()) return status;
  return ReadRows(batch, full);
}

absl::Status JoinReader::FindKeys(const Batch& batch, size_t table, const std::vector<Texts>& links,
                                  std::set<Texts>& keys) {
  const JoinPlan& plan = batch.plan();
  const auto few =
      batch.session.prepared.FewRoots(plan, table, links, *batch.session.rows.postgres);
  if (!few.ok()) return few.status();
  if (*few) {
    for (const Texts& key : **few) {
      if (absl::Status status = AddKey(batch, key, keys); !status.ok()) return status;
    }
    return absl::OkStatus();
  }
  Connection& connection = batch.session.keys;
  absl::Status status = Connect(connection, batch.turn);
  if (!status.ok()) return status;
  status = connection.postgres->BeginRows(
      InZone(plan.result.time_zone) + SqlOfRoots(plan, table, links),
      absl::StrCat("find rows of ", SqlTable(plan.result), " that join changed rows of ",
                   SqlTable(plan.tables[table].relation)));
  while (status.ok()) {
    const absl::StatusOr<std::optional<Rows>> row = connection.postgres->NextRow();
    if (!row.ok()) return row.status();
    if (!*row) return absl::OkStatus();
    status = AddKey(batch, KeyTexts(**row, 0), keys);
  }
  return status;
}

absl::Status JoinReader::ReadRows(const Batch& batch, const std::vector<Texts>& keys) {
  const auto take = [&](const std::vector<Texts>& some, const Rows& rows) {
    return Write(batch, some, rows);
  };
  const auto fail = [&](const Texts& key, const absl::Status& why) {
    return SetAside(batch, DeletionOf(batch.plan(), key), Words(why));
  };
  return batch.session.prepared.Read({batch.plan(), batch.binding->name(), take, fail},
                                     *batch.session.rows.postgres, keys);
}

// ----------------------------------------------------------------------- writing

absl::Status JoinReader::Write(const Batch& batch, const std::vector<Texts>& keys,
                               const Rows& rows) {
  // Begins with a deletion for each key. Rows then replace the deletion of their item, also if the
  // row's key has another text for the same value.
  Items items;
  for (const Texts& key : keys) {
    absl::Status status = AddItem(batch, DeletionOf(batch.plan(), key), items);
    if (!status.ok()) return status;
  }
  for (int i = 0; i < rows.size(); ++i) {
    ++counters_.reread;
    RowChange row;
    row.relation = batch.plan().result.id;
    row.now = RowOf(rows, i);
    if (absl::Status status = AddItem(batch, row, items); !status.ok()) return status;
  }
  for (auto& [key, item] : items) {
    if (absl::Status status = WaitForProjector(batch); !status.ok()) return status;
    std::vector<hybrid::Change> change;
    change.push_back(std::move(item));
    projector_.Submit(std::move(change), batch.ending->Sent());
  }
  return absl::OkStatus();
}

absl::Status JoinReader::AddItem(const Batch& batch, const RowChange& row, Items& items) {
  const BoundMapping& mapping = batch.binding->mapping;
  std::vector<std::string> names = mapping.RowNames(row);
  absl::StatusOr<std::vector<client::Projection>> made = mapping.Projections(row, batch.position);
  std::string fault =
      absl::IsInvalidArgument(made.status()) ? std::string(made.status().message()) : "";
  if (!made.ok() && fault.empty()) return made.status();
  if (made.ok() && made->empty()) {  // No item could ever have this key.
    if (absl::Status status = WaitForProjector(batch); !status.ok()) return status;
    projector_.Forget(batch.binding->name(), names, batch.position, batch.ending->Sent());
    return absl::OkStatus();
  }
  if (fault.empty()) {
    client::Projection& item = made->front();
    std::string key = JoinKeyText(item.key);
    const auto place = items.find(key);
    if (place == items.end() || place->second.row.gone) {
      hybrid::Change change{.row = std::move(item), .names = std::move(names), .in_turn = true};
      items.insert_or_assign(std::move(key), std::move(change));
      return absl::OkStatus();
    }
    fault = absl::StrCat("the query gives several rows for ", names.front(),
                         ", but an item is one: aggregate them, and GROUP BY the key");
  }
  // The item stays as it is.
  RowChange gone;
  gone.kind = RowChange::Kind::kDelete;
  gone.relation = row.relation;
  gone.old = row.now;
  made = mapping.Departures(gone, batch.position);
  if (made.ok() && !made->empty()) items.erase(JoinKeyText(made->front().key));
  return SetAside(batch, row, fault);
}

absl::Status JoinReader::SetAside(const Batch& batch, const RowChange& row,
                                  const std::string& reason) {
  if (absl::Status status = WaitForProjector(batch); !status.ok()) return status;
  projector_.SetAside({batch.binding->name(), batch.binding->mapping.RowNames(row).front(),
                       batch.position, reason, HashesOf(batch.binding->mapping, row)},
                      batch.ending->Sent());
  return absl::OkStatus();
}

absl::Status JoinReader::WaitForProjector(const Batch& batch) {
  while (!projector_.WaitForRoom(batch.turn.mapping, kSlice)) {
    if (absl::Status status = GoOnForLong(batch); !status.ok()) return status;
  }
  return stop_.stop_requested() ? StoppedError() : absl::OkStatus();
}

}  // namespace fastpath::hybrid
