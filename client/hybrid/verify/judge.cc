#include "client/hybrid/verify/judge.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <iterator>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/hazards.h"
#include "client/hybrid/postgres/progress_lines.h"
#include "client/hybrid/postgres/texts.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/give_way.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/projector/snapshot.h"
#include "client/hybrid/rows/row_ids.h"
#include "client/hybrid/wait/request.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/worker.h"
#include "partition/protocol/backoff.h"

namespace fastpath::hybrid {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr int kQuickLooks = 5;
constexpr Backoff<milliseconds> kQuickLookPauses{milliseconds(10), milliseconds(160)};
constexpr int kSnapshots = 4;
constexpr std::chrono::seconds kSnapshotLimit{60};  // Transactions that are open must end first.
constexpr milliseconds kAskEvery{100};
constexpr std::chrono::seconds kJudgeStallLimit{30};

// Calls `look` with batches of a hundred.
template <class T, class Look>
absl::Status InPieces(std::vector<T>& all, Look look) {
  for (size_t begin = 0; begin < all.size(); begin += client::kBatchGetLimit) {
    const size_t end = std::min(begin + client::kBatchGetLimit, all.size());
    const auto at = [&](size_t i) { return all.begin() + static_cast<std::ptrdiff_t>(i); };
    std::vector<T> piece(std::make_move_iterator(at(begin)), std::make_move_iterator(at(end)));
    if (absl::Status status = look(std::move(piece)); !status.ok()) return status;
  }
  return absl::OkStatus();
}

const FoundRow* RowOfKey(const FoundRows& rows, const RowKey& key) {
  const auto found = rows.find(KeyBytes(key.item));
  return found == rows.end() ? nullptr : &found->second;
}

void RemoveRepeats(std::vector<RowKey>& keys) {
  absl::flat_hash_set<std::string> seen;
  std::erase_if(keys, [&](const RowKey& key) { return !seen.insert(KeyBytes(key.item)).second; });
}

}  // namespace

VerifyJudge::VerifyJudge(VerifyJudgeOptions options, client::Client& client, Records& records,
                         const BindingPtr& binding, const RowReader& reader, MappingRecord& copy,
                         Tell tell)
    : options_(std::move(options)),
      client_(client),
      records_(records),
      binding_(binding),
      reader_(reader),
      tell_(std::move(tell)),
      copy_(copy) {}

absl::Status VerifyJudge::CheckCopy() {
  const std::string& name = binding_->name();
  const absl::StatusOr<std::optional<MappingRecord>> record = records_.ReadMapping(name);
  if (!record.ok()) return record.status();
  if (!*record) {
    return absl::FailedPreconditionError(absl::StrCat(
        "mapping ", name, " has no rows in Fastpath yet: `fastpath-pair run` has not followed it"));
  }
  const MappingRecord& now = **record;
  if (now.state == MappingRecord::State::kStopped) {
    return absl::FailedPreconditionError(
        absl::StrCat("mapping ", name, " is stopped: ", now.reason));
  }
  if (now.state == MappingRecord::State::kLive && now.sweep) {
    return absl::FailedPreconditionError(absl::StrCat(
        "items of mapping ", name, " whose rows are gone are being removed: verify it afterwards"));
  }
  if (now.state == MappingRecord::State::kFilling) {
    return absl::FailedPreconditionError(absl::StrCat(
        "mapping ", name, " is being copied, ", now.rows, " rows so far: verify it afterwards"));
  }
  untaken_ = NamesWithout(binding_->mapping.owned(), now.led);
  if (copy_.run.empty()) copy_ = now;
  if (copy_.run == now.run) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("mapping ", name, " was copied anew meanwhile: verify it again"));
}

absl::Status VerifyJudge::CheckTarget() const {
  const std::string& name = binding_->mapping.mapping().into;
  const auto table = client_.DescribeTable(name).Wait();
  if (!table.ok()) return ToStatus(table.failure(), absl::StrCat("look at the table ", name));
  if (table->space() == copy_.space) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("the daemon has not copied mapping ",
                                                    binding_->name(), " into the present table ",
                                                    name, ", so its items are not repaired"));
}

absl::Status VerifyJudge::CheckTables(Postgres& postgres) const {
  return CheckView(postgres, binding_->mapping.mapping(), options_.view);
}

absl::Status VerifyJudge::Settle(Postgres& postgres, std::vector<RowKey> keys) {
  RemoveRepeats(keys);  // A key may be found through its row and its item.
  for (int i = 0; i < kQuickLooks && !keys.empty(); ++i) {
    if (absl::Status status = Pause(kQuickLookPauses.At(i)); !status.ok()) return status;
    if (absl::Status status = LookAgain(postgres, keys); !status.ok()) return status;
  }
  Suspects suspects;
  for (RowKey& key : keys) suspects.push_back({std::move(key), 0, {}});
  for (int i = 0; i < kSnapshots && !suspects.empty(); ++i) {
    if (absl::Status status = JudgeOnce(postgres, suspects); !status.ok()) return status;
  }
  undecided_ += suspects.size();
  return absl::OkStatus();
}

std::vector<Difference> VerifyJudge::Differences(const FoundRow* row,
                                                 const client::BatchItem& item) const {
  if (row != nullptr && row->shared) return {{Difference::Kind::kShared}};
  if (row != nullptr && !row->fits) return {};  // The item stays as its last good row was.
  if (options_.row_ids && row != nullptr && item.item) {
    if (auto other = CompareRowId(binding_->mapping.mapping(), row->item, *item.item))
      return {*std::move(other)};
  }
  return Compare(binding_->mapping.mapping(), binding_->mapping.owned(),
                 row == nullptr ? nullptr : &row->item, item.item ? &*item.item : nullptr, NowS());
}

absl::Status VerifyJudge::LookAgain(Postgres& postgres, std::vector<RowKey>& keys) {
  std::vector<RowKey> left;
  const absl::Status status = InPieces(keys, [&](std::vector<RowKey> piece) {
    const absl::StatusOr<FoundRows> rows = reader_.Find(postgres, piece);
    if (!rows.ok()) return rows.status();
    const auto items = ReadItems(client_, piece);
    if (!items.ok()) return items.status();
    for (size_t i = 0; i < piece.size(); ++i) {
      if (Differences(RowOfKey(*rows, piece[i]), (*items)[i]).empty()) continue;
      left.push_back(std::move(piece[i]));
    }
    return absl::OkStatus();
  });
  keys = std::move(left);
  return status;
}

// ---------------------------------------------------------- while Fastpath leads

absl::Status VerifyJudge::SettleBehind(Postgres& postgres, std::vector<RowKey> keys) {
  RemoveRepeats(keys);
  if (absl::Status status = LookAgain(postgres, keys); !status.ok()) return status;
  Suspects suspects;
  for (RowKey& key : keys) suspects.push_back({std::move(key), 0, {}});
  if (absl::Status status = NoteStamps(suspects); !status.ok()) return status;
  return InPieces(suspects, [&](Suspects piece) {
    // Twice, since an absent item has no version: it may have come and gone during one look.
    absl::StatusOr<Suspects> left = LookBehind(postgres, std::move(piece), false);
    return left.ok() ? LookBehind(postgres, *std::move(left), true).status() : left.status();
  });
}

absl::StatusOr<VerifyJudge::Suspects> VerifyJudge::LookBehind(Postgres& postgres, Suspects few,
                                                              bool last) {
  Suspects paid;
  std::vector<RowKey> keys;
  for (Suspect& suspect : few) {
    const auto owed = client_.GetOwed(suspect.key.item).Wait();
    if (!owed.ok()) return ToStatus(owed.failure(), "read what is owed");
    if (!*owed) keys.push_back(paid.emplace_back(std::move(suspect)).key);
  }
  undecided_ += few.size() - paid.size();
  if (paid.empty()) return paid;
  const absl::StatusOr<FoundRows> rows = reader_.Find(postgres, keys);
  if (!rows.ok()) return rows.status();
  const auto items = ReadItems(client_, keys);
  if (!items.ok()) return items.status();
  if (absl::Status status = CheckTables(postgres); !status.ok()) return status;
  Suspects left;
  for (size_t i = 0; i < paid.size(); ++i) {
    const Finding finding{keys[i].item, Differences(RowOfKey(*rows, keys[i]), (*items)[i])};
    if (finding.differences.empty()) continue;
    if ((*items)[i].version != paid[i].stamp) {
      ++undecided_;
      continue;
    }
    if (last) tell_(finding);
    left.push_back(std::move(paid[i]));
  }
  return left;
}

// ------------------------------------------------------ rows that no item can hold

absl::Status VerifyJudge::RemoveNoted(std::vector<UnfitRow>& rows) {
  std::vector<UnfitRow> left;
  for (UnfitRow& row : rows) {
    const client::Key key(kPairTable, records_.AsideName(binding_->name(), NotedRow(row.name)));
    const auto note = client_.Get(key).Wait();
    if (!note.ok()) return ToStatus(note.failure(), "read the note of a row");
    if (!note->item) left.push_back(std::move(row));
  }
  rows = std::move(left);
  return absl::OkStatus();
}

// A note is written before the row's change is served, and only a later change removes it.
absl::Status VerifyJudge::SettleUnfit(Postgres& postgres, std::vector<UnfitRow> rows) {
  absl::Status status = RemoveNoted(rows);
  if (!status.ok() || rows.empty()) return status;
  status = WithSnapshot([&](Snapshot&) { return RemoveNoted(rows); });
  if (!status.ok()) return status;
  std::vector<Finding> findings;
  for (const UnfitRow& row : rows) {
    const absl::StatusOr<bool> unchanged = reader_.IsUnchanged(postgres, row);
    if (!unchanged.ok()) return unchanged.status();
    if (!*unchanged) continue;
    findings.push_back({row.item.value_or(client::Key(kPairTable, row.name)),
                        {{Difference::Kind::kUnfit}},
                        false,
                        row.reason,
                        row.item ? "" : row.name});
  }
  if (status = CheckTables(postgres); !status.ok()) return status;
  undecided_ += rows.size() - findings.size();
  for (const Finding& finding : findings) tell_(finding);
  return absl::OkStatus();
}

// --------------------------------------------------------------------- snapshots

absl::Status VerifyJudge::NoteStamps(Suspects& suspects) {
  Suspects noted;
  const absl::Status status = InPieces(suspects, [&](Suspects piece) {
    std::vector<RowKey> keys;
    for (const Suspect& suspect : piece) keys.push_back(suspect.key);
    const auto items = ReadItems(client_, keys);
    if (!items.ok()) return items.status();
    for (size_t i = 0; i < piece.size(); ++i) {
      piece[i].stamp = (*items)[i].version;
      noted.push_back(std::move(piece[i]));
    }
    return absl::OkStatus();
  });
  suspects = std::move(noted);
  return status;
}

absl::Status VerifyJudge::WithSnapshot(absl::FunctionRef<absl::Status(Snapshot&)> use) {
  absl::StatusOr<SlotSnapshot> made = OpenSlotSnapshot(options_.postgres, kSnapshotLimit);
  if (!made.ok()) return made.status();
  const GiveWay give_way(options_.postgres, made->postgres);
  Snapshot snapshot{made->postgres, {copy_.generation, made->position, 0}};
  absl::Status status = WaitUntilServed(made->position);
  if (status.ok()) status = CheckCopy();
  if (status.ok() && options_.repair) status = CheckTarget();
  if (status.ok() && options_.repair) status = records_.NoteSnapshot(snapshot.position);
  if (status.ok()) status = use(snapshot);
  gave_way_ = give_way.gave_way();
  return status;
}

absl::Status VerifyJudge::WaitUntilServed(Lsn position) {
  Lsn last = 0;
  auto moved_at = Clock::now();
  while (true) {
    const absl::StatusOr<std::optional<PairRecord>> pair = records_.ReadPair();
    if (!pair.ok()) return pair.status();
    if (!*pair || (*pair)->generation != copy_.generation) {
      return absl::FailedPreconditionError(
          "PostgreSQL's history began anew for the pair meanwhile: verify it again");
    }
    const Lsn served = (*pair)->ServedFor(binding_->name());
    if (Covers(served, position)) return absl::OkStatus();
    const auto now = Clock::now();
    if (served != last) moved_at = now;
    last = served;
    if (now - moved_at > kJudgeStallLimit) {
      return absl::UnavailableError(
          absl::StrCat("cannot confirm the differences: the pair has served ", LsnText(served),
                       " for 30 s, and ", LsnText(position),
                       " is needed. Check whether `fastpath-pair run` runs"));
    }
    ProgressLines::Offer(absl::StrCat(binding_->name(), ": waiting for the pair to reach ",
                                      LsnText(position), "; it is at ", LsnText(served)));
    if (absl::Status status = Pause(kAskEvery); !status.ok()) return status;
  }
}

absl::Status VerifyJudge::JudgeOnce(Postgres& postgres, Suspects& suspects) {
  if (absl::Status status = NoteStamps(suspects); !status.ok()) return status;
  if (suspects.empty()) return absl::OkStatus();
  Suspects left;
  const absl::Status status = WithSnapshot([&](Snapshot& snapshot) {
    return InPieces(suspects, [&](Suspects piece) {
      absl::StatusOr<Suspects> open = JudgeIn(postgres, snapshot, std::move(piece));
      if (!open.ok()) return open.status();
      std::move(open->begin(), open->end(), std::back_inserter(left));
      return absl::OkStatus();
    });
  });
  suspects = std::move(left);
  return status;
}

absl::StatusOr<VerifyJudge::Suspects> VerifyJudge::JudgeIn(Postgres& postgres, Snapshot& snapshot,
                                                           Suspects few) {
  std::vector<RowKey> keys;
  for (const Suspect& suspect : few) keys.push_back(suspect.key);
  const absl::StatusOr<FoundRows> rows = reader_.Find(snapshot.postgres, keys);
  if (!rows.ok()) return rows.status();
  if (absl::Status status = CheckTables(postgres); !status.ok()) return status;
  const auto items = ReadItems(client_, keys);
  if (!items.ok()) return items.status();
  Suspects left;
  for (size_t i = 0; i < few.size(); ++i) {
    const FoundRow* const row = RowOfKey(*rows, few[i].key);
    const client::BatchItem& item = (*items)[i];
    Finding finding{few[i].key.item, Differences(row, item), false, {}};
    if (finding.differences.empty()) continue;
    if (row != nullptr && row->shared) {  // No write could make it right.
      tell_(finding);
      continue;
    }
    bool certain = item.item ? item.version == few[i].stamp : row->version == few[i].row;
    if (certain && options_.repair && !untaken_.empty()) {
      finding.problem = absl::StrCat("the daemon has not taken the new attribute ",
                                     InQuotes(untaken_.front()), " yet");
    } else if (certain && options_.repair) {
      const absl::StatusOr<bool> judged =
          row == nullptr ? Remove(snapshot.position, finding)
                         : Repair(postgres, *row, item, snapshot.position, finding);
      if (!judged.ok()) return judged.status();
      certain = *judged;
    }
    if (certain) {
      tell_(finding);
      continue;
    }
    few[i].row = item.item ? "" : row->version;
    left.push_back(std::move(few[i]));
  }
  return left;
}

// Only the daemon gives an item to another row, since it knows whether the table is still the same.
absl::StatusOr<bool> VerifyJudge::Repair(Postgres& postgres, const FoundRow& row,
                                         const client::BatchItem& item, const Position& position,
                                         Finding& finding) {
  client::Projection right = row.item;
  right.position = position.Encode();
  const std::string id = item.item && right.drafts ? RowIdIn(*item.item).row : "";
  if (!id.empty() && id != right.drafts->row) {
    finding.problem = "it is another row's: run `fastpath-pair backfill " + binding_->name() + "`";
    return true;
  }
  if (right.drafts) right.drafts->copy = id.empty();
  bool lacks_drafts = false;
  const absl::StatusOr<bool> judged = Send(right, finding, lacks_drafts);
  if (!judged.ok() || !lacks_drafts) return judged;
  std::vector<RowKey> keys = {{finding.item, row.columns}};
  const absl::StatusOr<FoundRows> now = reader_.Find(postgres, keys);
  if (!now.ok()) return now.status();
  const FoundRow* const again = RowOfKey(*now, keys.front());
  if (again == nullptr || !again->fits || again->item.drafts->row != right.drafts->row)
    return false;
  right.drafts = again->item.drafts;
  right.drafts->reread = true;
  return Send(right, finding, lacks_drafts);
}

absl::StatusOr<bool> VerifyJudge::Send(const client::Projection& right, Finding& finding,
                                       bool& lacks_drafts) {
  const client::Result<client::ProjectAnswer> answer = client_.Project(right).Wait();
  if (answer.ok()) {
    lacks_drafts = std::ranges::count(answer->missing, model::kRowAttribute) > 0;
    return finding.repaired = !answer->stale;
  }
  switch (answer.code()) {
    case api::TOO_OLD:
      return false;
    case api::INVALID:
    case api::TOO_LARGE:
      finding.problem = answer.message();
      return true;
    default:
      return ToStatus(answer.failure(), "repair an item");
  }
}

absl::StatusOr<bool> VerifyJudge::Remove(const Position& position, Finding& finding) {
  if (!options_.removes_unknown) {
    const absl::StatusOr<std::vector<FenceFacts>> fences = origin_.Fences({finding.item});
    if (!fences.ok()) return fences.status();
    finding.unknown = !fences->front().exists;
    if (finding.unknown) {
      finding.problem = "the mapping never wrote it";
      return true;
    }
  }
  client::Projection deletion = binding_->mapping.Deletion(finding.item, position);
  if (deletion.drafts) deletion.drafts->copy = true;
  bool lacks_drafts = false;
  return Send(deletion, finding, lacks_drafts);
}

absl::Status VerifyJudge::Pause(milliseconds pause) const {
  paused_ += pause;
  return SleepFor(pause, options_.postgres.stop_token) ? absl::OkStatus() : StoppedError();
}

}  // namespace fastpath::hybrid
