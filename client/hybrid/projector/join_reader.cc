#include "client/hybrid/projector/join_reader.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/join/sql.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/query_rows.h"
#include "client/hybrid/projector/reread.h"
#include "client/hybrid/workers/stop.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {
namespace {

constexpr size_t kChangesLimit = 10'000;  // Waiting.
constexpr size_t kTogether = 1000;        // Changes that are read together.
constexpr size_t kLinksAtOnce = 200;      // In one statement.
constexpr size_t kKeysAtOnce = 500;
// The stream brings a commit a moment before queries see it; long before, if PostgreSQL waits for a
// synchronous standby.
constexpr std::chrono::milliseconds kFirstUnseenPause{1};
constexpr std::chrono::milliseconds kUnseenPauseLimit{50};
// Without an index PostgreSQL may need long to find the rows that a change belongs to.
constexpr std::chrono::minutes kQueryLimit{10};
constexpr std::chrono::seconds kUnwatchedAfter{5};  // Without work.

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
  BindingPtr binding;
  std::set<std::pair<size_t, Texts>> seeks;
  Position position;  // Of the last one.
  std::shared_ptr<Ending> ending = std::make_shared<Ending>();

  const JoinPlan& plan() const { return *binding->plan; }
};

JoinReader::JoinReader(const PostgresOptions& postgres, Projector& projector, Counters& counters)
    : options_(Options(postgres, stop_.get_token())), projector_(projector), counters_(counters) {
  worker_.Start([this](const std::stop_token& stop) { Run(stop); });
}

// ------------------------------------------------------------------ what is added

bool JoinReader::WaitForRoom(std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, limit, [&] { return changes_.size() < kChangesLimit; });
}

void JoinReader::Add(Change change) {
  {
    std::lock_guard lock(mutex_);
    changes_.push_back(std::move(change));
  }
  changed_.notify_all();
}

bool JoinReader::WaitForAll(std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, limit, [&] { return changes_.empty() && reading_ == 0; });
}

absl::Status JoinReader::status() {
  std::lock_guard lock(mutex_);
  return status_;
}

// ----------------------------------------------------------------------- reading

void JoinReader::Run(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  while (status_.ok()) {
    const auto has_work = [&] { return !changes_.empty(); };
    if (!changed_.wait_for(lock, stop, kUnwatchedAfter, has_work)) {
      lock.unlock();
      give_way_.clear();
      lock.lock();
    }
    if (!WaitForWork(changed_, lock, stop, has_work)) return;
    lock.unlock();
    absl::Status status = ReadSome();
    lock.lock();
    status_ = std::move(status);
    if (status_.ok()) reading_ = 0;
    changed_.notify_all();
  }
}

// Makes both connections together, so that both are to the server that has the changes.
absl::Status JoinReader::Connect() {
  if (keys_) return absl::OkStatus();
  for (std::optional<Postgres>* const connection : {&rows_, &keys_}) {
    absl::StatusOr<Postgres> made = Postgres::Connect(options_);
    if (!made.ok()) return made.status();
    *connection = *std::move(made);
  }
  return absl::OkStatus();
}

absl::Status JoinReader::TakeVisible(std::vector<Change>& changes) {
  const absl::StatusOr<Rows> snapshot =
      rows_->Query("SELECT pg_catalog.pg_current_snapshot()", "see what has been committed");
  if (!snapshot.ok()) return snapshot.status();
  std::lock_guard lock(mutex_);
  while (!changes_.empty() && changes.size() < kTogether &&
         Sees(snapshot->text(0, 0), changes_.front().transaction)) {
    changes.push_back(std::move(changes_.front()));
    changes_.pop_front();
  }
  reading_ = changes.size();
  return absl::OkStatus();
}

absl::Status JoinReader::ReadSome() {
  if (absl::Status status = Connect(); !status.ok()) return status;
  if (give_way_.empty()) {
    give_way_.emplace_back(options_, *rows_);
    give_way_.emplace_back(options_, *keys_);
  }
  std::vector<Change> changes;
  if (absl::Status status = TakeVisible(changes); !status.ok()) return status;
  if (changes.empty()) SleepFor(pause_, stop_.get_token());
  pause_ = changes.empty() ? std::min(pause_ * 2, kUnseenPauseLimit) : kFirstUnseenPause;
  prepared_.NoteChanges(changes.size());
  std::map<const JoinPlan*, Batch> batches;
  for (Change& change : changes) {
    Batch& batch = batches[change.binding->plan.get()];
    batch.binding = std::move(change.binding);
    batch.position = change.position;
    for (Seek& seek : change.seeks) batch.seeks.emplace(seek.table, std::move(seek.texts));
    batch.ending->Add(std::move(change.done));
  }
  for (const auto& [plan, batch] : batches) {
    if (absl::Status status = Read(batch); !status.ok()) return status;
    batch.ending->End();
  }
  return absl::OkStatus();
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
  return ReadRows(batch, full);
}

absl::Status JoinReader::FindKeys(const Batch& batch, size_t table, const std::vector<Texts>& links,
                                  std::set<Texts>& keys) {
  const JoinPlan& plan = batch.plan();
  absl::Status status = keys_->BeginRows(
      SqlOfRoots(plan, table, links),
      absl::StrCat("find rows of ", SqlTable(plan.result), " that join changed rows of ",
                   SqlTable(plan.tables[table].relation)));
  while (status.ok()) {
    const absl::StatusOr<std::optional<Rows>> row = keys_->NextRow();
    if (!row.ok()) return row.status();
    if (!*row) return absl::OkStatus();
    Texts key;
    for (int i = 0; i < (*row)->columns(); ++i) key.emplace_back((*row)->text(0, i));
    status = AddKey(batch, std::move(key), keys);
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
  return prepared_.Read({batch.plan(), batch.binding->name(), take, fail}, *rows_, keys);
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
    if (absl::Status status = WaitForProjector(); !status.ok()) return status;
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
    if (absl::Status status = WaitForProjector(); !status.ok()) return status;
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
  if (absl::Status status = WaitForProjector(); !status.ok()) return status;
  projector_.SetAside(
      {batch.binding->name(), batch.binding->mapping.RowNames(row).front(), batch.position, reason},
      batch.ending->Sent());
  return absl::OkStatus();
}

absl::Status JoinReader::WaitForProjector() {
  while (!projector_.WaitForRoom(kSlice)) {
    if (stop_.stop_requested()) return StoppedError();
  }
  return stop_.stop_requested() ? StoppedError() : absl::OkStatus();
}

}  // namespace fastpath::hybrid
