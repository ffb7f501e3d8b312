#include "client/hybrid/projector/projector.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/projector/fold.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/projector/work.h"
#include "partition/model/key.h"

namespace fastpath::hybrid {

using client::ProjectAnswer;
using client::Result;

namespace {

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

bool MayMeetOldDrafts(const Change& change) {
  const SeedCause& cause = change.cause;
  return !change.row.gone && !change.cleared &&
         (cause.inserted || cause.deletion != nullptr || cause.doubted != nullptr);
}

}  // namespace

bool Join(const Change& older, Change& newer) {
  if (!Fold(older.row, newer.row)) return false;
  newer.cause.inserted |= older.cause.inserted;
  if (newer.cause.doubted == nullptr) newer.cause.doubted = older.cause.doubted;
  if (newer.cause.deletion == nullptr) newer.cause.deletion = older.cause.deletion;
  newer.former.insert(newer.former.end(), older.former.begin(), older.former.end());
  for (size_t i = 0; i < older.names.size(); ++i) {
    if (i == 0 && !newer.names.empty() && newer.names[0] == older.names[0]) continue;
    newer.former.emplace_back(older.names[i], PositionOf(older.row));
  }
  return true;
}

Projector::Projector(client::Client& client, Records& records, Rereader& rereader,
                     Counters& counters, Seeds* seeds)
    : client_(client),
      rereader_(rereader),
      counters_(counters),
      seeds_(seeds),
      retries_(counters),
      asides_(client, records, retries_, counters) {}

std::string Projector::LaneOf(const client::Projection& row) {
  std::string lane = absl::StrCat(row.source, "/", row.key.table, "/");
  model::AppendKeyPart(lane, row.key.partition);
  if (row.key.sort) model::AppendKeyPart(lane, *row.key.sort);
  return lane;
}

// --------------------------------------------------------------------- writing

void Projector::Run(const WorkPtr& work, size_t index) {
  if (retries_.closed()) return;
  for (; index < work->changes.size(); ++index) {
    const Change& change = work->changes[index];
    if (MayMeetOldDrafts(change) && seeds_ != nullptr && seeds_->Wants(change.row.source))
      return ClearDraftsFirst(work, index);
    if (asides_.Touch(change.row.source, change.names) && change.partial != nullptr) {
      return ReadFirst(work, index);
    }
    work->to_write.push_back(index);
  }
  for (const size_t each : work->to_write) BeginWrite(*work, each);
  RunTogether(work);
}

// Otherwise readers would see the new row with the old one's drafts until it is seeded. Most new
// rows have no item, and skip the seeder. Its refusal comes again with the seeds.
void Projector::ClearDraftsFirst(const WorkPtr& work, size_t index) {
  work->changes[index].cleared = true;
  client_.Get(work->changes[index].row.key, client::GetOptions().NoFresh())
      .Then([this, work, index](const Result<client::GetAnswer>& got) {
        if (retries_.closed()) return;
        if (got.ok() && !got->item) return Run(work, index);
        const Change& change = work->changes[index];
        SeedCause cause = change.cause;
        cause.before_row = true;
        seeds_->Add({change.row.source, change.row.key, /*gone=*/false, std::move(cause),
                     [this, work, index](const absl::Status&) { Run(work, index); },
                     work->drop(index)});
      });
}

// The end of one change runs the next, so a long queue must not end within one call.
void Projector::EndDropped(const WorkPtr& work) {
  retries_.Soon([this, work] {
    EndOne(work);
    Release(work);
  });
}

void Projector::RunOne(const WorkPtr& work, size_t index) {
  if (work->dropped(index)) return EndDropped(work);
  client_.Project(work->changes[index].row).Then([this, work, index](Result<ProjectAnswer> result) {
    if (result.ok()) return OnAnswer(work, index, *result);
    OnFailure(work, index, result.failure());
  });
}

void Projector::RunTogether(const WorkPtr& work) {
  const size_t dropped =
      std::erase_if(work->to_write, [&](size_t index) { return work->dropped(index); });
  for (size_t i = 0; i < dropped; ++i) EndDropped(work);
  if (work->to_write.empty()) return;
  if (work->to_write.size() == 1) return RunOne(work, work->to_write[0]);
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
          for (const size_t index : work->to_write) NoteFailure(*work, index, result.failure());
          retries_.Later(result.failure(), [this, work] { RunTogether(work); });
        }
      });
}

void Projector::OnAnswer(const WorkPtr& work, size_t index, const ProjectAnswer& answer) {
  if (retries_.closed()) return;
  EndWrite(*work, index);
  if (answer.stale) ++counters_.stale;
  if (answer.too_old) work->end = End::kTooOld;
  Change& change = work->changes[index];
  change.cause.stale = answer.stale;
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
    EndWrite(*work, index);
    Refuse(work, index, failure.message);
  } else {
    NoteFailure(*work, index, failure);
    retries_.Later(failure, [this, work, index] { RunOne(work, index); });
  }
}

// ---------------------------------------------------------------- missing values

void Projector::ReadFirst(const WorkPtr& work, size_t index) {
  ++counters_.reread;
  const Change& change = work->changes[index];
  rereader_.Read(change.partial, PositionOf(change.row), work->drop(index),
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
  rereader_.Read(change.partial, position, work->drop(index),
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
  if (work->dropped(index)) return EndDropped(work);
  client_.Project(row).Then([this, work, index, row](Result<ProjectAnswer> result) mutable {
    if (retries_.closed()) return;
    if (result.ok() || result.code() == api::TOO_OLD) return Seed(work, index, /*whole=*/true);
    if (Refuses(result.code())) return Refuse(work, index, result.message());
    retries_.Later(result.failure(), [this, work, index, row = std::move(row)]() mutable {
      Complete(work, index, std::move(row));
    });
  });
}

// ------------------------------------------------------------- rows set aside

void Projector::SetAside(Aside aside, Done done) {
  const WorkPtr work = AddAlone(aside.mapping, std::move(done));
  asides_.Put(std::move(aside), work->drop(0), [this, work] { EndOne(work); });
}

void Projector::SetCopiedAside(Aside aside, PartialRowPtr key, Done done) {
  Position after = aside.position;  // After the snapshot, and before every change that it lacks.
  ++after.ordinal;
  const WorkPtr work = AddAlone(aside.mapping, std::move(done));
  auto on_row = [this, work, mapping = aside.mapping, name = aside.row,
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
  asides_.Put(std::move(aside), work->drop(0),
              [this, work, key = std::move(key), after, on_row = std::move(on_row)] {
                rereader_.Read(key, after, work->drop(0), on_row);
              });
}

void Projector::Forget(const std::string& mapping, const std::vector<std::string>& names,
                       const Position& position, Done done) {
  asides_.Settle(mapping, names, position,
                 [this, work = AddAlone(mapping, std::move(done))] { EndOne(work); });
}

void Projector::Refuse(const WorkPtr& work, size_t index, const std::string& reason) {
  const Change& change = work->changes[index];
  const std::string row = change.names.empty() ? LaneOf(change.row) : change.names.front();
  asides_.Put({change.row.source, row, PositionOf(change.row), reason, HashesOf(change.row)},
              work->drop(index), [this, work, index] { Settle(work, index, /*whole=*/false); });
}

void Projector::Seed(const WorkPtr& work, size_t index, bool whole) {
  const Change& change = work->changes[index];
  if (seeds_ == nullptr || !seeds_->Wants(change.row.source)) return Settle(work, index, whole);
  seeds_->Add({change.row.source, change.row.key, change.row.gone, change.cause,
               [this, work, index, whole](const absl::Status& refusal) {
                 if (retries_.closed()) return;
                 if (refusal.ok()) return Settle(work, index, whole);
                 Refuse(work, index, "its drafts are not seeded: " + Words(refusal));
               },
               work->drop(index)});
}

void Projector::SeedAlone(const std::string& mapping, client::Key key, bool gone, SeedCause cause,
                          Done done) {
  const WorkPtr work = AddAlone(mapping, std::move(done));
  seeds_->Add({mapping, std::move(key), gone, std::move(cause),
               [this, work](const absl::Status&) { EndOne(work); }, work->drop(0)});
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
