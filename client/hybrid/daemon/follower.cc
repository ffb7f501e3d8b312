#include "client/hybrid/daemon/follower.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>
#include <variant>

#include "absl/container/inlined_vector.h"
#include "absl/strings/str_cat.h"
#include "client/hybrid/postgres/pgoutput.h"
#include "client/hybrid/postgres/times.h"
#include "client/hybrid/projector/notes.h"
#include "client/hybrid/rows/memory.h"
#include "client/hybrid/workers/stop.h"
#include "client/hybrid/workers/worker.h"
#include "partition/model/codec.h"

namespace fastpath::hybrid {
namespace {

constexpr std::chrono::milliseconds kSaveEvery{100};
constexpr std::chrono::seconds kTellEvery{1};
// PostgreSQL cannot shut down while the stream is open and nothing is confirmed.
constexpr std::chrono::seconds kStallLimit{30};
constexpr int64_t kShutdownSilenceUs = 5'000'000;
constexpr std::chrono::seconds kFinishLimit{5};
constexpr std::chrono::seconds kFinishStandLimit{2};
constexpr std::chrono::seconds kSaveLastLimit{2};
// The last saves come after the stop request, which therefore must not end this pause.
constexpr std::chrono::milliseconds kLastSavePause{5};
// A pair that must not acknowledge ends its stream to move the slot, but not more often than this.
constexpr std::chrono::seconds kAdvanceEvery{10};
constexpr Lsn kAdvanceBytes = 64u << 20;
constexpr size_t kTogetherRows = client::kTransactLimit;
constexpr size_t kTogetherBytes = client::kTransactLimitBytes;
// Estimates of memory, besides the values.
constexpr size_t kChangeBytes = 1024;
constexpr size_t kQueryChangeBytes = 384;
constexpr size_t kBirthBytes = 256;
constexpr size_t kAttributeBytes = 112;

bool SameItem(const client::Key& a, const client::Key& b) {
  return a.table == b.table && a.partition == b.partition && a.sort == b.sort;
}

size_t SizeOf(const client::Projection& row) {
  model::Item key;
  key.Set("", row.key.partition);
  return model::ItemSizeBytes(row.values) + model::ItemSizeBytes(key) +
         (row.drafts ? model::ItemSizeBytes(row.drafts->values) : 0);
}

// A changed key gives two items.
bool IsNewRow(const RowChange& change, const std::vector<client::Projection>& rows) {
  return change.kind == RowChange::Kind::kInsert || rows.size() == 2;
}

size_t MemoryOf(const Change& change) {
  const size_t size = SizeOf(change.row);  // Its request has a copy, and so has a partial row.
  return kChangeBytes + sizeof(std::string) * change.row.owned.size() +
         (change.row.drafts ? MemoryOfItem(change.row.drafts->values) : 0) +
         MemoryOfItem(change.row.values) + size * (change.partial == nullptr ? 1 : 2);
}

size_t MemoryOf(const std::vector<Seek>& seeks) {
  size_t bytes = kQueryChangeBytes;
  for (const Seek& seek : seeks) {
    for (const std::string& text : seek.texts) bytes += kAttributeBytes + text.size();
  }
  return bytes;
}

}  // namespace

void Follower::Acknowledged::TellWaiting() const {
  if (waiting == nullptr || !proved) return;
  waiting->Behind("", progress.confirmed());
  waiting->Reach(progress.received());
}

void Follower::Acknowledged::TellWaiting(const std::string& mapping) const {
  if (waiting != nullptr) waiting->Behind(mapping, progress.Behind(mapping));
  TellWaiting();
}

Follower::Follower(FollowerOptions options, Mappings& mappings, Projector& projector,
                   JoinReader& joins, Records& records, Counters& counters)
    : options_(std::move(options)),
      mappings_(mappings),
      projector_(projector),
      joins_(joins),
      records_(records),
      counters_(counters),
      history_(options_.start.record, options_.start.slot) {}

absl::Status Follower::Run() {
  counters_.received = counters_.confirmed = 0;  // They may be of another history.
  if (options_.stop.stop_requested()) return absl::OkStatus();
  Sender sender;
  absl::StatusOr<Stream> stream =
      Stream::Start(options_.postgres, options_.slot, options_.publication,
                    options_.serves_barriers ? &sender : nullptr);
  if (!stream.ok()) return stream.status();
  spdlog::info("follows_stream slot={} generation={}", options_.slot,
               options_.start.record.generation);
  ++counters_.connections;
  counters_.changes.BeginStream();
  counters_.streaming = true;
  stream_ = &*stream;
  acknowledged_ = std::make_shared<Acknowledged>();
  acknowledged_->waiting = options_.waiting;
  acknowledged_->proved = history_.proved();
  options_.waiting->Open(std::move(sender), std::bind_front(&JoinReader::Hurry, &joins_),
                         {options_.serves_barriers ? options_.open_keys : nullptr,
                          std::bind_front(&JoinReader::Ask, &joins_)});
  mappings_.NoteEarlierSearches();
  HoldBackForAbsent();
  begun_ = ended_at_ = Clock::now();
  absl::Status status = Follow(*stream);
  if (absl::IsCancelled(status)) status = Finish();
  counters_.streaming = false;
  {
    std::lock_guard lock(acknowledged_->mutex);
    acknowledged_->waiting = nullptr;
  }
  options_.waiting->Close();
  stream->End();
  SaveLast();
  if (status.ok() && counters_.synchronous && told_ > 0 && !options_.stop.stop_requested()) {
    return AdvanceSlot(options_.postgres, options_.slot, told_);
  }
  return status;
}

// Each gets a change that is never written.
void Follower::HoldBackForAbsent() {
  Progress& progress = acknowledged_->progress;
  ticket_ = progress.Begin(NowUs());
  for (const std::string& mapping : mappings_.absent()) {
    spdlog::warn("mapping_waits mapping={} reason=\"a table is locked, or keeps changing\"",
                 mapping);
    Sent(mapping, 0);
  }
  progress.Commit(0);
}

absl::Status Follower::Follow(Stream& stream) {
  while (!options_.stop.stop_requested() && !SlotIsDue()) {
    const absl::StatusOr<Arrival> arrival = stream.Next(kSlice);
    if (!arrival.ok()) return arrival.status();
    if (absl::Status status = On(*arrival); !status.ok()) return status;
    if (absl::Status status = Tick(); !status.ok()) return status;
  }
  return StoppedError();
}

// ------------------------------------------------------------------ acknowledging

absl::Status Follower::Tick(bool reply_now) {
  if (absl::Status status = TendBacklogs(); !status.ok()) return status;
  const auto now = Clock::now();
  const uint64_t ended = projector_.ended();
  if (ended != ended_ || counters_.in_flight == 0) {
    ended_ = ended;
    ended_at_ = now;
  } else if (now - ended_at_ > kStallLimit && (lacks_room_ || projector_.AwaitsFastpath(""))) {
    return absl::UnavailableError(
        "Fastpath has taken no write for 30 s; until it does, PostgreSQL is left alone");
  }
  Save(reply_now);
  Lsn saved = 0;
  {
    std::lock_guard lock(acknowledged_->mutex);
    if (acknowledged_->lost)
      return absl::AbortedError(
          "another daemon has taken the pair over, or Fastpath runs on older disks");
    saved = acknowledged_->saved;
    counters_.waiting_since_us = acknowledged_->progress.waiting_since_us();
  }
  if (!reply_now && saved == told_ && now - told_at_ < kTellEvery) return absl::OkStatus();
  told_ = saved;
  told_at_ = now;
  if (saved > 0) counters_.confirmed = saved;
  // PostgreSQL takes nobody for a synchronous standby who reports no flushed position.
  return stream_->Acknowledge(saved, /*flushed=*/!counters_.synchronous);
}

bool Follower::Save(bool now) {
  if (!history_.proved()) return false;
  const Witness witness = history_.witness();
  Lsn before = 0;
  Lsn confirmed = 0;
  {
    std::lock_guard lock(acknowledged_->mutex);
    Acknowledged& state = *acknowledged_;
    confirmed = state.progress.confirmed();
    const bool same = state.saved_witness == witness && state.saved_ahead == ahead_;
    if (state.lost || (confirmed <= state.saved && same)) return false;
    if (state.saving || (!now && Clock::now() - state.saved_at < kSaveEvery)) return true;
    state.saving = true;
    before = state.saved;
  }
  // A new stream begins before the saved position, which must not go back.
  records_
      .SaveConfirmed(before, std::max(confirmed, options_.start.record.confirmed), witness, ahead_,
                     options_.owner)
      .Then([shared = acknowledged_, confirmed, witness,
             ahead = ahead_](client::Result<client::WriteAnswer> result) {
        std::lock_guard lock(shared->mutex);
        shared->saving = false;
        shared->saved_at = Clock::now();
        if (result.code() == api::CONDITION_FAILED) shared->lost = true;
        if (!result.ok()) return;
        shared->saved = confirmed;
        shared->saved_witness = witness;
        shared->saved_ahead = ahead;
      });
  return true;
}

// The next stream needs the witness most if this one broke.
void Follower::SaveLast() {
  const auto until = Clock::now() + kSaveLastLimit;
  while (Save(/*now=*/true) && Clock::now() < until) {
    SleepFor(kLastSavePause);
  }
}

bool Follower::SlotIsDue() {
  return counters_.synchronous && told_ > options_.start.slot + kAdvanceBytes &&
         Clock::now() - begun_ > kAdvanceEvery;
}

absl::Status Follower::OnHistory(bool same) {
  set_back_ = !same;
  if (set_back_)
    return absl::UnavailableError("PostgreSQL's log is not the one that the pair has read");
  if (!history_.proved()) return absl::OkStatus();
  std::lock_guard lock(acknowledged_->mutex);
  acknowledged_->proved = true;
  return absl::OkStatus();
}

// Waits a moment for writes that are under way, and acknowledges them.
absl::Status Follower::Finish() {
  const auto until = Clock::now() + kFinishLimit;
  const auto moves = [&](const Progress::Late& late) { return Standing(late) < kFinishStandLimit; };
  for (; Clock::now() < until; SleepFor(kLastSavePause)) {
    std::unique_lock lock(acknowledged_->mutex);
    const std::vector<Progress::Late> late = acknowledged_->progress.late();
    lock.unlock();
    if (std::ranges::none_of(late, moves)) break;
  }
  while (history_.proved() && Clock::now() < until) {
    if (absl::Status status = Tick(/*reply_now=*/true); !status.ok()) return status;
    {
      std::lock_guard lock(acknowledged_->mutex);
      const bool all = acknowledged_->saved >= acknowledged_->progress.confirmed();
      if (all && acknowledged_->saved == told_) return absl::OkStatus();
    }
    SleepFor(kLastSavePause);
  }
  return absl::OkStatus();
}

Projector::Done Follower::Sent(const std::string& mapping, size_t bytes, int64_t since_us,
                               const client::Key* key) {
  Projector::Done done = AddToBacklog(mapping, bytes, since_us);
  if (!options_.serves_barriers) return done;
  const OpenKeys::Mark mark = options_.open_keys->Open(
      mapping, begin_.commit, key == nullptr ? std::nullopt : std::optional(HashesOfItem(*key)));
  return [open = options_.open_keys, mapping, mark,
          done = std::move(done)](Projector::End end) mutable {
    open->Close(mapping, mark);
    done(end);
  };
}

Projector::Done Follower::AddToBacklog(const std::string& mapping, size_t bytes, int64_t since_us) {
  std::lock_guard lock(acknowledged_->mutex);
  if (acknowledged_->progress.Sent(ticket_, mapping, bytes)) acknowledged_->TellWaiting(mapping);
  return [shared = acknowledged_, ticket = ticket_, mapping, bytes, &counters = counters_,
          since_us](Projector::End) {
    if (since_us != 0) {
      ++counters.delays;
      counters.delays_us += static_cast<uint64_t>(std::max<int64_t>(NowUs() - since_us, 0));
    }
    std::lock_guard written(shared->mutex);
    if (shared->progress.Written(ticket, mapping, bytes)) shared->TellWaiting(mapping);
  };
}

// ---------------------------------------------------------------------- messages

absl::Status Follower::OnKeepalive(const Keepalive& keepalive) {
  if (absl::Status status = OnHistory(history_.OnKeepalive(keepalive.end)); !status.ok()) {
    return status;
  }
  counters_.received = std::max<uint64_t>(counters_.received, keepalive.end);
  {
    std::lock_guard lock(acknowledged_->mutex);
    acknowledged_->progress.Keepalive(keepalive.end);
    acknowledged_->TellWaiting();
  }
  if (!keepalive.reply_wanted) return absl::OkStatus();
  // A server that shuts down takes no queries, and asks until everything is acknowledged.
  if (told_ < keepalive.end && NowUs() - counters_.heard_us > kShutdownSilenceUs) {
    return absl::UnavailableError("PostgreSQL takes no queries, and waits for the stream to end");
  }
  return Tick(/*reply_now=*/true);
}

absl::Status Follower::On(const Arrival& arrival) {
  const auto* data = std::get_if<Data>(&arrival);
  if (data == nullptr) {
    counters_.reading_since_us = 0;
    const auto* keepalive = std::get_if<Keepalive>(&arrival);
    return keepalive == nullptr ? absl::OkStatus() : OnKeepalive(*keepalive);
  }
  server_clock_.Note(data->sent_us, NowUs());
  const absl::StatusOr<Message> message = DecodeMessage(data->message);
  return message.ok() ? Take(*message) : message.status();
}

absl::Status Follower::Take(const Message& message) {
  // Before a partition's first row the stream describes the partition, but the row has the root's
  // id.
  const std::optional<uint32_t> described = std::exchange(just_described_, std::nullopt);
  if (const auto* row = std::get_if<RowChange>(&message);
      row != nullptr && described && *described != row->relation) {
    absl::Status status =
        mappings_.OnPartition(row->relation, relations_[*described].relation, begin_);
    if (!status.ok()) return status;
  }
  if (const auto* begin = std::get_if<Begin>(&message)) return TakeBegin(*begin);
  if (const auto* commit = std::get_if<Commit>(&message)) return TakeCommit(*commit);
  if (const auto* relation = std::get_if<Relation>(&message)) return TakeRelation(*relation);
  if (const auto* row = std::get_if<RowChange>(&message)) return TakeRow(*row);
  if (const auto* truncate = std::get_if<Truncate>(&message)) return TakeTruncate(*truncate);
  return absl::OkStatus();  // Types and origins change no row.
}

absl::Status Follower::TakeBegin(const Begin& begin) {
  if (absl::Status status = OnHistory(history_.OnBegin({begin.commit, begin.committed}));
      !status.ok()) {
    return status;
  }
  begin_ = begin;
  position_ = {options_.start.record.generation, begin.commit, 0};
  ++counters_.transactions;
  counters_.reading_since_us = untimed_since_us_ = server_clock_.ToLocalUs(begin.committed);
  std::lock_guard lock(acknowledged_->mutex);
  ticket_ = acknowledged_->progress.Begin(untimed_since_us_);
  return absl::OkStatus();
}

absl::Status Follower::TakeCommit(const Commit& commit) {
  while (!deletions_.empty()) {
    const std::string mapping = deletions_.begin()->first;
    if (absl::Status status = SendDeletion(mapping, /*moved=*/false); !status.ok()) return status;
  }
  if (absl::Status status = SubmitGathered(); !status.ok()) return status;
  counters_.received = std::max<uint64_t>(counters_.received, commit.end);
  std::lock_guard lock(acknowledged_->mutex);
  acknowledged_->progress.Commit(commit.end);
  acknowledged_->TellWaiting();
  return absl::OkStatus();
}

absl::Status Follower::TakeRelation(const Relation& relation) {
  relations_[relation.id] = {relation};
  just_described_ = relation.id;
  return absl::OkStatus();
}

absl::StatusOr<const Mappings::Bindings*> Follower::BindingsOf(uint32_t relation) {
  const auto found = relations_.find(relation);
  if (found == relations_.end()) {
    return absl::DataLossError(
        absl::StrCat("the stream brought a change of the unknown relation ", relation));
  }
  Mappings::Bindings& bindings = found->second.bindings;
  if (bindings.revision != mappings_.revision() || begin_.commit >= bindings.until) {
    absl::StatusOr<Mappings::Bindings> made = mappings_.OnRelation(found->second.relation, begin_);
    if (!made.ok()) return made.status();
    bindings = *std::move(made);
  }
  return &bindings;
}

absl::StatusOr<const Mappings::Bindings*> Follower::BindingsFor(const RowChange& change) {
  while (true) {
    absl::StatusOr<const Mappings::Bindings*> bindings = BindingsOf(change.relation);
    if (!bindings.ok()) return bindings;
    const auto lacking = std::ranges::find_if(
        (*bindings)->list, [&](const BindingPtr& binding) { return binding->Withholds(change); });
    if (lacking == (*bindings)->list.end()) return bindings;
    if (absl::Status status = mappings_.OnWithheldValue((*lacking)->name()); !status.ok())
      return status;
  }
}

absl::Status Follower::TakeTruncate(const Truncate& truncate) {
  position_.ordinal += 2;
  for (const uint32_t relation : truncate.relations) {
    counters_.changes.Note(relation, begin_.commit);
    const auto bindings = BindingsOf(relation);
    if (!bindings.ok()) return bindings.status();
    std::vector<BindingPtr> told = (*bindings)->list;
    for (const Mappings::KeyTaker& taker : (*bindings)->key_takers) told.push_back(taker.keys);
    for (const BindingPtr& binding : told) {
      absl::Status status = mappings_.OnTruncate(binding->name(), position_);
      if (!status.ok()) return status;
    }
  }
  return absl::OkStatus();
}

absl::Status Follower::TakeRow(const RowChange& change) {
  position_.ordinal += 2;
  counters_.changes.Note(change.relation, begin_.commit);
  const auto bindings = BindingsFor(change);
  if (!bindings.ok()) return bindings.status();
  for (const BindingPtr& binding : (*bindings)->list) {
    if (absl::Status status = Project(binding, change); !status.ok()) return status;
  }
  for (const Mappings::KeyTaker& taker : (*bindings)->key_takers) {
    if (absl::Status status = ForwardKey(taker, change); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// --------------------------------------------------------------------------- rows

absl::Status Follower::NoteBirth(const client::Projection& row) {
  if (absl::Status status = WaitForRoom(row.source); !status.ok()) return status;
  options_.births->Add(row.source, {row.key, begin_.committed},
                       [done = Sent(row.source, kBirthBytes, 0, &row.key)]() mutable {
                         done(Projector::End::kDone);
                       });
  return absl::OkStatus();
}

// A copy brings the row. But it must not adopt an item whose key has had another row, so such an
// item is deleted.
absl::Status Follower::ForwardKey(const Mappings::KeyTaker& taker, const RowChange& change) {
  auto rows = taker.keys->mapping.Projections(change, position_);
  if (absl::IsInvalidArgument(rows.status()))  // No item has the new key.
    rows = taker.keys->mapping.Departures(change, position_);
  if (!rows.ok()) return rows.status();
  const bool inserted = IsNewRow(change, *rows);
  for (const client::Projection& row : *rows) {
    if (!row.gone && !inserted) continue;
    absl::Status status = row.gone ? absl::OkStatus() : NoteBirth(row);
    if (status.ok() && taker.adopter != nullptr) {
      client::Projection deletion = taker.adopter->mapping.Deletion(row.key, position_);
      const bool deleted = change.kind == RowChange::Kind::kDelete;
      deletion.drafts->copy = !deleted;
      status = Submit({{.row = std::move(deletion),
                        .in_turn = true,
                        .moved = deleted && taker.adopter->partitioned}});
    }
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// The mapping is a query: reads the items again that the row belongs to.
absl::Status Follower::ReadItems(const BindingPtr& binding, const RowChange& change) {
  absl::StatusOr<std::vector<Seek>> seeks = SeeksOf(*binding->plan, binding->relation, change);
  if (!seeks.ok()) return seeks.status();
  // An update of the root may be meant to bring back a row that is set aside, even if a trigger
  // changes an unread column in it.
  const bool root = binding->relation.id == binding->plan->tables.front().relation.id;
  const bool matters =
      relevance_.Matters(binding, change) || (root && projector_.HasRowsSetAside(binding->name()));
  if (!matters || seeks->empty()) return absl::OkStatus();
  if (absl::Status status = WaitForRoom(binding->name()); !status.ok()) return status;
  Projector::Done done = AddToBacklog(binding->name(), MemoryOf(*seeks));
  joins_.Add({binding, *std::move(seeks), position_, begin_.transaction, std::move(done)});
  return absl::OkStatus();
}

void Follower::PrepareDrafts(const BindingPtr& binding, const RowChange& from, bool inserted,
                             Change& change) const {
  change.row.drafts->adopts &= !inserted;
  change.moved = change.row.gone && from.kind == RowChange::Kind::kUpdate;
  if (!change.row.gone) change.key = KeyOfChange(binding, from, begin_.transaction);
}

absl::Status Follower::Project(const BindingPtr& binding, const RowChange& change) {
  if (binding->plan != nullptr) return ReadItems(binding, change);
  if (absl::Status sent = SendDeletion(binding->name(), change.kind == RowChange::Kind::kInsert);
      !sent.ok())
    return sent;
  const BoundMapping& mapping = binding->mapping;
  std::vector<std::string> names = mapping.RowNames(change);
  absl::StatusOr<std::vector<client::Projection>> rows = mapping.Projections(change, position_);
  if (absl::IsInvalidArgument(rows.status())) {
    absl::Status status =
        SetAside(binding, change, names.front(), std::string(rows.status().message()));
    if (!status.ok()) return status;
    rows = mapping.Departures(change, position_);
    names.erase(names.begin());  // A note under the row's former key goes.
  }
  if (!rows.ok()) return rows.status();
  const bool inserted = IsNewRow(change, *rows);
  std::vector<Change> changes;
  for (client::Projection& row : *rows) {
    if (inserted && !row.gone) {
      if (absl::Status noted = NoteBirth(row); !noted.ok()) return noted;
    }
    changes.push_back({.row = std::move(row), .in_turn = true});
    if (changes.back().row.drafts) PrepareDrafts(binding, change, inserted, changes.back());
    if (changes.back().row.left_out.empty()) continue;
    changes.back().partial = PartialRowOf(binding, change, begin_.transaction);
  }
  if (changes.empty()) return Forget(binding, std::move(names));
  changes.back().names = std::move(names);
  if (change.kind == RowChange::Kind::kDelete && binding->partitioned &&
      changes.back().row.drafts) {
    deletions_.emplace(binding->name(), Deletion{binding, std::move(changes.back())});
    return absl::OkStatus();
  }
  return Send(mapping.mapping(), std::move(changes));
}

absl::Status Follower::SendDeletion(const std::string& mapping, bool moved) {
  const auto found = deletions_.find(mapping);
  if (found == deletions_.end()) return absl::OkStatus();
  Deletion deletion = std::move(found->second);
  deletions_.erase(found);
  deletion.change.moved = moved;
  return Send(deletion.binding->mapping.mapping(), {std::move(deletion.change)});
}

absl::Status Follower::Send(const Mapping& mapping, std::vector<Change> changes) {
  if (!mapping.atomic) return Submit(std::move(changes));
  for (Change& each : changes) {
    if (absl::Status status = Gather(std::move(each)); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Follower::Submit(std::vector<Change> changes) {
  for (const Change& change : changes) {
    if (absl::Status status = WaitForRoom(change.row.source); !status.ok()) return status;
  }
  absl::InlinedVector<Projector::Done, 1> all;
  for (const Change& change : changes) {
    all.push_back(Sent(change.row.source, MemoryOf(change), std::exchange(untimed_since_us_, 0),
                       &change.row.key));
  }
  projector_.Submit(std::move(changes), [all = std::move(all)](Projector::End end) mutable {
    for (Projector::Done& done : all) done(end);
  });
  return absl::OkStatus();
}

absl::Status Follower::SetAside(const BindingPtr& binding, const RowChange& change,
                                const std::string& row, std::string reason) {
  if (absl::Status status = WaitForRoom(binding->name()); !status.ok()) return status;
  projector_.SetAside(
      {binding->name(), row, position_, std::move(reason), HashesOf(binding->mapping, change)},
      Sent(binding->name(), kChangeBytes));
  return absl::OkStatus();
}

absl::Status Follower::Forget(const BindingPtr& binding, std::vector<std::string> names) {
  if (names.empty()) return absl::OkStatus();
  if (absl::Status status = WaitForRoom(binding->name()); !status.ok()) return status;
  projector_.Forget(binding->name(), names, position_, Sent(binding->name(), kChangeBytes));
  return absl::OkStatus();
}

// Collects the changes of a transaction that has to appear as a whole. A transaction in Fastpath
// can have an item only once, so changes of one row are merged. If there are too many rows for one
// transaction, all of them are written one by one.
absl::Status Follower::Gather(Change change) {
  if (together_.too_many) return Submit({std::move(change)});
  together_.bytes += SizeOf(change.row);
  bool clash = together_.bytes > kTogetherBytes;
  for (Change& earlier : together_.changes) {
    if (!SameItem(earlier.row.key, change.row.key)) continue;
    clash |= earlier.row.source != change.row.source || !Join(earlier, change);
    if (clash) break;
    earlier = std::move(change);
    return absl::OkStatus();
  }
  together_.changes.push_back(std::move(change));
  if (!clash && together_.changes.size() <= kTogetherRows) return absl::OkStatus();
  together_.too_many = true;
  for (Change& each : std::exchange(together_.changes, {})) {
    if (absl::Status status = Submit({std::move(each)}); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status Follower::SubmitGathered() {
  Together together = std::exchange(together_, {});
  if (together.changes.empty()) return absl::OkStatus();
  return Submit(std::move(together.changes));
}

}  // namespace fastpath::hybrid
