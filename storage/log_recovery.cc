#include "storage/log_recovery.h"

#include <algorithm>
#include <memory>
#include <numeric>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/log_files.h"

namespace fastpath::storage {
namespace {

// A run that wrote no more than this after a segment's first batch does not keep that segment.
// Otherwise a node that fails at every start, after a few notes, would fill its disk.
constexpr uint64_t kShortRunBytes = 4 * kLogAlignment;

// The first batch of the newest segment that the seal repeats.
const BatchHeader& FirstRepeated(const SegmentScan& newest) {
  const bool short_run = newest.end() - newest.batches.front().end() <= kShortRunBytes;
  return short_run ? newest.batches.front() : newest.batches.back();
}

// One run; keeps itself alive through the callbacks it waits for.
class Recovery : public std::enable_shared_from_this<Recovery> {
 public:
  using DoneWith = absl::AnyInvocable<void(absl::StatusOr<RecoveredLog>)>;
  Recovery(RaftLog::Applied applied, RaftLog::Progress progress, DoneWith done)
      : progress_(std::move(progress)),
        done_(std::move(done)),
        applied_groups_(applied.size()),
        replay_(std::move(applied)) {}

  void Start(Disk* disk) {
    OpenLogFiles(disk, [self = shared_from_this()](absl::StatusOr<LogFiles> files) {
      if (!files.ok()) return self->done_(files.status());
      self->files_ = *std::move(files);
      self->TellProgress();
      self->ListUnread();
      self->FindNewest();
    });
  }

 private:
  void TellProgress() {
    if (!progress_) return;
    uint64_t total = 0;
    for (const LogFile& file : files_.files) total += file.bytes;
    progress_(0, total);
    files_.tally = [this, total](uint64_t bytes) { progress_(read_bytes_ += bytes, total); };
  }

  void ListUnread() {
    unread_.resize(files_.files.size());
    std::iota(unread_.begin(), unread_.end(), 0);
    const auto generation = [this](size_t file) {
      return files_.heads[file] ? files_.heads[file]->generation : 0;
    };
    std::stable_sort(unread_.begin(), unread_.end(),
                     [&](size_t a, size_t b) { return generation(a) < generation(b); });
  }

  // The newest segment says which older ones are live, so it is scanned first. It is replayed last,
  // and stays in memory until then.
  void FindNewest() {
    if (unread_.empty()) return Judge({});
    const size_t file = unread_.back();
    unread_.pop_back();
    newest_pieces_.clear();
    ReadPieces(
        files_, file, [this](std::string piece) { newest_pieces_.push_back(std::move(piece)); },
        [self = shared_from_this(), file](absl::Status status) {
          if (!status.ok()) return self->done_(std::move(status));
          const SegmentScan& scan = self->files_.scans[file] = self->ScanNewest(file, nullptr);
          if (scan.batches.empty()) return self->FindNewest();
          self->ReadOthers(ExpectedChain(self->files_.heads, file, scan));
        });
  }

  SegmentScan ScanNewest(size_t file, SegmentScanner::Visit visit) const {
    SegmentScanner scanner(files_.files[file].name, std::move(visit));
    for (const std::string& piece : newest_pieces_) scanner.Add(piece);
    return scanner.Finish();
  }

  // Files outside the chain are scanned too: a header in one of them may prove a loss.
  void ReadOthers(std::vector<LogVerdict::Part> expected) {
    std::vector<LogVerdict::Part> parts(expected.begin(), expected.end() - 1);
    for (const LogVerdict::Part& part : parts) std::erase(unread_, part.scan);
    for (const size_t file : unread_) parts.push_back({.scan = file});
    ReadParts(files_, std::move(parts), replay_,
              [self = shared_from_this(), expected = std::move(expected)](absl::Status status) {
                if (!status.ok()) return self->done_(std::move(status));
                self->Judge(expected);
              });
  }

  // The replay so far counts only if the scans confirm the chain that it followed.
  void Judge(const std::vector<LogVerdict::Part>& expected) {
    absl::StatusOr<LogVerdict> verdict = JudgeLog(files_.scans, files_.recorded_end);
    if (!verdict.ok()) return done_(verdict.status());
    verdict_ = *std::move(verdict);
    if (verdict_.chain != expected) {
      return done_(absl::DataLossError(
          "log corrupt: two segments begin with the same generation, or one changed while it was "
          "read"));
    }
    // The groups may have acknowledged more than the engine holds. Perhaps a disk is not mounted.
    if (verdict_.chain.empty() && applied_groups_ > 0) {
      return done_(absl::DataLossError(absl::StrCat(
          "the log is missing: none is in its folder, but the engine has the state of ",
          applied_groups_, " groups")));
    }
    log_.next_number = files_.next_number;
    log_.generation = verdict_.next_generation;
    Finish();
  }

  void Finish() {
    BatchBuilder seal({log_.generation, 0}, 0);
    if (!verdict_.chain.empty()) {
      ReplayNewest(seal);
      if (verdict_.torn_tail) NoteTornTail(seal);
    }
    Seal(seal);
    const absl::Status status = replay_.Finish(log_.index, log_.groups);
    if (!status.ok()) return done_(status);
    const bool in_doubt = log_.groups.contains(kTornTailNote);
    for (auto& [id, group] : log_.groups) group.end_in_doubt = in_doubt;
    SortFiles();
    done_(std::move(log_));
  }

  // The records of the repeated batches get new places, in `seal`.
  void ReplayNewest(BatchBuilder& seal) {
    const size_t file = verdict_.chain.back().scan;
    const std::string& name = files_.files[file].name;
    const uint64_t repeated = FirstRepeated(files_.scans[file]).offset;
    const uint64_t end = files_.scans[file].end();
    ScanNewest(file, [&](const BatchHeader& batch, const TakenRecord& taken) {
      if (batch.offset < repeated) {
        replay_.Apply(name, batch.generation, taken.place, taken.body);
      } else if (batch.offset < end) {
        replay_.Apply(name, log_.generation, seal.AddBody(taken.body), taken.body);
      }
    });
    newest_pieces_.clear();
  }

  // The seal hides the torn tail from later starts, so the same batch must keep that knowledge.
  void NoteTornTail(BatchBuilder& seal) {
    const auto& [file, at] = *verdict_.torn_tail;
    const std::string body = StateBody(kTornTailNote, {.term = at.generation, .commit = at.offset});
    replay_.Apply(files_.files[file].name, log_.generation, seal.AddBody(body), body);
  }

  // The new segment's first batch follows on what came before the batches that it repeats.
  void Seal(BatchBuilder& builder) {
    LogPosition through;
    if (!verdict_.chain.empty()) {
      LogVerdict::Part& newest = verdict_.chain.back();
      const BatchHeader& first = FirstRepeated(files_.scans[newest.scan]);
      through = first.offset == 0 ? first.through : LogPosition{newest.generation, first.offset};
      log_.end = {newest.generation, newest.end};
      newest.end = first.offset;
    }
    const bool any = !verdict_.chain.empty() && verdict_.chain.front().end != 0;
    log_.seal = builder.Finish(through, any ? verdict_.chain.front().generation : log_.generation);
  }

  // Taken from the batch before the newest one. The newest may still be lost, and
  // with it its statement about older segments.
  uint64_t DurableFirstLive() const {
    for (auto part = verdict_.chain.rbegin(); part != verdict_.chain.rend(); ++part) {
      const std::vector<BatchHeader>& batches = files_.scans[part->scan].batches;
      const bool in_newest = part == verdict_.chain.rbegin();
      for (auto batch = batches.rbegin(); batch != batches.rend(); ++batch) {
        const bool durable = in_newest ? batch != batches.rbegin() : batch->end() <= part->end;
        if (durable) return batch->first_live;
      }
    }
    return 0;
  }

  void SortFiles() {
    const uint64_t durable_first_live = DurableFirstLive();
    for (const LogVerdict::Part& part : verdict_.chain) {
      LogFile& file = files_.files[part.scan];
      if (part.end == 0) {
        log_.free_once_sealed.push_back(std::move(file));
      } else {
        log_.live.push_back({std::move(file), part.generation, part.end});
      }
    }
    for (size_t i = 0; i < files_.files.size(); ++i) {
      if (files_.files[i].file == nullptr) continue;
      const std::vector<BatchHeader>& batches = files_.scans[i].batches;
      const bool dead = batches.empty() || batches[0].generation < durable_first_live;
      (dead ? log_.free : log_.free_once_sealed).push_back(std::move(files_.files[i]));
    }
  }

  RaftLog::Progress progress_;
  uint64_t read_bytes_ = 0;
  DoneWith done_;
  RecoveredLog log_;
  LogFiles files_;
  LogVerdict verdict_;
  const size_t applied_groups_;
  LogReplay replay_;
  std::vector<size_t> unread_;  // Files, by the generation of their heads.
  std::vector<std::string> newest_pieces_;
};

}  // namespace

void RecoverLog(Disk* disk, RaftLog::Applied applied, RaftLog::Progress progress,
                absl::AnyInvocable<void(absl::StatusOr<RecoveredLog>)> done) {
  std::make_shared<Recovery>(std::move(applied), std::move(progress), std::move(done))->Start(disk);
}

}  // namespace fastpath::storage
