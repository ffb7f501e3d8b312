#include "client/hybrid/projector/projector.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/fold.h"
#include "partition/model/codec.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {

using client::ProjectAnswer;
using client::Result;

namespace {

constexpr size_t kRowsLimit = 2048;
constexpr size_t kBytesLimit = 32u << 20;
constexpr size_t kRowBytes = 512;  // Memory of a row besides its values.

std::string LaneOf(const client::Projection& row) {
  std::string lane = absl::StrCat(row.source, "/", row.key.table, "/");
  model::AppendKeyPart(lane, row.key.partition);
  if (row.key.sort) model::AppendKeyPart(lane, *row.key.sort);
  return lane;
}

// Fastpath will never take this row as it is.
bool Refuses(api::Code code) { return code == api::INVALID || code == api::TOO_LARGE; }

bool RowsAreAtFault(const client::Failure& failure) {
  if (Refuses(failure.code)) return true;
  if (failure.code != api::TRANSACTION_CANCELLED) return false;
  return std::any_of(failure.reasons.begin(), failure.reasons.end(),
                     [](const auto& reason) { return Refuses(reason.code); });
}

Position PositionOf(const client::Projection& row) {
  return Position::Decode(row.position).value_or(Position{});
}

// Gives a change the values that the stream left out. `read`: the row as it is now.
void FillIn(Change& change, const client::Projection& read) {
  const PartialRow& partial = *change.partial;
  std::vector<client::Item::Change> values;
  for (const BoundMapping::BoundAttribute& attribute : partial.binding->mapping.attributes()) {
    if (partial.row[attribute.source.column].kind != Datum::Kind::kUnchanged) continue;
    const client::Value* const value = read.values.Find(attribute.name);
    values.emplace_back(attribute.name, value == nullptr ? std::nullopt : std::optional(*value));
  }
  change.row.values.Apply(std::move(values));
  change.row.left_out.clear();
}

}  // namespace

bool Join(const Change& older, Change& newer) {
  if (!Fold(older.row, newer.row)) return false;
  newer.cause.inserted |= older.cause.inserted;
  newer.former.insert(newer.former.end(), older.former.begin(), older.former.end());
  for (size_t i = 0; i < older.names.size(); ++i) {
    if (i == 0 && !newer.names.empty() && newer.names[0] == older.names[0]) continue;
    newer.former.emplace_back(older.names[i], PositionOf(older.row));
  }
  return true;
}

struct Projector::Work {
  std::vector<Change> changes;
  std::vector<size_t> to_write;    // Indexes of changes. The others have ended without a write.
  std::vector<size_t> read_first;  // Indexes of changes whose row was set aside.
  std::vector<Done> done;
  Lanes::Unit unit = 0;
  size_t rows = 0;  // Submitted row changes, also merged ones.
  size_t bytes = 0;
  size_t unanswered = 0;  // Changes that still block the next change of their item.
  size_t left = 0;        // Changes that have not ended.
  End end = End::kDone;
};

Projector::Projector(client::Client& client, Records& records, Rereader& rereader,
                     Counters& counters, Seeds* seeds)
    : client_(client),
      rereader_(rereader),
      counters_(counters),
      seeds_(seeds),
      retries_(counters),
      asides_(client, records, retries_, counters) {}

// ------------------------------------------------------------- what is under way

bool Projector::WaitForRoom(std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  if (rows_ < kRowsLimit && bytes_ < kBytesLimit) return true;
  // Once full, waits for more room than one row needs, so that the next rows leave together.
  return changed_.wait_for(
      lock, limit, [&] { return rows_ < kRowsLimit / 4 * 3 && bytes_ < kBytesLimit / 4 * 3; });
}

void Projector::EndStream() {
  rereader_.GiveUp();
  if (seeds_ != nullptr) seeds_->GiveUp();
}

uint64_t Projector::ended() {
  std::lock_guard lock(mutex_);
  return ended_;
}

uint64_t Projector::Mark() {
  std::lock_guard lock(mutex_);
  return next_;
}

bool Projector::WaitForAll(uint64_t mark, std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, limit, [&] { return open_.empty() || *open_.begin() >= mark; });
}

Lanes::Unit Projector::AddLocked(const WorkPtr& work) {
  work->unit = next_++;
  work->left = work->rows = std::max<size_t>(work->changes.size(), 1);
  work->unanswered = work->changes.size();
  open_.insert(work->unit);
  rows_ += work->rows;
  bytes_ += work->bytes;
  counters_.in_flight = rows_;
  return work->unit;
}

void Projector::Submit(std::vector<Change> changes, Done done) {
  const auto work = std::make_shared<Work>();
  std::vector<std::string> lanes;
  for (const Change& change : changes) {
    lanes.push_back(LaneOf(change.row));
    work->bytes += kRowBytes + model::ItemSizeBytes(change.row.values);
  }
  {
    std::lock_guard lock(mutex_);
    if (lanes.size() == 1 && JoinLocked(lanes[0], changes[0], work->bytes, done)) return;
    work->changes = std::move(changes);
    work->done.push_back(std::move(done));
    const Lanes::Unit unit = AddLocked(work);
    if (!lanes_.Add(unit, std::move(lanes))) {
      waiting_.emplace(unit, work);
      return;
    }
  }
  Run(work);
}

bool Projector::JoinLocked(const std::string& lane, Change& change, size_t bytes, Done& done) {
  const std::optional<Lanes::Unit> last = lanes_.Last(lane);
  const auto found = last ? waiting_.find(*last) : waiting_.end();
  if (found == waiting_.end() || found->second->changes.size() != 1) return false;
  Work& work = *found->second;
  Change& older = work.changes[0];
  const bool next = older.in_turn && change.in_turn && older.row.position < change.row.position;
  if (!next || !Join(older, change)) return false;
  older = std::move(change);
  work.done.push_back(std::move(done));
  ++work.rows;
  ++rows_;
  work.bytes += bytes;
  bytes_ += bytes;
  return true;
}

void Projector::Release(const WorkPtr& work) {
  std::vector<WorkPtr> next;
  {
    std::lock_guard lock(mutex_);
    if (--work->unanswered > 0) return;
    for (const Lanes::Unit unit : lanes_.End(work->unit)) {
      next.push_back(std::move(waiting_.extract(unit).mapped()));
    }
  }
  for (const WorkPtr& each : next) Run(each);
}

void Projector::EndOne(const WorkPtr& work) {
  {
    std::lock_guard lock(mutex_);
    if (retries_.closed() || --work->left > 0) return;
  }
  for (Done& done : work->done) done(work->end);  // Before WaitForAll returns.
  {
    std::lock_guard lock(mutex_);
    open_.erase(work->unit);
    rows_ -= work->rows;
    bytes_ -= work->bytes;
    ++ended_;
    counters_.in_flight = rows_;
  }
  if (!work->changes.empty()) counters_.rows += work->rows;
  changed_.notify_all();
}

// --------------------------------------------------------------------- writing

void Projector::Run(const WorkPtr& work, size_t index) {
  if (retries_.closed()) return;
  for (; index < work->changes.size(); ++index) {
    const Change& change = work->changes[index];
    if (change.partial != nullptr && asides_.Has(change.row.source, change.names)) {
      return ReadFirst(work, index);
    }
    work->to_write.push_back(index);
  }
  if (work->to_write.size() == 1) RunOne(work, work->to_write[0]);
  if (work->to_write.size() > 1) RunTogether(work);
}

void Projector::RunOne(const WorkPtr& work, size_t index) {
  client_.Project(work->changes[index].row).Then([this, work, index](Result<ProjectAnswer> result) {
    if (result.ok()) return OnAnswer(work, index, *result);
    OnFailure(work, index, result.failure());
  });
}

void Projector::RunTogether(const WorkPtr& work) {
  client::TransactWrite transaction;
  for (const size_t index : work->to_write) transaction.Project(work->changes[index].row);
  client_.TransactWrite(std::move(transaction), client::TransactOptions().RetryConflicts())
      .Then([this, work](Result<client::TransactWriteAnswer> result) {
        if (result.ok()) {
          for (size_t i = 0; i < work->to_write.size(); ++i) {
            const size_t index = work->to_write[i];
            const auto answer = result->projected.find(i);
            // The transaction did not answer for this row. Sent again, it tells missing values.
            answer == result->projected.end() ? RunOne(work, index)
                                              : OnAnswer(work, index, answer->second);
          }
        } else if (RowsAreAtFault(result.failure())) {  // The good rows appear one by one.
          for (const size_t index : work->to_write) RunOne(work, index);
        } else if (!retries_.closed()) {
          retries_.Later(result.failure(), [this, work] { RunAgain(work); });
        }
      });
}

void Projector::RunAgain(const WorkPtr& work) {
  for (const size_t index : std::exchange(work->to_write, {})) {
    if (IsStopped(work->changes[index])) {
      Settle(work, index, /*whole=*/false);
    } else {
      work->to_write.push_back(index);
    }
  }
  Run(work, work->changes.size());
}

void Projector::OnAnswer(const WorkPtr& work, size_t index, const ProjectAnswer& answer) {
  if (retries_.closed()) return;
  if (answer.stale) ++counters_.stale;
  if (answer.too_old) work->end = End::kTooOld;
  const Change& change = work->changes[index];
  // An earlier stream may have written this change without the values that it has now.
  const bool ignored =
      answer.stale && std::count(work->read_first.begin(), work->read_first.end(), index) > 0;
  if (change.partial != nullptr && (ignored || !answer.missing.empty()))
    return ReadAgain(work, index);
  const bool whole = change.row.left_out.empty();
  answer.too_old ? Settle(work, index, whole) : Seed(work, index, whole);
}

void Projector::OnFailure(const WorkPtr& work, size_t index, const client::Failure& failure) {
  if (retries_.closed()) return;
  if (failure.code == api::TOO_OLD) {
    ProjectAnswer answer;
    answer.too_old = true;
    OnAnswer(work, index, answer);
  } else if (Refuses(failure.code)) {
    Refuse(work, index, failure.message);
  } else if (IsStopped(work->changes[index])) {
    Settle(work, index, /*whole=*/false);
  } else {
    retries_.Later(failure, [this, work, index] { RunOne(work, index); });
  }
}

// ---------------------------------------------------------------- missing values

void Projector::ReadFirst(const WorkPtr& work, size_t index) {
  ++counters_.reread;
  const Change& change = work->changes[index];
  rereader_.Read(change.partial, PositionOf(change.row),
                 [this, work, index](absl::StatusOr<std::optional<client::Projection>> row) {
                   if (retries_.closed()) return;
                   if (row.ok() && *row) {
                     FillIn(work->changes[index], **row);
                     work->to_write.push_back(index);
                     work->read_first.push_back(index);
                   } else {
                     OnNotRead(work, index, row.status());
                   }
                   Run(work, index + 1);
                 });
}

// The result takes the position just before the change. There the item's fence lets it set the
// left-out attributes and nothing else.
void Projector::ReadAgain(const WorkPtr& work, size_t index) {
  ++counters_.reread;
  const Change& change = work->changes[index];
  Position position = PositionOf(change.row);
  --position.ordinal;
  rereader_.Read(change.partial, position,
                 [this, work, index](absl::StatusOr<std::optional<client::Projection>> row) {
                   if (retries_.closed()) return;
                   if (row.ok() && *row) return Complete(work, index, **std::move(row));
                   OnNotRead(work, index, row.status());
                 });
}

// If the row is gone, a later change tells so. If the read was given up, this change comes again.
void Projector::OnNotRead(const WorkPtr& work, size_t index, const absl::Status& status) {
  if (status.ok() || absl::IsCancelled(status)) return Settle(work, index, /*whole=*/false);
  Refuse(work, index, Words(status));
}

void Projector::Complete(const WorkPtr& work, size_t index, client::Projection row) {
  client_.Project(row).Then([this, work, index, row](Result<ProjectAnswer> result) mutable {
    if (retries_.closed()) return;
    if (result.ok() || result.code() == api::TOO_OLD) return Seed(work, index, /*whole=*/true);
    if (Refuses(result.code())) return Refuse(work, index, result.message());
    if (IsStopped(work->changes[index])) return Settle(work, index, /*whole=*/false);
    retries_.Later(result.failure(), [this, work, index, row = std::move(row)]() mutable {
      Complete(work, index, std::move(row));
    });
  });
}

// ------------------------------------------------------------- rows set aside

Projector::WorkPtr Projector::AddAlone(Done done) {
  const auto work = std::make_shared<Work>();
  work->done.push_back(std::move(done));
  std::lock_guard lock(mutex_);
  AddLocked(work);
  return work;
}

void Projector::SetAside(Aside aside, Done done) {
  asides_.Put(std::move(aside), [this, work = AddAlone(std::move(done))] { EndOne(work); });
}

void Projector::SetCopiedAside(Aside aside, PartialRowPtr key, Done done) {
  Position after = aside.position;  // After the snapshot, and before every change that it lacks.
  ++after.ordinal;
  auto on_row = [this, work = AddAlone(std::move(done)), mapping = aside.mapping, name = aside.row,
                 after](absl::StatusOr<std::optional<client::Projection>> row) {
    if (retries_.closed()) return;
    if (!row.ok()) return EndOne(work);
    Done end = [this, work](End how) {
      work->end = how;
      EndOne(work);
    };
    if (!*row) return Forget(mapping, {name}, after, std::move(end));
    Submit({{.row = **std::move(row), .names = {name}}}, std::move(end));
  };
  asides_.Put(std::move(aside), [this, key = std::move(key), after, on_row = std::move(on_row)] {
    rereader_.Read(key, after, on_row);
  });
}

void Projector::Forget(const std::string& mapping, const std::vector<std::string>& names,
                       const Position& position, Done done) {
  asides_.Settle(mapping, names, position,
                 [this, work = AddAlone(std::move(done))] { EndOne(work); });
}

void Projector::Refuse(const WorkPtr& work, size_t index, const std::string& reason) {
  const Change& change = work->changes[index];
  const std::string row = change.names.empty() ? LaneOf(change.row) : change.names.front();
  asides_.Put({change.row.source, row, PositionOf(change.row), reason},
              [this, work, index] { Settle(work, index, /*whole=*/false); });
}

void Projector::Seed(const WorkPtr& work, size_t index, bool whole) {
  const Change& change = work->changes[index];
  if (seeds_ == nullptr || !seeds_->Wants(change.row.source)) return Settle(work, index, whole);
  seeds_->Add({change.row.source, change.row.key, change.row.gone, change.cause,
               [this, work, index, whole](const absl::Status& refusal) {
                 if (retries_.closed()) return;
                 if (refusal.ok()) return Settle(work, index, whole);
                 Refuse(work, index, "its drafts are not seeded: " + Words(refusal));
               }});
}

// The next change of the item runs only now. Otherwise it could end before this one writes a note,
// and the note would stay.
void Projector::Settle(const WorkPtr& work, size_t index, bool whole) {
  Change& change = work->changes[index];
  if (!change.former.empty()) {
    const auto [name, position] = std::move(change.former.back());
    change.former.pop_back();
    return asides_.Settle(change.row.source, {name}, position,
                          [this, work, index, whole] { Settle(work, index, whole); });
  }
  // The other names are former keys of the row. Their notes go in any case.
  if (!whole && !change.names.empty()) change.names.erase(change.names.begin());
  asides_.Settle(change.row.source, change.names, PositionOf(change.row), [this, work] {
    EndOne(work);
    Release(work);
  });
}

}  // namespace fastpath::hybrid
