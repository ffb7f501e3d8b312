#include "storage/cached_reads.h"

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <string>
#include <utility>

namespace fastpath::storage {
namespace {

thread_local bool cached_only = false;

class File final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  File(std::unique_ptr<rocksdb::FSRandomAccessFile> below, const std::string& name)
      : FSRandomAccessFileOwnerWrapper(std::move(below)),
        fd_(open(name.c_str(), O_RDONLY | O_CLOEXEC)) {
    // Otherwise a miss may make the kernel read ahead, which evicts pages that are needed.
    if (fd_ >= 0) posix_fadvise(fd_, 0, 0, POSIX_FADV_RANDOM);
  }
  ~File() override {
    if (fd_ >= 0) close(fd_);
  }

  rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* context) const override {
    if (!cached_only) {
      return FSRandomAccessFileOwnerWrapper::Read(offset, bytes, options, result, scratch, context);
    }
    const iovec piece{scratch, bytes};
    // Also after an error or a short read, and on a filesystem without RWF_NOWAIT. A thread that
    // may wait then repeats the read.
    if (fd_ < 0 || preadv2(fd_, &piece, 1, static_cast<off_t>(offset), RWF_NOWAIT) !=
                       static_cast<ssize_t>(bytes)) {
      return rocksdb::IOStatus::Busy();
    }
    *result = rocksdb::Slice(scratch, bytes);
    return rocksdb::IOStatus::OK();
  }

 private:
  const int fd_;  // -1: it could not be opened.
};

class Files final : public rocksdb::FileSystemWrapper {
 public:
  explicit Files(const std::shared_ptr<rocksdb::FileSystem>& below) : FileSystemWrapper(below) {}
  const char* Name() const override { return "CachedReads"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    rocksdb::IOStatus status = FileSystemWrapper::NewRandomAccessFile(name, options, file, context);
    if (status.ok()) *file = std::make_unique<File>(std::move(*file), name);
    return status;
  }
};

}  // namespace

CachedReadsOnly::CachedReadsOnly(bool only) { cached_only = only; }
CachedReadsOnly::~CachedReadsOnly() { cached_only = false; }

std::shared_ptr<rocksdb::FileSystem> WithCachedReads(std::shared_ptr<rocksdb::FileSystem> below) {
  return std::make_shared<Files>(std::move(below));
}

}  // namespace fastpath::storage
