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
#include "client/hybrid/rows/row_ids.h"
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

}  // namespace

bool Join(const Change& older, Change& newer) {
  if (!Fold(older.row, newer.row)) return false;
  newer.moved |= older.moved;
  newer.former.insert(newer.former.end(), older.former.begin(), older.former.end());
  for (size_t i = 0; i < older.names.size(); ++i) {
    if (i == 0 && !newer.names.empty() && newer.names[0] == older.names[0]) continue;
    newer.former.emplace_back(older.names[i], PositionOf(older.row));
  }
  return true;
}

Projector::Projector(client::Client& client, Records& records, Rereader& rereader,
                     Counters& counters, BirthNotes* births)
    : client_(client),
      rereader_(rereader),
      counters_(counters),
      births_(births),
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
    if (NeedsLook(change)) return LookFirst(work, index);
    if (asides_.Touch(change.row.source, change.names) && change.partial != nullptr) {
      return ReadFirst(work, index);
    }
    work->to_write.push_back(index);
  }
  for (const size_t each : work->to_write) BeginWrite(*work, each);
  RunTogether(work);
}

bool Projector::NeedsLook(const Change& change) const {
  const bool doubted = births_ != nullptr && change.key && change.key->binding->doubted_us != 0;
  return !change.looked && (change.row.gone ? change.moved : doubted);
}

// A pending draft of a moved row ends as by a copy, so that it stays in the list. After a gap in
// the stream, an item with another id tells that its key has had another row, and so other
// snapshots.
void Projector::LookFirst(const WorkPtr& work, size_t index) {
  if (retries_.closed()) return;
  Change& change = work->changes[index];
  const auto go_on = [this, work, index] {
    work->changes[index].looked = true;
    Run(work, index);
  };
  const auto repeat = [this, work, index](const client::Failure& failure) {
    retries_.Later(failure, [this, work, index] { LookFirst(work, index); });
  };
  if (work->dropped(index)) return go_on();
  if (change.row.gone) {
    return client_.GetOwed(change.row.key)
        .Then([&change, go_on, repeat](const Result<std::optional<client::OwedRow>>& owed) {
          if (!owed.ok()) return repeat(owed.failure());
          change.row.drafts->copy |= owed->has_value();
          go_on();
        });
  }
  client_
      .Get(change.row.key,
           client::GetOptions().NoFresh().Projection({client::Path(model::kRowAttribute)}))
      .Then([this, &change, go_on, repeat](const Result<client::GetAnswer>& got) {
        if (!got.ok()) return repeat(got.failure());
        const std::string id = got->item ? RowIdIn(*got->item).row : "";
        if (id.empty() || id == change.row.drafts->row || retries_.closed()) return go_on();
        births_->Add(change.row.source,
                     {change.row.key, change.key->binding->doubted_us, kDoubtedAt}, go_on);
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
  change.lacks_drafts =
      change.key != nullptr && std::ranges::count(answer.missing, model::kRowAttribute) > 0;
  // An earlier stream may have written this change without the values that it has now.
  const bool ignored =
      answer.stale && std::count(work->read_first.begin(), work->read_first.end(), index) > 0;
  if (change.partial != nullptr && (ignored || answer.missing.size() > size_t{change.lacks_drafts}))
    return ReadAgain(work, index);
  BringDrafts(work, index, /*whole=*/change.row.left_out.empty());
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
                   if (!row.ok() || !*row) return OnNotRead(work, index, row.status());
                   (*row)->drafts.reset();
                   Complete(work, index, **std::move(row), /*whole=*/true);
                 });
}

// If the row is gone, a later change tells so. If the read was given up, this change comes again.
void Projector::OnNotRead(const WorkPtr& work, size_t index, const absl::Status& status) {
  if (status.ok() || absl::IsCancelled(status)) return Settle(work, index, /*whole=*/false);
  Refuse(work, index, Words(status));
}

void Projector::Complete(const WorkPtr& work, size_t index, client::Projection row, bool whole) {
  if (work->dropped(index)) return EndDropped(work);
  client_.Project(row).Then([this, work, index, row, whole](Result<ProjectAnswer> result) mutable {
    if (retries_.closed()) return;
    if (result.ok() || result.code() == api::TOO_OLD) return BringDrafts(work, index, whole);
    if (Refuses(result.code())) return Refuse(work, index, result.message());
    NoteFailure(*work, index, result.failure());
    retries_.Later(result.failure(), [this, work, index, row = std::move(row), whole]() mutable {
      Complete(work, index, std::move(row), whole);
    });
  });
}

void Projector::BringDrafts(const WorkPtr& work, size_t index, bool whole) {
  Change& change = work->changes[index];
  if (!std::exchange(change.lacks_drafts, false)) return Settle(work, index, whole);
  ++counters_.reread;
  rereader_.ReadDrafts(
      change.key, change.row.drafts->row, PositionOf(change.row), work->drop(index),
      [this, work, index, whole](absl::StatusOr<std::optional<client::Projection>> read) {
        if (retries_.closed()) return;
        if (!read.ok() || !*read) return OnNotRead(work, index, read.status());
        client::Projection row = work->changes[index].row;
        row.drafts->values = std::move((*read)->drafts->values);
        row.drafts->saved = (*read)->drafts->saved;
        row.drafts->left_out = false;
        row.drafts->reread = true;
        Complete(work, index, std::move(row), whole);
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
  auto on_row = [this, work, mapping = aside.mapping, name = aside.row, key,
                 after](absl::StatusOr<std::optional<client::Projection>> row) {
    if (retries_.closed()) return;
    if (!row.ok()) return EndOne(work);
    Done end = [this, work](End how) {
      work->end = how;
      EndOne(work);
    };
    if (!*row) return Forget(mapping, {name}, after, std::move(end));
    Change change{.row = **std::move(row), .names = {name}};
    if (change.row.drafts) {
      change.row.drafts->adopts = false;  // The row may be newer than the stream.
      change.key = key;
    }
    Submit({std::move(change)}, std::move(end));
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
