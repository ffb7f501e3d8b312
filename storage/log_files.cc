#include "storage/log_files.h"

#include <algorithm>
#include <utility>

namespace fastpath::storage {
namespace {

// Small enough to be still in the processor's cache when it is scanned.
constexpr uint64_t kPieceBytes = 1u << 20;

// These runs keep themselves alive through the callbacks that they wait for. Only the disk's queue
// holds them, so they are freed when a shutdown drops the queue.

struct FilesOpening : std::enable_shared_from_this<FilesOpening> {
  Disk* disk = nullptr;
  absl::AnyInvocable<void(absl::StatusOr<LogFiles>)> done;
  LogFiles log;
  std::unique_ptr<DiskFile> end_file;

  void Start() {
    disk->List([self = shared_from_this()](absl::StatusOr<std::vector<Disk::Entry>> entries) {
      if (!entries.ok()) return self->done(entries.status());
      for (const Disk::Entry& entry : *entries) {
        std::optional<uint64_t> number = SegmentNumber(entry.name);
        if (!number) continue;
        self->log.files.push_back({entry.name, nullptr, entry.bytes});
        self->log.next_number = std::max(self->log.next_number, *number + 1);
      }
      self->log.scans.resize(self->log.files.size());
      const bool recorded = std::ranges::count(*entries, kLogEndFile, &Disk::Entry::name) > 0;
      recorded ? self->ReadEnd() : self->OpenFile(0);
    });
  }

  void ReadEnd() {
    disk->Open(kLogEndFile, 0, /*sync=*/false,
               [self = shared_from_this()](absl::StatusOr<std::unique_ptr<DiskFile>> file) {
                 if (!file.ok()) return self->done(file.status());
                 self->end_file = *std::move(file);
                 self->end_file->Read(0, kLogAlignment, [self](absl::StatusOr<std::string> bytes) {
                   if (!bytes.ok()) return self->done(bytes.status());
                   self->log.recorded_end = DecodeRecordedEnd(*bytes);
                   self->OpenFile(0);
                 });
               });
  }

  void OpenFile(size_t i) {
    if (i == log.files.size()) return done(std::move(log));
    disk->Open(log.files[i].name, 0, /*sync=*/false,
               [self = shared_from_this(), i](absl::StatusOr<std::unique_ptr<DiskFile>> file) {
                 if (!file.ok()) return self->done(file.status());
                 self->log.files[i].file = *std::move(file);
                 self->ReadHead(i);
               });
  }

  void ReadHead(size_t i) {
    log.files[i].file->Read(0, kBatchHeaderBytes,
                            [self = shared_from_this(), i](absl::StatusOr<std::string> bytes) {
                              if (!bytes.ok()) return self->done(bytes.status());
                              self->log.heads.push_back(DecodeBatchHeader(*bytes, 0));
                              self->OpenFile(i + 1);
                            });
  }
};

struct PiecesReading : std::enable_shared_from_this<PiecesReading> {
  const LogFiles* log = nullptr;
  const LogFile* file = nullptr;
  absl::AnyInvocable<void(std::string)> take;
  Done done;

  void ReadFrom(uint64_t offset) {
    const uint64_t bytes = std::min(kPieceBytes, file->bytes - offset);
    file->file->Read(offset, bytes,
                     [self = shared_from_this(), offset, bytes](absl::StatusOr<std::string> piece) {
                       if (!piece.ok()) return self->done(piece.status());
                       const bool more =
                           piece->size() == bytes && offset + bytes < self->file->bytes;
                       if (more) self->ReadFrom(offset + bytes);
                       self->take(*std::move(piece));
                       if (self->log->tally) self->log->tally(bytes);
                       if (!more) self->done(absl::OkStatus());
                     });
  }
};

struct PartsReading : std::enable_shared_from_this<PartsReading> {
  LogFiles* log = nullptr;
  std::vector<LogVerdict::Part> parts;
  LogReplay* replay = nullptr;
  Done done;
  std::optional<SegmentScanner> scanner;

  void Read(size_t i) {
    if (i == parts.size()) return done(absl::OkStatus());
    const size_t file = parts[i].scan;
    const std::string& name = log->files[file].name;
    scanner.emplace(name, [this, &name, end = parts[i].end](const BatchHeader& batch,
                                                            const TakenRecord& taken) {
      if (batch.offset < end) replay->Apply(name, batch.generation, taken.place, taken.body);
    });
    ReadPieces(
        *log, file, [this](const std::string& piece) { scanner->Add(piece); },
        [self = shared_from_this(), i, file](absl::Status status) {
          if (!status.ok()) return self->done(std::move(status));
          self->log->scans[file] = self->scanner->Finish();
          self->Read(i + 1);
        });
  }
};

}  // namespace

void OpenLogFiles(Disk* disk, absl::AnyInvocable<void(absl::StatusOr<LogFiles>)> done) {
  auto run = std::make_shared<FilesOpening>();
  run->disk = disk;
  run->done = std::move(done);
  run->Start();
}

void ReadPieces(const LogFiles& log, size_t file, absl::AnyInvocable<void(std::string)> take,
                Done done) {
  auto run = std::make_shared<PiecesReading>();
  run->log = &log;
  run->file = &log.files[file];
  run->take = std::move(take);
  run->done = std::move(done);
  run->ReadFrom(0);
}

void ReadParts(LogFiles& log, std::vector<LogVerdict::Part> parts, LogReplay& replay, Done done) {
  auto run = std::make_shared<PartsReading>();
  run->log = &log;
  run->parts = std::move(parts);
  run->replay = &replay;
  run->done = std::move(done);
  run->Read(0);
}

}  // namespace fastpath::storage
