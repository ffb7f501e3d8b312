#include "client/tools/backup/archive/archiver.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/tools/backup/archive/base_taker.h"
#include "client/tools/backup/archive/deletion.h"
#include "client/tools/backup/archive/files.h"
#include "client/tools/backup/archive/follower.h"
#include "client/tools/backup/archive/history.h"
#include "client/tools/backup/archive/scrubber.h"
#include "client/tools/backup/archive/tenure.h"
#include "client/tools/backup/archive/trouble.h"

namespace fastpath::client::backup {
namespace {

constexpr Micros kArchiverTimeout_us = 3 * kSecond_us;
constexpr Micros kArchiverRetry_us = kSecond_us;
constexpr Micros kClaimRetry_us = 3 * kSecond_us;
constexpr Micros kBasePoll_us = kSecond_us / 4;
constexpr Micros kIdlePoll_us = 5 * kSecond_us;
constexpr Micros kDeletionPoll_us = kSecond_us / 4;
// By then, log time has passed the second from which a new base can be restored.
constexpr Micros kBaseSecondWait_us = kSecond_us + kSecond_us / 10;
constexpr Micros kTimeEntryWait_us = kSecond_us / 4;
// A table that is deleted in the middle of a change may never allow a first backup.
constexpr int kRefusalsOfDeletedLimit = 3;
constexpr Micros kTroublePatience_us = 60 * kSecond_us;

}  // namespace

class Archiver::Impl {
 public:
  Impl(Cluster& cluster, Location folder, api::Table table, uint64_t fence, ArchiverOptions options)
      : cluster_(cluster),
        table_(std::move(table)),
        options_(std::move(options)),
        tenure_(cluster, std::move(folder), table_, fence, options_.clock_doubt_s) {}

  absl::Status Step() {
    if (ended()) return end_;
    absl::Status status = PauseUntil(NextDue());
    if (status.ok() && !follower_) status = TakeOver();
    if (status.ok() && follower_) status = Follow();
    if (!absl::IsCancelled(status) && !ended() && BaseIsDue()) status.Update(TakeBase());
    if (absl::IsCancelled(status)) end_.Update(status);
    if (unsaved_) last_s_ = 0;  // The table takes writes for as long as the folder is away.
    if (!ended() && deleting_ && !unsaved_) status.Update(ArchiveLastWrites(status));
    end_.Update(tenure_.status());
    const bool stuck = !follower_ || !follower_->following() || unsaved_;
    const Micros pause =
        std::min(follower_ ? kArchiverRetry_us : kClaimRetry_us, options_.save_every);
    not_before_ = stuck ? cluster_.Monotonic() + pause : 0;
    Warn();
    return ended() ? end_ : status;
  }

  bool ended() const { return !end_.ok() || !tenure_.status().ok(); }

 private:
  ArchiveStretch& stretch() { return *state_.mutable_stretches()->rbegin(); }
  uint64_t WallSeconds() { return SecondAbove(static_cast<uint64_t>(cluster_.Wall()), 0); }

  Micros NextDue() {
    if (not_before_ != 0 || !follower_) return not_before_;
    if (deleting_) return cluster_.Monotonic() + kDeletionPoll_us;
    const Micros base_at = BaseIsDue() ? cluster_.Monotonic() + kBasePoll_us : INT64_MAX;
    return std::min({save_at_, hasten_at_, base_at, follower_->next_due()});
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
    absl::Status damage;
    auto found = tenure_.Claim(options_.start, damage);
    if (!found.ok() || !found->has_value()) return found.status();
    if (!damage.ok()) Remark(absl::StrCat(damage.message(), ". It goes on from the state before"));
    state_ = **std::move(found);
    if (state_.has_table()) {
      options_.saved(state_);
      const auto unknown = UnknownBases(tenure_.archive(), state_);
      if (unknown.ok() && !unknown->empty()) {
        Remark(absl::StrCat("no state names ", (tenure_.archive() / kBasesFolder).string(), "/",
                            absl::StrJoin(*unknown, ", "), ", so no node will delete that"));
      }
    } else {
      *state_.mutable_table() = table_;
    }
    bases_.Abandon();  // Its writer may still run.
    scrubber_.emplace(tenure_.archive(), state_, cluster_.memory());
    follower_.emplace(cluster_, state_, std::min<size_t>(options_.file_bytes, kFileEndBytes),
                      std::min(kIdlePoll_us, options_.save_every));
    return absl::OkStatus();
  }

  // While a save has failed, nothing is read. So memory is bounded, and the journal keeps the rest.
  absl::Status Follow() {
    if (unsaved_) return SaveAgain();
    if (!follower_->following()) return BeginStretch();
    if (cluster_.Monotonic() >= hasten_at_) HastenFirstSpan();
    if (cluster_.Monotonic() >= listen_at_) {  // An operator may ask for a base, or a new place.
      tenure_.ReadMemos().IgnoreError();
      listen_at_ = cluster_.Monotonic() + kIdlePoll_us / 2;
    }
    const bool due = cluster_.Monotonic() >= save_at_;
    absl::Status status = follower_->Read(due);
    const bool saves = due || follower_->full() || !follower_->gap().empty() || OpensSpan();
    const bool refused = !status.ok() && !absl::IsUnavailable(status);
    if (saves || refused || DeletionIsNews()) status.Update(Describe());
    if (!saves || ended()) return status;
    const absl::Status saved = Save();
    return saved.ok() ? status : saved;
  }

  // The folder may never return, and the archiver must still end with its journal.
  absl::Status SaveAgain() {
    absl::Status status = Save();
    if (unsaved_ && !ended() && !absl::IsUnavailable(status)) Describe().IgnoreError();
    return status;
  }

  // Idle groups would advance their bounds only after many seconds. They do so at once when they
  // are asked for the present. If that fails, the span opens at the usual time.
  void HastenFirstSpan() {
    hasten_at_ = INT64_MAX;
    follower_->Present().IgnoreError();
    save_at_ = std::min(save_at_, cluster_.Monotonic() + kTimeEntryWait_us);
  }

  // Whether a save would publish the first time of the newest base.
  bool OpensSpan() {
    if (stretch().bases().empty()) return false;
    const uint64_t from_s = stretch().bases().rbegin()->from_s();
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
      EndWithJournal();
      return end_;
    }
    deleting_ = now.state() == api::DELETING;
    if (deleting_) now.set_state(api::UPDATING);  // A change may have been under way.
    const uint64_t known_s = state_.ttls().empty() ? 0 : state_.ttls().rbegin()->until_s();
    NoteDescription(state_, now, follower_->following() ? follower_->until_s() : known_s,
                    std::max(WallSeconds(), follower_->highest_clock_s()) + 1);
    return status;
  }

  // The cluster keeps a deleted table until its journal is given up.
  // `step` is the outcome of this step so far.
  absl::Status ArchiveLastWrites(const absl::Status& step) {
    if (!follower_->following() || bases_.lacking()) {
      if (!step.ok() && !absl::IsUnavailable(step)) ++refusals_of_deleted_;
      if (refusals_of_deleted_ < kRefusalsOfDeletedLimit) return absl::OkStatus();
      Remark(absl::StrCat("the table is deleted without a last backup: ", step.message()));
      return GiveUpJournal();
    }
    const absl::StatusOr<uint64_t> present_s = follower_->Present();
    if (!present_s.ok()) return present_s.status();
    if (last_s_ == 0) last_s_ = follower_->closed() ? follower_->until_s() : *present_s;
    absl::Status status = follower_->Read(/*all=*/true);
    const uint64_t needed_s = std::max(last_s_, stretch().bases().rbegin()->from_s());
    const bool compares_clocks = !state_.notes().witnesses().empty();
    if (follower_->until_s() < needed_s && compares_clocks && !follower_->closed()) {
      status.Update(follower_->CloseIfStill(needed_s));
    }
    if (follower_->until_s() < needed_s) return status;
    if (!(status = Describe()).ok()) return status;
    status = Save();
    if (unsaved_ || ended() || !follower_->following() || bases_.lacking()) return status;
    status = MarkEnded(tenure_.archive(), stretch().until_s() + 1, /*has_last_writes=*/true);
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

  void EndWithJournal() {
    if (ended()) return;
    end_ = JournalIsGone(table_);
    if (!follower_->following()) return;
    const absl::Status saved = Save();
    if (!saved.ok()) Remark(absl::StrCat("the last changes were not saved: ", saved.message()));
  }

  // The changes are durable before the state that names them, and that before anything is deleted.
  absl::Status Save() {
    unsaved_ = true;
    absl::Status status = tenure_.Check();
    if (status.ok()) status = TakeWitnesses();
    if (status.ok() && follower_->following()) status = SaveChanges();
    if (!status.ok()) return status;
    if (!ended() && !deleting_) Scrub();
    if (tenure_.unadopted().ok()) DropOldBases(state_, WallSeconds(), tenure_.place().running_s());
    const uint64_t first_file = std::min(FirstNeededFile(state_), bases_.first_file());
    DropOldNotes(state_, first_file);
    if (WantsBase() && !bases_.named()) bases_.Name();
    if (!(status = tenure_.Publish(state_)).ok()) return status;
    follower_->NotePublished(state_);
    unsaved_ = false;
    save_at_ = cluster_.Monotonic() + options_.save_every;
    options_.saved(state_);
    if (ended()) return status;
    status = Tidy(first_file);
    tidying_.Note(status, cluster_.Monotonic());
    adoption_.Note(tenure_.unadopted(), cluster_.Monotonic());
    Warn();
    return status;
  }

  absl::Status TakeWitnesses() {
    const absl::StatusOr<std::optional<ClockReading>> clocks = tenure_.Witness(state_);
    if (!clocks.ok() || !clocks->has_value()) return clocks.status();
    const Micros now = cluster_.Monotonic();
    const Micros elapsed = now - std::exchange(compared_at_, now).value_or(now);
    if (!CompareClocks(state_, **clocks, static_cast<uint64_t>(elapsed / kSecond_us))) return {};
    Remark("log time and the clocks have differed, so the seconds of that period are refused");
    state_.set_gaps(state_.gaps() + 1);
    return absl::OkStatus();
  }

  absl::Status Tidy(uint64_t first_file) {
    absl::Status status =
        tenure_.Anchor(state_, taking_.Lasts(kTroublePatience_us) ? AsUtf8(taking_.text()) : "");
    const bool tidy = state_.notes().discarded().empty() && first_file == deleted_below_;
    if (!status.ok() || !tenure_.unadopted().ok() || tidy) return status;
    const auto all = DeleteDiscarded(cluster_, tenure_.archive(), state_, first_file);
    if (all.value_or(false)) deleted_below_ = first_file;
    return all.status();
  }

  absl::Status SaveChanges() {
    ChangesFile& changes = follower_->buffer().file();
    if (!changes.changes().empty()) {
      changes.set_until_s(follower_->until_s());
      if (absl::Status added = tenure_.Append(changes, state_); !added.ok()) return added;
      follower_->buffer() = ChangeBuffer();
    }
    stretch().set_until_s(follower_->until_s());
    stretch().set_end_file(state_.next_file());
    follower_->PutShardsInto(state_);
    CutRepairedStretches(state_);
    if (follower_->gap().empty()) return absl::OkStatus();
    // Before a repair, log time may have reached times that are still to come. An adopted archive
    // withdraws them instead.
    const bool cuts = follower_->time_was_repaired() && state_.notes().witnesses().empty();
    const uint64_t limit_s = cuts ? WallSeconds() - 1 : UINT64_MAX;
    Remark(absl::StrCat("the archive has a gap after ",
                        SecondText(std::min(stretch().until_s(), limit_s)),
                        ", until its next backup: ", follower_->gap()));
    EndStretch(state_, limit_s);
    follower_->Stop();
    bases_.Abandon();
    return absl::OkStatus();
  }

  // The state keeps listing a file that cannot be read, since it may return.
  void Scrub() {
    if (cluster_.Monotonic() < scrub_at_) return;
    scrub_at_ = cluster_.Monotonic() + options_.save_every;
    const ArchiveState before = state_;
    const Scrubber::Found found = scrubber_->Check();
    scrubbing_.Note(found.failure, cluster_.Monotonic());
    if (found.damage.ok()) return;
    if (!tenure_.Check().ok()) {  // The whole folder is gone, so the finding means nothing.
      *state_.mutable_notes() = before.notes();
      *state_.mutable_bad_files() = before.bad_files();
      return;
    }
    Remark(absl::StrCat(found.damage.message(), ". The times that need it cannot be restored"));
    state_.set_gaps(state_.gaps() + 1);
    state_.mutable_notes()->set_acknowledgements_due(tenure_.place().acknowledgements() + 1);
  }

  bool WantsBase() {
    return follower_ && follower_->following() && bases_.IsDue(tenure_.bases_asked(), deleting_);
  }
  bool BaseIsDue() { return !unsaved_ && WantsBase(); }

  absl::Status TakeBase() {
    absl::Status followed = bases_.named() ? absl::OkStatus() : Save();
    if (ended() || !BaseIsDue() || !bases_.named()) return followed;
    const absl::StatusOr<bool> taken =
        bases_.Take(tenure_, [&] { return FollowDuringBackup(followed); });
    if (ended() || !taken.value_or(true)) return followed;
    taking_.Note(taken.status(), cluster_.Monotonic());
    if (!taken.ok()) return taken.status();
    hasten_at_ = cluster_.Monotonic() + kBaseSecondWait_us;
    const absl::Status saved = Save();
    return saved.ok() ? followed : saved;
  }

  // An error ends the backup. Other failures of the archiver go to `followed`.
  absl::Status FollowDuringBackup(absl::Status& followed) {
    const bool due = cluster_.Monotonic() >= std::min(save_at_, follower_->next_due());
    if ((due || DeletionIsNews()) && cluster_.Monotonic() >= not_before_) {
      followed = Follow();
      not_before_ = unsaved_ ? cluster_.Monotonic() + kArchiverRetry_us : 0;
    }
    if (bases_.named() && !ended()) {
      if (!deleting_ || bases_.lacking()) return absl::OkStatus();
      return absl::FailedPreconditionError("the backup was given up, since the table is deleted");
    }
    return absl::FailedPreconditionError(
        "the backup was given up, since the journal is not followed");
  }

  void Warn() {
    std::vector<std::string> warnings;
    const auto add = [&](const char* trouble, absl::string_view why) {
      warnings.push_back(absl::StrCat(trouble, " the archive of table ", table_.name(), ": ", why));
    };
    const absl::Status damage = NotedDamageOf(tenure_.archive(), state_);
    const bool news = tenure_.place().acknowledgements() < state_.notes().acknowledgements_due() ||
                      tenure_.place().acknowledgements() == 0;
    if (!damage.ok() && (news || NewestBaseIsUseless(state_))) {
      add("has found missing or damaged files in",
          absl::StrCat(damage.message(), ". See \"An archive is damaged\" in RUNBOOK.md"));
    }
    const std::optional<TimeSpan> window = WindowOf(state_);
    if (window && (state_.shards().empty() || NewestBaseOf(state_) == nullptr)) {
      add("has a gap in", "no write after " + SecondText(window->until_s) +
                              " can be restored until its new backup is complete");
    }
    if (state_.notes().clocks().differs_from_s() != 0) {
      add("can restore no recent second from",
          "log time and the clocks differ. See \"Wrong clocks\" in RUNBOOK.md");
    }
    if (taking_.Lasts(kTroublePatience_us)) add("cannot take a new backup for", taking_.text());
    if (scrubbing_.Lasts(kTroublePatience_us)) add("cannot check the files of", scrubbing_.text());
    if (tidying_.Lasts(kTroublePatience_us)) add("cannot delete old files of", tidying_.text());
    if (adoption_.Lasts(0)) {
      add("saves, but neither guards nor shortens", adoption_.text());
    }
    options_.warn(warnings);
  }

  void Remark(const std::string& text) const { options_.remark(text); }

  Cluster& cluster_;
  const api::Table table_;
  const ArchiverOptions options_;
  Tenure tenure_;
  ArchiveState state_;                       // Ahead of the published one while `unsaved_`.
  std::optional<JournalFollower> follower_;  // These two exist from the takeover on.
  std::optional<Scrubber> scrubber_;
  BaseTaker bases_{cluster_, options_, state_};
  Trouble taking_, scrubbing_, tidying_, adoption_;
  bool unsaved_ = false;
  uint64_t deleted_below_ = 0;  // The files of changes before this number are gone.
  bool deleting_ = false;
  uint64_t last_s_ = 0;  // Not 0: it includes every write from before the deletion.
  int refusals_of_deleted_ = 0;
  Micros not_before_ = 0;
  Micros save_at_ = 0;
  Micros hasten_at_ = INT64_MAX;
  Micros scrub_at_ = 0;
  Micros listen_at_ = 0;
  std::optional<Micros> compared_at_;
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
