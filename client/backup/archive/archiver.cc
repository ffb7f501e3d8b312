#include "client/backup/archive/archiver.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/backup/archive/files.h"
#include "client/backup/archive/follower.h"
#include "client/backup/archive/history.h"
#include "client/backup/archive/scrubber.h"
#include "client/backup/archive/tenure.h"

namespace fastpath::client::backup {
namespace {

constexpr Micros kArchiverTimeout_us = 3 * kSecond_us;
constexpr Micros kArchiverRetry_us = kSecond_us;
constexpr Micros kIdlePoll_us = 5 * kSecond_us;
constexpr Micros kDeletionPoll_us = kSecond_us / 4;
// By then, log time has passed the second from which a new base can be restored.
constexpr Micros kBaseSecondWait_us = kSecond_us + kSecond_us / 10;
constexpr Micros kTimeEntryWait_us = kSecond_us / 4;
// A table that is deleted in the middle of a change may never allow a first backup.
constexpr int kRefusalsOfDeletedLimit = 3;
constexpr int kScrubbingPercent = 1;  // Of the archiver's time.
constexpr uint64_t kBackupAgeLimit_s = 7 * kDay_s;
// After each failed backup the archiver waits twice as long, and gives the next cut twice as long.
// The journal is not read during a cut.
constexpr Micros kFirstBackupWait_us = 2 * kSecond_us;
constexpr Micros kBackupWaitLimit_us = 30 * kSecond_us;

}  // namespace

class Archiver::Impl {
 public:
  Impl(Cluster& cluster, Location folder, api::Table table, uint64_t fence, ArchiverOptions options)
      : cluster_(cluster),
        folder_(std::move(folder)),
        table_(std::move(table)),
        fence_(fence),
        options_(std::move(options)) {}

  absl::Status Step() {
    if (ended()) return end_;
    absl::Status status = PauseUntil(NextDue());
    if (status.ok() && !follower_) status = TakeOver();
    if (status.ok()) status = Follow();
    if (absl::IsCancelled(status)) End(status);
    if (!ended() && BackupIsDue()) status.Update(BackUp());
    if (!ended() && deleting_ && !unsaved_) status.Update(ArchiveLastWrites(status));
    if (tenure_) end_.Update(tenure_->status());
    const bool stuck = !follower_ || !follower_->following() || unsaved_;
    not_before_ =
        stuck ? cluster_.Monotonic() + std::min(kArchiverRetry_us, options_.save_every) : 0;
    return ended() ? end_ : status;
  }

  bool ended() const { return !end_.ok() || (tenure_ && !tenure_->status().ok()); }

 private:
  // A backup that is not complete yet. The archiver followed the journal before it began.
  struct Begun {
    std::string id;
    uint64_t first_file = 0;
    uint64_t bytes_before = 0;
  };

  ArchiveStretch& stretch() { return *state_.mutable_stretches()->rbegin(); }
  // Only a new backup lets the present be restored.
  bool LacksBase() { return stretch().bases().empty() || NewestBaseLacksChanges(state_); }
  uint64_t WallSeconds() { return SecondAbove(static_cast<uint64_t>(cluster_.Wall()), 0); }

  Micros NextDue() {
    if (not_before_ != 0 || !follower_) return not_before_;
    if (deleting_) return cluster_.Monotonic() + kDeletionPoll_us;
    return std::min({save_at_, hasten_at_, follower_->next_due()});
  }

  bool DeletionIsNews() const { return !deleting_ && options_.deletion_begun(); }

  absl::Status PauseUntil(Micros due) {
    absl::Status status;
    do {
      status = cluster_.Sleep(std::clamp<Micros>(due - cluster_.Monotonic(), 0, kDeletionPoll_us));
    } while (status.ok() && cluster_.Monotonic() < due && !DeletionIsNews());
    return status;
  }

  absl::Status TakeOver() {
    const absl::StatusOr<api::Map> map = cluster_.LeadersMap(kArchiverTimeout_us);
    if (!map.ok()) return map.status();
    tenure_.emplace(cluster_, PathOfArchive(folder_, map->cluster_id(), table_), fence_);
    absl::Status damage;
    absl::StatusOr<ArchiveState> found = tenure_->Claim(damage);
    if (!found.ok()) return found.status();
    if (!damage.ok()) Remark(absl::StrCat(damage.message(), ". It goes on from the state before"));
    state_ = *std::move(found);
    if (state_.has_table()) {
      options_.saved(state_);
    } else {
      state_.set_format(kArchiveFormat);
      state_.set_cluster_id(map->cluster_id());
      *state_.mutable_table() = table_;
    }
    follower_.emplace(cluster_, state_, std::min<size_t>(options_.file_bytes, kFileEndBytes),
                      std::min(kIdlePoll_us, options_.save_every));
    return absl::OkStatus();
  }

  // While a save has failed, nothing is read. So memory is bounded, and the journal keeps the rest.
  absl::Status Follow() {
    if (unsaved_) return Save();
    if (!follower_->following()) return BeginStretch();
    if (cluster_.Monotonic() >= hasten_at_) HastenFirstSpan();
    const bool due = cluster_.Monotonic() >= save_at_;
    absl::Status status = follower_->Read(due);
    const bool saves = due || follower_->full() || !follower_->gap().empty() || OpensSpan();
    const bool refused = !status.ok() && !absl::IsUnavailable(status);
    if (saves || refused || DeletionIsNews()) status.Update(Describe());
    if (!saves || ended()) return status;
    const absl::Status saved = Save();
    return saved.ok() ? status : saved;
  }

  // Idle groups would advance their bounds only after many seconds. They do so at once when they
  // are asked for the present. If that fails, the span opens at the usual time.
  void HastenFirstSpan() {
    hasten_at_ = INT64_MAX;
    follower_->Present().IgnoreError();
    save_at_ = std::min(save_at_, cluster_.Monotonic() + kTimeEntryWait_us);
  }

  // Whether a save would publish the first restorable time of the stretch.
  bool OpensSpan() {
    if (stretch().bases().empty()) return false;
    const uint64_t from_s = stretch().bases(0).from_s();
    return stretch().until_s() < from_s && from_s <= follower_->until_s();
  }

  absl::Status BeginStretch() {
    absl::Status status = Describe();
    // Until then, transactions that began before the journal may lack their restore time.
    if (!status.ok() || state_.table().writes_change()) return status;
    if (!(status = follower_->Begin()).ok()) return status;
    state_.add_stretches()->set_shift_s(follower_->shift_s());
    return Save();
  }

  absl::Status Describe() {
    api::Request request;
    request.mutable_describe_table()->set_name(table_.name());
    const Answer answer =
        cluster_.Send(std::move(request), Target::Group(0), kArchiverTimeout_us)();
    const absl::Status status = StatusOf(answer, "describe table " + table_.name());
    if (!status.ok() && !absl::IsNotFound(status)) return status;
    api::Table now = answer.reply.table();
    if (!status.ok() || now.journal().space() != table_.journal().space()) {
      End(absl::NotFoundError(
          absl::StrCat("table ", table_.name(), " was deleted, or its recovery was switched off")));
      return end_;
    }
    deleting_ = now.state() == api::DELETING;
    if (deleting_) now.set_state(api::UPDATING);  // A change may have been under way.
    const uint64_t known_s = state_.ttls().empty() ? 0 : state_.ttls().rbegin()->until_s();
    NoteDescription(state_, now, follower_->following() ? follower_->until_s() : known_s,
                    std::max(WallSeconds(), follower_->highest_clock_s()) + 1);
    return status;
  }

  // The cluster keeps a deleted table until its journal is given up, or for two minutes.
  // `step` is the outcome of this step so far.
  absl::Status ArchiveLastWrites(const absl::Status& step) {
    if (!follower_->following() || LacksBase()) {
      if (!step.ok() && !absl::IsUnavailable(step)) ++refusals_of_deleted_;
      if (refusals_of_deleted_ < kRefusalsOfDeletedLimit) return absl::OkStatus();
      Remark(absl::StrCat("the table is deleted without a last backup: ", step.message()));
      return GiveUpJournal();
    }
    const absl::StatusOr<uint64_t> present_s = follower_->Present();
    if (!present_s.ok()) return present_s.status();
    if (last_s_ == 0) last_s_ = *present_s;
    absl::Status status = follower_->Read(/*all=*/true);
    const uint64_t needed_s = std::max(last_s_, stretch().bases().rbegin()->from_s());
    if (follower_->until_s() < needed_s) return status;
    if (!(status = Describe()).ok()) return status;
    status = Save();
    if (unsaved_ || ended() || !follower_->following() || LacksBase()) return status;
    status = MarkEnded(tenure_->archive(), stretch().until_s() + 1, /*has_last_writes=*/true);
    return status.ok() ? GiveUpJournal() : status;
  }

  absl::Status GiveUpJournal() {
    api::Request request;
    request.set_table_space(table_.space());  // Another table may have the name by now.
    request.mutable_update_table()->set_name(table_.name());
    request.mutable_update_table()->set_recovery_days(0);
    const absl::Status status =
        StatusOf(cluster_.Send(std::move(request), Target::Group(0), kArchiverTimeout_us)(),
                 "end the journal of table " + table_.name());
    if (status.ok()) end_ = absl::NotFoundError("table " + table_.name() + " was deleted");
    return status;
  }

  void End(const absl::Status& why) {
    if (ended()) return;
    end_ = why;
    if (!follower_ || !follower_->following()) return;
    const absl::Status saved = Save();
    if (!saved.ok()) Remark(absl::StrCat("the last changes were not saved: ", saved.message()));
  }

  // The changes are durable before the state that names them, and that before anything is deleted.
  absl::Status Save() {
    unsaved_ = true;
    absl::Status status = follower_->following() ? SaveChanges() : absl::OkStatus();
    if (status.ok()) status = ForgetLostBases();
    if (!status.ok()) return status;
    if (!ended() && !deleting_) Scrub();
    untidy_ |= DropOldBases(state_, WallSeconds());
    const uint64_t first_file =
        std::min(FirstNeededFile(state_), begun_ ? begun_->first_file : UINT64_MAX);
    DropOldNotes(state_, first_file);
    if (!(status = tenure_->Publish(state_)).ok()) return status;
    follower_->NotePublished(state_);
    unsaved_ = false;
    save_at_ = cluster_.Monotonic() + options_.save_every;
    options_.saved(state_);
    if (ended()) return status;
    if (!(status = tenure_->DeleteOldStates()).ok() || !untidy_) return status;
    const absl::StatusOr<bool> tidy =
        tenure_->DeleteUnlisted(state_, first_file, begun_ ? begun_->id : "");
    untidy_ = !tidy.value_or(false);
    return tidy.status();
  }

  absl::Status SaveChanges() {
    ChangesFile& changes = follower_->buffer().file();
    if (!changes.changes().empty()) {
      changes.set_until_s(follower_->until_s());
      if (absl::Status added = tenure_->Append(changes, state_); !added.ok()) return added;
      follower_->buffer() = ChangeBuffer();
    }
    stretch().set_until_s(follower_->until_s());
    stretch().set_end_file(state_.next_file());
    follower_->PutShardsInto(state_);
    if (follower_->gap().empty()) return absl::OkStatus();
    // Before a repair, log time may have reached times that are still to come.
    const uint64_t limit_s = follower_->time_was_repaired() ? WallSeconds() - 1 : UINT64_MAX;
    Remark(absl::StrCat("the archive has a gap after ",
                        SecondText(std::min(stretch().until_s(), limit_s)),
                        ", until its next backup: ", follower_->gap()));
    EndStretch(state_, limit_s);
    follower_->Stop();
    AbandonBackup();
    return absl::OkStatus();
  }

  // Otherwise an archive whose folder was emptied would go on showing its window.
  absl::Status ForgetLostBases() {
    const absl::StatusOr<std::set<std::string>> lost = tenure_->LostBases(state_);
    if (!lost.ok() || lost->empty()) return lost.status();
    Remark(absl::StrCat("another program has removed backups from ", tenure_->archive().string(),
                        ", so the times that need them cannot be restored"));
    DropBases(state_, [&](const ArchiveBase& base) { return lost->contains(base.id()); });
    state_.set_gaps(state_.gaps() + 1);
    AbandonBackup();
    return absl::OkStatus();
  }

  // The state keeps offering the times that need a bad file, since somebody may put it back.
  void Scrub() {
    if (cluster_.Monotonic() < scrub_at_) return;
    scrub_at_ = cluster_.Monotonic() + options_.save_every;
    const absl::Status found =
        scrubber_.Check(tenure_->archive(), state_, options_.save_every / 100 * kScrubbingPercent);
    if (found.ok()) return;
    Remark(absl::StrCat(found.message(), ". The times up to the next backup cannot be restored"));
    state_.set_gaps(state_.gaps() + 1);
  }

  bool BackupIsDue() {
    if (!follower_ || !follower_->following() || unsaved_) return false;
    if (cluster_.Monotonic() < backup_at_) return false;
    if (LacksBase()) return true;
    if (deleting_) return false;
    if (begun_) return true;
    const ArchiveBase& base = *stretch().bases().rbegin();
    if (stretch().until_s() < base.from_s()) return false;
    const uint64_t age_s = stretch().until_s() - base.from_s();
    return age_s >= kBackupAgeLimit_s ||
           (age_s >= options_.least_backup_age_s &&
            state_.bytes_since_base() >= std::max(base.bytes(), options_.least_changes_bytes));
  }

  // The changes that are not saved yet go into the file `next_file`. So that file begins before the
  // backup's moment in every shard.
  absl::Status BackUp() {
    const std::unique_lock turn(*options_.backup_turn, std::try_to_lock);
    if (!turn.owns_lock()) return absl::OkStatus();
    if (!begun_) begun_ = Begun{NewId(cluster_), state_.next_file(), state_.bytes_since_base()};
    absl::Status followed;
    CreateOptions create{.tables = {table_.name()},
                         .id = begun_->id,
                         .bytes_per_second = options_.backup_bytes_per_second,
                         .cut_patience = backup_wait_};
    create.after_page = [&] { return FollowDuringBackup(followed); };
    const absl::StatusOr<Manifest> made =
        CreateBackup(cluster_, tenure_->archive() / kBasesFolder, create);
    if (ended()) return followed;
    const absl::Status status = made.ok() ? AddBase(*made) : made.status();
    // A next try with the same id resumes the backup, or replaces the pins that it has left.
    const bool keeps_id = absl::IsUnavailable(status) || absl::IsAborted(status);
    if (!status.ok() && !keeps_id) AbandonBackup();
    backup_at_ = status.ok() ? 0 : cluster_.Monotonic() + backup_wait_;
    backup_wait_ =
        status.ok() ? kFirstBackupWait_us : std::min(2 * backup_wait_, kBackupWaitLimit_us);
    if (!status.ok()) return status;
    const absl::Status saved = Save();
    return saved.ok() ? followed : saved;
  }

  // An error ends the backup. Other failures of the archiver go to `followed`.
  absl::Status FollowDuringBackup(absl::Status& followed) {
    const bool due = cluster_.Monotonic() >= std::min(save_at_, follower_->next_due());
    if (due || DeletionIsNews()) followed = Follow();
    if (begun_ && !ended()) {
      if (!deleting_ || LacksBase()) return absl::OkStatus();
      return absl::FailedPreconditionError("the backup was given up, since the table is deleted");
    }
    return absl::FailedPreconditionError(
        "the backup was given up, since the journal is not followed");
  }

  absl::Status AddBase(const Manifest& made) {
    if (made.tables(0).table().space() != table_.space() || made.restore_time() == 0 ||
        made.shift_s() != stretch().shift_s()) {
      return absl::FailedPreconditionError(
          "the table or the cluster's time changed while the backup began");
    }
    if (stretch().bases().empty()) hasten_at_ = cluster_.Monotonic() + kBaseSecondWait_us;
    ArchiveBase& base = *stretch().add_bases();
    base.set_id(made.id());
    base.set_from_s(SecondAbove(made.restore_time(), made.shift_s()));
    base.set_first_file(begun_->first_file);
    base.set_bytes(TotalsOf(made).item_bytes);
    state_.set_bytes_since_base(state_.bytes_since_base() - begun_->bytes_before);
    begun_.reset();
    untidy_ = true;
    Remark(absl::StrCat("the archive has a new backup as of ", SecondText(base.from_s())));
    return absl::OkStatus();
  }

  void AbandonBackup() {
    begun_.reset();
    untidy_ = true;
  }

  void Remark(const std::string& text) const { options_.remark(text); }

  Cluster& cluster_;
  const Location folder_;
  const api::Table table_;
  const uint64_t fence_;
  const ArchiverOptions options_;
  std::optional<Tenure> tenure_;
  ArchiveState state_;                       // Ahead of the published one while `unsaved_`.
  std::optional<JournalFollower> follower_;  // From the takeover on.
  std::optional<Begun> begun_;               // Only while the follower is following.
  Scrubber scrubber_{cluster_};
  bool unsaved_ = false;
  bool untidy_ = true;  // The folder may have files that the state does not need.
  bool deleting_ = false;
  uint64_t last_s_ = 0;  // Not 0: it includes every write from before the deletion.
  int refusals_of_deleted_ = 0;
  Micros not_before_ = 0;
  Micros save_at_ = 0;
  Micros hasten_at_ = INT64_MAX;
  Micros scrub_at_ = 0;
  Micros backup_at_ = 0;
  Micros backup_wait_ = kFirstBackupWait_us;
  absl::Status end_;
};

Archiver::Archiver(Cluster& cluster, Location folder, api::Table table, uint64_t fence,
                   ArchiverOptions options)
    : impl_(std::make_unique<Impl>(cluster, std::move(folder), std::move(table), fence,
                                   std::move(options))) {}

Archiver::~Archiver() = default;
absl::Status Archiver::Step() { return impl_->Step(); }
bool Archiver::ended() const { return impl_->ended(); }

}  // namespace fastpath::client::backup
