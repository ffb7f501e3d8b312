#include "storage/raft_log.h"

#include <algorithm>
#include <deque>
#include <limits>
#include <optional>
#include <set>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "raft/check.h"
#include "storage/log_end.h"
#include "storage/log_format.h"
#include "storage/log_index.h"
#include "storage/log_reader.h"
#include "storage/log_recovery.h"
#include "storage/log_segments.h"

namespace fastpath::storage {
namespace {

// Limit for copies in one batch, unless a single one is larger. Fits into the reserve below.
constexpr uint64_t kRewritePieceBytes = 256u << 10;
// At most this many bytes are copied for each byte that groups write.
constexpr uint64_t kRewriteShare = 2;
constexpr uint64_t kMaxCreditSegments = 8;
constexpr Micros kFullRetryMicros = 200'000;
// After a try that failed although the disk reported space (a quota). Each try uses up the space
// that is left, and others may need it.
constexpr Micros kMisledRetryMicros = 5'000'000;
// The last part of a segment is reserved for the records that free an old segment,
// so that a full disk cannot prevent that. Copies may take half of it. The rest is for
// the final batch, which declares the segment dead; with many groups it is larger.
constexpr uint64_t kReservedShare = 64;
// The part of the last segment on a full disk that is kept for elections: votes and new leaders'
// first entries of hundreds of groups take half a megabyte.
constexpr uint64_t kElectionsShare = 8;

uint64_t BoundOf(const raft::LogWrite& write) {
  uint64_t bytes = 3 * kRecordOverheadBytes;
  for (const raft::Entry& entry : write.entries) {
    bytes += entry.payload->size() + kRecordOverheadBytes;
  }
  return bytes;
}

// A batch's offset has 32 bits, and is a multiple of kLogAlignment.
uint64_t AsNumber(LogPosition position) {
  return position.generation << 24 | position.offset / kLogAlignment;
}

// Not nested: its initializers are wanted before the class is complete.
struct InFlight {
  std::vector<absl::AnyInvocable<void(absl::Status)>> durable;
  std::vector<Task> internal;
  uint64_t bytes = 0;
  uint64_t first_live = 0;
  LogPosition end;
  bool of_groups = false;  // It has a write that is no note.
};

class RaftLogImpl : public RaftLog {
 public:
  RaftLogImpl(Disk* disk, Executor* executor, Options options, RecoveredLog recovered,
              std::unique_ptr<DiskFile> end_file)
      : disk_(disk),
        executor_(executor),
        options_(options),
        recovered_(std::move(recovered.groups)),
        index_(std::move(recovered.index)),
        segments_(disk, options.segment_bytes, options.spare_segments),
        end_writer_(executor, options.clock, std::move(end_file),
                    [this](absl::Status status) { Fail(std::move(status)); }),
        next_generation_(recovered.generation),
        found_end_(recovered.end) {
    segments_.Restore(std::move(recovered.live), std::move(recovered.free), recovered.next_number);
  }
  ~RaftLogImpl() override {
    if (retry_ != 0) executor_->Cancel(retry_);
    if (growth_retry_ != 0) executor_->Cancel(growth_retry_);
  }

  // Writes recovery's seal into `first`; nothing else is called before `done`.
  void Begin(LogFile first, std::string seal, std::vector<LogFile> free_once_sealed, Done done);

  void Write(raft::LogWrite write, absl::AnyInvocable<void(absl::Status)> durable) override;
  void Read(raft::GroupId group, raft::Index from, raft::Index to, size_t limit_bytes,
            absl::AnyInvocable<void(absl::StatusOr<std::vector<raft::Entry>>)> done) override;
  void Truncate(raft::GroupId group, raft::Index index) override {
    index_.Truncate(group, index);
    MaybeRewrite();
    Schedule();  // Copies that wait for room may no longer be needed.
  }

  std::map<raft::GroupId, Recovered> TakeRecovered() override {
    return std::exchange(recovered_, {});
  }
  Notes TakeNotes() override;
  uint64_t position() const override { return AsNumber(groups_end_); }
  uint64_t found_position() const override { return AsNumber(found_end_); }
  void Shrink() override {
    shrinking_ = true;
    MaybeRewrite();
  }
  void Scrub(Done done) override;
  uint64_t used_bytes() const override { return segments_.live_bytes(); }
  uint64_t live_bytes() const override { return index_.live_bytes(); }
  bool full() const override { return full_ || awaits_growth_; }
  uint64_t written_bytes() const override { return written_bytes_; }
  uint64_t syncs() const override { return syncs_; }
  Micros synced_us() const override { return synced_us_; }
  Micros syncing_us() const override {
    return in_flight_ && options_.clock != nullptr ? options_.clock->Monotonic() - last_start_ : 0;
  }
  uint64_t queued_bytes() const override { return queued_bytes_; }
  uint64_t room_bytes() const override;

 private:
  struct Pending {
    raft::LogWrite write;
    absl::AnyInvocable<void(absl::Status)> durable;
    uint64_t bytes = 0;  // At most what its records take.
  };
  // The log's own records.
  struct Internal {
    bool copies = false;  // Copies live entries of the oldest segment; else frees it.
    uint64_t bytes = 0;   // At most what its records take.
    absl::AnyInvocable<void(BatchBuilder&)> form;
    Task durable;
  };
  // The part of a group's log that queued writes will change. Reads of it must wait.
  struct Queued {
    size_t writes = 0;
    raft::Index lowest = std::numeric_limits<raft::Index>::max();
  };
  using Alive = std::weak_ptr<bool>;

  void Schedule();
  void StartBatch();
  bool HasRoom(uint64_t bytes, uint64_t limit) const;
  bool Oversized(uint64_t bytes) const;
  bool AwaitsGrowth(uint64_t record_bytes);
  // At most what the final batch of a segment takes.
  uint64_t last_word_bytes() const { return index_.groups().size() * 2 * kRecordOverheadBytes; }
  uint64_t reserved_bytes() const {
    return std::max(options_.segment_bytes / kReservedShare,
                    2 * AlignUp(kBatchHeaderBytes + last_word_bytes()));
  }
  uint64_t user_limit() const { return options_.segment_bytes - reserved_bytes(); }
  uint64_t copies_limit() const { return options_.segment_bytes - reserved_bytes() / 2; }
  uint64_t limit_of(const Internal& item) const {
    return item.copies ? copies_limit() : options_.segment_bytes;
  }
  void DropUnwantedCopies();
  Micros NotBefore() const;
  void FormBatch(bool internal, bool users);
  void AppendBatch(std::string batch);
  void FormWrite(BatchBuilder& builder, Pending pending);
  void TellDurable(InFlight batch);
  void Dequeued(raft::GroupId group);
  void Written(absl::Status status);
  void Fail(absl::Status status);

  void PrepareNext();
  void Prepared(absl::Status status);

  void MaybeRewrite();
  bool MayFreeOldest();
  bool PaidForCopies(uint64_t generation);
  bool CopiesFit(uint64_t generation) const;
  void RewriteOldest();
  void RewriteSome();
  void Rewrite(std::vector<LogIndex::LiveEntry> entries, std::vector<std::string> bodies);
  void RetireOldest();

  void GoOnScrubbing();
  void EndScrub(Done done);

  Disk* const disk_;
  Executor* executor_;
  const Options options_;
  std::map<raft::GroupId, Recovered> recovered_;
  LogIndex index_;
  LogSegments segments_;
  LogEndWriter end_writer_;
  uint64_t next_generation_;
  LogPosition position_;    // The end of what is durable.
  LogPosition groups_end_;  // The same without notes and the log's own records.
  const LogPosition found_end_;

  std::deque<Pending> queue_;
  std::deque<Internal> internal_;
  absl::flat_hash_map<raft::GroupId, Queued> queued_;
  std::vector<Task> waiting_reads_;
  std::set<raft::GroupId> refused_;  // A write of theirs exceeded the queue.
  std::optional<InFlight> in_flight_;
  bool scheduled_ = false;
  size_t last_writes_ = 0;  // Of the last batch, and when it began.
  Micros last_start_ = 0;
  absl::Status failed_;
  uint64_t queued_bytes_ = 0;
  uint64_t syncs_ = 0;
  Micros synced_us_ = 0;
  uint64_t written_bytes_ = 0;

  bool full_ = false;
  TimerId retry_ = 0;
  bool awaits_growth_ = false;
  TimerId growth_retry_ = 0;

  bool rewriting_ = false;
  bool shrinking_ = false;  // From Shrink until no more segments can be freed.
  uint64_t rewrite_credit_bytes_ = 0;
  std::deque<LogIndex::LiveEntry> to_rewrite_;  // Of the oldest segment.
  Done scrubbed_;                               // Null: no Scrub waits for a segment.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

RaftLog::Notes RaftLogImpl::TakeNotes() {
  Notes notes;
  const auto first = recovered_.lower_bound(kNoteGroups);
  for (auto it = first; it != recovered_.end(); ++it) notes[it->first] = it->second.hard_state;
  recovered_.erase(first, recovered_.end());
  return notes;
}

// --- Writing ---

void RaftLogImpl::Write(raft::LogWrite write, absl::AnyInvocable<void(absl::Status)> durable) {
  const uint64_t bytes = BoundOf(write);
  absl::Status refusal = failed_;
  if (refusal.ok() && (refused_.contains(write.group) ||
                       (queued_bytes_ > 0 && queued_bytes_ + bytes > options_.queue_limit_bytes))) {
    refused_.insert(write.group);
    refusal = absl::ResourceExhaustedError("the log's queue is full");
  }
  if (!refusal.ok()) {
    executor_->Post([durable = std::move(durable), refusal]() mutable { durable(refusal); });
    return;
  }
  Queued& queued = queued_[write.group];
  ++queued.writes;
  if (write.reset || write.destroy) queued.lowest = 0;
  if (!write.entries.empty()) queued.lowest = std::min(queued.lowest, write.entries[0].index);
  queued_bytes_ += bytes;
  queue_.push_back({std::move(write), std::move(durable), bytes});
  Schedule();
}

// The batch is formed after the events that are queued now, so that their writes
// join it.
void RaftLogImpl::Schedule() {
  if (scheduled_ || in_flight_ || !failed_.ok() || (queue_.empty() && internal_.empty())) return;
  scheduled_ = true;
  Task start = [this, alive = Alive(alive_)] {
    if (alive.expired()) return;
    scheduled_ = false;
    StartBatch();
  };
  const Micros not_before = NotBefore();
  if (not_before == 0) return executor_->Post(std::move(start));
  executor_->At(not_before, std::move(start));
}

// 0: at once.
Micros RaftLogImpl::NotBefore() const {
  if (options_.clock == nullptr || last_writes_ < options_.busy_writes) return 0;
  const Micros at = last_start_ + options_.pace_us;
  return at <= options_.clock->Monotonic() ? 0 : at;
}

bool RaftLogImpl::HasRoom(uint64_t bytes, uint64_t limit) const {
  const uint64_t end = segments_.active().end;
  return end == 0 || AlignUp(end + kBatchHeaderBytes + bytes) <= limit;
}

uint64_t RaftLogImpl::room_bytes() const {
  if (awaits_growth_) return 0;
  if (!full_) return std::numeric_limits<uint64_t>::max();
  const uint64_t used =
      segments_.active().end + queued_bytes_ + options_.segment_bytes / kElectionsShare;
  return user_limit() - std::min(user_limit(), used);
}

bool RaftLogImpl::Oversized(uint64_t bytes) const {
  return AlignUp(kBatchHeaderBytes + bytes) > user_limit();
}

// A write or copy larger than a segment makes its file grow, and so waits for that space.
bool RaftLogImpl::AwaitsGrowth(uint64_t record_bytes) {
  const uint64_t bytes = AlignUp(kBatchHeaderBytes + record_bytes);
  const bool waits =
      bytes > options_.segment_bytes && disk_->free_bytes() < bytes - options_.segment_bytes;
  if (waits && growth_retry_ == 0 && options_.clock != nullptr) {
    growth_retry_ = executor_->At(options_.clock->Monotonic() + kFullRetryMicros, [this] {
      growth_retry_ = 0;
      Schedule();
    });
  }
  return waits;
}

void RaftLogImpl::StartBatch() {
  if (in_flight_ || !failed_.ok()) return;
  DropUnwantedCopies();
  awaits_growth_ = !queue_.empty() && AwaitsGrowth(queue_.front().bytes);
  const bool wanted = !queue_.empty() && !awaits_growth_;
  const bool own = !internal_.empty() && !AwaitsGrowth(internal_.front().bytes);
  bool users = wanted && HasRoom(queue_.front().bytes, user_limit());
  bool internal = own && HasRoom(internal_.front().bytes, limit_of(internal_.front()));
  if ((wanted && !users) || (own && !internal)) {
    if (segments_.ready()) {
      segments_.Rotate(next_generation_++);
      users = wanted;
      // A write larger than a segment needs an empty one. If a record of the log's
      // own went first, the write would wait for the next segment again and again.
      internal = own && !(users && Oversized(queue_.front().bytes));
    }
    PrepareNext();
    if (!users && !internal) segments_.Hurry();
  }
  if (users || internal) FormBatch(internal, users);
}

// Entries may have been truncated while their copies waited for room. The remaining copies may fit.
void RaftLogImpl::DropUnwantedCopies() {
  if (internal_.empty() || !internal_.front().copies) return;
  const uint64_t wanted = index_.copy_bytes(segments_.oldest().generation);
  const uint64_t bytes = internal_.front().bytes;
  if (wanted > 0 && (wanted >= bytes || HasRoom(bytes, copies_limit()))) return;
  internal_.clear();
  RewriteOldest();
}

void RaftLogImpl::FormBatch(bool internal, bool users) {
  Segment& active = segments_.active();
  const LogPosition at{active.generation, active.end};
  uint64_t bytes = 0;
  for (const Pending& pending : queue_) {
    if ((bytes += pending.bytes) > options_.batch_limit_bytes) break;
  }
  BatchBuilder builder(at, std::min(bytes, options_.batch_limit_bytes));
  InFlight& batch = in_flight_.emplace();
  // One of the log's own records per batch, so that they hardly delay other writes.
  if (internal) {
    internal_.front().form(builder);
    batch.internal.push_back(std::move(internal_.front().durable));
    internal_.pop_front();
  }
  bool first = !internal;
  while (users && !queue_.empty()) {
    const uint64_t more = queue_.front().bytes;
    const uint64_t end = builder.end() + more;
    if (!first && (end > user_limit() || batch.bytes + more > options_.batch_limit_bytes)) break;
    first = false;
    batch.bytes += more;
    batch.of_groups = batch.of_groups || queue_.front().write.group < kNoteGroups;
    batch.durable.push_back(std::move(queue_.front().durable));
    FormWrite(builder, std::move(queue_.front()));
    queue_.pop_front();
  }
  last_writes_ = batch.durable.size();
  if (options_.clock != nullptr) last_start_ = options_.clock->Monotonic();
  batch.first_live = segments_.oldest().generation;
  batch.end = {at.generation, builder.end()};
  AppendBatch(builder.Finish(position_, batch.first_live));
  for (Task& read : std::exchange(waiting_reads_, {})) read();
}

void RaftLogImpl::AppendBatch(std::string batch) {
  const Segment& active = segments_.active();
  Done written = [this, alive = Alive(alive_)](absl::Status status) {
    if (!alive.expired()) Written(std::move(status));
  };
  if (active.end == 0)
    return end_writer_.BeginSegment(active, std::move(batch), std::move(written));
  std::vector<std::string> pieces;
  pieces.push_back(std::move(batch));
  active.file.file->Write(active.end, std::move(pieces), /*sync=*/true, std::move(written));
}

void RaftLogImpl::FormWrite(BatchBuilder& builder, Pending pending) {
  const raft::LogWrite& write = pending.write;
  const raft::GroupId group = write.group;
  const uint64_t generation = segments_.active().generation;
  Dequeued(group);
  if (write.destroy) {
    builder.AddDestroy(group);
    index_.Destroy(group);
    return;
  }
  if (write.reset) {
    builder.AddPosition(RecordKind::kReset, group, *write.reset);
    index_.Reset(group, *write.reset, generation);
  }
  for (const raft::Entry& entry : write.entries) {
    const RecordPlace place = builder.AddEntry(group, entry);
    index_.Append(group, entry.index, {entry.term, generation, place});
  }
  if (write.hard_state) {
    builder.AddState(group, *write.hard_state);
    index_.SetState(group, *write.hard_state, generation);
  }
}

void RaftLogImpl::Dequeued(raft::GroupId group) {
  auto queued = queued_.find(group);
  if (--queued->second.writes == 0) queued_.erase(queued);
}

void RaftLogImpl::Written(absl::Status status) {
  if (!failed_.ok()) return;
  if (!status.ok()) return Fail(std::move(status));
  synced_us_ += syncing_us();
  InFlight batch = *std::exchange(in_flight_, std::nullopt);
  ++syncs_;
  position_ = batch.end;
  if (batch.of_groups) groups_end_ = batch.end;
  queued_bytes_ -= batch.bytes;
  written_bytes_ += batch.bytes;
  rewrite_credit_bytes_ = std::min(rewrite_credit_bytes_ + kRewriteShare * batch.bytes,
                                   kMaxCreditSegments * options_.segment_bytes);
  Segment& active = segments_.active();
  active.end = batch.end.offset;
  active.file.bytes = std::max(active.file.bytes, active.end);
  end_writer_.Advance(active.end);
  const bool freed = segments_.Release(batch.first_live);
  if (freed && retry_ != 0) executor_->Cancel(std::exchange(retry_, 0));
  if (freed) PrepareNext();
  segments_.Advance();
  const Alive alive = alive_;
  for (Task& done : batch.internal) done();
  TellDurable(std::move(batch));
  if (alive.expired()) return;
  GoOnScrubbing();
  MaybeRewrite();
  Schedule();
}

void RaftLogImpl::TellDurable(InFlight batch) {
  const Alive alive = alive_;
  for (auto& done : batch.durable) {
    done(absl::OkStatus());
    if (alive.expired()) return;
  }
}

void RaftLogImpl::Fail(absl::Status status) {
  if (!failed_.ok()) return;
  // Not the device's own code: a replica takes DataLoss (EIO) for damage to its group alone, but
  // this ends the node.
  failed_ = absl::AbortedError(absl::StrCat("the shared log failed: ", status.message()));
  std::vector<absl::AnyInvocable<void(absl::Status)>> told;
  if (in_flight_) told = std::move(in_flight_->durable);
  in_flight_.reset();
  for (Pending& pending : queue_) told.push_back(std::move(pending.durable));
  if (scrubbed_) told.push_back(std::exchange(scrubbed_, nullptr));
  queue_.clear();
  queued_.clear();
  internal_.clear();
  const Alive alive = alive_;
  std::vector<Task> reads = std::exchange(waiting_reads_, {});
  for (auto& durable : told) {
    durable(failed_);
    if (alive.expired()) return;
  }
  for (Task& read : reads) {
    read();
    if (alive.expired()) return;
  }
}

// --- Reading ---

void RaftLogImpl::Read(raft::GroupId group, raft::Index from, raft::Index to, size_t limit_bytes,
                       absl::AnyInvocable<void(absl::StatusOr<std::vector<raft::Entry>>)> done) {
  auto queued = queued_.find(group);
  if (queued != queued_.end() && queued->second.lowest <= to) {
    waiting_reads_.push_back(
        [this, group, from, to, limit_bytes, done = std::move(done)]() mutable {
          Read(group, from, to, limit_bytes, std::move(done));
        });
    return;
  }
  const GroupLog* log = index_.Find(group);
  if (log == nullptr || from <= log->start.index) {
    return done(absl::NotFoundError(absl::StrCat(
        "group number ", group, " (as in the files), entry ", from, ": below the log's start")));
  }
  if (from > log->last() || to < from) {
    return done(
        absl::OutOfRangeError(absl::StrCat("group number ", group, " (as in the files), entry ",
                                           from, ": past the log's end ", log->last())));
  }
  std::vector<EntryPlace> places;
  uint64_t bytes = 0;
  for (raft::Index index = from; index <= std::min(to, log->last()); ++index) {
    const EntryPlace& place = log->at(index);
    bytes += place.record.bytes;
    if (!places.empty() && bytes > limit_bytes) break;
    places.push_back(place);
  }
  ReadRecords(segments_, places,
              [group, from,
               done = std::move(done)](absl::StatusOr<std::vector<std::string>> bodies) mutable {
                if (!bodies.ok()) return done(bodies.status());
                std::vector<raft::Entry> entries;
                entries.reserve(bodies->size());
                for (const std::string& body : *bodies) {
                  absl::StatusOr<Record> record = DecodeRecord(body);
                  if (!record.ok()) return done(record.status());
                  FASTPATH_CHECK(
                      record->group == group && record->entry.index == from + entries.size(),
                      "the index points at the entry's record");
                  entries.push_back(std::move(record->entry));
                }
                done(std::move(entries));
              });
}

// --- Segments ---

void RaftLogImpl::PrepareNext() {
  if (segments_.ready() || segments_.preparing() || retry_ != 0 || !failed_.ok()) return;
  segments_.Prepare([this](absl::Status status) { Prepared(std::move(status)); });
}

void RaftLogImpl::Prepared(absl::Status status) {
  full_ = absl::IsResourceExhausted(status);
  if (status.ok()) {
    // Not inline: a batch that is being started may have prepared the segment.
    if (scrubbed_) {
      executor_->Post([this, alive = Alive(alive_)] {
        if (!alive.expired()) GoOnScrubbing();
      });
    }
    return Schedule();
  }
  if (!full_) return Fail(std::move(status));
  MaybeRewrite();
  if (options_.clock == nullptr) return;
  const Micros pause = segments_.misled() ? kMisledRetryMicros : kFullRetryMicros;
  retry_ = executor_->At(options_.clock->Monotonic() + pause, [this] {
    retry_ = 0;
    PrepareNext();
  });
}

void RaftLogImpl::Begin(LogFile first, std::string seal, std::vector<LogFile> free_once_sealed,
                        Done done) {
  segments_.Begin(std::move(first), next_generation_++);
  const LogPosition end{segments_.active().generation, seal.size()};
  auto sealed = [this, end, free = std::move(free_once_sealed),
                 done = std::move(done)](absl::Status status) mutable {
    if (!status.ok()) return done(std::move(status));
    position_ = end;
    segments_.active().end = end.offset;
    for (LogFile& file : free) segments_.Free(std::move(file));
    // A start uses a segment, like user bytes that fill one.
    rewrite_credit_bytes_ = kRewriteShare * options_.segment_bytes;
    PrepareNext();
    MaybeRewrite();
    done(absl::OkStatus());
  };
  end_writer_.BeginSegment(segments_.active(), std::move(seal), std::move(sealed));
}

// --- Freeing the oldest segment ---

void RaftLogImpl::MaybeRewrite() {
  if (rewriting_ || !failed_.ok()) return;
  if (MayFreeOldest()) {
    rewriting_ = true;
    RewriteOldest();
  } else if (std::exchange(shrinking_, false)) {
    segments_.RemoveSpares();
  }
}

bool RaftLogImpl::MayFreeOldest() {
  if (segments_.live() < 2) return false;
  const uint64_t oldest = segments_.oldest().generation;
  if (!index_.has_live(oldest)) return true;
  if (scrubbed_ && !full_ && segments_.Condemned(segments_.oldest().file.name)) {
    return !segments_.Condemned(segments_.active().file.name);
  }
  // Otherwise copying would hardly shrink the log.
  if (index_.live_bytes() > segments_.live_bytes() / 2) return false;
  return full_ ? CopiesFit(oldest) : PaidForCopies(oldest);
}

bool RaftLogImpl::PaidForCopies(uint64_t generation) {
  // Copies cannot win the active segment's room: they would go from one segment to the next.
  const uint64_t closed_bytes = segments_.live_bytes() - segments_.active().file.bytes;
  const bool shrinks = shrinking_ && index_.live_bytes() <= closed_bytes / 2;
  if (!shrinks && segments_.live() <= options_.rewrite_above_segments) return false;
  // Only what is written is paid for. A long log may have a few live entries in every segment, and
  // an idle one earns no new credit.
  const uint64_t cost = AlignUp(index_.copy_bytes(generation)) + AlignUp(last_word_bytes());
  if (rewrite_credit_bytes_ < cost) return false;
  rewrite_credit_bytes_ -= cost;
  return true;
}

// On a full disk the copy budget does not count: the freed segment becomes the next one, which ends
// the shortage. Copying starts only if all copies fit into the current segment.
bool RaftLogImpl::CopiesFit(uint64_t generation) const {
  return HasRoom(index_.copy_bytes(generation), copies_limit());
}

void RaftLogImpl::RewriteOldest() {
  std::vector<LogIndex::LiveEntry> live = index_.LiveIn(segments_.oldest().generation);
  to_rewrite_.assign(live.begin(), live.end());
  RewriteSome();
}

void RaftLogImpl::RewriteSome() {
  std::vector<LogIndex::LiveEntry> piece;
  std::vector<EntryPlace> places;
  uint64_t bytes = 0;
  while (!to_rewrite_.empty()) {
    const LogIndex::LiveEntry& entry = to_rewrite_.front();
    if (index_.IsAt(entry.group, entry.index, entry.place)) {
      bytes += entry.place.record.bytes;
      if (!piece.empty() && bytes > kRewritePieceBytes) break;
      places.push_back(entry.place);
      piece.push_back(entry);
    }
    to_rewrite_.pop_front();
  }
  if (piece.empty()) return RetireOldest();
  ReadRecords(segments_, places,
              [this, alive = Alive(alive_),
               piece = std::move(piece)](absl::StatusOr<std::vector<std::string>> bodies) mutable {
                if (alive.expired() || !failed_.ok()) return;
                if (!bodies.ok()) return Fail(bodies.status());
                Rewrite(std::move(piece), *std::move(bodies));
              });
}

void RaftLogImpl::Rewrite(std::vector<LogIndex::LiveEntry> entries,
                          std::vector<std::string> bodies) {
  // A copy is as long as its original.
  Internal item{.copies = true, .bytes = kRecordOverheadBytes};
  for (const LogIndex::LiveEntry& entry : entries) item.bytes += entry.place.record.bytes;
  item.form = [this, entries = std::move(entries),
               bodies = std::move(bodies)](BatchBuilder& builder) {
    const uint64_t generation = segments_.active().generation;
    for (size_t i = 0; i < entries.size(); ++i) {
      const auto& [group, index, place] = entries[i];
      // Replaced or cut since it was read?
      if (!index_.IsAt(group, index, place)) continue;
      index_.Move(group, index, {place.term, generation, builder.AddBody(AsKept(bodies[i]))});
    }
  };
  item.durable = [this] { RewriteSome(); };
  internal_.push_back(std::move(item));
  Schedule();
}

// The final batch for a segment: repeats the states and starts of groups that
// only this segment has, and declares it dead.
void RaftLogImpl::RetireOldest() {
  Internal item;
  item.bytes = last_word_bytes();
  item.form = [this](BatchBuilder& builder) {
    const uint64_t oldest = segments_.oldest().generation;
    const uint64_t generation = segments_.active().generation;
    FASTPATH_CHECK(!index_.has_live(oldest), "a retired segment holds no live entry");
    std::vector<raft::GroupId> states, starts;
    for (const auto& [group, log] : index_.groups()) {
      if (log.state_generation == oldest) states.push_back(group);
      if (log.start_generation == oldest || log.written_start < log.start.index) {
        starts.push_back(group);
      }
    }
    for (raft::GroupId group : states) {
      const raft::HardState state = index_.Find(group)->state;
      builder.AddState(group, state);
      index_.SetState(group, state, generation);
    }
    for (raft::GroupId group : starts) {
      builder.AddPosition(RecordKind::kStart, group, index_.Find(group)->start);
      index_.StartWritten(group, generation);
    }
    segments_.RetireOldest();
  };
  item.durable = [this] {
    rewriting_ = false;
    MaybeRewrite();
  };
  internal_.push_back(std::move(item));
  Schedule();
}

// --- Scrubbing ---

void RaftLogImpl::Scrub(Done done) {
  FASTPATH_CHECK(!scrubbed_, "one scrub at a time");
  if (!failed_.ok()) return done(failed_);
  // The ready segment is given up, and a new one needs as much again (LogSegments::Prepare).
  if (full() || disk_->free_bytes() < 2 * options_.segment_bytes) {
    return done(absl::ResourceExhaustedError("the log needs free space for two segments"));
  }
  scrubbed_ = std::move(done);
  segments_.CondemnAll();
  GoOnScrubbing();
}

// Leaves the active segment early. MayFreeOldest then frees all segments before the new one.
void RaftLogImpl::GoOnScrubbing() {
  if (!scrubbed_ || in_flight_) return;
  if (!segments_.UsesCondemned()) return EndScrub(std::exchange(scrubbed_, nullptr));
  // Recovery expects a batch in every segment. An empty one is about to get its first.
  if (segments_.Condemned(segments_.active().file.name) && segments_.active().end > 0) {
    if (!segments_.ready()) {
      PrepareNext();
      return segments_.Hurry();
    }
    segments_.Rotate(next_generation_++);
    PrepareNext();
  }
  MaybeRewrite();
  Schedule();
}

// The disk works in call order, so the list shows whether the removals have succeeded.
void RaftLogImpl::EndScrub(Done done) {
  disk_->List([this, alive = Alive(alive_),
               done = std::move(done)](absl::StatusOr<std::vector<Disk::Entry>> files) mutable {
    if (alive.expired()) return;
    if (!files.ok()) return done(files.status());
    for (const Disk::Entry& file : *files) {
      if (!segments_.Condemned(file.name)) continue;
      return done(absl::InternalError(absl::StrCat("the log cannot remove its file ", file.name)));
    }
    disk_->SyncDirectory(std::move(done));
  });
}

// The file to begin with: a free one, or a new one.
std::string TakeFirstName(RecoveredLog& recovered) {
  std::optional<LogFile> free = TakeLargest(recovered.free);
  return free ? std::move(free->name) : SegmentName(recovered.next_number++);
}

// Owned by the callbacks that it waits for, so it ends with the disk.
struct Opening : std::enable_shared_from_this<Opening> {
  using Opened = absl::StatusOr<std::unique_ptr<DiskFile>>;
  Disk* disk = nullptr;
  Executor* executor = nullptr;
  RaftLog::Options options;
  absl::AnyInvocable<void(absl::StatusOr<std::unique_ptr<RaftLog>>)> done;
  RecoveredLog recovered;
  std::unique_ptr<DiskFile> end_file;
  std::unique_ptr<RaftLogImpl> log;

  // Before the segment, so that a disk without space for this file gets no further segment. Opening
  // the segment syncs both names.
  void OpenEnd() {
    disk->Open(kLogEndFile, kLogAlignment, /*sync=*/false,
               [self = shared_from_this()](Opened file) {
                 if (!file.ok()) return self->done(file.status());
                 self->end_file = *std::move(file);
                 self->OpenFirst();
               });
  }

  void OpenFirst() {
    const std::string name = TakeFirstName(recovered);
    disk->Open(name, options.segment_bytes, /*sync=*/true,
               [self = shared_from_this(), name](Opened file) {
                 if (!file.ok()) return self->done(file.status());
                 self->Begin({name, *std::move(file), self->options.segment_bytes});
               });
  }

  void Begin(LogFile first) {
    std::string seal = std::move(recovered.seal);
    std::vector<LogFile> free_once_sealed = std::move(recovered.free_once_sealed);
    log = std::make_unique<RaftLogImpl>(disk, executor, options, std::move(recovered),
                                        std::move(end_file));
    log->Begin(std::move(first), std::move(seal), std::move(free_once_sealed),
               [self = shared_from_this()](absl::Status status) {
                 if (!status.ok()) return self->done(std::move(status));
                 self->done(std::move(self->log));
               });
  }
};

}  // namespace

RaftLog::~RaftLog() = default;

void RaftLog::Open(Disk* disk, Executor* executor, Options options, Applied applied,
                   absl::AnyInvocable<void(absl::StatusOr<std::unique_ptr<RaftLog>>)> done) {
  auto opening = std::make_shared<Opening>();
  opening->disk = disk;
  opening->executor = executor;
  opening->options = options;
  opening->done = std::move(done);
  RecoverLog(disk, std::move(applied), options.progress,
             [opening](absl::StatusOr<RecoveredLog> recovered) {
               if (!recovered.ok()) return opening->done(recovered.status());
               opening->recovered = *std::move(recovered);
               opening->OpenEnd();
             });
}

}  // namespace fastpath::storage
